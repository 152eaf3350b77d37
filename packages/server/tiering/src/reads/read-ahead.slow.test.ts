import { ObjectStoreError } from '@naru/base'
import { SeededRandom } from '@naru/fakes'
import { isError, kafkaErrors } from '@naru/model'
import { baseOffsetAt } from '@naru/records'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { ColdBroker, type LogShape } from '../testing/cold-broker.ts'
import { readTimeoutMs, streamIdleMs } from './read-stream.ts'
import { maxReadsPerPrincipal } from './readers.ts'
import type { RemoteLogReader } from './remote-log-reader.ts'

/** Segments of 8 MB, as a busy partition has with the default settings. */
const busy = { valueBytes: 64_000, batchesPerChunk: 16, chunksPerSegment: 8 }
/** One record in each segment. */
const quiet = { valueBytes: 100, batchesPerChunk: 1, chunksPerSegment: 1 }
/** The default settings and `busy`, 256 times smaller. */
const smallSettings = { cacheBytes: 256 << 10, chunkBytes: 4 << 10 }
const small = { valueBytes: 950, batchesPerChunk: 4, chunksPerSegment: 8, segments: 4 }

const clientOf = (principal = '') => ({ principal, id: {} })
const requestAt = (offset: bigint, maxBytes = 1) => {
  return { offset, upTo: 1n << 40n, maxBytes, minOneBatch: true }
}

function search(partition: RemoteLogReader, timestamp: bigint) {
  return partition
    .search({ timestamp, from: 0n, upTo: 1n << 40n, isNewest: false })
    .then((batch) => (batch === undefined || isError(batch) ? batch : baseOffsetAt(batch, 0)))
}

describe('with the default settings', () => {
  it('a reader keeps half of its speed beside four slow replays of 32 partitions', async () => {
    const broker = new ColdBroker()
    const log = broker.createLog({ ...busy, segments: 12 })
    const aloneMs = await broker.run(broker.consume(broker.open(log)))
    let isStopped = false
    const slow = { bytesPerMs: 10_000, isStopped: () => isStopped }
    const replays = [1, 2, 3, 4].map(() => broker.consume(broker.open(log, 32), slow))
    await broker.run(broker.clock.sleep(3_000))
    const besideMs = await broker.run(broker.consume(broker.open(log)))
    isStopped = true
    await broker.run(Promise.all(replays))
    const [downloaded, fetched] = [broker.total('downloadedBytes'), broker.total('fetchedBytes')]
    expect(besideMs).toBeLessThan(2 * aloneMs)
    // Without the reader that was alone.
    expect(downloaded - log.sizeBytes).toBeLessThan(1.3 * (fetched - log.sizeBytes))
    expect(fetched - 2 * log.sizeBytes).toBeGreaterThan(0.9 * 4 * slow.bytesPerMs * 3_000)
    expect(broker.peak.cachedBytes).toBeLessThanOrEqual(64 << 20)
    expect(broker.errors).toEqual([])
  })

  it.each([
    [200, 8],
    [2_000, 50],
  ])('%d small segments take a request each, and %d round trips', async (segments, roundTrips) => {
    const broker = new ColdBroker()
    const log = broker.createLog({ ...quiet, segments })
    const elapsedMs = await broker.run(broker.consume(broker.open(log)))
    expect(elapsedMs).toBeLessThan(roundTrips * broker.latencyMs())
    expect(broker.requestCount).toBeLessThanOrEqual(segments + segments / 256)
  })

  it('a reader of one record downloads about as much as it has asked for', async () => {
    const broker = new ColdBroker()
    for (const shape of [busy, quiet]) {
      const log = broker.createLog({ ...shape, segments: shape === busy ? 2 : 200 })
      const [partition] = broker.open(log) as [RemoteLogReader]
      const isStopped = () => partition.stats.fetchedBytes > 0
      await broker.run(broker.consume([partition], { isStopped }))
      await broker.run(broker.clock.sleep(1_000))
    }
    expect(broker.total('downloadedBytes')).toBeLessThan(1 << 20)
    expect(broker.requestCount).toBeLessThanOrEqual(2 + 16)
  })

  it.each([
    ['small', { ...quiet, segments: 800 }, 300n],
    ['large', { ...small, valueBytes: 40_000, segments: 2 }, 40n],
  ])('searches by time succeed in 1,000 partitions of %s segments', async (_, shape, time) => {
    const broker = new ColdBroker()
    broker.latencyMs = () => 50
    const partitions = broker.open(broker.createLog(shape), 1_000)
    const offsets = await broker.run(Promise.all(partitions.map((it) => search(it, time))))
    expect(new Set(offsets)).toEqual(new Set([time]))
    // A page and a whole segment, or an index and a chunk.
    expect(broker.requestCount).toBe(2 * 1_000)
    expect(broker.peak.cachedBytes).toBeLessThanOrEqual(64 << 20)
  })
})

