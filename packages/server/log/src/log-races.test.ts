// Deterministic regression tests for races found by the randomized simulation.

import { describe, expect, it } from 'vitest'
import { recordDamage } from './damage/segment-repair.ts'
import { describeSegments } from './segment-metadata.ts'
import { LogEnvironment } from './testing/log-environment.ts'
import { NewestBatches } from './testing/newest-batches.ts'
import { batchForTimestamp } from './timestamp-search.ts'

const journal = { fileCount: 3, fileBytes: 16 << 10, maxFileBytes: 16 << 10, maxFileCount: 3 }
const neverFlush = { ack: 1 << 20, async: 1 << 20, never: 1 << 20 }
const alwaysFlush = { ack: 1, async: 1, never: 1 }
const seeds = [1, 2, 3, 4, 5, 6]

async function setup(
  modes: Readonly<Record<string, 'ack' | 'async'>>,
  { seed = 1, maxDirtyBytes = neverFlush } = {},
): Promise<LogEnvironment> {
  const env = new LogEnvironment(seed, { journal, maxDirtyBytes, minInPlaceBytes: 1 << 20 })
  await env.open()
  for (const [name, mode] of Object.entries(modes)) env.create(name, mode, 0)
  await env.settle()
  return env
}

/** Appends confirmed batches until the log has at least `segments` segments. */
async function fill(env: LogEnvironment, name: string, segments: number): Promise<void> {
  while (env.log(name).segments.length < segments) {
    env.append(name)
    await env.waitForConfirmation()
  }
}

function segmentAt(env: LogEnvironment, name: string, index: number): number {
  return Number(env.log(name).segments[index]?.baseOffset)
}

/** Reopens the directory and returns the invariant violations. */
async function restartAndAudit(env: LogEnvironment): Promise<string[]> {
  env.disk.delay = () => 0
  await env.open()
  return env.audit()
}

describe('log deletion', () => {
  it('drops a later write of the leader epochs, which would fail the directory', async () => {
    const env = await setup({ 'a-0': 'ack' })
    const log = env.log('a-0')
    env.delete('a-0')
    await env.settle()
    log.storage.persistEpochs(log, Buffer.from('0\n1\n3 0\n'))
    await env.clock.drive(log.storage.waitForIdle(log))
    expect(env.directory.offline).toBeUndefined()
  })

  it('waits for an in-flight flush', async () => {
    const env = await setup({ 'a-0': 'ack' }, { maxDirtyBytes: alwaysFlush })
    env.disk.delay = (operation, path) => (operation === 'sync' && path.endsWith('.log') ? 50 : 0)
    env.append('a-0')
    await env.waitForConfirmation()
    env.delete('a-0')
    await env.settle()
    await env.idle()
    env.crash()
    expect(await restartAndAudit(env)).toEqual([])
  })

  it('ignores later writes through stale references', async () => {
    const env = await setup({ 'a-0': 'ack' })
    env.append('a-0')
    await env.waitForConfirmation()
    const log = env.log('a-0')
    env.delete('a-0')
    await env.settle()
    log.roll()
    await env.idle()
    env.crash()
    expect(await restartAndAudit(env)).toEqual([])
  })

  it('waits for retention, which could otherwise delete a segment of a recreated log', async () => {
    const env = await setup({ 'a-0': 'ack' })
    await fill(env, 'a-0', 3)
    env.disk.delay = (operation, path) =>
      operation === 'rename' && path.endsWith('naru-checkpoint.tmp') ? 100 : 0
    env.advanceStartOffset('a-0', segmentAt(env, 'a-0', 1))
    await env.run(2)
    env.delete('a-0')
    await env.until(() => !env.models.has('a-0'))
    env.create('a-0', 'ack', 0)
    await env.until(() => env.isLive('a-0'))
    env.append('a-0')
    await env.waitForConfirmation()
    await env.settle()
    await env.idle()
    env.crash()
    expect(await restartAndAudit(env)).toEqual([])
  })

  it('makes a concurrent retention check return no segments', async () => {
    const env = await setup({ 'a-0': 'ack' })
    await fill(env, 'a-0', 3)
    await env.close()
    env.crash()
    await env.open()
    env.disk.delay = (operation, path) =>
      operation === 'read' && path.endsWith('.timeindex') ? 500 : 0
    const metadata = describeSegments(env.log('a-0'))
    env.delete('a-0')
    expect(await env.clock.drive(metadata)).toEqual([])
  })

  it('does not take the files of a recreated log for damage to the deleted one', async () => {
    const env = await setup({ 'a-0': 'ack' })
    await fill(env, 'a-0', 2)
    const deleted = env.log('a-0')
    env.delete('a-0')
    await env.settle()
    env.create('a-0', 'ack', 0)
    await env.settle()
    env.append('a-0')
    await env.waitForConfirmation()
    expect(await env.clock.drive(recordDamage(deleted, deleted.segments[0]!))).toEqual([])
    expect(deleted.damage.foundCount).toBe(0)
  })

  it('evicts files that are still opening, whose paths a recreated log reuses', async () => {
    const env = await setup({ 'a-0': 'ack' })
    await fill(env, 'a-0', 2)
    await env.close()
    env.crash()
    await env.open()
    const segment = env.log('a-0').segments[0]?.path
    env.disk.delay = (operation, path) => (operation === 'opened' && path === segment ? 20 : 0)
    env.read('a-0', 0)
    await env.run(1)
    env.delete('a-0')
    await env.settle()
    env.disk.delay = () => 0
    env.create('a-0', 'ack', 0)
    await env.settle()
    env.append('a-0')
    await env.waitForConfirmation()
    await env.idle()
    env.crash()
    expect(await restartAndAudit(env)).toEqual([])
  })

  it.each(seeds)('does not let a recreated log skip its directory fsync, seed %i', async (seed) => {
    const env = await setup({ 'a-0': 'ack' }, { seed })
    await fill(env, 'a-0', 3)
    env.advanceStartOffset('a-0', segmentAt(env, 'a-0', 1))
    await env.settle()
    env.delete('a-0')
    await env.settle()
    env.create('a-0', 'ack', 0)
    await env.settle()
    env.append('a-0')
    await env.waitForConfirmation()
    await env.idle()
    env.losePower()
    expect(await restartAndAudit(env)).toEqual([])
  })
})

