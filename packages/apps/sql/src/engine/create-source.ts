/** `CREATE STREAM` and `CREATE TABLE` over a topic, and `ALTER`. */

import { checkComputedTime } from '../analyzer/computed-time.ts'
import { checkUnique, resolveType } from '../analyzer/type-syntax.ts'
import {
  type Catalog,
  definingQuery,
  findSource,
  type PersistentQuery,
} from '../catalog/catalog.ts'
import { currentDecisions, currentStateVersion } from '../catalog/decisions.ts'
import {
  type Column,
  checkColumnCount,
  checkColumnTypes,
  type Format,
  isSystemColumn,
  keyColumns,
  type Source,
  valueColumns,
} from '../catalog/source.ts'
import { didYouMean, type Span, SqlError } from '../errors.ts'
import { compile } from '../expressions/compile.ts'
import { usesRegistry } from '../formats/capabilities.ts'
import type {
  ColumnDefinition,
  ComputedColumnDefinition,
  Name,
  SourceKind,
  StatementOf,
} from '../parser/ast.ts'
import { formatExpression } from '../parser/expressions.ts'
import { slotsOf } from '../plan/filters.ts'
import { semanticsOf } from '../semantics.ts'
import {
  arrayOf,
  BYTES,
  formatName,
  formatType,
  STRING,
  sameType,
  structOf,
  TIMESTAMP,
} from '../types/sql-type.ts'
import type { Environment, StatementPlan } from './plan.ts'
import { inferColumns, schemasToRegister, withSchemaIds, withTimeUnit } from './registry-schemas.ts'
import * as rules from './source-rules.ts'
import { checkWholeTables } from './start-checks.ts'
import {
  formatOf,
  sourceProperties,
  WithClause,
  windowOf,
  withExactNulls,
  withWrapping,
} from './with-clause.ts'

const headersType = arrayOf(
  structOf([
    { name: 'KEY', type: STRING },
    { name: 'VALUE', type: BYTES },
  ]),
)

export async function planCreateSource(
  statement: StatementOf<'createSource'>,
  catalog: Catalog,
  environment: Environment,
): Promise<StatementPlan> {
  const {
    sourceKind: kind,
    source: { name, at },
    isReadOnly,
    text,
  } = statement
  const { properties } = environment
  const clause = new WithClause(statement.properties, sourceProperties)
  const keyFormat = formatOf(clause, 'KEY', properties)
  const valueFormat = formatOf(clause, 'VALUE', properties)
  const window = windowOf(clause)
  const topic = clause.text('KAFKA_TOPIC')
  if (topic === undefined) throw clause.error('KAFKA_TOPIC', 'is required in the WITH clause')
  rules.checkTopicName(clause, topic)
  const skipped = rules.checkName(statement, catalog)
  if (skipped !== undefined) return skipped

  const declared = statement.columns.flatMap((it) =>
    'type' in it ? columnOf(it, kind, catalog) : [],
  )
  const inferred = async (role: 'key' | 'value', format: Format): Promise<Column[]> => {
    if (declared.some((column) => column.role === role)) {
      if (format.schemaId === undefined) return []
      throw clause.error(
        `${role.toUpperCase()}_SCHEMA_ID`,
        `cannot be combined with ${role} columns`,
      )
    }
    if (!usesRegistry(format)) return []
    const fields = await inferColumns(format, role === 'key', topic, at, environment)
    return fields.map((field) => ({ ...field, role }))
  }
  const [keys, values] = [await inferred('key', keyFormat), await inferred('value', valueFormat)]
  const stored = [...keys, ...declared, ...values]
  const written = statement.columns.map((it) =>
    'type' in it ? columnOf(it, kind, catalog) : computedColumnOf(it, kind, stored, environment),
  )
  const columns = [...keys, ...written, ...values]
  checkColumns(columns, statement.columns, at)
  const existing = catalog.sources.get(name)
  const definition: Source = {
    name,
    kind,
    columns,
    topic,
    keyFormat: rules.withKeySchemaName(keyFormat, name),
    valueFormat: withWrapping(valueFormat, valueColumns({ columns }).length, clause, properties),
    window,
    timestamp: rules.timestampOf(clause, columns, statement.watermark),
    watermarkLagMs: statement.watermark?.lagMs,
    isReadOnly,
    isSink: statement.isSink || undefined,
    derivedFrom: [],
    statement: text,
  }
  checkComputedColumns(definition, statement.columns)
  checkKey(definition, at)
  rules.checkFormats(definition)
  const source = await withTimeUnit(
    await withSchemaIds(withExactNulls(definition, existing, properties), existing, environment),
    statement.columns.every((column) => column.name !== statement.watermark?.name),
    environment,
  )
  if (existing !== undefined) rules.checkReplacement(checkNotDerived(existing, catalog), source)
  const isQueryable = isReadOnly && kind === 'TABLE'
  const query = isQueryable ? await sourceTableQuery(source, catalog, environment) : undefined
  return {
    message: `${kind === 'STREAM' ? 'Stream' : 'Table'} created`,
    command: { sources: [[name, source]], queries: query ? [[query.id, query]] : [] },
    queryId: query?.id,
    createTopic: rules.topicToCreate(source, clause, await environment.describeTopic(topic)),
    registerSchemas: await schemasToRegister(source, false, environment),
    reads: [topic],
  }
}

