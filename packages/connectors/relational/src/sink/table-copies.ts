/**
 * Coordinates the tasks of a SQL sink that write to the same copy.
 *
 * The first task to see a new table version (capture/table-version.ts) makes the transition: it
 * truncates or alters the copy under an exclusive lock, and stores the new state. No task may then
 * write as if the old version still applied. Each task therefore *admits* (filters and adapts)
 * records by its cached states, and reads the states again under a shared lock in each transaction.
 */

import { hash } from 'node:crypto'
import {
  ConnectError,
  DataError,
  type Logger,
  RetriableError,
  type SinkRecord,
  type SinkTaskContext,
} from '@naru/connect-api'
import { isPermanent } from '../capture/table-revision.ts'
import { endingLoad } from '../copy/protocol.ts'
import { LockTimeout } from './blockers.ts'
import { CopyChanges } from './copy-changes.ts'
import { requireDistinctName, requireSafeTarget } from './copy-checks.ts'
import {
  admit,
  governingState,
  isReady,
  othersOf,
  rebuildHint,
  requireSoleWriter,
  stateOf,
} from './copy-state.ts'
import { loadTableName } from './load-table.ts'
import type { RowChange } from './row-change.ts'
import { type Policy, policyOf, type SinkConfig, type sinkKeys } from './sink-config.ts'
import type { SinkDatabase } from './sink-database.ts'
import { namesFor, type SinkTables } from './sink-tables.ts'
import { type Copy, StateTable, type StoredState } from './state-table.ts'

type Context = Pick<SinkTaskContext<typeof sinkKeys>, 'config' | 'logger' | 'checkNewCopy'>

/** Another task has changed a table. Nothing was written, and the records must be decided again. */
export class StaleCopy extends Error {}

/** The tables that a change is written to. Each is a copy, or the table of its load. */
export interface Route {
  readonly table: string
  /** A second table, which gets only the change's key, before `table` gets the change. */
  readonly echo?: string
}

export class TableCopies {
  readonly #database: SinkDatabase
  readonly #tables: SinkTables
  readonly #config: SinkConfig
  readonly #logger: Logger
  readonly #checkNewCopy: Context['checkNewCopy']
  readonly #policy: Policy
  /** By schema. */
  readonly #stores = new Map<string | undefined, StateTable>()
  /** By the result of `table.name.format`. Empty if the sink follows no table-wide change. */
  readonly #copies = new Map<string, Copy>()
  /** The names of the load tables of the cached states. */
  readonly #loadNames = new WeakMap<StoredState, string>()

  constructor(
    database: SinkDatabase,
    tables: SinkTables,
    { config, logger, checkNewCopy }: Context,
  ) {
    this.#database = database
    this.#tables = tables
    this.#config = config
    this.#logger = logger
    this.#checkNewCopy = checkNewCopy
    this.#policy = policyOf(config)
  }

