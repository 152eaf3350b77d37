import { setImmediate as tick } from 'node:timers/promises'
import { SeededRandom } from '@naru/fakes'
import { systemClock } from '@naru/platform'
import { ScatteredOutputError, TopologyError } from '../errors.ts'
import { FutureLimit } from '../processor/future-limit.ts'
import type {
  IdleOptions,
  ProcessingOptions,
  TaskMetrics,
  TaskOffset,
  UpstreamApplication,
  WritersOf,
} from '../processor/ports.ts'
import { SourceTimes } from '../processor/source-times.ts'
import { rerouted } from '../runtime/choose-reroutes.ts'
import { withAlignedTopics } from '../runtime/earlier-layout.ts'
import type { ApplicationProbe } from '../runtime/upstream.ts'
import { MemoryByteStore } from '../state/byte-store.ts'
import { StateCache } from '../state/state-cache.ts'
import { StateStore } from '../state/state-store.ts'
import { StoreView } from '../state/store-view.ts'
import { type Inheritance, withInheritance } from '../topology/inherited-placement.ts'
import { orderedOutputsOf, resolvePartitions, type TopologyPlan } from '../topology/plan.ts'
import type { StreamRecord } from '../topology/processor-api.ts'
import type { Topology } from '../topology/topology.ts'
import { simulateMigration } from './simulated-migration.ts'
import { SimulatedTask, type SimulatedTaskOptions } from './simulated-task.ts'
import { type PartitionContents, SimulatedTopics, type StoredRecord } from './simulated-topics.ts'

export interface SimulationOptions
  extends ProcessingOptions,
    IdleOptions,
    Pick<SimulatedTaskOptions, 'maxTaskIdleMs' | 'maxFutureMs' | 'bytesOf'> {
  readonly seed: number
  /** The partition count of the input and output topics. */
  readonly partitions: number | ((topic: string) => number)
  /** The probability that a task is killed in one of its turns. Default: 0.02. */
  readonly killRate?: number
  /** Default: true. */
  readonly watermarks?: boolean
  /** Default: `test`. */
  readonly applicationId?: string
  /** Epoch milliseconds. Default: 0. */
  readonly initialWallClockTime?: number
  /**
   * The `upstream` option of an application, by its position among the topologies. The ID of the
   * first is `applicationId`, and the others have their position appended. Default: derived from
   * the topologies, on the assumption that timestamp extractors agree with the writers.
   */
  readonly upstreamOf?: (index: number) => WritersOf
}

export interface SimulatedInput {
  readonly topic: string
  /** Default: the hash of the key, or round robin without one. */
  readonly partition?: number | undefined
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly timestamp: number
  readonly headers?: StreamRecord['headers']
}

/** What applications have committed. */
export interface ClusterState {
  readonly logs: readonly PartitionContents[]
  readonly offsets: readonly (TaskOffset & { readonly applicationId: string })[]
}

/** The relative speeds of tasks. */
const speeds = [1, 1, 4, 30]
/** Limits that give a block one row, a few, or all that a task has. */
const recordLimits = [0, 2000, Infinity]
/** How often the event loop may turn without progress, while serdes or calls are pending. */
const maxStalls = 1000
/** How far the clock moves in a stall without a timer. */
const stallMs = 100
/** The rounds of a `PartitionClock` in which time reaches all tasks, plus one per application. */
const roundsToSettle = 4

/** A task that has not committed yet still has the offsets of an input that another now reads. */
function latestOf(offsets: readonly TaskOffset[]): TaskOffset[] {
  const ascending = offsets.toSorted((a, b) => Number(a.offset - b.offset))
  return [...new Map(ascending.map((at) => [`${at.topic} ${at.partition}`, at])).values()]
}

const applicationIdOf = (plan: TopologyPlan) => plan.subtopologies[0]?.applicationId as string

/**
 * Runs every task of a topology under exactly-once, on topics in memory and in virtual time. The
 * seed decides the speed of each task, and when it fetches, commits, is killed and restores, and
 * where a commit interrupts its jobs.
 */
