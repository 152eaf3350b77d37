/**
 * What an operator can do within its task: forward records, use stores, schedule callbacks and read
 * the time. User processors see only the public `ProcessorContext`. The other members are for the
 * DSL's operators, and lead to event time (node-time.ts), atomic steps (step-runner.ts) and work
 * that spans several commits (pending-work.ts).
 */
import { assert } from '@naru/base'
import type { Serde } from '@naru/client'
import { checkInteger, type RecordPosition, TopologyError } from '../errors.ts'
import { type Codec, codecOf } from '../state/codec.ts'
import { processorStores, type StoresByKind } from '../state/processor-stores.ts'
import type { StoreDefinition, StoreKind } from '../state/store-definition.ts'
import { TypedStore } from '../state/typed-store.ts'
import { storesOf, type TopologyNode } from '../topology/graph.ts'
import type { ProcessorContext, Schedule, StreamRecord } from '../topology/processor-api.ts'
import { checkTimestamp } from './input-queue.ts'
import { type NodeTime, OperatorTime } from './node-time.ts'
import type { Jobs, Resumable } from './pending-work.ts'
import type { DroppedRecord } from './ports.ts'
import type { Step } from './step-runner.ts'
import type { TaskScope } from './task-scope.ts'

export type Receiver = (record: StreamRecord) => void

/** The context of one node of the topology in one task. */
export class NodeContext implements ProcessorContext {
  readonly task: TaskScope
  /** Undefined if no watermark reaches the node. */
  time: NodeTime | undefined
  readonly #node: TopologyNode
  readonly #children = new Map<string, Receiver>()
  /** `forward` without validation. */
  emit: Receiver = () => {}

  constructor(node: TopologyNode, task: TaskScope) {
    this.#node = node
    this.task = task
  }

  get name(): string {
    return this.#node.name
  }

  get applicationId(): string {
    return this.task.options.subtopology.applicationId
  }

  get taskId(): string {
    return this.task.id
  }

  get streamTime(): number {
    let time = this.task.streamTime
    // A table that is loaded ahead of the streams does not advance the task's stream time, so the
    // nodes of that table use the time of their own inputs.
    for (const input of this.time?.inputs ?? []) time = Math.max(time, input.partitionTime)
    return time
  }

  get watermark(): number | undefined {
    return this.time?.watermark
  }

  get wallClockTime(): number {
    return this.task.options.clock.now()
  }

  get recordMetadata(): RecordPosition | undefined {
    return this.task.runner.current?.position
  }

  get hasChildren(): boolean {
    return this.#children.size > 0
  }

  /** Whether downstream operators need every update of a table here. */
  get emitsEagerly(): boolean {
    const { time } = this.task.options.subtopology
    return this.emitsVersions || time?.nodes.get(this.name)?.emitsEagerly === true
  }

  /** Whether a join looks up this node's output by event time (dsl/version-order.ts). */
  get emitsVersions(): boolean {
    return this.task.options.subtopology.versionedNodes.has(this.name)
  }

  /** The persistent time of an operator. The nodes of one operator share it by `name`. */
  operatorTime(name: string): OperatorTime {
    const { operatorTimes, watermarks, runner, futureLimit } = this.task
    const time =
      operatorTimes.get(name) ??
      new OperatorTime(watermarks.named(name), this.time, runner, futureLimit)
    operatorTimes.set(name, time)
    return time
  }

  /** Declares work that may be too large for a transaction. Call it while the node is created. */
  resumable<C, S = C>(store: Pick<TypedStore, 'raw'>, work: Resumable<C, S>): Jobs<C> {
    return this.task.pendingWork.register(store.raw, this.time, work)
  }

  currentStep(): Step {
    const { current } = this.task.runner
    if (current !== undefined) return current
    throw new Error(`${this.name} may forward and write only in init, process or a punctuator`)
  }

  addChild(name: string, receive: Receiver): void {
    const emitToOthers = this.emit
    const emitToAll: Receiver = (record) => {
      emitToOthers(record)
      receive(record)
    }
    this.emit = this.hasChildren ? emitToAll : receive
    this.#children.set(name, receive)
  }

  forward({ key = null, value = null, timestamp, headers }: StreamRecord, child?: string): void {
    this.currentStep()
    checkTimestamp(timestamp)
    const receive = child === undefined ? this.emit : this.#children.get(child)
    if (receive === undefined) throw new TopologyError(`${child} is not a child of ${this.name}`)
    receive({ key, value, timestamp, headers })
  }

  getStore<K, V, Kind extends StoreKind>(
    definition: StoreDefinition<K, V, Kind> | string,
  ): StoresByKind<K, V>[Kind] {
    const name = typeof definition === 'string' ? definition : definition.name
    const store = this.typedStore<K, V>(name)
    const isGlobal = this.#isGlobal(name)
    return processorStores[store.raw.definition.kind](store, {
      beginWrite: () => {
        if (isGlobal) throw new TopologyError(`Global store ${name} is read-only`)
        return this.currentStep().timestamp
      },
      countLate: () => this.task.lateRecords.add(this.name, this.currentStep().timestamp),
    }) as StoresByKind<K, V>[Kind]
  }

  schedule({ type, intervalMs }: Schedule, punctuator: (timestamp: number) => void) {
    checkInteger('intervalMs', intervalMs, 1)
    const { runner, punctuations } = this.task
    const queue = punctuations[type]
    const dueAt = type === 'streamTime' ? 0 : this.wallClockTime + intervalMs
    const punctuation = { dueAt, intervalMs, punctuator }
    queue.add(punctuation)
    runner.onRollback(() => queue.delete(punctuation))
    return {
      cancel() {
        if (queue.delete(punctuation)) runner.onRollback(() => queue.add(punctuation))
      },
    }
  }

  commit(): void {
    this.task.isCommitRequested = true
  }

  typedStore<K = unknown, V = unknown>(name: string): TypedStore<K, V> {
    const store = this.task.options.stores.get(name)
    if (store === undefined || !(storesOf(this.#node).includes(name) || this.#isGlobal(name))) {
      throw new TopologyError(`Store ${name} is not connected to processor ${this.name}`)
    }
    return new TypedStore(store, this.task.runner)
  }

  /** Binds a serde to an internal topic name, from which a registry derives the subject. */
  codec<T>(serde: Serde<T>, name: string, part: 'key' | 'value'): Codec<T> {
    const context = { topic: `${this.applicationId}-${name}`, isKey: part === 'key' }
    return codecOf(serde, context, this.task.runner)
  }

  /**
   * Reports a record that an operator drops. No operator may drop one within its grace period.
   * @param closeTime The time of the operator, minus that period.
   */
  countLate(timestamp: number, closeTime: number, count = 1): void {
    assert(
      timestamp < closeTime,
      () => `A record that is late for ${this.name} must precede ${closeTime}, got ${timestamp}`,
    )
    this.task.lateRecords.add(this.name, timestamp, undefined, count)
  }

  /** Reports a record that an operator cannot use. The report is void if the step fails. */
  countDropped(reason: DroppedRecord['reason']): void {
    const { runner, options } = this.task
    const { position, timestamp } = this.currentStep()
    runner.count('droppedRecords')
    if (position === undefined || options.onDroppedRecord === undefined) return
    const run = () => options.onDroppedRecord?.({ ...position, operator: this.name, reason })
    runner.defer([{ position: undefined, timestamp, run }])
  }

  #isGlobal(store: string): boolean {
    return !this.task.options.subtopology.stores.some(({ name }) => name === store)
  }
}
