import type { FilePosition, StatementEvent } from './binlog/events.ts'
import { isBefore } from './binlog-position.ts'
import type { BinlogFiles } from './binlog-stream.ts'
import type { Catalog } from './catalog.ts'
import { LaterDrops } from './later-drops.ts'
import { type Definition, isPlainWrite, type Statement, type TableName } from './statement.ts'

type Filters = Pick<Catalog, 'isCaptured' | 'mayCapture'>

/** What a statement does to captured tables. */
type Redefinition = Pick<Definition, 'changes' | 'database' | 'columns'>

/**
 * Finds the DDL between a change and the end of the log. The catalog describes the present, which
 * holds for a past change only where no such DDL intervenes. Each part of the log is scanned once.
 */
export class LaterDdl {
  readonly #files: BinlogFiles
  readonly #parse: (event: StatementEvent) => Promise<Statement>
  readonly #filters: Filters
  readonly #drops = new LaterDrops()
  #found: { at: FilePosition; definition: Redefinition }[] = []
  #scannedTo: FilePosition = { file: '', pos: 0 }

  constructor(
    files: BinlogFiles,
    parse: (event: StatementEvent) => Promise<Statement>,
    filters: Filters,
  ) {
    this.#filters = filters
    this.#files = files
    this.#parse = parse
  }

  /**
   * Returns the statements from `start` on that redefine a captured table. Read the catalog first:
   * the server logs DDL before it becomes visible there. `start` must not decrease between calls.
   */
  async of(table: TableName, start: FilePosition): Promise<Redefinition[]> {
    return (await this.all(start)).filter((definition) => redefines(definition, table))
  }

  /** Like `of`, for all captured tables. */
  async all(start: FilePosition): Promise<Redefinition[]> {
    await this.#scan(start)
    return this.#found.map(({ definition }) => definition)
  }

  /** Returns what is dropped from `start` on, under the same conditions as `of`. */
  async drops(start: FilePosition): Promise<LaterDrops> {
    await this.#scan(start)
    return this.#drops
  }

  async #scan(start: FilePosition): Promise<void> {
    this.#drops.prune((at) => isBefore(at, start))
    this.#found = this.#found.filter(({ at }) => !isBefore(at, start))
    if (isBefore(this.#scannedTo, start)) this.#scannedTo = start
    for await (const events of this.#files.scan(this.#scannedTo)) {
      for (const event of events) {
        const { header } = event
        if (event.kind === 'statement' && !isPlainWrite(event.sql)) {
          const definition = await this.#parse(event)
          if (definition.kind === 'definition') this.#keep(definition, header)
        }
        if (event.kind !== 'rotate') this.#scannedTo = { file: header.file, pos: header.nextPos }
      }
    }
  }

  #keep(definition: Definition, at: FilePosition): void {
    const isCaptured = (table?: TableName) => table !== undefined && this.#filters.isCaptured(table)
    this.#drops.add(definition, at, isCaptured)
    const { database, columns } = definition
    const changes = definition.changes.filter(
      ({ type, table, previous }) =>
        (type === 'ALTER' || type === 'DROP') && (isCaptured(table) || isCaptured(previous)),
    )
    const dropsDatabase = database?.type === 'DROP' && this.#filters.mayCapture(database.name)
    if (changes.length === 0 && !dropsDatabase) return
    // A name is a slice of the statement, and would keep all of its text in memory.
    const copy = structuredClone({
      changes,
      ...(database && { database }),
      ...(columns && { columns }),
    })
    this.#found.push({ at, definition: copy })
  }
}

/** A CREATE TABLE has no effect on an existing table, unless a DROP or a RENAME precedes it. */
export function redefines({ changes, database }: Redefinition, table: TableName): boolean {
  const isSame = (a: string, b: string | undefined) => a.toLowerCase() === b?.toLowerCase()
  const isTable = (other?: TableName) =>
    isSame(table.db, other?.db) && isSame(table.name, other?.name)
  if (database?.type === 'DROP') return isSame(table.db, database.name)
  return changes.some(
    ({ type, ...names }) =>
      (type === 'ALTER' || type === 'DROP') && (isTable(names.table) || isTable(names.previous)),
  )
}
