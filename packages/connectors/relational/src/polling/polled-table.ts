import {
  ConnectError,
  type ConnectRecord,
  DataError,
  type SourceBatch,
  type SourcePosition,
} from '@naru/connect-api'
import { type DataSchema, nullData, type Value } from '@naru/data'
import { PassedRows } from './passed-rows.ts'
import type { PolledColumn, PolledDatabase, TextRow } from './polled-database.ts'
import { type PollingContext, waitsForTransactions } from './polling-config.ts'
import { type RowKey, RowOrder } from './row-order.ts'
import type { Selection } from './table-selection.ts'
import {
  type DroppedMicros,
  preciseHeader,
  preciseOffset,
  usesPreciseTypes,
} from './time-precision.ts'

/** Reads one table, view or query, and tracks its offset. */
export class PolledTable {
  readonly #context: PollingContext
  readonly #database: PolledDatabase
  readonly #selection: Selection
  readonly #passed: PassedRows
  readonly #dropped: DroppedMicros
  #order: RowOrder | undefined
  /** The column of the ids that order the rows, if the database generates them. */
  #generated: string | undefined
  #isPrecise = false
  /** The last row that was read. */
  #after: RowKey = {}

  constructor(
    context: PollingContext,
    database: PolledDatabase,
    selection: Selection,
    dropped: DroppedMicros,
  ) {
    this.#dropped = dropped
    this.#context = context
    this.#database = database
    this.#selection = selection
    this.#passed = new PassedRows(database, selection, context.clock)
  }

