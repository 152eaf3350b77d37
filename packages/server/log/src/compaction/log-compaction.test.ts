// Tests each rule of docs/internals/COMPACTION.md. For randomized coverage, see log-simulation.ts.

import { type BatchHeader, batchesOf, readBatchHeader, recordsOf } from '@naru/records'
import { expect, it } from 'vitest'
import { LogEnvironment } from '../testing/log-environment.ts'
import { LogCompactor } from './log-compactor.ts'

const sizes = {
  journal: { fileCount: 3, fileBytes: 128 << 10, maxFileBytes: 128 << 10, maxFileCount: 3 },
  maxDirtyBytes: { ack: 1 << 20, async: 1 << 20, never: 1 << 20 },
}
const name = 'a-0'
const largeValue = 'x'.repeat(900)

/** A single-record batch. A numeric value instead fills that many segments with distinct keys. */
type AppendSpec = readonly [key: string, value: string | null | number]

async function setup(...records: readonly AppendSpec[]): Promise<LogEnvironment> {
  const env = new LogEnvironment(1, sizes)
  await env.open()
  env.create(name, 'ack', 0)
  await env.settle()
  await append(env, ...records)
  return env
}

async function append(env: LogEnvironment, ...records: readonly AppendSpec[]): Promise<void> {
  const appendOne = async (key: string, value: string | null) => {
    env.append(name, { records: [{ key, value }] })
    await env.waitForConfirmation()
  }
  for (const [key, value] of records) {
    if (typeof value !== 'number') await appendOne(key, value)
    else {
      const { length } = env.log(name).segments
      for (let i = 0; env.log(name).segments.length < length + value; i++) {
        await appendOne(`${key}-${i}`, largeValue)
      }
    }
  }
}

function compact(
  env: LogEnvironment,
  {
    deleteRetentionMs = 1_000,
    producedAt = [] as bigint[],
    hasLaggingReplica = false,
    maxHeldBytes = 1 << 20,
    maxKeyBytes = 1 << 20,
    nowMs = env.clock.now(),
  } = {},
): Promise<string> {
  const log = env.log(name)
  const job = {
    limits: {
      maxKeyBytes,
      loadFactor: 0.9,
      bufferBytes: 8_000,
      maxHeldBytes,
      maxBytesPerSecond: 1e9,
    },
    seed: Buffer.alloc(8),
    nowMs,
    endOffset: log.activeSegment.baseOffset,
    deleteRetentionMs,
    producerBatchOffsets: producedAt,
    markerEpochs: new BigInt64Array(),
    hasLaggingReplica,
  }
  const compactor = new LogCompactor(env.disk, env.clock)
  return env.clock.drive(env.directory.compact(log, job, compactor))
}

async function batchesIn(env: LogEnvironment): Promise<Buffer[]> {
  const log = env.log(name)
  const batches: Buffer[] = []
  for (let offset = log.logStartOffset; offset < log.confirmedOffset;) {
    const limits = { maxBytes: 1 << 20, upTo: log.confirmedOffset, minOneBatch: true }
    const read = [...batchesOf(await env.clock.drive(log.read({ offset, ...limits })))]
    batches.push(...read)
    offset = readBatchHeader(read.at(-1) as Buffer).lastOffset + 1n
  }
  return batches
}

/** Returns the readable values of a key in offset order. */
async function valuesOf(env: LogEnvironment, key: string): Promise<string[]> {
  const records = (await batchesIn(env)).flatMap((batch) => [...recordsOf(batch)])
  return records.filter((record) => String(record.key) === key).map(({ value }) => String(value))
}

it('retains a tombstone for delete.retention.ms after its first compaction', async () => {
  const env = await setup(['k', 'old'], ['k', null], ['fill', 1])
  await env.idle()
  expect(await compact(env)).toBe('done')
  expect(await valuesOf(env, 'k')).toEqual(['null'])
  await append(env, ['more', 1])
  expect(await compact(env)).toBe('done')
  expect(await valuesOf(env, 'k')).toEqual(['null'])
  await env.idle()
  await append(env, ['last', 1])
  expect(await compact(env)).toBe('done')
  expect(await valuesOf(env, 'k')).toEqual([])
})

it('retains an expired tombstone while a replica is out of sync', async () => {
  const env = await setup(['k', 'old'], ['k', null], ['fill', 1])
  for (let pass = 0; pass < 3; pass++) {
    await append(env, ['more', pass])
    expect(await compact(env, { deleteRetentionMs: 0, hasLaggingReplica: true })).toBe('done')
    expect(await valuesOf(env, 'k')).toEqual(['null'])
  }
  await append(env, ['last', 1])
  expect(await compact(env, { deleteRetentionMs: 0 })).toBe('done')
  expect(await valuesOf(env, 'k')).toEqual([])
})

