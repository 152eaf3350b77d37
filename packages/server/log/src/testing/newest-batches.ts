import type { BatchHeader } from '@naru/records'
import type { CapturedState, DerivedState } from '../derived-state.ts'
import { AbortIndex } from '../transactions/abort-index.ts'

const maxTrackedBatches = 8

/**
 * A minimal derived state: maps the base offsets of recent batches to the serial numbers stored in
 * their base sequences.
 */
export class NewestBatches implements DerivedState {
  readonly aborted = new AbortIndex()
  #serials = new Map<number, number>()

  get serials(): ReadonlyMap<number, number> {
    return this.#serials
  }

  async restore({ producers }: { producers: Buffer | undefined }): Promise<boolean> {
    try {
      this.#serials = new Map(producers === undefined ? [] : JSON.parse(producers.toString()))
    } catch {
      return false
    }
    return true
  }

  reset(): void {
    this.#serials = new Map()
  }

  truncateEnd(): void {}

  epochOf(): undefined {}

  /** The base offset of the latest batch. */
  get newest(): number | undefined {
    return [...this.#serials.keys()].at(-1)
  }

  replay(header: BatchHeader): void {
    // Skip the filler batches written by compaction.
    if (header.baseSequence < 0) return
    this.#serials.set(Number(header.baseOffset), header.baseSequence)
    for (const oldest of this.#serials.keys()) {
      if (this.#serials.size > maxTrackedBatches) this.#serials.delete(oldest)
    }
  }

  capture(): CapturedState {
    const producers = Buffer.from(JSON.stringify([...this.#serials]))
    return { encodeProducers: async () => [producers], epochs: Buffer.alloc(0) }
  }
}
