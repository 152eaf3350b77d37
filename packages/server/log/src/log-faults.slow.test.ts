// Tests full disks, I/O errors and silent corruption.

import type { SimulatedFile } from '@naru/fakes'
import { batchHeaderBytes, lastOffsetAt } from '@naru/records'
import { describe, expect, it } from 'vitest'
import { batchAt } from './log-reader.ts'
import { describeSegments } from './segment-metadata.ts'
import { batchPositions } from './testing/batch-positions.ts'
import { LogEnvironment } from './testing/log-environment.ts'
import { NewestBatches } from './testing/newest-batches.ts'
import { batchForTimestamp } from './timestamp-search.ts'

const firstSegment = '/data/a-0/00000000000000000000.log'
const sizes = {
  journal: { fileCount: 3, fileBytes: 16 << 10, maxFileBytes: 16 << 10, maxFileCount: 3 },
  maxDirtyBytes: { ack: 1 << 20, async: 1 << 20, never: 1 << 20 },
}

/** Reads a corrupt log randomly and in full. Read errors are acceptable; wrong data is not. */
async function auditCorruptLog(env: LogEnvironment): Promise<string[]> {
  if (env.isLive('a-0')) for (let i = 0; i < 8; i++) env.read('a-0')
  await env.settle()
  const violations = await env.audit((name) => (name === 'a-0' ? 'reported loss' : 'nothing'))
  return violations.filter((violation) => !violation.includes('LogDirectoryError: Cannot read'))
}

async function setup(appends: number, { settle = 60 } = {}): Promise<LogEnvironment> {
  const env = new LogEnvironment(11, sizes)
  await env.open()
  for (const name of ['a-0', 'b-0']) env.create(name, 'ack', 0)
  await env.settle()
  for (let i = 0; i < appends; i++) {
    env.append(i % 2 === 0 ? 'a-0' : 'b-0')
    await env.run(6)
  }
  await env.run(settle)
  return env
}

describe('an I/O error', () => {
  it.each([
    ['EIO', 'write', '.journal/'],
    ['EIO', 'sync', 'a-0/'],
    ['ENOSPC', 'write', 'a-0/'],
    ['ENOSPC', 'write', 'naru-checkpoint'],
    ['EIO', 'sync', 'naru-checkpoint'],
  ])(
    '%s on %s of %s takes the directory offline and stops acknowledgements',
    async (code, operation, part) => {
      const env = await setup(20)
      env.mayFail = true
      const failing: string[] = []
      env.disk.fault = (diskOperation, path) => {
        if (failing.length > 0 || diskOperation !== operation || !path.includes(part))
          return undefined
        failing.push(path)
        return code
      }
      for (let i = 0; i < 60 && env.offline === undefined; i++) {
        env.append('a-0')
        await env.run(40)
        if (part === 'naru-checkpoint' || operation === 'sync') await env.idle()
      }
      expect(env.offline?.message).toContain('is offline')
      const before = env.models.get('a-0')?.acknowledged
      env.append('a-0')
      await env.run(200)
      expect(env.models.get('a-0')?.acknowledged).toBe(before)
      await expect(env.clock.drive(env.directory.checkpoint())).rejects.toThrow('is offline')
      // After a restart on a healthy disk, all acknowledged records must exist.
      env.crash()
      await env.open()
      expect(await env.audit()).toEqual([])
    },
  )

  it('cancels queued snapshots, because a snapshot implies valid indexes', async () => {
    const env = await setup(2)
    env.mayFail = true
    let hits = 0
    env.disk.fault = (operation, path) =>
      operation === 'write' && path.endsWith('.index.tmp') && hits++ === 0 ? 'EIO' : undefined
    while (env.log('a-0').segments.length < 4) env.append('a-0')
    await env.until(() => env.offline !== undefined)
    await env.run(200)
    expect(env.disk.paths().filter((path) => path.endsWith('.snapshot'))).toEqual([])
  })
})

