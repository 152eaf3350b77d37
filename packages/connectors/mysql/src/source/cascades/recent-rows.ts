/**
 * Caches the latest state of the child rows that the binlog has recently changed, indexed by their
 * foreign keys. These rows override the older database snapshot in which cascades are looked up
 * (read-views.ts). Each row notes the generation of the newest read view at the time of its change.
 */
import { copyBytes } from '@naru/connect-api/internal'
import type { ForeignKey, LinkedTable } from './foreign-keys.ts'

export type Row = readonly unknown[]

interface Entry {
  readonly table: LinkedTable
  /** Null if the row was deleted. */
  readonly row: Row | null
  readonly generation: number
  readonly bytes: number
}

const maxBytes = 32 << 20
/** The memory that a row takes besides its values. */
const entryOverhead = 400

export const isNumeric = (type: string) => /^((tiny|small|medium|big)?int|decimal|year)/.test(type)

/** The same text for a value from the log and from a query. */
function textOf(value: unknown, type: string): string {
  if (Buffer.isBuffer(value)) return value.toString('hex')
  if (typeof value !== 'string')
    return type === 'float' ? `${Math.fround(+`${value}`)}` : `${value}`
  if (/^(float|double)/.test(type)) return textOf(Number(value), type)
  if (!isNumeric(type) && !/^(datetime|time)/.test(type)) return value
  return value.replace(/^0+(?=\d)/, '').replace(/\.0*$|(\.\d*[1-9])0+$/, '$1')
}

/** Identifies `values`, which belong to these columns of the table. */
export function identify(table: LinkedTable, columns: readonly number[], values: Row): string {
  return JSON.stringify(columns.map((at, i) => textOf(values[i], table.columns[at]?.type ?? '')))
}

export const pick = (row: Row, columns: readonly number[]) => columns.map((at) => row[at])

export const idOf = (table: LinkedTable, row: Row) =>
  identify(table, table.primaryKey, pick(row, table.primaryKey))

/** The bucket of text beyond printable ASCII, which a collation may equate with any other text. */
const anyText = '*'

/** The index key of some values. Ignores case and trailing spaces, as a collation may. */
function bucketOf({ child, columns }: ForeignKey, values: Row): string {
  const texts = values.map((value) => (typeof value === 'string' ? value.trimEnd() : value))
  const isPlain = texts.every((text) => typeof text !== 'string' || /^[ -~]*$/.test(text))
  return isPlain ? identify(child, columns, texts).toLowerCase() : anyText
}

export class RecentRows {
  /** In the order of their last change. */
  readonly #entries = new Map<string, Entry>()
  readonly #indexes = new Map<ForeignKey, Map<string, Set<Row>>>()
  #bytes = 0

  get isFull(): boolean {
    return this.#bytes > maxBytes
  }

  has(table: LinkedTable, row: Row): boolean {
    return this.#entries.has(keyOf(table, row))
  }

  /** Records an insert, an update or a delete. */
  change(table: LinkedTable, before: Row | null, after: Row | null, generation: number): void {
    const [oldKey, key] = [before && keyOf(table, before), after && keyOf(table, after)]
    if (oldKey !== null && oldKey !== key) this.#put(oldKey, table, null, generation)
    if (key !== null) this.#put(key, table, after, generation)
  }

  /** Returns a superset of the rows that refer to one of `parents`. */
  candidates(key: ForeignKey, parents: readonly Row[]): Row[] {
    const index = this.#indexes.get(key) ?? new Map<string, Set<Row>>()
    const buckets = new Set(parents.map((values) => bucketOf(key, values)))
    const searched = buckets.has(anyText) ? [...index.keys()] : [...buckets, anyText]
    return searched.flatMap((bucket) => [...(index.get(bucket) ?? [])])
  }

  /** Forgets the changes of earlier generations. */
  prune(generation: number): void {
    for (const [key, entry] of this.#entries) {
      if (entry.generation >= generation) return
      this.#remove(key)
    }
  }

  clear(): void {
    this.#entries.clear()
    this.#indexes.clear()
    this.#bytes = 0
  }

  #put(key: string, table: LinkedTable, values: Row | null, generation: number): void {
    this.#remove(key)
    // A slice would keep a whole network buffer alive.
    const row = values?.map((it) => (Buffer.isBuffer(it) ? copyBytes(it) : it)) ?? null
    const bytes = entryOverhead + key.length + (row === null ? 0 : sizeOf(row))
    this.#entries.set(key, { table, row, generation, bytes })
    this.#bytes += bytes
    this.#visit(table, row, (index, bucket) =>
      index.set(bucket, (index.get(bucket) ?? new Set()).add(row as Row)),
    )
  }

  #remove(key: string): void {
    const entry = this.#entries.get(key)
    if (entry === undefined) return
    this.#entries.delete(key)
    this.#bytes -= entry.bytes
    this.#visit(entry.table, entry.row, (index, bucket) => {
      index.get(bucket)?.delete(entry.row as Row)
      if (index.get(bucket)?.size === 0) index.delete(bucket)
    })
  }

  #visit(
    table: LinkedTable,
    row: Row | null,
    visit: (index: Map<string, Set<Row>>, bucket: string) => void,
  ): void {
    for (const key of row === null ? [] : table.references) {
      const values = pick(row as Row, key.columns)
      if (values.includes(null)) continue
      const index = this.#indexes.get(key) ?? new Map()
      this.#indexes.set(key, index)
      visit(index, bucketOf(key, values))
    }
  }
}

const keyOf = (table: LinkedTable, row: Row) => `${table.db}\0${table.name}\0${idOf(table, row)}`

export const sizeOf = (row: Row) =>
  row.reduce((sum: number, value) => sum + 16 + ((value as string | null)?.length ?? 0), 0)
