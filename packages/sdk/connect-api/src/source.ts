/**
 * The API of source connectors. A simple source needs only `read`.
 *
 * Several other members are for a source that captures database tables, of which sinks keep copies.
 * Such a source can set aside a table that fails, and reload it. See table-status.ts.
 */
import type { ConfigKeys, ConfigOf } from './config.ts'
import type { ConnectorBase, TaskContext } from './connector.ts'
import type { DataError } from './errors.ts'
import type { SourceOffset, SourcePosition } from './offsets.ts'
import type { ConnectRecord } from './record.ts'
import type { SourceTableState } from './table-status.ts'
import type { ResendRequest, SourceTables } from './tables.ts'

/** Records that a source task has read, and the offsets that follow them. */
export interface SourceBatch {
  readonly records: readonly ConnectRecord[]
  /**
   * Where a restarted task resumes. The worker stores them only after every record up to this batch
   * is acknowledged, or, under exactly-once, in the same transaction. A transaction ends only at a
   * batch that has offsets.
   */
  readonly offsets?: readonly SourceOffset[] | undefined
  /**
   * Called, in batch order, once the records and offsets up to this batch are durable. Acknowledge
   * to the source system here. A crash can skip the call.
   */
  onCommit?(this: void): void | Promise<void>
}

/** An undecoded record that `readTopic` returns. */
export interface TopicRecord {
  readonly partition: number
  readonly offset: bigint
  readonly key: Buffer | null
  readonly value: Buffer | null
}

/** What the worker provides to a source task. */
export interface SourceTaskContext<Keys> extends TaskContext<Keys> {
  /** Whether records are published only if their offsets are committed too. */
  readonly exactlyOnce: boolean
  /** The last committed offset of a source partition, or undefined if it has none. */
  offset(partition: SourcePosition): Promise<SourcePosition | undefined>
  /** The last committed offsets of all source partitions of the connector. */
  offsets?(): Promise<readonly SourceOffset[]>
  /** Commits after the next batch, for a source that limits its unacknowledged messages. */
  requestCommit(): void
  /**
   * Reports the time up to which the task has read its input, in epoch milliseconds of the worker's
   * clock. The connector's lag is the time since then, so an idle task keeps reporting the present.
   */
  reportProgress?(timestampMs: number): void
  /** Skips unreadable input if `errors.tolerance` is `all`, and otherwise throws `error`. */
  reportError(error: DataError): void
  /**
   * Counts and logs input that the config tells the task to skip. Never fails the task.
   * @param subject Names the input without its contents, as in `line 3 of a.csv`.
   * @param reason A fixed phrase, by which the log groups the input.
   */
  reportDropped(subject: string, reason: string): void
  /**
   * Returns the next committed records of a topic in the worker's cluster, for control messages. It
   * does not wait for new ones, and returns none if the topic does not exist.
   * @param offsets Where to start in each partition. Default, or if out of range: its start.
   * @param servers Where the config expects the topic, as `HOST:PORT`.
   * @throws ConnectError if there are `servers`, and none is in the worker's cluster.
   */
  readTopic(
    topic: string,
    offsets: ReadonlyMap<number, bigint>,
    servers?: readonly string[],
  ): Promise<readonly TopicRecord[]>
  /**
   * Returns the last few records of each partition of a topic, without their keys and values, and
   * with the text of their headers. A source that has lost its offsets can tell from them what it
   * has written. None if all have expired, and undefined if the topic has never had a record or
   * the connector may not read it.
   */
  lastRecords?(topic: string): Promise<readonly ConnectRecord[] | undefined>
  /**
   * For a connector with `openTables`: returns the repair that is requested now, if any. It
   * outlasts restarts, and ends some time after the offsets show that it is complete.
   */
  resendRequest?(): ResendRequest | undefined
  /**
   * For a connector with `tablesIn`: the tables that sinks need again, each with the version that
   * its `baseline` must exceed. A request stays at least until the offsets show such a baseline.
   * The version -1 asks only for a record of a table that `isUndescribed`.
   */
  reloadRequests?(): ReadonlyMap<string, number>
  /**
   * Returns the records that would fail the task, because a transform or a converter rejects them,
   * or because they are too large for their topics. A batch that has the same, unchanged array is
   * not encoded again. Undefined where the task must not set a table aside: outside of a cluster
   * of workers, and for an outbox, which no reload restores.
   */
  readonly findRejected?:
    | ((records: readonly ConnectRecord[]) => Promise<ReadonlyMap<ConnectRecord, DataError>>)
    | undefined
  /** Whether a transform turns the change events for a topic into the messages of an outbox. */
  isOutbox?(topic: string): boolean
  /**
   * Tells what the transforms do with a field of the rows in the change events for a topic: they
   * mask or remove it, their config names it as visible, or neither. They match only names, so the
   * source must not send a `hidden` column under another one. Undefined if no transform can hide.
   */
  readonly fieldVisibility?:
    | ((topic: string, field: string) => 'hidden' | 'approved' | undefined)
    | undefined
  /**
   * Call it at the start with the columns of all tables, so that the worker can warn about a
   * transform that hides none of them. Undefined if no transform can hide.
   */
  readonly reportColumns?:
    | ((tables: readonly { readonly topic: string; readonly fields: readonly string[] }[]) => void)
    | undefined
}

