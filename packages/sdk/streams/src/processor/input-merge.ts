import type { TimePlan } from '../topology/time-plan.ts'
import type { AwaitedResults } from './awaited-results.ts'
import type { ChannelRecord } from './channel.ts'
import { type Head, Idleness, type Input } from './input.ts'
import { InputQueue, type Source } from './input-queue.ts'
import { KeyPlacement } from './key-placement.ts'
import { Origins } from './origins.ts'
import type { EndOffsets, TaskOptions } from './ports.ts'
import type { Prefilter } from './prefilter.ts'
import { ChannelLayout } from './progress.ts'
import { RepartitionInput } from './repartition-input.ts'
import { SourceInput } from './source-input.ts'
import type { Step } from './step-runner.ts'
import { TableGate } from './table-gate.ts'
import type { TaskScope } from './task-scope.ts'
import { WriterHold } from './writer-hold.ts'

const defaultIdleTimeoutMs = 1000
/** Enough for the batches that a producer sends together to reach all their partitions. */
const defaultLiveTimeoutMs = 100
/** Divided among the channels of a partition, each of which gets at least a sixteenth. */
const defaultReadAheadBytes = 16 << 20

interface Entry {
  readonly input: Input
  readonly hasPriority: boolean
  /** Whether it fills a table that runs ahead of the streams. */
  readonly isDetached: boolean
  /** One for each detached table that its records look up. */
  readonly gates: TableGate[]
  /** The entries whose earlier records go first. Includes this one, for its own channels. */
  waitsFor: readonly Entry[]
  head: Head | undefined
  /** For each of `waitsFor`, whether `head` passes it because it is ahead, rather than idle. */
  readonly passed: boolean[]
  /** The time of the input before the last record that waited for it. */
  timeBefore: number
}

/** Stands for an advance of time without a record. */
export const progressStep: Step = { position: undefined, timestamp: -1, run() {} }

/** Merges the input partitions of a task by event time (docs/internals/WATERMARKS.md). */
export class InputMerge {
  /** In their order among equal times. */
  readonly inputs: readonly Input[]
  readonly layout: ChannelLayout
  /** Set if the task feeds windows, and its inputs may have applications upstream. */
  readonly writerHold: WriterHold | undefined
  /** Whether a record also advances the time of the idle inputs that it passes. */
  advancesIdleInputs = false
  readonly #entries: readonly Entry[]
  readonly #idleness: Idleness
  readonly #options: TaskOptions
  /** `writerHold`, or one that holds only the histories of joins, so that no record waits. */
  readonly #hold: WriterHold | undefined
  readonly #results: AwaitedResults | undefined
  /** Since when no input has had a record, on the monotonic clock. */
  #emptySince: number | undefined
  /** The entry of the last record. */
  #taken: Entry | undefined

