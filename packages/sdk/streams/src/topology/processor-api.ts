import type { RecordHeader } from '@naru/records'
import type { RecordPosition } from '../errors.ts'
import type { StoresByKind } from '../state/processor-stores.ts'
import type { StoreDefinition, StoreKind } from '../state/store-definition.ts'

/** A record inside a topology. Its key and value may be null if the topic's are. */
export interface StreamRecord<K = unknown, V = unknown> {
  readonly key: K
  readonly value: V
  /** Event time, in epoch milliseconds. */
  readonly timestamp: number
  readonly headers: readonly RecordHeader[]
}

/** How often a punctuator runs, and by which clock. */
export interface Schedule {
  readonly intervalMs: number
  /** Stream time advances only with input. Missed intervals are skipped. */
  readonly type: 'streamTime' | 'wallClock'
}

/** Gives a processor access to its children, its stores and the time of its task. */
export interface ProcessorContext<K = unknown, V = unknown> {
  readonly applicationId: string
  /** `<sub-topology>_<partition>`. */
  readonly taskId: string
  /** The highest timestamp that the task has processed, or -1. */
  readonly streamTime: number
  /**
   * The event time by which a window at this processor would close, which operators upstream can
   * hold back. Undefined if no watermark reaches the processor.
   *
   * @internal
   */
  readonly watermark: number | undefined
  /**
   * Whether the output becomes versions in the version store of a join.
   *
   * @internal
   */
  readonly emitsVersions: boolean
  readonly wallClockTime: number
  /** The position of the input record, also after a repartitioning. Undefined in a punctuator. */
  readonly recordMetadata: RecordPosition | undefined
  /**
   * Passes a record to all children, or to the named one, which process it before this returns.
   * Allowed only in `init`, `process` or a punctuator. Undefined keys and values become null.
   *
   * @throws TopologyError if `child` is not a child of this processor.
   */
  forward(record: StreamRecord<K, V>, child?: string): void
  /**
   * Returns a connected or global store; a global one is read-only. Pass its definition to infer
   * the types.
   *
   * @throws TopologyError if the store is not connected to this processor.
   */
  getStore<SK, SV, Kind extends StoreKind = 'keyValue'>(
    store: StoreDefinition<SK, SV, Kind> | string,
  ): StoresByKind<SK, SV>[Kind]
  /**
   * Calls `punctuator`, which must be synchronous, with the current stream or wall-clock time. It
   * first runs as soon as there is a stream time, or after one interval of wall-clock time.
   *
   * @throws TopologyError unless `intervalMs` is an integer >= 1.
   */
  schedule(schedule: Schedule, punctuator: (timestamp: number) => void): { cancel(): void }
  /** Requests a commit soon after the current record. */
  commit(): void
}

/** Handles the records of one task, one at a time. Created by a `ProcessorSupplier`. */
export interface Processor<K = unknown, V = unknown> {
  /** Runs once before the first record. Unlike the supplier, it may read and write stores. */
  init?(): void
  /**
   * Handles one record, and must be synchronous. If it throws, its output and its store writes are
   * discarded, and the record fails (see `ProcessingOptions`).
   */
  process(record: StreamRecord<K, V>): void
  /** Runs once when the task closes, to release the processor's resources. */
  close?(): void
}

/** Creates the processor of one task. */
export type ProcessorSupplier<K = unknown, V = unknown, KOut = unknown, VOut = unknown> = (
  context: ProcessorContext<KOut, VOut>,
) => Processor<K, V>
