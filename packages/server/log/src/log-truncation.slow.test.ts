// Tests log truncation and reset. For randomized coverage, see log-simulation.ts.

import { describe, expect, it } from 'vitest'
import type { FlushMode } from './journal/checkpoint.ts'
import { LogEnvironment } from './testing/log-environment.ts'

const sizes = {
  journal: { fileCount: 3, fileBytes: 128 << 10, maxFileBytes: 128 << 10, maxFileCount: 3 },
  maxDirtyBytes: { ack: 1 << 20, async: 1 << 20, never: 1 << 20 },
  minInPlaceBytes: 1 << 20,
}
const modes: readonly FlushMode[] = ['ack', 'async', 'never']
const failureModes = ['crash', 'power'] as const

async function setup(mode: FlushMode, { segments = 3, seed = 1 } = {}): Promise<LogEnvironment> {
  const env = new LogEnvironment(seed, sizes)
  await env.open()
  env.create('a-0', mode, 0)
  await env.settle()
  while (env.log('a-0').segments.length < segments) {
    env.append('a-0')
    await env.waitForConfirmation()
  }
  return env
}

/** Returns a batch boundary near the middle of a segment. */
function middleOf(env: LogEnvironment, segment: number): number {
  const log = env.log('a-0')
  const base = Number(log.segments[segment]?.baseOffset)
  const end = Number(log.segments[segment + 1]?.baseOffset ?? log.logEndOffset)
  return env.models.get('a-0')?.boundaryAt(Math.floor((base + end) / 2)) as number
}

function interrupt(env: LogEnvironment, failureMode: (typeof failureModes)[number]): void {
  if (failureMode === 'power') env.losePower()
  else env.crash()
}

async function restartAndAudit(env: LogEnvironment): Promise<string[]> {
  env.disk.delay = () => 0
  env.disk.onOperation = () => {}
  await env.open()
  return env.audit()
}

/** Runs until `operation` completes on a matching path. */
async function runUntilOperation(
  env: LogEnvironment,
  operation: string,
  path: RegExp,
): Promise<void> {
  let isDone = false
  env.disk.onOperation = (diskOperation, filePath) => {
    isDone ||= diskOperation === operation && path.test(filePath)
  }
  await env.until(() => isDone)
}

