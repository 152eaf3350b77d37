/** Queries the next chunk of an incremental snapshot. */
import { isDeepStrictEqual } from 'node:util'
import { DataError } from '@naru/connect-api'
import type { Row } from '../capture/captured-table.ts'
import type { ChunkSession, ChunkTable, KeyColumn } from './chunk-session.ts'
import { compileFilter } from './row-filter.ts'
import type { ChunkKey, KeyRange, Step } from './snapshot-queue.ts'

export interface Chunk<Raw> {
  readonly from: ChunkTable<Raw>
  readonly keyFields: readonly string[]
  /** The columns, then the `part` unless keys were requested, then the text of the key. */
  readonly rows: readonly Row<Raw>[]
  /** Undefined after the table's last chunk. */
  readonly rest: KeyRange | undefined
  /**
   * The requested keys that have no row. Each is sent as a delete, unless the log delivers a change
   * of that key while the chunk is held.
   */
  readonly absent?: readonly Row<Raw>[]
  /** What the table's other partitions have of the requested keys. */
  readonly siblings?: readonly Chunk<Raw>[]
}

/**
 * Reads the next `size` rows in key order. The database compares the keys, so its collations apply.
 * Rows above the highest key at the start are newer than the snapshot, and come from the log.
 * Returns undefined if the rows are locked.
 */
export async function readChunk<Raw>(
  session: ChunkSession<Raw>,
  from: ChunkTable<Raw>,
  { filters, range: stored }: Step,
  size: number,
): Promise<Chunk<Raw> | undefined> {
  const { key, columns, table } = from
  const keyFields = table.primaryKeyFields
  if (keyFields === undefined) {
    throw new DataError('The table needs a primary key whose columns are in its events')
  }
  const names = key.map(({ name }) => name)
  const keyOf = (row: Row<Raw> | undefined) => row?.slice(-key.length).map(String)
  const texts = key.map(({ text }, index) => `${text} AS naru_key_${index}`)
  const order = (direction: string) => names.map((name) => `${session.quote(name)} ${direction}`)
  // If the primary key has changed, the stored range is meaningless and the table starts over.
  const range = isDeepStrictEqual(stored?.columns, names) ? stored : undefined
  const selectEnd = `SELECT ${texts} FROM ${from.from} ORDER BY ${order('DESC')} LIMIT 1`
  const end = range?.end ?? keyOf((await session.query(selectEnd))[0])
  if (end === undefined) return { from, keyFields, rows: [], rest: undefined }
  const conditions = [
    `(${from.where})`,
    ...filters.map((filter) => compileFilter(filter, [...columns.keys()], session.quote)),
    ...(range === undefined ? [] : [compareKey(session, key, '>', range.after)]),
    compareKey(session, key, '<=', end),
  ]
  const part = from.part === undefined ? [] : [from.part]
  const select = `SELECT ${[...columns.values(), ...part, ...texts]} FROM ${from.from}
    WHERE ${conditions.join(' AND ')} ORDER BY ${order('ASC')}`
  const result = session.queryChunk
    ? await session.queryChunk(select, size)
    : { rows: await session.query(`${select} LIMIT ${size}`), limit: size }
  if (result === undefined) return undefined
  const { rows, limit } = result
  const after = rows.length < limit ? undefined : keyOf(rows.at(-1))
  return { from, keyFields, rows, rest: after && { columns: names, after, end } }
}

export function compareKey<Raw>(
  { comparesRows, quote }: ChunkSession<Raw>,
  key: readonly KeyColumn[],
  operator: '>' | '<=',
  values: ChunkKey,
): string {
  const names = key.map(({ name }) => quote(name))
  const literals = key.map(({ literal }, index) => literal(values[index] as string))
  if (comparesRows) return `(${names}) ${operator} (${literals})`
  return names.reduceRight((rest, name, index) => {
    const literal = literals[index]
    if (rest === '') return `${name} ${operator} ${literal}`
    return `(${name} ${operator[0]} ${literal} OR ${name} = ${literal} AND ${rest})`
  }, '')
}
