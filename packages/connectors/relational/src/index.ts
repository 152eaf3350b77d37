export {
  type ChangeLog,
  type ChangeSource,
  captureChanges,
  type Snapshot,
} from './capture/capture-changes.ts'
export {
  type CaptureConfig,
  captureKeys,
  isExactlyOnceMode,
  listKey,
  validateFilters,
} from './capture/capture-config.ts'
export { CapturedTable, type Column, type Row } from './capture/captured-table.ts'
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
export { type EventSource, sourceFields, sourceSchema } from './capture/envelope.ts'
export { nameFilter } from './capture/filters.ts'
export type { LogCursor } from './capture/log-cursor.ts'
export { ReceiveQueue } from './capture/receive-queue.ts'
export type { SnapshotTable } from './capture/snapshot-events.ts'
export {
  dateType,
  parseTime,
  timestampType,
  timeType,
} from './capture/temporal-types.ts'
export { type JdbcUrl, parseJdbcUrl } from './sink/jdbc-url.ts'
export { jdbcSinkClasses, type SinkConfig, sinkKeys, validateSink } from './sink/sink-config.ts'
export type { SinkDatabase, TableName } from './sink/sink-database.ts'
export type { SqlType, SqlValue } from './sink/sql-values.ts'
export { TableSink } from './sink/table-sink.ts'
