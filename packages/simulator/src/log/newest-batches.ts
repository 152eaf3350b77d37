import type { DerivedState } from '@naru/log'
import type { BatchHeader } from '@naru/records'

const rememberedBatches = 8

/** A small derived state: the newest batches by base offset, with the serial number that each carries as its base sequence. */
export class NewestBatches implements DerivedState {
  #serials = new Map<number, number>()

  get serials(): ReadonlyMap<number, number> {
    return this.#serials
  }

  restore({ producers }: { producers: Buffer | undefined }): boolean {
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

  /** Where the newest batch begins. */
  get newest(): number | undefined {
    return [...this.#serials.keys()].at(-1)
  }

  replay(header: BatchHeader): void {
    // Compaction leaves such in the place of others.
    if (header.baseSequence < 0) return
    this.#serials.set(Number(header.baseOffset), header.baseSequence)
    for (const oldest of this.#serials.keys()) {
      if (this.#serials.size > rememberedBatches) this.#serials.delete(oldest)
    }
  }

  capture(): { producers: Buffer; epochs: Buffer } {
    return { producers: Buffer.from(JSON.stringify([...this.#serials])), epochs: Buffer.alloc(0) }
  }
}