  constructor(
    scope: TaskScope,
    allSources: readonly Source[],
    prefilter: Prefilter,
    results: AwaitedResults | undefined,
  ) {
    const { options, runner: journal, wake, futureLimit: limit } = scope
    const { subtopology, partition, topics = subtopology.sourceTopics, maxTaskIdleMs = 0 } = options
    const { idleTimeoutMs = defaultIdleTimeoutMs, readAheadBytes = defaultReadAheadBytes } = options
    const { time: plan } = subtopology
    const timeoutMs = plan ? Math.max(idleTimeoutMs, maxTaskIdleMs) : maxTaskIdleMs
    const isDefault = plan !== undefined && options.idleTimeoutMs === undefined
    const liveTimeoutMs = isDefault ? Math.max(defaultLiveTimeoutMs, maxTaskIdleMs) : undefined
    const closesWindows = plan?.closesWindows === true
    const idleness = new Idleness({ timeoutMs, liveTimeoutMs, closesWindows }, options.clock)
    const placements = KeyPlacement.byTopic(options)
    this.layout = new ChannelLayout(plan, options.partitionCountOf)
    const entries = topics.map((topic): Entry => {
      const sources = allSources.filter(({ node }) => node.topics.includes(topic))
      const placement = placements.get(topic)
      const isRepartition = subtopology.repartitionTopics.includes(topic)
      const origins = isRepartition ? new Origins(subtopology.originTopics) : undefined
      const hasUpstream = () => plan !== undefined && (options.upstream?.(topic).length ?? 0) > 0
      const isFiltered = !isRepartition && sources.some(({ node }) => prefilter.follows(node))
      // Another application may join the versions of a table that is written in order.
      const { versionedNodes, hasOrderedOutput } = options.subtopology
      const isVersioned = sources.some(
        ({ node }) => versionedNodes.has(node.name) || (hasOrderedOutput && node.hasPriority),
      )
      const createQueue = () =>
        new InputQueue<ChannelRecord>({
          topic,
          partition,
          sources,
          placement,
          origins,
          journal,
          wake,
          limit,
          rejectsFuture: subtopology.rejectsFuture && !isRepartition,
          isVersioned,
          prefilter: isFiltered ? prefilter : undefined,
        })
      const channelCount = this.layout.countOf(topic)
      const windowBytes = readAheadBytes / Math.min(16, Math.max(1, channelCount))
      const input = isRepartition
        ? new RepartitionInput({ topic, channelCount, windowBytes, idleness, limit, createQueue })
        : new SourceInput(createQueue(), idleness, hasUpstream)
      const hasPriority =
        plan?.tableTopics.has(topic) === true || sources.some(({ node }) => node.hasPriority)
      const isDetached = plan?.detachedTopics.has(topic) === true
      const role = { hasPriority, isDetached, gates: [], waitsFor: [] }
      return { input, ...role, head: undefined, passed: [], timeBefore: -1 }
    })
    entries.sort((a, b) => +b.isDetached - +a.isDetached || +b.hasPriority - +a.hasPriority)
    for (const entry of entries) {
      const awaited = plan?.waitsFor.get(entry.input.topic) ?? topics
      entry.waitsFor = entries.filter(
        (other) => other === entry || awaited.includes(other.input.topic),
      )
      for (const table of plan?.awaitedTables.get(entry.input.topic) ?? []) {
        const other = entries.find(({ input }) => input.topic === table.topic)
        const isHeld = this.#isHeld(entry.input.topic, plan)
        if (other !== undefined) entry.gates.push(new TableGate(other, table, scope, isHeld))
      }
    }
    this.inputs = entries.map(({ input }) => input)
    const needsHold = plan?.usesWatermarks || entries.some(({ gates }) => gates.length > 0)
    if (needsHold && options.upstream) {
      this.#hold = new WriterHold(this.inputs, this.layout, idleness, options)
      scope.writersTime = this.#hold.limit
    }
    this.writerHold = plan?.usesWatermarks ? this.#hold : undefined
    this.#entries = entries
    this.#idleness = idleness
    this.#options = options
    this.#results = results
  }

  /** Until an idle timeout ends that the last `next` waited for. */
  get wakeUpDelayMs(): number {
    return Math.max(0, this.#idleness.wakeAt - this.#options.clock.monotonic())
  }

  get needsEndOffsets(): boolean {
    return this.#idleness.needsEndOffsets
  }

  /** Whether the last record was that of a table that runs ahead of the streams. */
  get hasTakenDetached(): boolean {
    return this.#taken?.isDetached === true
  }

  setEndOffsets(ends: EndOffsets): void {
    const lookupsOf = (topic: string) =>
      this.layout.inputsBefore(topic).map((input) => ends.lookups?.get(input) ?? ends)
    this.#idleness.ends = {
      ...ends,
      positionsOf: this.layout.finalPositions(ends.endOf),
      lookupsOf,
    }
    this.#idleness.needsEndOffsets = false
  }