describe('a log whose files cannot be read', () => {
  /** Returns a closed directory whose log has no snapshot, so that loading scans all segments. */
  async function setupClosed(): Promise<LogEnvironment> {
    const env = await setup(0)
    while (env.log('a-0').segments.length < 3) env.append('a-0')
    await env.waitForConfirmation()
    await env.close()
    for (const path of env.disk.paths()) {
      if (path.endsWith('.snapshot')) env.disk.lose(path)
    }
    return env
  }

  it('takes the directory offline when it is loaded', async () => {
    const env = await setupClosed()
    env.mayFail = true
    env.disk.fault = (operation, path) =>
      operation === 'open' && path === firstSegment ? 'EIO' : undefined
    await expect(env.open()).rejects.toMatchObject({ code: 'LOG_DIRECTORY_OFFLINE' })
    expect(env.offline?.message).toContain('EIO')
  })

  it('takes the directory offline when it is truncated', async () => {
    const env = await setup(9)
    await env.idle()
    env.mayFail = true
    env.disk.fault = (operation, path) =>
      operation === 'read' && path === firstSegment ? 'EIO' : undefined
    const log = env.log('a-0')
    const truncation = env.directory.truncate(log, log.logEndOffset - 1n)
    await expect(env.clock.drive(truncation)).rejects.toMatchObject({
      code: 'LOG_DIRECTORY_OFFLINE',
    })
  })

  it('fails reads but keeps the directory online', async () => {
    const env = await setupClosed()
    await env.open()
    await env.close()
    await env.open()
    env.disk.fault = (operation, path) =>
      operation === 'read' && path.startsWith('/data/a-0/') ? 'EIO' : undefined
    const log = env.log('a-0')
    const read = { offset: 0n, maxBytes: 1, upTo: 9n, minOneBatch: true }
    for (const attempt of [() => log.read(read), () => describeSegments(log)]) {
      const result = env.clock.drive<unknown>(attempt())
      await expect(result).rejects.toMatchObject({ code: 'LOG_UNREADABLE' })
    }
    expect(env.directory.offline).toBeUndefined()
  })

  it.each([
    ['EMFILE', 'open', 0],
    ['EMFILE', 'open', 2],
    ['ENOMEM', 'read', 0],
    ['ENOMEM', 'read', 2],
  ] as const)(
    'can be loaded again after resource exhaustion: %s on %s of segment %i',
    async (code, diskOperation, segment) => {
      const env = await setupClosed()
      const { segments, sizeBytes } = env.log('a-0')
      const { path = '' } = segments[segment] ?? {}
      env.disk.fault = (operation, filePath) =>
        operation === diskOperation && filePath === path ? code : undefined
      await expect(env.open()).rejects.toMatchObject({ code: 'LOG_UNREADABLE' })
      env.disk.fault = () => undefined
      const log = env.log('a-0')
      await env.clock.drive(env.directory.load(log, new NewestBatches()))
      expect([log.isLoaded, log.sizeBytes]).toEqual([true, sizeBytes])
      const last = await env.clock.drive(batchAt(log, log.logEndOffset - 1n))
      expect(last?.length).toBeGreaterThan(0)
      expect(env.directory.offline).toBeUndefined()
    },
  )
})

it.each([1, 2, 3, 4, 5, 6, 7, 8])(
  'truncated records do not reappear after a failed fsync and a power loss, seed %i',
  async (seed) => {
    const env = new LogEnvironment(seed, sizes)
    await env.open()
    env.create('a-0', 'async', 0)
    await env.settle()
    for (let i = 0; i < 4; i++) env.append('a-0')
    await env.waitForConfirmation()
    await env.idle()
    env.mayFail = true
    const segment = env.disk.file(firstSegment) as SimulatedFile
    const originalBytes = segment.cached.length
    env.disk.fault = (diskOperation, path) =>
      diskOperation === 'sync' && path === firstSegment && segment.cached.length < originalBytes
        ? 'EIO'
        : undefined
    env.truncate('a-0', Number(env.log('a-0').logEndOffset) - 1)
    await env.until(() => env.offline !== undefined)
    env.disk.fault = () => undefined
    env.crash()
    env.mayFail = false
    await env.open()
    expect(await env.audit()).toEqual([])
    env.losePower()
    await env.open()
    expect(await env.audit()).toEqual([])
  },
)

