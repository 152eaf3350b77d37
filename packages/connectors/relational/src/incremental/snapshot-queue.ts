import { DataError, type RowKey } from '@naru/connect-api'
import { type Condition, type Signal, tablePattern } from './signals.ts'

/** The values of a row's key columns, as text. */
export type ChunkKey = readonly string[]

export interface QueuedTable {
  readonly name: string
  /** The name in events. For a partition, it can be an ancestor's. */
  readonly capturedAs: string
}

/** The keys that remain to be read: those above `after`, up to `end`. */
export interface KeyRange {
  readonly columns: readonly string[]
  readonly after: ChunkKey
  readonly end: ChunkKey
}

/** Some rows of a table, which may be in any of its `parts`. */
export interface KeySelection {
  readonly parts: readonly string[]
  readonly keys: readonly RowKey[]
}

/** What to read next. Without a `range`, the table has not been started. */
export interface Step {
  readonly table: string
  readonly filters: readonly string[]
  readonly range: KeyRange | undefined
  /** Replaces the filters and the range. */
  readonly selection?: KeySelection
}

/** Tables are read in the order of their names. Without a `range`, this one is complete. */
export interface Progress {
  readonly table: string
  readonly range?: KeyRange | undefined
}

interface Request {
  readonly id: string
  readonly tables: readonly string[]
  readonly conditions: readonly Condition[]
  readonly stopped: readonly string[]
  readonly progress?: Progress
}

/** Returns the steps that remain of reading `tables`. */
export function remainingSteps(
  tables: readonly QueuedTable[],
  progress: Progress | undefined,
  filtersOf: (table: QueuedTable) => string[] = () => [],
): Step[] {
  const isRemaining = ({ name }: QueuedTable) =>
    progress === undefined ||
    name > progress.table ||
    (name === progress.table && progress.range !== undefined)
  return tables
    .filter(isRemaining)
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .map((table) => ({
      table: table.name,
      filters: filtersOf(table),
      range: table.name === progress?.table ? progress.range : undefined,
    }))
}

/** Every offset carries the queue. */
const maxLength = 65_536

/** The requested incremental snapshots and their progress, as the offset stores them. */
export class SnapshotQueue {
  #requests: readonly Request[]
  #isPaused: boolean
  #text: string | undefined

  constructor(text: string | undefined) {
    const { requests = [], isPaused = false } = JSON.parse(text ?? '{}')
    this.#requests = requests
    this.#isPaused = isPaused
    this.#text = text
  }

  /** Undefined if there is nothing to remember. */
  get text(): string | undefined {
    return this.#text
  }

  /** The id of the request to work on, if there is one and the queue is not paused. */
  get current(): string | undefined {
    return this.#isPaused ? undefined : this.#requests[0]?.id
  }

  /** @throws DataError if the queue is full. */
  apply(id: string, signal: Signal): void {
    if (signal.type === 'pause-snapshot' || signal.type === 'resume-snapshot') {
      this.#isPaused = signal.type === 'pause-snapshot'
      this.#set(this.#requests)
    } else if (signal.type === 'execute-snapshot') {
      const { tables, conditions } = signal
      this.#grow([...this.#requests, { id, tables, conditions, stopped: [] }])
    } else if (signal.type === 'stop-snapshot') {
      const stop = (each: Request) => ({ ...each, stopped: [...each.stopped, ...signal.tables] })
      this.#grow(signal.tables.length === 0 ? [] : this.#requests.map(stop))
    }
  }

  /** Returns the remaining steps of the current request, and its patterns that match no table. */
  plan(tables: readonly QueuedTable[]): { steps: Step[]; unmatched: string[] } {
    const { tables: patterns, stopped, conditions, progress } = this.#requests[0] as Request
    const matching = (pattern: string) => {
      const matches = tablePattern(pattern)
      return new Set(tables.filter(({ name, capturedAs }) => matches(name) || matches(capturedAs)))
    }
    const requested = patterns.map(matching)
    const excluded = stopped.map(matching)
    const filtered = conditions.map(({ table }) => matching(table))
    const selected = tables
      .filter((table) => requested.some((set) => set.has(table)))
      .filter((table) => !excluded.some((set) => set.has(table)))
    const steps = remainingSteps(selected, progress, (table) =>
      conditions.filter((_, at) => filtered[at]?.has(table)).map(({ filter }) => filter),
    )
    return { steps, unmatched: patterns.filter((_, index) => requested[index]?.size === 0) }
  }

  /** Records what remains of a table of the current request. */
  advance(table: string, range: KeyRange | undefined): void {
    const [first, ...rest] = this.#requests
    this.#set([{ ...(first as Request), progress: { table, range } }, ...rest])
  }

  completeRequest(): void {
    this.#set(this.#requests.slice(1))
  }

  #grow(requests: readonly Request[]): void {
    if (JSON.stringify(requests).length > maxLength) {
      throw new DataError(`The pending snapshot requests must fit in ${maxLength} characters`)
    }
    this.#set(requests)
  }

  /** A pause ends with the last request, so that it does not hold up a much later one. */
  #set(requests: readonly Request[]): void {
    this.#requests = requests
    this.#isPaused &&= requests.length > 0
    const state = { requests, isPaused: this.#isPaused }
    this.#text = requests.length === 0 ? undefined : JSON.stringify(state)
  }
}
