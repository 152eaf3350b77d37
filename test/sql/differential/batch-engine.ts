/** The oracle: runs a query once over all of its input. */
import { type DuckDBConnection, DuckDBInstance } from '@duckdb/node-api'
import { type Event, sourceColumns, streamNames, tableNames } from './data.ts'
import type { Query } from './queries.ts'

/**
 * A stream has every event. A table has the last row that was written for each key, and its
 * `_VERSIONS` have each row from its time `TS` until that of the next.
 */
function schema(): string {
  const columns = sourceColumns.map(({ name, type }) => `${name} ${type}`)
  const log = (name: string) => `FROM EVENTS WHERE SOURCE = '${name}'`
  const until = 'LEAD(TS, 1, 9e15::BIGINT) OVER (PARTITION BY ID ORDER BY TS) AS UNTIL'
  const isLast = 'N = MAX(N) OVER (PARTITION BY ID)'
  return [
    `CREATE TABLE EVENTS (SOURCE STRING, N INT, ${columns}, TS BIGINT, IS_DELETE BOOLEAN)`,
    ...streamNames.map((name) => `CREATE VIEW ${name} AS ${log(name)}`),
    ...tableNames.flatMap((name) => [
      `CREATE VIEW ${name} AS ${log(name)} QUALIFY ${isLast} AND NOT IS_DELETE`,
      `CREATE VIEW ${name}_VERSIONS AS SELECT *, ${until} ${log(name)} QUALIFY NOT IS_DELETE`,
    ]),
  ].join(';')
}

export class BatchEngine implements Disposable {
  readonly #instance: DuckDBInstance
  readonly #connection: DuckDBConnection

  private constructor(instance: DuckDBInstance, connection: DuckDBConnection) {
    this.#instance = instance
    this.#connection = connection
  }

  static async open(): Promise<BatchEngine> {
    const instance = await DuckDBInstance.create(':memory:', { threads: '1' })
    const connection = await instance.connect()
    await connection.run(schema())
    return new BatchEngine(instance, connection)
  }

  /**
   * Returns numbers, strings and nulls. Timestamps are epoch milliseconds.
   * @param until Limits the result to the rows whose `timeColumn` is not later.
   */
  async run(query: Query, events: readonly Event[], until?: number): Promise<unknown[][]> {
    const { batch, columns, timeColumn = 'NULL' } = query
    const where = until === undefined ? '' : `WHERE CAST(${timeColumn} AS BIGINT) <= ${until}`
    const list = columns.map(({ name, kind }) => {
      if (kind === 'string') return name
      return `CAST(${kind === 'timestamp' ? `EPOCH_MS(${name})` : name} AS DOUBLE)`
    })
    const connection = this.#connection
    await connection.run('BEGIN')
    try {
      await this.#insert(events)
      return (await connection.runAndReadAll(`SELECT ${list} FROM (${batch}) ${where}`)).getRowsJS()
    } catch (cause) {
      throw new Error(`DuckDB cannot run ${batch}`, { cause })
    } finally {
      await connection.run('ROLLBACK')
    }
  }

  /** Returns the rows of the last statement, or the error of one that fails for a value. */
  async runScript(statements: readonly string[]): Promise<unknown[][] | Error> {
    const connection = this.#connection
    await connection.run('BEGIN')
    try {
      for (const statement of statements.slice(0, -1)) await connection.runAndReadAll(statement)
      return (await connection.runAndReadAll(statements.at(-1)!)).getRowsJS()
    } catch (cause) {
      if (/(Conversion|Out of Range) Error/.test(`${cause}`)) return cause as Error
      throw new Error(`DuckDB cannot run ${statements.join(';\n')}`, { cause })
    } finally {
      await connection.run('ROLLBACK')
    }
  }

  [Symbol.dispose](): void {
    this.#connection.closeSync()
    this.#instance.closeSync()
  }

  async #insert(events: readonly Event[]): Promise<void> {
    const appender = await this.#connection.createAppender('EVENTS')
    for (const [index, { source, key, values, time }] of events.entries()) {
      appender.appendVarchar(source.name)
      appender.appendInteger(index)
      for (const [position, { kind }] of sourceColumns.entries()) {
        const value = (position === 0 ? key : values?.[position - 1]) ?? null
        if (value === null) appender.appendNull()
        else
          appender.appendVarchar(kind === 'timestamp' ? new Date(value).toISOString() : `${value}`)
      }
      appender.appendBigInt(BigInt(time))
      appender.appendBoolean(values === null)
      appender.endRow()
    }
    appender.closeSync()
  }
}
