/**
 * Reconstructs the row changes of foreign key actions, such as ON DELETE CASCADE. InnoDB does not
 * write those to the binlog, so consumers would keep the deleted child rows. From 9.6 on, MySQL
 * logs them, and nothing is done unless an event says otherwise.
 *
 * When a parent row changes, its children are looked up in a read view (read-views.ts). If that is
 * impossible, the action is missed, and the affected tables are later reloaded (missed-actions.ts).
 */
import type { SourcePosition } from '@naru/connect-api'
import type { LogState } from '@naru/relational'
import type { Session } from '../../connection.ts'
import type { RowsEvent } from '../binlog/events.ts'
import { RowImages, type ValueDecoder } from '../binlog/rows.ts'
import { qualifiedName, quoteTable } from '../catalog.ts'
import { highWatermark } from '../chunk-session.ts'
import type { LoggedTable } from '../logged-tables.ts'
import type { Lookups } from '../lookups.ts'
import type { SourceContext } from '../source-config.ts'
import type { Definition, TableName } from '../statement.ts'
import { type Action, actionsOf, changeOf, effectsOn, type RowChange } from './actions.ts'
import { type Budget, findChildren, fullBudget, type Select } from './find-children.ts'
import { type LinkedTable, type Links, readLinks } from './foreign-keys.ts'
import type { HiddenActions } from './hidden-actions.ts'
import { MissedActions } from './missed-actions.ts'
import { type OpenView, ReadViews, type Watermark } from './read-views.ts'
import { pick } from './recent-rows.ts'

export interface CascadedChange extends RowChange {
  readonly table: LinkedTable
}

/** Decodes the columns of a `LinkedTable`, which are at `indexes`. */
interface Projection {
  readonly decoders: readonly ValueDecoder[]
  readonly indexes: readonly number[]
}

/** InnoDB's limit. */
const maxDepth = 15
/**
 * A reload waits for an exact view, because further actions would be missed until then, and need
 * another reload. It stops waiting after this many views.
 */
const maxInexactViews = 10
/** How often the links are read while a table is hidden, because a grant may not be logged. */
const hiddenIntervalMs = 2000

const effectOf = ({ key, assigned }: Action) => ({ key, deletes: assigned === undefined })

export class Cascades {
  readonly #context: SourceContext
  readonly #lookups: Pick<Lookups, 'catalog' | 'tables'>
  readonly #log: LogState
  readonly #watermark: () => Promise<Watermark>
  readonly #views: ReadViews
  readonly #missed: MissedActions
  readonly #hidden: HiddenActions
  #hiddenDueMs = 0
  /** False while the server and all events so far have logged their actions. */
  #isNeeded: boolean | undefined
  #links: Links = { tables: new Map(), signature: '[]' }
  #linked = new WeakMap<LoggedTable, { table?: LinkedTable; projection?: Projection }>()
  #areLinksStale = true
  /**
   * Whether the log has reached the moment at which the links were read from the catalog. Before
   * that, its changes may have been made under other foreign keys.
   */
  #areLinksCurrent: Watermark = async () => true
  /** Whether a delete or an update has been matched with links that may have been too new. */
  #hasUsedLinks = false
  /** The generation of the views at which nothing was last waiting for a reload. */
  #flushedAt = 0
  #firstView: OpenView | undefined

  constructor(
    context: SourceContext,
    session: Session,
    lookups: Pick<Lookups, 'catalog' | 'tables'>,
    log: LogState,
    firstView: OpenView | undefined,
    hidden: HiddenActions,
  ) {
    this.#hidden = hidden
    this.#firstView = firstView
    this.#context = context
    this.#lookups = lookups
    this.#log = log
    this.#watermark = () => highWatermark(session, log.cursor)
    this.#views = new ReadViews(context, this.#watermark)
    this.#missed = new MissedActions(context, log.versions, log.cursor.position)
  }

  /** The missed actions, which the source offset must store. Only `poll` removes any. */
  get state(): SourcePosition | undefined {
    return this.#missed.state
  }

