/**
 * Keeps the state of each table that a source task captures, and stores it in the source offsets.
 *
 * A state (table-state.ts) has the table's version numbers (table-version.ts), its shape, and the
 * rows that are due. A table is *undescribed* while no record has shown its present columns. The
 * *reader* is the database-specific code that follows the change log.
 */
import { isDeepStrictEqual } from 'node:util'
import {
  ConnectError,
  type ConnectHeader,
  type SourceOffset,
  type SourcePosition,
} from '@naru/connect-api'
import { type CaptureConfig, type CaptureContext, takesSnapshots } from './capture-config.ts'
import type { CapturedTable } from './captured-table.ts'
import { ColumnGuard, type Renaming } from './column-guard.ts'
import { changeTopic } from './names.ts'
import { isOutbox, lateOutboxKey } from './outboxes.ts'
import { overrideOf } from './select-overrides.ts'
import { revisionOf } from './table-revision.ts'
import {
  afterLoad,
  type Backlog,
  compareShapes,
  type Due,
  nextState,
  type TableChange,
  type TableState,
} from './table-state.ts'
import { TableTopics } from './table-topics.ts'
import { tableVersionHeader } from './table-version.ts'

type Context = Pick<
  CaptureContext,
  | 'config'
  | 'clock'
  | 'logger'
  | 'offset'
  | 'offsets'
  | 'lastRecords'
  | 'isOutbox'
  | 'fieldVisibility'
>
type Table = Pick<
  CapturedTable<unknown>,
  'name' | 'shape' | 'header' | 'stamp' | 'onInvalidRow' | 'isWithheld'
>

/** A change, and what the database's own reader wants to remember about the table, as JSON. */
export type TableUpdate = TableChange &
  Renaming & { readonly facts?: unknown; readonly backlog?: Backlog | null }

interface Catalog {
  readonly unmatchedExclusions?: readonly string[]
  listTables(): Promise<readonly string[]>
}

interface Entry {
  readonly state: TableState
  readonly facts: unknown
  readonly header: ConnectHeader
}

/**
 * Each state is the offset of a source partition of its own. While `needsCommit` is true, the
 * reader must yield a batch, so that the task commits, before it moves past the log entry that has
 * changed the state. A version is then durable before any record has it, and a crash can repeat the
 * change but not lose it.
 */
export class TableVersions {
  readonly #context: Context
  readonly #lagMs: number
  readonly #guard: ColumnGuard
  readonly topics: TableTopics
  /** An outbox that the reader has found to be late. The task must stop once that is stored. */
  lateOutbox: string | undefined
  /** Undefined for a table that has no stored state. */
  readonly #entries = new Map<string, Entry | undefined>()
  /** For a table that has had records and lost its state, the last version in its topic, or 0. */
  readonly #lostVersions = new Map<string, number>()
  readonly #unstored = new Set<string>()
  readonly #due = new Set<string>()
  /** The tables whose shape the reader must compare with the catalog, and then remove here. */
  readonly unchecked = new Set<string>()
  /** The tables whose changes the log lacks. The log's reader reports them as set aside. */
  unlogged: ReadonlySet<string> = new Set()
  /** Passed on to each table that gets a version. */
  onInvalidRow: Table['onInvalidRow']
  /** Gets a table whose rows cannot be read or sent. Returns whether it has been set aside. */
  onMissingRows = (_table: string, _error: ConnectError) => false
  /** Whether the rows that are due may be sent now. */
  mayLoad = (_table: string) => true
  #needsCommit = false
  /** The table of the change that the log's reader is about to send. */
  #adopted: Table | undefined

  /** `lagMs` is how far the worker's clock is behind the database's. */
  constructor(context: Context, lagMs = 0) {
    this.#lagMs = lagMs
    this.#context = context
    this.topics = new TableTopics((table) => changeTopic(context.config, table))
    this.#guard = new ColumnGuard(context, this.topics)
  }

