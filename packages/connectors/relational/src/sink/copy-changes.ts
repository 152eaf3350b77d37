/**
 * Applies truncations, schema changes and loads to the copy of a SQL sink. The caller holds the
 * copy's exclusive lock. state-table.ts explains the stored states.
 *
 * MySQL cannot run DDL within a transaction. A change therefore has two steps: `transit` stores a
 * state that names the DDL as *pending*, and `recover` runs it. After a crash in between, the next
 * task that gets the lock completes the change.
 */
import type { ConnectError, Logger, SinkRecord, SinkTaskContext } from '@naru/connect-api'
import { requireBaseline } from '../capture/table-revision.ts'
import { endingLoad, withLoadVersions } from '../copy/protocol.ts'
import { type Alteration, alter, combine, isApplied, planAlteration } from './alteration.ts'
import {
  type CopyState,
  keepsEarlierRows,
  namesOf,
  neededNames,
  othersOf,
  stateOf,
  stepTo,
  type Transition,
  transition,
} from './copy-state.ts'
import { checkRenames } from './exclusion-guard.ts'
import { guessRenames, restoreIndexes } from './kept-indexes.ts'
import { LoadTable } from './load-table.ts'
import { columnsOf, isSelected, type RowChange, rowChange } from './row-change.ts'
import type { Policy, SinkConfig } from './sink-config.ts'
import { quoteTable, type SinkDatabase } from './sink-database.ts'
import { findColumn, type SinkTables, type Table } from './sink-tables.ts'
import { type Copy, readCopy, type StoredState } from './state-table.ts'
import { tableNameOf } from './table-name.ts'

interface Context extends Pick<SinkTaskContext<unknown>, 'checkNewCopy'> {
  readonly database: SinkDatabase
  readonly tables: SinkTables
  readonly config: SinkConfig
  readonly policy: Policy
  readonly logger: Logger
}

const unaltered: Alteration = { dropped: [], retyped: [], added: [] }

export class CopyChanges {
  readonly #context: Context
  /** The result of `table.name.format`. */
  readonly #name: string

  constructor(context: Context, name: string) {
    this.#context = context
    this.#name = name
  }

