/** Writes the batches that compaction retains to a new segment. */
import type { File } from '@naru/base'
import { type BatchHeader, fillerBatch, readBatchHeader } from '@naru/records'
import type { DiskTurns } from '../resources/background-queue.ts'
import { Segment } from '../segment.ts'

const maxUnsyncedBytes = 1 << 20

/** The offset range of consecutive dropped batches with the same leader epoch. */
interface Gap {
  readonly baseOffset: bigint
  readonly leaderEpoch: number
  lastOffset: bigint
}

export class SegmentWriter {
  readonly #file: File
  readonly #disk: DiskTurns
  readonly #segment: Segment
  readonly #indexIntervalBytes: number
  readonly #buffer: Buffer
  #bufferedBytes = 0
  #gap: Gap | undefined
  #position = 0
  #unsyncedBytes = 0
  #isFull = false

  constructor(
    file: File,
    disk: DiskTurns,
    options: {
      readonly baseOffset: bigint
      readonly bufferBytes: number
      readonly indexIntervalBytes: number
    },
  ) {
    this.#file = file
    this.#disk = disk
    this.#buffer = Buffer.allocUnsafeSlow(options.bufferBytes)
    this.#indexIntervalBytes = options.indexIntervalBytes
    const { baseOffset } = options
    this.#segment = new Segment({ directory: '', baseOffset, sizeBytes: 0, isNew: true })
  }

  /** Whether the retained batches exceeded the capacity of one segment. */
  get isFull(): boolean {
    return this.#isFull
  }

  /** The new segment. Its indexes are complete after `finish`. */
  get segment(): Segment {
    return this.#segment
  }

  retain(batch: Buffer): void {
    this.#fillGap()
    this.#append(batch)
  }

  /** Drops a whole batch. A filler batch will cover its offsets. */
  drop({ baseOffset, lastOffset, leaderEpoch }: BatchHeader): void {
    const gap = this.#gap
    const extendsGap =
      gap?.leaderEpoch === leaderEpoch && lastOffset - gap.baseOffset <= 0x7fffffffn
    if (gap !== undefined && extendsGap) gap.lastOffset = lastOffset
    else {
      this.#fillGap()
      this.#gap = { baseOffset, leaderEpoch, lastOffset }
    }
  }

  /** Writes the buffered batches and fsyncs the file. */
  async finish(): Promise<void> {
    this.#fillGap()
    this.#flushBuffer()
    this.#segment.seal()
    await this.#sync()
  }

  /** Bounds dirty pages, because flushing them stalls journal writes on the same disk. */
  async maybeSync(): Promise<void> {
    if (this.#unsyncedBytes >= Math.min(this.#disk.flushBytes, maxUnsyncedBytes)) await this.#sync()
  }

  async #sync(): Promise<void> {
    using _turn = await this.#disk.acquire('flush', this.#unsyncedBytes)
    this.#unsyncedBytes = 0
    await this.#file.datasync()
  }

  #fillGap(): void {
    const gap = this.#gap
    if (gap === undefined) return
    this.#gap = undefined
    const { baseOffset, leaderEpoch, lastOffset } = gap
    const lastOffsetDelta = Number(lastOffset - baseOffset)
    this.#append(fillerBatch({ baseOffset, leaderEpoch, lastOffsetDelta }))
  }

  #append(batch: Buffer): void {
    const header = readBatchHeader(batch)
    this.#isFull ||= !this.#segment.canHold(header.lastOffset, batch.length)
    if (this.#isFull) return
    if (this.#bufferedBytes + batch.length > this.#buffer.length) this.#flushBuffer()
    if (batch.length > this.#buffer.length) this.#write(batch)
    else this.#bufferedBytes += batch.copy(this.#buffer, this.#bufferedBytes)
    this.#segment.append(header, this.#indexIntervalBytes)
  }

  #flushBuffer(): void {
    if (this.#bufferedBytes > 0) this.#write(this.#buffer.subarray(0, this.#bufferedBytes))
    this.#bufferedBytes = 0
  }

  #write(bytes: Buffer): void {
    this.#file.writeSync([bytes], this.#position)
    this.#position += bytes.length
    this.#unsyncedBytes += bytes.length
  }
}
