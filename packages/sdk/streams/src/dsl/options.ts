import type { Serde } from '@naru/client'
import type { StorageOptions, StoreDefinition } from '../state/store-definition.ts'
import type { SourceOptions, StreamPartitioner } from '../topology/graph.ts'
import type { ProcessorOptions } from '../topology/topology.ts'

export type Predicate<K, V> = (key: K, value: V) => boolean
export type KeyValueMapper<K, V, R> = (key: K, value: V) => R
export type ValueMapper<K, V, R> = (value: V, key: K) => R
export type AsyncMapper<K, V, R> = (value: V, key: K, signal: AbortSignal) => Promise<R>
export type Joiner<K, Left, Right, R> = (left: Left, right: Right, key: K) => R
export type Aggregator<K, V, A> = (key: K, value: V, aggregate: A) => A
export type Reducer<V> = (aggregate: V, value: V) => V
export type Pair<K, V> = readonly [key: K, value: V]
export type JoinType = 'inner' | 'left' | 'outer'

/** The option that every operator accepts. */
export interface Named {
  /** Names the operator and its stores and internal topics. Default: numbered per operator kind. */
  readonly name?: string | undefined
}

/** A serde defaults to the upstream one while the type is unchanged, and else to the builder's. */
export interface Serdes<K = unknown, V = unknown> {
  readonly keySerde?: Serde<NonNullable<K>> | undefined
  readonly valueSerde?: Serde<NonNullable<V>> | undefined
}

/** How a source reads its topics. */
export interface Consumed<K, V> extends Named, Serdes<K, V> {
  readonly timestampExtractor?: SourceOptions<K, V>['timestampExtractor']
  /**
   * How much event time the writer of the topics can hold a record back: its
   * `Topology.outputDelayMs`. Windows stay open for that much longer. Default: 0.
   */
  readonly delayMs?: number | undefined
  /** Goes first among equal timestamps. Default: true for a table, false for a stream. */
  readonly hasPriority?: boolean
  /**
   * Like `UpstreamApplication.isUnordered`, but also for the records of writers that are gone.
   *
   * @internal
   */
  readonly isUnordered?: boolean | undefined
  /**
   * Declares that the topic has the updates of an aggregate or a join, written with
   * `emitsVersions`. A join by event time then takes an update with an earlier timestamp for the
   * latest one, and reports the records that fall between the two. Default: false.
   */
  readonly isComputed?: boolean | undefined
  /**
   * Whether the topic is computed from a table with a timestamp extractor, so that the timestamps
   * of its tombstones are no event times.
   *
   * @internal
   */
  readonly estimatesDeletions?: boolean | undefined
}

/** How a sink writes its topic. */
export interface Produced<K, V> extends Named, Serdes<K, V> {
  readonly partitioner?: StreamPartitioner<K, V> | undefined
  /**
   * Keeps each partition of the topic in the order of event time, for the windows and joins of the
   * applications that read it. `repartition` merges the output of all tasks through the internal
   * topic `<name>-ordered-repartition`. `inPlace` needs no topic, and is enough if there is one
   * task, or each key hashes to the partition of its task. Default: tasks write independently.
   */
  readonly ordering?: 'repartition' | 'inPlace' | undefined
  /**
   * Writes the versions of a table, for another application that joins it by event time and reads
   * it with `isComputed`. Every update is written, with the timestamp of the record that caused it
   * instead of the latest that it combines. Default: false.
   */
  readonly emitsVersions?: boolean | undefined
  /**
   * Writes only the partitions that the topic had when the application first wrote it. A key that
   * moved would leave its old row behind, which neither an update nor a tombstone then replaces.
   *
   * @internal
   */
  readonly keepsPartitions?: boolean | undefined
}

/** The options of `KStream.repartition`. */
export interface Repartitioned<K, V> extends Omit<Produced<K, V>, 'ordering' | 'emitsVersions'> {
  /** Default: that of a topic it is joined with, otherwise the highest upstream count. */
  readonly partitions?: number | undefined
  /** Default: records with a null key are dropped. */
  readonly keepNullKeys?: boolean
  /** Whether the repartitioned records go first among equal timestamps. Default: false. */
  readonly hasPriority?: boolean
}

/** The name and the serdes of the repartition topic that a grouping or join may need. */
export type Grouped<K, V> = Named & Serdes<K, V>

/** How a table is stored. */
export interface Materialized<K = unknown, V = unknown>
  extends Named,
    Serdes<K, V>,
    StorageOptions {
  /** Keeps the table in a store of this name, for queries and processors. */
  readonly store?: string | undefined
  /** Whether only the last update of a key per commit is emitted. Default: true. */
  readonly caching?: boolean
  /** Lets processors scan the store. Queries do not need this. Default: false. */
  readonly indexed?: boolean
}

/** The options of `KGroupedStream.aggregate`. */
export interface Aggregated<K, A> extends Materialized<K, A> {
  /** Combines the aggregates of two sessions. Required for session windows. */
  readonly merger?: Aggregator<K, A, A>
  /**
   * Whether the order of the records does not matter, so that none need wait for earlier ones.
   *
   * @internal
   */
  readonly isCommutative?: boolean
}

export interface Connected extends Named {
  /** Definitions, or the names of stores that the topology already has. */
  readonly stores?: readonly (StoreDefinition | string)[]
}

/** The options of `KStream.process` and `KStream.processValues`. */
export interface Processed extends Connected, Pick<ProcessorOptions, 'keepsTimestamps'> {
  /**
   * With `keepsTimestamps`, how far the processor may still move a timestamp back.
   *
   * @internal
   */
  readonly delayMs?: number | undefined
}

