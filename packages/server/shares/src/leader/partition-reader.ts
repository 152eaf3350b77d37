import { isError, type Result } from '@naru/model'
import { baseOffsetAt, batchSizeAt, endOffsetOf } from '@naru/records'
import { type FetchMemory, type LocalReplica, readAvailableRecords } from '@naru/replicas'
import type { SharePartition } from '@naru/share-partition'
import type { ShareGroupSettings } from '../ports.ts'
import { type DescribedRead, describeBatches } from './log-read.ts'

const minReadBytes = 16 << 10
/** Assumed until the first read. */
const initialBytesPerOffset = 2 << 10
const sizeMargin = 1.25
const noRecords = { records: Buffer.alloc(0), abortedTransactions: [] }

export interface ReadLimits {
  readonly maxRecords: number
  readonly maxBytes: number
  /** Whether a first batch is read even if it exceeds `maxBytes` (KIP-74). */
  readonly minOneBatch: boolean
  /** Must have a reservation. */
  readonly memory: FetchMemory
}

export interface ReadRange {
  readonly offset: bigint
  /** The high watermark, or the last stable offset for read_committed. */
  readonly upTo: bigint
}

/** Reads about as many records as a fetch can acquire, based on the size of the previous ones. */
export class PartitionReader {
  readonly #replica: LocalReplica
  readonly #partition: SharePartition
  readonly #groupId: string
  #bytesPerOffset = initialBytesPerOffset
  #batchBytes = 0

  constructor(replica: LocalReplica, partition: SharePartition, groupId: string) {
    this.#replica = replica
    this.#partition = partition
    this.#groupId = groupId
  }

  estimateBytes({ offset, upTo }: ReadRange): number {
    return Number(upTo - offset) * this.#bytesPerOffset
  }

  /**
   * The result is empty if nothing fits the limits, if the log changed during the read, or if the
   * records are still being downloaded.
   */
  async read(
    range: ReadRange,
    { maxRecords, maxBytes: limitBytes, minOneBatch, memory }: ReadLimits,
    { isReadCommitted, maxDelayMs, maxRecordLocks }: ShareGroupSettings,
  ): Promise<Result<{ records: Buffer; read: DescribedRead }>> {
    const replica = this.#replica
    const partition = this.#partition
    const recordCount = Math.min(maxRecords, maxRecordLocks - partition.acquiredCount)
    // The first batch may start long before the offset.
    const neededBytes =
      Math.ceil(recordCount * this.#bytesPerOffset * sizeMargin) + this.#batchBytes
    const maxBytes = memory.extend(
      Math.max(1, Math.min(limitBytes, Math.max(minReadBytes, neededBytes))),
    )
    const { allocate, principal } = memory
    // The members of a group share one position, and so are one client of the remote log.
    const client = { principal, id: this.#groupId }
    const request = { ...range, maxBytes, minOneBatch, allocate, isReadCommitted, client }
    try {
      const result = (await readAvailableRecords(replica, request)) ?? noRecords
      if (isError(result)) return result
      const { records, abortedTransactions: aborted } = result
      this.#measure(records)
      const read = await describeBatches(records, {
        replica,
        partition,
        fromOffset: range.offset,
        aborted,
        maxDelayMs,
        timestampMs: replica.deps.clock.now(),
      })
      return isError(read) ? read : { records, read }
    } catch (error) {
      return replica.toClientError(error)
    }
  }

  #measure(records: Buffer): void {
    const endOffset = endOffsetOf(records)
    if (endOffset === undefined) return
    this.#bytesPerOffset = records.length / Number(endOffset - baseOffsetAt(records, 0))
    this.#batchBytes = batchSizeAt(records, 0)
  }
}
