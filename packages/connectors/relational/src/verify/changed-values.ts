/**
 * Finds the columns whose events do not have the table's values. The rest of a verification
 * compares a copy with events, so it would call a rounded value equal. Here the source table stands
 * in for the copy: what a sink would write for a field must equal the database's own text.
 */
import type { ConnectRecord } from '@naru/connect-api'
import type { Row } from '../capture/captured-table.ts'
import { changeEventOf } from '../capture/envelope.ts'
import { type SqlValue, sqlValue } from '../sink/sql-values.ts'
import type { Storage } from './canonical.ts'
import { bind, type CopyColumn } from './sink-copies.ts'

/** Events have these as they are, or in a representation that cannot be compared as text. */
const opaqueStorages: readonly Storage[] = ['text', 'char', 'bytes']

/** A column of the source table, its place in a row, and its name in events. */
export interface SourceColumn extends CopyColumn {
  readonly index: number
  readonly field: string
}

/** Returns a function that adds to `changed` the columns in which a row differs from its event. */
export function findingChangedValues<Raw>(
  sample: ConnectRecord,
  columns: readonly SourceColumn[],
  changed: Set<string>,
): (row: Row<Raw>, record: ConnectRecord) => void {
  const { schema: envelope } = sample.value
  const after = envelope?.type === 'struct' ? envelope.fields[1]?.schema : undefined
  const fields = after?.type === 'struct' ? after.fields : []
  const checks = columns.flatMap((column) => {
    const field = fields.find(({ name }) => name === column.field)
    if (field === undefined || opaqueStorages.includes(column.storage)) return []
    return { ...bind(field, column), column, schema: field.schema }
  })
  return (row, record) => {
    const values = changeEventOf(record)?.after
    for (const { column, schema, expected, actual } of checks) {
      const stored = row[column.index] as SqlValue
      const sent = sqlValue(schema, values?.[column.field] ?? null)
      if (sent !== stored && expected(sent) !== actual(stored)) changed.add(column.name)
    }
  }
}
