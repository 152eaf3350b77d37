/**
 * A log without payloads. Replicas share batch objects and each batch links to its predecessor, so
 * two logs that contain the same batch have the same prefix.
 */
import { max } from '@naru/base'
import { LeaderEpochs } from '@naru/partition'
import { checkInvariant } from '../raft/raft-oracle.ts'

export interface Batch {
  readonly baseOffset: bigint
  readonly nextOffset: bigint
  readonly epoch: number
  /** The number of preceding batches. */
  readonly index: number
  readonly previous: Batch | undefined
}

export class ModelLog {
  readonly epochs = new LeaderEpochs()
  #batches: Batch[] = []
  /** The last batch below the log start offset. */
  #base: Batch | undefined
  #flushedOffset = 0n

  get startOffset(): bigint {
    return this.#base?.nextOffset ?? 0n
  }

  get endOffset(): bigint {
    return this.last?.nextOffset ?? 0n
  }

  get flushedOffset(): bigint {
    return this.#flushedOffset
  }

  get last(): Batch | undefined {
    return this.#batches.at(-1) ?? this.#base
  }

  /** The epoch of the last retained batch, ignoring empty epochs (KAFKA-15510). */
  get lastEpoch(): number {
    return this.#batches.at(-1)?.epoch ?? -1
  }

  at(index: number): Batch | undefined {
    return this.#batches[index - this.#firstIndex]
  }

  /** Whether the log contains the batch, or the batch is below the log start offset. */
  contains(batch: Batch | undefined): boolean {
    if (batch === undefined || batch === this.#base) return true
    return this.at(batch.index) === batch || batch.nextOffset < this.startOffset
  }

  /** The batch whose next offset is `offset`, if any. */
  endingAt(offset: bigint): Batch | undefined {
    if (offset === this.startOffset) return this.#base
    return this.#batches.findLast(({ nextOffset }) => nextOffset === offset)
  }

  /** Returns at most `count` batches, starting at `offset`. */
  read(offset: bigint, count: number): Batch[] {
    const first = this.#batches.findIndex(({ baseOffset }) => baseOffset >= offset)
    return first < 0 ? [] : this.#batches.slice(first, first + count)
  }

  append(batch: Batch): void {
    const { last } = this
    checkInvariant(
      batch.previous === last && batch.baseOffset === this.endOffset,
      'appended batch extends the log',
      () => `${batch.baseOffset}/${batch.epoch} after ${last?.baseOffset}/${last?.epoch}`,
    )
    checkInvariant(
      batch.epoch >= (last?.epoch ?? 0),
      'leader epochs are monotonic within a log',
      () => `${batch.epoch}`,
    )
    this.#batches.push(batch)
    this.epochs.assign(batch.epoch, batch.baseOffset)
    checkInvariant(
      this.epochs.epochOf(batch.baseOffset) === batch.epoch,
      'leader epoch cache matches the log',
      () => `${batch.epoch} at ${batch.baseOffset}`,
    )
  }

  flush(): void {
    this.#flushedOffset = this.endOffset
  }

  /** Truncates the log durably. */
  truncate(endOffset: bigint): void {
    checkInvariant(
      endOffset >= this.startOffset,
      'no truncation below the log start offset',
      () => `${endOffset}`,
    )
    while ((this.#batches.at(-1)?.nextOffset ?? 0n) > endOffset) this.#batches.pop()
    if (this.#flushedOffset > this.endOffset) this.#flushedOffset = this.endOffset
    this.epochs.truncateEnd(this.endOffset)
  }

  /** Deletes the batches that end at or below `offset`. */
  advanceStartOffset(offset: bigint): void {
    while (this.#batches[0] !== undefined && this.#batches[0].nextOffset <= offset) {
      this.#base = this.#batches.shift()
    }
    if (this.#flushedOffset < this.startOffset) this.#flushedOffset = this.startOffset
    this.epochs.truncateStart(this.startOffset)
  }

  /** Empties the log, which continues after `base`. */
  reset(base: Batch | undefined): void {
    this.#batches = []
    this.#base = base
    this.#flushedOffset = this.startOffset
    this.epochs.truncateEnd(0n)
  }

  /** Loses unflushed batches after `keptOffset`. */
  loseUnflushed(retainedOffset: bigint): boolean {
    const before = this.endOffset
    this.truncate(max(retainedOffset, this.#flushedOffset))
    return this.endOffset < before
  }

  get #firstIndex(): number {
    return this.#base === undefined ? 0 : this.#base.index + 1
  }
}
