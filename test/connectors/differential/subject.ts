/** What the fuzzer needs from a kind of database. */
import type { ConnectRecord, SourceConnector } from '@naru/connect-api'
import { SeededRandom } from '@naru/fakes'
import type { Settings } from '../connect-cluster.ts'

/**
 * Phase 0 creates and fills a table, and phase 1 races with the snapshot. Each of the others has a
 * fault.
 */
export const phaseCount = 7

/** The table whose rows show how far a source has read. Its name sorts last. */
export const markerTable = 'zz_marker'

/** A row that `verify` reports. */
export interface Finding {
  readonly kind: string
  readonly key: Readonly<Record<string, string>>
  readonly columns?: readonly string[]
}

export interface Planted {
  /** One line for each row that differs. */
  readonly expected: readonly string[]
  describeFinding(finding: Finding): string
}

export interface Watch {
  /** Reads a copy while the scenario runs. */
  sample(sink: string): Promise<void>
  /** Describes something untouched that a sample has lacked. */
  findLoss(sink: string): string | undefined
}

/** One generated table or collection, and its scenario, which its `Choices` determine. */
export interface Case {
  readonly id: string
  readonly seed: number
  readonly features: ReadonlySet<string>
  /** Why a connector may reject some of its records, if it may. */
  readonly predictedRejection: string | undefined
  /** The statements, for the report of a failure. */
  readonly script: string
  /** The names of the sinks that copy it. */
  readonly sinks: readonly string[]
  /** The steps of each phase. It may end early. */
  readonly phases: readonly (readonly (() => Promise<void>)[])[]
  /** Starts to track the rows and values that the next phases leave untouched. */
  watch?(): Promise<Watch>
  /** May lock a copy or its rows until `endTransactions`. Resolves with whether it did. */
  lockCopy?(sink: string): Promise<boolean>
  /** Likewise, may write the table in the transaction of `beginTransaction`, changing no row. */
  lockTable?(): Promise<boolean>
  /** A text that is the same for equal contents of a copy. */
  printCopy?(sink: string): Promise<string>
  countRows(): Promise<number>
  /** Describes how a copy differs from the table. */
  compare(sink: string, delivery: { isExactlyOnce: boolean }): Promise<string | undefined>
  /**
   * Describes what is wrong with a copy that has stopped. This may recreate the table.
   * @param wasComplete Whether the copy had caught up after phase 1.
   */
  findDamage?(sink: string, wasComplete: boolean): Promise<string | undefined>
  /** Whether an equal copy still lacks a column of the table. */
  isIncomplete?(sink: string): Promise<boolean>
  /** Makes some rows of an equal copy differ, or none. */
  plant?(sink: string): Promise<Planted>
  /** Deletes every row and inserts it again, so that the log has what a snapshot has. */
  rewrite(): Promise<void>
}

export interface Source {
  readonly connector: SourceConnector
  /** Captures at least the cases with these ids. */
  config(ids: readonly string[]): Settings
  readonly isRelational?: boolean
  /** Overrides for a second instance, which takes a new snapshot. */
  readonly snapshotConfig?: Settings
  /** The topic of `markerTable`. */
  readonly markerTopic: string
}

export interface Sink {
  readonly name: string
  /** The kind of system that it writes to. */
  readonly target: string
  /** Whether `naru connect verify` can check its copies. */
  readonly isVerified?: boolean
  /** Copies the cases with these ids. */
  config(ids: readonly string[]): Settings
}

/** An empty database, empty targets for its copies, and the connectors between them. */
export interface Subject extends AsyncDisposable {
  readonly name: string
  readonly sources: readonly Source[]
  readonly sinks: readonly Sink[]
  generate(choices: Choices): Case
  /** Inserts a row into the `markerTable` of every source. */
  mark(): Promise<void>
  /** Rejects if a sink has disturbed the other users of its target. */
  checkNeighbors?(): Promise<void>
  /** Opens a transaction in the source, which writes a table that no connector captures. */
  beginTransaction?(): Promise<void>
  /** Rolls back that transaction, and those that have locked copies. */
  endTransactions?(): Promise<void>
  /** The part of a record that a snapshot and the log must agree on. Undefined for a deletion. */
  rowOf(record: ConnectRecord): unknown
}

/** The random choices of one case, and the features that they have selected. */
export class Choices extends SeededRandom {
  readonly seed: number
  readonly features = new Set<string>()
  readonly #excluded: readonly RegExp[]

  constructor(seed: number, excluded: readonly RegExp[] = []) {
    super(seed)
    this.seed = seed
    this.#excluded = excluded
  }

  /** The start of the table's name, by which topics and messages are traced to the case. */
  get id(): string {
    return `case${this.seed}x`
  }

  allows(feature: string): boolean {
    return !this.#excluded.some((pattern) => pattern.test(feature))
  }

  /** Whether to use a feature. */
  uses(feature: string, probability = 1): boolean {
    if (!this.chance(probability) || !this.allows(feature)) return false
    this.features.add(feature)
    return true
  }

  /** Picks an entry, whose name is a feature. It is an allowed one, unless there is none. */
  oneOf<T>(entries: Readonly<Record<string, T>>): T {
    const allowed = Object.entries(entries).filter(([name]) => this.allows(name))
    const [name, value] = this.pick(allowed.length > 0 ? allowed : Object.entries(entries))
    this.features.add(name)
    return value
  }

  times<T>(min: number, max: number, create: (index: number) => T): T[] {
    return Array.from({ length: min + this.below(max - min + 1) }, (_, index) => create(index))
  }

  shuffled<T>(items: readonly T[]): T[] {
    const ranked = items.map((item) => ({ item, rank: this.uint32() }))
    return ranked.sort((a, b) => a.rank - b.rank).map(({ item }) => item)
  }

  digits(count: number): string {
    return Array.from({ length: count }, () => this.below(10)).join('')
  }

  /** A finite double of any magnitude. */
  double(): number {
    const value = this.bytes(8).readDoubleLE()
    return Number.isFinite(value) ? value : 0.1
  }

  text(maxLength: number): string {
    return this.times(0, maxLength, () => this.pick(characters)).join('')
  }
}

const characters = [...'abZ09 \'"\\,{}[]():$%?_\n\t\u0001éß€\u2028\ufeff\ufffd漢🙂']

/** The seed of the case that a topic or a message names. */
export function seedIn(text: string): number | undefined {
  const digits = /case(\d+)x/.exec(text)?.[1]
  return digits === undefined ? undefined : Number(digits)
}

/** Makes a sink write the topic of a case to a table that is named after its id. */
export const routeById: Settings = {
  transforms: 'route',
  'transforms.route.type': 'org.apache.kafka.connect.transforms.RegexRouter',
  'transforms.route.regex': '.*(case\\d+x).*',
  'transforms.route.replacement': '$1',
}
