import { silentLogger } from '@naru/base'
import { NaruError } from '@naru/client'
import { SimulatedClock } from '@naru/fakes'
import { expect, it } from 'vitest'
import { Failovers } from './failovers.ts'

/** A topic with two partitions on brokers 1 and 2, which were both fetched up to offset 10. */
function start() {
  const clock = new SimulatedClock()
  const config = { applicationId: 'app', clock, logger: silentLogger }
  let failovers = new Failovers(config)
  let committed: { topic: string; partition: number; metadata: string }[] = []
  const partitions = [1, 2].map((leader, partition) => {
    return { partition, leader, leaderEpoch: 0, replicas: [], isr: [] }
  })
  const cluster = { topicId: 'first', silentBroker: -1, isOnline: true, endOffset: 10n }
  let fetchedAtMs: number | undefined = clock.monotonic()
  let session = new AbortController()
  const follow = () =>
    failovers.follow(['a'], {
      signal: session.signal,
      viewsOf: (name) => [{ name, topicId: cluster.topicId, partitions }],
      addressOf: (port) => ({ host: 'broker', port }),
      brokers: async () => [1, 2, 3].map((port) => ({ nodeId: port, host: 'broker', port })),
      committed: async () => committed,
      lastFetchOf: () => (fetchedAtMs === undefined ? undefined : { fetchedAtMs, endOffset: 10n }),
      isSilent: async ({ port }) => port === cluster.silentBroker,
      async endOffsetsOf() {
        if (!cluster.isOnline) throw new NaruError('NARU_TIMEOUT', 'No leader')
        return new Map(partitions.map(({ partition }) => [partition, cluster.endOffset]))
      },
      wake() {},
      fail: (error) => expect.unreachable(String(error)),
    })
  follow()
  return {
    failovers,
    cluster,
    wait: (durationMs: number) => clock.drive(clock.sleep(durationMs)),
    formerLeaderAt: (offset: bigint, partition = 0) =>
      failovers.formerLeaderAt({ topic: 'a', partition }, offset),
    /** The new leader responds to a fetch before the change is noticed. */
    elect(leader: number) {
      Object.assign(partitions[0]!, { leader, leaderEpoch: partitions[0]!.leaderEpoch + 1 })
      if (leader >= 0 && fetchedAtMs !== undefined) fetchedAtMs = clock.monotonic()
      failovers.update()
    },
    commit(offsets: readonly bigint[], rewrite = (field: string) => field) {
      committed = offsets.map((offset, partition) => {
        const at = { topic: 'a', partition }
        return { ...at, metadata: `naru1 5${rewrite(failovers.fieldAt(at, offset))} since=5` }
      })
    },
    adopt: () => failovers.adopt(committed),
    async restartInstance() {
      session.abort()
      session = new AbortController()
      fetchedAtMs = undefined
      failovers = new Failovers(config)
      follow()
      await failovers.recall()
      failovers.adopt(committed)
    },
    restartSession() {
      session.abort()
      session = new AbortController()
      fetchedAtMs = undefined
      follow()
    },
  }
}

it('stops no time while the leaders stay, however slow they are', async () => {
  const { failovers, cluster, wait, formerLeaderAt } = start()
  cluster.silentBroker = 1
  await wait(60_000)
  failovers.update()
  expect([formerLeaderAt(10n), failovers.endedAt('a')]).toEqual([undefined, -Infinity])
})

it('ends a planned change of the leader within moments', async () => {
  const { wait, elect, formerLeaderAt } = start()
  await wait(20)
  elect(3)
  await wait(21)
  expect(formerLeaderAt(10n)).toBeUndefined()
})

it('stops all partitions for two minutes if the former leader stays silent', async () => {
  const { failovers, cluster, wait, elect, formerLeaderAt } = start()
  cluster.silentBroker = 1
  elect(3)
  await wait(119_999)
  expect([formerLeaderAt(10n), formerLeaderAt(99n, 1)]).toEqual([1, 1])
  expect(failovers.endedAt('a')).toBe(Infinity)
  await wait(2)
  expect(formerLeaderAt(10n)).toBeUndefined()
})

it('ends one backoff after a silent leader has responded, also in another session', async () => {
  const { cluster, wait, elect, formerLeaderAt, restartSession } = start()
  cluster.silentBroker = 1
  elect(3)
  await wait(5000)
  restartSession()
  await wait(19_500)
  cluster.silentBroker = -1
  await wait(10_000)
  expect(formerLeaderAt(10n)).toBe(1)
  await wait(1000)
  expect(formerLeaderAt(10n)).toBeUndefined()
})