/** A connector that reads records from another system. Created by `defineSource`. */
export interface SourceConnector<Keys extends ConfigKeys = ConfigKeys> extends ConnectorBase<Keys> {
  readonly type: 'source'
  /**
   * Whether the records' schemas are those of tables that others alter. The converters then
   * register an incompatible schema as a new major version of its subject. Default: false.
   */
  readonly followsMigrations?: boolean
  /** Whether resuming from an offset never repeats a record (KIP-618). Default: false. */
  supportsExactlyOnce?(config: ConfigOf<Keys>): boolean
  /**
   * Whether a start without offsets copies the existing rows, but leaves deleted ones in topics.
   * The worker then refuses to reset the offsets while those topics exist. Default: false.
   */
  copiesWithoutDeletes?(config: ConfigOf<Keys>): boolean
  /**
   * Runs one task. The worker requests the next batch only when its producer has capacity. If the
   * iteration ends by itself, the source is exhausted. A `RetriableError` restarts the task from
   * its committed offsets; any other error fails it.
   */
  read(context: SourceTaskContext<Keys>): AsyncIterable<SourceBatch>
  /**
   * Connects, and returns the size of the log that the other system keeps for this connector. One
   * worker calls this periodically for a metric, also while no task runs.
   */
  retainedBytes?(context: TaskContext<Keys>): Promise<number>
  /**
   * Connects for `naru connect verify`, beside the tasks and on any worker. `offsets` are the
   * connector's committed ones.
   */
  openTables?(context: TaskContext<Keys>, offsets?: readonly SourceOffset[]): Promise<SourceTables>
  /** Interprets the committed offsets, without I/O, for the sinks that copy the tables. */
  tablesIn?(offsets: readonly SourceOffset[], config: ConfigOf<Keys>): readonly SourceTableState[]
}

/**
 * Returns a source connector, and infers the types of its config values from `keys`.
 *
 * @example
 * ```ts
 * import { defineSource } from '@naru/connect-api'
 * import { nullData } from '@naru/data'
 *
 * export const greeter = defineSource({
 *   name: 'Greeter',
 *   keys: { topic: { type: 'string', documentation: 'The topic to write.' } },
 *   async *read({ config: { topic }, offset }) {
 *     if ((await offset({ topic })) !== undefined) return
 *     const records = [{ topic, key: nullData, value: { schema: null, value: 'hello' } }]
 *     yield { records, offsets: [{ partition: { topic }, offset: { greeted: true } }] }
 *   },
 * })
 * ```
 */
export function defineSource<const Keys extends ConfigKeys>(
  connector: Omit<SourceConnector<Keys>, 'type'>,
): SourceConnector<Keys> {
  return { ...connector, type: 'source' }
}
