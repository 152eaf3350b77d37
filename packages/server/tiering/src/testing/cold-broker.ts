import { assert, type ObjectStore, silentLogger } from '@naru/base'
import { SeededRandom, SimulatedClock, SimulatedObjectStore } from '@naru/fakes'
import { isError, type KafkaError } from '@naru/model'
import { batchesOf, encodeBatch, readBatchHeader } from '@naru/records'
import {
  addPage,
  append,
  type Extent,
  emptyManifest,
  type Loss,
  type Manifest,
  manifestCodec,
  manifestName,
  newObjectName,
  pageCodec,
  SegmentBuilder,
  segmentsToPage,
} from '@naru/remote-log'
import type { RemoteClient } from '@naru/replicas'
import { PartitionObjects } from '../partition-objects.ts'
import { ReadBudget } from '../reads/read-budget.ts'
import { ReadCache } from '../reads/read-cache.ts'
import { readLimitsOf } from '../reads/read-limits.ts'
import { Readers } from '../reads/readers.ts'
import { RemoteLogReader } from '../reads/remote-log-reader.ts'

/** Each batch has one record, whose timestamp equals its offset. */
export interface LogShape {
  readonly valueBytes: number
  readonly batchesPerChunk: number
  readonly chunksPerSegment: number
  readonly segments: number
  readonly pageSize?: number
}

/** A remote log. Any number of partitions can read it as their own. */
export interface ColdLog {
  readonly id: string
  manifest: Manifest
  readonly failure: undefined
  /** The size of the segments, with their indexes. */
  sizeBytes: number
}

export interface ConsumerOptions {
  readonly client?: RemoteClient
  /** Per partition and fetch. */
  readonly maxBytes?: number
  /** How fast the consumer processes a response, before it fetches again. */
  readonly bytesPerMs?: number
  readonly isStopped?: () => boolean
}

const longPollMs = 500

/** The read path of a broker with the default settings, whose records are all remote. */
export class ColdBroker {
  readonly clock = new SimulatedClock()
  readonly store = new SimulatedObjectStore(this.clock, new SeededRandom(1))
  readonly cache: ReadCache
  readonly budget: ReadBudget
  readonly readers: Readers
  readonly partitions: RemoteLogReader[] = []
  /** What the consumers were sent instead of records. */
  readonly errors: KafkaError[] = []
  readonly losses: Loss[] = []
  readonly peak = { cachedBytes: 0, requests: 0 }
  readonly rangeLengths: number[] = []
  requestCount = 0
  latencyMs = () => 30
  readonly #random = new SeededRandom(2)
  readonly #client = this.#connect()
  readonly #logs = new Map<RemoteLogReader, ColdLog>()
  readonly #parked = new Set<() => void>()
  #requests = 0

  constructor({ cacheBytes = 64 << 20, chunkBytes = 1 << 20 } = {}) {
    this.store.faults = { ...this.store.faults, delayMs: 0 }
    this.cache = new ReadCache(readLimitsOf({ cacheBytes, chunkBytes }))
    this.budget = new ReadBudget(this.cache.limits, this.clock)
    this.readers = new Readers(this.budget)
  }

  total(counter: 'fetchedBytes' | 'downloadedBytes' | 'failures'): number {
    return this.partitions.reduce((sum, { stats }) => sum + stats[counter], 0)
  }

  createLog(shape: LogShape): ColdLog {
    const manifest = emptyManifest({ startOffset: 0n, endOffset: 0n })
    const log = { id: `${this.#random.uint32()}`, manifest, failure: undefined, sizeBytes: 0 }
    this.rewrite(log, shape)
    return log
  }