describe('loading a log', () => {
  it.each(seeds)(
    'completes before a concurrent deletion or fails with LOG_DELETED (seed %i)',
    async (seed) => {
      const env = await setup({ 'a-0': 'ack' }, { seed })
      const { config } = env.log('a-0')
      const topicId = 'AAAAAAAAAAAAAAAAAAAAAA'
      const request = { name: 'b-0', topicId, firstOffset: 0n, flushMode: 'ack', config } as const
      const log = await env.clock.drive(env.directory.createLog(request))
      const early = env.directory.load(log, new NewestBatches())
      const deletion = env.directory.deleteLog(log)
      const late = env.directory.load(log, new NewestBatches())
      const outcomes = await env.clock.drive(Promise.allSettled([early, deletion, late]))
      expect(outcomes[1]?.status).toBe('fulfilled')
      for (const outcome of [outcomes[0], outcomes[2]]) {
        if (outcome?.status === 'rejected') expect(outcome.reason.code).toBe('LOG_DELETED')
      }
      await expect(env.directory.load(log, new NewestBatches())).rejects.toThrow('has been deleted')
    },
  )
})

describe('advancing the log start offset', () => {
  it('reports the offset once it is durable, before the segments are renamed', async () => {
    const env = await setup({ 'a-0': 'ack' })
    await fill(env, 'a-0', 4)
    const log = env.log('a-0')
    const offset = segmentAt(env, 'a-0', 2)
    const events = new Map<string, bigint>()
    const record = (event: string) => events.set(event, events.get(event) ?? log.durableStartOffset)
    log.onRecordsDeleted = () => record('report')
    env.disk.delay = (operation, path) => {
      if (operation === 'rename' && path.endsWith('naru-checkpoint.tmp')) record('checkpoint')
      if (operation === 'rename' && path.endsWith('.log')) record('rename')
      return 0
    }
    env.advanceStartOffset('a-0', offset)
    await env.settle()
    expect([...events.keys()]).toEqual(['checkpoint', 'report', 'rename'])
    expect([...events.values()].map(Number)).toEqual([0, offset, offset])
  })

  it('deletes only the segments that its own checkpoint covers', async () => {
    const env = await setup({ 'a-0': 'ack' })
    await fill(env, 'a-0', 4)
    let checkpoints = 0
    env.disk.delay = (operation, path) => {
      if (operation !== 'rename' || !path.endsWith('naru-checkpoint.tmp')) return 0
      return ++checkpoints > 1 ? 1_000 : 20
    }
    env.advanceStartOffset('a-0', segmentAt(env, 'a-0', 1))
    await env.until(() => checkpoints === 1)
    env.advanceStartOffset('a-0', segmentAt(env, 'a-0', 3))
    await env.until(() => checkpoints > 1)
    await env.clock.drive(env.clock.sleep(100))
    env.crash()
    expect(await restartAndAudit(env)).toEqual([])
  })

  it('is safe during concurrent snapshot writes', async () => {
    const env = await setup({ 'a-0': 'ack' })
    await fill(env, 'a-0', 3)
    env.disk.delay = (operation, path) =>
      operation === 'rename' && path.endsWith('.snapshot') ? 200 : 0
    env.advanceStartOffset('a-0', segmentAt(env, 'a-0', 2))
    await fill(env, 'a-0', 4)
    await env.settle()
    await env.idle()
    env.crash()
    expect(await restartAndAudit(env)).toEqual([])
  })

  it('keeps the producer state if a crash precedes the snapshot of the new first segment', async () => {
    const env = await setup({ 'a-0': 'ack' })
    await fill(env, 'a-0', 2)
    await env.idle()
    env.disk.delay = (operation, path) =>
      operation === 'rename' && path.endsWith('.snapshot.tmp') ? 60_000 : 0
    await fill(env, 'a-0', 3)
    const before = await env.log('a-0').derived?.capture().encodeProducers()
    env.advanceStartOffset('a-0', segmentAt(env, 'a-0', 2))
    await env.until(() => env.log('a-0').segments.length === 1)
    env.crash()
    expect(await restartAndAudit(env)).toEqual([])
    expect(await env.log('a-0').derived?.capture().encodeProducers()).toEqual(before)
    env.advanceStartOffset('a-0', Number(env.log('a-0').logStartOffset))
    await env.settle()
    env.crash()
    expect(await restartAndAudit(env)).toEqual([])
    expect(env.log('a-0').segments).toHaveLength(1)
    expect(await env.log('a-0').derived?.capture().encodeProducers()).toEqual(before)
  })

  it('makes a concurrent read of deleted records return empty', async () => {
    const env = await setup({ 'a-0': 'ack' })
    await fill(env, 'a-0', 3)
    await env.close()
    env.crash()
    await env.open()
    const first = env.log('a-0').segments[0]?.path as string
    env.disk.delay = (operation, path) => (operation === 'open' && path === first ? 200 : 0)
    env.read('a-0', 1)
    env.advanceStartOffset('a-0', segmentAt(env, 'a-0', 1))
    await env.settle()
    expect(env.disk.paths()).not.toContain(first)
    env.crash()
    expect(await restartAndAudit(env)).toEqual([])
  })

  it('leaves pending file deletions to the next startup', async () => {
    const env = await setup({ 'a-0': 'ack' })
    await fill(env, 'a-0', 3)
    env.advanceStartOffset('a-0', segmentAt(env, 'a-0', 2))
    await env.settle()
    const deletedFiles = () => env.disk.paths().filter((path) => path.endsWith('.deleted'))
    expect(deletedFiles()).not.toEqual([])
    await env.close()
    env.crash()
    expect(await restartAndAudit(env)).toEqual([])
    expect(deletedFiles()).toEqual([])
  })
})