it('neither sets nor passes a delete horizon without a confirmed clock', async () => {
  const env = await setup(['k', 'old'], ['k', null])
  const passes = [-Infinity, env.clock.now(), -Infinity]
  for (const nowMs of passes) {
    await append(env, ['fill', 1])
    expect(await compact(env, { deleteRetentionMs: 0, nowMs })).toBe('done')
    expect(await valuesOf(env, 'k')).toEqual(['null'])
  }
  await append(env, ['last', 1])
  await compact(env)
  expect(await valuesOf(env, 'k')).toEqual([])
})

/** Appends an uncompressed batch. zlib would work in real time. */
async function appendBatch(env: LogEnvironment, records: [string, string][]): Promise<void> {
  const batch = records.map(([key, value]) => ({ key, value }))
  env.append(name, { records: batch, compression: 'none' })
  await env.waitForConfirmation()
}

it('resurrects no key of a batch that is too large, with little memory or after a restart with more', async () => {
  const env = await setup(['before', 'old'])
  await appendBatch(env, [
    ['before', 'new'],
    ['k', 'old'],
    ['large', 'x'.repeat(3_000)],
    ['m', 'old'],
  ])
  await append(env, ['k', null], ['m', null], ['other', 'old'], ['other', 'new'])
  const values = () => Promise.all(['k', 'm', 'other', 'before'].map((key) => valuesOf(env, key)))
  const runPasses = async (maxHeldBytes: number) => {
    for (let pass = 0; pass < 3; pass++) {
      await append(env, ['fill', 1])
      expect(await compact(env, { deleteRetentionMs: 0, maxHeldBytes })).toBe('done')
    }
    await env.idle()
  }
  const restart = async () => {
    env.crash()
    await env.open()
  }
  for (let run = 0; run < 2; run++) {
    await runPasses(2_000)
    expect(await values()).toEqual([['old', 'null'], ['old', 'null'], ['new'], ['new']])
    const log = env.log(name)
    expect(log.skippedBatch).toMatchObject({ offset: 1n, reason: expect.stringContaining('2000') })
    expect(log.cleanOffset).toBe(log.activeSegment.baseOffset)
    await restart()
  }
  await runPasses(1 << 20)
  expect(await values()).toEqual([[], [], ['new'], ['new']])
})

it('makes progress inside a batch that has more keys than the map holds', async () => {
  const env = await setup(['key-0', 'old'], ['key-199', 'old'])
  await appendBatch(
    env,
    Array.from({ length: 200 }, (_, index) => [`key-${index}`, 'new']),
  )
  await append(env, ['key-100', 'newest'], ['fill', 1])
  const log = env.log(name)
  let passes = 0
  for (; passes < 30 && log.cleanOffset < log.activeSegment.baseOffset; passes++)
    await compact(env, { maxKeyBytes: 12_600 })
  expect(passes).toBeGreaterThan(2)
  const values = await Promise.all([0, 100, 199].map((index) => valuesOf(env, `key-${index}`)))
  expect(values).toEqual([['new'], ['newest'], ['new']])
})

it('never removes a tombstone before the records it deletes', async () => {
  const env = await setup(['k', 'old'], ['fill', 1], ['more', 1], ['k', null], ['end', 1])
  const first = env.log(name).segments[0]?.path
  env.disk.fault = (operation, path) =>
    operation === 'open' && path === `${first}.cleaned` ? 'ENOSPC' : undefined
  for (let i = 0; i < 3; i++) {
    expect(await compact(env, { deleteRetentionMs: 0 })).toBe('full')
    expect(await valuesOf(env, 'k')).toEqual(['old', 'null'])
  }
})

it.each(['EMFILE', 'ENFILE', 'ENOMEM'])(
  'keeps the directory online when compaction runs out of resources (%s)',
  async (code) => {
    const env = await setup(['k', 'old'], ['k', 'new'], ['fill', 1])
    env.disk.fault = (operation, path) =>
      operation === 'open' && path.endsWith('.cleaned') ? code : undefined
    await expect(compact(env)).rejects.toMatchObject({ code: 'LOG_UNREADABLE' })
    env.disk.fault = () => undefined
    expect(await compact(env)).toBe('done')
    expect(await valuesOf(env, 'k')).toEqual(['new'])
  },
)

