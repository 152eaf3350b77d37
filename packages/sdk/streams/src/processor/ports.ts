/**
 * The types through which a task, which performs no I/O, exchanges records, offsets and options
 * with the runtime or the test driver.
 *
 * An *upstream application* is another Streams application that writes an input topic of this one.
 * The topic can look idle while that application is merely behind, so a `Lookup` of end offsets
 * also carries its progress. See idleness.ts and writer-progress.ts.
 */
import type { Clock, Logger, TimeSlicer } from '@naru/base'
import type { TopicPartition } from '@naru/client'
import type { Tracing } from '@naru/client/internal'
import type { RecordHeader } from '@naru/records'
import type { ProcessingError, RecordPosition } from '../errors.ts'
import type { Binary } from '../state/binary.ts'
import type { StateStore } from '../state/state-store.ts'
import type { Subtopology } from '../topology/plan.ts'

export interface InputRecord {
  readonly offset: bigint
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly timestamp: number | bigint
  readonly headers: readonly RecordHeader[]
}

export interface OutputRecord {
  readonly topic: string
  /** Undefined leaves the choice to the producer's default partitioner. */
  readonly partition: number | ((partitionCount: number) => number) | undefined
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly timestamp: number
  readonly headers: readonly RecordHeader[]
}

/** What decides whether a topic accepts a record. Stores pass binary strings. */
export interface ProposedRecord extends Pick<OutputRecord, 'topic' | 'timestamp' | 'headers'> {
  readonly key: Buffer | Binary | null
  readonly value: Buffer | Binary | null
}

/** Receives a task's sink, repartition, changelog and dead-letter records, in order. */
export interface RecordCollector {
  send(record: OutputRecord): void
  /** Why the record's topic would reject it, if it would. */
  rejectionOf?(record: ProposedRecord): string | undefined
  /** The size up to which a topic accepts records. Default: any. */
  maxBytesOf?(topic: string): number
  /** Whether the sender should await `drain`. An unbounded collector has neither. */
  readonly isFull?: boolean
  drain?(): Promise<void>
  /** Once this resolves, a crash cannot keep a later record but lose an earlier one. */
  barrier?(): Promise<void>
}

/** The consumer's progress in a partition after a fetch. */
export interface FetchProgress {
  /** The consumer's position, which may be past transaction markers and aborted records. */
  readonly nextOffset: bigint
  /** Whether the position has reached the readable end of the partition. */
  readonly isCaughtUp: boolean
}

/** How far the applications that write an input topic have come, in event time. */
export interface WriterProgress {
  /** The time of the slowest task of any of them, or -1. Infinite if none has a comparable time. */
  readonly time: number
  /** Whether `time` covers all of them, so that a reader of all their output has reached it. */
  readonly isAdoptable: boolean
  /** Like `time`, but only of those that delay records, and so may have some that are as old. */
  readonly heldTime: number
  /** No record that they have written has a higher timestamp. */
  readonly latestTime: number
  /** The input that limits `time`, if they have several streams. */
  readonly slowestTopic?: string | undefined
}

/** Describes one lookup of end offsets: when it began, and how far upstream applications were. */
export interface Lookup {
  /** On the monotonic clock. Every record that was written earlier is below the offsets. */
  readonly requestedAt: number
  /** The same moment, in epoch milliseconds. */
  readonly wallClockTime: number
  readonly writers?: WriterProgress
  /** The earliest timestamp that upstream applications have read, but have yet to process. */
  readonly pendingTime?: number
  /** The event time before which an upstream application may have skipped versions of a table. */
  readonly versionsSince?: number
  /** Whether a later lookup is waiting for upstream applications. */
  readonly isPending?: boolean
  /** The end offset of a source partition at `requestedAt`. Set for a lookup that had to wait. */
  startOf?(topic: string, partition: number): bigint
}

/** The high watermarks of the application's input topics. */
export interface EndOffsets extends Lookup {
  /** For the topics of upstream applications, as of when their input has reached the topic. */
  readonly lookups?: ReadonlyMap<string, Lookup>
  /** For the same topics. What their writers had written by then is below the end offsets. */
  readonly progress?: ReadonlyMap<string, WriterProgress>
  endOf(topic: string, partition: number): bigint
}

/** Returns the applications that write a topic themselves. */
export type WritersOf = (topic: string) => readonly UpstreamApplication[]

