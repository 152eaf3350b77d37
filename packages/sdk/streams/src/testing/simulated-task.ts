import { silentLogger } from '@naru/base'
import type { TaskMetrics, TaskOffset, TaskOptions } from '../processor/ports.ts'
import type { SourceTimes } from '../processor/source-times.ts'
import { StreamTask } from '../processor/stream-task.ts'
import { type ApplicationProbe, Upstream } from '../runtime/upstream.ts'
import { type ByteStore, MemoryByteStore } from '../state/byte-store.ts'
import { StateCache } from '../state/state-cache.ts'
import { StateStore } from '../state/state-store.ts'
import type { PlannedStore } from '../state/store-definition.ts'
import { type SimulatedTopics, Transaction } from './simulated-topics.ts'

export interface SimulatedTaskOptions extends Omit<TaskOptions, 'collector' | 'committed'> {
  readonly topics: readonly string[]
  readonly cacheBytes: number
  /** The size up to which topics accept records, which limits the blocks. */
  readonly maxRecordBytes: number
  readonly sourceTimes: SourceTimes
  readonly probe: ApplicationProbe
  /** Opens a disk that outlives the task. Default: an empty one at each start. */
  readonly bytesOf?: ((store: PlannedStore, partition: number) => Promise<ByteStore>) | undefined
}

/** A task on an instance of its own, with an exactly-once producer. */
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
  #upstream!: Upstream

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

  get hasWriters(): boolean {
    return this.#upstream.lookups.size > 0
  }

  /** Returns whether the position moved. */
  fetch(topic: string, maxRecords: number): boolean {
    const from = this.task.fetchOffset(topic)
    return from !== undefined && this.#fetch(topic, from, maxRecords)
  }

  /** Polls the applications upstream, as `EndOffsetProbe` does. Returns whether there is news. */
  async poll(): Promise<boolean> {
    const hasNews = await this.#upstream.poll()
    if (hasNews) this.#setEndOffsets()
    return hasNews
  }

  /** Returns whether the task got end offsets, or asks for them. */
  process(maxSteps?: number): boolean {
    const { task } = this
    const { needsEndOffsets } = task
    if (needsEndOffsets) this.#setEndOffsets(true)
    task.process(maxSteps)
    return needsEndOffsets || task.needsEndOffsets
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
    await task.checkpoint((topic) => this.#topics.endOf(topic, this.options.partition))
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
    const { subtopology, partition, topics, cacheBytes, bytesOf } = this.options
    const cache = new StateCache(cacheBytes)
    this.stores = new Map(this.options.stores)
    for (const definition of subtopology.stores) {
      const bytes = bytesOf ? await bytesOf(definition, partition) : new MemoryByteStore()
      const store = new StateStore(definition, bytes, cache)
      const rest = this.#topics.fetch(definition.topic, partition, store.offsets[0] ?? 0n)
      store.restore(rest.records)
      await store.checkpoint([rest.nextOffset])
      this.stores.set(definition.name, store)
    }
    this.#committedMetrics = {}
    const config = { ...this.options, logger: silentLogger }
    this.#upstream = new Upstream(this.options.probe, subtopology.timedSources, config)
    this.task = new StreamTask({
      ...this.options,
      stores: this.stores,
      committed: this.#committed,
      collector: {
        send: (record) => this.#topics.append(record, this.#transaction),
        maxBytesOf: () => this.options.maxRecordBytes,
      },
    })
    for (const topic of topics) {
      this.#fetch(topic, this.#committed.find((at) => at.topic === topic)?.offset ?? 0n, 0)
    }
  }

  #setEndOffsets(beginsLookups = false): void {
    const { clock, sourceTimes } = this.options
    const upstream = this.#upstream
    const start = { requestedAt: clock.monotonic(), wallClockTime: clock.now() }
    const endOf = this.#topics.highWatermarks()
    if (beginsLookups) upstream.beginLookups({ ...start, startOf: endOf })
    const ends = { ...start, endOf, lookups: upstream.lookups, progress: upstream.writers }
    sourceTimes.adopt(ends)
    this.task.setEndOffsets(ends)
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