describe('a flush mode change', () => {
  it('waits for the previous change', async () => {
    const env = await setup({ 'a-0': 'async' })
    let checkpoints = 0
    env.disk.delay = (operation, path) => {
      if (operation !== 'rename' || !path.endsWith('naru-checkpoint.tmp')) return 0
      return ++checkpoints > 1 ? 1_000 : 20
    }
    const log = env.log('a-0')
    void env.directory.setFlushMode(log, 'ack')
    await env.until(() => checkpoints === 1)
    void env.directory.setFlushMode(log, 'async')
    env.append('a-0')
    await env.until(() => checkpoints > 1)
    await env.clock.drive(env.clock.sleep(100))
    env.crash()
    expect(await restartAndAudit(env)).toEqual([])
  })
})

describe('the journal', () => {
  it.each(seeds)('repeatedly accepts batches larger than its files, seed %i', async (seed) => {
    const env = await setup({ 'a-0': 'ack' }, { seed })
    for (let i = 0; i < 4; i++) {
      env.append('a-0', { valueBytes: 30_000 })
      await env.clock.step()
      // Append during the first write, so that no witness round switches files in between.
      env.append('a-0', { valueBytes: 30_000 })
      await env.waitForConfirmation()
    }
    env.crash()
    expect(await restartAndAudit(env)).toEqual([])
  })

  it.each(seeds)('adopts a file whose directory entry was not durable, seed %i', async (seed) => {
    const env = await setup({ 'a-0': 'ack' }, { seed })
    env.disk.delay = (operation, path) =>
      operation === 'sync' && path.endsWith('.journal') ? 1_000 : 0
    while (!env.disk.paths().includes('/data/.journal/journal-4')) {
      env.append('a-0', { valueBytes: 40_000 })
      await env.run(12)
    }
    env.crash()
    expect(await restartAndAudit(env)).toEqual([])
    for (let i = 0; i < 16; i++) {
      env.append('a-0')
      await env.waitForConfirmation()
    }
    env.losePower()
    expect(await restartAndAudit(env)).toEqual([])
  })
})

