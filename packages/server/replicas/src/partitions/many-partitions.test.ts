// Counts the work of the tasks that visit every replica.
import { silentLogger } from '@naru/base'
import { idOf } from '@naru/metadata/testing'
import { encodeBatch } from '@naru/records'
import { describe, expect, it, vi } from 'vitest'
import { CompactionTask } from '../cleanup/compaction-task.ts'
import { RetentionTask } from '../cleanup/retention-task.ts'
import { TwoDisks } from '../testing/two-disks.ts'
import { HighWatermarkCheckpoint } from './high-watermarks.ts'
import { appendFromCoordinator } from './leader-append.ts'
import type { LocalReplica } from './local-replica.ts'
import { ReplicaSet } from './replica-set.ts'

/** Each visit takes a millisecond, so a time slice has room for about 20. */
const maxVisitsPerStep = 25

async function setup(partitions: number): Promise<{ env: TwoDisks; replicas: LocalReplica[] }> {
  const env = new TwoDisks(1)
  await env.start()
  const topic = { name: 'events', partitions, replicationFactor: 1, assignments: [], configs: [] }
  const command = { type: 'createTopic', topic, topicId: idOf(2), validateOnly: false } as const
  await env.clock.drive(env.submit(command))
  return { env, replicas: [...env.partitions.all()] }
}

/** Runs `work`, during which `visit` is to be called, and counts the calls in each step. */
async function countVisits({ clock }: TwoDisks, work: (visit: () => void) => Promise<unknown>) {
  const steps = [0]
  let total = 0
  const monotonic = clock.monotonic.bind(clock)
  const step = clock.step.bind(clock)
  vi.spyOn(clock, 'monotonic').mockImplementation(() => monotonic() + total)
  vi.spyOn(clock, 'step').mockImplementation(() => {
    steps.unshift(0)
    return step()
  })
  await clock.drive(
    work(() => {
      total++
      steps[0] = (steps[0] as number) + 1
    }),
  )
  return { total, isSliced: Math.max(...steps) <= maxVisitsPerStep }
}

function retentionOf({ partitions, clock }: TwoDisks): RetentionTask {
  const options = { logger: silentLogger, intervalMs: 1, producerExpirationMs: () => 1 }
  return new RetentionTask({ partitions, clock, ...options })
}

function onRead(replica: LocalReplica, key: 'isRemoved' | 'isOnline', visit: () => void): void {
  const value = replica[key]
  vi.spyOn(replica, key, 'get').mockImplementation(() => {
    visit()
    return value
  })
}

/** Calls `visit` for each replica that an iteration over all replicas reaches. */
function onIteration({ partitions }: TwoDisks, visit: () => void): void {
  const all = partitions.all.bind(partitions)
  vi.spyOn(partitions, 'all').mockImplementation(function* () {
    for (const replica of all()) {
      visit()
      yield replica
    }
  })
}

function cleanerOf(env: TwoDisks): CompactionTask {
  const limits = {
    maxKeyBytes: 1,
    loadFactor: 1,
    bufferBytes: 1,
    maxHeldBytes: 1,
    maxBytesPerSecond: 1,
  }
  return new CompactionTask({
    ...env,
    logger: silentLogger,
    cleanerConfig: () => ({ intervalMs: 1, threads: 1, limits }),
    hasLaggingReplica: () => false,
    openCompactor: () => expect.unreachable(),
  })
}

function highWatermarksOf(env: TwoDisks): HighWatermarkCheckpoint {
  const options = { directory: '/a', intervalMs: 1_000, logger: silentLogger }
  return new HighWatermarkCheckpoint({ ...env, ...options, fileSystem: env.disk })
}

const tasks: Record<string, (env: TwoDisks) => Promise<void>> = {
  retention: (env) => retentionOf(env).runOnce(),
  'the cleaner': (env) => cleanerOf(env).runOnce(),
  'the lag check': (env) => env.partitions.forEachReplicated(() => {}),
  'a review of the followers': (env) => env.partitions.reviewFollowers(),
  'a checkpoint of the high watermarks': async (env) => {
    await using checkpoint = highWatermarksOf(env)
    checkpoint.start(() => env.partitions.all())
  },
}