  /** Loads the offset, and stores `timestamp.initial` if there is none. */
  async *start(): AsyncGenerator<SourceBatch> {
    const { config } = this.#context
    const { name, topic, partitions } = this.#selection
    const columns = await this.#describe()
    let offset: SourcePosition | undefined
    for (const partition of partitions) offset ??= await this.#context.offset(partition)
    this.#isPrecise = await usesPreciseTypes(this.#context, topic, columns, offset)
    if (config.mode === 'bulk') return
    const order = new RowOrder(config, name, columns)
    const initial = config['timestamp.initial']
    if (initial !== '' && order.hasTimestamp && offset?.['timestamp'] === undefined) {
      offset = { timestamp: initial === '-1' ? await this.#database.now() : Number(initial) }
      this.#context.requestCommit()
      yield this.#batch([], offset)
    }
    this.#after = order.keyAt(offset ?? {})
    this.#order = order
    const id = config.query === '' ? columns[order.idColumn ?? -1] : undefined
    this.#generated = id?.generated && id.name
    if (waitsForTransactions(config)) this.#passed.restore(order, this.#after, offset ?? {})
  }

  /**
   * Reports the rows that are behind the offset, or that the database will put there. Returns a
   * batch if the offset has changed.
   */
  async check(): Promise<SourceBatch[]> {
    const [order, after] = [this.#order, this.#after]
    if (order?.firstOf(after) === undefined) return []
    await this.#checkGenerator(order)
    const before = this.#offsetOf(order, after)
    const error = await this.#passed.check(order, after)
    if (error !== undefined) this.#context.reportError(error)
    const offset = this.#offsetOf(order, after)
    return offset?.['recent'] === before?.['recent'] ? [] : [this.#batch([], offset)]
  }

  /** A restore takes the rows and their generator back, whereas a delete leaves the generator. */
  async #checkGenerator(order: RowOrder): Promise<void> {
    if (this.#generated === undefined) return
    const { name, from } = this.#selection
    const offset = BigInt(order.firstOf(this.#after) ?? 0)
    const select = `SELECT MAX(${order.terms[0]}) FROM ${from}`
    const highest = (await this.#database.query(select))[0]?.[0] ?? undefined
    if (highest !== undefined && BigInt(highest) >= offset) return
    const last = await this.#database.lastId(from, this.#generated)
    // A generator that is behind the rows is not in use.
    if (last === undefined || last >= offset || last < BigInt(highest ?? last)) return
    throw new ConnectError(
      `The ids of ${name} have gone back to ${last}, behind the offset ${offset}`,
      {
        hint: 'The table was restored or emptied, and its new rows would be missed. Stop the connector, and set its offset back to the last id that the table has kept.',
      },
    )
  }

  /** Returns how far to read next, or undefined if no new row is older than `cutoffMs`. */
  async findLimit(cutoffMs: number): Promise<string | undefined> {
    const select = this.#order?.selectLimit(this.#selection.from, this.#after, cutoffMs)
    return select && ((await this.#database.query(select))[0]?.[0] ?? undefined)
  }

  /** Reads the new rows up to a result of `findLimit`, or without one, all rows. */
  async *read(limit: string | undefined): AsyncGenerator<SourceBatch> {
    const { config, clock } = this.#context
    const { name, from } = this.#selection
    await this.#database.query('START TRANSACTION READ ONLY')
    const columns = await this.#describe()
    const select = `SELECT ${columns.map(({ expression }) => expression).join(', ')} FROM ${from}`
    const convert = this.#converter(columns)
    if (limit === undefined) {
      for await (const rows of this.#database.stream(select)) yield { records: convert(rows) }
      // A Kafka transaction ends only at an offset.
      yield this.#batch([], { polled: Math.floor(clock.now()) })
    } else {
      const order = new RowOrder(config, name, columns)
      this.#order = order
      const rows = this.#database.stream(`${select} ${order.range(this.#after, limit)}`)
      yield* this.#withOffsets(rows, order, convert)
    }
    await this.#database.query('COMMIT')
  }

  /** An offset follows only the last of the rows with equal keys, which the next row reveals. */
  async *#withOffsets(
    batches: AsyncIterable<readonly TextRow[]>,
    order: RowOrder,
    convert: (rows: readonly TextRow[]) => ConnectRecord[],
  ): AsyncGenerator<SourceBatch> {
    let last: RowKey | undefined
    /** The rows since the last offset. */
    let count = 0
    for await (const rows of batches) {
      const final = rows.at(-1)
      if (final === undefined) continue
      const key = order.keyOf(final)
      const end = rows.findLastIndex((row) => !isSameKey(order.keyOf(row), key)) + 1
      const complete = end > 0 ? order.keyOf(rows[end - 1] as TextRow) : last
      if (complete !== undefined && !isSameKey(complete, key)) {
        this.#passed.add(count + end)
        count = 0
        yield this.#batch(convert(rows.slice(0, end)), this.#offsetOf(order, complete))
      }
      count += rows.length - end
      yield { records: convert(rows.slice(end)) }
      last = key
    }
    if (last === undefined) return
    this.#after = last
    this.#passed.add(count)
    yield this.#batch([], this.#offsetOf(order, last))
  }

  #offsetOf(order: RowOrder, key: RowKey): SourcePosition | undefined {
    const offset = order.offsetOf(key)
    return offset && { ...offset, ...this.#passed.offsetAt(order, key) }
  }

  #batch(records: ConnectRecord[], position: SourcePosition | undefined): SourceBatch {
    const offset = position && { ...position, ...(this.#isPrecise && preciseOffset) }
    return { records, offsets: offset && [{ partition: this.#selection.partitions[0], offset }] }
  }

  async #describe(): Promise<PolledColumn[]> {
    const columns = await this.#database.describe(this.#selection.from)
    const names = columns.map(({ name }) => name)
    const repeated = names.find((name, index) => names.indexOf(name) !== index)
    if (repeated === undefined) return columns
    throw new ConnectError(`The query has two columns named ${repeated}`, { hint: 'Rename one.' })
  }

  #converter(described: readonly PolledColumn[]): (rows: readonly TextRow[]) => ConnectRecord[] {
    const isPrecise = this.#isPrecise && described.some(({ type }) => type.precise)
    const columns = described.map((column) =>
      isPrecise ? { ...column, type: column.type.precise ?? column.type } : column,
    )
    const headers = isPrecise ? [preciseHeader] : []
    const { name: table, schemaName, topic } = this.#selection
    const fields = columns.map(({ name, type, optional }) => ({
      name,
      schema: { ...type.schema, optional },
    }))
    const schema: DataSchema = { type: 'struct', name: schemaName, fields }
    const entryOf = ({ name, type, optional }: PolledColumn, text: string | null) => {
      try {
        const value = text === null ? null : type.convert(text)
        if (value === null && !optional) throw new DataError('it is required, but has no value')
        return [name, value] as [string, Value]
      } catch (cause) {
        const { message, hint = 'Cast or omit the column in a view or query.' } = cause as DataError
        throw new DataError(`Cannot convert column ${name} of ${table}: ${message}`, {
          cause,
          hint,
        })
      }
    }
    return (rows) => {
      if (!isPrecise) this.#dropped.notice(table, described, rows)
      return rows.flatMap((row) => {
        try {
          const entries = columns.map((column, index) => entryOf(column, row[index] ?? null))
          const value = { schema, value: Object.fromEntries(entries) }
          return { topic, key: nullData, value, headers }
        } catch (error) {
          this.#context.reportError(error as DataError)
          return []
        }
      })
    }
  }
}

function isSameKey(a: RowKey, b: RowKey): boolean {
  return a.timestamp === b.timestamp && a.incrementing === b.incrementing
}