/** The options of `KStream.mapAsync`. */
export interface AsyncOptions extends Named {
  /** The maximum number of calls in flight per task. Default: 16. */
  readonly concurrency?: number
  /** The time after which a call is aborted and its record fails. Default: 30 s. */
  readonly timeoutMs?: number
}

/**
 * Two producers that batch put a topic out of order by as long as they linger, which is up to 1 s
 * at the defaults of common clients. Windows and joins allow for that unless they set their own.
 */
export const defaultGraceMs = 2000

/**
 * A right record matches from `beforeMs` before a left record until `afterMs` after it. `graceMs`
 * is how far each stream may be out of order. Default: 2 s.
 */
export type JoinWindow = { readonly graceMs?: number } & (
  | { readonly withinMs: number }
  | { readonly beforeMs: number; readonly afterMs: number }
)

/** The options of a join of two streams. */
export interface StreamJoined<K, V, Other> extends Grouped<K, V>, StorageOptions {
  readonly window: JoinWindow
  /**
   * When an outer join emits a record without a match. With `immediately`, as before Kafka 3.1
   * (KIP-633), a match may still follow. Default: `onWindowClose`.
   */
  readonly emitUnmatched?: 'onWindowClose' | 'immediately'
  readonly otherValueSerde?: Serde<NonNullable<Other>>
  /**
   * What a pair must also satisfy to be a match.
   *
   * @internal
   */
  readonly condition?: Joiner<K, NonNullable<V>, NonNullable<Other>, boolean> | undefined
}

/** The options of a join of a stream with a table. */
export interface TableJoined<K, V> extends Grouped<K, V> {
  /**
   * Which version of its row a record gets.
   *
   * - `eventTime`: the one that was valid at its timestamp, in whatever order the topics are.
   * - `processingTime`: the last one, once the backlog of the table has been read.
   * - `streamTime`: the last one in a merge of both topics by timestamp, like an unversioned table
   *   in Kafka Streams. It is exact only if both are sorted, and nothing reports when it is not.
   *
   * Default: `eventTime`, or `streamTime` for a table that is windowed, suppressed, or computed
   * from the stream's own partition.
   */
  readonly asOf?: 'eventTime' | 'processingTime' | 'streamTime' | undefined
  /**
   * How long versions are kept, measured from the latest record that was joined. An earlier record
   * is late, unless it gets the latest version of its row. Default: 24 hours.
   */
  readonly historyRetentionMs?: number | undefined
  /**
   * How far the new updates of the table can be out of order. A record waits until the table has
   * passed its timestamp by this much, or is idle. Default: 0.
   */
  readonly graceMs?: number | undefined
  /**
   * A record before this time that precedes every version of its row gets the first one. It must be
   * the same at every start of the application. Default: such a record has no match.
   *
   * @internal
   */
  readonly firstVersionBefore?: number | undefined
  /**
   * Replaces the warning `streams-join-before-first-version`.
   *
   * @internal
   */
  readonly onBeforeFirstVersion?: ((timestamp: number) => void) | undefined
  /**
   * Called for each record that an inner join drops, because the table has no row for its key.
   *
   * @internal
   */
  readonly onUnmatched?: ((key: K) => void) | undefined
}

/** The options of a join with a global table by a key that is computed from the record. */
export interface GlobalJoined<K, V, TableKey> extends Named {
  /** Returns the key to look up. */
  readonly key: KeyValueMapper<K, V, TableKey | null | undefined>
}

/** The options of a join of two tables by a foreign key (KIP-213). */
export interface ForeignKeyJoined<K, V, ForeignKey, R> extends Materialized<K, R> {
  /** Returns the key of the other table's row. */
  readonly foreignKey: ValueMapper<K, V, ForeignKey | null | undefined>
}

export type Windows =
  | { readonly type: 'tumbling' | 'sliding'; readonly sizeMs: number }
  | { readonly type: 'hopping'; readonly sizeMs: number; readonly advanceMs: number }
  | { readonly type: 'session'; readonly gapMs: number }
  | { readonly type: 'unlimited'; readonly startMs?: number }

/** The kind and size of the windows of an aggregation, in milliseconds of event time. */
export type WindowOptions = Windows & {
  /** How long after its end a window accepts records. Default: 2 s. */
  readonly graceMs?: number
  /** How long a window can be queried. Default and minimum: as long as processing needs it. */
  readonly retentionMs?: number
  /** Default: `onUpdate`. */
  readonly emit?: 'onUpdate' | 'onWindowClose'
  /**
   * Gives a final result the timestamp that is this long after the start of its window, or the end
   * of its session. A record beyond the grace period then joins no session.
   *
   * @internal
   */
  readonly resultTimeMs?: number | undefined
  /**
   * With watermarks, a record beyond the grace period joins no session. In Kafka Streams it does,
   * but cannot merge those that have expired.
   *
   * @internal
   */
  readonly dropsLateRecords?: boolean | undefined
  /**
   * Whether queries of the store see only the windows that have closed.
   *
   * @internal
   */
  readonly hidesOpenWindows?: boolean | undefined
}

/**
 * When `KTable.suppress` emits a key's last update: as its window closes, or after a time limit.
 */
export type Suppressed = Named &
  Pick<StorageOptions, 'storage' | 'logging'> &
  (
    | { readonly until: 'windowCloses' }
    | {
        readonly until: 'timeLimit'
        /** Stream time from the first buffered update of a key. */
        readonly timeLimitMs: number
        /** Beyond this many keys, the oldest are emitted early. Default: unlimited. */
        readonly maxRecords?: number
      }
  )
