/**
 * Chooses the order in which a task processes the records of its input partitions.
 *
 * Partitions are fetched independently, so one input can be hours ahead of another. If the task
 * took records as they arrived, a join would have to store those hours, and its results would
 * depend on the speed of the network. The task therefore compares the heads of its inputs, and
 * takes the earliest. The difficulty is an input with an empty buffer, whose next record may be
 * earlier still. The merge waits for such an input until it is idle (see `InputState`).
 *
 * Invariant: a record is never taken while an input that it waits for has an earlier head. The only
 * exception is a record without a valid timestamp, which is taken at once so that it can fail.
 * While the application drains, its stopped inputs have no head, and no stream is waited for.
 *
 * For example, `orders` has buffered the times 10 and 30, and `payments` the time 20. The task
 * takes 10 and 20. The order at 30 then waits, because a payment at 25 may be on its way. If no
 * payment arrives within the idle timeout of one second, the task takes 30. That does not advance
 * the event time of `payments`, so a payment at 25 that arrives afterward is still joined.
 *
 * See docs/internals/WATERMARKS.md.
 */
import { assert } from '@naru/base'
import type { ChannelRecord } from './channel.ts'
import { defaultIdleTimeoutMs, Idleness } from './idleness.ts'
import { type Head, type Input, mustWaitFor } from './input.ts'
import { InputQueue, type Source } from './input-queue.ts'
import { Origins } from './origins.ts'
import type { EndOffsets, InputStatus } from './ports.ts'
import { ChannelLayout } from './progress.ts'
import { RepartitionInput } from './repartition-input.ts'
import { SourceInput } from './source-input.ts'
import type { Step } from './step-runner.ts'
import { TableGate } from './table-gate.ts'
import type { TaskScope } from './task-scope.ts'

/**
 * How much of a repartition topic's partition may be buffered. The bytes are divided among its
 * channels. A channel gets at least a sixteenth.
 */
const defaultReadAheadBytes = 16 << 20

/**
 * The roles of inputs. Among heads with equal times, the earlier role goes first, so that a stream
 * record sees a table update of the same time. A `detached` table is only looked up by joins, so it
 * is loaded ahead of the streams. Any other `table` is merged with the streams by time.
 */
const roles = ['detached', 'table', 'stream'] as const

interface Entry {
  readonly input: Input
  readonly role: (typeof roles)[number]
  /** A gate for each detached table that the input's records look up. */
  readonly gates: TableGate[]
  /**
   * The inputs whose earlier records go first. The list includes this input, because a record of
   * one channel also waits for the other channels of its partition.
   */
  waitsFor: readonly Entry[]
  head: Head | undefined
  /** The topic that `head` was last found to wait for. */
  awaitedTopic: string | undefined
}

/** A step that does nothing. It lets the task react when time has advanced without a record. */
export const progressStep: Step = { position: undefined, timestamp: -1, run() {} }

function overtakes({ head, waitsFor }: Entry): boolean {
  if (head === undefined || head.timestamp < 0) return false
  for (const other of waitsFor) if (other.head && other.head.mergeTime < head.mergeTime) return true
  return false
}

/** The input partitions of one task. */
export class InputMerge {
  /** Sorted by `roles`. */
  readonly inputs: readonly Input[]
  readonly layout: ChannelLayout
  readonly #entries: readonly Entry[]
  readonly #idleness: Idleness
  readonly #scope: TaskScope
  /** Since when no input has had a record, on the monotonic clock. */
  #emptySince: number | undefined
  /** The entry of the last record. */
  #taken: Entry | undefined
  #isDraining = false