  /** Completes a change, and discards the state of a table that its owner has dropped. */
  async recover({ store, table: name }: Pick<Copy, 'store' | 'table'>): Promise<Copy> {
    const copy = await readCopy(store, name)
    const table = await this.#describe()
    if (table.columns.length === 0) {
      for (const state of copy.states) if (state.seenIn) await this.#loadOf(table, state).drop()
      if (copy.states.some(({ columns }) => columns.fields.length > 0)) await store.delete(name)
      return readCopy(store, name)
    }
    for (const state of copy.states) {
      const { pending, pendingLoad, awaited } = state
      if (pendingLoad === 'complete') await this.#complete(copy, state)
      else if (pending || pendingLoad) await this.#runPending(copy, state)
      else if (awaited && isApplied(await this.#written(table, state), awaited.alteration)) {
        await this.#adopt(copy, table, state, withLoadVersions(awaited.state))
      } else if (state.seenIn) await this.#loadOf(table, state).describe()
    }
    return readCopy(store, name)
  }

  /**
   * Stores the next state, atomically with the deletion of truncated rows. Returns the error
   * instead if the DDL is left to the table's owner.
   */
  async transit(
    copy: Copy,
    record: SinkRecord,
    change: RowChange,
  ): Promise<ConnectError | undefined> {
    const { database, tables, config, policy } = this.#context
    const follows = policy.keepsCopies && change.version !== undefined
    const old = stateOf(copy.states, record, change)
    if (old?.columns.excluded && (change.version?.version ?? 0) > old.columns.version) {
      const before = [...namesOf(old), ...old.columns.excluded]
      checkRenames(config, record, before, columnsOf(record) ?? before)
    }
    let table = await this.#describe()
    if (follows && old === undefined) await this.#requireBaseline(copy, table, record)
    if (follows && table.columns.length === 0 && change.fields) {
      const others = change.fields.filter((it) => !change.key.some(({ name }) => name === it.name))
      await tables.create(table, change.key, others)
      table = await this.#describe()
    }
    const exists = table.columns.length > 0
    return database.atomically(async () => {
      // Lock only rows that exist. MySQL would otherwise lock the gap in the index, and two tasks
      // that both inserted into that gap would deadlock.
      if (copy.states.length > 0) await copy.store.read([copy.table], 'FOR UPDATE')
      const hasRows = exists && (old?.seenIn !== undefined || (await this.#hasRows(table)))
      const step = transition(copy.states, record, change, { policy, hasRows })
      const mayDraft = old?.seenIn === 'draft' || (await this.#mayDraft(table, step))
      // Keep the column of a field that the sink's config now omits: the source may still have it.
      const dropped = step.dropped.filter((it) => isSelected(it, record.topic, config))
      const startsEmpty = !hasRows || step.clears || (mayDraft && step.state.load?.sweeps === true)
      const oldKey = step.oldKey && { ...step.oldKey, isEmpty: step.oldKey.isEmpty && startsEmpty }
      // A column that awaits its removal can return with another type.
      const retyped = [...new Set([...step.retyped, ...(old?.deferred?.dropped ?? [])])]
      const [written, wanted] = [await this.#written(table, old), { dropped, retyped, oldKey }]
      const plan =
        follows && exists
          ? await planAlteration(written, { ...step, ...wanted }, change, this.#context)
          : undefined
      if (plan?.rejection === undefined) {
        const state = planState(old, step, plan?.alteration, mayDraft)
        const planned = this.#holdingReleased(state, step, table, record)
        await this.#store(copy, table, step, withRenames(old, planned))
        return undefined
      }
      const awaited = { state: step.state, alteration: plan.alteration }
      if (old !== undefined) await copy.store.write(copy.table, { ...old, awaited })
      return plan.rejection
    })
  }

  /**
   * Drops the table of a load whose source table was dropped at `version`. The copy stays as it is.
   *
   * The state keeps the load, with its table marked as due to be created. If the source table
   * returns, its first record has a later load or a truncation, which would have emptied that table
   * anyway, and the copy then also gets the DDL that this load has deferred.
   */
  async discardLoad(
    { store, table: name }: Pick<Copy, 'store' | 'table'>,
    source: CopyState,
    version: number,
  ) {
    const { states } = await readCopy(store, name)
    const [state, ...others] = states.filter((it) => it.table !== '')
    // The records of another source table would create the load's table again.
    if (state?.table !== source.table || others.length > 0 || state.seenIn === undefined) return
    if (state.version > version || endingLoad(state) !== undefined) return
    const pending = state.seenIn === 'draft' ? state.deferred : state.pending
    await store.write(name, { ...state, pending, pendingLoad: 'reset' })
    await this.#loadOf(await this.#describe(), state).drop()
    this.#context.logger.info('table-reload-abandoned', { table: this.#name })
  }

  /**
   * Several source tables, such as shards, can share a copy. When they all rename a column, the
   * first to end its load must not drop the old column, which still has the values of the others.
   * Each therefore defers the drop, and the last one runs it.
   */
  #holdingReleased(state: StoredState, step: Transition, table: Table, { topic }: SinkRecord) {
    const { config, policy } = this.#context
    const dropped = step.released
      .filter((name) => isSelected(name, topic, config))
      .flatMap((name) => findColumn(table, name)?.name ?? [])
    const isInPlace = step.replacesValues && state.seenIn !== 'draft'
    if (!policy.evolves || !isInPlace || dropped.length === 0) return state
    return { ...state, deferred: combine(state.deferred, { ...unaltered, dropped }) }
  }

  /**
   * Throws if a new copy would lack rows because the sink has already passed their records. A table
   * that had rows before the sink stored any state was filled in another way, and is accepted.
   */
  async #requireBaseline({ states }: Copy, table: Table, record: SinkRecord): Promise<void> {
    const { config } = this.#context
    if (table.columns.length > 0 && keepsEarlierRows(states, await this.#hasRows(table))) return
    const reachesCopy = (earlier: SinkRecord) =>
      typeof rowChange(earlier, config) !== 'string' &&
      tableNameOf(config['table.name.format'], earlier) === this.#name
    await requireBaseline(this.#context, record, reachesCopy)
  }

  async #mayDraft(table: Table, { replacesValues, isShared }: Transition): Promise<boolean> {
    if (!replacesValues || isShared) return false
    return (await this.#context.database.swapping?.isPossible(table.name)) ?? true
  }

  async #store(copy: Copy, table: Table, step: RowStep, state: StoredState): Promise<void> {
    const { database, logger } = this.#context
    await copy.store.write(copy.table, state)
    if (step.resetsSeen && state.seenIn === 'draft' && state.pendingLoad === undefined) {
      await this.#loadOf(table, state).clear()
    }
    if (!step.clears) return
    const quoted = quoteTable(database, table.name)
    const rows = await database.execute(`DELETE FROM ${quoted}`)
    logger.info('table-cleared', { table: quoted, rows })
  }

  async #adopt(copy: Copy, table: Table, old: StoredState, awaited: CopyState): Promise<void> {
    const { database, policy } = this.#context
    const step = stepTo(copy.states, old, awaited, { policy, hasRows: true, isDated: true })
    // The step above assumes that the copy has rows. Leave an obstacle to `transit`, which checks
    // the actual rows when the record arrives.
    if (step.obstacle !== undefined) return
    const adopted = { ...step, state: { ...awaited, ...step.versions }, replacesValues: false }
    const state = planState(old, adopted, undefined, false)
    await database.atomically(() => this.#store(copy, table, adopted, state))
    await this.#runPending(copy, state)
  }

  async #runPending(copy: Copy, stored: StoredState): Promise<void> {
    const { database, policy, logger } = this.#context
    const { pending, pendingLoad, indexes, ...state } = stored
    const table = await this.#describe()
    const isDraft = state.seenIn === 'draft'
    if (pendingLoad && isDraft) await this.#loadOf(table, state).create('draft')
    if (pending !== undefined) {
      const written = await this.#written(table, state)
      const mayDiscard = policy.truncates && (isDraft || !(await this.#hasRows(table)))
      const addIndexes = isDraft ? undefined : await this.#saveIndexes(copy, table, stored, pending)
      await alter(written, pending, database, { mayDiscard })
      await addIndexes?.(table.name)
      if (!isDraft) logger.info('table-altered', { table: this.#name, ...summaryOf(pending) })
    }
    if (pendingLoad && !isDraft) {
      const load = this.#loadOf(await this.#describe(), state)
      await (state.seenIn ? load.create('marks') : load.drop())
    }
    await copy.store.write(copy.table, { ...state, renamed: state.deferred && state.renamed })
  }

  async #complete(copy: Copy, stored: StoredState): Promise<void> {
    const { database, logger } = this.#context
    const { load, seenIn, deferred = unaltered, pendingLoad, renamed, indexes, ...state } = stored
    const table = await this.#describe()
    const others = othersOf(copy.states, state.topic, state.table)
    const alteration = withoutUsed(
      deferred,
      table,
      seenIn === 'draft' ? others : [state, ...others],
    )
    const seen = this.#loadOf(table, stored)
    // If the load's table is gone, an interrupted attempt has already applied and dropped it.
    const isDue = seenIn !== undefined && (await seen.exists())
    const addIndexes = await this.#saveIndexes(copy, table, stored, alteration)
    if (seenIn !== 'draft') {
      if (isDue && load?.sweeps) await seen.sweep()
      await alter(table, alteration, database, { mayDiscard: false })
      if (alteration.dropped.length > 0) await addIndexes(table.name)
    } else if (isDue) await seen.publish(alteration, others.length > 0, addIndexes)
    if (seenIn !== undefined) await seen.drop()
    const hasEarlierRows = load?.sweeps ? undefined : state.hasEarlierRows
    await copy.store.write(copy.table, { ...state, hasEarlierRows })
    logger.info('table-reload-applied', { table: this.#name, ...summaryOf(alteration) })
  }

  /**
   * Returns a function that restores the copy's indexes after `alteration`. MySQL commits the loss
   * of an index with that of its column, and a crash or a lock timeout can follow at once. The
   * indexes are therefore stored for the next attempt.
   */
  async #saveIndexes(copy: Copy, table: Table, state: StoredState, { dropped }: Alteration) {
    const earlier = state.indexes ?? []
    const present = await this.#context.database.indexes(table.name)
    const added = present.filter(({ name }) => !earlier.some((it) => it.name === name))
    const indexes = [...earlier, ...added]
    if (dropped.length > 0 && added.length > 0)
      await copy.store.write(copy.table, { ...state, indexes })
    return (name: Table['name']) => restoreIndexes(this.#context, name, indexes, state.renamed)
  }

  /** The table that receives the rows: the draft if there is one, and otherwise the copy. */
  async #written(table: Table, state: StoredState | undefined): Promise<Table> {
    return state?.seenIn === 'draft' ? this.#loadOf(table, state).describe() : table
  }

  #loadOf(table: Table, state: CopyState): LoadTable {
    return new LoadTable(this.#context, table, state)
  }

  #describe(): Promise<Table> {
    return this.#context.tables.describe(this.#name)
  }

  async #hasRows({ name }: Table): Promise<boolean> {
    const { database } = this.#context
    const sql = `SELECT 1 FROM ${quoteTable(database, name)} LIMIT 1 ${database.shareClause}`
    return (await database.select(sql)).length > 0
  }
}

type RowStep = Pick<Transition, 'state' | 'clears' | 'resetsSeen' | 'replacesValues'>

/** Decides where a load keeps what it has seen, and which DDL the copy gets only at its end. */
function planState(
  old: StoredState | undefined,
  { state, clears, resetsSeen, replacesValues }: RowStep,
  alteration: Alteration | undefined,
  mayDraft: boolean,
): StoredState {
  const { seenIn, deferred } = old ?? {}
  if (seenIn === 'draft') {
    return { ...state, seenIn, deferred: combine(deferred, alteration), pending: alteration }
  }
  // Without a sweep, deletes go to both the draft and the copy, so their keys must be the same.
  const fitsDraft = state.load?.sweeps || !alteration?.retyped.some(({ isKey }) => isKey)
  if (alteration && mayDraft && fitsDraft && deferred === undefined) {
    const ddl = { deferred: alteration, pending: alteration }
    return { ...state, seenIn: 'draft', pendingLoad: 'reset', ...ddl }
  }
  // Without a draft, a renamed column keeps its values under the old name until the load ends.
  const dropped = replacesValues ? (alteration?.dropped ?? []) : []
  const ddl =
    alteration && dropped.length > 0
      ? {
          deferred: combine(deferred, { ...unaltered, dropped }),
          pending: withoutDrops(alteration),
        }
      : { deferred, pending: alteration }
  // A truncation leaves nothing to sweep, and does not show the key that marks would need.
  if (clears) return { ...state, ...ddl, pendingLoad: seenIn && 'reset' }
  if (resetsSeen) return { ...state, ...ddl, seenIn: 'marks', pendingLoad: 'reset' }
  return { ...state, ...ddl, seenIn }
}

/** Notes the renames of a transition, for as long as the copy has yet to get their DDL. */
function withRenames(old: StoredState | undefined, state: StoredState): StoredState {
  if (old === undefined || (state.pending ?? state.deferred) === undefined) return state
  const renamed = [
    ...(old.renamed ?? []),
    ...guessRenames(old.columns.fields, state.columns.fields),
  ]
  return renamed.length === 0 ? state : { ...state, renamed }
}

/** A column that is renamed only in case keeps its name, because both cannot exist at once. */
function withoutDrops({ dropped, retyped, added, key }: Alteration): Alteration {
  const kept = { columns: dropped.map((name) => ({ name })) }
  const reused = added.flatMap((it) => {
    const column = findColumn(kept, it.name)
    return column === undefined ? [] : { ...it, name: column.name }
  })
  const fresh = added.filter(({ name }) => findColumn(kept, name) === undefined)
  return { dropped: [], retyped: [...retyped, ...reused], added: fresh, key }
}

/** Keeps the columns that have come into use since the alteration was planned. */
function withoutUsed(alteration: Alteration, table: Table, users: readonly CopyState[]) {
  const used = users.flatMap((it) => neededNames(it).map((name) => findColumn(table, name)?.name))
  return {
    ...alteration,
    dropped: alteration.dropped.filter((name) => !used.includes(name)),
    added: alteration.added.filter(({ name }) => !used.includes(name)),
  }
}

function summaryOf({ dropped, retyped, added, key }: Alteration) {
  const join = (columns: Alteration['added']) => columns.map(({ name }) => name).join()
  return { dropped: dropped.join(), retyped: join(retyped), added: join(added), key: key?.join() }
}
