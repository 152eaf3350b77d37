/**
 * The API of sink connectors. A simple sink needs only `start` and `put`.
 *
 * Several other members are for a sink that keeps a copy of a source database's tables. Such a sink
 * can set aside a table that fails, and may need a reload of it. See table-status.ts.
 */
import type { TopicPartition } from '@naru/model'
import type { ConfigKeys, ConfigOf } from './config.ts'
import type { ConnectorBase, TaskContext } from './connector.ts'
import type { DataError } from './errors.ts'
import type { SinkRecord } from './record.ts'
import type { TableFailure, TableRevision } from './table-status.ts'
import type { SinkTables } from './tables.ts'

/** A position in a partition that a sink consumes. */
export interface PartitionOffset extends TopicPartition {
  /** The offset of the next record to consume. */
  readonly offset: bigint
}

/** A position that a task has stored in its target system. */
export interface StoredOffset extends PartitionOffset {
  /** The result of `checkOffset` that was stored with it, if any. */
  readonly history?: number | undefined
}

/** The worker never overlaps calls. Partitions are named by their original topic. */
export interface SinkTask {
  /** Partitions were assigned. Returned offsets override the committed ones. */
  open?(partitions: readonly TopicPartition[]): Promise<readonly PartitionOffset[]>
  /**
   * Receives records in partition order, or none about once a second while the topics are idle.
   * Unless the task has `preCommit`, the records must be durable when this resolves.
   */
  put(records: readonly SinkRecord[]): Promise<void>
  /** For a task that buffers: returns those of the `consumed` positions that may be committed. */
  preCommit?(consumed: readonly PartitionOffset[]): Promise<readonly PartitionOffset[]>
  /** Partitions were revoked or lost. Discard what is buffered for them. */
  close?(partitions: readonly TopicPartition[]): Promise<void>
  /**
   * Returns the version of the source table in a record, or undefined if the record has none. The
   * worker uses it to skip ahead to a reload. Define it only if the task also applies deletions and
   * truncations, so that a reload makes all earlier records unnecessary.
   */
  readonly revisionOf?: ((record: SinkRecord) => TableRevision | undefined) | undefined
  /**
   * After each `open`, receives each topic's last row before the new partitions' offsets, for a
   * task that compares a record with earlier ones. The row must not be written. A `ConnectError`
   * is ignored unless it is retriable.
   */
  readonly recall?: ((record: SinkRecord) => void) | undefined
}