describe.each(modes)('truncation in flush mode %s', (mode) => {
  it.each(failureModes)(
    'durably ends the log at a batch boundary and allows further appends (%s)',
    async (failureMode) => {
      const env = await setup(mode)
      const boundary = middleOf(env, 0)
      env.truncate('a-0', boundary)
      await env.settle()
      expect(Number(env.log('a-0').logEndOffset)).toBe(boundary)
      expect(env.log('a-0').segments).toHaveLength(1)
      for (let i = 0; i < 12; i++) env.append('a-0')
      await env.waitForConfirmation()
      interrupt(env, failureMode)
      expect(await restartAndAudit(env)).toEqual([])
    },
  )

  it('does not resurrect a segment when new appends reach its base offset', async () => {
    for (let seed = 1; seed <= 10; seed++) {
      const env = await setup(mode, { seed })
      const log = env.log('a-0')
      const later = log.segments[1]?.baseOffset as bigint
      env.truncate('a-0', middleOf(env, 0))
      await env.settle()
      while (log.logEndOffset < later) {
        env.append('a-0', { records: [{ key: 'k', value: 'v' }] })
        await env.waitForConfirmation()
      }
      env.losePower()
      expect(await restartAndAudit(env)).toEqual([])
    }
  })

  it('inside a batch rounds down to the start of the batch', async () => {
    const env = await setup(mode, { segments: 2 })
    const model = env.models.get('a-0')
    const log = env.log('a-0')
    const midBatchOffset = [...Array(Number(log.logEndOffset)).keys()].find(
      (offset) => model?.boundaryAt(offset) !== offset,
    ) as number
    const end = await env.clock.drive(env.directory.truncate(log, BigInt(midBatchOffset)))
    expect(Number(end)).toBe(model?.boundaryAt(midBatchOffset))
  })

  it.each(failureModes)(
    "at a segment's base offset leaves that segment empty (%s)",
    async (failureMode) => {
      const env = await setup(mode)
      const base = Number(env.log('a-0').segments[1]?.baseOffset)
      env.truncate('a-0', base)
      await env.settle()
      expect(env.log('a-0').writtenEnd).toEqual({
        endOffset: BigInt(base),
        segmentBaseOffset: BigInt(base),
        position: 0,
      })
      env.append('a-0')
      await env.waitForConfirmation()
      await env.idle()
      interrupt(env, failureMode)
      expect(await restartAndAudit(env)).toEqual([])
    },
  )

  it('never confirms truncated batches and rejects appends until it completes', async () => {
    const env = await setup(mode, { segments: 1 })
    for (let i = 0; i < 4; i++) env.append('a-0')
    await env.waitForConfirmation()
    const log = env.log('a-0')
    for (let i = 0; i < 4; i++) env.append('a-0')
    const model = env.models.get('a-0')
    const boundary = model?.boundaryAt(Number(log.logEndOffset) - 1) as number
    expect(boundary).toBeGreaterThan(Number(log.confirmedOffset))
    env.truncate('a-0', boundary)
    expect(() => log.append(Buffer.alloc(0), {} as never)).toThrow('is being truncated')
    let maxConfirmed = 0n
    await env.until(() => {
      if (log.confirmedOffset > maxConfirmed) maxConfirmed = log.confirmedOffset
      return !log.isTruncating
    })
    expect(Number(maxConfirmed)).toBe(boundary)
    env.append('a-0')
    await env.waitForConfirmation()
    env.crash()
    expect(await restartAndAudit(env)).toEqual([])
  })

  it.each(Array.from({ length: 40 }, (_, index) => index))(
    'and the following recovery may be interrupted at any point (step %i)',
    async (steps) => {
      const env = await setup(mode, { seed: 1 + steps })
      env.truncate('a-0', middleOf(env, 0))
      await env.run(steps)
      interrupt(env, failureModes[steps % 2] as 'crash')
      env.beginStartup()
      await env.run(steps * 2)
      interrupt(env, failureModes[(steps >> 1) % 2] as 'crash')
      expect(await restartAndAudit(env)).toEqual([])
    },
  )

  it('makes an in-flight read return empty', async () => {
    const env = await setup(mode, { segments: 2 })
    const log = env.log('a-0')
    const path = log.segments[0]?.path
    env.disk.delay = (operation, filePath) => (operation === 'read' && filePath === path ? 500 : 0)
    const upTo = log.confirmedOffset
    const reading = log.read({ offset: 0n, maxBytes: 100_000, upTo, minOneBatch: true })
    env.truncate('a-0', middleOf(env, 0))
    await env.settle()
    env.append('a-0')
    expect(await env.clock.drive(reading)).toHaveLength(0)
  })

  it('cancels a queued start offset advance beyond the new end', async () => {
    const env = await setup(mode)
    const log = env.log('a-0')
    const boundary = middleOf(env, 0)
    env.truncate('a-0', boundary)
    await env.clock.drive(env.directory.advanceStartOffset(log, log.confirmedOffset))
    expect(log.logStartOffset).toBe(0n)
    expect(Number(log.logEndOffset)).toBe(boundary)
  })

  it('below the log start offset resets the log at that offset', async () => {
    const env = await setup(mode)
    const log = env.log('a-0')
    env.advanceStartOffset('a-0', Number(log.segments[1]?.baseOffset) + 2)
    await env.settle()
    expect(await env.clock.drive(env.directory.truncate(log, 1n))).toBe(1n)
    expect([log.logStartOffset, log.logEndOffset]).toEqual([1n, 1n])
  })
})

