/** Reads the topic of a stream or table outside of a server, as a query would read it. */
import type { BatchRecord } from '@naru/client'
import type { DataSchema, Value } from '@naru/data'
import type { SchemaRegistryClient } from '@naru/serdes'
import { isWindowBound, recordColumns, type Source, systemColumns } from '../catalog/source.ts'
import { toDataSchema, writerOf } from '../formats/data-model.ts'
import { sourceSerdes, valuesOf, windowOf } from '../formats/row-serde.ts'
import { type KeyedRecord, rowBuilder, timestampReader } from '../topology/source-rows.ts'
import { fingerprint } from '../types/compare.ts'
import { structOf } from '../types/sql-type.ts'

export { checkWholeTables, hasDeletedRecords } from './start-checks.ts'
export type { Source }

export interface SourceRow {
  /** Equal exactly for records with equal keys and windows. Null without a key. */
  readonly key: string | null
  /** The event time, in epoch milliseconds. */
  readonly timestamp: number
  /** A struct of the reader's `schema`, or null for a record without a value. */
  readonly row: Value
}

export interface SourceReader {
  /** A struct of the columns, followed by the window's bounds if there are any. */
  readonly schema: DataSchema
  /** Rejects if the record does not have the source's formats, or no valid timestamp. */
  read(record: BatchRecord): Promise<SourceRow>
}

/** @throws SqlError if a format needs the missing `registry`. */
export function sourceReader(source: Source, registry?: SchemaRegistryClient): SourceReader {
  const { topic, columns, window } = source
  const all = [...systemColumns, ...columns]
  const fields = [
    ...recordColumns(source),
    ...systemColumns.filter(({ name }) => window && isWindowBound(name)),
  ]
  const positions = fields.map((field) => all.indexOf(field))
  const schema = toDataSchema(structOf(fields), undefined)
  const write = writerOf(structOf(fields), schema, source.valueFormat)
  const { keySerde, valueSerde } = sourceSerdes(source, registry)
  const timestampOf = timestampReader(source)
  const build = rowBuilder(source)
  const rowOf = (record: KeyedRecord) => {
    const row = build(record, {})
    return write(positions.map((position) => row[position] ?? null))
  }
  return {
    schema,
    async read({ key, value, headers, timestamp }) {
      const record: KeyedRecord = {
        key: key && (await keySerde.deserialize(key, { topic, isKey: true, headers })),
        value: value && (await valueSerde.deserialize(value, { topic, isKey: false, headers })),
        timestamp: Number(timestamp),
        headers,
      }
      const { start = null, end = null } = windowOf(record.key) ?? {}
      return {
        key: record.key && fingerprint([...valuesOf(record.key), start, end]),
        timestamp: (record.value && timestampOf?.(record)) ?? record.timestamp,
        row: record.value && rowOf(record),
      }
    },
  }
}
