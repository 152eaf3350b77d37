import { DataError, type SinkRecord, type SinkTask, type SinkTaskContext } from '@naru/connect-api'
import { stringifyJson } from '@naru/data'
import { type Cell, type RowChange, rowChange } from './row-change.ts'
import type { sinkKeys } from './sink-config.ts'
import type { SinkDatabase } from './sink-database.ts'
import { SinkTables, type Target } from './sink-tables.ts'
import type { SqlValue } from './sql-values.ts'

type Context = Pick<SinkTaskContext<typeof sinkKeys>, 'config' | 'reportError'>

interface Write extends RowChange {
  readonly record: SinkRecord
  readonly target: Target
}

/** Consecutive writes that one statement can apply. */
type Run = readonly [Write, ...Write[]]

/** PostgreSQL and MySQL both count a statement's parameters in 16 bits. */
const maxParameters = 65_535

/** Applies each batch of records in order, in one transaction. */
export class TableSink implements SinkTask {
  readonly #context: Context
  readonly #database: SinkDatabase
  readonly #tables: SinkTables

  constructor(context: Context, database: SinkDatabase) {
    this.#context = context
    this.#database = database
    this.#tables = new SinkTables(database, context.config)
  }

  async put(records: readonly SinkRecord[]): Promise<void> {
    // DDL would commit a MySQL transaction, so the tables are prepared first.
    const writes: Write[] = []
    for (const record of records) {
      await this.#reportingErrors(record, async () => {
        const change = rowChange(record, this.#context.config)
        const target = change && (await this.#tables.targetOf(record.topic, change))
        if (change && target) writes.push({ ...change, record, target })
      })
    }
    if (writes.length === 0) return
    await this.#database.execute('BEGIN')
    try {
      for (const run of this.#runsOf(writes)) await this.#apply(run)
      await this.#database.execute('COMMIT')
    } catch (error) {
      if (!(error instanceof DataError)) throw error
      await this.#database.execute('ROLLBACK')
      // The error does not identify the row.
      for (const write of writes)
        await this.#reportingErrors(write.record, () => this.#apply([write]))
    }
  }

  async #reportingErrors(record: SinkRecord, action: () => Promise<void>): Promise<void> {
    try {
      await action()
    } catch (error) {
      if (!(error instanceof DataError)) throw error
      await this.#context.reportError(record, error)
    }
  }

  #runsOf(writes: readonly Write[]): Run[] {
    const runs: [Write, ...Write[]][] = []
    for (const write of writes) {
      const run = runs.at(-1)
      const width = write.key.length + write.cells.length
      const maxRows = Math.min(
        this.#context.config['batch.size'],
        Math.floor(maxParameters / width),
      )
      const fits =
        run !== undefined &&
        run.length < maxRows &&
        run[0].target === write.target &&
        run[0].op === write.op &&
        !this.#isUpdate(run[0]) &&
        !this.#isUpdate(write)
      if (fits) run.push(write)
      else runs.push([write])
    }
    return runs
  }

  /** An upsert cannot leave a NOT NULL column unchanged. */
  #isUpdate({ op, cells }: Write): boolean {
    const mode = this.#context.config['insert.mode']
    if (op !== 'write' || mode === 'insert') return false
    return mode === 'update' || cells.some((cell) => cell.isUnavailable)
  }

  async #apply(run: Run): Promise<void> {
    const [first] = run
    const { table, key } = first.target
    if (first.op === 'truncate') {
      await this.#execute(() => `DELETE FROM ${table}`)
    } else if (first.op === 'delete') {
      await this.#execute((bind) => {
        const keys = run.map((write) => `(${write.key.map(bind).join(', ')})`)
        return `DELETE FROM ${table} WHERE (${key.join(', ')}) IN (${keys.join(', ')})`
      })
    } else if (!this.#isUpdate(first)) {
      await this.#insert(run)
    } else if ((await this.#update(first)) === 0) {
      if (this.#context.config['insert.mode'] === 'upsert') await this.#insert(run)
    }
  }

  #insert(run: Run): Promise<number> {
    const { table, key, columns } = run[0].target
    const isUpsert = this.#context.config['insert.mode'] === 'upsert'
    // PostgreSQL rejects an upsert that affects a row twice.
    const keyOf = (write: Write) => stringifyJson(write.key.map((cell) => cell.value))
    const writes = isUpsert ? [...new Map(run.map((write) => [keyOf(write), write])).values()] : run
    return this.#execute((bind) => {
      const rows = writes.map((write) => `(${[...write.key, ...write.cells].map(bind).join(', ')})`)
      const insert = `INSERT INTO ${table} (${[...key, ...columns].join(', ')}) VALUES ${rows.join(', ')}`
      return isUpsert ? `${insert} ${this.#database.upsertClause(key, columns)}` : insert
    })
  }

  #update({ target, key, cells }: Write): Promise<number> {
    return this.#execute((bind) => {
      const assignments = cells.flatMap((cell, index) =>
        cell.isUnavailable ? [] : `${target.columns[index]} = ${bind(cell)}`,
      )
      const conditions = key.map((cell, index) => `${target.key[index]} = ${bind(cell)}`)
      const set = assignments.join(', ') || `${target.key[0]} = ${target.key[0]}`
      return `UPDATE ${target.table} SET ${set} WHERE ${conditions.join(' AND ')}`
    })
  }

  #execute(build: (bind: (cell: Cell) => string) => string): Promise<number> {
    const parameters: SqlValue[] = []
    const sql = build((cell) => this.#database.parameter(parameters.push(cell.value)))
    return this.#database.execute(sql, parameters)
  }
}
