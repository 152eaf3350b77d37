// The tasks that visit all partitions, at two sizes. Each visit takes a millisecond.
import { TimeSlicer } from '@naru/base'
import { SeededRandom, SimulatedClock, SimulatedObjectStore } from '@naru/fakes'
import type { LocalReplica } from '@naru/replicas'
import { afterEach, describe, expect, it, vi } from 'vitest'
import { Backups } from './backup/backups.ts'
import { PartitionBackup } from './backup/partition-backup.ts'
import { LeaderRemoteLog } from './leader/leader-remote-log.ts'
import { LeaderRemoteLogs, type LeaderRemoteLogsOptions } from './leader-remote-logs.ts'
import { ClusterRestorer } from './restore/cluster-restorer.ts'
import { RestoreTask } from './restore/restore-task.ts'
import { TestBroker } from './testing/test-broker.ts'

afterEach(() => vi.restoreAllMocks())

function setUp() {
  const clock = new SimulatedClock()
  const broker = new TestBroker(clock, new SimulatedObjectStore(clock, new SeededRandom(1)))
  let visits = 0
  const monotonic = clock.monotonic.bind(clock)
  vi.spyOn(clock, 'monotonic').mockImplementation(() => monotonic() + visits)
  return {
    clock,
    broker,
    visit<T>(value: T): T {
      visits++
      return value
    },
    /** Resolves with the visits before the first pause, and in all. */
    async countVisits(task: () => Promise<unknown>) {
      const start = visits
      const running = task()
      const first = visits - start
      await clock.drive(running)
      return { first, all: visits - start }
    },
  }
}

const replicas = (count: number) =>
  Array.from({ length: count }, (_, partition) => {
    const config = { compaction: {}, tiering: { uploadIntervalMs: 1_000 } }
    const state = { isLoaded: true, isLeading: true, leader: {}, log: { name: `t-${partition}` } }
    return { topicId: 'id', partition, config, ...state } as LocalReplica
  })

describe.each([50, 500])('with %i partitions, the event loop is not held by', (count) => {
  it('the sum of the traffic', async () => {
    const { clock, broker, visit, countVisits } = setUp()
    vi.spyOn(LeaderRemoteLog.prototype, 'run').mockReturnValue(new Promise(() => {}))
    vi.spyOn(LeaderRemoteLog.prototype, 'traffic', 'get').mockImplementation(() =>
      visit({ uploadedBytes: 2 } as never),
    )
    const logs = new LeaderRemoteLogs(broker.ports as unknown as LeaderRemoteLogsOptions)
    for (const replica of replicas(count))
      logs.open(replica as never, { id: 'log', assignment: { leaderEpoch: 0 } } as never)
    const { first } = await countVisits(async () => {
      const totals = await logs.traffic(new TimeSlicer(clock))
      expect(totals.get('id')).toEqual({ uploadedBytes: 2 * count })
    })
    expect(first).toBeLessThan(15)
  })

  it('the condition of the backups', async () => {
    const { clock, broker, visit, countVisits } = setUp()
    broker.cluster.runOrThrow({ type: 'bindRemoteStore', storeId: 's', backupStamp: 0n })
    vi.spyOn(PartitionBackup.prototype, 'runOnce').mockResolvedValue()
    vi.spyOn(PartitionBackup.prototype, 'lagMs', 'get').mockImplementation(() => visit(0))
    const stopping = new AbortController()
    const backups = new Backups({ ...broker.ports, signal: stopping.signal })
    const all = replicas(count)
    const running = backups.run({ all: () => all.values(), get: () => undefined } as never)
    await clock.drive(clock.sleep(1_000))
    stopping.abort()
    await clock.drive(running)
    const visits = await countVisits(() => backups.condition())
    expect(visits.all).toBe(count)
    expect(visits.first).toBeLessThan(15)
  })

  it('the search for the replicas that a restore loads', async () => {
    const { clock, broker, visit, countVisits } = setUp()
    const { ports, cluster } = broker
    const partitions = Array(count).fill({ partition: 0, leader: 1, electionCause: 'store' })
    cluster.image.topics.set('t', { name: 't', topicId: 'id', partitions })
    cluster.image.restore = { phase: 'loading' } as never
    const task = new RestoreTask(ports, new ClusterRestorer(ports))
    const visits = await countVisits(() =>
      task.load({ get: () => visit(undefined) }, new TimeSlicer(clock)),
    )
    expect(visits.all).toBe(count)
    expect(visits.first).toBeLessThan(15)
  })
})
