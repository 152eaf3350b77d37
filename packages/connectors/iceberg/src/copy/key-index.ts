/**
 * Finds the rows with given keys in a table's data files, because the sink deletes or replaces a
 * row by its position in a file. To read little, it skips the files whose column bounds exclude the
 * keys, and the batches of rows whose cached key hashes do.
 */
import type { Table } from '../commit/table.ts'
import type { LiveFile } from '../read/live-files.ts'
import { readRows } from '../read/parquet-reader.ts'
import { fromTwosComplement } from '../spec/literals.ts'
import type { Row } from '../spec/partitioning.ts'
import { type Literal, parsePrimitive, type Schema } from '../spec/schema.ts'
import { keyText, type RowChange } from './changes.ts'
import type { Member } from './row-shaper.ts'

/** The memory that the indexes of a task may still take. */
export interface IndexBudget {
  bytes: number
}

/** The keys of rows by their positions, whether or not a delete has removed them. */
export type Matches = ReadonlyMap<number, string>

/** A value whose native order is that of Iceberg. */
type Ordered = bigint | string

/** The keys to look for in one commit. */
export class KeySet {
  readonly schema: Schema
  readonly columns: readonly Member[]
  readonly changes: ReadonlyMap<string, RowChange>
  readonly hashes: Float64Array
  readonly #ranges: readonly ((file: LiveFile) => boolean)[]

  constructor(schema: Schema, columns: readonly Member[], changes: KeySet['changes']) {
    this.schema = schema
    this.columns = columns
    this.changes = changes
    this.hashes = Float64Array.from(changes.keys(), hashOf).sort()
    const rows = Array.from(changes.values(), ({ row }) => row)
    this.#ranges = columns.map((column) => rangeFilter(column, rows))
  }

  /** False if the bounds of a file exclude every key. */
  mayBeIn(file: LiveFile): boolean {
    return this.changes.size > 0 && this.#ranges.every((overlaps) => overlaps(file))
  }
}

/**
 * Remembers the hashes of the keys in each batch of rows, since files never change. A hash only
 * rules a batch out: a match is always read from the file.
 */
export class KeyIndex implements Disposable {
  readonly #table: Table
  readonly #budget: IndexBudget
  /** By file and by the start of the batch. */
  readonly #files = new Map<string, Map<number, Float64Array>>()
  #columnIds = ''

  constructor(table: Table, budget: IndexBudget) {
    this.#table = table
    this.#budget = budget
  }

  /** Frees the entries of other files, or all if the key has changed. */
  retain(files: readonly LiveFile[], columns: readonly Member[]): void {
    const columnIds = columns.map(({ field }) => field.id).join()
    const live = new Set(columnIds === this.#columnIds ? files.map((it) => it.file_path) : [])
    this.#columnIds = columnIds
    for (const [path, batches] of this.#files) {
      if (live.has(path)) continue
      for (const hashes of batches.values()) this.#budget.bytes += sizeOf(hashes.length)
      this.#files.delete(path)
    }
  }

  async find(file: LiveFile, keys: KeySet): Promise<Matches> {
    const matches = new Map<number, string>()
    const batches = this.#files.get(file.file_path) ?? new Map<number, Float64Array>()
    this.#files.set(file.file_path, batches)
    const excluded = new Map<number, number>()
    let excludedRows = 0
    for (const [start, hashes] of batches) {
      if (intersects(hashes, keys.hashes)) continue
      excluded.set(start, start + hashes.length)
      excludedRows += hashes.length
    }
    if (excludedRows === Number(file.record_count)) return matches
    const names = keys.columns.map(({ name }) => name)
    const columnIds = keys.columns.map(({ field }) => field.id)
    const isNeeded = (start: number, end: number) => {
      let next = start
      while (next < end && excluded.has(next)) next = excluded.get(next) as number
      return next < end
    }
    const options = { columnIds, isNeeded }
    for await (const { start, rows } of readRows(this.#table, file, keys.schema, options)) {
      const texts = rows.map((row) => keyText(row, names))
      for (const [index, text] of texts.entries())
        if (keys.changes.has(text)) matches.set(start + index, text)
      // Every commit may read every file, so evicting an entry for another would gain nothing.
      if (batches.has(start) || sizeOf(rows.length) > this.#budget.bytes) continue
      this.#budget.bytes -= sizeOf(rows.length)
      batches.set(start, Float64Array.from(texts, hashOf).sort())
    }
    return matches
  }

  [Symbol.dispose](): void {
    this.retain([], [])
  }
}

const sizeOf = (rows: number) => 256 + 8 * rows

/** 52 bits, so that a large commit rarely matches a large batch by chance. */
function hashOf(text: string): number {
  let [high, low] = [0x811c9dc5, 0x9747b28c]
  for (let index = 0; index < text.length; index++) {
    const unit = text.charCodeAt(index)
    high = Math.imul(high ^ unit, 0x01000193)
    low = Math.imul(low ^ unit, 0x5bd1e995)
    low ^= low >>> 15
  }
  return (high >>> 12) * 2 ** 32 + (low >>> 0)
}

function intersects(a: Float64Array, b: Float64Array): boolean {
  const [few, many] = a.length < b.length ? [a, b] : [b, a]
  return few.some((hash) => many[lowerBound(many, hash)] === hash)
}

/** The index of the first item that is not less than `value`. */
function lowerBound<Item>(sorted: ArrayLike<Item>, value: Item): number {
  let [low, high] = [0, sorted.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if ((sorted[middle] as Item) < value) low = middle + 1
    else high = middle
  }
  return low
}

/** Bounds say nothing about nulls and NaN, and engines disagree on the order of UUIDs. */
function rangeFilter({ field, name }: Member, rows: readonly Row[]): (file: LiveFile) => boolean {
  const kind = typeof field.type === 'string' ? parsePrimitive(field.type).kind : undefined
  const isUnordered = kind === undefined || ['boolean', 'float', 'double', 'uuid'].includes(kind)
  if (isUnordered || rows.some((row) => row[name] === null)) return () => true
  const isBytes = ['string', 'fixed', 'binary'].includes(kind)
  const ordered = (value: Literal): Ordered =>
    isBytes ? Buffer.from(value as string).toString('latin1') : BigInt(value as number)
  const boundOf = (bytes: Buffer): Ordered => {
    if (isBytes) return bytes.toString('latin1')
    // A file from before a type promotion, such as int to long, has shorter bounds.
    return fromTwosComplement(kind === 'decimal' ? bytes : Buffer.from(bytes).reverse())
  }
  const values = rows.map((row) => ordered(row[name] as Literal))
  values.sort((a, b) => (a < b ? -1 : Number(a > b)))
  return ({ bounds }) => {
    const [lower, upper] = bounds.get(field.id) ?? []
    if (lower === undefined || upper === undefined) return true
    const first = values[lowerBound(values, boundOf(lower))]
    return first !== undefined && first <= boundOf(upper)
  }
}
