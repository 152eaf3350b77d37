/** The connectors of a round. A case that stops one fails, and is taken out of it. */
import { setTimeout as pause } from 'node:timers/promises'
import { eventually } from '../../support/eventually.ts'
import type { ConnectCluster, Settings, TaskStatus } from '../connect-cluster.ts'
import { type RoundSettings, sinkConfig, sourceConfig } from './settings.ts'
import { scratchPattern } from './sql-scratch.ts'
import { type Case, type Sink, type Subject, seedIn } from './subject.ts'
import { TopicEnds } from './topic-ends.ts'

export interface Run {
  readonly subject: Subject
  readonly cases: readonly Case[]
}

/** The copy of a case by one sink. */
export interface Copy {
  readonly subject: Subject
  readonly generated: Case
  readonly sink: Sink
  /** The name of the sink's connector. */
  readonly connector: string
  /** Why its table is set aside, or the first failure or skipped record that names the case. */
  stop?: string | undefined
  readonly failures: string[]
  planted: number
  /** How often it was read because it was shown as following. */
  checks: number
  hasWaited?: boolean
}

interface Connector {
  readonly name: string
  readonly type: 'source' | 'sink'
  readonly copies: readonly Copy[]
  readonly markerTopic?: string
  config(ids: readonly string[]): Settings
  /** The ids of the cases that have not made it fail. */
  readonly ids: Set<string>
}

/** Whether to stop waiting for a connector. */
type Excuse = (name: string) => boolean

const timeoutMs = 600_000
const pollIntervalMs = 300
const worstFirst = ['SET_ASIDE', 'WAITING', 'LOADING', 'FOLLOWING']

export class Pipelines {
  readonly copies: Copy[] = []
  /** The number of markers that each source has been given. */
  markers = 0
  /** The copies that a long transaction may hold up. Only these may stay waiting. */
  readonly locked = new Set<Copy>()
  readonly #cluster: ConnectCluster
  readonly #subjects: readonly Subject[]
  readonly #connectors: Connector[] = []
  readonly #ends: TopicEnds
  readonly #setAside = new Set<Copy>()
  /** By connector, as of the last poll. */
  readonly #tasks = new Map<string, readonly TaskStatus[]>()
  readonly #moved = new Set<string>()

