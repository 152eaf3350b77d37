/**
 * The processing loop of one task. All work runs in steps (step-runner.ts). A step handles an input
 * record, a punctuation, a part of a job (pending-work.ts), or a *tick*, which lets an operator
 * close windows when event time has advanced without a record for it (node-time.ts).
 */

import { assert } from '@naru/base'
import type { Gap } from '@naru/client'
import type { StateStore } from '../state/state-store.ts'
import type { Input } from './input.ts'
import { progressStep } from './input-merge.ts'
import { gapStep } from './missing-input.ts'
import type {
  EndOffsets,
  FetchProgress,
  InputRecord,
  InputStatus,
  TaskMetrics,
  TaskOffset,
  TaskOptions,
} from './ports.ts'
import { checkSynchronous, type Step } from './step-runner.ts'
import { TaskGraph } from './task-graph.ts'
import { type AsyncStage, TaskScope } from './task-scope.ts'
import { encodePendingTime, encodeVersionsSince, versionsSinceOf } from './watermarks.ts'

/**
 * Runs one partition of a sub-topology, without I/O. The caller repeats:
 *
 * 1. Fetch at each `fetchOffset`, `addRecords` and `process`, until the commit interval ends or
 *    `isCommitRequested`. Whenever the task `needsEndOffsets`, look them up.
 * 2. `flush`, then commit the collected records and the returned offsets.
 * 3. `checkpoint`.
 *
 * After an exception or a failed commit, close the task and its stores. Reopened stores are at
 * their last checkpoint. A task that `hasStoppedAtRecord` can be committed first.
 */
export class StreamTask {
  readonly #scope: TaskScope
  readonly #graph: TaskGraph
  readonly #stores: StateStore[]
  readonly #constantFields: string
  #state: 'running' | 'committing' | 'closed' = 'running'
  #hasUncommittedWork = false
  #resumeFlush: (() => void) | undefined
  /** The step of the last input record. */
  #lastInput: Step | undefined
  #hasStoppedAtRecord = false
  /** The `changeCount` of the failovers at the last flush. */
  #failoverChanges = 0

