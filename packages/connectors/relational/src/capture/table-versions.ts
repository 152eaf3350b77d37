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
import { changeTopic } from './names.ts'
import { overrideOf } from './select-overrides.ts'
import { revisionOf } from './table-revision.ts'
import {
  afterLoad,
  compareShapes,
  type Due,
  nextState,
  type TableChange,
  type TableState,
} from './table-state.ts'
import { tableVersionHeader } from './table-version.ts'

type Context = Pick<CaptureContext, 'config' | 'clock' | 'logger' | 'offset' | 'lastRecords'>
type Table = Pick<CapturedTable<unknown>, 'name' | 'shape' | 'header' | 'stamp' | 'onInvalidRow'>

/** A change, and what the database's own reader wants to remember about the table, as JSON. */
export type TableUpdate = TableChange & { readonly facts?: unknown }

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
    if (offset !== undefined) return this.#put(parseState(name, offset), parseJson(offset['facts']))
    const { config, lastRecords } = this.#context
    const records = await lastRecords?.(changeTopic(config, name))
    const own = records
      ?.map(revisionOf)
      .flatMap((it) =>
        it?.server === config['topic.prefix'] && it.table === name ? it.version : [],
      )
    // If all records have expired, assume that they were this table's.
    if (own && (own.length > 0 || records?.length === 0)) {
      this.#lostVersions.set(
        name,
        own.reduce((a, b) => Math.max(a, b), 0),
      )
    }
    if (!this.#entries.has(name)) this.#entries.set(name, undefined)
  }

  /** Whether the table has had records but has no state, as after a reset of the offsets. */
  hasLostState(name: string): boolean {
    return this.#lostVersions.has(name) && this.stateOf(name) === undefined
  }

  stateOf(name: string): TableState | undefined {
    return this.#entries.get(name)?.state
  }

  factsOf<Facts>(name: string): Facts | undefined {
    return this.#entries.get(name)?.facts as Facts | undefined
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

  #apply(name: string, { facts = this.factsOf(name), ...change }: TableUpdate): void {
    const { clock, config } = this.#context
    const previous = this.stateOf(name)
    const state = nextState(name, previous, change, {
      nowMs: Math.max(clock.now() + this.#lagMs, (this.#lostVersions.get(name) ?? -1) + 1),
      mayClear: !config['skipped.operations'].includes('t'),
      mayReload: mayReload(config, name),
    })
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
    if (entry !== undefined && entry.header === table.header) return this.#needsCommit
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
  }
}
