/**
 * The table `naru_table_versions`, in which a SQL sink stores the table version and columns that it
 * has applied to each copy. There is one state for each topic and source table that writes to the
 * copy (copy-state.ts). The states are in the target database, so that they commit together with
 * the rows.
 */
import { ConnectError, RetriableError } from '@naru/connect-api'
import { withLoadVersions } from '../copy/protocol.ts'
import type { Alteration } from './alteration.ts'
import type { CopyState } from './copy-state.ts'
import type { Rename } from './kept-indexes.ts'
import { type Index, quoteTable, type SinkDatabase, type TableName } from './sink-database.ts'
import { stateTableName } from './table-name.ts'

export interface StoredState extends CopyState {
  /** DDL that may not have run, because MySQL commits it separately. It blocks all writes. */
  readonly pending?: Alteration | undefined
  /** Likewise, what remains to be done to the load's table. */
  readonly pendingLoad?: 'reset' | 'complete' | undefined
  /** The kind of the load's table. With a draft, this state has the draft's columns and key. */
  readonly seenIn?: 'marks' | 'draft' | undefined
  /** The DDL that the copy gets at the end of the load. */
  readonly deferred?: Alteration | undefined
  /** The fields that `pending` and `deferred` presumably rename, in order. */
  readonly renamed?: readonly Rename[] | undefined
  /** The indexes that the copy had before that DDL, while it may lack some. */
  readonly indexes?: readonly Index[] | undefined
  /**
   * An alteration that the sink has left to the table's owner, and the state that takes effect once
   * it is made. The sink cannot wait for the record that caused it to arrive again: a restart first
   * delivers earlier records, which under the old state would not fit the altered table.
   */
  readonly awaited?: { readonly state: CopyState; readonly alteration: Alteration } | undefined
}

export interface Copy {
  readonly store: StateTable
  /** The table's name within its schema. */
  readonly table: string
  /** The states as they were read. Undefined if there is no state table to read. */
  readonly text: string | undefined
  readonly states: readonly StoredState[]
}

export async function readCopy(store: StateTable, table: string): Promise<Copy> {
  const [text = '[]'] = await store.read([table])
  return { store, table, text, states: JSON.parse(text).map(withLoadVersions) }
}

/** The state table of one schema. */
export class StateTable {
  readonly #database: SinkDatabase
  readonly #name: TableName
  readonly #quoted: string
  #isUsable = false
  /** Why the task could not create the table. */
  #failure: ConnectError | undefined

  constructor(database: SinkDatabase, schema: string | undefined) {
    this.#database = database
    this.#name = { schema, name: stateTableName }
    this.#quoted = quoteTable(database, this.#name)
  }

  get schema(): string | undefined {
    return this.#name.schema
  }

  get isRefused(): boolean {
    return this.#failure !== undefined
  }

  async isUsable(): Promise<boolean> {
    this.#isUsable ||= await this.#database.isAccessible(this.#name)
    return this.#isUsable
  }

  /** Tries once. The statement also fails if another task runs it at the same time. */
  async create(): Promise<void> {
    if (this.isRefused || (await this.isUsable())) return
    try {
      await this.#database.execute(this.#definition())
    } catch (error) {
      if (!(error instanceof ConnectError) || error instanceof RetriableError) throw error
      this.#failure = error
    }
  }

  /** The error for a change that cannot be followed without the table. */
  missing(source: string): ConnectError {
    return new ConnectError(
      `Following a table-wide change of ${source} requires the table ${this.#quoted}: ${this.#failure?.message}`,
      {
        hint: `Run ${this.#definition()}, and grant the connector's user SELECT, INSERT, UPDATE and DELETE on it.`,
      },
    )
  }

  /** Returns the states of each table as a JSON array, whose text changes only with them. */
  async read(tables: readonly string[], lockClause = ''): Promise<string[]> {
    const markers = tables.map((_, at) => this.#database.parameter(at + 1)).join(', ')
    const rows = await this.#database.select(
      `SELECT table_name AS name, state FROM ${this.#quoted} WHERE table_name IN (${markers})
       ORDER BY table_name, topic, source_table ${lockClause}`,
      tables,
    )
    const byTable = Map.groupBy(rows, (row) => row['name'])
    return tables.map((table) => `[${byTable.get(table)?.map((row) => row['state']) ?? ''}]`)
  }

  /** Returns the states that have a load's table, each with the name of its copy. */
  async listLoads(): Promise<{ name: string; state: StoredState }[]> {
    const rows = await this.#database.select(
      `SELECT table_name AS name, state FROM ${this.#quoted} WHERE state LIKE '%"seenIn":%'`,
    )
    const prefix = this.schema === undefined ? '' : `${this.schema}.`
    return rows.map((row) => ({ name: prefix + row['name'], state: JSON.parse(`${row['state']}`) }))
  }

  async write(table: string, state: StoredState): Promise<void> {
    const markers = [1, 2, 3, 4].map((position) => this.#database.parameter(position)).join(', ')
    const key = ['table_name', 'topic', 'source_table']
    await this.#database.execute(
      `INSERT INTO ${this.#quoted} (${key.join(', ')}, state) VALUES (${markers})
       ${this.#database.upsertClause(key, ['state'])}`,
      [table, state.topic, state.table, JSON.stringify(state)],
    )
  }

  async delete(table: string): Promise<void> {
    const sql = `DELETE FROM ${this.#quoted} WHERE table_name = ${this.#database.parameter(1)}`
    await this.#database.execute(sql, [table])
  }

  #definition(): string {
    const [name, text] = [true, false].map((it) =>
      this.#database.columnType({ kind: 'string' }, it),
    )
    const columns = `table_name ${name}, topic ${name}, source_table ${name}, state ${text} NOT NULL`
    return `CREATE TABLE ${this.#quoted} (${columns}, PRIMARY KEY (table_name, topic, source_table))`
  }
}