async function sourceTableQuery(
  table: Source,
  catalog: Catalog,
  environment: Environment,
): Promise<PersistentQuery> {
  if (table.window !== undefined)
    throw new SqlError('INVALID_WINDOW', 'A source table cannot be windowed')
  if (await environment.describeTopic(table.topic)) await checkWholeTables([table], environment)
  const id = rules.newQueryId(`CST_${table.name}`, catalog)
  return {
    id,
    statement: table.statement,
    properties: environment.properties,
    sources: [table],
    types: [],
    stateVersion: currentStateVersion,
    decisions: currentDecisions,
    isDefining: true,
    isPaused: false,
  }
}

function columnOf(definition: ColumnDefinition, kind: SourceKind, catalog: Catalog): Column {
  const { name, constraint, at } = definition
  const type = resolveType(definition.type, catalog.types)
  if (constraint === undefined) return { name, type, role: 'value' }
  if (constraint === 'KEY' || constraint === 'PRIMARY KEY') {
    const expected = kind === 'STREAM' ? 'KEY' : 'PRIMARY KEY'
    if (constraint === expected) return { name, type, role: 'key' }
    const message = `The key of a ${kind.toLowerCase()} is declared with ${expected}, got ${constraint}`
    throw new SqlError('INVALID_KEY', message, { at })
  }
  const header = constraint === 'HEADERS' ? undefined : constraint.header
  const expected = header === undefined ? headersType : BYTES
  if (sameType(type, expected)) return { name, type, role: 'header', header }
  const message = `The header column ${name} must be ${formatType(expected)}, got ${formatType(type)}`
  throw new SqlError('INVALID_HEADER_COLUMN', message, { at: definition.type.at })
}

/** @param stored The columns of the record. */
function computedColumnOf(
  { name, expression, at }: ComputedColumnDefinition,
  kind: SourceKind,
  stored: readonly Column[],
  { properties }: Environment,
): Column {
  const text = formatExpression(expression)
  if (text === 'PROCTIME()') {
    if (kind === 'STREAM') return { name, type: TIMESTAMP, role: 'proctime' }
    const hint = 'A join as of PROCTIME() needs the column only on its stream.'
    throw new SqlError('WRONG_SOURCE_KIND', 'A table cannot have a PROCTIME() column', { at, hint })
  }
  const semantics = semanticsOf(properties)
  const typed = checkComputedTime(expression, stored, semantics)
  // Some functions check their constant arguments only when they are compiled.
  compile(typed, { properties, now: () => 0, onError() {} })
  const positions = slotsOf(typed)
  const inputs = stored.filter((_, index) => positions.includes(index)).map((it) => it.name)
  return { name, type: typed.type, role: 'computed', computation: { text, inputs, semantics } }
}

function checkComputedColumns({ columns, timestamp }: Source, written: readonly Name[]): void {
  const other = columns.find(({ name, role }) => role === 'computed' && name !== timestamp?.column)
  if (other === undefined) return
  const message = `A computed column must be PROCTIME() or the event time, got ${formatName(other.name)}`
  throw new SqlError('INVALID_TIMESTAMP_COLUMN', message, {
    at: written.find(({ name }) => name === other.name)?.at,
    hint: 'Declare a WATERMARK for it, or select the expression in a query or a view.',
  })
}

