/**
 * Presents a source's table and a sink's table as rows that can be compared. Each source row goes
 * through the transforms and the sink's own conversion, which yields the row that the sink should
 * have.
 */
import { isDeepStrictEqual } from 'node:util'
import {
  ConnectError,
  DataError,
  type RowKey,
  type SinkRecord,
  type SinkRow,
  type SinkTable,
  type SourceTable,
} from '@naru/connect-api'
import type { Row } from './checksums.ts'
import type { TablePair } from './comparison.ts'
import type { Route } from './routing.ts'

/** The pipeline of one table. */
export interface Transport {
  /** Like `TablePair.catchUp`. */
  catchUp(): Promise<() => AsyncIterable<readonly SinkRecord[]>>
  resend(keys: readonly RowKey[] | undefined): Promise<void>
  /** Lets the worker's other work run. Rejects if the verification has ended. */
  pause(): Promise<void>
}

const keysOf = (ids: readonly string[] | undefined) => ids?.map((id) => JSON.parse(id) as RowKey)

export class ConnectedTables implements TablePair {
  /** Whether every row so far has had the same key in the source and in the sink. */
  canResendKeys = true
  readonly keyFields: readonly string[]
  /** The fields that are compared. */
  readonly valueFields: readonly string[]
  readonly ignoredColumns: readonly string[]
  readonly #source: SourceTable
  readonly #route: Route
  readonly #copy: SinkTable
  readonly #transport: Transport
  readonly #isCompared: (value: unknown, index: number) => boolean

  /** @throws ConnectError if the copy's key is not a function of the source's row. */
  constructor(source: SourceTable, route: Route, copy: SinkTable, transport: Transport) {
    const [first, second] = route.samples.map((sample) => copy.rowOf(sample))
    if (first?.values === undefined || second?.values === undefined) {
      throw new ConnectError('The sink does not write all changes of a row to the same table')
    }
    if (!isDeepStrictEqual(first.key, second.key)) {
      throw new ConnectError(`The key (${copy.keyFields.join(', ')}) varies with each change`)
    }
    // Compare only the fields that are equal in both samples. The others describe the change and
    // not the row, such as its time, and cannot be derived by reading the source table.
    this.#isCompared = (_, at) => first.values?.[at] === second.values?.[at]
    this.keyFields = copy.keyFields
    this.valueFields = copy.valueFields.filter(this.#isCompared)
    const metadata = copy.valueFields.filter((name, at) => !this.#isCompared(name, at))
    const omitted = source.omittedColumns ?? []
    this.ignoredColumns = [...new Set([...omitted, ...metadata, ...copy.otherColumns])]
    this.#source = source
    this.#route = route
    this.#copy = copy
    this.#transport = transport
  }

  readonly source = (ids?: readonly string[]) =>
    this.#map(this.#source.scan(this.canResendKeys ? keysOf(ids) : undefined), (row) => {
      const expected = this.#copy.rowOf(this.#route.apply(row.record))
      if (expected?.values === undefined) {
        throw new ConnectError('The sink routes or deletes rows by their values')
      }
      this.canResendKeys &&=
        row.key?.length === expected.key.length &&
        row.key.every((text, at) => text === expected.key[at])
      return expected
    })

  readonly copy = (ids?: readonly string[]) => this.#map(this.#copy.scan(keysOf(ids)), (row) => row)

  async catchUp(): Promise<() => AsyncIterable<readonly Row[]>> {
    const changes = await this.#transport.catchUp()
    return () =>
      this.#map(changes(), (record) => {
        try {
          return this.#copy.rowOf(record)
        } catch (error) {
          // The sink cannot have written this record either.
          if (error instanceof DataError) return undefined
          throw error
        }
      })
  }

  resend(ids?: readonly string[]): Promise<void> {
    return this.#transport.resend(keysOf(ids))
  }

  async *#map<T>(
    batches: AsyncIterable<readonly T[]>,
    convert: (item: T) => SinkRow | undefined,
  ): AsyncGenerator<Row[]> {
    const comparesAll = this.valueFields.length === this.#copy.valueFields.length
    for await (const items of batches) {
      const rows: Row[] = []
      for (const item of items) {
        const row = convert(item)
        if (row === undefined) continue
        const values = comparesAll ? row.values : row.values?.filter(this.#isCompared)
        rows.push({ id: JSON.stringify(row.key), values })
      }
      yield rows
      await this.#transport.pause()
    }
  }
}
