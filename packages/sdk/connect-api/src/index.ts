/**
 * The interfaces that the plugins of Naru Connect implement.
 *
 * A connector package exports `connectors`, an array of {@link defineSource} and {@link defineSink}
 * results. The class of an error decides whether a task fails, restarts or skips a record.
 * A package can also export `transforms`, `predicates` and `converters`: see
 * {@link defineTransform}, {@link definePredicate} and {@link defineConverter}.
 *
 * @example
 * ```ts
 * import { defineSink } from '@naru/connect-api'
 *
 * const printer = defineSink({
 *   name: 'Printer',
 *   keys: {},
 *   start: async () => ({ put: async (records) => console.log(records.length) }),
 * })
 * export const connectors = [printer]
 * ```
 *
 * @packageDocumentation
 */

export { abortable, type RetryOptions, retry } from '@naru/async'
export { type BackoffPolicy, type Clock, type Logger, sleep } from '@naru/base'
export type { TopicPartition } from '@naru/model'
export type { ConfigKeys, ConfigOf, ConfigProblem, ConnectorKey, RawConfig } from './config.ts'
export { ignoredKeys } from './config.ts'
export type { ConnectorBase, TaskContext } from './connector.ts'
export { BlockedError, ConnectError, DataError, OptionError, RetriableError } from './errors.ts'
export type { SourceOffset, SourcePosition } from './offsets.ts'
export type {
  ConverterContext,
  ConverterPlugin,
  PluginDefinition,
  Predicate,
  PredicatePlugin,
  Transform,
  TransformContext,
  TransformPlugin,
} from './plugins.ts'
export { defineConverter, definePredicate, defineTransform } from './plugins.ts'
export type { ConnectHeader, ConnectRecord, SinkRecord } from './record.ts'
export { type RetryContext, retryInTask, type TaskRetryOptions } from './retries.ts'
export type {
  PartitionOffset,
  SinkConnector,
  SinkTask,
  SinkTaskContext,
  StoredOffset,
} from './sink.ts'
export { defineSink } from './sink.ts'
export type {
  SourceBatch,
  SourceConnector,
  SourceTaskContext,
  TopicRecord,
} from './source.ts'
export { defineSource } from './source.ts'
export type {
  SourceTableState,
  TableFailure,
  TableProblem,
  TableRevision,
  TableStatus,
} from './table-status.ts'
export type {
  ResendRequest,
  RowKey,
  SinkRow,
  SinkTable,
  SinkTables,
  SourceRow,
  SourceTable,
  SourceTables,
  UncapturedTable,
} from './tables.ts'
