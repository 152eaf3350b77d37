/**
 * The auxiliary table of a load. Readers of the copy must not see it half filled, so this table
 * holds one of:
 * - Marks, by which the sweep at the end finds the rows to keep.
 * - A draft, if the load brings new columns or a new key.
 *
 * The caller holds the copy's lock, and repeats an operation that a crash has interrupted. See
 * docs/internals/decisions/0020-load-before-deleting.md.
 */
import { hash } from 'node:crypto'
import { ConnectError, RetriableError } from '@naru/connect-api'
import { type Alteration, alter } from './alteration.ts'
import { type CopyState, namesOf, rebuildHint } from './copy-state.ts'
import type { Policy } from './sink-config.ts'
import { quoteTable, type SinkDatabase } from './sink-database.ts'
import { findColumn, type SinkTables, type Table } from './sink-tables.ts'
import { loadTablePrefix } from './table-name.ts'

interface Context {
  readonly database: SinkDatabase
  readonly tables: SinkTables
  readonly policy: Policy
}

/** Returns `[SCHEMA.]TABLE`. */
export function loadTableName({ schema, name }: Table['name'], state: CopyState): string {
  const id = hash('sha256', JSON.stringify([name, state.topic, state.table])).slice(0, 24)
  return `${schema === undefined ? '' : `${schema}.`}${loadTablePrefix}${id}`
}

export class LoadTable {
  readonly #context: Context
  readonly #database: SinkDatabase
  readonly #copy: Table
  readonly #state: CopyState
  readonly #name: string
  readonly #quoted: string
  readonly #quotedCopy: string

  constructor(context: Context, copy: Table, state: CopyState) {
    const { database } = context
    this.#context = context
    this.#database = database
    this.#copy = copy
    this.#state = state
    this.#name = loadTableName(copy.name, state)
    const name = this.#name.slice(this.#name.lastIndexOf('.') + 1)
    this.#quoted = quoteTable(database, { ...copy.name, name })
    this.#quotedCopy = quoteTable(database, copy.name)
  }