  /**
   * Learns what concerns other tables from every stored state, even of a table that is gone.
   * @throws ConnectError if an exclusion hides nothing (unmatched-exclusions.ts).
   */
  async open(catalog?: Catalog): Promise<void> {
    const { config, offsets } = this.#context
    this.#guard.unmatched.start(catalog?.unmatchedExclusions ?? [])
    for (const { partition, offset } of (await offsets?.()) ?? []) {
      const { server, table } = partition
      if (server !== config['topic.prefix'] || typeof table !== 'string' || !offset) continue
      const state = parseState(table, offset)
      this.#guard.remember(state)
      this.topics.set(table, state.topic)
    }
    if (catalog) await this.#guard.unmatched.check(() => catalog.listTables())
  }

  get needsCommit(): boolean {
    return this.#needsCommit
  }

  /** The tables that have a state, among those that have been loaded. */
  get names(): string[] {
    return [...this.#entries].flatMap(([name, entry]) => (entry === undefined ? [] : name))
  }

  /** The next table that has rows to send. */
  get due(): (Due & { readonly table: string }) | undefined {
    const table = this.#due.values().find(this.mayLoad)
    return table === undefined ? undefined : { ...(this.stateOf(table)?.due as Due), table }
  }

  /** Moves a table behind the others that are due, so that its retries cannot interrupt them. */
  requeue(name: string): void {
    if (this.#due.delete(name)) this.#due.add(name)
  }

  /** Reads the stored state of a table. Call this before any other method gets the name. */
  async load(name: string): Promise<void> {
    if (this.#entries.has(name)) return
    const offset = await this.#context.offset(this.#partitionOf(name))
    const state = offset && parseState(name, offset)
    if (state === undefined) return this.#loadNew(name)
    this.#put(state, parseJson(offset?.['facts']))
    if (state.topic !== undefined || !this.topics.isContested(name)) return
    // Tables that already share a topic keep it, unless it has never had a record.
    const { config, lastRecords } = this.#context
    if (!lastRecords || (await lastRecords(changeTopic(config, name))) !== undefined) return
    this.#store({ ...state, topic: this.#moveTopic(name) }, this.factsOf(name))
    this.#needsCommit = true
  }

  async #loadNew(name: string): Promise<void> {
    const { config, lastRecords } = this.#context
    const revisionsIn = async (topic: string) => {
      const records = await lastRecords?.(topic)
      const all = records?.flatMap((it) => revisionOf(it) ?? []) ?? []
      const [own, others] = [true, false].map((isOwn) =>
        all.filter((it) => it.server === config['topic.prefix'] && (it.table === name) === isOwn),
      ) as [typeof all, typeof all]
      return { own, others, hasExpired: records?.length === 0 }
    }
    const topic = changeTopic(config, name)
    let last = await revisionsIn(topic)
    // After a reset of the offsets, only its records show whose topic it is.
    const isTaken =
      last.own.length === 0 && last.others.some((it) => changeTopic(config, it.table) === topic)
    if (isTaken || this.topics.isContested(name)) last = await revisionsIn(this.#moveTopic(name))
    else this.topics.set(name, undefined)
    // If all records have expired, assume that they were this table's.
    if (last.own.length > 0 || last.hasExpired)
      this.#lostVersions.set(
        name,
        last.own.reduce((a, b) => Math.max(a, b.version), 0),
      )
    if (!this.#entries.has(name)) this.#entries.set(name, undefined)
  }

  #moveTopic(table: string): string {
    const topic = this.topics.move(table)
    this.#context.logger.warn('topic-name-taken', { table, topic })
    return topic
  }

  isOutbox(name: string): boolean {
    return isOutbox(this.#context, name)
  }

  /** Call this before an outbox's next change if it is late (outboxes.ts). Sets `needsCommit`. */
  onLateRows(name: string, facts?: unknown): void {
    const isSkipped = this.#context.config[lateOutboxKey] === 'skip'
    if (isSkipped) this.#context.logger.warn('outbox-messages-skipped', { table: name })
    else this.lateOutbox = name
    this.update(name, { facts, backlog: isSkipped ? null : 'late' })
    this.#needsCommit = true
  }

  /** Whether the table has had records but has no state, as after a reset of the offsets. */
  hasLostState(name: string): boolean {
    return this.#lostVersions.has(name) && this.stateOf(name) === undefined
  }

  stateOf(name: string): TableState | undefined {
    return this.#entries.get(name)?.state
  }

  factsOf<Facts>(name: string): Facts | undefined {
    return (this.#entries.get(name)?.facts ?? undefined) as Facts | undefined
  }

  /** @throws ConnectError if the new shape has a problem, and the table cannot be set aside. */
  update(name: string, update: TableUpdate): void {
    this.#apply(name, update)
    const { shape, isDropped } = this.stateOf(name) as TableState
    if (shape?.problem === undefined || isDropped) return
    // Report the problem for each new version. A truncation would otherwise count as the cure, and
    // the table would no longer be set aside.
    const error = new ConnectError(shape.problem.reason, { hint: shape.problem.remedy })
    if (!this.onMissingRows(name, error) && update.shape !== undefined) throw error
  }

  #apply(name: string, { facts = this.factsOf(name), backlog, ...update }: TableUpdate): void {
    const { clock, config } = this.#context
    const previous = this.stateOf(name)
    const { shape, hiding } = this.#guard.review(name, previous, update)
    const change = { ...update, shape }
    const next = nextState(name, previous, change, {
      nowMs: Math.max(clock.now() + this.#lagMs, (this.#lostVersions.get(name) ?? -1) + 1),
      mayClear: !config['skipped.operations'].includes('t'),
      mayReload: mayReload(config, name) && !this.isOutbox(name),
    })
    const owed = backlog === undefined ? next.backlog : backlog
    const state: TableState = {
      ...next,
      hiding,
      topic: this.topics.movedTo(name),
      backlog: owed === null || (owed === 'unwanted' && facts) ? undefined : owed,
    }
    const stored = previous && formatState(previous, this.factsOf(name))
    if (isDeepStrictEqual(formatState(state, facts), stored)) return
    // Learning a table's first shape does not change its version, so it needs no immediate commit.
    // A commit for each table would slow down the start.
    const isFirst = change.shape && !previous?.shape && state.version === previous?.version
    this.#needsCommit ||= !isFirst
    const mayHaveNewColumns = state.version !== previous?.version && change.rows !== 'truncated'
    this.#store(mayHaveNewColumns ? { ...state, isUndescribed: true } : state, facts)
    if (previous !== undefined) this.#log(previous, state)
  }

  /** Prepares a table for a change from the log. Returns `needsCommit`. */
  adopt(table: Table, facts?: unknown): boolean {
    const { name, shape } = table
    this.#adopted = table
    const entry = this.#entries.get(name)
    if (entry?.state.isUndescribed) this.onDescribed(name)
    if (entry !== undefined && entry.header === table.header) {
      table.isWithheld = entry.state.shape?.problem !== undefined
      return this.#needsCommit
    }
    this.update(name, { shape, facts: entry?.facts ?? facts })
    const state = this.stateOf(name) as TableState
    if (state.version !== entry?.state.version) this.unchecked.add(name)
    // The event that is about to be sent has the new version, so no extra row need announce it.
    if (state.due?.rows === 'one' && !state.due.isRequired) this.setDue(name, undefined)
    this.onDescribed(name)
    this.stamp(table)
    return this.#needsCommit
  }

  /** Gives a table its version. Returns false if it has another shape than that version. */
  stamp(table: Table): boolean {
    const entry = this.#entries.get(table.name)
    const shape = entry?.state.shape
    if (entry === undefined || !shape || compareShapes(shape, table.shape) !== 'none') return false
    table.isWithheld = shape.problem !== undefined
    // Columns that have swapped their names leave the shape as it was.
    const isNew = table.header !== entry.header && !table.isWithheld
    if (isNew && this.#guard.review(table.name, entry.state, table).shape?.problem) {
      table.isWithheld = true
      return false
    }
    table.onInvalidRow = this.onInvalidRow
    table.stamp(entry.header, shape.columns)
    return true
  }

  /** Call this after the last record of a load has been yielded. Sets `needsCommit`. */
  endLoad(name: string): void {
    const { state, facts } = this.#entries.get(name) as Entry
    this.#store(afterLoad(state, this.#context.clock.now() + this.#lagMs), facts)
    this.#needsCommit = true
    // A load can end while the reader is suspended between `adopt` and sending its event. That
    // event must have the new version, because versions never fall within a partition.
    if (this.#adopted?.name === name) this.stamp(this.#adopted)
  }

  /** Notes that a record has shown the present columns of the table. */
  onDescribed(name: string): void {
    const entry = this.#entries.get(name)
    if (!entry?.state.isUndescribed) return
    this.#store({ ...entry.state, isUndescribed: undefined }, entry.facts)
  }

  setDue(name: string, due: Due | undefined): void {
    const { state, facts } = this.#entries.get(name) as Entry
    this.#store({ ...state, due }, facts)
  }

  /** Returns the states that have changed since the last call. */
  takeOffsets(): SourceOffset[] {
    const offsets = [...this.#unstored].map((name) => {
      const { state, facts } = this.#entries.get(name) as Entry
      return { partition: this.#partitionOf(name), offset: formatState(state, facts) }
    })
    this.#unstored.clear()
    this.#needsCommit = false
    return offsets
  }

  #store(state: TableState, facts: unknown): void {
    this.#unstored.add(state.table)
    this.#put(state, facts)
  }

  #put(state: TableState, facts: unknown): void {
    const old = this.#entries.get(state.table)
    const server = this.#context.config['topic.prefix']
    const header =
      old?.state.version === state.version ? old.header : tableVersionHeader({ ...state, server })
    this.#entries.set(state.table, { state, facts, header })
    if (state.due === undefined) this.#due.delete(state.table)
    else this.#due.add(state.table)
  }

  #log(previous: TableState, state: TableState): void {
    const { logger } = this.#context
    const { table, version, cleared, rewritten, reloaded } = state
    if (state.isDropped && !previous.isDropped) logger.warn('table-dropped', { table })
    if (version === previous.version) return
    const [clears, reloads] = [cleared === version, reloaded === version]
    logger.info('table-changed', { table, version, clears, reloads })
    if (rewritten === version && !reloads) logger.warn('table-not-reloaded', { table })
  }

  #partitionOf(table: string): SourcePosition {
    return { server: this.#context.config['topic.prefix'], table }
  }
}

/** False for a table with a custom snapshot query, whose omissions a reload would publish. */
function mayReload(config: CaptureConfig, table: string): boolean {
  return takesSnapshots(config) && overrideOf(config, table) === undefined
}

/** Whether a reload can make a copy equal the table, whatever events the copy has missed. */
export function canReload(config: CaptureConfig, { table, shape }: TableState): boolean {
  return allowsReload(config, table) && shape?.isReadable !== false
}

/** Like `canReload`, provided that the table has a usable key, or gets one. */
export function allowsReload(config: CaptureConfig, table: string): boolean {
  const isStreaming = config['snapshot.mode'] !== 'initial_only'
  const mayDelete = !config['skipped.operations'].includes('t')
  return isStreaming && mayDelete && mayReload(config, table)
}

/** See `SourceTableState.isUndescribed`. */
export function needsDescription(config: CaptureConfig, state: TableState): boolean {
  const { isUndescribed = false, isDropped, shape } = state
  return isUndescribed && !isDropped && shape !== undefined && canReload(config, state)
}

const parseJson = (text: unknown) => (typeof text === 'string' ? JSON.parse(text) : undefined)

function formatState(state: TableState, facts: unknown): SourcePosition {
  const { version, cleared, rewritten, reloaded, replaced, loaded, shape, due, isDropped } = state
  const parts = Object.entries({
    shape,
    due,
    facts,
    dropped: isDropped,
    undescribed: state.isUndescribed,
    hiding: state.hiding,
    topic: state.topic,
    backlog: state.backlog,
  })
  const texts = parts.flatMap(([name, part]) => (part ? [[name, JSON.stringify(part)]] : []))
  return { version, cleared, rewritten, reloaded, replaced, loaded, ...Object.fromEntries(texts) }
}

export function parseState(table: string, offset: SourcePosition): TableState {
  const numberOf = (name: string) => Number(offset[name] ?? 0)
  return {
    table,
    version: numberOf('version'),
    cleared: numberOf('cleared'),
    rewritten: numberOf('rewritten'),
    reloaded: numberOf('reloaded'),
    replaced: numberOf('replaced'),
    loaded: Number(offset['loaded'] ?? numberOf('reloaded')),
    shape: parseJson(offset['shape']),
    due: parseJson(offset['due']),
    isDropped: parseJson(offset['dropped']),
    isUndescribed: parseJson(offset['undescribed']),
    hiding: parseJson(offset['hiding']),
    topic: parseJson(offset['topic']),
    backlog: parseJson(offset['backlog']),
  }
}
