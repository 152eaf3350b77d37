/**
 * The `endOffset` of a share-partition is where the group's new records begin, so a read below it
 * is for records that have been waiting, as for a retry.
 */
import { isError, type KafkaError, type Result } from '@naru/model'
import { baseOffsetAt, batchSizeAt, endOffsetOf } from '@naru/records'
import { type FetchMemory, type LocalReplica, readAvailableRecords } from '@naru/replicas'
import type { OffsetRange, SharePartition } from '@naru/share-partition'
import type { ShareGroupSettings } from '../ports.ts'
import type { BatchCache } from './batch-cache.ts'
import { type DescribedRead, describeBatches } from './log-read.ts'
import { isSliced, type ResponseRecords } from './response-records.ts'

const minReadBytes = 16 << 10
/** Assumed until the first read. */
const initialBytesPerOffset = 2 << 10
const sizeMargin = 1.25
/** Bounds on the records that one read scans. A single compressed batch may hold millions. */
const scannedRecords = { min: 64, max: 4_096 }
const noRecords = { records: Buffer.alloc(0), abortedTransactions: [] }

export interface ReadLimits {
  readonly maxBytes: number
  /** Whether a first batch is read even if it exceeds `maxBytes` (KIP-74). */
  readonly minOneBatch: boolean
  /** The caller must already have reserved memory here, which the read extends. */
  readonly memory: FetchMemory
}

export interface ReadRange {
  readonly offset: bigint
  /** Set for records that have been waiting, whose neighbors may be finished or not due. */
  readonly lastOffset?: bigint
  /** The high watermark, or the last stable offset for read_committed. */
  readonly upTo: bigint
}

export interface PartitionReaderOptions {
  readonly groupId: string
  readonly replica: LocalReplica
  readonly partition: SharePartition
  readonly batches: BatchCache
  readonly settings: () => ShareGroupSettings
}

/**
 * Reads the log for one share-partition. A share fetch is limited by a number of records, but the
 * log is read by bytes, so the reader estimates the bytes from the record sizes of its last read.
 */
export class PartitionReader {
  readonly #options: PartitionReaderOptions
  #bytesPerOffset = initialBytesPerOffset
  #batchBytes = 0
  /**
   * Whether the last read yielded no record, as when all were delayed. Many more such records may
   * follow, so the next read is made larger in order to get past them.
   */
  #isSkipping = false
  /** Describes the last read. */
  #source = { isCached: false, isReadCommitted: false }

  constructor(options: PartitionReaderOptions) {
    this.#options = options
  }

  estimateBytes({ offset, upTo }: ReadRange): number {
    return Number(upTo - offset) * this.#bytesPerOffset
  }

  /**
   * The result is empty if nothing fits the limits, if the log changed during the read, or if the
   * records are still being downloaded.
   */
  read(range: ReadRange, maxRecords: number, limits: ReadLimits): Promise<Result<DescribedRead>> {
    return this.#read(range, this.#recordsFor(range, maxRecords), limits).catch(
      (error: unknown): KafkaError => this.#options.replica.toClientError(error),
    )
  }

  /**
   * Adds the records that were acquired from the last read to `response`. Caches the batches that
   * have further records, so that the next fetch need not read and decompress them again.
   */
  respond(
    read: DescribedRead,
    acquired: readonly OffsetRange[],
    response: ResponseRecords | undefined,
  ): void {
    const { batches, partition } = this.#options
    this.#isSkipping = acquired.length === 0
    batches.evict(this, partition.startOffset)
    for (const batch of read.batches) {
      const hasOthers = response?.add(batch, acquired, this.#source)
      const isCutOff = batch.header.lastOffset >= read.endOffset
      if ((hasOthers || isCutOff) && isSliced(batch)) batches.add(this, batch, this.#source)
    }
  }

  close(): void {
    this.#options.batches.evict(this)
  }

  #recordsFor({ offset, lastOffset }: ReadRange, maxRecords: number): number {
    if (lastOffset !== undefined && lastOffset + 1n < this.#options.partition.endOffset)
      return Math.min(maxRecords, Number(lastOffset - offset) + 1)
    return this.#isSkipping && lastOffset === undefined
      ? Math.max(maxRecords, scannedRecords.max)
      : maxRecords
  }

  async #read(
    { offset, upTo }: ReadRange,
    recordCount: number,
    { maxBytes: limitBytes, minOneBatch, memory }: ReadLimits,
  ): Promise<Result<DescribedRead>> {
    const { groupId, replica, partition, batches } = this.#options
    const { isReadCommitted, maxDelayMs } = this.#options.settings()
    const describe = (source: Parameters<typeof describeBatches>[0]) =>
      describeBatches(source, {
        replica,
        partition,
        fromOffset: offset,
        maxScannedRecords: Math.min(
          Math.max(2 * recordCount, scannedRecords.min),
          scannedRecords.max,
        ),
        maxDelayMs,
        timestampMs: replica.deps.clock.now(),
      })
    const cached = batches.find(this, offset, { isReadCommitted })
    const isCached = cached !== undefined && (minOneBatch || cached.bytes.length <= limitBytes)
    this.#source = { isCached, isReadCommitted }
    if (isCached) return describe(cached)
    // The first batch may start long before the offset.
    const neededBytes =
      Math.ceil(recordCount * this.#bytesPerOffset * sizeMargin) + this.#batchBytes
    const maxBytes = memory.extend(
      Math.max(1, Math.min(limitBytes, Math.max(minReadBytes, neededBytes))),
    )
    const { allocate, principal } = memory
    // The members of a group share one position, and so are one client of the remote log.
    const client = { principal, id: groupId }
    const request = { offset, upTo, maxBytes, minOneBatch, allocate, isReadCommitted, client }
    const result = (await readAvailableRecords(replica, request)) ?? noRecords
    if (isError(result)) return result
    this.#measure(result.records)
    return describe({ records: result.records, aborted: result.abortedTransactions })
  }

  #measure(records: Buffer): void {
    const endOffset = endOffsetOf(records)
    if (endOffset === undefined) return
    this.#bytesPerOffset = records.length / Number(endOffset - baseOffsetAt(records, 0))
    this.#batchBytes = batchSizeAt(records, 0)
  }
}
