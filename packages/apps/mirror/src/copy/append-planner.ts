/**
 * Turns the batches of a source log into appends that keep their offsets. The target accepts only
 * contiguous offsets, so each gap that compaction or retention has left is filled with empty
 * batches.
 *
 * An *orphan* is a transaction that is open on the target, but whose records the source has since
 * removed. Its marker may be gone too, and it would then block `read_committed` consumers forever.
 * The planner therefore writes an abort marker for it into the next gap.
 */
import { assert, min } from '@naru/base'
import { mirrorAppendLimits } from '@naru/model'
import {
  assignOffset,
  type BatchHeader,
  batchesOf,
  encodeMarker,
  fillerBatch,
  isControl,
  isCrcValid,
  magicAt,
  type ProducerIdAndEpoch,
  readBatchHeader,
} from '@naru/records'
import { DivergenceError } from '../errors.ts'

const { maxBatches, maxOffsets } = mirrorAppendLimits

interface PlannedBatch {
  readonly bytes: Buffer
  readonly baseOffset: bigint
  readonly nextOffset: bigint
}

export class AppendPlanner {
  #endOffset: bigint
  /** By producer id. `hasPassedGap` means that the marker may have been in an earlier gap. */
  readonly #orphans: Map<bigint, ProducerIdAndEpoch & { hasPassedGap?: true }>

  constructor(endOffset: bigint, orphans: readonly ProducerIdAndEpoch[] = []) {
    this.#endOffset = endOffset
    this.#orphans = new Map(orphans.map((producer) => [producer.producerId, { ...producer }]))
  }

  /** The log end offset of the target after the appends planned so far. */
  get endOffset(): bigint {
    return this.#endOffset
  }

  /** The appends that copy the complete batches in `bytes`. */
  copy(bytes: Buffer): Generator<Buffer> {
    return appendsOf(this.#batchesFor(bytes))
  }

  /** The appends that advance the log end to `offset` without records. */
  skipTo(offset: bigint): Generator<Buffer> {
    return appendsOf(this.#fill(offset))
  }

  *#batchesFor(bytes: Buffer): Generator<PlannedBatch> {
    let nextOffset = this.#endOffset
    for (const batch of batchesOf(bytes)) {
      const header = readBatchHeader(batch)
      const { baseOffset, recordCount } = header
      // The target verifies the checksums of the batches that it receives.
      if (magicAt(batch, 0) !== 2 || (recordCount === 0 && !isCrcValid(batch, 0, batch.length)))
        throw new Error(`The batch at offset ${baseOffset} is corrupt or older than format v2`)
      nextOffset = header.lastOffset + 1n
      // Treat an empty batch as a gap. It holds only producer state, which the target discards when
      // the topic becomes writable.
      if (recordCount === 0) continue
      if (baseOffset < this.#endOffset) {
        throw new DivergenceError(
          `The source's batch at offset ${baseOffset} overlaps the target's log, which ends at ${this.#endOffset}`,
        )
      }
      if (baseOffset > this.#endOffset) yield* this.#fill(baseOffset)
      this.#resolveOrphan(header)
      yield this.#advance(batch, nextOffset)
    }
    yield* this.#fill(nextOffset)
  }

  *#fill(offset: bigint): Generator<PlannedBatch> {
    if (offset <= this.#endOffset) return
    for (const orphan of this.#orphans.values()) {
      orphan.hasPassedGap = true
      if (this.#endOffset === offset) continue
      const marker = encodeMarker({ ...orphan, isCommit: false, coordinatorEpoch: 0 }, -1n)
      assignOffset(marker, 0, { baseOffset: this.#endOffset, leaderEpoch: -1 })
      this.#orphans.delete(orphan.producerId)
      yield this.#advance(marker, this.#endOffset + 1n)
    }
    while (this.#endOffset < offset) {
      const baseOffset = this.#endOffset
      const count = min(offset - baseOffset, maxOffsets - 1n)
      const filler = fillerBatch({
        baseOffset,
        lastOffsetDelta: Number(count) - 1,
        leaderEpoch: -1,
      })
      yield this.#advance(filler, baseOffset + count)
    }
  }

  /**
   * Forgets an orphan whose producer appears in the source again: a transaction that still has
   * records there also keeps its marker. After a gap that had no room for the abort marker, new
   * records could belong to either the old transaction or a new one, so the copy must stop.
   */
  #resolveOrphan({ producerId, attributes }: BatchHeader): void {
    if (this.#orphans.get(producerId)?.hasPassedGap && !isControl(attributes)) {
      throw new DivergenceError(
        `The source may have compacted away a transaction marker of producer ${producerId}`,
      )
    }
    this.#orphans.delete(producerId)
  }

  #advance(bytes: Buffer, nextOffset: bigint): PlannedBatch {
    const baseOffset = bytes.readBigInt64BE(0)
    assert(
      baseOffset === this.#endOffset,
      () =>
        `A planned batch must begin at the target's log end ${this.#endOffset}, got ${baseOffset}`,
    )
    this.#endOffset = nextOffset
    return { bytes, baseOffset, nextOffset }
  }
}

/** Groups batches within the broker's limits for one append. */
function* appendsOf(batches: Iterable<PlannedBatch>): Generator<Buffer> {
  let parts: Buffer[] = []
  let firstOffset = 0n
  for (const { bytes, baseOffset, nextOffset } of batches) {
    const isFull = parts.length === maxBatches || nextOffset - firstOffset > maxOffsets
    if (isFull && parts.length > 0) {
      yield join(parts)
      parts = []
    }
    if (parts.length === 0) firstOffset = baseOffset
    parts.push(bytes)
  }
  if (parts.length > 0) yield join(parts)
}

/** Does not copy batches that are adjacent in memory, as those of a log without gaps are. */
function join(parts: readonly Buffer[]): Buffer {
  const { buffer, byteOffset } = parts[0] as Buffer
  let end = byteOffset
  for (const part of parts) {
    if (part.buffer !== buffer || part.byteOffset !== end) return Buffer.concat(parts)
    end += part.length
  }
  return Buffer.from(buffer, byteOffset, end - byteOffset)
}