/** Another application that writes an input topic of this one, or of one that is upstream. */
export interface UpstreamApplication {
  /** The name of its group. */
  readonly applicationId: string
  /** The topics that it reads, without its internal topics and global tables. */
  readonly inputTopics: readonly string[]
  /**
   * Whether a backlog of it can put the topic out of order, because the topic has several writers
   * or one without `ordering`. Only the watermarks of the writers then close windows.
   */
  readonly isUnordered?: boolean | undefined
  /**
   * Declares that the reader's `timestampExtractor` returns the timestamps that this application
   * gave its records. Without that, a reader with an extractor cannot adopt its watermark.
   */
  readonly sharesTime?: boolean | undefined
  /**
   * The input topics whose event time its output has. Default: all.
   *
   * @internal
   */
  readonly streamTopics?: readonly string[] | undefined
  /**
   * Whether it computes the versions of a table that is joined by event time. For as long as it had
   * no `ordering`, it has skipped some, so a record of that time joins only the latest or is late.
   *
   * @internal
   */
  readonly writesVersions?: boolean | undefined
}

/** The longest wait for the producers of a failed leader: their default `delivery.timeout.ms`. */
export const maxFailoverMs = 120_000

/** The recent changes of the leaders of the input topics. See runtime/failovers.ts. */
export interface FailoverStatus {
  /** The broker whose replacement may have delayed rows that follow `offset`, if there is one. */
  formerLeaderAt(partition: TopicPartition, offset: bigint): number | undefined
  /**
   * When the topic's producers had last recovered, on the monotonic clock. Infinity while they may
   * not have, and -Infinity if no leader has changed.
   */
  endedAt(topic: string): number
  /** The field to commit with `offset`, by which another instance resumes the wait. */
  fieldAt(partition: TopicPartition, offset: bigint): string
  /** Grows when a failover begins or ends. Each task then commits its fields again. */
  readonly changeCount: number
}

export interface TaskOffset {
  readonly topic: string
  readonly partition: number
  readonly offset: bigint
  /** Lets the next owner of the task detect a truncation of the log (KIP-320). */
  readonly leaderEpoch?: number
  /** The event-time progress of the task and its operators. */
  readonly metadata: string
}

/** The record counts of a task. */
export interface TaskMetrics {
  processedRecords: number
  /** Records that were late for a window or a join, counted once for each. */
  lateRecords: number
  /** Records dropped because the operator requires a non-null key or value. */
  droppedRecords: number
  /** Records that failed, and were passed to the dead-letter topic or to `onError`. */
  failedRecords: number
}

/** The event time of one input partition of a task. */
export interface InputStatus {
  /** An input topic or a repartition topic. */
  readonly topic: string
  readonly partition: number
  /** The input topics that its records come from. For an input topic, only itself. */
  readonly sourceTopics: readonly string[]
  /** The offsets left to process. Undefined until the partition has been fetched. */
  readonly lag?: number | undefined
  /**
   * The time that the partition has reached, in epoch milliseconds, before any grace period. An
   * operator has the lowest time of the partitions that feed it. Undefined until there is one.
   */
  readonly time: number | undefined
  /** Whether its source has a later time, which it takes once it is known to have no backlog. */
  readonly isCatchingUp: boolean
  /** Set while its time waits for producers to find the successor of this broker. */
  readonly formerLeader?: number | undefined
  /** The input topics that its next record waits for. */
  readonly awaitedTopics: readonly string[]
  /** The input of an upstream application that limits its time, such as one side of a union. */
  readonly slowestUpstreamTopic?: string | undefined
}

/** A record that arrived too late for an operator, by the position of its input. */
export interface LateRecord extends RecordPosition {
  /** The name of the operator that dropped it. */
  readonly operator: string
  /** The event time, in epoch milliseconds. */
  readonly timestamp: number
  /**
   * Absent if a window had closed. A join with a table drops a record of the stream for
   * `historyExpired` and `versionUnknown`. For `alreadyJoined`, it keeps an update of the table,
   * but earlier results may have missed it. For `versionSkipped`, a computed table that is joined
   * by event time has the update, but its versions just after that time may be wrong. For
   * `partnersExpired`, an inner join of streams has matched the record with those that it still
   * stores, but older ones may be gone.
   */
  readonly reason?:
    | 'historyExpired'
    | 'versionUnknown'
    | 'alreadyJoined'
    | 'versionSkipped'
    | 'partnersExpired'
  /**
   * Set if several records had been combined. The position is that of the first, and the timestamp
   * the highest.
   *
   * @internal
   */
  readonly count?: number
}