describe('truncation of a journaled log', () => {
  it('waits for in-flight writes and is journaled before the file is truncated', async () => {
    const env = await setup('ack', { segments: 2 })
    const operations: string[] = []
    env.append('a-0')
    env.truncate('a-0', middleOf(env, 0))
    env.disk.onOperation = (operation, path) => {
      if (/journal-\d+$/.test(path) || path.endsWith('.log')) operations.push(operation)
    }
    await env.settle()
    const truncateIndex = operations.indexOf('truncate')
    // Pending appends beyond the new end are dropped, so the truncation is the only round.
    expect(
      operations.slice(0, truncateIndex).filter((operation) => operation === 'write'),
    ).toHaveLength(1)
    expect(operations.indexOf('remove')).toBeGreaterThan(operations.indexOf('write'))
  })

  it.each(failureModes)(
    'is replayed if the file was not truncated yet (%s)',
    async (failureMode) => {
      const env = await setup('ack')
      const boundary = middleOf(env, 0)
      env.truncate('a-0', boundary)
      await env.until(() => env.log('a-0').truncationCount > 0)
      interrupt(env, failureMode)
      expect(await restartAndAudit(env)).toEqual([])
      expect(Number(env.log('a-0').logEndOffset)).toBe(boundary)
    },
  )

  it.each(failureModes)(
    'accounts for a file that ends before its recovery point (%s)',
    async (failureMode) => {
      const env = await setup('ack')
      await env.idle()
      env.truncate('a-0', middleOf(env, 0))
      await env.settle()
      interrupt(env, failureMode)
      expect(await restartAndAudit(env)).toEqual([])
      expect(env.log('a-0').isCorrupt).toBe(false)
    },
  )

  it('does not mask a file that ends before the truncation point', async () => {
    const env = await setup('ack', { segments: 1 })
    for (let i = 0; i < 5; i++) env.append('a-0')
    await env.waitForConfirmation()
    await env.idle()
    env.truncate('a-0', middleOf(env, 0))
    await env.settle()
    env.append('a-0')
    await env.waitForConfirmation()
    const path = env.log('a-0').activeSegment.path
    env.crash()
    env.disk.file(path)?.truncateDurably(100)
    await env.open()
    expect(env.log('a-0').isCorrupt).toBe(true)
    expect(await env.audit(() => 'flagged loss')).toEqual([])
  })

  it('deletes the segments that replay recreated before it', async () => {
    const env = await setup('ack', { segments: 1 })
    while (env.log('a-0').segments.length < 3) env.append('a-0')
    await env.waitForConfirmation()
    env.truncate('a-0', middleOf(env, 0))
    await env.settle()
    while (env.log('a-0').segments.length < 2) env.append('a-0', { valueBytes: 10 })
    await env.waitForConfirmation()
    env.crash()
    expect(await restartAndAudit(env)).toEqual([])
  })

  it('deletes stale segments on recovery, even if the log has grown past them', async () => {
    const env = await setup('ack')
    const stale = env.log('a-0').segments[1]?.path as string
    const staleContent = await env.clock.drive(env.disk.readFile(stale))
    await env.idle()
    env.truncate('a-0', middleOf(env, 0))
    await env.settle()
    while (env.log('a-0').segments.length < 2) env.append('a-0', { valueBytes: 10 })
    await env.waitForConfirmation()
    const file = await env.clock.drive(env.disk.open(stale, 'write'))
    await env.clock.drive(file.write([staleContent], 0))
    env.crash()
    expect(await restartAndAudit(env)).toEqual([])
  })

  it('suppresses a concurrent snapshot of truncated batches', async () => {
    const env = await setup('ack')
    const log = env.log('a-0')
    const stale = Number(log.logEndOffset)
    env.disk.delay = (operation, path) =>
      operation === 'rename' && path.endsWith('.snapshot.tmp') ? 300 : 0
    env.truncate('a-0', middleOf(env, 0))
    await env.until(() => !log.pending.isEmpty)
    const captured = log.derived?.capture()
    if (captured !== undefined) log.storage.persistDerived(log, log.activeSegment, captured)
    await env.settle()
    while (Number(log.logEndOffset) <= stale + 1) env.append('a-0', { valueBytes: 10 })
    await env.waitForConfirmation()
    // Once a checkpoint covers the truncation, recovery no longer removes stale snapshots.
    await env.idle()
    env.crash()
    expect(await restartAndAudit(env)).toEqual([])
  })

  it('deletes stale snapshots on recovery, even if the log has grown past them', async () => {
    const env = await setup('ack')
    const stale = Number(env.log('a-0').segments[2]?.baseOffset)
    const name = `/data/a-0/${String(stale).padStart(20, '0')}.snapshot`
    await env.until(() => env.disk.paths().includes(name))
    const staleContent = await env.clock.drive(env.disk.readFile(name))
    env.truncate('a-0', middleOf(env, 0))
    await env.settle()
    while (Number(env.log('a-0').logEndOffset) <= stale + 1) {
      env.append('a-0', { valueBytes: 10 })
      await env.waitForConfirmation()
    }
    const file = await env.clock.drive(env.disk.open(name, 'write'))
    await env.clock.drive(file.write([staleContent], 0))
    env.crash()
    expect(await restartAndAudit(env)).toEqual([])
  })
})

