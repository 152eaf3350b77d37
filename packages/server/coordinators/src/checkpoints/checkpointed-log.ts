import { min } from '@naru/base'
import { AbortedBatches } from '@naru/log'
import { isError } from '@naru/model'
import { batchesOf, endOffsetOf, isControl, readBatchHeader } from '@naru/records'
import { type LocalReplica, readStableRecords } from '@naru/replicas'

/** What a checkpoint needs of a replica's log, in any role. */
export interface CheckpointedLog {
  readonly name: string
  /** In hex. Changes when the log is reset. */
  readonly logId: string
  readonly logStartOffset: bigint
  readonly logEndOffset: bigint
  /** Excludes records that a crash of this broker could lose. */
  readonly highWatermark: bigint
  readonly lastStableOffset: bigint
  /** Compaction may have removed records below this offset. */
  readonly compactedOffset: bigint
  /** Compaction never reaches this offset, which is the start of the active segment. */
  readonly compactableOffset: bigint
  readonly sizeBytes: number
  readonly truncationCount: number
  /** Loads the log. Resolves with whether its offsets and epochs may be read. */
  open(): Promise<boolean>
  epochOf(offset: bigint): number
  /**
   * Reads what a read_committed consumer sees from `offset` on: the batches without markers and
   * aborted transactions. Undefined if there is nothing to read now.
   */
  readCommitted(offset: bigint, maxBytes: number): Promise<CommittedBatches | undefined>
  /** Keeps compaction below `offset`. Undefined lifts the limit. */
  limitCompaction(offset: bigint | undefined): void
}

export interface CommittedBatches {
  readonly batches: readonly Buffer[]
  /** Where the next read begins. */
  readonly endOffset: bigint
}

/** Adapts a replica. No call waits for a stalled disk, which would delay the other partitions. */
export function checkpointedLog(replica: LocalReplica): CheckpointedLog {
  const { log, directory } = replica
  return {
    name: `${replica.topic}-${replica.partition}`,
    get logId() {
      return log.logId.toString('hex')
    },
    get logStartOffset() {
      return log.logStartOffset
    },
    get logEndOffset() {
      return log.logEndOffset
    },
    get highWatermark() {
      const view = replica.readable({ allowFollower: true })
      return isError(view) ? log.logStartOffset : min(view.highWatermark, log.confirmedOffset)
    },
    get lastStableOffset() {
      return replica.lastStableOffset
    },
    get compactedOffset() {
      return log.compactedOffset
    },
    get compactableOffset() {
      return log.activeSegment.baseOffset
    },
    get sizeBytes() {
      return log.sizeBytes
    },
    get truncationCount() {
      return log.truncationCount
    },
    async open() {
      if (!replica.isOnline || replica.isRemoved) return false
      // The replica reports its own failures.
      if (!replica.isLoaded) await directory.disk.unlessStalled(replica.open()).catch(() => {})
      return !log.isTruncating && !isError(replica.readable({ allowFollower: true }))
    },
    epochOf: (offset) => replica.epochOf(offset),
    async readCommitted(offset, maxBytes) {
      const upTo = replica.lastStableOffset
      if (offset >= upTo || directory.disk.isStalled) return undefined
      const request = { offset, upTo, maxBytes, minOneBatch: true }
      const reading = readStableRecords(log, replica.state.aborted, request)
      const read = await directory.disk.unlessStalled(reading).catch(() => undefined)
      const endOffset = read && endOffsetOf(read.records)
      if (read === undefined || endOffset === undefined) return undefined
      const aborted = new AbortedBatches(read.abortedTransactions)
      const batches = batchesOf(read.records).filter((batch) => {
        const header = readBatchHeader(batch)
        return !isControl(header.attributes) && aborted.transactionOf(header) === undefined
      })
      return { batches: [...batches], endOffset }
    },
    limitCompaction(offset) {
      log.compactionLimit = offset
    },
  }
}
