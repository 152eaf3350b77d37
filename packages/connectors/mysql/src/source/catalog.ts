import { ConnectError, sleep, type TableProblem } from '@naru/connect-api'
import {
  CapturedTable,
  isSignalTable,
  isSinkTable,
  literalNames,
  nameFilter,
  reportCapturedColumns,
  reportUnmatchedFilters,
} from '@naru/relational'
import { quote, type Session } from '../connection.ts'
import { concurrentDdlError, privilegeErrors } from '../errors.ts'
import { BinlogFilter } from './binlog-filter.ts'
import type { ColumnDefinition } from './column-definition.ts'
import { eventSourceSchemas } from './event-source.ts'
import type { LaterDrops } from './later-drops.ts'
import { fromMariaDb } from './mariadb-catalog.ts'
import { mapColumn } from './mysql-types.ts'
import type { SourceContext } from './source-config.ts'
import type { TableName, Write } from './statement.ts'

/** One version of a table. The snapshot reads it from the catalog, and the log from table maps. */
export interface Description {
  readonly columns: readonly ColumnDefinition[]
  readonly primaryKey: readonly string[]
  /** Why the table cannot be captured. */
  readonly problem?: TableProblem | undefined
  /** The names of the catalog's columns, if `columns` are those of the log. */
  readonly present?: readonly string[]
}

export const quoteTable = ({ db, name }: TableName) => `${quote(db)}.${quote(name)}`

export const qualifiedName = ({ db, name }: TableName) => `${db}.${name}`

/** Assumes that the name of the database has no dot. */
export function parseName(qualified: string): TableName {
  const [db = '', ...rest] = qualified.split('.')
  return { db, name: rest.join('.') }
}

const systemDatabases = ['mysql', 'sys', 'information_schema', 'performance_schema']
const noSuchTableErrors = [1049, 1146]
const ddlRetries = { max: 20, intervalMs: 50 }

function ifHidden(error: { errno: number }): undefined {
  if (![...noSuchTableErrors, ...privilegeErrors].includes(error.errno)) throw error
}

const tablesQuery = `
  SELECT TABLE_SCHEMA AS db, TABLE_NAME AS name FROM information_schema.TABLES
  WHERE TABLE_TYPE IN ('BASE TABLE', 'SYSTEM VERSIONED', 'SEQUENCE') ORDER BY 1, 2`

const specialTableQuery = `
  SELECT TABLE_TYPE AS type FROM information_schema.TABLES
  WHERE TABLE_SCHEMA = ? AND TABLE_NAME = ? AND TABLE_TYPE IN ('SYSTEM VERSIONED', 'SEQUENCE')`

const columnNamesQuery = `
  SELECT TABLE_SCHEMA AS db, TABLE_NAME AS name, COLUMN_NAME AS \`column\`
  FROM information_schema.COLUMNS WHERE TABLE_SCHEMA IN (?)`

const columnsQuery = `
  SELECT COLUMN_NAME AS name, COLUMN_TYPE AS type, IS_NULLABLE AS nullable, COLUMN_KEY AS \`key\`,
    CAST(COLUMN_DEFAULT AS CHAR) AS \`default\`, EXTRA AS extra,
    CHARACTER_SET_NAME AS charset, CAST(GENERATION_EXPRESSION AS CHAR) AS expression
  FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = ? AND TABLE_NAME = ?
  ORDER BY ORDINAL_POSITION`

interface ColumnRow {
  readonly name: string
  readonly type: string
  readonly nullable: 'YES' | 'NO'
  readonly key: string
  readonly default: string | null
  readonly extra: string
  readonly charset: string | null
  readonly expression: string | null
}

/** MariaDB hides REFERENTIAL_CONSTRAINTS from a user who may only select. */
const childTablesQuery = `
  SELECT DISTINCT TABLE_SCHEMA AS db, TABLE_NAME AS name FROM information_schema.KEY_COLUMN_USAGE
  WHERE REFERENCED_TABLE_NAME IS NOT NULL ORDER BY 1, 2`

const programsQuery = `
  SELECT 'table' AS kind, TABLE_SCHEMA AS db, TABLE_NAME AS name FROM information_schema.TABLES
  WHERE TABLE_TYPE = 'VIEW'
  UNION SELECT 'table', EVENT_OBJECT_SCHEMA, EVENT_OBJECT_TABLE FROM information_schema.TRIGGERS
  UNION SELECT 'function', ROUTINE_SCHEMA, ROUTINE_NAME FROM information_schema.ROUTINES`

/** Describes tables as one connection sees them now. */
export class Catalog {
  readonly #context: SourceContext
  readonly #session: Session
  readonly #isDatabase: (name: string) => boolean
  readonly #isTable: (name: string) => boolean
  #binlogFilter: BinlogFilter | undefined
  #writePaths: { databases: Set<string>; programs: Set<string>; drops: LaterDrops } | undefined