  constructor(
    cluster: ConnectCluster,
    runs: readonly Run[],
    settings: RoundSettings,
    registryUrl: string | undefined,
  ) {
    this.#cluster = cluster
    this.#subjects = runs.map(({ subject }) => subject)
    this.#ends = new TopicEnds(cluster.client)
    const idsOf = (copies: readonly Copy[]) => new Set(copies.map(({ generated }) => generated.id))
    for (const { subject, cases } of runs) {
      const isRelational = subject.sources.some((source) => source.isRelational)
      const url = isRelational ? registryUrl : undefined
      const all = subject.sinks.flatMap((sink) => {
        const name = `${subject.name}-to-${sink.name}`
        const copies = cases
          .filter(({ sinks }) => sinks.includes(sink.name))
          .map((generated) => ({
            subject,
            generated,
            sink,
            connector: name,
            failures: [],
            planted: 0,
            checks: 0,
          }))
        const config = (ids: readonly string[]) => ({
          ...sinkConfig(settings, url),
          ...sink.config(ids),
        })
        if (copies.length > 0)
          this.#connectors.push({ name, type: 'sink', copies, config, ids: idsOf(copies) })
        return copies
      })
      this.copies.push(...all)
      for (const [index, { connector, config, markerTopic }] of subject.sources.entries()) {
        this.#connectors.push({
          name: `${subject.name}-source-${index}`,
          type: 'source',
          copies: all,
          markerTopic,
          config: (ids) => ({
            ...sourceConfig(settings, isRelational, url),
            ...config(ids),
            'connector.class': connector.name,
          }),
          ids: idsOf(all),
        })
      }
    }
  }

  async create(): Promise<void> {
    for (const connector of this.#connectors) await this.#put(connector)
  }

  /** Resolves when the tasks of all sources, or of all sinks, have paused. */
  async pause(type: Connector['type']): Promise<void> {
    for (const { name } of this.#of(type)) await this.#cluster.call(`PUT /connectors/${name}/pause`)
    await this.#waitFor(type, async ({ name }) =>
      (await this.#cluster.tasks(name)).every(({ state }) => /PAUSED|FAILED/.test(state)),
    )
  }

  async resume(type: Connector['type']): Promise<void> {
    for (const { name } of this.#of(type))
      await this.#cluster.call(`PUT /connectors/${name}/resume`)
  }

  /**
   * Resolves when the sources have read everything that was written before the call, and have no
   * rows left to send again.
   */
  async waitForSources(
    options: { isExcused?: Excuse; ignoresReloads?: boolean } = {},
  ): Promise<void> {
    for (const subject of this.#subjects) await subject.mark()
    const count = ++this.markers
    await this.#waitFor('source', async ({ name, markerTopic = '' }) => {
      if (options.isExcused?.(name)) return true
      // A copy that is no snapshot can have a marker that the log repeats.
      const keys = (await this.#cluster.records(markerTopic)).map(({ key }) => String(key))
      if (new Set(keys).size < count) return false
      return options.ignoresReloads || !(await this.#isReloading(name))
    })
  }

  async waitForSinks(isExcused?: Excuse): Promise<void> {
    for (const topic of await this.#ends.update()) this.#moved.add(topic)
    await this.#waitFor('sink', async ({ name, config, ids, copies }) => {
      if (isExcused?.(name) || ids.size === 0) return true
      const pattern = new RegExp(`^${config([...ids])['topics.regex']}$`)
      // A sink commits nothing beyond the record for which it has set a table aside.
      const isSetAside = (topic: string) =>
        copies.some((it) => this.#setAside.has(it) && it.generated.seed === seedIn(topic))
      const topics = await this.#ends.unconsumed(`connect-${name}`, pattern)
      return topics.every((topic) => isSetAside(topic) || this.#isWaiting(name, topic))
    })
  }

  /** Waits until no new record appears. Returns the copies that got some since the last call. */
  async settle(): Promise<Set<Copy>> {
    const topics: string[] = []
    do {
      topics.push(...this.#moved)
      this.#moved.clear()
      await this.waitForSources()
      await this.waitForSinks()
    } while (this.#moved.size > 0)
    this.#noteSkippedRecords()
    return this.#copiesOf(topics)
  }

  /** Like `settle`, without waiting. */
  async takeMoved(): Promise<Set<Copy>> {
    const topics = [...this.#moved, ...(await this.#ends.update())]
    this.#moved.clear()
    return this.#copiesOf(topics)
  }

  /** The worst state that a task of its source or sink shows, for each copy that its sink lists. */
  async states(): Promise<Map<Copy, string>> {
    await this.#removeFailedCases()
    const states = new Map<Copy, string>()
    for (const { name, copies } of this.#of('sink')) {
      for (const copy of copies) {
        const { seed } = copy.generated
        if (this.#statesOf(name, seed).length === 0) continue
        const owners = this.#connectors.filter((it) => it.copies.includes(copy))
        const shown = owners.flatMap((it) => this.#statesOf(it.name, seed))
        states.set(copy, worstFirst.find((state) => shown.includes(state)) ?? '')
      }
    }
    return states
  }

  #statesOf(connector: string, seed: number | undefined): string[] {
    const tables = this.#tasks.get(connector)?.flatMap(({ tables = [] }) => tables) ?? []
    return tables.flatMap(({ table, state }) => (seedIn(table) === seed ? state : []))
  }

  /** @param subject A topic or a table. */
  #isWaiting(connector: string, subject: string): boolean {
    const seed = seedIn(subject)
    const { copies } = this.#connectors.find(({ name }) => name === connector) as Connector
    const isLocked = copies.some((it) => it.generated.seed === seed && this.locked.has(it))
    return isLocked && this.#statesOf(connector, seed).includes('WAITING')
  }

  #copiesOf(topics: readonly string[]): Set<Copy> {
    const hasMoved = ({ subject, generated }: Copy) =>
      topics.some((topic) => topic.startsWith(subject.name) && seedIn(topic) === generated.seed)
    return new Set(this.copies.filter(hasMoved))
  }

  /** The result tells whether a task of a connector has restarted since this call. */
  watchRestarts(): Excuse {
    const counts = new Map(
      this.#connectors.map(({ name }) => [name, this.#restartsOf(name).length]),
    )
    return (name) => this.#restartsOf(name).length !== counts.get(name)
  }

  #restartsOf(name: string) {
    return this.#cluster.worker.events('task-restarting').filter((it) => it['connector'] === name)
  }

  #of(type: Connector['type']): Connector[] {
    return this.#connectors.filter((connector) => connector.type === type)
  }

  #put({ name, config, ids }: Connector): Promise<void> {
    return this.#cluster.put(name, config(ids.size === 0 ? ['none'] : [...ids]))
  }

  async #isReloading(name: string): Promise<boolean> {
    const { body } = await this.#cluster.call(`GET /connectors/${name}/offsets`)
    const { ids } = this.#connectors.find((connector) => connector.name === name) as Connector
    const offsets: { partition: { table?: string }; offset: { due?: string } }[] =
      body.offsets ?? []
    const isSetAside = (table = '') =>
      [...this.#setAside].some(
        (it) => it.stop?.startsWith(name) && it.generated.seed === seedIn(table),
      )
    return offsets.some(
      ({ partition, offset }) =>
        offset.due &&
        !isSetAside(partition.table) &&
        !this.#isWaiting(name, partition.table ?? '') &&
        ids.has(`case${seedIn(partition.table ?? '')}x`),
    )
  }

  async #waitFor(
    type: Connector['type'],
    isDone: (connector: Connector) => Promise<boolean>,
  ): Promise<void> {
    const pending = this.#of(type)
    const check = async () => {
      for (const subject of this.#subjects) await subject.checkNeighbors?.()
      await this.#removeFailedCases()
      while (pending[0] !== undefined && (await isDone(pending[0]))) pending.shift()
      if (pending.length === 0) return true
      await pause(pollIntervalMs)
      return undefined
    }
    const describe = () => {
      const name = pending[0]?.name ?? ''
      const tables = this.#tasks.get(name)?.flatMap(({ tables = [] }) => tables) ?? []
      const behind = tables.filter(({ state, lag }) => state !== 'FOLLOWING' || lag)
      return `${name}, with the tables ${JSON.stringify(behind)}, whose last restart is ${JSON.stringify(this.#restartsOf(name).at(-1))}`
    }
    await eventually(describe, check, timeoutMs)
  }

  async #removeFailedCases(): Promise<void> {
    const { body } = await this.#cluster.call('GET /connectors?expand=status')
    // A table that was set aside may have returned.
    for (const copy of this.#setAside) copy.stop = undefined
    this.#setAside.clear()
    for (const connector of this.#connectors) {
      const { name, copies, ids } = connector
      const tasks: TaskStatus[] = body[name]?.status.tasks ?? []
      this.#tasks.set(name, tasks)
      const traces = tasks.flatMap(({ state, trace = '' }) => (state === 'FAILED' ? trace : []))
      const size = ids.size
      for (const trace of traces) {
        const stopped = copies.filter(({ generated }) => generated.seed === seedIn(trace))
        if (stopped.length === 0) throw new Error(`${name} failed, and names no table: ${trace}`)
        for (const copy of stopped) {
          if (ids.has(copy.generated.id) && copy.subject.sources.some((it) => it.isRelational))
            copy.failures.push(`it stopped all tables of ${name}: ${trace}`)
          copy.stop ??= `${name}: ${trace}`
          this.#setAside.delete(copy)
          ids.delete(copy.generated.id)
        }
      }
      this.#noteSetAside(connector, tasks)
      // A new config restarts the tasks.
      if (ids.size < size) await this.#put(connector)
    }
  }

  #noteSetAside({ name, copies }: Connector, tasks: readonly TaskStatus[]): void {
    for (const { table, state, reason } of tasks.flatMap(({ tables = [] }) => tables)) {
      for (const copy of state === 'SET_ASIDE' ? copies : []) {
        if (copy.stop !== undefined || copy.generated.seed !== seedIn(table)) continue
        copy.stop = `${name}: ${reason}`
        this.#setAside.add(copy)
      }
    }
  }

  #noteSkippedRecords(): void {
    for (const entry of this.#cluster.workers.flatMap((it) => it.events('record-skipped'))) {
      const message = `${entry['connector']}: Cannot process ${entry['record']}: ${entry['reason']}`
      const { copies = [] } = this.#connectors.find(({ name }) => name === entry['connector']) ?? {}
      const skipped = copies.filter(({ generated }) => generated.seed === seedIn(message))
      if (skipped.length === 0 && !message.match(scratchPattern))
        throw new Error(`A skipped record names no table: ${message}`)
      for (const copy of skipped) copy.stop ??= message
    }
  }
}
