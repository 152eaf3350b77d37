import type { SinkNode, TopologyNode } from '../topology/graph.ts'
import type { Processor } from '../topology/processor-api.ts'
import { AwaitedResults } from './awaited-results.ts'
import { TimeGate } from './future-limit.ts'
import type { Input } from './input.ts'
import { InputMerge } from './input-merge.ts'
import { NodeContext } from './node-context.ts'
import { NodeTime } from './node-time.ts'
import { Prefilter, type Receiver } from './prefilter.ts'
import type { ProgressWriter } from './progress.ts'
import { sinkOf } from './sink.ts'
import { checkSynchronous } from './step-runner.ts'
import type { TaskScope } from './task-scope.ts'
import { Watermark } from './watermarks.ts'

/** The nodes of a sub-topology, instantiated for one task and connected to its inputs. */
export class TaskGraph {
  readonly merge: InputMerge
  readonly processors: Processor[] = []
  readonly progressWriters: ProgressWriter[] = []
  /** Whether some records go around an operator that holds time, and then meet its results. */
  readonly hasBypass: boolean
  /** Whether time releases the updates of a table that runs ahead of the streams. */
  readonly hasTimedTable: boolean
  readonly #scope: TaskScope
  readonly #prefilter: Prefilter
  readonly #awaited: AwaitedResults | undefined
  readonly #contexts: ReadonlyMap<string, NodeContext>

  constructor(scope: TaskScope) {
    const { options, runner, watermarks } = scope
    const { nodes } = options.subtopology
    this.#scope = scope
    this.#contexts = new Map(nodes.map((node) => [node.name, new NodeContext(node, scope)]))
    const sources = nodes.flatMap((node) => {
      const context = this.#context(node.name)
      const forward: Receiver = (record) => context.emit(record)
      return node.kind === 'source' ? { node, forward } : []
    })
    this.#prefilter = new Prefilter(options.subtopology.time ? nodes : [], runner)
    this.#awaited = AwaitedResults.of(scope)
    this.merge = new InputMerge(scope, sources, this.#prefilter, this.#awaited)
    for (const node of nodes) this.#instantiate(node)
    this.hasBypass = this.#contexts.values().some(({ time }) => time?.bypassesHold)
    this.hasTimedTable = nodes.some(
      (node) =>
        node.kind === 'processor' && node.timing.order === 'events' && this.#isDetached(node),
    )
    this.merge.advancesIdleInputs = this.hasBypass
    for (const { topic } of this.merge.inputs) {
      watermarks.checkChannels(topic, this.merge.layout.countOf(topic))
    }
  }

  /** The lowest time of the sinks whose results await the wall clock or writers. -1 in a job. */
  get heldTime(): number {
    if (this.#scope.pendingWork.size > 0) return -1
    const { writerHold } = this.merge
    return Math.min(
      writerHold?.isHolding ? writerHold.limit() : Infinity,
      ...this.#sinkTimes.filter((node) => this.#awaited?.hasAny(node)).map(({ time }) => time),
    )
  }

  /** The lowest time of the sinks that have yet to get the result of an early record. */
  get clockLimit(): number {
    const sinks = this.#sinkTimes.filter((node) => this.#awaited?.hasEarly(node))
    return Math.min(...sinks.map(({ time }) => time))
  }

  #instantiate(node: TopologyNode): void {
    const context = this.#context(node.name)
    const timing = this.#scope.options.subtopology.time?.nodes.get(node.name)
    const inputs = this.merge.inputs.filter(({ topic }) => timing?.topics.includes(topic))
    if (timing?.hasWatermark) {
      const parents = timing.parents.map((name) => this.#context(name).time as NodeTime)
      context.time = new NodeTime(inputs, parents, timing)
    }
    const { writerHold } = this.merge
    if (node.kind === 'source' && writerHold && !this.#isDetached(node))
      context.time?.holdForJobs(writerHold.limit)
    if (node.kind === 'source') return
    let receive: Receiver
    if (node.kind === 'sink') {
      receive = sinkOf(node, this.#scope, this.#progressWriterOf(node, inputs))
    } else {
      const processor = node.supplier(context)
      this.processors.push(processor)
      receive = (record) => checkSynchronous(processor.process(record))
    }
    for (const parent of node.parents)
      this.#context(parent).addChild(node.name, this.#prefilter.connect(parent, node.name, receive))
  }

  #progressWriterOf({ name, topic }: SinkNode, inputs: readonly Input[]) {
    if (typeof topic !== 'string') return undefined
    const { options, runner, pendingWork, futureLimit } = this.#scope
    const { time } = this.#context(name)
    const highest = new Watermark(runner)
    const gate = new TimeGate(futureLimit)
    const followsInputs = options.subtopology.time?.nodes.get(name)?.followsInputs
    // Only a commit, which has no record, finds no earlier one still on its way to the sink.
    const timeOf = (timestamp: number) => {
      if (timestamp >= 0) return gate.admit(timestamp)
      const isSettled = followsInputs && pendingWork.size === 0
      return isSettled ? Math.min(...inputs.map(({ time }) => time)) : -1
    }
    const writer = this.merge.layout.writerOf(topic, name, options.partition, {
      time: (timestamp) => time?.time ?? highest.advance(timeOf(timestamp)),
      removedTime: () => Math.max(-1, ...inputs.map(({ removedTime }) => removedTime)),
      position: () =>
        pendingWork.size > 0 || this.#awaited?.hasAny(time)
          ? undefined
          : inputs.reduce(
              (sum, it) => sum + (this.merge.writerHold?.positionOf(it) ?? it.position),
              0n,
            ),
    })
    if (writer !== undefined) this.progressWriters.push(writer)
    return writer
  }

  #isDetached({ name }: TopologyNode): boolean {
    const { time } = this.#scope.options.subtopology
    return time?.nodes.get(name)?.topics.some((topic) => time.detachedTopics.has(topic)) === true
  }

  get #sinkTimes(): NodeTime[] {
    const sinks = this.#scope.options.subtopology.nodes.filter(({ kind }) => kind === 'sink')
    return sinks.flatMap(({ name }) => this.#context(name).time ?? [])
  }

  #context(name: string): NodeContext {
    return this.#contexts.get(name) as NodeContext
  }
}