it('notices a change between two sessions', async () => {
  const { cluster, wait, elect, formerLeaderAt, restartSession } = start()
  cluster.silentBroker = 1
  restartSession()
  elect(3)
  await wait(60_000)
  expect([formerLeaderAt(9n), formerLeaderAt(10n)]).toEqual([undefined, 1])
})

it('gives producers as long as the partition was offline, if its leader crashed', async () => {
  const { cluster, wait, elect, formerLeaderAt } = start()
  cluster.isOnline = false
  elect(-1)
  await wait(4000)
  cluster.isOnline = true
  elect(1)
  await wait(3999)
  expect(formerLeaderAt(10n)).toBe(1)
  await wait(2)
  expect(formerLeaderAt(10n)).toBeUndefined()
})

it('keeps waiting for a silent leader when a later change has ended', async () => {
  const { failovers, cluster, wait, elect, formerLeaderAt } = start()
  cluster.silentBroker = 1
  elect(3)
  elect(2)
  await wait(60_000)
  expect([formerLeaderAt(99n), failovers.endedAt('a')]).toEqual([1, Infinity])
})

it('stops a task with a backlog only at the rows that were written meanwhile', async () => {
  const { cluster, wait, elect, formerLeaderAt } = start()
  elect(3)
  cluster.endOffset = 20n
  await wait(1000)
  const offsets = [9n, 10n, 19n, 20n]
  expect(offsets.map((offset) => formerLeaderAt(offset))).toEqual([undefined, 1, 1, undefined])
})

it('takes a partition that another instance reads for available', async () => {
  const { failovers, wait, elect, formerLeaderAt, restartSession } = start()
  restartSession()
  failovers.retain([])
  await wait(60_000)
  elect(3)
  await wait(1)
  expect([formerLeaderAt(0n), formerLeaderAt(10n)]).toEqual([undefined, undefined])
})

it('forgets the offsets of a topic that was recreated', async () => {
  const { failovers, cluster, elect, formerLeaderAt } = start()
  elect(3)
  cluster.topicId = 'second'
  failovers.update()
  expect(formerLeaderAt(10n)).toBeUndefined()
})

it.each(['before', 'after'])(
  'resumes the wait of an instance that stopped %s the election',
  async (stop) => {
    const { cluster, wait, elect, commit, restartInstance, formerLeaderAt } = start()
    cluster.silentBroker = 1
    commit([5n, 5n])
    elect(3)
    if (stop === 'after') commit([15n, 5n])
    await restartInstance()
    await wait(60_000)
    commit([15n, 5n])
    await restartInstance()
    await wait(60_000)
    const holds = () => [formerLeaderAt(15n), formerLeaderAt(9n, 1), formerLeaderAt(10n, 1)]
    expect(holds()).toEqual([1, undefined, 1])
    cluster.silentBroker = -1
    await wait(11_001)
    expect(holds()).toEqual([undefined, undefined, undefined])
  },
)

it('waits after a restart only if a task has not passed the delayed rows', async () => {
  const { cluster, wait, elect, commit, restartInstance, formerLeaderAt } = start()
  elect(3)
  cluster.endOffset = 20n
  await wait(1000)
  commit([20n, 15n])
  await restartInstance()
  await wait(11_000)
  expect([formerLeaderAt(19n, 1), formerLeaderAt(20n, 1)]).toEqual([1, undefined])
  commit([20n, 20n])
  await restartInstance()
  expect(formerLeaderAt(20n)).toBeUndefined()
})

it('stops a task that it takes over at the rows that an ended failover has delayed', async () => {
  const { failovers, cluster, wait, elect, commit, adopt, restartSession, formerLeaderAt } = start()
  commit([5n, 5n])
  restartSession()
  failovers.retain([])
  elect(3)
  cluster.endOffset = 20n
  await wait(1000)
  adopt()
  expect([9n, 10n, 20n].map((at) => formerLeaderAt(at))).toEqual([undefined, 1, undefined])
})

it('starts without a wait from offsets that name no leader', async () => {
  const { elect, commit, restartInstance, formerLeaderAt } = start()
  commit([5n, 5n], () => '')
  elect(3)
  await restartInstance()
  expect(formerLeaderAt(10n)).toBeUndefined()
})