export class TaskSimulator implements Disposable {
  readonly kills = { total: 0, betweenSlices: 0 }
  #options: SimulationOptions
  readonly #random: SeededRandom
  readonly #topics: SimulatedTopics
  readonly #globals: StateStore[]
  #plans: readonly TopologyPlan[]
  /** The topics whose partition count is not that of the option. */
  readonly #counts = new Map<string, number>()
  /** What `load` has found, by application ID. */
  readonly #loaded = new Map<string, { inheritance: Inheritance; offsets: readonly TaskOffset[] }>()
  #tasks: SimulatedTask[] = []
  /** The tasks of earlier deployments, for their metrics. */
  readonly #retired: SimulatedTask[] = []
  /** Each task, as many times as it is fast. */
  #lottery: SimulatedTask[] = []
  readonly #scattered: ScatteredOutputError[] = []
  #isStale = false
  #isStarted = false
  #now: number

  /** @param topologies One application, or a chain of them in which writers precede readers. */
  constructor(topologies: Topology | readonly Topology[], options: SimulationOptions) {
    this.#options = options
    this.#plans = this.#plan(topologies)
    this.#random = new SeededRandom(options.seed)
    this.#now = options.initialWallClockTime ?? 0
    this.#topics = new SimulatedTopics((topic) => this.#countOf(topic))
    this.#globals = this.#plans
      .flatMap(({ globalStores }) => globalStores)
      .map((store) => new StateStore(store, new MemoryByteStore(), new StateCache(1 << 20)))
    this.#deploy()
  }

  /** The wall clock, in epoch milliseconds. */
  get now(): number {
    return this.#now
  }