describe('generated readers', () => {
  const shape = fc.record<LogShape>({
    valueBytes: fc.constantFrom(10, 200, 950),
    batchesPerChunk: fc.integer({ min: 1, max: 4 }),
    chunksPerSegment: fc.constantFrom(1, 2, 8, 20),
    segments: fc.integer({ min: 1, max: 8 }),
    pageSize: fc.constantFrom(3, 256),
  })
  const consumer = fc.record({
    shape,
    partitionCount: fc.constantFrom<number>(1, 3, 40),
    maxBytes: fc.constantFrom(1_000, 4 << 10, 1 << 20),
    bytesPerMs: fc.constantFrom(10, 40, 1_000),
    principal: fc.constantFrom('a', 'b'),
    startMs: fc.nat(2_000),
  })
  type Consumer = typeof consumer extends fc.Arbitrary<infer T> ? T : never

  async function replay(consumers: Consumer[], seed: number, settings = smallSettings) {
    const broker = new ColdBroker(settings)
    const random = new SeededRandom(seed)
    broker.latencyMs = () => 1 + random.below(60)
    let storedBytes = 0
    const running = consumers.map(async ({ shape, partitionCount, principal, ...options }) => {
      const log = broker.createLog(shape)
      storedBytes += log.sizeBytes * partitionCount
      await broker.clock.sleep(options.startMs)
      const client = clientOf(principal)
      await broker.consume(broker.open(log, partitionCount), { ...options, client })
    })
    await broker.run(Promise.all(running))
    await broker.run(broker.clock.sleep(100))
    expect(broker.peak.cachedBytes).toBeLessThanOrEqual(settings.cacheBytes)
    expect(broker.peak.requests).toBeLessThanOrEqual(broker.cache.limits.maxDownloads)
    expect(broker.budget.leasedBytes).toBe(0)
    return { broker, storedBytes, downloadedBytes: broker.total('downloadedBytes') }
  }

  it('download each byte once if they are alone, at any speed and width', async () => {
    const property = fc.property(consumer, fc.nat(), async (reader, seed) => {
      const settings = { ...smallSettings, cacheBytes: 2 << 20 }
      const { broker, storedBytes, downloadedBytes } = await replay([reader], seed, settings)
      expect(downloadedBytes).toBe(storedBytes)
      expect(broker.errors).toEqual([])
    })
    await fc.assert(property, { numRuns: 30 })
  })

  it('get no error, and download little twice, if they share the cache', async () => {
    const consumers = fc.array(consumer, { minLength: 2, maxLength: 6 })
    const property = fc.property(consumers, fc.nat(), async (readers, seed) => {
      const { broker, storedBytes, downloadedBytes } = await replay(readers, seed)
      expect(downloadedBytes).toBeLessThan(1.3 * storedBytes)
      expect(broker.errors).toEqual([])
    })
    // Here, a queued block is granted just before its slow reader polls again.
    await fc.assert(property, { seed: -2040105313, path: '1', numRuns: 1, endOnFailure: true })
    await fc.assert(property, { numRuns: 15, endOnFailure: true })
  })

  it('all finish if the cache has room for only a few of their blocks', async () => {
    const narrow = consumer.map((it) => ({ ...it, partitionCount: Math.min(it.partitionCount, 2) }))
    const consumers = fc.array(narrow, { minLength: 8, maxLength: 16 })
    const property = fc.property(consumers, fc.nat(), async (readers, seed) => {
      await replay(readers, seed, { ...smallSettings, cacheBytes: 16 << 10 })
    })
    await fc.assert(property, { numRuns: 10 })
  })

  it('continue without an error when merges replace the objects under them', async () => {
    // Each shape has 48 batches.
    const shapes = fc
      .tuple(fc.constantFrom(1, 2, 3, 4), fc.constantFrom(1, 2, 4), fc.constantFrom(3, 256))
      .map(([batchesPerChunk, chunksPerSegment, pageSize]) => {
        const segments = 48 / batchesPerChunk / chunksPerSegment
        return { valueBytes: 950, batchesPerChunk, chunksPerSegment, segments, pageSize }
      })
    const merges = fc.array(fc.tuple(fc.nat(200), shapes), { minLength: 1, maxLength: 4 })
    const property = fc.property(shapes, merges, fc.nat(47), async (first, later, time) => {
      const broker = new ColdBroker(smallSettings)
      const log = broker.createLog(first)
      const [partition] = broker.open(log) as [RemoteLogReader]
      const merge = async () => {
        for (const [delayMs, next] of later) {
          const found = search(partition, BigInt(time))
          await broker.clock.sleep(delayMs)
          broker.rewrite(log, next)
          expect(await found).toBe(BigInt(time))
        }
      }
      const consumers = [20, 200].map((bytesPerMs) =>
        broker.consume([partition], { bytesPerMs, maxBytes: 3_000 }),
      )
      await broker.run(Promise.all([merge(), ...consumers]))
      expect([...broker.errors, ...broker.losses, broker.total('failures')]).toEqual([0])
    })
    await fc.assert(property, { numRuns: 50 })
  })
})