  /** Replaces all objects of a log, as a merge does with some. */
  rewrite(log: ColdLog, shape: LogShape): void {
    const objects = new PartitionObjects(this.#client, log.id, 0)
    for (const key of this.store.keys(objects.keyOf(''))) this.store.remove(key)
    let manifest = emptyManifest({ startOffset: 0n, endOffset: 0n })
    const nameOf = (kind: 'segment' | 'page', endOffset: bigint) =>
      newObjectName(manifest, { kind, endOffset }, this.#random)
    log.sizeBytes = 0
    for (let count = 0; count < shape.segments; count++) {
      const builder = buildSegment(manifest.endOffset, shape)
      const { parts, ...segment } = builder.build(nameOf('segment', builder.endOffset), [], 0)
      this.store.write(objects.keyOf(segment.extent.name), Buffer.concat(parts))
      log.sizeBytes += builder.sizeBytes + segment.extent.indexBytes
      manifest = append(manifest, [segment])
      const extents = segmentsToPage(manifest, shape.pageSize ?? 256)
      if (extents === undefined) continue
      const name = nameOf('page', (extents.at(-1) as Extent).endOffset)
      this.store.write(objects.keyOf(name), pageCodec.encode({ name, extents }))
      manifest = addPage(manifest, name, extents)
    }
    this.store.write(objects.keyOf(manifestName), manifestCodec.encode(manifest))
    log.manifest = manifest
  }

  open(log: ColdLog, partitionCount = 1): RemoteLogReader[] {
    return Array.from({ length: partitionCount }, () => {
      const partition = new RemoteLogReader({
        objects: new PartitionObjects(this.#client, log.id, 0),
        cache: this.cache,
        readers: this.readers,
        clock: this.clock,
        logger: silentLogger,
        replica: { log: { name: log.id, logStartOffset: log.manifest.endOffset } },
        source: log,
        onReadable: () => {
          for (const wake of this.#parked) wake()
        },
        onLoss: (loss) => this.losses.push(loss),
        onFatal: (error) => assert(false, String(error)),
      })
      this.partitions.push(partition)
      this.#logs.set(partition, log)
      return partition
    })
  }

  /** Reads the partitions from start to end, and resolves with the virtual time that it took. */
  async consume(partitions: RemoteLogReader[], options: ConsumerOptions = {}): Promise<number> {
    const {
      client = { principal: '', id: {} },
      maxBytes = 1 << 20,
      bytesPerMs = 1_000_000,
    } = options
    const startMs = this.clock.monotonic()
    const positions = new Map(partitions.map((partition) => [partition, 0n]))
    while (positions.size > 0 && !options.isStopped?.()) {
      let bytes = 0
      for (const [partition, offset] of [...positions]) {
        const upTo = (this.#logs.get(partition) as ColdLog).manifest.endOffset
        const result = partition.poll({ offset, upTo, maxBytes, minOneBatch: true }, client)
        if (isError(result)) this.errors.push(result)
        if (result === undefined || isError(result)) continue
        bytes += result.records.length
        const nextOffset = checkOffsets(result.records, offset)
        // Like Kafka's consumer, this one moves a partition with records to the end of its fetch.
        positions.delete(partition)
        if (nextOffset < upTo) positions.set(partition, nextOffset)
      }
      await (bytes > 0 ? this.clock.sleep(1 + bytes / bytesPerMs) : this.#park())
    }
    return this.clock.monotonic() - startMs
  }

  run<T>(promise: Promise<T>): Promise<T> {
    return this.clock.drive(promise, 1_000_000)
  }

  async #park(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = this.clock.setTimer(longPollMs, resolve)
    this.#parked.add(resolve)
    await promise
    this.#parked.delete(resolve)
    timer.cancel()
    await this.clock.sleep(0)
  }

  #connect(): ObjectStore {
    const store = this.store.connect()
    const send = async <T>(request: () => Promise<T>) => {
      this.requestCount++
      this.peak.requests = Math.max(this.peak.requests, ++this.#requests)
      await this.clock.sleep(this.latencyMs())
      this.peak.cachedBytes = Math.max(this.peak.cachedBytes, this.cache.usedBytes)
      return request().finally(() => this.#requests--)
    }
    return {
      ...store,
      get: (key) => send(() => store.get(key)),
      getRange: (key, range) => {
        this.rangeLengths.push(range.length)
        return send(() => store.getRange(key, range))
      },
    }
  }
}

function buildSegment(baseOffset: bigint, shape: LogShape): SegmentBuilder {
  const builder = new SegmentBuilder(baseOffset)
  const value = Buffer.alloc(shape.valueBytes)
  for (let count = 0; count < shape.chunksPerSegment; count++) {
    const batches = Array.from({ length: shape.batchesPerChunk }, (_, index) => {
      const offset = builder.endOffset + BigInt(index)
      const record = { key: null, value, headers: [], timestamp: offset }
      return encodeBatch([record], { baseOffset: offset, leaderEpoch: 0 })
    })
    builder.addChunk(Buffer.concat(batches))
  }
  return builder
}

/** Returns the offset after the records, which must continue at `offset`. */
function checkOffsets(records: Buffer, offset: bigint): bigint {
  let expected = offset
  for (const batch of batchesOf(records)) {
    const { baseOffset } = readBatchHeader(batch)
    assert(baseOffset === expected, `The next batch must be at ${expected}, got ${baseOffset}`)
    expected++
  }
  return expected
}