  /** The totals of the committed work of all tasks. */
  get metrics(): TaskMetrics {
    const totals: Record<string, number> = {}
    const tasks = [...this.#retired, ...this.#tasks]
    for (const [name, count] of tasks.flatMap(({ metrics }) => Object.entries(metrics))) {
      totals[name] = (totals[name] ?? 0) + count
    }
    return totals as unknown as TaskMetrics
  }

  /** Appends records, which the next `run` finds as a backlog. */
  produce(records: Iterable<SimulatedInput>): void {
    for (const { partition, headers = [], ...record } of records) {
      this.#topics.append({ ...record, partition, headers })
    }
  }

  /**
   * Grows a topic to `count` partitions, which `produce` uses at once. The next `run` deploys the
   * applications again, as an instance does before it commits anything that it has read since.
   */
  addPartitions(topic: string, count: number): void {
    this.#counts.set(topic, Math.max(count, this.#countOf(topic)))
    this.#isStale = true
  }

  /** Makes the next `run` continue with other versions of the applications, from their state. */
  replace(topologies: Topology | readonly Topology[]): void {
    this.#plans = this.#plan(topologies)
    this.#isStale = true
  }

  /** Tasks cannot read what an input topic has now, as after retention. `records` still has it. */
  deleteRecords(topic: string): void {
    this.#topics.deleteRecords(topic)
  }

  /** The next `run` starts all tasks again, with these options. */
  reconfigure(options: IdleOptions): void {
    this.#options = { ...this.#options, ...options }
    this.#isStale = true
  }

  /** No task is killed from now on. Unlike `reconfigure`, this restarts none. */
  stopKills(): void {
    this.#options = { ...this.#options, killRate: 0 }
  }

  /**
   * Runs until all input is processed and committed. Rejects if a task fails, or the tasks are
   * deadlocked.
   * @param maySuspend Whether to return while records wait for a silent stream, so that more
   * input can come first.
   */
  async run(maySuspend = false): Promise<void> {
    try {
      await this.#run(maySuspend)
    } catch (error) {
      if (!(error instanceof ScatteredOutputError)) throw error
      this.#scattered.push(error)
      this.#isStale = true
      await this.run(maySuspend)
    }
  }

  async #run(maySuspend: boolean): Promise<void> {
    for (const store of this.#globals) {
      store.restore(this.#topics.read(store.definition.topic))
      await store.checkpoint()
    }
    if (this.#isStale) this.#deploy()
    if (!this.#isStarted) for (const task of this.#tasks) await task.start()
    this.#isStarted = true
    this.#now++
    await this.#settle(maySuspend)
  }

  /** Moves the clock from timer to timer, until the tasks have nothing left to wait for. */
  async #settle(maySuspend: boolean): Promise<void> {
    const { idleWatermarkLagMs: lagMs, idleTimeoutMs = 1000 } = this.#options
    // A partition that a silent stream holds back never stops trying to catch up.
    const settleMs = (roundsToSettle + this.#plans.length) * Math.max(idleTimeoutMs, 100)
    let last = { work: -1, kills: 0, at: this.#now }
    for (let stalls = 0; ;) {
      if ((await this.#runRandomly()) || (await this.#runFairly())) continue
      const tasks = this.#tasks.map(({ task }) => task)
      // A kill counts as activity, because the restarted task begins its idle timeouts again. It is
      // compared separately, because it also resets the task's `completedWork`. In a single sum,
      // that loss could cancel the work since the last stall, and a busy run would seem settled.
      const work = tasks.reduce((sum, task) => sum + task.completedWork, 0)
      const kills = this.kills.total
      if (work !== last.work || kills !== last.kills) last = { work, kills, at: this.#now }
      const blocked = this.#tasks.filter(({ bufferedRecords }) => bufferedRecords > 0)
      const isCatchingUp = this.#tasks.some((it) => this.#needsTime(it) && it.task.isCatchingUp)
      const isSettled = this.#now > last.at + settleMs
      if (blocked.length === 0 && (isSettled || !isCatchingUp)) return
      if (++stalls > maxStalls) {
        throw new Error(`Tasks ${blocked.map(({ task }) => task.id).join(', ')} are deadlocked`)
      }
      if (isSettled && maySuspend) return
      await tick()
      const delayMs = Math.min(...tasks.map((task) => task.wakeUpDelayMs))
      if (isSettled && lagMs !== undefined) this.#now += lagMs
      else this.#now += delayMs < Infinity ? delayMs : stallMs
    }
  }

  /** Whether the time of a task matters to an operator of its own, or to another application. */
  #needsTime({ options: { subtopology } }: SimulatedTask): boolean {
    const isRead = (topic: string) => this.#plans.some((plan) => plan.inputTopics.includes(topic))
    return subtopology.time !== undefined || subtopology.sinkTopics.some(isRead)
  }

  /** Moves the wall clock, and then runs. */
  advanceWallClockTime(durationMs: number, maySuspend = false): Promise<void> {
    this.#now += durationMs
    return this.run(maySuspend)
  }

  /** The committed records of a topic, one partition after another. */
  records(topic: string): StoredRecord[] {
    return this.#topics.read(topic)
  }

  /**
   * Takes over from an earlier run. Call it first.
   * @param isEarlier Whether that was of a release that kept state in the tasks of its inputs.
   */
  load({ logs, offsets }: ClusterState, isEarlier = false): void {
    const counts = this.#counts
    counts.clear()
    for (const log of logs) {
      this.#topics.load(log)
      counts.set(log.topic, Math.max(counts.get(log.topic) ?? 0, log.partition + 1))
    }
    this.#plans = this.#plans.map((plan) => withAlignedTopics(plan, (topic) => counts.has(topic)))
    for (const plan of this.#plans) {
      const id = applicationIdOf(plan)
      for (const topic of plan.inputTopics) counts.set(topic, this.#countOf(topic))
      const state = { counts, offsets: offsets.filter((at) => at.applicationId === id) }
      const unchanged = { inheritance: {}, offsets: state.offsets }
      this.#loaded.set(id, isEarlier ? simulateMigration(plan, state, this.#topics) : unchanged)
    }
    this.#deploy()
  }

  /** The partitions of a store. */
  stores<K = string, V = unknown>(name: string): StoreView<K, V>[] {
    return this.#tasks.flatMap(({ stores }) => {
      const store = stores.get(name)
      return store === undefined ? [] : new StoreView<K, V>(store)
    })
  }

  [Symbol.dispose](): void {
    if (this.#isStarted) for (const { task } of this.#tasks) task.close()
  }

  #plan(topologies: Topology | readonly Topology[]): TopologyPlan[] {
    const { applicationId = 'test', watermarks = true } = this.#options
    return [topologies]
      .flat()
      .map((topology, index) => topology.plan(`${applicationId}${index || ''}`, { watermarks }))
  }

  #countOf(topic: string): number {
    const { partitions } = this.#options
    return (
      this.#counts.get(topic) ?? (typeof partitions === 'number' ? partitions : partitions(topic))
    )
  }

  /** Replaces all tasks. The new ones continue from the committed offsets and the changelogs. */
  #deploy(): void {
    const random = this.#random
    const counts = this.#counts
    const previous = this.#tasks
    for (const task of this.#isStarted ? previous : []) task.stop()
    this.#isStarted = false
    this.#retired.push(...previous)
    this.#tasks = []
    const shared = {
      ...this.#options,
      partitionCountOf: (topic: string) => this.#countOf(topic),
      readAheadBytes: random.pick([1, 1 << 13, 1 << 20]),
      stores: new Map(this.#globals.map((store) => [store.definition.name, store])),
      clock: { now: () => this.#now, monotonic: () => this.#now, setTimer: systemClock.setTimer },
    }
    const probe = this.#probe()
    for (const [index, declared] of this.#plans.entries()) {
      const id = applicationIdOf(declared)
      const { inheritance = {}, offsets: loaded = [] } = this.#loaded.get(id) ?? {}
      const own = previous.filter(({ options }) => options.subtopology.applicationId === id)
      const offsets = latestOf([...loaded, ...own.flatMap(({ committed }) => committed)])
      for (const topic of declared.inputTopics) counts.set(topic, this.#countOf(topic))
      const scattered = this.#scattered.filter(({ applicationId }) => applicationId === id)
      const scatteredSinks = new Set(scattered.map(({ sink }) => sink))
      const routed = rerouted(declared, new Set(counts.keys()), scatteredSinks)
      const plan = withInheritance(routed, inheritance, counts)
      for (const topic of orderedOutputsOf(plan).values()) counts.set(topic, this.#countOf(topic))
      const { taskCounts, internalTopics } = resolvePartitions(plan, counts)
      for (const { name, partitions, mayGrow } of internalTopics) {
        const existing = counts.get(name) ?? partitions
        if (existing !== partitions && !(mayGrow && existing < partitions))
          throw new TopologyError(`${name} has ${existing} partitions, expected ${partitions}`)
        counts.set(name, partitions)
      }
      const writers = this.#writers()
      const upstream = this.#options.upstreamOf?.(index) ?? ((topic) => writers.get(topic) ?? [])
      const sourceTimes = new SourceTimes(new FutureLimit(shared.clock, shared.maxFutureMs))
      for (const subtopology of plan.subtopologies) {
        const taskCount = taskCounts[subtopology.id] as number
        for (const { topic } of subtopology.stores) counts.set(topic, taskCount)
        for (let partition = 0; partition < taskCount; partition++) {
          const topics = subtopology.sourceTopics.filter((name) => partition < this.#countOf(name))
          const cacheBytes = random.pick([1 << 13, 1 << 20])
          const own = { subtopology, partition, topics, cacheBytes, probe, upstream, sourceTimes }
          const maxRecordBytes = recordLimits[(shared.seed + this.#tasks.length) % 3] as number
          const task = new SimulatedTask(this.#topics, { ...shared, ...own, maxRecordBytes })
          task.load(offsets)
          this.#tasks.push(task)
        }
      }
    }
    this.#lottery = this.#tasks.flatMap((task) => Array(random.pick(speeds)).fill(task))
    this.#isStale = false
  }

  #probe(): ApplicationProbe {
    const tasksOf = (id: string) =>
      this.#tasks.filter(({ options }) => options.subtopology.applicationId === id)
    return {
      committed: async (id) => latestOf(tasksOf(id).flatMap(({ committed }) => committed)),
      repartitionTopics: async (id) => [
        ...new Set(tasksOf(id).flatMap(({ options }) => options.subtopology.repartitionTopics)),
      ],
      ends: async (topic) => {
        const length = this.#countOf(topic)
        return new Map(Array.from({ length }, (_, at) => [at, this.#topics.endOf(topic, at)]))
      },
    }
  }

  /** The writers of each topic, among the applications that have been deployed so far. */
  #writers(): Map<string, UpstreamApplication[]> {
    const all = new Set(this.#tasks.map(({ options }) => options.subtopology))
    const writers = new Map<string, UpstreamApplication[]>()
    for (const [applicationId, own] of Map.groupBy(all, (it) => it.applicationId)) {
      const inputTopics = own[0]?.originTopics ?? []
      const streamTopics = own
        .flatMap(({ nodes }) => nodes)
        .flatMap((it) => (it.kind === 'source' && !it.hasPriority ? it.topics : []))
        .filter((name) => inputTopics.includes(name))
      const writesVersions = own.some(({ stores }) => stores.length > 0)
      const writer = { applicationId, inputTopics, streamTopics, writesVersions, sharesTime: true }
      for (const topic of new Set(own.flatMap(({ sinkTopics }) => sinkTopics))) {
        const isUnordered = this.#isUnordered(topic)
        writers.set(topic, [...(writers.get(topic) ?? []), { ...writer, isUnordered }])
      }
    }
    return writers
  }

  /** Whether a backlog can put a topic out of order. SQL derives the same from its catalog. */
  #isUnordered(topic: string): boolean {
    const subtopologies = [...new Set(this.#tasks.map(({ options }) => options.subtopology))]
    const writers = subtopologies.flatMap(({ nodes, applicationId }) =>
      nodes.flatMap((it) =>
        it.kind === 'sink' && it.topic === topic ? { ...it, applicationId } : [],
      ),
    )
    const [writer] = writers
    if (writer === undefined || writers.length > 1 || !writer.isOrdered) return writer !== undefined
    return subtopologies
      .filter(({ applicationId }) => applicationId === writer.applicationId)
      .flatMap(({ sourceTopics, originTopics, time }) =>
        sourceTopics.filter((it) => originTopics.includes(it) && !time?.tableTopics.has(it)),
      )
      .some((input) => input !== topic && this.#isUnordered(input))
  }

  /** Gives out turns by speed. Returns whether any of them processed a record. */
  async #runRandomly(): Promise<boolean> {
    const random = this.#random
    const { killRate = 0.02 } = this.#options
    let hasProcessed = false
    for (let turn = 0; turn < 4 * this.#tasks.length; turn++) {
      const simulated = random.pick(this.#lottery)
      const { task, options } = simulated
      const before = task.completedWork
      for (const topic of options.topics) simulated.fetch(topic, random.pick([0, 1, 5, 50]))
      if (simulated.hasWriters && random.chance(0.5)) await simulated.poll()
      simulated.process(random.pick([1, 5, 50]))
      hasProcessed ||= task.completedWork > before
      // A kill causes progress records, so a run would never end if idle tasks were killed.
      if (hasProcessed && random.chance(killRate)) await this.#restart(simulated)
      else if (task.isCommitRequested || random.chance(0.4))
        await simulated.commit(this.#deadline())
    }
    if (hasProcessed) this.#now += random.below(200)
    return hasProcessed
  }

  /** Lets a commit run a few steps of jobs, or all of them. */
  #deadline(): () => boolean {
    let remaining = this.#random.pick([0, 1, 3, 20, Infinity])
    return () => remaining-- <= 0
  }

  /** The new instance joins the group, so all others see a rebalance. */
  async #restart(simulated: SimulatedTask): Promise<void> {
    this.kills.total++
    if (simulated.hasSavedJobs) this.kills.betweenSlices++
    await simulated.restart()
    for (const { task } of this.#tasks) task.repeatProgress()
  }

  /** Gives each task a turn that ends with a commit. Returns whether anything happened. */
  async #runFairly(): Promise<boolean> {
    let isActive = false
    for (const simulated of this.#tasks) {
      for (const topic of simulated.options.topics)
        isActive = simulated.fetch(topic, 20) || isActive
      if (simulated.hasWriters) isActive = (await simulated.poll()) || isActive
      isActive = simulated.process() || isActive
      isActive = (await simulated.commit()) || isActive
    }
    return isActive
  }
}
