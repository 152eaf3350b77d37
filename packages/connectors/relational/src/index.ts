export { captureChanges } from './capture/capture-changes.ts'
export {
  type CaptureConfig,
  captureKeys,
  isExactlyOnceMode,
  isSignalTable,
  listKey,
  takesSnapshots,
  validateFilters,
} from './capture/capture-config.ts'
export { CapturedTable, type Column, type Row } from './capture/captured-table.ts'
export type { ChangeLog, ChangeSource, LogState } from './capture/change-source.ts'
export { reportCapturedColumns } from './capture/column-guard.ts'
export {
  binaryType,
  bitsType,
  type ColumnType,
  decimalType,
  enumType,
  namedString,
  pointSchema,
  primitiveTypes,
  zonedTimestampType,
} from './capture/column-types.ts'
export {
  type EventSource,
  heartbeat,
  sourceFields,
  sourceSchema,
  transactionSchema,
} from './capture/envelope.ts'
export {
  anchored,
  type FilteredTable,
  literalNames,
  nameFilter,
  reportUnmatchedFilters,
} from './capture/filters.ts'
export { type InitialValue, initialValueOf, unknownValue } from './capture/initial-value.ts'
export { keyOverride } from './capture/key-columns.ts'
export { LogCursor } from './capture/log-cursor.ts'
export { adjustName, changeTopic } from './capture/names.ts'
export { isOutbox, outboxOrder } from './capture/outboxes.ts'
export { type QueueContext, ReceiveQueue } from './capture/receive-queue.ts'
export { isAbsent, isRepeat } from './capture/reread.ts'
export { overrideOf, reportUnusedOverrides, widenRows } from './capture/select-overrides.ts'
export type { Snapshot, SnapshotTable } from './capture/snapshot-events.ts'
export { type LockHolder, LockMonitor } from './capture/snapshot-locks.ts'
export { tablesIn } from './capture/stored-tables.ts'
export {
  isPermanent,
  requireBaseline,
  revisionOf,
  withoutAdvice,
  withVersionOf,
} from './capture/table-revision.ts'
export type { TableChange, TableShape } from './capture/table-state.ts'
export { inTopicOrder, TableTopics } from './capture/table-topics.ts'
export {
  lacksRows,
  noVersions,
  sourceNameOf,
  type TableVersion,
  tableVersionHeader,
  tableVersionOf,
  type Versions,
} from './capture/table-version.ts'
export { parseState, type TableUpdate, type TableVersions } from './capture/table-versions.ts'
export {
  dateType,
  parseTime,
  timestampType,
  timeType,
} from './capture/temporal-types.ts'
export type { TransactionMetadata } from './capture/transaction-metadata.ts'
export {
  isPlaceholder,
  mayHavePlaceholders,
  unavailableFields,
  unavailableValue,
} from './capture/unavailable.ts'
export {
  advanceCopy,
  type CopyVersions,
  endingLoad,
  isObsolete,
  type Rows,
  withLoadVersions,
} from './copy/protocol.ts'
export type * from './incremental/chunk-session.ts'
export {
  checkedInt64,
  exactDoubleType,
  int8Type,
  jdbcDateType,
  jdbcDecimalType,
  jdbcNumericType,
  jdbcTimestampType,
  jdbcTimeType,
} from './polling/jdbc-types.ts'
export { pollTables } from './polling/poll-tables.ts'
export type * from './polling/polled-database.ts'
export {
  jdbcSourceClass,
  type PollingConfig,
  type PollingContext,
  pollingKeys,
  validatePolling,
  waitsForTransactions,
} from './polling/polling-config.ts'
export { type Blocker, type LockMonitoring, LockTimeout, namingBlockers } from './sink/blockers.ts'
export { type ColumnLimits, integerLimits } from './sink/column-limits.ts'
export { sourceLockOf } from './sink/copy-checks.ts'
export { type JdbcUrl, parseJdbcUrl } from './sink/jdbc-url.ts'
export {
  jdbcSinkClasses,
  policyOf,
  type SinkConfig,
  sinkKeys,
  validateSink,
} from './sink/sink-config.ts'
export {
  type SinkColumn,
  type SinkDatabase,
  type TableName,
  typeClause,
} from './sink/sink-database.ts'
export type { SqlType, SqlValue } from './sink/sql-values.ts'
export { isSinkTable } from './sink/table-name.ts'
export { TableSink } from './sink/table-sink.ts'
export { keyTextOf, type Storage } from './verify/canonical.ts'
export { type CopyColumn, type CopyDatabase, sinkCopies } from './verify/sink-copies.ts'
export { CapturedTables, readerContext } from './verify/source-tables.ts'
