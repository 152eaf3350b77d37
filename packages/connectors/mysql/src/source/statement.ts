/** Finds the tables that a logged statement affects. The server has checked its syntax. */
import { type AddedColumn, addedColumns } from './added-columns.ts'
import { type Alteration, alterationOf } from './alterations.ts'
import type { StatementEvent } from './binlog/events.ts'
import type { Charsets } from './charsets.ts'
import { type Token, TokenWindow, tokenize } from './sql-tokens.ts'

export interface TableName {
  readonly db: string
  readonly name: string
}

/** A change of rows that was logged as a statement. */
export interface Write {
  readonly kind: 'write'
  /** The tables and views that may be written. For a join, that is all of its tables. */
  readonly targets: readonly TableName[]
  /** The names before a parenthesis, any of which may be a stored function. */
  readonly calls: readonly TableName[]
  /** The default database, and every name that qualifies another. */
  readonly databases: readonly string[]
}

export interface TableChange {
  readonly type: 'CREATE' | 'ALTER' | 'DROP' | 'TRUNCATE'
  readonly table: TableName
  /** The former name of a renamed table. */
  readonly previous?: TableName
}

const programTypes = ['VIEW', 'TRIGGER', 'FUNCTION'] as const
type ProgramType = (typeof programTypes)[number]

/** DDL, or any other statement that writes no rows of its own. */
export interface Definition {
  readonly kind: 'definition'
  readonly sql: string
  readonly changes: readonly TableChange[]
  /** The subject of CREATE, ALTER or DROP DATABASE. */
  readonly database?: { readonly type: string; readonly name: string }
  /** The subjects of DROP VIEW, DROP TRIGGER or DROP FUNCTION. */
  readonly dropped?: { readonly type: ProgramType; readonly names: readonly TableName[] }
  /** Includes, in lower case, every column that is redefined. Undefined if all of them may be. */
  readonly columns?: ReadonlySet<string>
  readonly added?: ReadonlyMap<string, AddedColumn>
  readonly alteration?: Alteration
  /** Whether a CREATE TABLE has IF NOT EXISTS, which is logged even if it does nothing. */
  readonly mayExist?: boolean
  /** Whether rows and a commit follow, as for CREATE TABLE ... SELECT in row format. */
  readonly startsTransaction?: boolean
}

export type Statement = Write | Definition

/** Whether DDL for a table may have changed the definition of this column. */
export function touches({ columns }: Pick<Definition, 'columns'>, column: string): boolean {
  return columns?.has(column.toLowerCase()) ?? true
}

/**
 * `database` is the session's default database. `foldsNames` puts the names of databases and tables
 * in lower case, as a server with `lower_case_table_names=1` stores them.
 */
export function parseStatement(
  sql: string,
  database: string,
  sqlMode: number,
  foldsNames = false,
): Statement {
  return new Parser(sql, database, sqlMode, foldsNames).statement()
}

/** Returns a function that parses events, which are in the character set of their client. */
export function statementParser(charsets: Pick<Charsets, 'decoderOf'>, foldsNames: boolean) {
  return async ({ sql, collation, database, sqlMode }: StatementEvent): Promise<Statement> => {
    const decode = await charsets.decoderOf(collation)
    const text = decode?.(sql, 0, sql.length) ?? sql.toString()
    return parseStatement(text, database, sqlMode, foldsNames)
  }
}

const maxPrefixSize = 4096

/** Recognizes most writes by their first word, without decoding them. */
export function isPlainWrite(sql: Buffer): boolean {
  const [first] = tokenize(sql.toString('latin1', 0, maxPrefixSize), 0)
  return ['INSERT', 'REPLACE', 'UPDATE', 'DELETE'].includes(first?.key ?? '')
}

/** QUICK is absent because it is not a reserved word, and so may name a table. */
const modifiers = ['LOW_PRIORITY', 'HIGH_PRIORITY', 'DELAYED', 'IGNORE']

/** Removes MariaDB's IF EXISTS and IF NOT EXISTS. */
function withoutConditions(tokens: readonly Token[]): Token[] {
  const isCondition = (at: number) =>
    tokens[at]?.key === 'EXISTS' ||
    (['IF', 'NOT'].includes(tokens[at]?.key ?? '') && tokens[at + 1]?.key === 'EXISTS') ||
    (tokens[at]?.key === 'IF' && tokens[at + 1]?.key === 'NOT')
  return tokens.filter((_, at) => !isCondition(at))
}

class Parser {
  readonly #sql: string
  readonly #sqlMode: number
  readonly #foldsNames: boolean
  readonly #database: string
  #tokens: TokenWindow
  #at = 0

