import { crc32 } from 'node:zlib'
import { type Clock, DataError, type SourcePosition } from '@naru/connect-api'
import type { PolledDatabase } from './polled-database.ts'
import type { Bound, RowKey, RowOrder } from './row-order.ts'
import type { Selection } from './table-selection.ts'

/** How far a window reaches behind the offset, besides the rows since the last check. */
const windowRows = 10_000
/** The rows of a large load are left to a full count. */
const maxCountedRows = 1_000_000
/** The step of a full count at each check, so that a large table does not delay a poll. */
const stepRows = 100_000
const fullCountPauseMs = 600_000

interface Window {
  /** The lowest value of the first sort expression. Undefined from the start of the table. */
  readonly floor: string | undefined
  /** The rows from there to the offset that the source knows of. */
  readonly rows: number
}

interface FullCount {
  /** The rows that are yet to be counted. */
  readonly rest: Bound
  readonly found: number
  /** `#added` at the count's start. */
  readonly added: number
}

/**
 * Detects rows that appear behind the offset, where no poll reads them. An application that chooses
 * ids or times can write such rows, and so does a database that was restored. Updates and deletes
 * only lower the number of rows before the offset, so a rise proves one.
 *
 * Each check counts a window of recent rows, which the deletion of old ones does not affect. A
 * full count goes from the offset downward, over as many checks as it takes. A row that appears
 * where it has passed is not in its total, so the next one finds it.
 */
export class PassedRows {
  readonly #database: Pick<PolledDatabase, 'query'>
  readonly #selection: Pick<Selection, 'name' | 'from'>
  readonly #clock: Clock
  /** Undefined until the first check, for an offset that this source has not stored. */
  #window: Window | undefined
  /** The source knows of `#base + #added` rows in all. Likewise undefined until a full count. */
  #base: number | undefined
  /** The rows that this task has read or reported. */
  #added = 0
  #fullCount: FullCount | undefined
  #fullCountDueMs = 0

  constructor(
    database: Pick<PolledDatabase, 'query'>,
    selection: Pick<Selection, 'name' | 'from'>,
    clock: Clock,
  ) {
    this.#database = database
    this.#selection = selection
    this.#clock = clock
  }

  /** Continues from an offset, whose key is `after`. */
  restore(order: RowOrder, after: RowKey, { recent }: SourcePosition): void {
    const [scope, rows, floor, total] = String(recent).split('/')
    if (order.firstOf(after) === undefined) {
      this.#window = { floor: undefined, rows: 0 }
      this.#base = 0
    } else if (scope === this.#scopeOf(order, after)) {
      this.#window = { floor: floor || undefined, rows: Number(rows) }
      this.#base = total ? Number(total) : undefined
    }
  }

  /** What the offset of `key` must store, once `add` has counted the rows up to it. */
  offsetAt(order: RowOrder, key: RowKey): SourcePosition {
    if (this.#window === undefined) return {}
    const { floor = '', rows } = this.#window
    const total = this.#base === undefined ? '' : this.#base + this.#added
    return { recent: `${this.#scopeOf(order, key)}/${rows}/${floor}/${total}` }
  }

  add(count: number): void {
    this.#added += count
    this.#window &&= { ...this.#window, rows: this.#window.rows + count }
  }

  /** Returns an error if there are more rows up to `after` than the source knows of. */
  async check(order: RowOrder, after: RowKey): Promise<DataError | undefined> {
    // An offset that the user chose can be ahead of the table, to skip rows that are yet to come.
    if (this.#window === undefined && this.#added === 0) return undefined
    return (await this.#moveWindow(order, after)) ?? this.#continueFullCount(order, after)
  }

  async #moveWindow(order: RowOrder, after: RowKey): Promise<DataError | undefined> {
    const floor = await this.#floorOf(order, after, windowRows)
    const old = this.#window && this.#window.rows <= maxCountedRows ? this.#window : undefined
    // One statement, so that no row can slip between the two windows.
    const floors = old === undefined ? [floor] : [floor, old.floor]
    const [rows = 0, found = 0] = await this.#count(order, after, floors)
    this.#window = { floor, rows }
    if (old === undefined || found <= old.rows) return undefined
    this.#added += found - old.rows
    return this.#missed(found - old.rows, old.floor, order.firstOf(after))
  }

  async #continueFullCount(order: RowOrder, after: RowKey): Promise<DataError | undefined> {
    if (this.#clock.monotonic() < this.#fullCountDueMs) return undefined
    const { rest, found, added } = this.#fullCount ?? { rest: after, found: 0, added: this.#added }
    const below = await this.#floorOf(order, rest, stepRows)
    const [count = 0] = await this.#count(order, rest, [below])
    this.#fullCount = below ? { rest: { ...rest, below }, found: found + count, added } : undefined
    if (this.#fullCount !== undefined) return undefined
    this.#fullCountDueMs = this.#clock.monotonic() + fullCountPauseMs
    const base = found + count - added
    const missed = base - (this.#base ?? base)
    this.#base = base
    return missed > 0 ? this.#missed(missed, undefined, order.firstOf(rest)) : undefined
  }

  /** Undefined if no more than `count` rows lie within `bound`. */
  async #floorOf(order: RowOrder, bound: Bound, count: number): Promise<string | undefined> {
    const [row] = await this.#database.query(order.selectFloor(this.#selection.from, bound, count))
    const lowest = row?.[0] ?? undefined
    // MySQL stores zero dates, but rejects them in a comparison.
    return order.hasTimestamp && !order.offsetOf({ timestamp: lowest }) ? undefined : lowest
  }

  async #count(order: RowOrder, bound: Bound, floors: (string | undefined)[]): Promise<number[]> {
    const [row] = await this.#database.query(
      order.selectCounts(this.#selection.from, bound, floors),
    )
    return row?.map(Number) ?? []
  }

  #missed(count: number, from: string | undefined, to: string | undefined): DataError {
    const range = `from ${from ?? 'the start'} to ${to}`
    return new DataError(
      `${this.#selection.name} has ${count} more rows ${range} than were read, behind the offset`,
      {
        hint: "Their ids or times were chosen out of order, or the database was restored. To read them, set the offset back. To continue without them, remove the offset's field recent. To miss no later ones, use change data capture, or a timestamp mode with timestamp.delay.interval.ms.",
      },
    )
  }

  /** The counts are void after a change of the query or its columns, or of the offset by hand. */
  #scopeOf(order: RowOrder, key: RowKey): string {
    const { incrementing, timestamp, timestamp_nanos } = order.offsetOf(key) ?? {}
    const parts = [this.#selection.from, ...order.terms, incrementing, timestamp, timestamp_nanos]
    return crc32(parts.join('\n')).toString(16)
  }
}
