import { assert } from '@naru/base'
import type { ChannelRecord } from './channel.ts'
import { Idleness } from './idleness.ts'
import { type Head, type Input, mustWaitFor } from './input.ts'
import { InputQueue, type Source } from './input-queue.ts'
import { KeyPlacement } from './key-placement.ts'
import { Origins } from './origins.ts'
import type { EndOffsets, InputStatus } from './ports.ts'
import { ChannelLayout } from './progress.ts'
import { RepartitionInput } from './repartition-input.ts'
import { SourceInput } from './source-input.ts'
import type { Step } from './step-runner.ts'
import { TableGate } from './table-gate.ts'
import type { TaskScope } from './task-scope.ts'

const defaultIdleTimeoutMs = 1000
/** Divided among the channels of a partition, each of which gets at least a sixteenth. */
const defaultReadAheadBytes = 16 << 20

/**
 * The roles of inputs, in their order among equal times. A `detached` table is only looked up, so
 * it is loaded ahead of the streams. Any other `table` is merged with them.
 */
const roles = ['detached', 'table', 'stream'] as const

interface Entry {
  readonly input: Input
  readonly role: (typeof roles)[number]
  /** One for each detached table that its records look up. */
  readonly gates: TableGate[]
  /** The entries whose earlier records go first. Includes this one, for its own channels. */
  waitsFor: readonly Entry[]
  head: Head | undefined
  /** The topic that `head` was last found to wait for. */
  awaitedTopic: string | undefined
}

/** Stands for an advance of time without a record. */
export const progressStep: Step = { position: undefined, timestamp: -1, run() {} }

/**
 * Chooses the order in which a task processes the records of its input partitions: the earliest
 * goes first, once every other input is `ahead` or `idle` (see `InputState`).
 *
 * The order keeps state small, and makes results independent of the speed of each input. Lateness
 * does not depend on it. A record that passes an idle input leaves the time of that input as it is,
 * so the operators that combine both still wait for it (docs/internals/WATERMARKS.md).
 */
export class InputMerge {
  /** In their order among equal times. */
  readonly inputs: readonly Input[]
  readonly layout: ChannelLayout
  readonly #entries: readonly Entry[]
  readonly #idleness: Idleness
  readonly #scope: TaskScope
  /** Since when no input has had a record, on the monotonic clock. */
  #emptySince: number | undefined
  /** The entry of the last record. */
  #taken: Entry | undefined

  constructor(scope: TaskScope, allSources: readonly Source[]) {
    const { options } = scope
    const { subtopology, topics = subtopology.sourceTopics } = options
    const { idleTimeoutMs = defaultIdleTimeoutMs, maxTaskIdleMs = 0 } = options
    const { time: plan } = subtopology
    const timeoutMs = plan ? Math.max(idleTimeoutMs, maxTaskIdleMs) : maxTaskIdleMs
    const placements = KeyPlacement.byTopic(options)
    this.#scope = scope
    this.#idleness = new Idleness(timeoutMs, options.clock)
    this.layout = new ChannelLayout(plan, options.partitionCountOf)
    const entries = topics.map((topic): Entry => {
      const sources = allSources.filter(({ node }) => node.topics.includes(topic))
      const input = this.#createInput(topic, sources, placements.get(topic))
      const isTable = plan?.tableTopics.has(topic) || sources.some(({ node }) => node.hasPriority)
      const role = plan?.detachedTopics.has(topic) ? 'detached' : isTable ? 'table' : 'stream'
      return { input, role, gates: [], waitsFor: [], head: undefined, awaitedTopic: undefined }
    })
    entries.sort((a, b) => roles.indexOf(a.role) - roles.indexOf(b.role))
    for (const entry of entries) {
      const awaited = plan?.waitsFor.get(entry.input.topic) ?? topics
      entry.waitsFor = entries.filter(
        (other) => other === entry || awaited.includes(other.input.topic),
      )
      for (const table of plan?.awaitedTables.get(entry.input.topic) ?? []) {
        const other = entries.find(({ input }) => input.topic === table.topic)
        if (other) entry.gates.push(new TableGate(other, table, this.#idleness, scope))
      }
    }
    this.inputs = entries.map(({ input }) => input)
    this.#entries = entries
  }

  /** Until a timeout ends that the last `next` waited for. */
  get wakeUpDelayMs(): number {
    return Math.max(0, this.#idleness.wakeAt - this.#idleness.clock.monotonic())
  }

  get needsEndOffsets(): boolean {
    return this.#idleness.needsEndOffsets
  }

  /** Whether the last record was that of a table that runs ahead of the streams. */
  get hasTakenDetached(): boolean {
    return this.#taken?.role === 'detached'
  }

  /** Empty if the task does not follow event time. */
  status(): InputStatus[] {
    if (this.#scope.options.subtopology.time === undefined) return []
    return this.#entries.map(({ input, head, awaitedTopic }) => ({
      topic: input.topic,
      partition: this.#scope.options.partition,
      sourceTopics: this.layout.inputsBefore(input.topic),
      time: input.time < 0 ? undefined : input.time,
      isCatchingUp: input instanceof SourceInput && input.isInRound,
      awaitedTopics: head && awaitedTopic ? this.layout.inputsBefore(awaitedTopic) : [],
      slowestUpstreamTopic: this.#slowestUpstreamTopicOf(input),
    }))
  }

  #slowestUpstreamTopicOf({ topic, time }: Input): string | undefined {
    const slowest = this.#idleness.ends?.lookups?.get(topic)?.slowestSource
    return slowest !== undefined && slowest.time <= time ? slowest.topic : undefined
  }