  /** Takes the earliest record, unless an earlier one may still arrive. */
  next(): Step | undefined {
    this.#idleness.wakeAt = Infinity
    if (this.#hold?.update()) return progressStep
    let isEmpty = true
    for (const entry of this.#entries) {
      const head = entry.input.peek()
      if (head === null) return undefined
      entry.head = head
      isEmpty &&= head === undefined || head.isUntimed === true
    }
    const hasWatermarks = this.#options.subtopology.time !== undefined
    if (hasWatermarks) this.#detectLull(isEmpty)
    let chosen: Entry | undefined
    for (const entry of this.#entries) {
      if (chosen?.isDetached && !entry.isDetached) break
      if (entry.head === undefined || entry.head.time >= (chosen?.head?.time ?? Infinity)) continue
      if (this.#mayTake(entry, entry.head)) chosen = entry
    }
    if (chosen === undefined) return hasWatermarks && this.#advance() ? progressStep : undefined
    const { time, timestamp = -1, isUntimed } = chosen.head as Head
    if (timestamp > time && !isUntimed && !chosen.isDetached) this.#results?.add(timestamp)
    for (let index = 0; hasWatermarks && index < chosen.waitsFor.length; index++) {
      const entry = chosen.waitsFor[index] as Entry
      const { input } = entry
      entry.timeBefore = input.time
      if ((chosen.passed[index] || this.advancesIdleInputs) && time > input.time) input.time = time
    }
    this.#taken = chosen
    return chosen.input.take() ?? progressStep
  }

  /**
   * Undoes the advance of time by the last record, which has failed. The time of a channel stays,
   * because it is that of the upstream task.
   * @param isSkipped If false, the offsets exclude the record, and `next` may not be called again.
   */
  revert(isSkipped: boolean): void {
    const { input, waitsFor } = this.#taken as Entry
    if (!isSkipped) input.putBack()
    if (!(input instanceof SourceInput)) return
    input.revertTime()
    for (const entry of waitsFor) entry.input.time = entry.timeBefore
  }

  /** Whether the channels of a topic have the time of a `WriterHold`. */
  #isHeld(topic: string, plan: TimePlan | undefined): boolean {
    const inputs = plan?.usesWatermarks ? this.layout.inputsBefore(topic) : []
    return inputs.some((input) => input !== topic && plan?.unorderedTopics.has(input))
  }

  #mayTake(entry: Entry, head: Head): boolean {
    if (head.isUntimed) return true
    let winsTies = true
    for (const other of entry.waitsFor) {
      if (other === entry) winsTies = false
      const time = other.head?.time ?? Infinity
      if (winsTies ? time <= head.time : time < head.time) return false
    }
    let isBlocked = false
    for (let index = 0; index < entry.waitsFor.length; index++) {
      const { input, hasPriority } = entry.waitsFor[index] as Entry
      const standing = input.standing(head, hasPriority && !entry.hasPriority && !head.isProgress)
      entry.passed[index] = standing === 'ahead'
      isBlocked ||= standing === 'behind'
    }
    for (const gate of entry.gates) if (!head.isProgress && !gate.admits(head)) isBlocked = true
    return !isBlocked
  }

  /**
   * After a lull, every input is idle. The first to get a record must still wait for the others,
   * because a load of history reaches them all at about the same time.
   */
  #detectLull(isEmpty: boolean): void {
    const { clock, timeoutMs } = this.#idleness
    if (isEmpty) this.#emptySince ??= clock.monotonic()
    if (isEmpty || this.#emptySince === undefined) return
    if (clock.monotonic() - this.#emptySince >= timeoutMs) {
      for (const input of this.inputs) input.resetIdleness()
    }
    this.#emptySince = undefined
  }

  /** Advances each input to the minimum of the frontiers. Returns whether any has moved. */
  #advance(): boolean {
    const { idleWatermarkLagMs } = this.#options
    for (const input of this.inputs) {
      if (idleWatermarkLagMs !== undefined && input instanceof SourceInput)
        input.followClock(idleWatermarkLagMs)
    }
    let hasAdvanced = false
    for (const { input, waitsFor } of this.#entries) {
      const time = Math.min(...waitsFor.map((other) => other.input.frontier))
      if (time <= input.time) continue
      input.time = time
      hasAdvanced = true
    }
    return hasAdvanced
  }
}