describe('a flush', () => {
  it('covers whole rounds', async () => {
    const env = await setup({ 'a-0': 'ack' }, { maxDirtyBytes: alwaysFlush })
    await fill(env, 'a-0', 2)
    await env.idle()
    env.disk.delay = (operation, path) =>
      operation === 'sync' && path === env.log('a-0').activeSegment.path ? 1_000 : 0
    // One round with two runs, the second of which starts a new segment.
    while (env.log('a-0').segments.length < 3) env.append('a-0')
    await env.waitForConfirmation()
    await env.clock.drive(env.clock.sleep(40))
    await env.clock.drive(env.directory.checkpoint())
    env.crash()
    expect(await restartAndAudit(env)).toEqual([])
  })

  it.each(['ack', 'async'] as const)('is awaited by a clean shutdown, mode %s', async (mode) => {
    const env = await setup({ 'a-0': mode }, { maxDirtyBytes: alwaysFlush })
    env.disk.delay = (operation, path) =>
      operation === 'sync' && path.endsWith('.log') ? 2_000 : 0
    env.append('a-0')
    await env.waitForConfirmation()
    await env.close()
    env.crash()
    expect(await restartAndAudit(env)).toEqual([])
  })

  it.each(seeds)('that fails is not recorded by any later checkpoint, seed %i', async (seed) => {
    const env = await setup({ 'a-0': 'ack' }, { seed, maxDirtyBytes: alwaysFlush })
    env.mayFail = true
    env.disk.delay = (operation, path) =>
      operation === 'rename' && path.endsWith('naru-checkpoint.tmp') ? 100 : 0
    // Queue two checkpoints after the first, so that they are written back to back.
    env.checkpoint()
    await env.run(3)
    env.checkpoint()
    env.checkpoint()
    await env.clock.drive(env.clock.sleep(150))
    env.disk.fault = (operation, path) =>
      operation === 'sync' && path.endsWith('.log') ? 'EIO' : undefined
    env.append('a-0')
    await env.until(() => env.offline !== undefined)
    await env.settle()
    env.disk.fault = () => undefined
    env.crash()
    expect(await restartAndAudit(env)).toEqual([])
    env.losePower()
    expect(await restartAndAudit(env)).toEqual([])
  })
})

