/**
 * Converts record batches to the input of `SharePartition.acquire`: *runs* of consecutive offsets
 * that can be delivered. Transaction markers, aborted batches and the gaps left by compaction are
 * in no run. A batch is normally one run. Its records are scanned only if it has gaps, or if their
 * keys or delivery times are needed. `partition.endOffset` is where the group's new records begin,
 * and the `endOffset` of a read is the offset after the last one that it covers.
 */
import { DecodeError, max } from '@naru/base'
import { AbortedBatches } from '@naru/log'
import { kafkaErrors, type Result } from '@naru/model'
import {
  batchesOf,
  DecompressionLimitError,
  isControl,
  readBatchHeader,
  type TransactionRange,
} from '@naru/records'
import { type LocalReplica, scanBatch, unreadableBatch } from '@naru/replicas'
import type { LogRead, RecordRun, SharePartition } from '@naru/share-partition'
import { DecodedBatch } from './decoded-batch.ts'
import { type DeliveryFields, DeliveryScanner } from './delivery-scanner.ts'

/** A read ends once decompression has added this many bytes to the batches that it has read. */
const maxDecodedBytes = 4 << 20

export interface DescribeOptions {
  readonly replica: Pick<LocalReplica, 'deps'>
  readonly partition: Pick<SharePartition, 'needsKeys' | 'endOffset'>
  readonly fromOffset: bigint
  /** The read ends after it has looked at this many records one by one. */
  readonly maxScannedRecords: number
  readonly maxDelayMs: number
  readonly timestampMs: number
}

/** Ends before a corrupt batch, and returns CORRUPT_MESSAGE if that is the first. */
export async function describeBatches(
  source: DecodedBatch | { records: Buffer; aborted: readonly TransactionRange[] },
  options: DescribeOptions,
): Promise<Result<DescribedRead>> {
  const read = new DescribedRead(options)
  const isDecoded = source instanceof DecodedBatch
  const aborted = new AbortedBatches(isDecoded ? [] : source.aborted)
  for (const bytes of batchesOf(isDecoded ? source.bytes : source.records)) {
    const header = readBatchHeader(bytes)
    const { baseOffset, attributes, recordCount } = header
    if (recordCount > 0 && !isControl(attributes) && !aborted.transactionOf(header)) {
      const runCount = read.runs.length
      try {
        const batch = isDecoded ? source : await DecodedBatch.decode(options.replica, bytes, header)
        await read.add(batch)
      } catch (error) {
        if (!(error instanceof DecodeError)) throw error
        read.runs.length = runCount
        read.endOffset = max(options.fromOffset, baseOffset)
        if (baseOffset > options.fromOffset) break
        if (error instanceof DecompressionLimitError) return unreadableBatch(header, error)
        const message = `The batch at offset ${baseOffset} is corrupt: ${error.message}`
        return kafkaErrors.CORRUPT_MESSAGE.withMessage(message)
      }
    } else read.endOffset = header.lastOffset + 1n
    if (read.isFull) break
  }
  return read
}

type Run = { -readonly [K in keyof RecordRun]: RecordRun[K] }

export class DescribedRead implements LogRead {
  readonly fromOffset: bigint
  endOffset: bigint
  readonly runs: Run[] = []
  readonly batches: DecodedBatch[] = []
  readonly #options: DescribeOptions
  #scannedRecords = 0
  #decodedBytes = 0

  constructor(options: DescribeOptions) {
    this.#options = options
    this.fromOffset = options.fromOffset
    this.endOffset = options.fromOffset
  }

  get isFull(): boolean {
    const { maxScannedRecords } = this.#options
    return this.#scannedRecords >= maxScannedRecords || this.#decodedBytes >= maxDecodedBytes
  }

  /** Adds the runs of a batch, or of a part if the read becomes full. Rejects with DecodeError. */
  async add(batch: DecodedBatch): Promise<void> {
    const { partition, maxDelayMs } = this.#options
    const { baseOffset: firstOffset, lastOffset, lastOffsetDelta, recordCount } = batch.header
    const bounds = { firstOffset, lastOffset }
    const needsKeys = partition.needsKeys(bounds)
    const needsDelays = maxDelayMs > 0 && lastOffset >= partition.endOffset && batch.mayHaveDelays
    // A corrupt header, whose last offset may precede its first, also fails the comparison with the
    // record count. The scan then rejects the batch.
    if (needsKeys || needsDelays || recordCount !== lastOffsetDelta + 1)
      await this.#scan(batch, needsKeys)
    else {
      this.runs.push({ firstOffset, lastOffset })
      this.endOffset = lastOffset + 1n
    }
    this.batches.push(batch)
    this.#decodedBytes += Math.max(0, (batch.content?.length ?? 0) - batch.bytes.length)
  }

  async #scan({ header, bytes, index }: DecodedBatch, needsKeys: boolean): Promise<void> {
    const { replica, maxScannedRecords } = this.#options
    const { runs } = this
    let previousOffset = header.baseOffset - 1n
    let run: Run | undefined
    let isCutOff = false
    const visit = (record: DeliveryFields) => {
      const { offset } = record
      if (offset <= previousOffset || offset > header.lastOffset)
        throw new DecodeError(`Record offset ${offset} is out of sequence`)
      previousOffset = offset
      if (offset < this.fromOffset) return
      isCutOff = this.#scannedRecords++ >= maxScannedRecords
      if (isCutOff) return
      const keyHash = needsKeys ? record.keyHash : undefined
      const deliverAtMs = this.#deliveryTimeOf(record)
      const isContinued =
        run?.lastOffset === offset - 1n &&
        typeof keyHash !== 'number' &&
        run.keyHash === keyHash &&
        run.deliverAtMs === deliverAtMs
      if (run !== undefined && isContinued) run.lastOffset = offset
      else {
        run = { firstOffset: offset, lastOffset: offset, keyHash, deliverAtMs }
        runs.push(run)
      }
    }
    if (index === undefined) await scanBatch(replica, bytes, new DeliveryScanner(header, visit))
    else {
      const from = index.indexOf(this.fromOffset)
      // One more record shows whether the read ends within the batch.
      const to = Math.min(header.recordCount, from + maxScannedRecords - this.#scannedRecords + 1)
      new DeliveryScanner({ ...header, recordCount: to - from }, visit).end(index.slice(from, to))
    }
    this.endOffset = (isCutOff ? (run as RecordRun) : header).lastOffset + 1n
  }

  /** Undefined if the record is due. */
  #deliveryTimeOf({ deliverAtMs }: DeliveryFields): number | undefined {
    const { maxDelayMs, timestampMs } = this.#options
    if (deliverAtMs === undefined || maxDelayMs === 0 || deliverAtMs <= timestampMs)
      return undefined
    return deliverAtMs
  }
}
