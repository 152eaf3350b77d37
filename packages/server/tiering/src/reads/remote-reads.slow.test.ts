import { BufferPool, MemoryPool, ObjectStoreError, silentLogger } from '@naru/base'
import { type ObjectRequest, SeededRandom, SimulatedClock, SimulatedObjectStore } from '@naru/fakes'
import { isError, kafkaErrors } from '@naru/model'
import {
  batchesOf,
  decodeMarker,
  encodeBatch,
  endOffsetOf,
  fillerBatch,
  isControl,
  readBatchHeader,
  recordsOf,
} from '@naru/records'
import { advanceStart, type Extent, extentOf, isPage, manifestCodec } from '@naru/remote-log'
import {
  advanceStartOffset,
  appendFromCoordinator,
  appendMarker,
  endOfLeaderEpoch,
  type FetchedPartition,
  FetchMemory,
  type FetchRequest,
  FetchSlicers,
  fetch,
  type LocalReplica,
  leaderEpochOf,
  logStartOffsetOf,
  manifestUnknown,
  offsetForMaxTimestamp,
  offsetForTimestamp,
  readBatchesAt,
} from '@naru/replicas'
import { assignment, startReplica } from '@naru/replicas/testing'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { LeaderRemoteLog } from '../leader/leader-remote-log.ts'
import { LeaderRemoteLogs } from '../leader-remote-logs.ts'
import type { TieringSettings } from '../ports.ts'
import { RemoteQuota } from '../quotas/remote-quota.ts'
import { currentLeadership, ownBucket } from '../testing/test-broker.ts'
import { readTimeoutMs } from './read-stream.ts'

const { CORRUPT_MESSAGE, KAFKA_STORAGE_ERROR, NONE, OFFSET_OUT_OF_RANGE } = kafkaErrors
const soleLeader = { ...assignment, leader: 1, leaderEpoch: 1, replicas: [1], isr: [1] }
const refused = new ObjectStoreError('UNAVAILABLE', 'Connection refused')

/** By default, a chunk is 1 of the batches that `fill` writes, a block 2 and a segment 4. */
const defaultSettings: TieringSettings = {
  segmentBytes: 4_000,
  chunkBytes: 1_100,
  cacheBytes: 8 * 2_200,
  pageSize: 100,
  taskIntervalMs: 100,
  sweepIntervalMs: 3_600_000,
}

type FetchOptions = Partial<FetchRequest> & { principal?: string; lastFetchedEpoch?: number }

/** One broker's replicas, which share a bucket and a cache. */
class TestBroker {
  readonly clock = new SimulatedClock()
  readonly store = new SimulatedObjectStore(this.clock, new SeededRandom(1))
  readonly fetchQuota = new RemoteQuota(this.clock)
  readonly remoteLogs: LeaderRemoteLogs
  readonly errorsLogged: string[] = []
  readonly #memory = new MemoryPool(256 << 20, this.clock)
  #topics = 0

  constructor(settings: Partial<TieringSettings> = {}) {
    this.remoteLogs = new LeaderRemoteLogs({
      bucket: ownBucket(this.store.connect()),
      settings: { ...defaultSettings, ...settings },
      clock: this.clock,
      random: new SeededRandom(2),
      logger: { ...silentLogger, error: (event) => this.errorsLogged.push(event) },
      fetchQuota: this.fetchQuota,
      idOf: () => undefined,
      leadership: currentLeadership,
      startOffsets: { get: () => 0n, update: async () => undefined },
      manifests: { has: () => false, add: async () => {} },
      onFatal: (error) => expect.unreachable(String(error)),
    })
  }

  /** Tiered replicas have the remote logs `t0`, `t1` and so on. */
  async start({ isTiered = true, role = soleLeader } = {}) {
    const id = isTiered ? `t${this.#topics++}` : undefined
    const remoteLogs = { idOf: () => id, open: this.remoteLogs.open.bind(this.remoteLogs) }
    const configs = { 'naru.remote.upload.interval.ms': '100', 'retention.ms': '-1' }
    const overrides = { remoteLogs, topicDefaults: new Map(Object.entries(configs)) }
    return this.clock.drive(startReplica(this.clock, role, undefined, overrides))
  }

  /** A leader with `count` records, all remote but the last. A timestamp equals its offset. */
  async fill(count: number, options = {}): Promise<LocalReplica> {
    const { replica } = await this.start(options)
    for (let offset = 0; offset < count; offset++) append(replica, [offset], 1_000)
    await this.evict(replica, BigInt(count - 1))
    return replica
  }

  /** Waits for the uploads, and deletes the uploaded local records below `offset`. */
  async evict(replica: LocalReplica, offset: bigint): Promise<void> {
    do await this.wait(300)
    while (replica.isTiered && replica.remoteLog?.range?.endOffset !== replica.lastStableOffset)
    const endOffset = replica.remoteLog?.range?.endOffset ?? 0n
    await this.clock.drive(advanceStartOffset(replica, offset < endOffset ? offset : endOffset))
  }

