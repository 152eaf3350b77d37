import type { BatchHeader } from '@naru/records'

/** State that is derived from the log. It is stored beside the segments, and later batches are replayed. */
export interface DerivedState {
  /** Restores what was stored at `offset`. False for invalid bytes. Without `producers` it starts empty. */
  restore(stored: {
    producers: Buffer | undefined
    epochs: Buffer | undefined
    offset: bigint
  }): boolean
  replay(header: BatchHeader): void
  /** The leader epoch in which `offset` was appended, if known. */
  epochOf(offset: bigint): number | undefined
  /** Forgets everything. */
  reset(): void
  /** The log was cut at `endOffset`: drops everything from there on. */
  truncateEnd(endOffset: bigint): void
  capture(): { producers: Buffer; epochs: Buffer }
}