function checkColumns(columns: readonly Column[], written: readonly Name[], at: Span): void {
  checkColumnCount(columns.length, at)
  checkColumnTypes(
    columns.map(({ type }) => type),
    at,
  )
  const positions = new Map(written.map((column) => [column.name, column.at]))
  const names = columns.map(({ name }) => ({ name, at: positions.get(name) ?? at }))
  checkUnique('column', names)
  const reserved = names.find(({ name }) => isSystemColumn(name))
  if (reserved !== undefined) {
    throw new SqlError('RESERVED_NAME', `${reserved.name} is the name of a system column`, {
      at: reserved.at,
    })
  }
  const headers = columns.filter(({ role }) => role === 'header').map(({ header }) => header)
  if (
    new Set(headers).size < headers.length ||
    (headers.length > 1 && headers.includes(undefined))
  ) {
    const hint = "Use one HEADERS column, or one HEADER('key') column per key."
    throw new SqlError('INVALID_HEADER_COLUMN', 'A header can be in only one column', { at, hint })
  }
  if (columns.length === 0) {
    const hint = 'List them, or use AVRO, PROTOBUF or JSON_SR to infer them from the registry.'
    throw new SqlError('NO_VALUE_COLUMNS', 'A stream or table requires columns', { at, hint })
  }
}

function checkKey(source: Source, at: Span): void {
  if (keyColumns(source).length > 0 || (source.kind === 'STREAM' && !source.window)) return
  const message =
    source.kind === 'TABLE'
      ? 'A table requires a PRIMARY KEY column'
      : 'A windowed stream requires a KEY column'
  throw new SqlError('INVALID_KEY', message, {
    at,
    hint:
      source.kind === 'TABLE'
        ? 'A table has the latest row of each key. For events that are only appended, write CREATE STREAM.'
        : 'The value columns can still be inferred.',
  })
}

function checkNotDerived(source: Source, catalog: Catalog): Source {
  if (definingQuery(catalog, source.name) === undefined) return source
  const hint = 'Change its query with CREATE OR REPLACE ... AS SELECT.'
  throw new SqlError('INCOMPATIBLE_UPGRADE', `${rules.titleOf(source)} is defined by a query`, {
    hint,
  })
}

export function findOfKind(
  catalog: Catalog,
  { source: name, sourceKind }: StatementOf<'alterSource' | 'dropSource'>,
): Source {
  const source = findSource(catalog, name)
  if (source.kind === sourceKind) return source
  const message = `${source.name} is a ${source.kind.toLowerCase()}, not a ${sourceKind.toLowerCase()}`
  throw new SqlError('WRONG_SOURCE_KIND', message, { at: name.at })
}

export async function planAlterSource(
  statement: StatementOf<'alterSource'>,
  catalog: Catalog,
  environment: Environment,
): Promise<StatementPlan> {
  const { at } = statement.source
  const existing = findOfKind(catalog, statement)
  if (existing.isReadOnly)
    throw new SqlError('READ_ONLY', `${rules.titleOf(existing)} is read-only`, { at })
  checkNotDerived(existing, catalog)
  const additions = statement.columns.filter(({ action }) => action === 'ADD')
  if (existing.valueFormat.wrapsSingles === false && additions.length > 0) {
    throw new SqlError(
      'INCOMPATIBLE_UPGRADE',
      `The values of ${existing.name} are one unwrapped column`,
      { at },
    )
  }
  const columns = [...existing.columns]
  for (const definition of statement.columns) {
    const column = columnOf(definition, existing.kind, catalog)
    const index = columns.findIndex(({ name }) => name === column.name)
    if (definition.action === 'ADD') columns.push(column)
    else if (columns[index]?.role === 'computed')
      throw new SqlError(
        'INCOMPATIBLE_UPGRADE',
        `The type of ${formatName(column.name)} follows from its expression`,
        { at: definition.at },
      )
    else if (index >= 0) columns[index] = { ...(columns[index] as Column), type: column.type }
    else {
      const hint = didYouMean(
        column.name,
        columns.map(({ name }) => formatName(name)),
      )
      const message = `Column ${formatName(column.name)} does not exist`
      throw new SqlError('UNKNOWN_COLUMN', message, { at: definition.at, hint })
    }
  }
  checkColumns(columns, additions, at)
  rules.checkFormats({ ...existing, columns })
  const source = await withSchemaIds({ ...existing, columns }, existing, environment)
  rules.checkReplacement(existing, source)
  return {
    message: `${rules.titleOf(source)} altered`,
    command: { sources: [[source.name, source]] },
  }
}
