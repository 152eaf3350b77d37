import type { BatchHeader } from '@naru/records'
import type { AbortIndex } from './transactions/abort-index.ts'

/**
 * State derived from a log (producer state, leader epochs). Recovered by loading a snapshot and
 * replaying later batches.
 */
export interface DerivedState {
  readonly aborted: AbortIndex
  /**
   * Restores the snapshot taken at `offset`, or empty producer state if `producers` is undefined.
   * Returns false if the snapshot is invalid.
   */
  restore(snapshot: {
    producers: Buffer | undefined
    epochs: Buffer | undefined
    offset: bigint
  }): Promise<boolean>
  /** `batch` is required only for a control batch. */
  replay(header: BatchHeader, batch?: Buffer): void
  /** The leader epoch in which `offset` was appended, if known. */
  epochOf(offset: bigint): number | undefined
  /** Clears all state. */
  reset(): void
  /** Discards state at or above `endOffset` after the log was truncated. */
  truncateEnd(endOffset: bigint): void
  capture(): CapturedState
}

/** The derived state at one moment. */
export interface CapturedState {
  /** Encodes the producer snapshot, in chunks, regardless of later changes. Call it once. */
  readonly encodeProducers: () => Promise<readonly Buffer[]>
  readonly epochs: Buffer
}