/** What the worker provides to a sink task. */
export interface SinkTaskContext<Keys> extends TaskContext<Keys> {
  /**
   * Skips a record, and sends it to the dead-letter topic if there is one (KIP-610).
   * @throws `error`, with the record's position, unless `errors.tolerance` is `all`.
   */
  reportError(record: SinkRecord, error: DataError): Promise<void>
  /**
   * Counts and logs a record that the config tells the task not to write, such as an ignored
   * tombstone. Never fails the task, and sends no dead letter.
   * @param reason A fixed phrase without the record's contents, by which the log groups records.
   */
  reportDropped(record: SinkRecord, reason: string): void
  /**
   * Stops one partition instead of the task, which must ignore the partition's remaining records in
   * the current `put`. The worker commits no offset beyond `failure.offset`, and later delivers the
   * records again from there, or from the start of a reload. Undefined outside of a cluster of
   * workers, where no status would show the table: the task must then throw the error.
   */
  readonly setAside?: ((failure: TableFailure) => void) | undefined
  /**
   * Call it before a copy gets its first record of a source table. If the sink has already passed
   * records that the copy needs, as after the copy was dropped, the copy would be partial.
   * @param isNeeded Whether the copy needs an earlier record of the same topic.
   * @throws ConnectError in that case. If the task passes that error to `setAside`, the worker
   * requests a reload.
   */
  readonly checkNewCopy?:
    | ((record: SinkRecord, isNeeded: (earlier: SinkRecord) => boolean) => Promise<void>)
    | undefined
  /**
   * Returns the tables that the cluster's sources have found dropped, each with its last version.
   * All their records are in the topics. Undefined outside of a cluster of workers.
   */
  readonly droppedTables?: (() => Promise<readonly TableRevision[]>) | undefined
  /**
   * Writes what the target system responded to a record to `reporter.result.topic.name`, and
   * resolves when that is durable. Undefined unless the connector has `reportsResults` and the
   * topic is enabled.
   */
  readonly reportResult?: ((record: SinkRecord, response: string) => Promise<void>) | undefined
  /**
   * Asks the cluster for the current id of a topic (KIP-516), or undefined if it does not exist.
   * A task that stores offsets needs it, because a recreated topic starts again at offset 0.
   */
  topicId(topic: string): Promise<string | undefined>
  /**
   * Whether the connector's transforms give this name to a topic that it consumes, or leave it.
   * False for a name that they take from a record's contents.
   */
  receivesTopic?(topic: string): Promise<boolean>
  /** Asks the cluster for the number of a topic's partitions, or 0 if it does not exist. */
  partitionCount(topic: string): Promise<number>
  /**
   * Runs `action`, between other calls of the task, once all tasks of the connector have stored
   * every record that the topic has now. Where the context has `setAside`, a `ConnectError` that is
   * not retriable sets the topic's tables aside until another attempt succeeds, and a
   * `BlockedError` makes them wait. Any other error is treated like one of `put`.
   * @param record The position of a record in the current `put`, or one that `open` returns. The
   * worker commits no offset beyond it until the action has succeeded, so a task that takes over
   * receives that record again.
   * @param id Identifies the action within the topic. Another call only replaces `record`.
   */
  afterBacklog(record: PartitionOffset, id: string, action: () => Promise<void>): void
  /**
   * Checks a stored offset before the task relies on it, and resolves with the history to store
   * with later ones. Each restore of the cluster starts a history, in which new records take the
   * offsets of the lost ones. For a partition without a stored offset, pass 0.
   * @throws ConnectError if a restore has lost records before the offset.
   */
  checkOffset(stored: StoredOffset): Promise<number>
}

/** A connector that writes records to another system. Created by `defineSink`. */
export interface SinkConnector<Keys extends ConfigKeys = ConfigKeys> extends ConnectorBase<Keys> {
  readonly type: 'sink'
  /**
   * Adds the `reporter.*` keys, whose topics receive what the task passes to `reportResult` and
   * `reportError`. Default: false.
   */
  readonly reportsResults?: boolean
  /**
   * Whether `open` returns offsets that the task keeps in its target system. Before the worker
   * alters or resets the connector's offsets, it then opens the partitions in a task that gets no
   * records, and refuses a change that those offsets would override. Default: false.
   */
  readonly storesOffsets?: boolean
  /**
   * Whether the target is the copy of a table. Such a sink also needs the records that were deleted
   * before it was created. Where missing records would fail another sink, the worker first requests
   * a reload, or sets only the table aside.
   */
  requiresAllRecords?(config: ConfigOf<Keys>): boolean
  /**
   * Starts one task. A `RetriableError`, from here or from a method of the task, restarts the task
   * from its committed offsets; any other error fails it.
   */
  start(context: SinkTaskContext<Keys>): Promise<SinkTask>
  /** Connects for `naru connect verify`, beside the tasks and on any worker. It must not write. */
  openTables?(context: TaskContext<Keys>): Promise<SinkTables>
}

/**
 * Returns a sink connector, and infers the types of its config values from `keys`.
 *
 * @example
 * ```ts
 * import { defineSink } from '@naru/connect-api'
 *
 * export const printer = defineSink({
 *   name: 'Printer',
 *   keys: { prefix: { type: 'string', default: '>', documentation: 'Precedes each value.' } },
 *   start: async ({ config }) => ({
 *     async put(records) {
 *       for (const { value } of records) console.log(config.prefix, value.value)
 *     },
 *   }),
 * })
 * ```
 */
export function defineSink<const Keys extends ConfigKeys>(
  connector: Omit<SinkConnector<Keys>, 'type'>,
): SinkConnector<Keys> {
  return { ...connector, type: 'sink' }
}
