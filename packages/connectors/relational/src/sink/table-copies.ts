/**
 * Keeps the tasks of a sink at one version of each table. A task decides from cached states, and
 * confirms them under a shared lock in each transaction. A transition holds the lock exclusively.
 */

import { hash } from 'node:crypto'
import {
  ConnectError,
  DataError,
  type Logger,
  RetriableError,
  type SinkRecord,
} from '@naru/connect-api'
import { lacksRows } from '../capture/table-version.ts'
import { type Alteration, alter, isApplied, planAlteration } from './alteration.ts'
import { admit, type CopyState, isReady, othersOf, rebuildHint, transition } from './copy-state.ts'
import { requireDistinctName, requireSafeTarget } from './mirror-checks.ts'
import { isSelected, type RowChange } from './row-change.ts'
import { type Policy, policyOf, type SinkConfig } from './sink-config.ts'
import { quoteTable, type SinkDatabase } from './sink-database.ts'
import type { SinkTables, Table } from './sink-tables.ts'
import { StateTable, type StoredState } from './state-table.ts'

/** Another task has changed a table. Nothing was written, and the records must be decided again. */
export class StaleCopy extends Error {}

interface Copy {
  readonly store: StateTable
  /** The table's name within its schema. */
  readonly table: string
  /** The states as they were read. Undefined if there is no state table to read. */
  readonly text: string | undefined
  readonly states: readonly StoredState[]
}

export class TableCopies {
  readonly #database: SinkDatabase
  readonly #tables: SinkTables
  readonly #config: SinkConfig
  readonly #logger: Logger
  readonly #policy: Policy
  /** By schema. */
  readonly #stores = new Map<string | undefined, StateTable>()
  /** By the result of `table.name.format`. Empty if the sink follows no table-wide change. */
  readonly #copies = new Map<string, Copy>()

  constructor(
    database: SinkDatabase,
    tables: SinkTables,
    { config, logger }: { config: SinkConfig; logger: Logger },
  ) {
    this.#database = database
    this.#tables = tables
    this.#config = config
    this.#logger = logger
    this.#policy = policyOf(config)
  }