describe('a reader whose share is full of unread blocks', () => {
  async function fillShare(client = clientOf()) {
    const broker = new ColdBroker(smallSettings)
    const log = broker.createLog(small)
    const left = broker.open(log, 40)
    for (const partition of left) partition.poll(requestAt(0n), client)
    await broker.run(broker.clock.sleep(500))
    expect(broker.budget.leasedBytes).toBeGreaterThan(0.45 * smallSettings.cacheBytes)
    return { broker, log, left, client }
  }

  it('gives them up if it reads only other partitions', async () => {
    const { broker, log, client } = await fillShare()
    const [partition] = broker.open(log) as [RemoteLogReader]
    const isStopped = () => partition.stats.fetchedBytes > 0
    const elapsedMs = await broker.run(broker.consume([partition], { client, isStopped }))
    expect(elapsedMs).toBeLessThan(readTimeoutMs / 2)
    expect(broker.errors).toEqual([])
  })

  it('finds them after a long pause, although another reader has used the whole cache', async () => {
    const { broker, log, left, client } = await fillShare()
    await broker.run(broker.consume(broker.open(log, 8)))
    await broker.run(broker.clock.sleep(streamIdleMs / 2))
    await broker.run(broker.consume(left.toReversed(), { client }))
    const chunkLengths = broker.rangeLengths.filter((length) => length > small.valueBytes)
    expect(chunkLengths.reduce((sum, length) => sum + length)).toBe(broker.total('fetchedBytes'))
    expect(broker.errors).toEqual([])
  })

  it('loses them when it stays away', async () => {
    const { broker } = await fillShare()
    await broker.run(broker.clock.sleep(streamIdleMs + 100))
    expect(broker.budget.leasedBytes).toBe(0)
  })

  it('loses them when it disconnects', async () => {
    const callbacks = new Set<() => void>()
    const onDisconnect = (callback: () => void) => {
      callbacks.add(callback)
      return () => callbacks.delete(callback)
    }
    const { broker } = await fillShare(Object.assign(clientOf(), { onDisconnect }))
    for (const callback of callbacks) callback()
    expect([broker.budget.leasedBytes, callbacks.size]).toEqual([0, 0])
  })
})

it('a reader that seeks does not wait for the blocks at its old positions', async () => {
  const broker = new ColdBroker(smallSettings)
  const [partition] = broker.open(broker.createLog({ ...small, segments: 16 })) as [RemoteLogReader]
  const client = clientOf()
  for (let offset = 0n; offset < 512n; offset += 8n) {
    partition.poll(requestAt(offset), client)
    await broker.run(broker.clock.sleep(2 * broker.latencyMs() + 1))
    expect(partition.poll(requestAt(offset), client)).toHaveProperty('records')
  }
})

it('partitions that are queued behind the downloads of a hung store time out', async () => {
  const broker = new ColdBroker()
  broker.latencyMs = () => 60_000
  const partitions = broker.open(broker.createLog({ ...quiet, segments: 1 }), 200)
  const client = clientOf()
  const poll = () => partitions.map((partition) => partition.poll(requestAt(0n), client))
  poll()
  await broker.run(broker.clock.sleep(readTimeoutMs))
  for (const result of poll()) expect(isError(result, kafkaErrors.KAFKA_STORAGE_ERROR)).toBe(true)
  expect(broker.requestCount).toBe(broker.cache.limits.maxDownloads / 2)
})

it('a failed read-ahead is no error for its reader, who downloads the block again', async () => {
  const broker = new ColdBroker()
  const log = broker.createLog({ ...quiet, segments: 10 })
  let count = 0
  broker.store.fault = () =>
    ++count === 5 ? new ObjectStoreError('UNAVAILABLE', 'Connection reset') : undefined
  await broker.run(broker.consume(broker.open(log), { bytesPerMs: 1 }))
  expect([...broker.errors, broker.total('failures')]).toEqual([1])
})

it('a principal with too many reads gets a retriable error, and others do not', () => {
  const broker = new ColdBroker()
  const [partition] = broker.open(broker.createLog({ ...quiet, segments: 1 })) as [RemoteLogReader]
  for (let count = 0; count < maxReadsPerPrincipal; count++)
    broker.readers.open({ principal: 'a' }, (_, close) => ({ close }))
  const { code } = kafkaErrors.KAFKA_STORAGE_ERROR
  expect(partition.poll(requestAt(0n), clientOf('a'))).toMatchObject({ code })
  expect(partition.poll(requestAt(0n), clientOf('b'))).toBeUndefined()
})