  constructor(context: SourceContext, session: Session) {
    this.#context = context
    this.#session = session
    const { config } = context
    this.#isDatabase = nameFilter(config['database.include.list'], config['database.exclude.list'])
    this.#isTable = nameFilter(config['table.include.list'], config['table.exclude.list'])
  }

  /** Whether the database passes the filters. Its tables may still be excluded. */
  mayCapture(db: string): boolean {
    return !systemDatabases.includes(db) && this.#isDatabase(db)
  }

  isCaptured({ db, name }: TableName): boolean {
    const qualified = `${db}.${name}`
    return (
      isSignalTable(this.#context.config, qualified) ||
      (this.mayCapture(db) && !isSinkTable(name) && this.#isTable(qualified))
    )
  }

  async capturedTables(): Promise<TableName[]> {
    const tables = await this.#query<TableName[]>(tablesQuery)
    return tables.filter((table) => this.isCaptured(table))
  }

  /** The tables that `table.include.list` spells out, and that are absent or hidden. */
  async unlistedTables(): Promise<TableName[]> {
    const named = literalNames(this.#context.config['table.include.list'])
    if (named.length === 0) return []
    const listed = new Set(
      (await this.capturedTables()).map((it) => qualifiedName(it).toLowerCase()),
    )
    const unlisted = named.filter((name) => !listed.has(name.toLowerCase()))
    return unlisted.map(parseName).filter((table) => this.isCaptured(table))
  }

  /** Returns an error if the user may not read a table. Unlike a query, PREPARE keeps no lock. */
  async checkAccess(table: TableName): Promise<ConnectError | undefined> {
    try {
      await this.#query('PREPARE naru_access FROM ?', [`SELECT 1 FROM ${quoteTable(table)}`])
      return undefined
    } catch (cause) {
      // Any other error says nothing about privileges, and is left to the statement that reads.
      if (!privilegeErrors.includes((cause as { errno: number }).errno)) return undefined
      const hint = `Grant SELECT on ${qualifiedName(table)} to the connector's user, or exclude the table.`
      return new ConnectError((cause as Error).message, { cause, hint })
    }
  }

  /** Returns the patterns of `column.exclude.list` that match nothing. */
  async reportUnmatchedFilters(): Promise<string[]> {
    const { config } = this.#context
    const tables = await this.#query<TableName[]>(tablesQuery)
    const databases = new Set(tables.flatMap((table) => (this.isCaptured(table) ? table.db : [])))
    const lists = config['column.include.list'] + config['column.exclude.list']
    const needsColumns = lists !== '' || this.#context.reportColumns !== undefined
    const rows = await this.#query<(TableName & { column: string })[]>(columnNamesQuery, [
      needsColumns ? ['', ...databases] : [''],
    ])
    const columns = Map.groupBy(rows, quoteTable)
    const filtered = tables.map((table) => ({
      namespace: table.db,
      name: table.name,
      isCaptured: this.isCaptured(table),
      columns: columns.get(quoteTable(table))?.map(({ column }) => column) ?? [],
    }))
    reportCapturedColumns(this.#context, filtered)
    return reportUnmatchedFilters(this.#context, 'database', filtered)
  }

  /** The tables that have a foreign key. */
  childTables(): Promise<TableName[]> {
    return this.#query<TableName[]>(childTablesQuery)
  }

  /** Undefined if the user may not see the table, and empty if it does not exist. */
  async showCreate(table: TableName): Promise<string | undefined> {
    const rows = await this.#query(`SHOW CREATE TABLE ${quoteTable(table)}`).catch((error) =>
      noSuchTableErrors.includes(error.errno) ? [] : ifHidden(error),
    )
    return rows && (rows[0]?.['Create Table'] ?? '')
  }

  /** A source that only takes a snapshot needs no table in the binlog. */
  async binlogFilter(): Promise<BinlogFilter> {
    this.#binlogFilter ??=
      this.#context.config['snapshot.mode'] === 'initial_only'
        ? new BinlogFilter('', '', false)
        : await BinlogFilter.read(this.#session)
    return this.#binlogFilter
  }

  /** Whether the server runs the actions of foreign keys above InnoDB, and logs their rows. */
  async logsActions(): Promise<boolean> {
    // The variable is deprecated. A server that has lost it has no native foreign keys either.
    const [native] = await this.#query("SHOW GLOBAL VARIABLES LIKE 'innodb_native_foreign_keys'")
    if (native !== undefined) return native['Value'] === 'OFF'
    const [server] = await this.#query('SELECT VERSION() AS version')
    return !this.isMariaDb && Number.parseFloat(server?.['version'] ?? '') >= 9.6
  }

  /** DDL is logged before the catalog shows it. Its lock lasts until then. */
  async awaitDdl(table: TableName): Promise<void> {
    await this.#query(`SHOW INDEX FROM ${quoteTable(table)}`).catch(ifHidden)
  }

  /** A table that does not exist has no columns. */
  async describe(table: TableName): Promise<Description> {
    const rows = await this.#query<ColumnRow[]>(columnsQuery, [table.db, table.name])
    const columns = rows.map(({ name, type, nullable, extra, default: text, ...row }) => ({
      name,
      type,
      optional: nullable === 'YES',
      default: text,
      isComputed: /GENERATED/.test(extra),
      charset: row.charset,
      generation: row.expression || /auto_increment/.exec(extra)?.[0],
    }))
    const hasKey = rows.some(({ key }) => key === 'PRI')
    const primaryKey = hasKey ? await this.#firstIndex(table) : []
    const unlogged = (await this.binlogFilter()).problemOf(table.db)
    if (!this.isMariaDb) return { columns, primaryKey, problem: unlogged }
    // The log has their history or their cache as rows, which no query returns.
    const [special] = await this.#query(specialTableQuery, [table.db, table.name])
    const problem = special && {
      reason: `Cannot capture the ${special['type']} table ${qualifiedName(table)}`,
      remedy: 'Omit it with table.exclude.list.',
    }
    return { columns: columns.map(fromMariaDb), primaryKey, problem: problem ?? unlogged }
  }

  get isMariaDb(): boolean {
    return this.#session.isMariaDb
  }

  /**
   * The server fails a read instead of waiting for DDL if that could deadlock. Without a retry, a
   * migration would restart the task.
   */
  async #query<Result = Record<string, string>[]>(
    sql: string,
    values?: unknown[],
  ): Promise<Result> {
    for (let retries = 0; ; retries++) {
      try {
        return await this.#session.query<Result>(sql, values)
      } catch (error) {
        const { errno } = error as { errno?: number }
        if (errno !== concurrentDdlError || retries === ddlRetries.max) throw error
      }
      await sleep(this.#context.clock, ddlRetries.intervalMs, this.#context.signal)
    }
  }

  /**
   * The server lists the primary key first. Without one, it promotes the first unique key of whole,
   * stored NOT NULL columns, and the binlog names that key too.
   */
  async #firstIndex(table: TableName): Promise<string[]> {
    const parts = await this.#query(`SHOW INDEX FROM ${quoteTable(table)}`).catch((error) => {
      if (noSuchTableErrors.includes(error.errno)) return []
      throw error
    })
    return parts
      .filter((part) => part['Key_name'] === parts[0]?.['Key_name'])
      .map((part) => part['Column_name'] as string)
  }