describe('truncation of an unjournaled log', () => {
  it('fails if the flush that it waited for fails', async () => {
    const env = await setup('async', { segments: 2 })
    env.mayFail = true
    let flushes = 0
    env.disk.delay = (operation, path) => {
      if (operation === 'sync' && path.endsWith('.log')) flushes++
      return 0
    }
    env.disk.fault = (operation, path) =>
      operation === 'sync' && path.endsWith('.log') && flushes === 1 ? 'EIO' : undefined
    env.append('a-0')
    await env.until(() => flushes === 1)
    const truncation = env.directory.truncate(env.log('a-0'), BigInt(middleOf(env, 1)))
    await expect(env.clock.drive(truncation)).rejects.toThrow('is offline')
  })

  it.each(failureModes)(
    'lowers the recovery point before truncating the file (%s)',
    async (failureMode) => {
      const env = await setup('async')
      await env.idle()
      env.truncate('a-0', middleOf(env, 0))
      await runUntilOperation(env, 'sync', /a-0\/.*\.log$/)
      interrupt(env, failureMode)
      expect(await restartAndAudit(env)).toEqual([])
      expect(env.log('a-0').isCorrupt).toBe(false)
    },
  )

  it('prevents an in-flight flush from raising the recovery point', async () => {
    const env = await setup('async', { segments: 2 })
    let syncs = 0
    env.disk.delay = (operation, path) =>
      operation === 'sync' && path.endsWith('.log') && syncs++ < 2 ? 400 : 0
    await env.until(() => syncs > 0)
    env.truncate('a-0', middleOf(env, 0))
    await env.settle()
    await env.clock.drive(env.clock.sleep(900))
    await env.clock.drive(env.directory.checkpoint())
    env.crash()
    expect(await restartAndAudit(env)).toEqual([])
  })
})

