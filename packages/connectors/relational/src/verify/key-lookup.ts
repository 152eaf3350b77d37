/**
 * Finds rows of a source table by key, to verify or repair a sink's copy of it. Keys are given as
 * *canonical* text (canonical.ts), which is the same for equal values in any database.
 */
import { type ConnectRecord, DataError, type RowKey } from '@naru/connect-api'
import { type Field, type Value, validateValue } from '@naru/data'
import type { Row } from '../capture/captured-table.ts'
import type { ChunkTable } from '../incremental/chunk-session.ts'
import { sqlType } from '../sink/sql-values.ts'
import { canonicalizer, keyTextOf, storageOf } from './canonical.ts'

export const keysPerQuery = 500

export function slices<T>(items: readonly T[], size: number): T[][] {
  const count = Math.ceil(items.length / size)
  return Array.from({ length: count }, (_, at) => items.slice(at * size, (at + 1) * size))
}

/**
 * Yields each row of the `queries` once, although a collation may let several find it. If the
 * database rejects a key, `scanAll` replaces the remaining ones.
 */
export async function* lookUp<R extends { readonly key: RowKey | undefined }>(
  queries: readonly (() => AsyncIterable<readonly R[]>)[],
  scanAll: () => AsyncIterable<readonly R[]>,
): AsyncGenerator<R[]> {
  const seen = new Set<string>()
  const isNew = ({ key }: R) => !seen.has(JSON.stringify(key))
  try {
    for (const query of queries) {
      const ids: string[] = []
      for await (const rows of query()) {
        for (const { key } of rows) ids.push(JSON.stringify(key))
        yield rows.filter(isNew)
      }
      for (const id of ids) seen.add(id)
    }
  } catch (error) {
    if (!(error instanceof DataError)) throw error
    for await (const rows of scanAll()) yield rows.filter(isNew)
  }
}

/** An event of the table, in which every column is null. */
export function sampleOf<Raw>({ table, columns, source }: ChunkTable<Raw>): ConnectRecord {
  const records: ConnectRecord[] = []
  table.read(records, Array(columns.size).fill(null), source)
  return records[0] as ConnectRecord
}

/** Selects the columns of the rows that the log has, followed by the text of each key column. */
export function selectRows<Raw>(table: ChunkTable<Raw>, condition: string): string {
  const texts = table.key.map(({ text }, index) => `${text} AS naru_key_${index}`)
  const items = [...table.columns.values(), ...texts]
  return `SELECT ${items} FROM ${table.from} WHERE (${table.where}) AND ${condition}`
}

const inexactStorages = ['float32', 'float64', 'boolean', 'interval', 'json']
const uuidPattern = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/

/** Converts between canonical keys and those of one table. */
export class KeyLookup<Raw> {
  readonly #from: ChunkTable<Raw>
  readonly #fields: readonly (Field & { canonical(value: Value): string | null })[]

  /** Undefined unless the record key is the primary key, and its text identifies its values. */
  static of<Raw>(from: ChunkTable<Raw>): KeyLookup<Raw> | undefined {
    const fields = from.table.keyFields
    const names = fields.map(({ name }) => name)
    const isExact = fields.every(
      ({ schema }) => !inexactStorages.includes(storageOf(sqlType(schema))),
    )
    const isPrimary = JSON.stringify(names) === JSON.stringify(from.table.primaryKeyFields)
    return isPrimary && isExact ? new KeyLookup(from) : undefined
  }

  private constructor(from: ChunkTable<Raw>) {
    this.#from = from
    this.#fields = from.table.keyFields.map((field) => {
      const type = sqlType(field.schema)
      const format = canonicalizer(type, storageOf(type))
      const isBytes = type.kind === 'bytes'
      const canonical = (text: Value) =>
        isBytes ? String(text).replace(/^\\x/, '').toLowerCase() : format(text as string)
      return { ...field, canonical }
    })
  }

  /** The key of a row that ends with the database's text of each key column. */
  keyOf(row: Row<Raw>): RowKey {
    const start = row.length - this.#fields.length
    return this.#fields.map(({ canonical }, at) => canonical(String(row[start + at])))
  }

  /**
   * Returns a row that has only the key, and the key's SQL literals. The key may have been read
   * from a copy whose column has another type. Returns undefined unless it converts back to the
   * same text, because it would otherwise select a different row.
   */
  parse(key: RowKey): { row: Row<Raw>; literals: string[] } | undefined {
    const { columns, table } = this.#from
    const row: (Raw | undefined)[] = Array(columns.size).fill(undefined)
    const literals: string[] = []
    if (key.length !== this.#fields.length) return undefined
    for (const [at, column] of this.#from.key.entries()) {
      const [text, { schema }] = [key[at] ?? null, this.#fields[at] as Field]
      const type = sqlType(schema)
      if (text === null || (type.kind === 'uuid' && !uuidPattern.test(text))) return undefined
      const raw = column.parse(text, type.kind)
      if (raw === undefined) return undefined
      try {
        const value = table.convert(column.name, raw as Raw)
        validateValue(schema, value)
        if (keyTextOf(schema, value) !== text) return undefined
      } catch {
        return undefined
      }
      row[[...columns.keys()].indexOf(column.name)] = raw as Raw
      literals.push(column.literal(typeof raw === 'string' ? raw : text))
    }
    return { row, literals }
  }

  conditionOf(keys: readonly { literals: readonly string[] }[], quote: (name: string) => string) {
    const names = this.#from.key.map(({ name }) => quote(name))
    return `(${names}) IN (${keys.map(({ literals }) => `(${literals})`)})`
  }
}