  /** Whether `admit` can decide on the change. Otherwise `advance` comes first. */
  isReady(name: string, record: SinkRecord, change: RowChange): boolean {
    if (!this.#policy.mirrors && !this.#policy.truncates) return true
    const copy = this.#copies.get(name)
    if (copy === undefined) return false
    if (copy.text !== undefined) return isReady(copy.states, record, change, this.#policy)
    return !change.isCaptured || (copy.store.isRefused && !this.#needsState(change))
  }

  /** @throws ConnectError, but never a DataError: skipping the record would skip the change. */
  async advance(name: string, record: SinkRecord, change: RowChange): Promise<void> {
    const { schema, name: table } = (await this.#tables.describe(name)).name
    const source = this.#policy.mirrors ? change.version : undefined
    if (source) await requireSafeTarget(this.#database, { schema, name: table }, source)
    const store = this.#stores.get(schema) ?? new StateTable(this.#database, schema)
    this.#stores.set(schema, store)
    if (change.isCaptured) await store.create()
    this.#forget(name)
    if (!(await store.isUsable())) {
      if (this.#needsState(change)) throw store.missing(change.version?.table ?? record.topic)
      this.#copies.set(name, { store, table, text: undefined, states: [] })
      return
    }
    try {
      const copy = await this.#database.exclusively(lockOf(name), async () => {
        const current = await this.#recover(name, await readCopy(store, table))
        if (isReady(current.states, record, change, this.#policy)) return current
        if (source) requireDistinctName(current.states, source, this.#config)
        const rejection = await this.#transit(name, current, record, change)
        return rejection ?? this.#recover(name, await readCopy(store, table))
      })
      // Thrown under the lock, a rejection would roll back the state that it awaits.
      if (copy instanceof ConnectError) throw copy
      this.#copies.set(name, copy)
    } catch (cause) {
      if (!(cause instanceof DataError)) throw cause
      const { message, hint = '' } = cause
      throw new ConnectError(`Cannot bring ${name} up to date: ${message}`, { cause, hint })
    }
  }

  /** Returns the change as it is to be written, or the reason to omit it. */
  admit(name: string, record: SinkRecord, change: RowChange): RowChange | string {
    const copy = this.#copies.get(name)
    return copy === undefined ? change : admit(copy.states, record, change, this.#policy)
  }

  /**
   * Runs DDL for an admitted change, which would otherwise restore a column that was just dropped.
   * @throws StaleCopy
   */
  exclusively<T>(name: string, action: () => Promise<T>): Promise<T> {
    return this.#database.exclusively(lockOf(name), async () => {
      await this.#confirmStates([name], '')
      await this.#confirmStateless([name])
      return action()
    })
  }

  /**
   * Writes admitted changes.
   * @throws StaleCopy
   */
  async transaction(tables: ReadonlySet<string>, action: () => Promise<void>): Promise<void> {
    const names = [...tables].filter((name) => this.#copies.has(name)).sort()
    // Tasks that take locks in one order cannot deadlock.
    await this.#database.begin(names.map(lockOf).sort())
    try {
      await this.#confirmStates(names, this.#database.shareClause)
      await action()
      // Without a row to lock, this comes last: a later transition waits for the written rows.
      await this.#confirmStateless(names)
      await this.#database.execute('COMMIT')
    } catch (error) {
      const isOpen = error instanceof DataError || error instanceof StaleCopy
      if (isOpen) await this.#database.execute('ROLLBACK')
      throw isOpen || !this.#policy.mirrors ? error : withRemedy(error)
    }
  }

  async #confirmStates(names: readonly string[], lockClause: string): Promise<void> {
    const copies = names.flatMap((name) => {
      const copy = this.#copies.get(name)
      return copy?.text === undefined ? [] : { ...copy, name }
    })
    for (const [store, group] of Map.groupBy(copies, (copy) => copy.store)) {
      const texts = await store.read(
        group.map(({ table }) => table),
        lockClause,
      )
      this.#refresh(group.flatMap(({ name, text }, at) => (text === texts[at] ? [] : name)))
    }
  }

  async #confirmStateless(names: readonly string[]): Promise<void> {
    const stateless = names.filter((name) => this.#copies.get(name)?.text === undefined)
    for (const [store, group] of Map.groupBy(stateless, (it) => this.#copies.get(it)?.store)) {
      if (await store?.isUsable()) this.#refresh(group)
    }
  }

  #refresh(stale: readonly string[]): void {
    for (const name of stale) this.#forget(name)
    if (stale.length > 0) throw new StaleCopy()
  }

  #forget(name: string): void {
    this.#copies.delete(name)
    this.#tables.forget(name)
  }

  #needsState({ version, op }: RowChange): boolean {
    if (version === undefined) return op === 'truncate' && this.#config['truncate.enabled'] === ''
    const { mirrors, truncates } = this.#policy
    return (truncates && version.cleared > 0) || (mirrors && version.rewritten > 0)
  }

  /** Completes a transition, and discards the state of a table that its owner has dropped. */
  async #recover(name: string, copy: Copy): Promise<Copy> {
    const table = await this.#tables.describe(name)
    if (table.columns.length === 0) {
      if (copy.states.some(({ columns }) => columns.fields.length > 0)) {
        await copy.store.delete(copy.table)
      }
      return readCopy(copy.store, copy.table)
    }
    for (const { pending, awaited, ...state } of copy.states) {
      if (pending !== undefined) {
        await alter(table, pending, this.#context)
        await copy.store.write(copy.table, state)
        this.#logger.info('table-altered', { table: name, ...summaryOf(pending) })
      } else if (awaited !== undefined && isApplied(table, awaited.alteration)) {
        await this.#adopt(copy, table, state, awaited.state)
      }
    }
    return readCopy(copy.store, copy.table)
  }

  async #adopt(copy: Copy, table: Table, old: CopyState, state: CopyState): Promise<void> {
    const clears = this.#policy.truncates && state.cleared > old.version
    const isShared = othersOf(copy.states, old.topic, old.table).length > 0
    // Whether these are safe depends on the rows, which the transition of the record checks.
    if ((clears && isShared) || (lacksRows(state) && state.rewritten > old.version)) return
    await this.#database.atomically(async () => {
      await copy.store.write(copy.table, state)
      if (clears) await this.#clear(table)
    })
  }

  /**
   * Stores the next state, atomically with the deletion of the rows, and leaves its DDL pending.
   * Returns the error instead if the DDL is left to the table's owner.
   */
  async #transit(name: string, copy: Copy, record: SinkRecord, change: RowChange) {
    const follows = this.#policy.mirrors && change.version !== undefined
    let table = await this.#tables.describe(name)
    if (follows && table.columns.length === 0 && change.fields) {
      const isKey = (field: string) => change.key.some((cell) => cell.name === field)
      await this.#tables.create(
        table,
        change.key,
        change.fields.filter((it) => !isKey(it.name)),
      )
      table = await this.#tables.describe(name)
    }
    const exists = table.columns.length > 0
    return this.#database.atomically(async () => {
      // In MySQL, two tasks that locked the same gap and then inserted into it would deadlock.
      if (copy.states.length > 0) await copy.store.read([copy.table], 'FOR UPDATE')
      const needsRows = copy.states.length === 0 || this.#needsState(change)
      const hasRows = exists && needsRows && (await this.#hasRows(table))
      const step = transition(copy.states, record, change, { policy: this.#policy, hasRows })
      // The source may still have a field that the sink now omits.
      const dropped = step.dropped.filter((it) => isSelected(it, record.topic, this.#config))
      const plan =
        follows && exists
          ? await planAlteration(table, { ...step, dropped }, change, this.#context)
          : undefined
      const { state } = step
      if (plan?.rejection === undefined) {
        if (step.clears) await this.#clear(table)
        await copy.store.write(copy.table, { ...state, pending: plan?.alteration })
        return undefined
      }
      const old = copy.states.find((it) => it.topic === state.topic && it.table === state.table)
      const awaited = { state, alteration: plan.alteration }
      if (old !== undefined) await copy.store.write(copy.table, { ...old, awaited })
      return plan.rejection
    })
  }

  async #clear(table: Table): Promise<void> {
    const rows = await this.#database.execute(`DELETE FROM ${this.#quote(table)}`)
    this.#logger.info('table-cleared', { table: this.#quote(table), rows })
  }

  async #hasRows(table: Table): Promise<boolean> {
    const sql = `SELECT 1 FROM ${this.#quote(table)} LIMIT 1 ${this.#database.shareClause}`
    return (await this.#database.select(sql)).length > 0
  }

  #quote({ name }: Table): string {
    return quoteTable(this.#database, name)
  }

  get #context() {
    return { database: this.#database, tables: this.#tables, policy: this.#policy }
  }
}

/** A restart alone would recreate a dropped table or column without its earlier values. */
function withRemedy(error: unknown): unknown {
  if (!(error instanceof ConnectError) || error instanceof RetriableError || error.hint)
    return error
  const hint = `If the copy was altered, restart the task and run naru connect verify --repair. ${rebuildHint}`
  return new ConnectError(error.message, { cause: error, hint })
}

function summaryOf({ dropped, retyped, added, key }: Alteration) {
  const namesOf = (columns: Alteration['added']) => columns.map(({ name }) => name).join()
  return {
    dropped: dropped.join(),
    retyped: namesOf(retyped),
    added: namesOf(added),
    key: key?.join(),
  }
}

async function readCopy(store: StateTable, table: string): Promise<Copy> {
  const [text = '[]'] = await store.read([table])
  return { store, table, text, states: JSON.parse(text) }
}

/** Every spelling of a table's name has the same lock. */
function lockOf(name: string): bigint {
  const table = name.slice(name.indexOf('.') + 1).toLowerCase()
  return hash('sha256', `naru.sink ${table}`, 'buffer').readBigUInt64BE() >> 1n
}