  constructor(options: TaskOptions) {
    const { subtopology, committed = [] } = options
    const wake = () => {
      this.#resumeFlush?.()
      if (this.#state !== 'closed') options.onReady?.()
    }
    const scope = new TaskScope(options, wake)
    this.#scope = scope
    this.#stores = subtopology.stores.map(({ name }) => options.stores.get(name) as StateStore)
    this.#graph = new TaskGraph(scope)
    for (const store of this.#stores) store.retentionTime ??= () => scope.futureLimit.latestTime
    for (const { topic, offset, metadata } of committed) {
      const partitionTime = scope.watermarks.restore(metadata, scope.correctTime)
      this.#input(topic).restore(offset, partitionTime, metadata)
      if (!subtopology.time?.detachedTopics.has(topic))
        scope.streamTime = Math.max(scope.streamTime, partitionTime)
    }
    this.#constantFields = constantFieldsOf(options)
    this.repeatProgress()
    // Readers wait until every task has published, even one that has no input to process.
    this.#hasUncommittedWork ||= this.#graph.outputs.some(
      ({ name }) => !committed.some(({ metadata }) => metadata.includes(name)),
    )
    scope.runner.onFailure = (step, isSkipped) => this.#onFailure(step, isSkipped)
    const timestamp = Math.max(0, scope.streamTime)
    scope.runner.defer(
      this.#graph.processors
        .filter((processor) => processor.init !== undefined)
        .map((processor) => ({
          position: undefined,
          timestamp,
          run: () => checkSynchronous(processor.init?.()),
        })),
    )
    scope.runner.defer(scope.pendingWork.restore(this.#stores))
  }

  get id(): string {
    return this.#scope.id
  }

  get metrics(): Readonly<TaskMetrics> {
    return this.#scope.runner.metrics
  }

  get streamTime(): number {
    return this.#scope.streamTime
  }

  /** Whether other tasks merge the output of this one by event time. */
  get writesProgress(): boolean {
    return this.#graph.progressWriters.length > 0
  }

  /** The number of records and of steps of jobs. It grows whenever the task gets ahead. */
  get completedWork(): number {
    return this.metrics.processedRecords + this.#scope.pendingWork.stepCount
  }

  /** The number of unfinished jobs. Their input records may have been committed. */
  get pendingJobs(): number {
    return this.#scope.pendingWork.size
  }

  /** Whether anything has happened since the last flush. */
  get hasUncommittedWork(): boolean {
    return this.#hasUncommittedWork
  }

  /** Whether an input record has failed without any effect, so that a commit would exclude it. */
  get hasStoppedAtRecord(): boolean {
    return this.#hasStoppedAtRecord
  }

  /** Whether a processor asked for a commit, interrupted jobs are done, or the cache is full. */
  get isCommitRequested(): boolean {
    const { isCommitRequested, pendingWork } = this.#scope
    return (
      isCommitRequested ||
      (pendingWork.isInterrupted && pendingWork.size === 0) ||
      this.#isCacheFull()
    )
  }

  /** How soon `process` is due without new input: for a punctuator, or the end of idling. */
  get wakeUpDelayMs(): number {
    if (this.#awaitsReady()) return Infinity
    const { options, punctuations } = this.#scope
    const punctuation = Math.max(0, punctuations.wallClock.nextDueAt - options.clock.now())
    return Math.min(punctuation, this.#graph.merge.wakeUpDelayMs)
  }

  /** The event time of each input partition. Empty if the task does not follow event time. */
  get inputs(): InputStatus[] {
    return this.#graph.merge.status()
  }

  /** Whether the source of an input has a later time, which the task is about to take. */
  get isCatchingUp(): boolean {
    return this.#graph.merge.isCatchingUp
  }

  /** Whether the task cannot tell if an input is idle until `setEndOffsets` is called. */
  get needsEndOffsets(): boolean {
    return this.#graph.merge.needsEndOffsets
  }

  setEndOffsets(ends: EndOffsets): void {
    const times = [...(ends.lookups?.values() ?? [])].map(({ versionsSince = -1 }) => versionsSince)
    this.#scope.versionsSince = Math.max(this.#scope.versionsSince, ...times)
    this.#graph.merge.setEndOffsets(ends)
  }

  /**
   * Makes the next commit send this task's progress to the downstream tasks, even if it is
   * unchanged. Call it after every rebalance: a downstream task that has just started lacks it.
   */
  repeatProgress(): void {
    for (const writer of this.#graph.progressWriters) writer.repeat()
    this.#hasUncommittedWork ||= this.writesProgress
  }

  /** The number of unprocessed records. */
  bufferedRecords(topic: string): number {
    return this.#input(topic).size
  }

  /**
   * Where the next `addRecords` must continue, or undefined if the partition should be paused. In a
   * repartition topic, that may be before or after the last fetch.
   */
  fetchOffset(topic: string): bigint | undefined {
    return this.#input(topic).fetchOffset()
  }

  /** Report empty fetches too: the task waits for an empty partition until it is caught up. */
  addRecords(topic: string, records: readonly InputRecord[], progress: FetchProgress): void {
    const input = this.#input(topic)
    const { nextOffset } = input
    const { clock, failovers } = this.#scope.options
    input.add(records, progress, clock.monotonic())
    this.#hasUncommittedWork ||=
      input.nextOffset !== nextOffset || (failovers?.changeCount ?? 0) > this.#failoverChanges
  }

  /** Applies the error policy to missing input, before any further record or commit. */
  addGap(gap: Gap): void {
    this.#scope.runner.defer([gapStep(gap)])
    this.#hasUncommittedWork = true
  }

  /**
   * Processes records in timestamp order and runs due punctuators.
   * @returns The number of steps. Below `maxSteps`, the task awaits input, `onReady`, a commit or
   * its next time slice.
   * @throws ProcessingError if a record fails and the error policy does not continue.
   */
  process(maxSteps = Infinity): number {
    const { runner, options } = this.#scope
    const now = options.clock.now()
    runner.tracing.refresh()
    let steps = 0
    for (; steps < maxSteps && this.#state === 'running' && !runner.isWaiting; steps++) {
      if (steps > 0 && options.slicer?.shouldYield()) break
      if (this.#continueWork()) continue
      const step = this.#nextStep(now)
      if (step === undefined) {
        // Rows wait for a fuller block only while the task is busy.
        this.#sendBlocks()
        break
      }
      runner.run(step)
    }
    this.#hasUncommittedWork ||= steps > 0
    return steps
  }

  /**
   * Finishes all records that were started, emits cached updates and sends the changelogs. The
   * collector then has exactly the effects of the records below the returned offsets, some of them
   * as the cursors of unfinished jobs. Processing pauses until `checkpoint`.
   * @param isOverdue Whether to leave the remaining jobs to the next commit.
   */
  async flush(isOverdue = () => false): Promise<TaskOffset[]> {
    const { options, watermarks, pendingWork } = this.#scope
    const { partition } = options
    this.#checkOpen()
    assert(
      this.#state === 'running',
      `Task ${this.id} must be running to be flushed, got ${this.#state}`,
    )
    this.#state = 'committing'
    pendingWork.beginCommit(isOverdue)
    while (!this.#drain()) await this.#awaitProgress()
    pendingWork.endCommit()
    this.#sendBlocks()
    this.#sendProgress()
    await this.#sendChangelogs()
    this.#assertFlushed()
    this.#hasUncommittedWork = false
    this.#scope.isCommitRequested = false
    this.#failoverChanges = options.failovers?.changeCount ?? 0
    const sortingTimes = this.#scope.sortingTimes.map((timeOf) => timeOf())
    const pendingTime = pendingWork.size > 0 ? 0 : Math.min(...sortingTimes)
    const fields = this.#constantFields + encodePendingTime(pendingTime)
    for (const output of this.#graph.outputs) output.advance()
    return this.#graph.merge.inputs.flatMap((input, index) => {
      const { topic, nextOffset: offset } = input
      const own = watermarks.encode(input.partitionTime) + input.metadata
      const metadata = own + fields + (index === 0 ? this.#graph.outputFields : '')
      return offset === undefined ? [] : { topic, partition, offset, metadata }
    })
  }

  /**
   * Persists the stores after a successful commit, and resumes processing.
   * @param endOffsetOf The offset after the last record sent to this task's partition of a
   * changelog, or undefined if none was sent.
   */
  async checkpoint(endOffsetOf: (changelogTopic: string) => bigint | undefined): Promise<void> {
    assert(
      this.#state === 'committing',
      `Task ${this.id} must be flushed before a checkpoint, got state ${this.#state}`,
    )
    await Promise.all(
      this.#stores.map((store) => {
        const endOffset = endOffsetOf(store.definition.topic)
        return store.checkpoint(endOffset === undefined ? undefined : [endOffset])
      }),
    )
    if (this.#state === 'committing') this.#state = 'running'
  }

  /** Closes the processors and aborts asynchronous calls. A pending `flush` rejects. */
  close(): void {
    if (this.#state === 'closed') return
    this.#state = 'closed'
    this.#resumeFlush?.()
    for (const store of this.#stores) store.retentionTime = undefined
    for (const processor of this.#graph.processors) processor.close?.()
  }

  /** Runs one step on behalf of records that were already taken, if one is ready. */
  #continueWork(): boolean {
    const { runner, asyncStages, pendingWork } = this.#scope
    if (runner.advance() || pendingWork.resume()) return true
    for (let index = asyncStages.length - 1; index >= 0; index--) {
      const stage = asyncStages[index] as AsyncStage
      const step = stage.poll()
      if (step !== undefined) {
        runner.run(step)
        return true
      }
      if (stage.isFull) break
    }
    return false
  }

  #sendBlocks(): void {
    for (const writer of this.#scope.blockWriters) writer.send()
  }

  #sendProgress(): void {
    const { clock, collector } = this.#scope.options
    for (const writer of this.#graph.progressWriters) {
      for (const record of writer.publish(clock.now())) collector.send(record)
    }
  }

  /**
   * Logs each store after the output and the stores downstream of it. Without a transaction, a
   * crash could otherwise keep the removal of a buffered result, and lose the result.
   */
  async #sendChangelogs(): Promise<void> {
    const { collector, partition, clock } = this.#scope.options
    for (const store of this.#stores.toReversed()) {
      const { topic } = store.definition
      let isFirst = true
      for (const { key, value, timestamp, headers } of store.drainChangelog(clock.now())) {
        if (isFirst) await collector.barrier?.()
        isFirst = false
        collector.send({ topic, partition, key, value, timestamp, headers })
        if (collector.isFull) await this.#awaitProgress()
      }
    }
  }

  /** The offsets of a commit may cover only records whose every effect is in that commit. */
  #assertFlushed(): void {
    const { runner, asyncStages, updateBuffers } = this.#scope
    const busy = [...asyncStages, ...updateBuffers].filter(({ isEmpty }) => !isEmpty).length
    assert(
      busy === 0 && !runner.isWaiting,
      `Task ${this.id} must be idle after a flush, got ${busy} busy operators, isWaiting=${runner.isWaiting}`,
    )
    for (const { definition, unloggedCount } of this.#stores) {
      assert(
        unloggedCount === 0,
        `Task ${this.id} must log every write to ${definition.name} before it commits, got ${unloggedCount} unlogged`,
      )
    }
  }

  async #awaitProgress(): Promise<void> {
    const { collector, slicer } = this.#scope.options
    if (collector.isFull) await collector.drain?.()
    else if (slicer?.shouldYield()) await slicer.yield()
    else
      await new Promise<void>((resolve) => {
        this.#resumeFlush = resolve
      })
    this.#checkOpen()
  }

  /** Returns false if asynchronous work remains, the collector is full, or it is time to yield. */
  #drain(): boolean {
    const { runner, asyncStages, updateBuffers, options, pendingWork } = this.#scope
    while (!runner.isWaiting && !options.collector.isFull && !options.slicer?.shouldYield()) {
      if (pendingWork.isSaved) return true
      if (this.#continueWork()) continue
      if (asyncStages.some((stage) => !stage.isEmpty)) return false
      const buffer = updateBuffers.find(({ isEmpty }) => !isEmpty)
      if (buffer !== undefined) runner.defer(buffer.drain())
      else {
        const tick = this.#nextTick()
        if (tick === undefined) pendingWork.save(options.collector, options.clock.now())
        else runner.run(tick)
      }
    }
    return false
  }

  /** Advances the first operator that time has passed without a record, if there is one. */
  #nextTick(): Step | undefined {
    const { operatorTimes, options } = this.#scope
    for (const time of operatorTimes.values()) {
      const step = time.tick(options.partition, this.#lastInput)
      if (step !== undefined) return step
    }
    return undefined
  }

  #nextStep(now: number): Step | undefined {
    const scope = this.#scope
    if (this.#isCacheFull() || this.#awaitsReady()) return undefined
    if (scope.pendingWork.size > 0 || scope.pendingWork.isInterrupted) return undefined
    const { streamTime, wallClock } = scope.punctuations
    const punctuation = streamTime.takeDue(scope.streamTime) ?? wallClock.takeDue(now)
    if (punctuation !== undefined) return punctuation
    // A stream record waits only until the table's input has been taken. Rows that time releases,
    // such as final window results, must therefore reach the table before the next record.
    const tick = this.#graph.hasTimedTable ? this.#nextTick() : undefined
    if (tick !== undefined) return tick
    const step = this.#graph.merge.next()
    return step === undefined || step === progressStep ? step : this.#begin(step)
  }

  #begin(step: Step): Step {
    const scope = this.#scope
    if (!this.#graph.merge.hasTakenDetached)
      scope.streamTime = Math.max(scope.streamTime, step.time ?? step.timestamp)
    scope.runner.metrics.processedRecords++
    this.#lastInput = scope.runner.tracing.begin(step)
    return this.#lastInput
  }

  #onFailure(step: Step, isSkipped: boolean): void {
    if (step !== this.#lastInput) return
    if (!isSkipped) this.#graph.merge.putBack()
    this.#hasStoppedAtRecord = !isSkipped && this.#state === 'running'
    this.#hasUncommittedWork = true
  }

  #awaitsReady(): boolean {
    const { runner, asyncStages } = this.#scope
    return runner.isWaiting || asyncStages.some((stage) => stage.isFull)
  }

  #isCacheFull(): boolean {
    // The stores share one cache.
    return this.#stores[0]?.isFull ?? false
  }

  #checkOpen(): void {
    if (this.#state === 'closed') throw new Error(`Task ${this.id} is closed`)
  }

  #input(topic: string): Input {
    const input = this.#graph.merge.inputs.find((candidate) => candidate.topic === topic)
    if (input === undefined) throw new Error(`Task ${this.id} does not read ${topic}`)
    return input
  }
}

/** The fields of the offset metadata that a task takes over when it starts, and never changes. */
function constantFieldsOf({ subtopology, committed = [] }: TaskOptions): string {
  const { hasOrderedOutput, time } = subtopology
  const since = Math.max(-1, ...committed.map(({ metadata }) => versionsSinceOf(metadata)))
  return hasOrderedOutput && time ? encodeVersionsSince(since) : ''
}