describe('disk corruption', () => {
  it('in a segment below the recovered end is reported, and never served', async () => {
    const env = await setup(30)
    await env.clock.drive(env.directory.close())
    env.disk.file(firstSegment)?.flipBit(100)
    await env.open()
    const reading = env.clock.drive(
      env.log('a-0').read({ offset: 0n, maxBytes: 1_000, upTo: 1_000n, minOneBatch: true }),
    )
    await expect(reading).rejects.toMatchObject({ code: 'LOG_CORRUPT' })
  })

  it('of data written since startup fails every read and is reported once', async () => {
    const env = await setup(30)
    await env.idle()
    const log = env.log('a-0')
    const file = env.disk.file(firstSegment) as SimulatedFile
    const [, second] = batchPositions(file.cached)
    file.flipBit((second as number) + batchHeaderBytes + 4)
    let reportCount = 0
    log.damage.onFound = () => reportCount++
    const read = (offset: bigint) =>
      env.clock.drive(log.read({ offset, maxBytes: 100_000, upTo: 1_000n, minOneBatch: true }))
    // The batches before the corrupt one are served.
    const before = await read(0n)
    expect(before.length).toBe(second)
    const next = lastOffsetAt(before, 0) + 1n
    expect(log.damage.ranges).toEqual([])
    for (let i = 0; i < 2; i++) {
      await expect(read(next)).rejects.toMatchObject({ code: 'LOG_CORRUPT' })
    }
    expect(log.damage.ranges).toMatchObject([{ baseOffset: next, from: second }])
    expect(reportCount).toBe(1)
  })

  it.each([
    ['first', 'stop'],
    ['middle', 'stop'],
    ['last', 'stop'],
    ['first', 'crash'],
    ['middle', 'crash'],
    ['last', 'crash'],
  ])(
    'of any byte of the header of the %s batch after a %s is never served',
    async (targetBatch, exitMode) => {
      for (let byte = 0; byte < batchHeaderBytes; byte++) {
        const env = await setup(9)
        await env.idle()
        if (exitMode === 'stop') await env.close()
        else env.crash()
        const file = env.disk.file(firstSegment) as SimulatedFile
        const positions = batchPositions(file.cached)
        const index = { first: 0, middle: 2, last: positions.length - 1 }[targetBatch] as number
        file.flipBit((positions[index] as number) + byte)
        await env.open()
        expect(await auditCorruptLog(env), `byte ${byte}`).toEqual([])
      }
    },
  )

  it('of a record also fails offset and timestamp lookups', async () => {
    const env = await setup(9)
    await env.close()
    env.crash()
    const file = env.disk.file(firstSegment) as SimulatedFile
    for (const position of batchPositions(file.cached))
      file.flipBit(position + batchHeaderBytes + 4)
    await env.open()
    const log = env.log('a-0')
    const { confirmedOffset: upTo } = log
    const first = batchForTimestamp(log, { timestamp: 0n, from: 0n, upTo })
    await expect(env.clock.drive(first)).rejects.toMatchObject({ code: 'LOG_CORRUPT' })
    const last = env.clock.drive(batchAt(log, upTo - 1n))
    await expect(last).rejects.toMatchObject({ code: 'LOG_CORRUPT' })
  })

  it('that shifts a base offset by one is not served', async () => {
    for (let batch = 0; batch < 5; batch++) {
      const env = await setup(9)
      await env.close()
      env.crash()
      const file = env.disk.file(firstSegment) as SimulatedFile
      file.flipBit((batchPositions(file.cached)[batch] as number) + 7, 0)
      await env.open()
      // Skip the reads if the log failed to load.
      const end = env.isLive('a-0') ? Number(env.log('a-0').logEndOffset) : 0
      for (let offset = 0; offset < end; offset++) {
        env.read('a-0', offset)
        await env.settle()
      }
      expect(await auditCorruptLog(env), `batch ${batch}`).toEqual([])
    }
  })

  it('of a base offset is not served even without an index', async () => {
    const env = await setup(0)
    while (env.log('a-0').segments.length < 3) env.append('a-0')
    await env.waitForConfirmation()
    await env.close()
    await env.clock.drive(env.disk.remove(firstSegment.replace('.log', '.index')))
    const file = env.disk.file(firstSegment) as SimulatedFile
    file.flipBit((batchPositions(file.cached)[2] as number) + 1)
    await env.open()
    expect(await auditCorruptLog(env)).toEqual([])
  })

  it.each([
    ['a sealed segment', 3],
    ['the active segment', 1],
  ])('of any byte of the index of %s loses no records', async (_, segments) => {
    const path = firstSegment.replace('.log', '.index')
    for (let byte = 0; ; byte++) {
      const env = await setup(0)
      const { activeSegment } = env.log('a-0')
      while (activeSegment.sizeBytes < 4_000) env.append('a-0')
      while (env.log('a-0').segments.length < segments) env.append('a-0')
      await env.waitForConfirmation()
      await env.close()
      const file = env.disk.file(path) as SimulatedFile
      expect(file.cached.length).toBeGreaterThan(16)
      if (byte === file.cached.length) break
      file.flipBit(byte)
      await env.open()
      expect(await env.audit()).toEqual([])
    }
  })

  it.each([2, 5, 7])(
    'of byte %i of an unjournaled tail does not shift offsets',
    async (position) => {
      const env = new LogEnvironment(3, sizes)
      await env.open()
      env.create('a-0', 'never', 0)
      await env.settle()
      for (let i = 0; i < 4; i++) env.append('a-0')
      await env.waitForConfirmation()
      env.crash()
      env.disk.file(firstSegment)?.flipBit(position)
      await env.open()
      expect(await env.audit(() => 'any loss')).toEqual([])
    },
  )

  it('that truncates a segment is reported even if the journal has later appends', async () => {
    const env = await setup(6)
    await env.idle()
    env.append('a-0')
    await env.waitForConfirmation()
    env.crash()
    env.disk.file(firstSegment)?.truncateDurably(100)
    await env.open()
    expect(env.log('a-0').isCorrupt).toBe(true)
    expect(await env.audit((name) => (name === 'a-0' ? 'reported loss' : 'nothing'))).toEqual([])
  })

  it('of an identity file leaves the directory untouched and blocks recreating the log', async () => {
    const env = await setup(30)
    env.crash()
    env.disk.file('/data/a-0/partition.metadata')?.flipBit(50)
    await env.open()
    expect(env.directory.logs.has('a-0')).toBe(false)
    env.create('a-0', 'ack', 0)
    await env.settle()
    expect(await env.audit(() => 'any loss')).toEqual([
      expect.stringContaining('exists, but has no valid partition.metadata'),
    ])
    expect(env.directory.offline).toBeUndefined()
    expect(env.disk.file(firstSegment)?.cached.length).toBeGreaterThan(0)
  })

  it('in a durable journal round is reported for all journaled logs', async () => {
    const env = await setup(6, { settle: 0 })
    const journal = env.disk.file('/data/.journal/journal-1')
    env.crash()
    // Corrupt the second round. Later rounds prove that it was durable.
    const second = journal?.cached.readUInt32LE(40) ?? 0
    journal?.flipBit(second + 30)
    await env.open()
    expect(env.log('a-0').isCorrupt).toBe(true)
    expect(env.log('b-0').isCorrupt).toBe(true)
  })

  it('in the last round of a full journal is not mistaken for a torn write', async () => {
    const env = new LogEnvironment(1, sizes)
    await env.open()
    env.create('a-0', 'ack', 0)
    await env.settle()
    // Twelve one-page rounds fill the journal, so the witness must wait for a file to be released.
    for (let i = 0; i < 12; i++) {
      env.append('a-0')
      await env.waitForConfirmation()
    }
    await env.clock.drive(env.clock.sleep(500))
    env.crash()
    env.disk.file('/data/.journal/journal-3')?.flipBit(12_288 + 100)
    await env.open()
    expect(await env.audit(() => 'reported loss')).toEqual([])
  })

  it('in the last round is not mistaken for a torn write while another log is paused', async () => {
    const env = await setup(0)
    let writes = 0
    env.disk.delay = (operation, path) =>
      operation === 'write' && path.includes('.journal/') && writes++ === 0 ? 20 : 0
    // Two rounds complete together, with a paused log queued after them.
    for (let i = 0; i < 2; i++) {
      env.append('a-0')
      await env.clock.step()
    }
    env.append('b-0')
    env.delete('b-0')
    await env.clock.drive(env.clock.sleep(500))
    env.crash()
    env.disk.file('/data/.journal/journal-1')?.flipBit(4096 + 200)
    await env.open()
    expect(env.log('a-0').isCorrupt).toBe(true)
  })

  it('in a last round without a witness is treated as an unacknowledged torn write', async () => {
    const env = new LogEnvironment(5, sizes)
    await env.open()
    env.create('a-0', 'ack', 0)
    await env.settle()
    env.append('a-0')
    await env.clock.step()
    env.crash()
    env.disk.file('/data/.journal/journal-1')?.flipBit(30)
    await env.open()
    expect(env.log('a-0').isCorrupt).toBe(false)
    expect(env.log('a-0').logEndOffset).toBe(0n)
  })

  it('of the whole checkpoint triggers a full scan and marks every log corrupt', async () => {
    const env = await setup(30)
    await env.clock.drive(env.directory.close())
    env.disk.file('/data/naru-checkpoint')?.truncateDurably(40)
    await env.open()
    expect(env.directory.start.kind).toBe('unknown')
    expect(env.log('a-0').isCorrupt).toBe(true)
    expect(env.log('a-0').logEndOffset).toBe(BigInt(env.models.get('a-0')?.end ?? 0))
  })
})
