import { crc32 } from 'node:zlib'
import { DataError, type SourcePosition } from '@naru/connect-api'
import type { PolledDatabase } from './polled-database.ts'
import type { RowKey, RowOrder } from './row-order.ts'
import type { Selection } from './table-selection.ts'

/** How far a check reaches behind the offset, besides the rows since the last check. */
const windowRows = 10_000
/** The rows of a large load are not counted again. */
const maxCountedRows = 1_000_000

interface Window {
  /** The lowest value of the first sort expression. Undefined from the start of the table. */
  readonly floor: string | undefined
  /** The rows from there to the offset that the source knows of. */
  readonly rows: number
}

/**
 * Detects rows that appear behind the offset, where no poll reads them. An application that chooses
 * ids or times can write such rows, and so does a database that was restored. Updates and deletes
 * only lower the number of rows in a window before the offset, so a rise proves one.
 */
export class RecentRows {
  readonly #database: PolledDatabase
  readonly #selection: Selection
  /** Undefined until the first check, for an offset that this source has not stored. */
  #window: Window | undefined
  #hasRead = false

  constructor(database: PolledDatabase, selection: Selection) {
    this.#database = database
    this.#selection = selection
  }

  /** Continues from an offset, whose key is `after`. */
  restore(order: RowOrder, after: RowKey, { recent }: SourcePosition): void {
    const [scope, rows, floor] = String(recent).split('/')
    if (order.firstOf(after) === undefined) this.#window = { floor: undefined, rows: 0 }
    else if (scope === this.#scopeOf(order, after))
      this.#window = { floor: floor || undefined, rows: Number(rows) }
  }

  /** What the offset of `key` must store, once `add` has counted the rows up to it. */
  offsetAt(order: RowOrder, key: RowKey): SourcePosition {
    if (this.#window === undefined) return {}
    const { floor = '', rows } = this.#window
    return { recent: `${this.#scopeOf(order, key)}/${rows}/${floor}` }
  }

  add(count: number): void {
    this.#hasRead = true
    this.#window &&= { ...this.#window, rows: this.#window.rows + count }
  }

  /** Counts the rows, and moves the window up to `after`. Returns an error if there are more. */
  async check(order: RowOrder, after: RowKey): Promise<DataError | undefined> {
    // An offset that the user chose can be ahead of the table, to skip rows that are yet to come.
    if (this.#window === undefined && !this.#hasRead) return undefined
    const { name, from } = this.#selection
    const select = async (sql: string) => (await this.#database.query(sql))[0] ?? []
    const lowest = (await select(order.selectFloor(from, after, windowRows)))[0] ?? undefined
    // MySQL stores zero dates, but rejects them in a comparison.
    const floor = order.hasTimestamp && !order.offsetOf({ timestamp: lowest }) ? undefined : lowest
    const old = this.#window && this.#window.rows <= maxCountedRows ? this.#window : undefined
    // One statement, so that no row can slip between the two windows.
    const floors = old === undefined ? [floor] : [floor, old.floor]
    const [rows = 0, found = 0] = (await select(order.selectCounts(from, after, floors))).map(
      Number,
    )
    this.#window = { floor, rows }
    if (old === undefined || found <= old.rows) return undefined
    const range = `from ${old.floor ?? 'the start'} to ${order.firstOf(after)}`
    return new DataError(
      `${name} has ${found - old.rows} more rows ${range} than were read, behind the offset`,
      {
        hint: 'Their ids or times were chosen out of order, or the database was restored. To read them, set the offset back. To miss no later ones, use change data capture, or a timestamp mode with timestamp.delay.interval.ms.',
      },
    )
  }

  /** A window is void after a change of the query or its columns, or of the offset by hand. */
  #scopeOf(order: RowOrder, key: RowKey): string {
    const { incrementing, timestamp, timestamp_nanos } = order.offsetOf(key) ?? {}
    const parts = [this.#selection.from, ...order.terms, incrementing, timestamp, timestamp_nanos]
    return crc32(parts.join('\n')).toString(16)
  }
}