describe.each([50, 150])('with %i partitions', (count) => {
  it.each(Object.entries(tasks))('%s yields between replicas that need nothing', async (_, run) => {
    const { env, replicas } = await setup(count)
    const visits = await countVisits(env, (visit) => {
      onIteration(env, visit)
      return run(env)
    })
    expect(visits).toEqual({ total: replicas.length, isSliced: true })
  })

  it('a large change of leaders does not look for active replicas among all', async () => {
    const { env } = await setup(count)
    const state = env.controller.image.topicsById.get(idOf(2))?.partitions[0]
    const partitions = Array(300).fill(state)
    using all = vi.spyOn(ReplicaSet.prototype, 'all')
    await env.clock.drive(
      env.partitions.applyRecords([{ type: 'partitionStates', topicId: idOf(2), partitions }]),
    )
    expect(all).not.toHaveBeenCalled()
  })

  it('retention yields to the event loop', async () => {
    const { env, replicas } = await setup(count)
    const visits = await countVisits(env, (visit) => {
      for (const replica of replicas) onRead(replica, 'isRemoved', visit)
      return retentionOf(env).runOnce()
    })
    expect(visits).toEqual({ total: replicas.length, isSliced: true })
  })

  it('deletions of expired segments share checkpoints', async () => {
    const { env, replicas } = await setup(count)
    const record = { key: null, value: null, headers: [], timestamp: 1n }
    for (const replica of replicas) {
      await env.clock.drive(replica.open())
      replica.config = { ...replica.config, retentionMs: 1_000, countsFromAppend: false }
      appendFromCoordinator(replica, encodeBatch([record]))
    }
    await env.until(() => replicas.every(({ leader }) => leader?.highWatermark === 1n))
    let checkpoints = 0
    env.disk.onOperation = (operation, path) => {
      if (operation === 'rename' && path.includes('naru-checkpoint')) checkpoints++
    }
    await env.clock.drive(retentionOf(env).runOnce())
    expect(replicas.filter(({ log }) => log.logStartOffset === 0n)).toHaveLength(0)
    expect(checkpoints).toBeGreaterThan(0)
    expect(checkpoints).toBeLessThan(count / 2)
  })

  it('the cleaner visits only compacted logs, and yields to the event loop', async () => {
    const { env, replicas } = await setup(count)
    const compaction = { minLagMs: 0, maxLagMs: Infinity, minDirtyRatio: 0, deleteRetentionMs: 0 }
    for (const replica of replicas.slice(10)) replica.config = { ...replica.config, compaction }
    const visits = await countVisits(env, (visit) => {
      for (const replica of replicas) onRead(replica, 'isOnline', visit)
      return cleanerOf(env).runOnce()
    })
    expect(visits).toEqual({ total: replicas.length - 10, isSliced: true })
  })

  it('a checkpoint of the high watermarks yields to the event loop', async () => {
    const { env, replicas } = await setup(count)
    const committed = { epoch: 0, endOffset: 7n }
    for (const replica of replicas) vi.spyOn(replica, 'committed', 'get').mockReturnValue(committed)
    const visits = await countVisits(env, async (visit) => {
      await using checkpoint = highWatermarksOf(env)
      checkpoint.start(function* () {
        for (const replica of replicas) {
          visit()
          yield replica
        }
      })
    })
    expect(visits).toEqual({ total: replicas.length, isSliced: true })
    const restarted = highWatermarksOf(env)
    await env.clock.drive(restarted.load())
    expect(restarted.take(idOf(2), count - 1)).toEqual(committed)
  })

  it.each(['applyAssignment', 'onConfigChanged'] as const)(
    'a metadata snapshot yields to the event loop between calls of %s',
    async (method) => {
      const { env, replicas } = await setup(count)
      const visits = await countVisits(env, (visit) => {
        for (const replica of replicas) vi.spyOn(replica, method).mockImplementation(visit)
        return env.partitions.applySnapshot()
      })
      expect(visits).toEqual({ total: replicas.length, isSliced: true })
    },
  )
})
