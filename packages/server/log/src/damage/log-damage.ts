/**
 * Tracks the corrupt or missing batches of a log, until they are repaired from other replicas.
 *
 * Loading a log replays its batches to rebuild the derived state. A replay must *skip* damaged
 * batches, so this state stays incomplete until they are repaired and the log is replayed again.
 */
import { max, min } from '@naru/base'
import { batchesOf, isTransactional, readBatchHeader } from '@naru/records'
import { LogDirectoryError } from '../errors.ts'

export interface OffsetRange {
  readonly baseOffset: bigint
  /** Exclusive. */
  readonly endOffset: bigint
}

/** The bytes between two intact batches of a segment, and the offsets that belong there. */
export interface DamagedRange extends OffsetRange {
  /** File positions. Equal if the file has lost its end. */
  readonly from: number
  readonly to: number
}

interface Owner {
  readonly name: string
  readonly path: string
  readonly logStartOffset: bigint
  readonly logEndOffset: bigint
}

/** Shared, because almost all logs are intact. */
const none: readonly never[] = []

/** The damage that has been found in one log since startup, and has not been repaired. */
export class LogDamage {
  /** Set by the owner. Called when further offsets turn out to be damaged. */
  onFound: ((range: DamagedRange) => void) | undefined
  /** Set by the owner while no replica can supply a damaged range. */
  isUnrepairable = false
  /** How often damage was found. */
  foundCount = 0
  readonly #log: Owner
  #ranges: readonly DamagedRange[] = none
  /** The offsets that the replay of the derived state had to skip. */
  #skipped: readonly OffsetRange[] = none
  #replayEndOffset = 0n
  #isReplayRequired = false

  constructor(log: Owner) {
    this.#log = log
  }

  /** In offset order. Damage to deleted records does not count. */
  get ranges(): readonly DamagedRange[] {
    return this.#retained(this.#ranges)
  }

  /** Whether the derived state lacks batches. If so, it must not be saved as a snapshot. */
  get isStateIncomplete(): boolean {
    return this.#isReplayRequired || this.#retained(this.#skipped).length > 0
  }

  /** Whether batches have been repaired or changed since the derived state was built. */
  get needsReplay(): boolean {
    if (this.#isReplayRequired) return true
    return this.#retained(this.#skipped).some(
      (skipped) => !this.#ranges.some((range) => overlaps(range, skipped)),
    )
  }

  at(offset: bigint): DamagedRange | undefined {
    return this.#ranges.find((range) => contains(range, offset))
  }

  /** Whether the derived state, and so the epoch cache, lacks the batch with `offset`. */
  isSkipped(offset: bigint): boolean {
    return this.#skipped !== none && this.#skipped.some((range) => contains(range, offset))
  }

  /** The run of skipped offsets that includes `offset`. Ends at `offset` if that is not one. */
  skippedAround(offset: bigint): OffsetRange {
    let [baseOffset, endOffset] = [offset, offset]
    for (const range of this.#skipped) if (contains(range, endOffset)) endOffset = range.endOffset
    for (const range of this.#skipped.toReversed())
      if (contains(range, baseOffset - 1n)) baseOffset = range.baseOffset
    return { baseOffset, endOffset }
  }

  /**
   * Throws LOG_CORRUPT if it is unknown whether a transaction in `batches` was aborted. A replay
   * that skips an abort marker takes the producer's next commit for the end of that transaction.
   */
  checkTransactionsKnown(batches: Buffer): void {
    if (!this.isStateIncomplete) return
    const isInDoubt = batchesOf(batches).some((batch) => {
      const { baseOffset, attributes } = readBatchHeader(batch)
      return baseOffset < this.#replayEndOffset && isTransactional(attributes)
    })
    if (!isInDoubt) return
    const { name, path } = this.#log
    const message = `Cannot tell which transactions of ${name} below offset ${this.#replayEndOffset} were aborted: the log is damaged`
    throw new LogDirectoryError('LOG_CORRUPT', path, message)
  }

  add(found: DamagedRange): void {
    if (found.endOffset <= this.#log.logStartOffset) return
    if (found.endOffset <= (this.at(found.baseOffset)?.endOffset ?? -1n)) return
    const merged = this.#ranges.filter((range) => overlaps(range, found)).reduce(union, found)
    this.replace(merged, [merged])
    this.isUnrepairable = false
    this.foundCount++
    this.onFound?.(merged)
  }

  /** Forgets the ranges that overlap `offsets`. `rest` is what remains damaged. */
  replace(offsets: OffsetRange, rest: readonly DamagedRange[] = []): void {
    this.#ranges = this.ranges
      .filter((range) => !overlaps(range, offsets))
      .concat(rest)
      .sort((a, b) => Number(a.baseOffset - b.baseOffset))
  }

  /** Called when a repair changes batches that the derived state has seen. */
  requireReplay(): void {
    this.#isReplayRequired = true
    this.#replayEndOffset = this.#log.logEndOffset
  }

  /** Called before the derived state is replayed from `offset`, around the known damage. */
  onReplay(offset: bigint): void {
    const skipped = this.ranges.filter(({ endOffset }) => endOffset > offset)
    this.#isReplayRequired = false
    this.#skipped = skipped.length === 0 ? none : skipped
    this.#replayEndOffset = this.#log.logEndOffset
  }

  truncateEnd(endOffset: bigint): void {
    this.#ranges = this.#ranges.filter(({ baseOffset }) => baseOffset < endOffset)
    this.#skipped = this.#skipped.filter(({ baseOffset }) => baseOffset < endOffset)
  }

  #retained<T extends OffsetRange>(ranges: readonly T[]): readonly T[] {
    if (ranges.length === 0) return none
    return ranges.filter(({ endOffset }) => endOffset > this.#log.logStartOffset)
  }
}

function contains({ baseOffset, endOffset }: OffsetRange, offset: bigint): boolean {
  return baseOffset <= offset && offset < endOffset
}

function overlaps(a: OffsetRange, b: OffsetRange): boolean {
  return a.baseOffset < b.endOffset && b.baseOffset < a.endOffset
}

function union(a: DamagedRange, b: DamagedRange): DamagedRange {
  return {
    baseOffset: min(a.baseOffset, b.baseOffset),
    endOffset: max(a.endOffset, b.endOffset),
    from: Math.min(a.from, b.from),
    to: Math.max(a.to, b.to),
  }
}