  /** Whether `admit` can decide on the change. Otherwise `advance` comes first. */
  isReady(name: string, record: SinkRecord, change: RowChange): boolean {
    if (!this.#policy.keepsCopies && !this.#policy.truncates) return true
    const copy = this.#copies.get(name)
    if (copy === undefined) return false
    if (copy.text !== undefined) return isReady(copy.states, record, change, this.#policy)
    return !change.isCaptured || (copy.store.isRefused && !this.#needsState(change))
  }

  /**
   * Reads the copy's states, and makes the transition to the record's version if necessary.
   * @throws ConnectError, but never a DataError, which `errors.tolerance` could skip along with the
   * table-wide change.
   */
  async advance(name: string, record: SinkRecord, change: RowChange): Promise<void> {
    const { schema, name: table } = (await this.#tables.describe(name)).name
    const source = this.#policy.keepsCopies ? change.version : undefined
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
    await this.#change(name, { store, table }, async (current, changes) => {
      if (isReady(current.states, record, change, this.#policy)) return current
      if (source) requireDistinctName(current.states, source, this.#config)
      return (await changes.transit(current, record, change)) ?? changes.recover(current)
    })
  }

  /** Whether the copy has begun a load of the change's table, and has not applied all of it. */
  isLoading(name: string, record: SinkRecord, change: RowChange): boolean {
    return this.#stateOf(name, record, change)?.load !== undefined
  }

  /** The load that `complete` is due for once all tasks have stored the topic's backlog. */
  endingLoad(name: string, record: SinkRecord, change: RowChange): number | undefined {
    const state = change.version && this.#stateOf(name, record, change)
    return state && endingLoad(state)
  }

  /**
   * Shows readers the result of a load, unless another task has, or a later load has begun.
   * @throws ConnectError
   */
  async complete(name: string, record: SinkRecord, change: RowChange, load: number) {
    const { schema, name: table } = (await this.#tables.describe(name)).name
    const store = this.#stores.get(schema) ?? new StateTable(this.#database, schema)
    this.#forget(name)
    await this.#change(name, { store, table }, async (current, changes) => {
      const state = stateOf(current.states, record, change)
      if (state === undefined || endingLoad(state) !== load) return current
      // Another source table may have joined the copy since the load began.
      if (state.seenIn && (state.load?.sweeps || state.deferred?.key)) {
        requireSoleWriter(othersOf(current.states, state.topic, state.table), state.table)
      }
      await store.write(table, { ...state, pendingLoad: 'complete' })
      return changes.recover(current)
    })
  }

  /** The copies that have a load's table, in the schemas that the config or a record has named. */
  async listLoads(): Promise<{ name: string; state: StoredState }[]> {
    const format = this.#config['table.name.format'].replaceAll(/\$\{.*?\}/g, '*')
    const named = namesFor(format, this.#config, this.#database).map(({ schema }) => schema)
    const loads = []
    for (const schema of new Set([...named, ...this.#stores.keys()])) {
      const store = this.#stores.get(schema) ?? new StateTable(this.#database, schema)
      if (!schema?.includes('*') && (await store.isUsable()))
        loads.push(...(await store.listLoads()))
    }
    return loads
  }

  /** See `CopyChanges.discardLoad`. Every task then finds its cached state stale. */
  async discardLoad(name: string, source: StoredState, version: number): Promise<void> {
    const { schema, name: table } = (await this.#tables.describe(name)).name
    const store = this.#stores.get(schema) ?? new StateTable(this.#database, schema)
    await this.#database.exclusively(lockOf(name), () =>
      new CopyChanges(this.#context, name).discardLoad({ store, table }, source, version),
    )
  }

  routeOf(name: string, record: SinkRecord, change: RowChange): Route {
    const state = this.#stateOf(name, record, change)
    const load = state?.seenIn && this.#loadNames.get(state)
    if (!load) return { table: name }
    const isWrite = change.op === 'write'
    if (state.seenIn === 'marks') return isWrite ? { table: name, echo: load } : { table: name }
    // Without a sweep at the end of the load, a delete must go to the copy as well as the draft.
    const isEchoed = !isWrite && !state.load?.sweeps && state.deferred?.key === undefined
    return isEchoed ? { table: load, echo: name } : { table: load }
  }

  #stateOf(name: string, record: SinkRecord, change: RowChange): StoredState | undefined {
    const states = this.#copies.get(name)?.states
    return states?.some(({ load }) => load) ? governingState(states, record, change) : undefined
  }

  /** Runs `action` on the current states under the exclusive lock, and caches its result. */
  async #change(
    name: string,
    { store, table }: Pick<Copy, 'store' | 'table'>,
    action: (current: Copy, changes: CopyChanges) => Promise<Copy | ConnectError>,
  ): Promise<void> {
    const changes = new CopyChanges(this.#context, name)
    try {
      const copy = await this.#database.exclusively(lockOf(name), async () =>
        action(await changes.recover({ store, table }), changes),
      )
      // This error is thrown only after the lock is released. Throwing it earlier would roll back
      // the `awaited` state that `transit` has just stored.
      if (copy instanceof ConnectError) throw copy
      this.#copies.set(name, copy)
      for (const state of copy.states.filter(({ seenIn }) => seenIn)) {
        const load = loadTableName({ schema: store.schema, name: table }, state)
        this.#loadNames.set(state, load)
        this.#tables.forget(load)
      }
    } catch (cause) {
      if (!(cause instanceof DataError)) throw cause
      if (this.#database.isKeyViolation(cause)) throw keyViolation(name, cause)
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
   * Runs DDL for an admitted change, after checking that the cached state is current. A stale task
   * could otherwise add a column again that another task has just dropped.
   * @throws StaleCopy
   */
  exclusively<T>(name: string, action: () => Promise<T>): Promise<T> {
    return this.#database.exclusively(lockOf(name), async () => {
      await this.#confirmStates([name], '')
      await this.#confirmStateless([name])
      this.#refresh(await this.#droppedAmong([name]))
      return action()
    })
  }

  /**
   * Writes admitted changes.
   * @throws StaleCopy
   */
  async transaction(tables: ReadonlySet<string>, action: () => Promise<void>): Promise<void> {
    const names = [...tables].filter((name) => this.#copies.has(name)).sort()
    try {
      // Tasks that take locks in one order cannot deadlock.
      await this.#database.begin(names.map(lockOf).sort())
      await this.#confirmStates(names, this.#database.shareClause)
      await action()
      // A copy without a state table has no state row to lock, so it is checked after the writes. A
      // transition that starts later has to wait for the locks of the written rows.
      await this.#confirmStateless(names)
      await this.#database.execute('COMMIT')
    } catch (error) {
      const isHandled = [DataError, StaleCopy, LockTimeout].some((it) => error instanceof it)
      if (isHandled || isPermanent(error)) await this.#database.execute('ROLLBACK')
      if (!isHandled && isPermanent(error)) {
        for (const name of await this.#droppedAmong(names)) this.#forget(name)
      }
      throw isHandled || !this.#policy.keepsCopies ? error : withRemedy(error)
    }
  }

  /**
   * Returns the copies that have a state but no longer exist. Only a transition may create them
   * again, because it checks whether the sink has already passed records that they need.
   */
  async #droppedAmong(names: readonly string[]): Promise<string[]> {
    const dropped: string[] = []
    for (const name of names) {
      if (!this.#copies.get(name)?.states.some(({ columns }) => columns.fields.length > 0)) continue
      if ((await this.#tables.describe(name)).columns.length === 0) dropped.push(name)
    }
    return dropped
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
    const { keepsCopies, truncates } = this.#policy
    return (truncates && version.cleared > 0) || (keepsCopies && version.rewritten > 0)
  }

  get #context() {
    return {
      database: this.#database,
      tables: this.#tables,
      config: this.#config,
      policy: this.#policy,
      logger: this.#logger,
      checkNewCopy: this.#checkNewCopy,
    }
  }
}

/** The source database has accepted the rows, so a constraint of the copy is at fault. */
export function keyViolation(table: string, cause: DataError): ConnectError {
  return new ConnectError(`Cannot copy ${table}: ${cause.message}`, {
    cause,
    hint: "Events are ordered only by the primary key. Drop the copy's other unique keys and its foreign keys, and restart the task.",
  })
}

/** Adds advice to repair the copy: a restart alone would recreate a dropped column empty. */
function withRemedy(error: unknown): unknown {
  if (!(error instanceof ConnectError) || error instanceof RetriableError || error.hint)
    return error
  const hint = `If the copy was altered, restart the task and run naru connect verify --repair. ${rebuildHint}`
  return new ConnectError(error.message, { cause: error, hint })
}

/** Every spelling of a table's name has the same lock. */
function lockOf(name: string): bigint {
  const table = name.slice(name.indexOf('.') + 1).toLowerCase()
  return hash('sha256', `naru.sink ${table}`, 'buffer').readBigUInt64BE() >> 1n
}
