/** What `CREATE` checks and derives, with a column list as well as with a query. */
import type { Catalog } from '../catalog/catalog.ts'
import {
  type Column,
  determinesTime,
  type Format,
  formatColumns,
  keyColumns,
  type Source,
  type TimestampColumn,
} from '../catalog/source.ts'
import { didYouMean, locate, SqlError } from '../errors.ts'
import { checkPayload } from '../formats/capabilities.ts'
import { payloadsOf } from '../formats/row-serde.ts'
import { avroNamespace } from '../formats/schemas.ts'
import { compileTimestampParser } from '../functions/time-patterns.ts'
import type { CreateClause, Name } from '../parser/ast.ts'
import { formatName, formatType, type SqlType, sameType } from '../types/sql-type.ts'
import { widensTo, withBigints } from '../types/widening.ts'
import type { NewTopic, StatementPlan, TopicInfo } from './plan.ts'
import type { WithClause } from './with-clause.ts'

export const titleOf = ({ kind, name }: Pick<Source, 'kind' | 'name'>) =>
  `${kind === 'STREAM' ? 'Stream' : 'Table'} ${formatName(name)}`

/** Returns the plan of a statement that has nothing to do. */
export function checkName(
  statement: CreateClause,
  { sources, views }: Catalog,
): StatementPlan | undefined {
  const {
    source: { name, at },
    orReplace,
    isReadOnly,
  } = statement
  const existing = sources.get(name)
  checkNameSyntax(statement.source)
  if (views.has(name)) throw new SqlError('ALREADY_EXISTS', `View ${name} already exists`, { at })
  if (existing !== undefined && statement.ifNotExists) {
    return { message: `${titleOf(existing)} already exists`, command: undefined }
  }
  if (orReplace && (isReadOnly || existing?.isReadOnly)) {
    throw new SqlError('READ_ONLY', 'A source stream or source table cannot be replaced', { at })
  }
  if (existing === undefined || orReplace) return undefined
  const hint = 'Drop it first, or use CREATE OR REPLACE.'
  throw new SqlError('ALREADY_EXISTS', `${titleOf(existing)} already exists`, { at, hint })
}

export function checkNameSyntax({ name, at }: Name): void {
  if (!/^[\w.-]{1,200}$/.test(name)) {
    const message = `A name must be 1 to 200 letters, digits, '.', '_' or '-', got ${formatName(name)}`
    throw new SqlError('INVALID_VALUE', message, { at })
  }
}

/** Data and running queries must stay valid, so value columns can only widen or be appended. */
export function checkReplacement(existing: Source, source: Source): void {
  const unwidened = (column: Column, index: number): Column => {
    const { type } = existing.columns[index] as Column
    return canWiden(existing, { ...column, type }, column.type) ? { ...column, type } : column
  }
  const aspects: Record<string, (source: Source) => unknown> = {
    kind: ({ kind }) => kind,
    topic: ({ topic }) => topic,
    'key format': ({ keyFormat }) => keyFormat,
    'value format': ({ valueFormat: { schemaId: _, ...format } }) => format,
    window: ({ window }) => window,
    'timestamp column': ({ timestamp }) => timestamp && Object.values(timestamp).join(' ').trim(),
    'key columns': (each) => formatColumns(keyColumns(each)),
    'existing columns': ({ columns }) =>
      formatColumns(columns.slice(0, existing.columns.length).map(unwidened)),
  }
  for (const [aspect, read] of Object.entries(aspects)) {
    const [before, after] = [existing, source].map((each) => JSON.stringify(read(each)) ?? 'none')
    if (before === after) continue
    const message = `${titleOf(existing)} cannot change its ${aspect} from ${before} to ${after}`
    throw new SqlError('INCOMPATIBLE_UPGRADE', message, { hint: 'Drop it, and create it again.' })
  }
}

/** Whether the records in the topic can still be read if `column` gets the type `to`. */
function canWiden(source: Source, column: Column, to: SqlType): boolean {
  const { valueFormat } = source
  if (column.role !== 'value' || determinesTime(source, column.name)) return false
  if (valueFormat.name === 'KAFKA') return false
  const keepsEncoding = sameType(withBigints(column.type), withBigints(to))
  return widensTo(column.type, to) && (keepsEncoding || valueFormat.name !== 'PROTOBUF_NOSR')
}

export function checkFormats(source: Source): void {
  for (const payload of payloadsOf(source)) checkPayload(payload)
}

/** Names an Avro key record after the source: `PAGE_VIEWS` has `PageViewsKey`. */
export function withKeySchemaName(format: Format, sourceName: string): Format {
  if (format.name !== 'AVRO' || format.schemaName !== undefined) return format
  const words = sourceName.toLowerCase().match(/[a-z0-9]+/g) ?? []
  const name = words.map((word) => word.charAt(0).toUpperCase() + word.slice(1)).join('')
  return { ...format, schemaName: `${avroNamespace}.${name.replace(/^(?=\d)/, '_')}Key` }
}