it("retains a producer's last batch as an empty batch", async () => {
  const env = await setup(['k', 'one'], ['k', 'two'], ['k', 'three'], ['fill', 1])
  const before = (await batchesIn(env)).map((batch) => readBatchHeader(batch))
  expect(await compact(env, { producedAt: [1n] })).toBe('done')
  expect(await valuesOf(env, 'k')).toEqual(['three'])
  const stored = (await batchesIn(env)).map((batch) => readBatchHeader(batch))
  const { baseSequence, producerEpoch, lastOffset } = before[1] as BatchHeader
  const emptied = { baseOffset: 1n, recordCount: 0, baseSequence, producerEpoch, lastOffset }
  expect(stored[1]).toMatchObject(emptied)
})

it('preserves offset contiguity and leader epoch boundaries', async () => {
  const env = await setup()
  for (let epoch = 0; epoch < 4; epoch++) {
    const model = env.models.get(name)
    if (model !== undefined) model.leaderEpoch = epoch
    for (let i = 0; i < 12; i++) {
      env.append(name, { records: [{ key: 'same', value: largeValue }] })
      await env.waitForConfirmation()
    }
  }
  const epochsOf = async () => {
    const headers = (await batchesIn(env)).map((batch) => readBatchHeader(batch))
    for (const [index, { baseOffset }] of headers.entries()) {
      expect(baseOffset).toBe((headers[index - 1]?.lastOffset ?? -1n) + 1n)
    }
    const isFirst = ({ leaderEpoch }: BatchHeader, index: number) =>
      leaderEpoch !== headers[index - 1]?.leaderEpoch
    const starts = headers.filter(isFirst)
    const epochs = starts.map(({ leaderEpoch, baseOffset }) => `${leaderEpoch} from ${baseOffset}`)
    return { epochs, batches: headers.length }
  }
  const before = await epochsOf()
  expect(await compact(env)).toBe('done')
  const after = await epochsOf()
  expect(after.epochs).toEqual(before.epochs)
  expect(after.batches).toBeLessThan(before.batches / 2)
})

it('resets a log that is truncated into its compacted range', async () => {
  const env = await setup(['k', 'old'], ['fill', 1], ['k', 'new'], ['more', 2])
  const log = env.log(name)
  const { logId } = log
  expect(await compact(env)).toBe('done')
  // Truncation would drop the new value, and compaction has removed the old one.
  const end = await env.clock.drive(env.directory.truncate(log, 3n))
  expect({ end, hasNewId: !log.logId.equals(logId) }).toEqual({ end: 0n, hasNewId: true })
})

it('aborts when the log is deleted concurrently', async () => {
  const env = await setup(['k', 'old'], ['fill', 3])
  const compacting = compact(env)
  env.delete(name)
  await expect(compacting).resolves.toBe('changed')
  await env.settle()
  expect(env.disk.paths().filter((path) => path.endsWith('.cleaned'))).toEqual([])
})

const seeds = Array.from({ length: 16 }, (_, index) => index + 1)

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
  env.disk.onOperation = () => {}
}

/** Starts a compaction that merges several already compacted segments. */
async function setupMerge(seed: number): Promise<LogEnvironment> {
  const env = new LogEnvironment(seed, sizes)
  await env.open()
  env.create(name, 'ack', 0)
  await env.settle()
  const log = env.log(name)
  for (let pass = 0; pass < 2; pass++) {
    const { length } = log.segments
    while (log.segments.length < length + 3) {
      env.append(name)
      await env.waitForConfirmation()
    }
    // Drain background writes, which would also fsync the directory.
    await env.idle()
    env.compact(name)
    if (pass === 0) await env.settle()
  }
  return env
}

it('makes each step of a segment swap durable before the next', async () => {
  const env = await setupMerge(1)
  const steps: string[] = []
  env.disk.onOperation = (operation, path) => {
    const kind = path === `/data/${name}` ? 'directory' : /\.(cleaned|swap|log)$/.exec(path)?.[1]
    const step = `${operation} ${kind}`
    const isStep = ['rename', 'remove', 'sync'].includes(operation) && kind !== undefined
    if (isStep && steps.at(-1) !== step) steps.push(step)
  }
  await env.until(() => steps.includes('rename swap'))
  const replacing = steps.slice(steps.indexOf('rename cleaned'))
  expect(replacing).toEqual([
    ...['rename cleaned', 'sync directory'],
    ...['rename log', 'sync directory', 'rename swap'],
  ])
})

it.each(seeds)('survives a power loss while recovery completes a swap (seed %i)', async (seed) => {
  const env = await setupMerge(seed)
  await runUntilOperation(env, 'rename', /\.cleaned$/)
  env.crash()
  env.beginStartup()
  await runUntilOperation(env, 'remove', /\d\.log$/)
  env.losePower()
  await env.open()
  expect(await env.audit()).toEqual([])
})
