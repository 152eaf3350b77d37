import type { FilePosition } from './binlog/events.ts'
import type { Definition, TableName, Write } from './statement.ts'

const maxNames = 100_000

const keyOf = (kind: string, db: string, name = '') =>
  JSON.stringify([kind, db, name]).toLowerCase()

/**
 * The objects that were dropped or renamed later in the binlog than the reader's position.
 *
 * For a write that was logged as a statement, the source must know whether it may have reached a
 * captured table through a view, a trigger or a function. The catalog no longer shows those that
 * were dropped since. If there are more than `maxNames`, every name counts as dropped.
 */
export class LaterDrops {
  /** The last drop of each name, oldest first. */
  readonly #positions = new Map<string, FilePosition>()
  #overflow: FilePosition | undefined

  add(
    { changes, database, dropped }: Definition,
    at: FilePosition,
    isCaptured: (table: TableName) => boolean,
  ): void {
    if (database?.type === 'DROP') this.#set(keyOf('DATABASE', database.name), at)
    for (const { type, table, previous } of changes) {
      const gone = type === 'DROP' ? table : previous
      if (gone === undefined) continue
      // A table takes its triggers with it.
      this.#set(keyOf('TABLE', gone.db, gone.name), at)
      if (isCaptured(gone)) this.#set(keyOf('CAPTURED', gone.db), at)
    }
    for (const { db, name } of dropped?.names ?? []) {
      // DROP TRIGGER does not name the table, which is in the same database.
      if (dropped?.type === 'TRIGGER') this.#set(keyOf('TRIGGER', db), at)
      else this.#set(keyOf(dropped?.type === 'VIEW' ? 'TABLE' : 'FUNCTION', db, name), at)
    }
  }

  /** Forgets the drops that the reader has passed. */
  prune(isPassed: (at: FilePosition) => boolean): void {
    if (this.#overflow !== undefined && isPassed(this.#overflow)) this.#overflow = undefined
    for (const [key, at] of this.#positions) {
      if (!isPassed(at)) break
      this.#positions.delete(key)
    }
  }

  hasDatabase(db: string): boolean {
    return this.#has('DATABASE', db)
  }

  hasCapturedTableIn(db: string): boolean {
    return this.#has('CAPTURED', db)
  }

  /** Whether a write may have used a view, a trigger or a function that is gone. */
  hasProgramOf({ targets, calls }: Write): boolean {
    return (
      targets.some(({ db, name }) => this.#has('TABLE', db, name) || this.#has('TRIGGER', db)) ||
      calls.some(({ db, name }) => this.#has('FUNCTION', db, name)) ||
      [...targets, ...calls].some(({ db }) => this.hasDatabase(db))
    )
  }

  #has(kind: string, db: string, name?: string): boolean {
    return this.#overflow !== undefined || this.#positions.has(keyOf(kind, db, name))
  }

  #set(key: string, at: FilePosition): void {
    this.#positions.delete(key)
    if (this.#positions.size < maxNames) this.#positions.set(key, at)
    else this.#overflow = at
  }
}
