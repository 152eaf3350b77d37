// Counts the disk operations of a directory with many logs.
import { describe, expect, it, vi } from 'vitest'
import type { DiskReserve } from './resources/disk-reserve.ts'
import { describeSegments } from './segment-metadata.ts'
import { defaultSnapshotLimits, replayBytesOf, type SnapshotLimits } from './snapshotter.ts'
import { config, LogEnvironment, topicId } from './testing/log-environment.ts'
import { NewestBatches } from './testing/newest-batches.ts'

const large = 1 << 20
const journal = { fileCount: 3, fileBytes: large, maxFileBytes: large, maxFileCount: 3 }

/** Each log has `batchesOf(index)` batches of 170 bytes or less, and is flushed. */
async function setup(
  logCount: number,
  batchesOf: (index: number) => number,
  limits: Partial<SnapshotLimits> = {},
): Promise<LogEnvironment> {
  const snapshotLimits = { ...defaultSnapshotLimits, ...limits }
  const env = new LogEnvironment(1, { journal, snapshotLimits })
  await env.open()
  for (let index = 0; index < logCount; index++) env.create(`a-${index}`, 'ack', 0)
  await env.settle()
  const records = [{ key: 'key', value: 'value'.repeat(18) }]
  for (let index = 0; index < logCount; index++)
    for (let batch = 0; batch < batchesOf(index); batch++) env.append(`a-${index}`, { records })
  await env.waitForConfirmation()
  await env.idle()
  return env
}

function recordOperations(env: LogEnvironment, pattern: RegExp): string[] {
  const operations: string[] = []
  env.disk.onOperation = (operation, path) => {
    if (pattern.test(`${operation} ${path}`)) operations.push(`${operation} ${path}`)
  }
  return operations
}

function replayBytes(env: LogEnvironment): number {
  return env.directory.logs.values().reduce((sum, log) => sum + replayBytesOf(log), 0)
}

function logsWithSnapshot(env: LogEnvironment): string[] {
  const paths = env.disk.paths().filter((path) => path.endsWith('.snapshot'))
  return paths.map((path) => path.split('/')[2] as string).sort()
}

/** Returns a count of the reads of `key` in each step. Each takes 5 ms, half of a time slice. */
function countReads({ clock, directory }: LogEnvironment, key: 'isCorrupt' | 'isLoaded'): number[] {
  const steps = [0]
  let total = 0
  const monotonic = clock.monotonic.bind(clock)
  const step = clock.step.bind(clock)
  vi.spyOn(clock, 'monotonic').mockImplementation(() => monotonic() + 5 * total)
  vi.spyOn(clock, 'step').mockImplementation(() => {
    steps.unshift(0)
    return step()
  })
  for (const log of directory.logs.values()) {
    const value = log[key]
    const get = () => {
      total++
      steps[0] = (steps[0] as number) + 1
      return value
    }
    Object.defineProperty(log, key, { get })
  }
  return steps
}

const sum = (counts: readonly number[]) => counts.reduce((a, b) => a + b)

describe.each([5, 20])('with %i logs', (logCount) => {
  it('crash recovery reads the identity, the listing and one size of each idle log', async () => {
    const env = await setup(logCount, () => 3)
    env.crash()
    const operations = recordOperations(env, /\/data\/a-/)
    env.beginStartup()
    await env.settle()
    expect(operations).toHaveLength(3 * logCount)
  })

  it('a checkpoint yields to the event loop between logs', async () => {
    const env = await setup(logCount, () => 0)
    const reads = countReads(env, 'isCorrupt')
    await env.clock.drive(env.directory.checkpoint())
    expect(sum(reads)).toBe(logCount)
    expect(Math.max(...reads)).toBeLessThanOrEqual(3)
  })

  it('the search for logs that need a snapshot yields to the event loop', async () => {
    const env = await setup(logCount, () => 0, { maxReplayBytes: 0, intervalMs: 100 })
    env.append('a-0', { valueBytes: 10 })
    await env.waitForConfirmation()
    const reads = countReads(env, 'isLoaded')
    await env.idle()
    expect(sum(reads)).toBeGreaterThanOrEqual(logCount)
    expect(Math.max(...reads)).toBeLessThanOrEqual(3)
  })

  it('the search for space on a full disk yields to the event loop', async () => {
    const env = await setup(logCount, () => 0)
    await env.close()
    let onFull = () => {}
    const watch = (listener: () => void) => {
      onFull = listener
    }
    env.overrides = { reserve: { watch } as DiskReserve }
    await env.open()
    const reads = countReads(env, 'isLoaded')
    onFull()
    await env.idle()
    expect(sum(reads)).toBe(logCount)
    expect(Math.max(...reads)).toBeLessThanOrEqual(3)
  })

  it('background snapshots bound the replay after a crash', async () => {
    const limits = { maxReplayBytes: 3_000, minLogBytes: 1_000, intervalMs: 5_000, maxSnapshots: 8 }
    const env = await setup(logCount, () => 15, limits)
    expect(replayBytes(env)).toBeGreaterThan(logCount * 1_000)
    await env.clock.drive(env.clock.sleep(20_000))
    env.crash()
    await env.open()
    expect(replayBytes(env)).toBeLessThanOrEqual(limits.maxReplayBytes)
    expect(await env.audit()).toEqual([])
  })

  it('a shutdown writes a limited number of snapshots, for the longest replays', async () => {
    const env = await setup(logCount, (index) => (index === 3 || index === 4 ? 10 : 1), {
      maxSnapshots: 2,
    })
    await env.close()
    expect(logsWithSnapshot(env)).toEqual(['a-3', 'a-4'])
    await env.open()
    expect(await env.audit()).toEqual([])
  })
})

it('background snapshots skip logs that have little to replay', async () => {
  const limits = { maxReplayBytes: 0, minLogBytes: 1_000, intervalMs: 100 }
  const env = await setup(5, (index) => (index === 2 ? 15 : 1), limits)
  expect(logsWithSnapshot(env)).toEqual(['a-2'])
})

it('dating the closed segments reads each time index once, and retains no index', async () => {
  const env = await setup(1, () => 200)
  const expected = await env.clock.drive(describeSegments(env.log('a-0')))
  await env.close()
  await env.open()
  const closed = env.log('a-0').segments.slice(0, -1)
  const operations = recordOperations(env, /index$/)
  for (let pass = 0; pass < 2; pass++)
    expect(await env.clock.drive(describeSegments(env.log('a-0')))).toEqual(expected)
  expect(closed.length).toBeGreaterThan(2)
  expect(operations).toHaveLength(closed.length)
  expect(closed.filter(({ indexes }) => indexes !== undefined)).toEqual([])
})

it('loads a limited number of logs at a time, so that writes do not wait for all', async () => {
  const env = await setup(0, () => 0)
  const request = { topicId, firstOffset: 0n, flushMode: 'ack', config } as const
  const logs = await env.clock.drive(
    Promise.all(
      Array.from({ length: 100 }, (_, i) =>
        env.directory.createLog({ ...request, name: `b-${i}` }),
      ),
    ),
  )
  const list = env.disk.list.bind(env.disk)
  let [pending, peak] = [0, 0]
  env.disk.list = (path) => {
    peak = Math.max(peak, ++pending)
    return list(path).finally(() => pending--)
  }
  await env.clock.drive(
    Promise.all(logs.map((log) => env.directory.load(log, new NewestBatches()))),
  )
  expect(peak).toBe(32)
})
