import type { SeededRandom } from '@naru/fakes'
import type { Log } from '../index.ts'
import type { LogModel } from './log-model.ts'

export interface AppendedRecord {
  readonly key: string
  /** Null is a tombstone. */
  readonly value: string | null
}

/** Generates valid arguments for log operations. */
export class RandomInputs {
  readonly #random: SeededRandom
  /** The size of the key space. */
  readonly #keyCount: number

  constructor(random: SeededRandom) {
    this.#random = random
    this.#keyCount = random.pick([3, 30, 300])
  }

  records(serial: number, valueBytes: number): AppendedRecord[] {
    return Array.from({ length: 1 + this.#random.below(3) }, (_, index) => ({
      key: `key-${this.#random.below(this.#keyCount)}`,
      value: this.#random.chance(0.1)
        ? null
        : `${serial}/${index}:${'x'.repeat(this.#random.below(valueBytes))}`,
    }))
  }

  /** Returns a random valid log start offset. */
  offset({ logStartOffset, confirmedOffset }: Log): number {
    return Number(logStartOffset) + this.#random.below(Number(confirmedOffset - logStartOffset) + 1)
  }

  /** Returns a random truncation offset, biased toward the log end as on real followers. */
  truncationOffset({ logStartOffset, logEndOffset }: Log, model: LogModel): number {
    const range = Number(logEndOffset - logStartOffset) + 1
    const maxDistance = this.#random.chance(0.5) ? Math.min(range, 20) : range
    // Compacted records are committed and are never truncated.
    return Math.max(
      model.maxCompactedOffset,
      Number(logEndOffset) - this.#random.below(maxDistance),
    )
  }
}