  /**
   * Renews the read view, and schedules the reloads for missed actions. Call this before reading
   * the log and between its batches, and check `versions.needsCommit` afterwards.
   */
  async poll(): Promise<void> {
    const views = this.#views
    this.#isNeeded ??= !(await this.#lookups.catalog.logsActions())
    const nowMs = this.#context.clock.monotonic()
    if (!this.#hidden.isEmpty && nowMs >= this.#hiddenDueMs) {
      this.#hiddenDueMs = nowMs + hiddenIntervalMs
      this.#areLinksStale = true
    }
    await this.#refresh()
    await this.#hidden.update(this.#links, this.#log.versions)
    const hasLinks = this.#links.tables.size > 0
    if (hasLinks && this.#firstView) await views.adopt(this.#firstView)
    else this.#firstView?.session.connection.destroy()
    this.#firstView = undefined
    if (hasLinks) await views.renew()
    const isOverdue = views.generation > this.#flushedAt + maxInexactViews
    if (!this.#missed.isEmpty && hasLinks && !views.isExact && !isOverdue) return
    this.#flushedAt = views.generation
    await this.#missed.flush()
  }

  /** Whether `follow` needs to see the event. */
  concerns({ op, hidesActions }: RowsEvent, logged: LoggedTable): boolean {
    if (hidesActions && op !== 'c') this.#useLinks()
    if (!this.#isNeeded) return false
    if (this.#areLinksStale) return true
    const table = this.#links.tables.size === 0 ? undefined : this.#entryOf(logged).table
    return table !== undefined && (op !== 'c' || table.references.length > 0)
  }

  /** Returns the changes of captured tables that the event's rows have caused. */
  async follow(event: RowsEvent, logged: LoggedTable): Promise<CascadedChange[]> {
    const views = this.#views
    await this.#refresh()
    const { table } = this.#entryOf(logged)
    if (table === undefined) return []
    const changes = await this.#decode(event, logged, table)
    if (changes === undefined) {
      const ops = event.op === 'c' ? [] : table.isVersioned ? (['d', 'u'] as const) : [event.op]
      await this.#miss(table, event.hidesActions ? ops : [], 'its rows cannot be decoded')
      return []
    }
    this.#record(table, changes)
    const actions = event.hidesActions ? actionsOf(table, changes) : []
    const caused = actions.length === 0 ? [] : await this.#run(actions)
    if (views.recent.isFull) await views.invalidate()
    return caused
  }

  hasTableIn(databases: readonly string[]): boolean {
    return this.#links.tables.values().some(({ db }) => databases.includes(db))
  }

  /** Call this for a write that was logged as a statement. */
  async followStatement(targets: readonly TableName[]): Promise<void> {
    this.#useLinks()
    await this.#refresh()
    for (const table of this.#tablesOf(targets)) {
      await this.#miss(table, ['d', 'u'], 'a write was logged as a statement')
    }
  }

  /** Call this if rows that the log has delivered are rolled back. */
  forget(): Promise<void> {
    return this.#views.invalidate()
  }

  async followDefinition({ sql, changes, database, alteration }: Definition): Promise<void> {
    if (!this.#isNeeded) return
    const { catalog } = this.#lookups
    const names = changes.flatMap(({ table, previous }) => (previous ? [table, previous] : table))
    const linked = this.#tablesOf(names)
    const dropsKey = /\bDROP\s+(FOREIGN|CONSTRAINT)\b/i.test(sql)
    const moves = changes.some(({ type, previous }) => type === 'DROP' || previous !== undefined)
    const mayLink = /\bREFERENCES\b/i.test(sql) || changes.some(({ previous }) => previous)
    if (linked.length === 0 && !dropsKey && !mayLink && database?.type !== 'DROP') return
    if (await this.#areLinksCurrent()) this.#hasUsedLinks = false
    if (this.#hasUsedLinks && (dropsKey || moves)) {
      const reason = 'its foreign keys have changed since'
      for (const table of linked) await this.#miss(table, ['d', 'u'], reason)
      for (const name of dropsKey ? names.filter((it) => catalog.isCaptured(it)) : []) {
        for (const hasLostRows of [true, false]) {
          this.#missed.addTable(qualifiedName(name), hasLostRows, reason)
        }
      }
    }
    const { rows, modified, assigned = [] } = alteration ?? { modified: [] }
    const keepsRows =
      changes.every(({ type, previous }) => type === 'ALTER' && previous === undefined) &&
      rows === undefined &&
      modified?.length === 0 &&
      assigned.length === 0
    if (!keepsRows && linked.some(({ references }) => references.length > 0)) {
      await this.#views.reset()
    }
    for (const name of names) await catalog.awaitDdl(name)
    this.#areLinksStale = true
  }

  #useLinks(): void {
    this.#isNeeded = true
    this.#hasUsedLinks = true
  }

  async #refresh(): Promise<void> {
    if (!this.#areLinksStale || !this.#isNeeded) return
    const links = await readLinks(this.#lookups.catalog)
    this.#areLinksCurrent = await this.#watermark()
    this.#areLinksStale = false
    if (links.signature === this.#links.signature) return
    this.#links = links
    this.#linked = new WeakMap()
    await this.#views.reset()
  }

  #tablesOf(names: readonly TableName[]): LinkedTable[] {
    return names.flatMap((name) => this.#links.tables.get(quoteTable(name)) ?? [])
  }

  #entryOf(logged: LoggedTable) {
    let entry = this.#linked.get(logged)
    if (entry === undefined) {
      const [table] = this.#tablesOf([logged])
      entry = table ? { table } : {}
      this.#linked.set(logged, entry)
    }
    return entry
  }

  /** Undefined unless the event has every value that the links need. */
  async #decode(event: RowsEvent, logged: LoggedTable, table: LinkedTable) {
    if (logged.layout === undefined || event.hasJsonDiffs || table.isVersioned) return undefined
    const entry = this.#entryOf(logged)
    const names = table.columns.map(({ name }) => name)
    const projection = entry.projection ?? (await this.#lookups.tables.project(logged, names))
    const images = new RowImages(event, logged.layout)
    if (projection === undefined || !images.isComplete) return undefined
    entry.projection = projection
    const read = () => pick(images.read(projection.decoders), projection.indexes)
    const changes: RowChange[] = []
    while (images.hasMore) {
      const before = event.op === 'c' ? null : read()
      changes.push({ before, after: event.op === 'd' ? null : read() })
    }
    return changes
  }

  #record(table: LinkedTable, changes: readonly RowChange[]): void {
    const { recent, generation } = this.#views
    if (!table.isSearchable) return
    for (const { before, after } of changes) recent.change(table, before, after, generation)
  }

  async #miss(table: LinkedTable, ops: readonly ('d' | 'u')[], reason: string): Promise<void> {
    const effects = ops.flatMap((op) => effectsOn(table, op))
    this.#missed.add(effects, `${qualifiedName(table)} has changed, and ${reason}`)
    if (effects.length > 0 || table.isSearchable) await this.#views.invalidate()
  }

  async #run(actions: readonly Action[]): Promise<CascadedChange[]> {
    const { versions } = this.#log
    const caused: CascadedChange[] = []
    const miss = (reason: string) => {
      this.#missed.add(actions.map(effectOf), reason)
      return []
    }
    try {
      const select = await this.#views.reader()
      if (select === undefined) throw new Error('it precedes the oldest read view')
      await this.#apply(actions, { select, caused, budget: fullBudget() }, 1)
    } catch (error) {
      // Any error counts as a missed action. The reload repairs that, or reports a lasting problem.
      await this.#views.invalidate()
      return miss((error as Error).message)
    }
    // With an inexact view, the actions were applied only to keep `recent` current for the next
    // view.
    if (!this.#views.isExact) return miss('the read view may lack earlier changes')
    for (const { capture } of new Set(caused.map(({ table }) => table))) {
      if (capture === undefined) continue
      await versions.load(capture.name)
      if (!versions.stamp(capture)) return miss('its columns have changed')
    }
    return caused
  }

  async #apply(
    actions: readonly Action[],
    run: { select: Select; caused: CascadedChange[]; budget: Budget },
    depth: number,
  ): Promise<void> {
    for (const action of actions) {
      const { key, parents } = action
      const table = key.child
      if (!table.isSearchable) {
        this.#missed.add([effectOf(action)], `the rows of ${qualifiedName(table)} cannot be found`)
        continue
      }
      const rows = await findChildren(run.select, this.#views.recent, key, parents, run.budget)
      if (rows.length > 0 && depth > maxDepth) throw new RangeError('it has too many levels')
      const changes = rows.map((row) => changeOf(action, row))
      this.#record(table, changes)
      for (const change of table.capture ? changes : []) run.caused.push({ table, ...change })
      await this.#apply(actionsOf(table, changes), run, depth + 1)
    }
  }
}
