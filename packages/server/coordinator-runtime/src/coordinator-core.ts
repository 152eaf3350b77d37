import type { KafkaError, Result } from '@naru/model'

/** `nowMs` is monotonic time; `timestampMs` is wall-clock time since the Unix epoch. */
export interface ClockReading {
  readonly nowMs: number
  readonly timestampMs: number
}

/** Called once, with the response or an error. */
export type Responder<T> = (result: Result<T>) => void

/**
 * The in-memory state machine of a coordinator. Commands take effect immediately and are visible to
 * later commands, but clients receive responses only after the records are committed.
 */
export interface CoordinatorCore<R> {
  /** The earliest time at which `expire` must be called. */
  readonly nextDeadlineMs: number
  /**
   * Returns and clears the pending output: records to append, and responses to send once the
   * records are committed.
   */
  drain(): {
    readonly records: readonly R[]
    readonly responses: readonly ((commitError?: KafkaError) => void)[]
  }
  replay(record: R): void
  /** Called after all records have been replayed. */
  onLoaded(time: ClockReading): void
  expire(time: ClockReading): void
}

/** The format of the records in the topic. */
export interface RecordCodec<R> {
  encode(record: R): { readonly key: Buffer; readonly value: Buffer | null }
  /** Returns undefined for an unknown record type or version. */
  decode(key: Buffer, value: Buffer | null): R | undefined
}

/** The log of one partition, during one leader epoch of this broker. */
export interface CoordinatorLog {
  readonly logStartOffset: bigint
  readonly logEndOffset: bigint
  /** Returns complete batches. The first may start before `offset`. */
  read(offset: bigint): Promise<Buffer>
  /** Returns the new log end offset, or undefined if this broker is no longer the leader. */
  append(batch: Buffer): bigint | undefined
  /**
   * Calls `done` once the high watermark reaches `endOffset`, or with an error if the outcome is
   * unknown.
   */
  whenCommitted(endOffset: bigint, done: (error: KafkaError | undefined) => void): void
}