describe.each(modes)('a log reset in flush mode %s', (mode) => {
  it.each(failureModes)(
    'leaves an empty, writable log at the new offset (%s)',
    async (failureMode) => {
      const env = await setup(mode)
      env.reset('a-0', 500)
      await env.settle()
      const log = env.log('a-0')
      expect([log.logStartOffset, log.logEndOffset, log.confirmedOffset]).toEqual([
        500n,
        500n,
        500n,
      ])
      for (let i = 0; i < 12; i++) env.append('a-0')
      await env.waitForConfirmation()
      await env.idle()
      interrupt(env, failureMode)
      expect(await restartAndAudit(env)).toEqual([])
      expect(env.log('a-0').logStartOffset).toBe(500n)
    },
  )

  it.each(Array.from({ length: 50 }, (_, index) => index))(
    'recovers to the old log, a prefix of it, or the new log after a crash at step %i',
    async (steps) => {
      const env = await setup(mode, { seed: 1 + steps })
      env.reset('a-0', steps % 3 === 0 ? 2 : 500)
      await env.run(steps)
      interrupt(env, failureModes[steps % 2] as 'crash')
      env.beginStartup()
      await env.run(steps)
      interrupt(env, failureModes[(steps >> 1) % 2] as 'crash')
      expect(await restartAndAudit(env)).toEqual([])
      expect(env.log('a-0').isCorrupt).toBe(false)
    },
  )

  it('marks the log corrupt if a crash leaves its end below the old start offset', async () => {
    const env = await setup(mode)
    const log = env.log('a-0')
    await env.idle()
    const start = middleOf(env, 0)
    env.advanceStartOffset('a-0', start)
    await env.settle()
    expect(Number(log.segments[0]?.baseOffset)).toBeLessThan(start)
    env.reset('a-0', 500)
    await env.until(() => Number(log.logEndOffset) < start)
    await runUntilOperation(env, 'sync', /a-0$/)
    env.crash()
    await env.open()
    const { isCorrupt, logEndOffset } = env.log('a-0')
    expect([isCorrupt, Number(logEndOffset) < start]).toEqual([true, true])
    env.crash()
    await env.open()
    expect(env.log('a-0').isCorrupt).toBe(true)
  })

  it.each(failureModes)('never brings deleted records back (%s)', async (failureMode) => {
    for (let steps = 0, isReset = false; !isReset; steps++) {
      const env = await setup(mode)
      await env.idle()
      const start = middleOf(env, 0)
      env.advanceStartOffset('a-0', start)
      await env.settle()
      env.reset('a-0', 500)
      await env.run(steps)
      isReset = env.log('a-0').logStartOffset === 500n
      interrupt(env, failureMode)
      await env.open()
      const { logStartOffset, logEndOffset } = env.log('a-0')
      const lowestStart = Math.min(start, Number(logEndOffset))
      expect(Number(logStartOffset), `step ${steps}`).toBeGreaterThanOrEqual(lowestStart)
    }
  })

  it('deletes all old segments', async () => {
    const env = await setup(mode)
    env.reset('a-0', 500)
    await env.settle()
    const segments = env.disk.paths().filter((path) => /a-0\/\d+\.log$/.test(path))
    expect(segments.filter((path) => Number(path.slice(-24, -4)) < 500)).toEqual([])
  })

  it('marks a compacted log corrupt if interrupted by a crash', async () => {
    const env = await setup(mode)
    const log = env.log('a-0')
    await env.idle()
    env.compact('a-0')
    await env.until(() => log.compactedOffset > 0n)
    await env.settle()
    env.reset('a-0', 500)
    await env.until(() => log.logEndOffset === 0n)
    env.crash()
    await env.open()
    expect(env.log('a-0').isCorrupt).toBe(true)
  })

  it('preserves the flush mode and corruption flag across a crash', async () => {
    const env = await setup('ack', { segments: 1 })
    const log = env.log('a-0')
    await env.clock.drive(env.directory.setFlushMode(log, mode))
    log.isCorrupt = true
    env.reset('a-0', 500)
    await runUntilOperation(env, 'rename', /partition\.metadata/)
    env.crash()
    await env.open()
    expect(env.log('a-0')).toMatchObject({ flushMode: mode, isCorrupt: true, logEndOffset: 500n })
  })
})

it('a log that was found corrupt while loading can be reset', async () => {
  const env = await setup('ack')
  await env.close()
  const path = env.log('a-0').segments[0]?.path as string
  env.crash()
  env.disk.file(path)?.flipBit(16)
  for (const filePath of env.disk.paths()) {
    if (/\.(snapshot|index|timeindex)$/.test(filePath))
      await env.clock.drive(env.disk.remove(filePath))
  }
  await env.open()
  expect(env.log('a-0').damage.ranges).toHaveLength(1)
  env.reset('a-0', 500)
  await env.settle()
  env.losePower()
  expect(await restartAndAudit(env)).toEqual([])
  expect(env.isLive('a-0')).toBe(true)
})