  constructor(scope: TaskScope, allSources: readonly Source[]) {
    const { options } = scope
    const { subtopology, topics = subtopology.sourceTopics } = options
    const { idleTimeoutMs = defaultIdleTimeoutMs, maxTaskIdleMs = 0 } = options
    const { time: plan } = subtopology
    const timeoutMs = plan ? Math.max(idleTimeoutMs, maxTaskIdleMs) : maxTaskIdleMs
    this.#scope = scope
    this.#idleness = new Idleness(timeoutMs, options.clock)
    this.layout = new ChannelLayout(plan, options.partitionCountOf)
    const entries = topics.map((topic): Entry => {
      const sources = allSources.filter(({ node }) => node.topics.includes(topic))
      const input = this.#createInput(topic, sources)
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
        const origins = this.layout.inputsBefore(table.topic)
        if (other) entry.gates.push(new TableGate(other, table, origins, this.#idleness, scope))
      }
    }
    this.inputs = entries.map(({ input }) => input)
    this.#entries = entries
  }

  /** The time until the first timeout that the last call of `next` was waiting for. */
  get wakeUpDelayMs(): number {
    return Math.max(0, this.#idleness.wakeAt - this.#idleness.clock.monotonic())
  }

  get needsEndOffsets(): boolean {
    return this.#idleness.needsEndOffsets
  }

  get isCatchingUp(): boolean {
    return this.inputs.some((input) => input instanceof SourceInput && input.isInRound)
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
      formerLeader: input instanceof SourceInput ? input.formerLeader : undefined,
      awaitedTopics: head && awaitedTopic ? this.layout.inputsBefore(awaitedTopic) : [],
      slowestUpstreamTopic: this.#slowestUpstreamTopicOf(input),
    }))
  }

  /** The input of an upstream application that holds back this input's time, if there is one. */
  #slowestUpstreamTopicOf({ topic, time }: Input): string | undefined {
    const { ends } = this.#idleness
    const polled = ends?.progress?.get(topic)
    const writers = polled?.isAdoptable ? polled : ends?.lookups?.get(topic)?.writers
    return writers !== undefined && writers.time <= time ? writers.slowestTopic : undefined
  }

  /** Receives the ends of the logs, which show whether an empty input has unread records. */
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
    const drained = this.#scope.options.drainedInputs?.()
    this.#isDraining = drained !== undefined && drained.size > 0
    for (const entry of this.#entries) {
      if (this.#isDraining && drained?.has(entry.input.topic)) {
        entry.head = undefined
        continue
      }
      if (entry.input.advance()) {
        progress = progressStep
        hasTableAdvanced ||= entry.role === 'detached'
      }
      const head = entry.input.peek()
      // The record is still being deserialized. Its time is unknown, and may be the earliest.
      if (head === null) return progress
      entry.head = head
    }
    if (this.#scope.options.subtopology.time !== undefined) this.#detectLull()
    const chosen = this.#choose()
    // When a table's time advances, an operator may emit updates that it had delayed. The task must
    // apply those before a stream record looks up the table.
    if (chosen === undefined || (hasTableAdvanced && chosen.role !== 'detached')) return progress
    assert(!overtakes(chosen), 'A record must not overtake an earlier one that it waits for')
    this.#taken = chosen
    return chosen.input.take()
  }

  /**
   * Keeps the last record, which has failed, out of the committed offsets, so that a restarted task
   * reads it again. `next` must not be called afterward.
   */
  putBack(): void {
    assert(this.#taken !== undefined, 'A record must be taken before it is put back')
    this.#taken.input.putBack()
  }

  /** The input with the earliest head that may be taken. Detached tables go before all others. */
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
    // `waitsFor` is sorted by role, so the inputs before this one win ties against it.
    let winsTies = true
    for (const other of entry.waitsFor) {
      if (other === entry) winsTies = false
      const time = other.head?.mergeTime ?? Infinity
      if (winsTies ? time <= head.mergeTime : time < head.mergeTime) return false
    }
    // Checking an input starts its idle timeout. The loop does not stop at the first input to wait
    // for, or the timeouts would run one after another.
    for (const { input, role } of entry.waitsFor) {
      // A stream's backlog will not arrive during a drain. Tables are still read, and awaited.
      if (this.#isDraining && role === 'stream') continue
      const state = input.stateFor(head, role !== 'stream' && entry.role === 'stream')
      if (mustWaitFor(state)) entry.awaitedTopic = input.topic
    }
    for (const gate of entry.gates) if (!gate.admits(head)) entry.awaitedTopic = gate.topic
    return entry.awaitedTopic === undefined
  }

  /**
   * Restarts the idle timeouts after a *lull*, in which no input had records and all became idle.
   * When a bulk load then begins, it reaches all inputs at about the same time. Without a new
   * timeout, the first input to receive records would run ahead of the others.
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

  #createInput(topic: string, sources: readonly Source[]): Input {
    const { options, runner: journal, wake, futureLimit: limit } = this.#scope
    const { subtopology, partition, readAheadBytes = defaultReadAheadBytes } = options
    const { versionedNodes, hasOrderedOutput } = subtopology
    const isRepartition = subtopology.repartitionTopics.includes(topic)
    const queueOptions = {
      topic,
      partition,
      sources,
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