  wait(durationMs: number): Promise<void> {
    return this.clock.drive(this.clock.sleep(durationMs))
  }

  /** The clock must be driven. */
  fetchAll(positions: [LocalReplica, bigint][], options: FetchOptions = {}) {
    const { lastFetchedEpoch = -1, maxBytes = 1 << 20 } = options
    const memory = new FetchMemory(this.#memory, new BufferPool(0), options)
    const partitions = positions.map(([replica, fetchOffset]) => {
      return { replica, fetchOffset, maxBytes, currentLeaderEpoch: -1, lastFetchedEpoch }
    })
    const defaults = { maxWaitMs: 500, minBytes: 1, isReadCommitted: false, onClose() {} }
    const ports = {
      clock: this.clock,
      fetchSlicers: new FetchSlicers(this.clock),
      metadata: { isCurrent: async () => true },
    }
    return fetch(ports, { ...defaults, ...options, maxBytes, partitions, memory }).finally(() =>
      memory.release(),
    )
  }

  async fetch(replica: LocalReplica, offset: bigint, options: FetchOptions = {}) {
    const [result] = await this.clock.drive(this.fetchAll([[replica, offset]], options))
    return result as FetchedPartition
  }

  /** The offsets that a consumer gets. It retries after an outage. The clock must be driven. */
  async consume(replica: LocalReplica, from: bigint, options: FetchOptions = {}) {
    const offsets: bigint[] = []
    const end = options.isReadCommitted ? replica.lastStableOffset : replica.log.logEndOffset
    for (let offset = from; offset < end;) {
      const [result] = (await this.fetchAll([[replica, offset]], options)) as [FetchedPartition]
      if (result.error !== NONE) expect(result.error.name).toBe(KAFKA_STORAGE_ERROR.name)
      offsets.push(...visibleOffsets(result).filter((visible) => visible >= offset))
      offset = endOffsetOf(result.records) ?? offset
      // The broker must not have passed on its cached bytes.
      if (result.records.length > 0 && offset <= replica.log.logStartOffset) result.records.fill(0)
    }
    return offsets
  }

  keyOf(offset: bigint): string {
    const { extents } = manifestCodec.decode(this.store.read('logs/t0/0/manifest') as Buffer)
    return `logs/t0/0/${(extentOf(extents, offset) as Extent).name}`
  }

  /** Returns the list to which the ranged requests are added. */
  recordDownloads(): ObjectRequest[] {
    const requests: ObjectRequest[] = []
    this.store.fault = (request) => void (request.method === 'getRange' && requests.push(request))
    return requests
  }
}

function append(replica: LocalReplica, timestamps: number[], bytes: number, producerId = -1n) {
  const records = timestamps.map((timestamp) => {
    return { key: null, value: Buffer.alloc(bytes), headers: [], timestamp: BigInt(timestamp) }
  })
  const producer = { producerId, producerEpoch: 0, baseSequence: 0, isTransactional: true }
  appendFromCoordinator(replica, encodeBatch(records, producerId < 0n ? {} : producer))
}

/** Discards aborted records as Kafka's consumer does, with nothing but this response. */
function visibleOffsets({ records, abortedTransactions = [] }: FetchedPartition): bigint[] {
  const pending = [...abortedTransactions]
  const aborting = new Set<bigint>()
  return [...batchesOf(records)].flatMap((batch) => {
    const header = readBatchHeader(batch)
    while (pending[0] !== undefined && pending[0].firstOffset <= header.lastOffset)
      aborting.add(pending.shift()?.producerId ?? -1n)
    if (!isControl(header.attributes))
      return aborting.has(header.producerId) ? [] : recordsOf(batch).map(({ offset }) => offset)
    if (decodeMarker(batch, header)?.isCommit === false) aborting.delete(header.producerId)
    return []
  })
}

const range = (from: number, to: number) =>
  Array.from({ length: to - from }, (_, index) => BigInt(from + index))
const statsOf = (replica: LocalReplica) => (replica.remoteLog as LeaderRemoteLog).reader.stats

const producerId = fc.bigInt({ min: 1n, max: 3n })
const steps = fc.array(
  fc.oneof(
    {
      weight: 8,
      arbitrary: fc.record({
        timestamps: fc.array(fc.nat(50), { minLength: 1, maxLength: 3 }),
        bytes: fc.nat(400),
        producerId: fc.option(producerId, { nil: -1n }),
      }),
    },
    { weight: 3, arbitrary: fc.record({ producerId, isCommit: fc.boolean() }) },
    { weight: 2, arbitrary: fc.record({ lastOffsetDelta: fc.nat(2) }) },
    { weight: 1, arbitrary: fc.constant('elect' as const) },
  ),
  { minLength: 20, maxLength: 80 },
)

type Step = typeof steps extends fc.Arbitrary<(infer T)[]> ? T : never

function apply(replica: LocalReplica, step: Step): void {
  const leaderEpoch = (replica.leader?.leaderEpoch ?? 0) + 2
  if (step === 'elect') replica.applyAssignment({ ...soleLeader, leaderEpoch })
  else if ('timestamps' in step) append(replica, step.timestamps, step.bytes, step.producerId)
  else if ('isCommit' in step)
    appendMarker(replica, { ...step, producerEpoch: 0, coordinatorEpoch: 0, transactionVersion: 1 })
  else appendFromCoordinator(replica, fillerBatch({ ...step, baseOffset: 0n, leaderEpoch: -1 }))
}

it('responds like a partition that is not tiered', async () => {
  const fraction = fc.double({ min: 0, max: 1, noNaN: true })
  const shape = fc.record({
    segmentBytes: fc.integer({ min: 100, max: 3_000 }),
    chunkBytes: fc.integer({ min: 100, max: 1_000 }),
    cacheBytes: fc.constantFrom(2_000, 10_000, 100_000),
    pageSize: fc.integer({ min: 1, max: 3 }),
  })
  const reads = fc.record({ deleted: fraction, from: fraction, maxBytes: fc.nat(3_000) })
  const property = fc.property(steps, shape, reads, async (history, settings, read) => {
    const broker = new TestBroker(settings)
    const { clock } = broker
    const { replica: plain } = await broker.start({ isTiered: false })
    const { replica: tiered } = await broker.start()
    const markers = [1n, 2n, 3n].map((id) => ({ producerId: id, isCommit: id === 1n }))
    for (const step of [...history.slice(0, -5), ...markers, ...history.slice(-5)])
      for (const replica of [plain, tiered]) apply(replica, step)
    const end = plain.log.logEndOffset
    await broker.evict(tiered, end - 2n)
    const start = BigInt(Math.floor((Number(end) * read.deleted) / 2))
    for (const replica of [plain, tiered]) await clock.drive(replica.deleteRecords(start))
    const expectSame = async (query: (replica: LocalReplica) => unknown) => {
      const resultOf = async (replica: LocalReplica) => query(replica)
      expect(await clock.drive(resultOf(tiered))).toEqual(await clock.drive(resultOf(plain)))
    }

    const from = start + BigInt(Math.floor(Number(end - start) * read.from ** 2))
    const maxBytes = 1 + read.maxBytes
    for (const isReadCommitted of [false, true])
      await expectSame((replica) => broker.consume(replica, from, { isReadCommitted, maxBytes }))
    await expectSame(logStartOffsetOf)
    await expectSame(async (replica) => (await broker.fetchAll([[replica, start - 1n]]))[0]?.error)
    for (const timestamp of [0n, 25n, 45n, 50n, 51n, 1n << 60n])
      await expectSame((replica) => offsetForTimestamp(replica, timestamp, end))
    for (let offset = start; offset < end; offset++)
      await expectSame((replica) => leaderEpochOf(replica, offset))
    // A deletion leaves it open which epochs are remembered.
    const firstEpoch = start === 0n ? 0 : plain.epochOf(start)
    for (let epoch = firstEpoch; epoch <= (plain.leader?.leaderEpoch ?? 0) + 1; epoch++)
      await expectSame((replica) => endOfLeaderEpoch(replica, epoch))
    expect(broker.remoteLogs.cache.usedBytes).toBeLessThanOrEqual(settings.cacheBytes)
    expect(statsOf(tiered).failures).toBe(0)
  })
  await fc.assert(property, { numRuns: 40 })
})

it('a consumer misses only the offsets that a repair has given up', async () => {
  const damage = fc.array(fc.tuple(fc.nat(), fc.nat(1_500)), { minLength: 1, maxLength: 4 })
  await fc.assert(
    fc.property(steps, damage, fc.nat(), async (history, harms, localStart) => {
      const test = new TestBroker({ segmentBytes: 1_500, chunkBytes: 400, cacheBytes: 1 << 20 })
      const { clock, store } = test
      const { replica } = await test.start()
      append(replica, [0], 1)
      const boundaries = history.map((step) => {
        apply(replica, step)
        return replica.log.logEndOffset
      })
      await test.evict(replica, boundaries[localStart % boundaries.length] as bigint)
      const consume = () => clock.drive(test.consume(replica, 0n, { isReadCommitted: true }))
      const before = await consume()
      const remoteLog = replica.remoteLog as LeaderRemoteLog
      const extents = remoteLog.manifest?.extents ?? []
      for (const [index, position] of harms) {
        const { name, sizeBytes } = extents[index % extents.length] as Extent
        const key = `logs/t0/0/${name}`
        const bytes = Buffer.from(store.read(key) ?? [])
        if (position >= Math.min(Number(sizeBytes), bytes.length)) store.remove(key)
        else store.write(key, bytes.fill((bytes[position] as number) + 1, position, position + 1))
        remoteLog.losses.addVerified([{ name, isMissing: false }])
      }
      const skip = [{ startOffset: 0n, endOffset: replica.log.logStartOffset }]
      const repair = await clock.drive(remoteLog.repair({ skip, validateOnly: false }))
      if (isError(repair)) expect.unreachable(repair.message)
      const isKept = (offset: bigint) =>
        repair.skipped.every((it) => offset < it.startOffset || offset >= it.endOffset)
      expect(await consume()).toEqual(before.filter(isKept))
      const found = await clock.drive(offsetForTimestamp(replica, 0n, replica.lastStableOffset))
      expect(!isError(found) && isKept(found.offset)).toBe(true)
    }),
    { numRuns: 40 },
  )
})

it('finds the largest timestamp of the records that are not deleted', async () => {
  const timestamps = fc.array(fc.nat(20), { minLength: 10, maxLength: 40 })
  const property = fc.property(timestamps, fc.nat(8), async (all, start) => {
    const broker = new TestBroker({ pageSize: 2, segmentBytes: 2_000 })
    const { replica } = await broker.start()
    for (const timestamp of all) append(replica, [timestamp], 450)
    await broker.wait(100)
    replica.log.roll()
    append(replica, [10], 450)
    await broker.evict(replica, BigInt(all.length))
    await broker.clock.drive(replica.deleteRecords(BigInt(start)))
    const newest = Math.max(...all.slice(start), 10)
    expect(await broker.clock.drive(offsetForMaxTimestamp(replica, 1_000))).toMatchObject({
      timestamp: BigInt(newest),
      offset: BigInt([...all, 10].indexOf(newest, start)),
    })
  })
  await fc.assert(property, { numRuns: 20 })
})

describe('a cold read', () => {
  it('does not delay another partition of the request', async () => {
    const broker = new TestBroker()
    const [cold, hot] = [await broker.fill(9), await broker.fill(1, { isTiered: false })]
    broker.store.faults = { ...broker.store.faults, delayMs: 200 }
    const startedMs = broker.clock.monotonic()
    const positions = [cold, hot].map((replica): [LocalReplica, bigint] => [replica, 0n])
    const results = await broker.clock.drive(broker.fetchAll(positions))
    expect(results.map(visibleOffsets)).toEqual([[], [0n]])
    expect(broker.clock.monotonic() - startedMs).toBeLessThan(10)
  })

  it('wakes its fetch, even one without a long poll', async () => {
    const broker = new TestBroker()
    const replica = await broker.fill(9)
    const startedMs = broker.clock.monotonic()
    expect(visibleOffsets(await broker.fetch(replica, 0n, { maxWaitMs: 60_000 }))).toEqual([0n, 1n])
    expect(visibleOffsets(await broker.fetch(replica, 7n, { maxWaitMs: 0 }))).toEqual([7n])
    expect(broker.clock.monotonic() - startedMs).toBeLessThan(100)
  })

  it('serves every remote partition of a request, within its limit', async () => {
    const broker = new TestBroker({ cacheBytes: 1 << 20 })
    const positions: [LocalReplica, bigint][] = []
    while (positions.length < 3) positions.push([await broker.fill(9), 0n])
    const counts = async (maxBytes: number) => {
      const results = await broker.clock.drive(broker.fetchAll(positions, { maxBytes }))
      return results.map((result) => visibleOffsets(result).length)
    }
    await counts(1 << 20)
    await broker.wait(100)
    expect(await counts(1 << 20)).toEqual([8, 8, 8])
    expect(await counts(7_000)).toEqual([4, 2, 0])
  })

  it('is shared, and outlives the fetches that began it', async () => {
    const broker = new TestBroker({ cacheBytes: 1 << 20 })
    const replica = await broker.fill(5)
    const downloads = broker.recordDownloads()
    broker.store.faults = { ...broker.store.faults, delayMs: 200 }
    for (const offset of [0n, 0n, 0n])
      expect((await broker.fetch(replica, offset, { maxWaitMs: 1 })).records).toHaveLength(0)
    await broker.wait(2_000)
    for (const offset of [0n, 3n])
      expect(visibleOffsets(await broker.fetch(replica, offset, { maxWaitMs: 1 }))[0]).toBe(offset)
    // A small segment comes with its index.
    expect(downloads).toHaveLength(1)
  })

  it('prefetches across segments, and downloads each byte once', async () => {
    const broker = new TestBroker({ cacheBytes: 1 << 20 })
    const replica = await broker.fill(41)
    const downloads = broker.recordDownloads()
    await broker.fetch(replica, 0n, { maxBytes: 25_000 })
    await broker.wait(100)
    expect(new Set(downloads.map(({ key }) => key)).size).toBe(5)
    expect(await broker.clock.drive(broker.consume(replica, 0n))).toEqual(range(0, 41))
    const segments = broker.store.keys().filter((key) => key.endsWith('.segment'))
    const sizes = segments.slice(0, 10).map((key) => broker.store.read(key)?.length ?? 0)
    expect(statsOf(replica).downloadedBytes).toBe(sizes.reduce((sum, size) => sum + size))
  })

  it('downloads one chunk for a single record', async () => {
    const broker = new TestBroker({ cacheBytes: 1 << 20 })
    const replica = await broker.fill(9)
    const request = { offset: 5n, upTo: 9n, maxBytes: 1 << 20, minOneBatch: true }
    const bytes = await broker.clock.drive(readBatchesAt(replica, request))
    expect(isError(bytes) || endOffsetOf(bytes)).toBe(6n)
    expect(statsOf(replica).downloadedBytes).toBeLessThan(1_500)
  })
})

describe('a cache that is too small', () => {
  it('cannot evict a final empty batch from under a waiting fetch', async () => {
    const broker = new TestBroker({ cacheBytes: 1_000 })
    const other = await broker.fill(3)
    const { replica } = await broker.start()
    apply(replica, { lastOffsetDelta: 1 })
    append(replica, [0], 10, 1n)
    await broker.evict(replica, 2n)
    const fetching = broker.fetchAll([[replica, 0n]], { isReadCommitted: true })
    await broker.wait(100)
    await broker.fetch(other, 0n)
    const [{ records }] = (await broker.clock.drive(fetching)) as [FetchedPartition]
    expect(endOffsetOf(records)).toBe(2n)
  })

  it.each([2_000, 17_600])('of %d bytes lets 30 readers finish', async (cacheBytes) => {
    const broker = new TestBroker({ cacheBytes, pageSize: 2 })
    const replicas: LocalReplica[] = []
    while (replicas.length < 10) replicas.push(await broker.fill(33))
    const positions = replicas.flatMap((replica) => [0, 11, 22].map((from) => ({ replica, from })))
    const readers = positions.map(async ({ replica, from }) =>
      expect(await broker.consume(replica, BigInt(from), { maxBytes: 1 })).toEqual(range(from, 33)),
    )
    await broker.clock.drive(Promise.all(readers))
    expect(broker.remoteLogs.cache.usedBytes).toBeLessThanOrEqual(cacheBytes)
  })

  it('holds no block for a reader that another download has served', async () => {
    const broker = new TestBroker({ cacheBytes: 40_000 })
    const replicas: LocalReplica[] = []
    while (replicas.length < 30) replicas.push(await broker.fill(9))
    broker.store.faults = { ...broker.store.faults, delayMs: 2 }
    const startMs = broker.clock.monotonic()
    const readers = range(0, 4).map(async (from) => {
      await broker.clock.sleep(Number(from))
      let positions = replicas.map((replica): [LocalReplica, bigint] => [replica, from])
      while (positions.length > 0) {
        const results = await broker.fetchAll(positions)
        positions = positions
          .map(([replica, offset], index): [LocalReplica, bigint] => {
            return [replica, endOffsetOf((results[index] as FetchedPartition).records) ?? offset]
          })
          .filter(([, offset]) => offset < 8n)
      }
    })
    await broker.clock.drive(Promise.all(readers))
    // The clock is simulated. A lease that no read ends takes at least 1 s.
    expect(broker.clock.monotonic() - startMs).toBeLessThan(1_000)
  })

  it('frees large blocks while searches and single reads use them', async () => {
    const settings = { cacheBytes: 200_000, chunkBytes: 70_000, segmentBytes: 140_000 }
    const broker = new TestBroker(settings)
    const { replica } = await broker.start()
    for (let offset = 0; offset < 12; offset++) append(replica, [offset], 70_000)
    await broker.evict(replica, 11n)
    const readers = range(0, 11).map(async (offset) => {
      const request = { offset, upTo: 12n, maxBytes: 1, minOneBatch: true }
      const [offsets, found, bytes] = await Promise.all([
        broker.consume(replica, offset),
        offsetForTimestamp(replica, offset, 12n),
        readBatchesAt(replica, request),
      ])
      expect(offsets).toEqual(range(Number(offset), 12))
      expect(found).toMatchObject({ offset })
      expect(isError(bytes) || endOffsetOf(bytes)).toBe(offset + 1n)
    })
    await broker.clock.drive(Promise.all(readers))
  })

  it('serves a second user while the first queues downloads that it never reads', async () => {
    const broker = new TestBroker()
    const [flooded, other] = [await broker.fill(400), await broker.fill(3)]
    const positions = range(0, 399).map((offset): [LocalReplica, bigint] => [flooded, offset])
    await broker.clock.drive(broker.fetchAll(positions, { principal: 'User:a', maxWaitMs: 1 }))
    await broker.wait(100)
    const result = await broker.fetch(other, 0n, { principal: 'User:b', maxWaitMs: 100 })
    // The share of one of two users has room for blocks of one chunk.
    expect(visibleOffsets(result)).toEqual([0n])
  })

  it('is released when the leadership ends', async () => {
    const broker = new TestBroker()
    const replica = await broker.fill(20)
    await broker.fetch(replica, 0n)
    replica.applyAssignment({ ...soleLeader, leader: -1, leaderEpoch: 2 })
    await broker.wait(100)
    expect(broker.remoteLogs.cache.usedBytes).toBe(0)
  })
})

describe('an outage', () => {
  it('fails a fetch retriably at the end of its long poll, and ends without a new request', async () => {
    const broker = new TestBroker()
    const replica = await broker.fill(9)
    broker.store.fault = () => refused
    const startedMs = broker.clock.monotonic()
    expect((await broker.fetch(replica, 0n)).error.code).toBe(KAFKA_STORAGE_ERROR.code)
    expect(broker.clock.monotonic() - startedMs).toBeGreaterThanOrEqual(499)
    expect(statsOf(replica)).toMatchObject({ losses: 0, lastFailure: { error: refused } })
    expect(visibleOffsets(await broker.fetch(replica, 8n))).toEqual([8n])
    broker.clock.setTimer(2_000, () => (broker.store.fault = undefined))
    expect(visibleOffsets(await broker.fetch(replica, 0n, { maxWaitMs: 3_000 }))).toEqual([0n, 1n])
  })

  it('fails reads of a store that does not respond after a bounded wait', async () => {
    const broker = new TestBroker()
    const replica = await broker.fill(9)
    broker.store.faults = { ...broker.store.faults, timeoutChance: 1, timeoutMs: 60_000 }
    const startedMs = broker.clock.monotonic()
    const result = await broker.fetch(replica, 0n, { maxWaitMs: 0 })
    const search = await broker.clock.drive(offsetForTimestamp(replica, 5n, 9n))
    for (const error of [result.error, search])
      expect(error).toMatchObject({ code: KAFKA_STORAGE_ERROR.code })
    expect(broker.clock.monotonic() - startedMs).toBeLessThan(2 * readTimeoutMs + 100)
    const local = await broker.clock.drive(offsetForTimestamp(replica, 8n, 9n))
    expect(local).toMatchObject({ offset: 8n })
  })

  it('leaves a new leader without a log start offset, and nothing out of range (T8)', async () => {
    const broker = new TestBroker()
    const replica = await broker.fill(9)
    await broker.clock.drive(replica.deleteRecords(2n))
    broker.store.fault = () => refused
    replica.applyAssignment({ ...soleLeader, leaderEpoch: 2 })
    const errors = [
      (await broker.fetch(replica, 0n)).error,
      (await broker.fetch(replica, 4n)).error,
      await broker.clock.drive(offsetForTimestamp(replica, 0n, 9n)),
      await broker.clock.drive(offsetForMaxTimestamp(replica, 1_000)),
      endOfLeaderEpoch(replica, 0),
    ]
    for (const error of errors) expect(error).toMatchObject({ code: KAFKA_STORAGE_ERROR.code })
    expect(await broker.fetch(replica, 8n)).toMatchObject({ error: NONE, logStartOffset: -1n })
    broker.store.fault = undefined
    expect((await broker.fetch(replica, 4n, { maxWaitMs: 60_000 })).logStartOffset).toBe(2n)
    expect((await broker.fetch(replica, 0n)).error).toBe(OFFSET_OUT_OF_RANGE)
  })

  it("does not keep a new leader from validating a position at its log's start", async () => {
    const broker = new TestBroker()
    const replica = await broker.fill(9)
    await broker.evict(replica, 9n)
    broker.store.fault = () => refused
    for (const leaderEpoch of [2, 3]) replica.applyAssignment({ ...soleLeader, leaderEpoch })
    append(replica, [9], 10)
    for (const epoch of [1, 2])
      expect(endOfLeaderEpoch(replica, epoch)).toEqual({ epoch: 1, endOffset: 9n })
    expect(visibleOffsets(await broker.fetch(replica, 9n, { lastFetchedEpoch: 1 }))).toEqual([9n])
  })

  it('gives retriable errors while an unclean leader awaits its manifest', async () => {
    const broker = new TestBroker()
    const replica = await broker.fill(9)
    broker.store.fault = () => refused
    replica.applyAssignment({ ...soleLeader, leader: -1, leaderEpoch: 2, isr: [] })
    replica.applyAssignment({ ...soleLeader, leaderEpoch: 3, electionCause: 'operator' })
    for (const offset of [0n, 8n, 100n])
      expect((await broker.fetch(replica, offset)).error).toBe(kafkaErrors.NOT_LEADER_OR_FOLLOWER)
  })

  it('is not reported by a new leader until its read of the manifest has failed', async () => {
    const broker = new TestBroker()
    const replica = await broker.fill(9)
    broker.store.fault = () => refused
    replica.applyAssignment({ ...soleLeader, leader: -1, leaderEpoch: 2 })
    replica.applyAssignment({ ...soleLeader, leaderEpoch: 3 })
    expect(manifestUnknown(replica).name).toBe('NOT_LEADER_OR_FOLLOWER')
    await broker.wait(1_000)
    expect(manifestUnknown(replica).name).toBe('KAFKA_STORAGE_ERROR')
  })

  it('does not delay clean elections while a replica is down since an unclean one', async () => {
    const broker = new TestBroker()
    const recovering = { ...assignment, replicas: [1, 2, 3], isRecovering: true }
    broker.store.fault = () => refused
    const { replica } = await broker.start({ role: recovering })
    for (const leaderEpoch of [5, 6]) {
      replica.applyAssignment({ ...recovering, leader: 1, leaderEpoch, isr: [1] })
      expect(replica.leader?.leaderEpoch).toBe(leaderEpoch)
    }
  })
})

describe('a lost object', () => {
  const flip = (bytes: Buffer, position: number) => {
    const copy = Buffer.from(bytes)
    copy.writeUInt8(copy.readUInt8(position) ^ 1, position)
    return copy
  }

  it.each<[string, (bytes: Buffer, other: Buffer) => Buffer | undefined, number[]]>([
    ['is missing', () => undefined, [4, 5, 6, 7]],
    ['is truncated', (bytes) => bytes.subarray(0, 3_000), [4, 5, 6, 7]],
    ['has a damaged index', (bytes) => flip(bytes, bytes.length - 1), [4, 5, 6, 7]],
    ['has the content of another', (_, other) => other, [4, 5, 6, 7]],
    // The checksum of a batch does not cover its base offset.
    ['has a damaged offset', (bytes) => flip(bytes, 1_070 + 7), [5]],
  ])('is an error at its offsets if a segment %s', async (_, damage, lost) => {
    const broker = new TestBroker()
    const replica = await broker.fill(13)
    const { store } = broker
    const key = broker.keyOf(4n)
    const intact = store.read(key) as Buffer
    const damaged = damage(intact, store.read(broker.keyOf(8n)) as Buffer)
    if (damaged === undefined) store.remove(key)
    else store.write(key, damaged)
    for (const offset of range(0, 13)) {
      const result = await broker.fetch(replica, offset)
      const outcome = result.error === NONE ? visibleOffsets(result)[0] : result.error.name
      expect(outcome).toBe(lost.includes(Number(offset)) ? CORRUPT_MESSAGE.name : offset)
    }
    const search = await broker.clock.drive(offsetForTimestamp(replica, 5n, 13n))
    expect(search).toMatchObject({ code: CORRUPT_MESSAGE.code })
    expect(statsOf(replica).lastFailure?.error.message).toContain(key)
    expect(broker.errorsLogged).toEqual(['remote-read-failed'])
    store.write(key, intact)
    await broker.wait(1_000)
    await broker.fetch(replica, 5n)
    await broker.wait(100)
    expect(visibleOffsets(await broker.fetch(replica, 5n))[0]).toBe(5n)
  })

  it('is not reported if only one download of it is damaged', async () => {
    const broker = new TestBroker()
    const replica = await broker.fill(5)
    const { store } = broker
    const key = broker.keyOf(0n)
    const intact = store.read(key) as Buffer
    const contents = [flip(intact, intact.length - 1), intact, flip(intact, 100), intact]
    store.fault = ({ method }) =>
      void (method === 'getRange' && store.write(key, contents.shift() ?? intact))
    expect(visibleOffsets(await broker.fetch(replica, 0n))).toEqual([0n, 1n])
    expect(statsOf(replica).losses).toBe(0)
  })

  it('is an error at its offsets if a page is missing', async () => {
    const broker = new TestBroker({ pageSize: 2 })
    const replica = await broker.fill(41)
    const page = (replica.remoteLog as LeaderRemoteLog).manifest?.extents.find(isPage) as Extent
    broker.store.remove(`logs/t0/0/${page.name}`)
    expect((await broker.fetch(replica, page.baseOffset)).error.code).toBe(CORRUPT_MESSAGE.code)
    expect((await broker.fetch(replica, page.endOffset)).error).toBe(NONE)
  })

  it('is not reported if a deletion has made it garbage, although a page lists it', async () => {
    const broker = new TestBroker({ pageSize: 2 })
    const replica = await broker.fill(41)
    const manifest = manifestCodec.decode(broker.store.read('logs/t0/0/manifest') as Buffer)
    const page = manifest.extents.find(isPage) as Extent
    // As if a later leader had deleted the first segment of the page.
    const startOffset = page.baseOffset + 4n
    const later = { ...advanceStart(manifest, startOffset), leaderEpoch: manifest.leaderEpoch + 1 }
    broker.store.write('logs/t0/0/manifest', manifestCodec.encode(later))
    for (const key of broker.store.keys(`logs/t0/0/${String(startOffset).padStart(20, '0')}`))
      broker.store.remove(key)
    const { error } = await broker.fetch(replica, page.baseOffset)
    expect(error.name).toBe('NOT_LEADER_OR_FOLLOWER')
    expect(statsOf(replica).losses).toBe(0)
  })

  it('makes an idle leader notice that the store was rolled back', async () => {
    const broker = new TestBroker()
    const { store } = broker
    const replica = await broker.fill(5)
    const older = store.keys().map((key) => [key, store.read(key) as Buffer] as const)
    for (let offset = 5; offset < 15; offset++) append(replica, [offset], 1_000)
    await broker.evict(replica, 14n)
    for (const key of store.keys()) store.remove(key)
    for (const [key, bytes] of older) store.write(key, bytes)
    // Until it has read the manifest again, the leader cannot tell this from a successor's work.
    expect((await broker.fetch(replica, 8n)).error.name).toBe('NOT_LEADER_OR_FOLLOWER')
    await broker.wait(1_000)
    expect((replica.remoteLog as LeaderRemoteLog).failure?.code).toBe('DIVERGED')
    expect((await broker.fetch(replica, 8n)).error.name).toBe('KAFKA_STORAGE_ERROR')
  })
})

it('a leader sends a client to a follower only for local records', async () => {
  const broker = new TestBroker()
  const replica = await broker.fill(6)
  const followers = { selectReadReplica: () => 2 }
  const remote = await broker.fetch(replica, 4n, { followers })
  expect(remote.preferredReplica).toBeUndefined()
  expect(remote.records.readBigInt64BE()).toBe(4n)
  expect(await broker.fetch(replica, 5n, { followers })).toMatchObject({ preferredReplica: 2 })
})

it('a follower sends a client back to the leader below its local log', async () => {
  const broker = new TestBroker()
  const { replica, follower } = await broker.start({ role: assignment })
  await broker.clock.drive(replica.directory.truncateFullyAndStartAt(replica.log, 10n))
  follower.subscribe(1)
  follower.handleAccepted({ id: 1, logStartOffset: 10n, highWatermark: 10n })
  const followers = { selectReadReplica: () => undefined }
  const below = await broker.fetch(replica, 9n, { followers })
  expect(below.error).toBe(kafkaErrors.NOT_LEADER_OR_FOLLOWER)
  const atStart = await broker.fetch(replica, 10n, { followers })
  expect(atStart).toMatchObject({ error: NONE, logStartOffset: -1n })
  const withEpoch = await broker.fetch(replica, 10n, { followers, lastFetchedEpoch: 3 })
  expect(withEpoch.error).toBe(kafkaErrors.OFFSET_NOT_AVAILABLE)
})

it('shares the fetch quota among consumers without an error, and spares local reads', async () => {
  const broker = new TestBroker()
  const { clock, fetchQuota } = broker
  const replicas = [await broker.fill(11), await broker.fill(11)]
  const rate = 150
  fetchQuota.setRate(rate)
  const startMs = clock.monotonic()
  const consume = async (replica: LocalReplica) => {
    for (let offset = 0n; offset < 10n;) {
      const [result] = await broker.fetchAll([[replica, offset]], { maxBytes: 1_100 })
      expect(result?.error).toBe(NONE)
      offset = endOffsetOf(result?.records as Buffer) ?? offset
    }
    return (clock.monotonic() - startMs) / 1_000
  }
  for (const seconds of await clock.drive(Promise.all(replicas.map(consume))))
    expect(Math.abs(seconds / (20_000 / rate) - 1)).toBeLessThan(0.15)
  const local = await broker.fetch(replicas[0] as LocalReplica, 10n)
  expect(endOffsetOf(local.records)).toBe(11n)
})

it('does not pause other readers for a fetch that is abandoned during its download', async () => {
  const broker = new TestBroker()
  const { clock, fetchQuota } = broker
  const { remoteLog } = await broker.fill(11)
  fetchQuota.setRate(1_000)
  const request = { offset: 0n, upTo: 10n, maxBytes: 50 << 20, minOneBatch: true }
  expect(remoteLog?.reader.poll(request, { principal: 'ada', id: 'a' })).toBeUndefined()
  await clock.drive(clock.sleep(200))
  expect(fetchQuota.admit(() => {})).toBe(true)
})