  setEndOffsets(ends: EndOffsets): void {
    const lookupsOf = (topic: string) =>
      this.layout.inputsBefore(topic).map((input) => ends.lookups?.get(input) ?? ends)
    const positionsOf = this.layout.finalPositions(ends.endOf)
    this.#idleness.ends = { ...ends, positionsOf, lookupsOf }
    this.#idleness.needsEndOffsets = false
  }

  /** Takes the earliest record, unless an earlier one may still arrive. */
  next(): Step | undefined {
    this.#idleness.wakeAt = Infinity
    let progress: Step | undefined
    let hasTableAdvanced = false
    for (const entry of this.#entries) {
      if (entry.input.advance()) {
        progress = progressStep
        hasTableAdvanced ||= entry.role === 'detached'
      }
      const head = entry.input.peek()
      if (head === null) return progress
      entry.head = head
    }
    if (this.#scope.options.subtopology.time !== undefined) this.#detectLull()
    const chosen = this.#choose()
    // The time of a table may release updates, which the task applies before the next lookup.
    if (chosen === undefined || (hasTableAdvanced && chosen.role !== 'detached')) return progress
    this.#taken = chosen
    return chosen.input.take()
  }

  /** Excludes the last record, which has failed, from the offsets. `next` may not follow. */
  putBack(): void {
    assert(this.#taken !== undefined, 'A record must be taken before it is put back')
    this.#taken.input.putBack()
  }

  #choose(): Entry | undefined {
    let chosen: Entry | undefined
    for (const entry of this.#entries) {
      const { head } = entry
      if (chosen?.role === 'detached' && entry.role !== 'detached') break
      if (head === undefined || head.mergeTime >= (chosen?.head?.mergeTime ?? Infinity)) continue
      if (this.#mayTake(entry, head)) chosen = entry
    }
    return chosen
  }

  #mayTake(entry: Entry, head: Head): boolean {
    entry.awaitedTopic = undefined
    if (head.timestamp < 0) return true
    let winsTies = true
    for (const other of entry.waitsFor) {
      if (other === entry) winsTies = false
      const time = other.head?.mergeTime ?? Infinity
      if (winsTies ? time <= head.mergeTime : time < head.mergeTime) return false
    }
    // All inputs are checked, so that their timeouts run together.
    for (const { input, role } of entry.waitsFor) {
      const state = input.stateFor(head, role !== 'stream' && entry.role === 'stream')
      if (mustWaitFor(state)) entry.awaitedTopic = input.topic
    }
    for (const gate of entry.gates) if (!gate.admits(head)) entry.awaitedTopic = gate.topic
    return entry.awaitedTopic === undefined
  }

  /**
   * After a lull, every input is idle. The first to get a record must still wait for the others,
   * because a backfill reaches them all at about the same time.
   */
  #detectLull(): void {
    const { clock, timeoutMs } = this.#idleness
    const isEmpty = this.#entries.every(({ head }) => head === undefined)
    if (isEmpty) this.#emptySince ??= clock.monotonic()
    if (isEmpty || this.#emptySince === undefined) return
    if (clock.monotonic() - this.#emptySince >= timeoutMs) {
      for (const input of this.inputs) input.resetIdleness()
    }
    this.#emptySince = undefined
  }

  #createInput(topic: string, sources: readonly Source[], placement?: KeyPlacement): Input {
    const { options, runner: journal, wake, futureLimit: limit } = this.#scope
    const { subtopology, partition, readAheadBytes = defaultReadAheadBytes } = options
    const { versionedNodes, hasOrderedOutput } = subtopology
    const isRepartition = subtopology.repartitionTopics.includes(topic)
    const queueOptions = {
      topic,
      partition,
      sources,
      placement,
      origins: isRepartition ? new Origins(subtopology.originTopics) : undefined,
      journal,
      wake,
      limit,
      rejectsFuture: subtopology.rejectsFuture && !isRepartition,
      // Another application may join the versions of a table that is written in order.
      isVersioned: sources.some(
        ({ node }) => versionedNodes.has(node.name) || (hasOrderedOutput && node.hasPriority),
      ),
    }
    const createQueue = () => new InputQueue<ChannelRecord>(queueOptions)
    if (!isRepartition) return new SourceInput(createQueue(), this.#idleness, options)
    const channelCount = this.layout.countOf(topic)
    return new RepartitionInput({
      topic,
      channelCount,
      timedChannels: this.layout.timedChannelsOf(topic),
      windowBytes: readAheadBytes / Math.min(16, Math.max(1, channelCount)),
      idleness: this.#idleness,
      limit,
      createQueue,
    })
  }
}