/** A record that an operator cannot use, by the position of its input. */
export interface DroppedRecord extends RecordPosition {
  /** The name of the operator that dropped it. */
  readonly operator: string
  /** What is null. The key is the one by which the operator groups, joins or stores records. */
  readonly reason: 'nullKey' | 'nullValue'
}

/** How long watermarks wait for inputs without records. */
export interface IdleOptions {
  /**
   * How long a window, join or stateful processor waits for an input partition that has no backlog,
   * before it continues with the others. The partition then takes the time of its own source. No
   * watermark ever passes a silent stream because of this timeout. Default: 1 s.
   */
  readonly idleTimeoutMs?: number | undefined
  /**
   * Lets windows close without further input. Once a partition has had no records for this long,
   * its time follows the wall clock at this distance, and older records count as out of order.
   * Default: only records advance time.
   */
  readonly idleWatermarkLagMs?: number | undefined
}

/** How tasks handle failed and late records and cache updates, in an instance or a test driver. */
export interface ProcessingOptions {
  /** Receives the records that fail. Without it or `onError`, a failure stops the task. */
  readonly deadLetterTopic?: string | undefined
  /**
   * Decides per failure. With `continue`, the record goes to the dead-letter topic, if any. It is
   * not called for a failure that cannot be skipped, such as one of a table's `subtractor`.
   */
  readonly onError?: ((error: ProcessingError) => 'continue' | 'fail') | undefined
  /** Receives the records that are late, as they were read, with `__streams.late.*` headers. */
  readonly lateRecordTopic?: string | undefined
  /** Called for each late record. An exception stops the task. */
  readonly onLateRecord?: ((record: LateRecord) => void) | undefined
  /** Called for each record that counts in `droppedRecords`. An exception stops the task. */
  readonly onDroppedRecord?: ((record: DroppedRecord) => void) | undefined
  /** Whether stored tables emit only the last update of a key per commit. Default: true. */
  readonly caching?: boolean | undefined
}

export interface TaskOptions extends ProcessingOptions, IdleOptions {
  readonly subtopology: Subtopology
  readonly partition: number
  /** The source topics that have this partition. Default: all. */
  readonly topics?: readonly string[]
  /** The partition count of an input or repartition topic. Default: 1. */
  readonly partitionCountOf?: (topic: string) => number
  /** The sub-topology's restored stores and the global stores, by name. The caller closes them. */
  readonly stores: ReadonlyMap<string, StateStore>
  readonly collector: RecordCollector
  readonly clock: Pick<Clock, 'now' | 'monotonic' | 'setTimer'>
  /** The committed offsets of the input partitions. */
  readonly committed?: readonly Pick<TaskOffset, 'topic' | 'offset' | 'metadata'>[]
  /**
   * How long to wait for records in an empty, caught-up partition before processing the others.
   * Default: 0, which only waits for records that the broker has (KIP-695). -1 never waits.
   */
  readonly maxTaskIdleMs?: number | undefined
  /** How far a timestamp may be ahead of `clock`. Default: event time is unrelated to the clock. */
  readonly maxFutureMs?: number | undefined
  readonly upstream?: WritersOf | undefined
  /** The highest time that the tasks of all instances have committed in an input topic, or -1. */
  readonly sourceTimes?: { of(topic: string): number } | undefined
  readonly failovers?: FailoverStatus | undefined
  readonly tracing?: Tracing | undefined
  readonly logger?: Pick<Logger, 'warn'> | undefined
  /** Ends `process` early, and suspends `flush`, when the task has had its time slice. */
  readonly slicer?: Pick<TimeSlicer, 'shouldYield' | 'yield'>
  /** How much of a repartition partition may be buffered for the merge. Default: 16 MiB. */
  readonly readAheadBytes?: number
  /** Called when a serde or `mapAsync` call has settled, so `process` can make progress. */
  readonly onReady?: () => void
  /** The input topics from which no record may be taken now. See `KafkaStreams.drain`. */
  readonly drainedInputs?: (() => ReadonlySet<string>) | undefined
}