describe('a clean shutdown', () => {
  it.each(seeds)(
    'may interrupt a log creation, which recovery then makes durable, seed %i',
    async (seed) => {
      const env = await setup({}, { seed })
      env.disk.delay = (operation, path) =>
        operation === 'sync' && path === '/data/a-0' ? 10_000 : 0
      env.create('a-0', 'ack', 0)
      await env.until(() => env.disk.paths().includes('/data/a-0/partition.metadata'))
      await env.close()
      env.crash()
      expect(await restartAndAudit(env)).toEqual([])
      env.append('a-0')
      await env.waitForConfirmation()
      env.losePower()
      expect(await restartAndAudit(env)).toEqual([])
    },
  )

  it('waits for an in-flight checkpoint', async () => {
    const env = await setup({ 'a-0': 'ack' })
    env.disk.delay = (operation, path) =>
      operation === 'write' && path.endsWith('naru-checkpoint.tmp') ? 100 : 0
    env.beginClose()
    await env.run(2)
    env.checkpoint()
    await env.settle()
    env.crash()
    expect(await restartAndAudit(env)).toEqual([])
  })

  it('acknowledges no appends beyond its final checkpoint', async () => {
    const env = await setup({ 'a-0': 'ack', 'b-0': 'ack' })
    env.append('a-0')
    await env.waitForConfirmation()
    env.disk.delay = (operation, path) => (operation === 'sync' && path.endsWith('.log') ? 100 : 0)
    env.beginClose()
    await env.run(2)
    env.append('b-0')
    await env.settle()
    env.crash()
    expect(await restartAndAudit(env)).toEqual([])
  })

  it('does not wait for the pending appends of a deleted log', async () => {
    const env = await setup({ 'a-0': 'ack' })
    env.append('a-0')
    const closed = env.directory.close()
    env.delete('a-0')
    await env.clock.drive(closed)
    env.crash()
    expect(await restartAndAudit(env)).toEqual([])
  })

  it('leaves no snapshot of unacknowledged batches for recovery to load', async () => {
    const env = await setup({ 'a-0': 'ack' })
    env.append('a-0')
    await env.waitForConfirmation()
    // Pause the log until shutdown, like a flush mode change that is waiting for the disk.
    env.log('a-0').isPaused = true
    while (env.log('a-0').segments.length < 3) env.append('a-0')
    await env.clock.drive(env.directory.close())
    env.crash()
    expect(await restartAndAudit(env)).toEqual([])
    await fill(env, 'a-0', 4)
    env.crash()
    expect(await restartAndAudit(env)).toEqual([])
  })
})

describe('recovery', () => {
  it('may be interrupted after deleting expired segments', async () => {
    const env = await setup({ 'a-0': 'async' })
    env.disk.delay = (operation, path) =>
      operation === 'sync' && path.endsWith('.log') ? 60_000 : 0
    await fill(env, 'a-0', 4)
    env.advanceStartOffset('a-0', segmentAt(env, 'a-0', 2))
    await env.run(2)
    await env.clock.drive(env.directory.checkpoint())
    env.crash()
    env.disk.delay = () => 0
    env.beginStartup()
    await env.until(() => env.disk.paths().includes('/data/naru-checkpoint.tmp'))
    env.crash()
    expect(await restartAndAudit(env)).toEqual([])
  })

  it.each(seeds)('discards index entries of a lost tail, seed %i', async (seed) => {
    const env = await setup({ 'a-0': 'ack' }, { seed })
    env.append('a-0')
    await env.waitForConfirmation()
    env.disk.delay = (operation, path) =>
      operation === 'write' && path.includes('.journal/') ? 10_000 : 0
    while (env.log('a-0').segments.length < 2) env.append('a-0')
    await env.until(() => env.disk.paths().some((path) => path.endsWith('.snapshot')))
    env.losePower()
    expect(await restartAndAudit(env)).toEqual([])
    env.disk.delay = (_, path) => (path.endsWith('.index.tmp') ? 10_000 : 0)
    await fill(env, 'a-0', 2)
    env.crash()
    expect(await restartAndAudit(env)).toEqual([])
    await fill(env, 'a-0', 3)
    await env.idle()
    env.crash()
    expect(await restartAndAudit(env)).toEqual([])
    for (let offset = 0; offset < segmentAt(env, 'a-0', 1); offset++) env.read('a-0', offset)
    await env.settle()
    expect(await env.audit()).toEqual([])
  })
})

it('a timestamp lookup skips a segment whose first append is still pending', async () => {
  const env = await setup({ 'a-0': 'ack' })
  env.append('a-0')
  const lookup = batchForTimestamp(env.log('a-0'), { timestamp: 0n, from: 0n, upTo: 0n })
  expect(await env.clock.drive(lookup)).toBeUndefined()
  await env.waitForConfirmation()
})

it('a shutdown during the write of a witness is clean', async () => {
  const env = await setup({ 'a-0': 'ack' })
  env.append('a-0')
  await env.waitForConfirmation()
  let isWriting = false
  env.disk.delay = (operation, path) => {
    const isWitness = operation === 'write' && path.includes('.journal/')
    isWriting ||= isWitness
    return isWitness ? 1_000 : 0
  }
  await env.until(() => isWriting)
  await env.close()
  expect(await restartAndAudit(env)).toEqual([])
  expect(env.directory.start.kind).toBe('clean')
})