export function timestampOf(
  clause: WithClause,
  columns: readonly Column[],
  watermark?: Name,
): TimestampColumn | undefined {
  const [written, format] = [clause.text('TIMESTAMP'), clause.text('TIMESTAMP_FORMAT')]
  const name =
    written === undefined
      ? watermark?.name
      : (/^`(.*)`$/.exec(written)?.[1] ?? written.toUpperCase())
  if (watermark !== undefined && name !== watermark.name)
    throw clause.error(
      'TIMESTAMP',
      `must be ${watermark.name}, which has the WATERMARK, got ${name}`,
    )
  // Without a TIMESTAMP column, ROWTIME is the timestamp of the record.
  if (name === undefined || (name === 'ROWTIME' && written === undefined)) {
    if (format === undefined) return undefined
    throw clause.error('TIMESTAMP_FORMAT', 'requires TIMESTAMP')
  }
  const at = watermark?.at ?? clause.at('TIMESTAMP')
  const column = columns.find((candidate) => candidate.name === name)
  if (column === undefined) {
    const hint = didYouMean(
      name,
      columns.map((candidate) => formatName(candidate.name)),
    )
    throw new SqlError(
      'UNKNOWN_COLUMN',
      `The timestamp column ${formatName(name)} does not exist`,
      { at, hint },
    )
  }
  if (column.role === 'proctime') {
    const message = `The timestamp column ${formatName(name)} must be in the record, got PROCTIME()`
    throw new SqlError('INVALID_TIMESTAMP_COLUMN', message, { at })
  }
  if (column.role === 'computed' && format !== undefined)
    throw clause.error('TIMESTAMP_FORMAT', 'does not apply to a computed column')
  const kinds = format === undefined ? ['BIGINT', 'TIMESTAMP'] : ['STRING']
  if (!kinds.includes(column.type.kind)) {
    const message = `The timestamp column ${formatName(name)} must be ${kinds.join(' or ')}, got ${formatType(column.type)}`
    const hint = 'TIMESTAMP_FORMAT is required for a STRING column, and not allowed for others.'
    throw new SqlError('INVALID_TIMESTAMP_COLUMN', message, { at, hint })
  }
  const formatAt = clause.at('TIMESTAMP_FORMAT')
  if (format !== undefined && formatAt) locate(formatAt, () => compileTimestampParser(format))
  return { column: name, format }
}

export function checkTopicName(clause: WithClause, topic: string): string {
  if (/^(?!\.\.?$)[\w.-]{1,249}$/.test(topic)) return topic
  throw clause.error(
    'KAFKA_TOPIC',
    `must be 1 to 249 letters, digits, '.', '_' or '-', got '${topic}'`,
  )
}

/** @param defaults Those of the query's source, for `CREATE ... AS SELECT`. */
export function topicToCreate(
  source: Source,
  clause: WithClause,
  existing: TopicInfo | undefined,
  defaults?: TopicInfo & { readonly retentionMs?: number | undefined },
): NewTopic | undefined {
  const { topic: name, kind, window } = source
  const wanted = {
    partitions: clause.integer('PARTITIONS', 1),
    replicas: clause.integer('REPLICAS', 1, 32767),
  }
  const retentionMs =
    clause.integer('RETENTION_MS', -1, Number.MAX_SAFE_INTEGER) ?? defaults?.retentionMs
  const policy = kind === 'STREAM' ? 'delete' : window === undefined ? 'compact' : 'compact,delete'
  if (policy === 'compact' && retentionMs !== undefined) {
    throw clause.error('RETENTION_MS', 'does not apply to a table without windows')
  }
  if (existing !== undefined) {
    for (const aspect of ['partitions', 'replicas'] as const) {
      if ((wanted[aspect] ?? existing[aspect]) === existing[aspect]) continue
      const message = `Topic ${name} exists with ${existing[aspect]} ${aspect}, not ${wanted[aspect]}`
      throw new SqlError('TOPIC_MISMATCH', message, { at: clause.at(aspect.toUpperCase()) })
    }
    return undefined
  }
  const partitions = wanted.partitions ?? defaults?.partitions
  if (partitions === undefined) {
    const details = { at: clause.at('KAFKA_TOPIC'), hint: 'Set PARTITIONS to create it.' }
    throw new SqlError('UNKNOWN_TOPIC', `Topic ${name} does not exist`, details)
  }
  const retention = retentionMs === undefined ? {} : { 'retention.ms': String(retentionMs) }
  const replicas = wanted.replicas ?? defaults?.replicas
  return { name, partitions, replicas, configs: { 'cleanup.policy': policy, ...retention } }
}

/**
 * Returns a query id, such as `CSAS_ORDERS_3`. The id is part of the names of the query's group and
 * internal topics.
 */
export function newQueryId(prefix: string, { queryCount }: Catalog): string {
  return `${prefix.toUpperCase().slice(0, 100)}_${queryCount}`
}
