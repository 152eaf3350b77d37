import type { Lookup, TaskMetrics, TaskOffset, TaskOptions } from '../processor/ports.ts'
import type { SourceTimes } from '../processor/source-times.ts'
import { StreamTask } from '../processor/stream-task.ts'
import { versionsSinceOf } from '../processor/watermarks.ts'
import { WriterInputs } from '../processor/writer-inputs.ts'
import { MemoryByteStore } from '../state/byte-store.ts'
import { StateCache } from '../state/state-cache.ts'
import { StateStore } from '../state/state-store.ts'
import { type SimulatedTopics, Transaction } from './simulated-topics.ts'

export interface SimulatedTaskOptions extends Omit<TaskOptions, 'collector' | 'committed'> {
  readonly topics: readonly string[]
  readonly cacheBytes: number
  readonly sourceTimes: SourceTimes
  /** For each input topic that has applications upstream, their tasks. */
  readonly feeders: ReadonlyMap<string, readonly SimulatedTask[]>
}

/** A task on an instance of its own, with an exactly-once producer and a disk that a kill wipes. */
export class SimulatedTask {
  readonly options: SimulatedTaskOptions
  /** The counts of committed work, over all incarnations. */
  readonly metrics: Partial<TaskMetrics> = {}
  /** Whether the last commit was a slice, which has left work for the next. */
  hasSavedJobs = false
  task!: StreamTask
  stores = new Map<string, StateStore>()
  readonly #topics: SimulatedTopics
  #committed: readonly TaskOffset[] = []
  #committedMetrics: Partial<TaskMetrics> = {}
  #transaction = new Transaction()
  readonly #lookups = new Map<string, Lookup>()
  readonly #writerInputs = new Map<string, WriterInputs>()

  constructor(topics: SimulatedTopics, options: SimulatedTaskOptions) {
    this.#topics = topics
    this.options = options
  }

  get committed(): readonly TaskOffset[] {
    return this.#committed
  }

  get bufferedRecords(): number {
    return this.options.topics.reduce((sum, topic) => sum + this.task.bufferedRecords(topic), 0)
  }

  /** Whether the task has committed the end of each input. */
  get isDrained(): boolean {
    const { topics, partition } = this.options
    const committed = (topic: string) => this.#committed.find((at) => at.topic === topic)?.offset
    return topics.every((topic) => (committed(topic) ?? 0n) >= this.#topics.endOf(topic, partition))
  }

  /** Returns whether the position moved. */
  fetch(topic: string, maxRecords: number): boolean {
    const from = this.task.fetchOffset(topic)
    return from !== undefined && this.#fetch(topic, from, maxRecords)
  }

  /** Returns whether the task got end offsets, or asks for them. */
  process(maxSteps?: number): boolean {
    const { task, options } = this
    const { clock } = options
    const now = { requestedAt: clock.monotonic(), wallClockTime: clock.now() }
    let hasNews = task.needsEndOffsets
    for (const [topic, feeders] of options.feeders) {
      const lookup = this.#lookups.get(topic) ?? {
        requestedAt: -Infinity,
        wallClockTime: -Infinity,
      }
      if (!task.needsEndOffsets && !lookup.isPending) continue
      if (feeders.every(({ isDrained }) => isDrained)) {
        const versions = feeders
          .filter((_, index) => options.upstream?.(topic)[index]?.writesVersions)
          .flatMap((feeder) => feeder.#committed.map(({ metadata }) => versionsSinceOf(metadata)))
        const startOf = this.#topics.highWatermarks()
        this.#lookups.set(topic, {
          ...now,
          ...this.#writerInputsOf(topic, feeders),
          versionsSince: Math.max(-1, ...versions),
          startOf,
        })
        hasNews = true
      } else this.#lookups.set(topic, { ...lookup, isPending: true })
    }
    if (hasNews) {
      const lookups = new Map(this.#lookups)
      task.setEndOffsets({ ...now, lookups, endOf: this.#topics.highWatermarks() })
    }
    task.process(maxSteps)
    return hasNews || task.needsEndOffsets
  }

  /** Returns whether there was anything to commit. */
  async commit(isOverdue?: () => boolean): Promise<boolean> {
    const { task } = this
    if (!task.hasUncommittedWork) return false
    this.#committed = await task.flush(isOverdue)
    this.options.sourceTimes.update(this.#committed)
    this.hasSavedJobs = task.pendingJobs > 0
    this.#transaction.end('committed')
    this.#transaction = new Transaction()
    for (const name of Object.keys(task.metrics) as (keyof TaskMetrics)[]) {
      const growth = task.metrics[name] - (this.#committedMetrics[name] ?? 0)
      this.metrics[name] = (this.metrics[name] ?? 0) + growth
    }
    this.#committedMetrics = { ...task.metrics }
    await task.checkpoint(() => undefined)
    return true
  }

  /** Takes this task's share of its application's committed offsets. */
  load(offsets: readonly TaskOffset[]): void {
    const { partition, topics } = this.options
    this.#committed = offsets.filter(
      (at) => at.partition === partition && topics.includes(at.topic),
    )
    this.options.sourceTimes.update(this.#committed)
  }

  /** Aborts the transaction, and starts again from the changelogs and the committed offsets. */
  async restart(): Promise<void> {
    this.stop()
    await this.start()
  }

  stop(): void {
    this.task.close()
    this.#transaction.end('aborted')
    this.#transaction = new Transaction()
  }

  async start(): Promise<void> {
    const { subtopology, partition, topics, cacheBytes } = this.options
    const cache = new StateCache(cacheBytes)
    this.stores = new Map(this.options.stores)
    for (const definition of subtopology.stores) {
      const store = new StateStore(definition, new MemoryByteStore(), cache)
      store.restore(this.#topics.fetch(definition.topic, partition, 0n).records)
      await store.checkpoint()
      this.stores.set(definition.name, store)
    }
    this.#committedMetrics = {}
    this.task = new StreamTask({
      ...this.options,
      stores: this.stores,
      committed: this.#committed,
      collector: { send: (record) => this.#topics.append(record, this.#transaction) },
    })
    for (const topic of topics) {
      this.#fetch(topic, this.#committed.find((at) => at.topic === topic)?.offset ?? 0n, 0)
    }
  }

  #writerInputsOf(topic: string, feeders: readonly SimulatedTask[]) {
    const { upstream, clock, idleWatermarkLagMs } = this.options
    const inputs = this.#writerInputs.get(topic) ?? new WriterInputs(idleWatermarkLagMs)
    this.#writerInputs.set(topic, inputs)
    const byId = Map.groupBy(feeders, ({ options }) => options.subtopology.applicationId)
    const commits = new Map([...byId].map(([id, all]) => [id, all.flatMap((it) => it.#committed)]))
    const start = { requestedAt: clock.monotonic(), wallClockTime: clock.now() }
    return inputs.update(upstream?.(topic) ?? [], [commits, commits], start.requestedAt, start)
  }

  #fetch(topic: string, from: bigint, maxRecords: number): boolean {
    const { partition } = this.options
    const start = this.#topics.startOf(topic, partition)
    if (from < start)
      this.task.addGap({ topic, partition, kind: 'deleted', offset: from, nextOffset: start })
    const offset = from < start ? start : from
    const { records, ...progress } = this.#topics.fetch(topic, partition, offset, maxRecords)
    this.task.addRecords(topic, records, progress)
    return progress.nextOffset !== from
  }
}
