/** The records of Debezium's schema change topic, which is named after `topic.prefix`. */
import type { ConnectRecord } from '@naru/connect-api'
import type { DataSchema, Value } from '@naru/data'
import type { EventSource } from '@naru/relational'
import type { Catalog, Description } from './catalog.ts'
import { type ColumnDefinition, labelsOf, parseColumnType } from './column-definition.ts'
import { eventSourceSchemas } from './event-source.ts'
import type { SourceContext } from './source-config.ts'
import type { Definition, TableChange, TableName } from './statement.ts'

type Context = Pick<SourceContext, 'config' | 'clock'>

function struct(name: string, fields: Readonly<Record<string, DataSchema>>): DataSchema {
  return {
    type: 'struct',
    name: `io.debezium.connector.${name}`,
    version: 1,
    fields: Object.entries(fields).map(([field, schema]) => ({ name: field, schema })),
  }
}

const string = { type: 'string' } as const
const int32 = { type: 'int32' } as const
const boolean = { type: 'boolean' } as const
const optional = (schema: DataSchema): DataSchema => ({ ...schema, optional: true })
const arrayOf = (items: DataSchema): DataSchema => ({ type: 'array', items })

const columnSchema = struct('schema.Column', {
  name: string,
  jdbcType: int32,
  nativeType: optional(int32),
  typeName: string,
  typeExpression: optional(string),
  charsetName: optional(string),
  length: optional(int32),
  scale: optional(int32),
  position: int32,
  optional: optional(boolean),
  autoIncremented: optional(boolean),
  generated: optional(boolean),
  comment: optional(string),
  defaultValueExpression: optional(string),
  enumValues: optional(arrayOf(string)),
})

const tableSchema = struct('schema.Table', {
  defaultCharsetName: optional(string),
  primaryKeyColumnNames: optional(arrayOf(string)),
  columns: arrayOf(columnSchema),
  comment: optional(string),
})

const keySchema = struct('mysql.SchemaChangeKey', { databaseName: string })

const valueSchema = struct('mysql.SchemaChangeValue', {
  source: eventSourceSchemas.mysql,
  ts_ms: { type: 'int64' },
  databaseName: optional(string),
  schemaName: optional(string),
  ddl: optional(string),
  tableChanges: arrayOf(
    struct('schema.Change', { type: string, id: string, table: optional(tableSchema) }),
  ),
})

/** The constants of `java.sql.Types`. Any other type is OTHER. */
const jdbcTypes: readonly (readonly [RegExp, number])[] = [
  [/^(tiny|small)int$/, 5],
  [/^(int|mediumint|year)$/, 4],
  [/^bigint$/, -5],
  [/^float$/, 6],
  [/^double$/, 8],
  [/^decimal$/, 3],
  [/^bit$/, -7],
  [/^date$/, 91],
  [/^time$/, 92],
  [/^datetime$/, 93],
  [/^timestamp$/, 2014],
  [/^(char|enum|set)$/, 1],
  [/^varchar$|text$/, 12],
  [/^binary$/, -2],
  [/^varbinary$/, -3],
  [/blob$/, 2004],
]
const otherJdbcType = 1111

function columnOf(column: ColumnDefinition, index: number): Value {
  const { base, parameters, isUnsigned } = parseColumnType(column.type)
  const typeName = base.toUpperCase() + (isUnsigned ? ' UNSIGNED' : '')
  const hasLabels = base === 'enum' || base === 'set'
  const [length = null, scale = null] = (hasLabels ? null : parameters.match(/\d+/g)) ?? []
  const quoted = (label: string) => `'${label.replaceAll("'", "''")}'`
  return {
    name: column.name,
    jdbcType: jdbcTypes.find(([pattern]) => pattern.test(base))?.[1] ?? otherJdbcType,
    nativeType: null,
    typeName,
    typeExpression: typeName,
    charsetName: null,
    length: length === null ? null : Number(length),
    scale: scale === null ? null : Number(scale),
    position: index + 1,
    optional: column.optional,
    autoIncremented: null,
    generated: null,
    comment: null,
    defaultValueExpression: column.default ?? null,
    enumValues: hasLabels ? labelsOf(parameters).map(quoted) : null,
  }
}

/** A record for DDL that concerns one table, or with no `change` a database. */
export function schemaChange(
  { config, clock }: Context,
  source: EventSource,
  ddl: string,
  change?: TableChange,
  description?: Description,
): ConnectRecord {
  const databaseName = source['db'] as string
  const table = description && {
    defaultCharsetName: null,
    primaryKeyColumnNames: [...description.primaryKey],
    columns: description.columns.map(columnOf),
    comment: null,
  }
  const tableChanges: Value[] = []
  if (change !== undefined && change.type !== 'TRUNCATE') {
    const names = change.previous ? [change.previous, change.table] : [change.table]
    const id = names.map(({ db, name }) => `"${db}"."${name}"`).join()
    tableChanges.push({ type: change.type, id, table: table ?? null })
  }
  const ts_ms = BigInt(Math.floor(clock.now()))
  const value = { source, ts_ms, databaseName, schemaName: null, ddl, tableChanges }
  return {
    topic: config['topic.prefix'],
    // Consumers rely on the order of all DDL.
    partition: 0,
    key: { schema: keySchema, value: { databaseName } },
    value: { schema: valueSchema, value },
  }
}

interface Lookups {
  readonly catalog: Pick<Catalog, 'mayCapture' | 'isCaptured'>
  /** The table after the statement, if that is known. */
  describe(table: TableName): Promise<Description | undefined>
  sourceOf(table: TableName): EventSource
}

/** Returns a record for each captured table or database that a statement in the log concerns. */
export async function schemaChanges(
  context: Context,
  { sql, database, changes }: Definition,
  { catalog, describe, sourceOf }: Lookups,
): Promise<ConnectRecord[]> {
  if (database !== undefined && catalog.mayCapture(database.name)) {
    const source = { ...sourceOf({ db: database.name, name: '' }), table: null }
    return [schemaChange(context, source, sql)]
  }
  const records: ConnectRecord[] = []
  for (const change of changes) {
    const { type, table, previous = table } = change
    if (!catalog.isCaptured(table) && !catalog.isCaptured(previous)) continue
    const description = type === 'CREATE' || type === 'ALTER' ? await describe(table) : undefined
    records.push(schemaChange(context, sourceOf(table), sql, change, description))
  }
  return records
}
