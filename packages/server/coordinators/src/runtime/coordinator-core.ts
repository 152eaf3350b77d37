import type { KafkaError, Result } from '@naru/model'
import type { ProducerIdAndEpoch, TransactionMarker } from '@naru/records'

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
  /** `producerId` is set for a record of a transaction, which is pending until its marker. */
  replay(record: R, producerId?: bigint): void
  /** Applies a marker. Required only of cores that take part in transactions. */
  completeTransaction?(producerId: bigint, isCommit: boolean): void
  /** Called after all records have been replayed. */
  onLoaded(time: ClockReading): void
  expire(time: ClockReading): void
}

/** Makes the records of a command part of a producer's transaction. */
export interface TransactionalWrite extends ProducerIdAndEpoch {
  /** Called right before the command, which does not run after an error. */
  validate(): KafkaError | undefined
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
  /** Returns the new log end offset. After an error, nothing was appended. */
  appendMarker(marker: TransactionMarker): Result<bigint>
  /**
   * Calls `done` once the high watermark reaches `endOffset`, or with an error if the outcome is
   * unknown.
   */
  whenCommitted(endOffset: bigint, done: (error: KafkaError | undefined) => void): void
}