  constructor(sql: string, database: string, sqlMode: number, foldsNames: boolean) {
    this.#sql = sql
    this.#sqlMode = sqlMode
    this.#foldsNames = foldsNames
    this.#database = this.#fold(database)
    this.#tokens = new TokenWindow(() => tokenize(sql, sqlMode))
  }

  statement(): Statement {
    if (this.#tokens.get(1)?.key === 'STATEMENT' && this.#accept('SET') && this.#seek('FOR'))
      this.#at++
    if (this.#accept('WITH')) this.#seek('UPDATE', 'DELETE')
    const verb = this.#tokens.get(this.#at++)?.key
    switch (verb) {
      case 'INSERT':
      case 'REPLACE':
        this.#skip(...modifiers)
        this.#accept('INTO')
        return this.#write([this.#table()])
      case 'LOAD':
        this.#seek('TABLE')
        this.#at++
        return this.#write([this.#table()])
      case 'UPDATE':
        this.#skip(...modifiers)
        return this.#write(this.#tableReferences('SET'))
      case 'DELETE':
        return this.#delete()
      // A stored function that wrote is logged as a SELECT of it.
      case 'SELECT':
      case 'DO':
        return this.#write([])
      case 'TRUNCATE':
        this.#accept('TABLE')
        return this.#changing({ type: 'TRUNCATE', table: this.#table() })
      case 'RENAME':
        return this.#accept('TABLE', 'TABLES') ? this.#rename() : this.#changing()
      case 'CREATE':
      case 'ALTER':
      case 'DROP':
        return this.#definition(verb)
      default:
        return this.#changing()
    }
  }

  /** The list before FROM or USING names aliases of the tables after it. */
  #delete(): Write {
    this.#skip(...modifiers, 'QUICK')
    const hasFrom = this.#accept('FROM')
    const start = this.#at
    if (this.#seek(hasFrom ? 'USING' : 'FROM')) this.#at++
    else this.#at = start
    return this.#write(this.#tableReferences('WHERE', 'ORDER', 'LIMIT'))
  }

  #definition(verb: 'CREATE' | 'ALTER' | 'DROP'): Statement {
    this.#skip('OR', 'REPLACE', 'ONLINE')
    const ignoresErrors = this.#accept('IGNORE')
    this.#skip('ONLINE', 'UNIQUE', 'FULLTEXT', 'SPATIAL')
    if (this.#accept('INDEX')) {
      this.#seek('ON')
      this.#at++
      return { ...this.#changing({ type: 'ALTER', table: this.#table() }), columns: new Set() }
    }
    const type = programTypes.find((key) => verb === 'DROP' && this.#accept(key))
    if (type !== undefined) {
      this.#skip('IF', 'EXISTS')
      return { ...this.#changing(), dropped: { type, names: this.#tables() } }
    }
    const isDatabase = this.#accept('DATABASE', 'SCHEMA')
    if (!isDatabase && !this.#accept('TABLE', 'TABLES')) return this.#changing()
    const mayExist = this.#accept('IF')
    this.#skip('NOT', 'EXISTS')
    // The server logs the subject of these statements as their default database.
    if (isDatabase) return { ...this.#changing(), database: { type: verb, name: this.#database } }
    if (verb === 'CREATE') return this.#createTable(this.#table(), mayExist)
    if (verb === 'ALTER') return this.#alterTable(this.#table(), ignoresErrors)
    return this.#changing(...this.#tables().map((table) => ({ type: verb, table })))
  }

  #createTable(table: TableName, mayExist: boolean): Statement {
    let startsTransaction = false
    for (; this.#tokens.get(this.#at); this.#at++) {
      const key = this.#tokens.get(this.#at)?.key
      const previous = this.#tokens.get(this.#at - 1)?.key
      const isQuery =
        key === 'SELECT' || key === 'TABLE' || (previous === 'VALUES' && key === 'ROW')
      if (isQuery) return this.#write([table])
      startsTransaction = previous === 'START' && key === 'TRANSACTION'
    }
    return { ...this.#changing({ type: 'CREATE', table }), startsTransaction, mayExist }
  }

  #alterTable(table: TableName, ignoresErrors: boolean): Definition {
    this.#skipWait()
    const columns = new Set<string>()
    for (let at = this.#at; this.#tokens.get(at); at++) {
      const { name, depth } = this.#tokens.get(at) as Token
      const isPlacement = this.#tokens.get(at - 1)?.key === 'AFTER' && this.#isClauseEnd(at + 1)
      if (name !== undefined && depth === 0 && !isPlacement) columns.add(name.toLowerCase())
    }
    const clauses = withoutConditions([...tokenize(this.#sql, this.#sqlMode)].slice(this.#at))
    const added = addedColumns(this.#sql, clauses)
    // MariaDB's ALTER IGNORE deletes the rows that violate a new key.
    const alteration: Alteration = {
      ...alterationOf(clauses, [...added.keys()]),
      ...(ignoresErrors && { rows: 'replaced' }),
    }
    const partner = this.#exchangedTable()
    let change: TableChange = { type: 'ALTER', table }
    while (this.#seek('RENAME')) {
      this.#at++
      if (this.#accept('COLUMN', 'INDEX', 'KEY')) continue
      this.#accept('TO', 'AS', '=')
      change = { type: 'ALTER', table: this.#table(), previous: table }
    }
    if (change.previous) return { ...this.#changing(change), alteration }
    const changes = partner ? [change, { type: 'ALTER', table: partner } as const] : [change]
    // A conversion of the character set names no column.
    return {
      ...this.#changing(...changes),
      ...(alteration.modified && { columns }),
      added,
      alteration,
    }
  }

  /** The table of EXCHANGE PARTITION p WITH TABLE, whose rows are replaced too. */
  #exchangedTable(): TableName | undefined {
    const start = this.#at
    const isExchange = this.#seek('EXCHANGE') && this.#seek('TABLE') && this.#accept('TABLE')
    const table = isExchange ? this.#table() : undefined
    this.#at = start
    return table
  }

  /** MariaDB's limit on the wait for a table's lock. */
  #skipWait(): void {
    if (this.#accept('WAIT')) this.#at++
    else this.#accept('NOWAIT')
  }

  #isClauseEnd(at: number): boolean {
    return (this.#tokens.get(at)?.key ?? ',') === ','
  }

  #rename(): Definition {
    const changes: TableChange[] = []
    this.#skip('IF', 'EXISTS')
    do {
      const previous = this.#table()
      this.#skipWait()
      this.#accept('TO')
      changes.push({ type: 'ALTER', table: this.#table(), previous })
    } while (this.#accept(','))
    return this.#changing(...changes)
  }

  #changing(...changes: TableChange[]): Definition {
    return { kind: 'definition', sql: this.#sql, changes }
  }

  #write(targets: readonly TableName[]): Write {
    const calls = new Map<string, TableName>()
    const databases = new Set([this.#database])
    this.#tokens = new TokenWindow(() => tokenize(this.#sql, this.#sqlMode, true))
    for (this.#at = 0; this.#tokens.get(this.#at);) {
      if (this.#tokens.get(this.#at)?.name === undefined) {
        this.#at++
        continue
      }
      const name = this.#table()
      databases.add(name.db)
      if (this.#accept('(')) calls.set(`${name.db}.${name.name}`, name)
    }
    return { kind: 'write', targets, calls: [...calls.values()], databases: [...databases] }
  }

  /** Reads the tables of a join, up to one of `ends`. Subqueries and conditions only read. */
  #tableReferences(...ends: string[]): TableName[] {
    const tables: TableName[] = []
    let expectsTable = true
    for (let token = this.#tokens.get(this.#at); token; token = this.#tokens.get(this.#at)) {
      const { key, name, depth } = token
      if (depth === 0 && ends.includes(key) && this.#tokens.get(this.#at - 1)?.key !== 'FOR') break
      const isQuery = ['SELECT', 'WITH'].includes(this.#tokens.get(this.#at + 1)?.key ?? '')
      if (key === '(' && (!expectsTable || isQuery)) {
        do this.#at++
        while ((this.#tokens.get(this.#at)?.depth ?? 0) > depth)
        expectsTable = false
      } else if (expectsTable && name !== undefined && key !== 'OJ' && key !== 'LATERAL') {
        tables.push(this.#table())
        expectsTable = false
      } else {
        expectsTable ||= key === ',' || key === 'JOIN' || key === 'STRAIGHT_JOIN'
        this.#at++
      }
    }
    return tables
  }

  #tables(): TableName[] {
    const tables = [this.#table()]
    while (this.#accept(',')) tables.push(this.#table())
    return tables
  }

  #fold(name: string): string {
    return this.#foldsNames ? name.toLowerCase() : name
  }

  #table(): TableName {
    const next = () => this.#fold(this.#tokens.get(this.#at++)?.name ?? '')
    const first = next()
    return this.#accept('.') ? { db: first, name: next() } : { db: this.#database, name: first }
  }

  #accept(...keys: string[]): boolean {
    const isNext = keys.includes(this.#tokens.get(this.#at)?.key ?? '')
    if (isNext) this.#at++
    return isNext
  }

  #skip(...keys: string[]): void {
    while (this.#accept(...keys));
  }

  /** Moves to the next of `keys` outside of parentheses, or else to the end. */
  #seek(...keys: string[]): boolean {
    for (; this.#tokens.get(this.#at); this.#at++) {
      const { key, depth } = this.#tokens.get(this.#at) as Token
      if (depth === 0 && keys.includes(key)) return true
    }
    return false
  }
}
