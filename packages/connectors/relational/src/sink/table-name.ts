/** `table.name.format`, with the placeholders of Confluent's and Debezium's sinks. */
import { DataError, type SinkRecord } from '@naru/connect-api'
import type { Value } from '@naru/data'
import { getOwn } from '@naru/data/internal'
import { tableVersionOf } from '../capture/table-version.ts'

export const stateTableName = 'naru_table_versions'
export const loadTablePrefix = 'naru_load_'

/** Sources do not capture a sink's own tables, whose copies would overwrite those of the next. */
export function isSinkTable(name: string): boolean {
  return name === stateTableName || name.startsWith(loadTablePrefix)
}

const placeholder = /\$\{(?:topic|source\.(\w+))\}/g

export function isTableNameFormat(format: string): boolean {
  const rest = format.replace(placeholder, '_')
  return !rest.includes('${') && rest.split('.').length <= 2
}

/**
 * Returns `[SCHEMA.]TABLE`, or undefined for a tombstone that does not tell the name.
 * @throws DataError
 */
export function tableNameOf(format: string, record: SinkRecord): string | undefined {
  const { topic, value } = record
  let source = fieldOf(value.value, 'source')
  if (value.value === null && format.includes('${source.')) {
    // After compaction, the tombstone is all that remains of a delete.
    const [schema, table, ...rest] = tableVersionOf(record.headers)?.table.split('.') ?? []
    const isUnambiguous = table !== undefined && rest.length === 0
    if (!isUnambiguous || /\$\{source\.(?!(schema|table)\})/.test(format)) return undefined
    source = { schema, table }
  }
  const name = format.replace(placeholder, (text, field: string | undefined) => {
    const part = field === undefined ? topic : fieldOf(source, field)
    if (typeof part === 'string' && part !== '') return part.replaceAll('.', '_')
    throw new DataError(`The record has no value for ${text} in table.name.format`, {
      hint: 'Only change events have a source. Do not flatten them.',
    })
  })
  // A stored state has DDL, so whoever writes that table can run any SQL as the sink's user.
  if (!isSinkTable(name.slice(name.lastIndexOf('.') + 1).toLowerCase())) return name
  throw new DataError(`The table name ${name} is reserved for the state of the sink`)
}

function fieldOf(struct: unknown, name: string): unknown {
  if (typeof struct !== 'object' || struct === null) return undefined
  return getOwn(struct as Record<string, Value>, name)
}
