/** Converts record batches to the runs of deliverable records that `SharePartition` acquires. */
import { DecodeError, max } from '@naru/base'
import { AbortedBatches } from '@naru/log'
import { kafkaErrors, type Result } from '@naru/model'
import {
  type BatchHeader,
  batchesOf,
  isControl,
  readBatchHeader,
  type TransactionRange,
} from '@naru/records'
import { type LocalReplica, scanBatch } from '@naru/replicas'
import type { LogRead, RecordRun, SharePartition } from '@naru/share-partition'
import { type DeliveryFields, DeliveryScanner } from './delivery-scanner.ts'

/** A read ends here, because one compressed batch may hold millions of records. */
const maxRuns = 4_096

export interface DescribeOptions {
  readonly replica: Pick<LocalReplica, 'deps'>
  readonly partition: Pick<SharePartition, 'needsKeys' | 'endOffset'>
  readonly fromOffset: bigint
  readonly aborted: readonly TransactionRange[]
  readonly maxDelayMs: number
  readonly timestampMs: number
}

export interface DescribedRead extends LogRead {
  /** The records whose delay header was ignored as malformed, or was limited to the maximum. */
  readonly delayProblems: readonly { offset: bigint; problem: 'invalid' | 'clamped' }[]
}

/** Ends before a corrupt batch, and returns CORRUPT_MESSAGE if that is the first. */
export async function describeBatches(
  records: Buffer,
  options: DescribeOptions,
): Promise<Result<DescribedRead>> {
  const { replica, partition, fromOffset } = options
  const aborted = new AbortedBatches(options.aborted)
  const read = new ReadBuilder(options)
  for (const batch of batchesOf(records)) {
    const header = readBatchHeader(batch)
    const { baseOffset: firstOffset, lastOffset, recordCount } = header
    if (recordCount > 0 && !isControl(header.attributes) && !aborted.transactionOf(header)) {
      const bounds = { firstOffset, lastOffset }
      const needsKeys = partition.needsKeys(bounds)
      const needsDelays = options.maxDelayMs > 0 && lastOffset >= partition.endOffset
      // The scan also rejects a corrupt header, whose bounds may be no range at all.
      const isContiguous = recordCount === header.lastOffsetDelta + 1
      if (!needsKeys && !needsDelays && isContiguous) read.runs.push(bounds)
      else {
        const runCount = read.runs.length
        try {
          await scanBatch(replica, batch, read.scannerOf(header, needsKeys))
        } catch (error) {
          if (!(error instanceof DecodeError)) throw error
          read.runs.length = runCount
          read.endOffset = max(fromOffset, firstOffset)
          if (firstOffset > fromOffset) break
          const message = `The batch at offset ${firstOffset} is corrupt: ${error.message}`
          return kafkaErrors.CORRUPT_MESSAGE.withMessage(message)
        }
      }
    }
    if (read.runs.length >= maxRuns) break
    read.endOffset = lastOffset + 1n
  }
  read.endOffset = max(read.endOffset, (read.runs.at(-1)?.lastOffset ?? -1n) + 1n)
  return read
}

class ReadBuilder implements DescribedRead {
  readonly fromOffset: bigint
  endOffset: bigint
  readonly runs: { -readonly [K in keyof RecordRun]: RecordRun[K] }[] = []
  readonly delayProblems: DescribedRead['delayProblems'][number][] = []
  readonly #options: DescribeOptions

  constructor(options: DescribeOptions) {
    this.#options = options
    this.fromOffset = options.fromOffset
    this.endOffset = options.fromOffset
  }

  scannerOf(header: BatchHeader, needsKeys: boolean): DeliveryScanner {
    const { runs } = this
    let previousOffset = header.baseOffset - 1n
    let run: ReadBuilder['runs'][number] | undefined
    return new DeliveryScanner(header, (record) => {
      const { offset } = record
      if (offset <= previousOffset || offset > header.lastOffset)
        throw new DecodeError(`Record offset ${offset} is out of sequence`)
      previousOffset = offset
      if (offset < this.fromOffset || runs.length >= maxRuns) return
      const keyHash = needsKeys ? record.keyHash : undefined
      const problemCount = this.delayProblems.length
      const deliverAtMs = this.#deliveryTimeOf(record)
      const isContinued =
        run?.lastOffset === offset - 1n &&
        typeof keyHash !== 'number' &&
        run.keyHash === keyHash &&
        run.deliverAtMs === deliverAtMs &&
        // Each problem starts a run, so that `maxRuns` bounds them too.
        this.delayProblems.length === problemCount
      if (run !== undefined && isContinued) run.lastOffset = offset
      else {
        run = { firstOffset: offset, lastOffset: offset, keyHash, deliverAtMs }
        runs.push(run)
      }
    })
  }

  /** Undefined if the record is due. */
  #deliveryTimeOf(record: DeliveryFields): number | undefined {
    const { maxDelayMs, timestampMs } = this.#options
    const { offset, deliverAtMs } = record
    if (deliverAtMs === undefined || maxDelayMs === 0) return undefined
    if (Number.isNaN(deliverAtMs)) {
      this.delayProblems.push({ offset, problem: 'invalid' })
      return undefined
    }
    // A producer chooses the record's timestamp, so a future one must not extend the bound.
    const createdMs = record.timestampMs()
    const boundMs = (createdMs < 0 ? timestampMs : Math.min(createdMs, timestampMs)) + maxDelayMs
    if (deliverAtMs > boundMs) this.delayProblems.push({ offset, problem: 'clamped' })
    const dueMs = Math.min(deliverAtMs, boundMs)
    return dueMs > timestampMs ? dueMs : undefined
  }
}
