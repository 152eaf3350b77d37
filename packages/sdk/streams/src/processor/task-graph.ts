import type { SinkNode, TopologyNode } from '../topology/graph.ts'
import type { PlannedOutput } from '../topology/output-plan.ts'
import type { Processor } from '../topology/processor-api.ts'
import { valueUseOf } from '../topology/value-use.ts'
import { TimeGate } from './future-limit.ts'
import type { Input } from './input.ts'
import { InputMerge } from './input-merge.ts'
import { NodeContext, type Receiver } from './node-context.ts'
import { NodeTime } from './node-time.ts'
import { OutputProgress } from './output-progress.ts'
import type { ProgressWriter } from './progress.ts'
import { sinkOf } from './sink.ts'
import { checkSynchronous } from './step-runner.ts'
import type { TaskScope } from './task-scope.ts'
import { Watermark } from './watermarks.ts'

/**
 * The nodes of a sub-topology, instantiated for one task. Connects each node to its children and to
 * the input partitions that determine its event time (node-time.ts). A sink of a repartition topic
 * may also get a writer that passes this time on to downstream tasks (progress.ts). Any other sink
 * publishes it for downstream applications (output-progress.ts).
 */
export class TaskGraph {
  readonly merge: InputMerge
  readonly processors: Processor[] = []
  readonly progressWriters: ProgressWriter[] = []
  readonly outputs: readonly OutputProgress[]
  /**
   * Whether a detached table is computed by an operator that depends on event time, such as a
   * window.
   */
  readonly hasTimedTable: boolean
  readonly #scope: TaskScope
  readonly #contexts: ReadonlyMap<string, NodeContext>

  constructor(scope: TaskScope) {
    const { options, watermarks } = scope
    const { nodes } = options.subtopology
    this.#scope = scope
    this.#contexts = new Map(nodes.map((node) => [node.name, new NodeContext(node, scope)]))
    const sources = nodes.flatMap((node) => {
      const context = this.#context(node.name)
      const forward: Receiver = (record) => context.emit(record)
      return node.kind === 'source' ? { node, valueUse: valueUseOf(node, nodes), forward } : []
    })
    this.merge = new InputMerge(scope, sources)
    this.outputs = options.subtopology.outputs.map((plan) => this.#outputOf(plan))
    for (const node of nodes) this.#instantiate(node)
    this.hasTimedTable = nodes.some(
      (node) =>
        node.kind === 'processor' && node.timing.order === 'events' && this.#isDetached(node),
    )
    for (const { topic } of this.merge.inputs) {
      watermarks.checkChannels(topic, this.merge.layout.countOf(topic))
    }
  }

  get outputFields(): string {
    return this.outputs.map(({ field }) => field).join('')
  }

  #outputOf(plan: PlannedOutput): OutputProgress {
    const inputs = this.merge.inputs.filter(({ topic }) => plan.sourceTopics.includes(topic))
    // In a task that does not merge, nodes have no time, and no operator holds records back.
    const timesOf = (sink: string) => {
      const node = this.#context(sink).time
      return node?.inputs.length ? node.time : inputs.map(({ time }) => time)
    }
    return new OutputProgress(plan, this.#scope, inputs, () =>
      Math.min(...plan.sinks.flatMap(timesOf)),
    )
  }

  #instantiate(node: TopologyNode): void {
    const context = this.#context(node.name)
    const timing = this.#scope.options.subtopology.time?.nodes.get(node.name)
    const inputs = this.merge.inputs.filter(({ topic }) => timing?.topics.includes(topic))
    if (timing?.hasWatermark) {
      const parents = timing.parents.map((name) => this.#context(name).time as NodeTime)
      context.time = new NodeTime(inputs, parents, timing.delayMs)
    }
    if (node.kind === 'source') return
    let receive: Receiver
    if (node.kind === 'sink') {
      const output = this.outputs.find(({ plan }) => plan.sinks.includes(node.name))
      receive = sinkOf(node, this.#scope, this.#progressWriterOf(node, inputs), output)
    } else {
      const processor = node.supplier(context)
      this.processors.push(processor)
      receive = (record) => checkSynchronous(processor.process(record))
    }
    for (const parent of node.parents) this.#context(parent).addChild(node.name, receive)
  }

  #progressWriterOf({ name, topic }: SinkNode, inputs: readonly Input[]) {
    if (typeof topic !== 'string') return undefined
    const { options, runner, pendingWork, futureLimit } = this.#scope
    const { time } = this.#context(name)
    const highest = new Watermark(runner)
    const gate = new TimeGate(futureLimit)
    const followsInputs = options.subtopology.time?.nodes.get(name)?.followsInputs
    // A sink without a watermark reports the time of its own output. Only at a commit (timestamp
    // -1) may it report that of its inputs, because no earlier record is then on its way to it.
    const timeOf = (timestamp: number) => {
      if (timestamp >= 0) return gate.admit(timestamp)
      const isSettled = followsInputs && pendingWork.size === 0
      return isSettled ? Math.min(...inputs.map((it) => Math.max(it.time, it.mergeTime))) : -1
    }
    const writer = this.merge.layout.writerOf(topic, name, options.partition, {
      time: () => time?.time,
      mergeTime: (timestamp) => time?.mergeTime ?? highest.advance(timeOf(timestamp)),
      position: () =>
        pendingWork.size > 0 ? undefined : inputs.reduce((sum, it) => sum + it.position, 0n),
    })
    if (writer !== undefined) this.progressWriters.push(writer)
    return writer
  }

  #isDetached({ name }: TopologyNode): boolean {
    const { time } = this.#scope.options.subtopology
    return time?.nodes.get(name)?.topics.some((topic) => time.detachedTopics.has(topic)) === true
  }

  #context(name: string): NodeContext {
    return this.#contexts.get(name) as NodeContext
  }
}