  async exists(): Promise<boolean> {
    return (await this.#context.tables.describe(this.#name)).columns.length > 0
  }

  /**
   * @throws ConnectError if the table is gone. Creating it again would lose the keys seen so far,
   * and the sweep would delete their rows.
   */
  async describe(): Promise<Table> {
    const table = await this.#context.tables.describe(this.#name)
    if (table.columns.length > 0) return table
    throw new ConnectError(`${this.#quoted} was dropped during a reload of ${this.#state.table}`, {
      hint: rebuildHint,
    })
  }

  /** Replaces the table with an empty one. */
  async create(kind: 'marks' | 'draft'): Promise<void> {
    const key = kind === 'marks' ? this.#keyOf(this.#copy) : undefined
    try {
      await this.#database.execute(`DROP TABLE IF EXISTS ${this.#quoted}`)
      await this.#database.execute(this.#database.cloning(this.#quoted, this.#quotedCopy, key))
    } catch (cause) {
      if (!(cause instanceof ConnectError) || cause instanceof RetriableError) throw cause
      throw new ConnectError(`Cannot reload ${this.#state.table}: ${cause.message}`, {
        cause,
        hint: `Allow the connector's user to create, write and drop tables beside ${this.#quotedCopy}, and restart the task.`,
      })
    }
  }

  async clear(): Promise<void> {
    await this.#database.execute(`DELETE FROM ${this.#quoted}`)
  }

  async drop(): Promise<void> {
    await this.#database.execute(`DROP TABLE IF EXISTS ${this.#quoted}, ${this.#retired}`)
  }

  /** Deletes the rows of the copy whose keys the table lacks, and returns their number. */
  async sweep(): Promise<number> {
    const isSeen = `SELECT 1 FROM ${this.#quoted} WHERE ${this.#hasSameKey(await this.describe())}`
    return this.#database.execute(`DELETE FROM ${this.#quotedCopy} WHERE NOT EXISTS (${isSeen})`)
  }

  /**
   * Gives the copy the columns and rows of the draft, which has had the `alteration`.
   * @param addIndexes Gets the table that has the final rows.
   */
  async publish(
    alteration: Alteration,
    isShared: boolean,
    addIndexes: (table: Table['name']) => Promise<void>,
  ): Promise<void> {
    const draft = await this.describe()
    const { retyped, added, key } = alteration
    const sweeps = this.#state.load?.sweeps === true
    // If the key has changed, no row of the copy can be matched with one of the draft.
    const isRekeyed = key !== undefined || (sweeps && [...retyped, ...added].some((it) => it.isKey))
    const { swapping } = this.#database
    const isKept = ({ name }: { name: string }) =>
      alteration.dropped.includes(name) || findColumn(draft, name) !== undefined
    const isIntact = !isShared && this.#copy.columns.every(isKept)
    if (swapping && isIntact && (await swapping.isPossible(this.#copy.name))) {
      if (!isRekeyed) await this.#carryOver(draft, alteration)
      await addIndexes(draft.name)
      return swapping.swap(this.#quotedCopy, this.#quoted, this.#retired)
    }
    if (swapping && isRekeyed) {
      throw new ConnectError(`${this.#quotedCopy} was altered during a change of its key`, {
        hint: 'Drop the columns, triggers and foreign keys that it has gained, and restart the task.',
      })
    }
    if (isRekeyed) await this.#database.execute(`DELETE FROM ${this.#quotedCopy}`)
    else if (sweeps) await this.sweep()
    const mayDiscard = !swapping && !isShared && this.#context.policy.truncates
    // MySQL commits each step, so a renamed column stays until the new one has its values.
    const last = swapping ? alteration.dropped.filter((name) => !findColumn(draft, name)) : []
    const dropped = alteration.dropped.filter((name) => !last.includes(name))
    await alter(this.#copy, { ...alteration, dropped }, this.#database, { mayDiscard })
    await this.#merge(draft, isShared)
    const removal = { dropped: last, retyped: [], added: [] }
    await alter(this.#copy, removal, this.#database, { mayDiscard })
    await addIndexes(this.#copy.name)
  }

  async #merge(draft: Table, isShared: boolean): Promise<void> {
    const database = this.#database
    const copy = await database.describe(this.#copy.name)
    const columns = this.#sourceColumns(draft)
    // The sink may have widened columns of the draft. Widen the copy's too, or it would round
    // values.
    for (const { name, type } of columns) {
      if (findColumn(copy, name)?.type === type) continue
      if (isShared || database.swapping) {
        throw new ConnectError(`Column ${name} has the type ${type} only in ${this.#quoted}`, {
          hint: `Give it the wider type there and in ${this.#quotedCopy}, and restart the task.`,
        })
      }
      const change = `ALTER ${database.quote(name)} TYPE ${type}`
      await database.execute(`ALTER TABLE ${this.#quotedCopy} ${change}`)
    }
    const key = this.#keyOf(draft)
    const names = columns.map(({ name }) => database.quote(name))
    // In MySQL, the upsert's own names would be ambiguous without aliases.
    const rows = `SELECT ${names.map((name, at) => `${name} AS naru_${at}`)} FROM ${this.#quoted}`
    const others = names.filter((name) => !key.includes(name))
    await database.execute(
      `INSERT INTO ${this.#quotedCopy} (${names}) SELECT * FROM (${rows}) AS draft
       ${database.upsertClause(key, others)}`,
    )
  }

  /**
   * Prepares the draft to be renamed into the copy's place. Copies the values of the columns that
   * users have added to the copy and, unless the load sweeps, the rows that the draft lacks.
   */
  async #carryOver(draft: Table, { retyped, added }: Alteration): Promise<void> {
    const database = this.#database
    const [from, to] = [this.#quotedCopy, this.#quoted]
    const lost = [...added, ...retyped.filter((it) => !it.isKey && this.#context.policy.truncates)]
    const common = draft.columns.filter(
      ({ name, isGenerated }) =>
        !isGenerated && findColumn(this.#copy, name) && !findColumn({ columns: lost }, name),
    )
    const written = this.#sourceColumns(draft)
    const owned = common.flatMap((it) => (written.includes(it) ? [] : database.quote(it.name)))
    const hasSameKey = this.#hasSameKey(draft)
    if (owned.length > 0) {
      // An assignment to itself keeps ON UPDATE CURRENT_TIMESTAMP from changing a column.
      const kept = written.filter(({ limits }) => limits.kind === 'timestamp')
      const assignments = [
        ...owned.map((name) => `${to}.${name} = ${from}.${name}`),
        ...kept.map(({ name }) => `${to}.${database.quote(name)} = ${to}.${database.quote(name)}`),
      ]
      await database.execute(`UPDATE ${to}, ${from} SET ${assignments} WHERE ${hasSameKey}`)
    }
    if (this.#state.load?.sweeps) return
    const names = common.map(({ name }) => database.quote(name))
    await database.execute(
      `INSERT INTO ${to} (${names}) SELECT ${names} FROM ${from}
       WHERE NOT EXISTS (SELECT 1 FROM ${to} WHERE ${hasSameKey})`,
    )
  }

  /** The name that a swap gives to the former copy. */
  get #retired(): string {
    const name = `${this.#name.slice(this.#name.lastIndexOf('.') + 1)}_old`
    return quoteTable(this.#database, { ...this.#copy.name, name })
  }

  #sourceColumns(table: Table) {
    return [...new Set([...namesOf(this.#state)].flatMap((name) => findColumn(table, name) ?? []))]
  }

  #keyOf(table: Table): string[] {
    const { fields } = this.#state.key
    return fields.map(({ name }) => this.#database.quote(findColumn(table, name)?.name ?? name))
  }

  #hasSameKey(table: Table): string {
    const equals = (name: string) => `${this.#quoted}.${name} = ${this.#quotedCopy}.${name}`
    return this.#keyOf(table).map(equals).join(' AND ')
  }
}