  tableOf(
    { db, name }: TableName,
    { columns, primaryKey, problem, present }: Description,
  ): CapturedTable<unknown> {
    return new CapturedTable(this.#context, {
      name: `${db}.${name}`,
      columns: columns.map((column) => mapColumn(this.#context.config, column)),
      primaryKey,
      problem,
      layout: { present },
      sourceSchema: eventSourceSchemas[this.#context.config['connector.adapter']],
    })
  }

  /**
   * Whether a write may reach a captured table, directly or through a view, a trigger or a stored
   * function. `accessed` lists the databases that it read or wrote, if the server logged them.
   * `findDrops` returns what was dropped after the write.
   */
  async mayReachCaptured(
    write: Write,
    accessed: readonly string[] | undefined,
    findDrops: () => Promise<LaterDrops>,
  ): Promise<boolean> {
    if (write.targets.some((table) => this.isCaptured(table))) return true
    const keyOf = (kind: string, table: TableName) => `${kind} ${quoteTable(table)}`.toLowerCase()
    if (this.#writePaths === undefined) {
      const programs = await this.#query<(TableName & { kind: string })[]>(programsQuery)
      this.#writePaths = {
        databases: new Set((await this.capturedTables()).map(({ db }) => db)),
        programs: new Set(programs.map((program) => keyOf(program.kind, program))),
        drops: await findDrops(),
      }
    }
    const { databases, programs, drops } = this.#writePaths
    const isUnnamed = (db: string) => !write.databases.includes(db)
    const reached = accessed?.filter(
      (db) =>
        databases.has(db) ||
        drops.hasCapturedTableIn(db) ||
        (isUnnamed(db) && this.mayCapture(db) && drops.hasDatabase(db)),
    )
    if (reached?.length === 0) return false
    // The user may lack the privileges to see the program that accessed an unnamed database.
    return (
      reached?.some(isUnnamed) ||
      drops.hasProgramOf(write) ||
      write.targets.some((table) => programs.has(keyOf('table', table))) ||
      write.calls.some((name) => programs.has(keyOf('function', name)))
    )
  }

  /** Call this after each DDL statement in the log. */
  invalidate(): void {
    this.#writePaths = undefined
  }
}
