import { checkInteger, TopologyError } from '../errors.ts'
import type { StoreDefinition } from '../state/store-definition.ts'
import { describeAsMermaid, describeAsText } from './describe.ts'
import {
  checkName,
  closure,
  type Graph,
  hasPartitioner,
  type ProcessorTiming,
  type SinkOptions,
  type SourceOptions,
  type TopologyNode,
  topicsBefore,
  topicsOf,
} from './graph.ts'
import { planOf, type TopologyPlan } from './plan.ts'
import type { ProcessorSupplier } from './processor-api.ts'
import { delayBefore } from './time-plan.ts'

/** The options of `Topology.addProcessor`. */
export interface ProcessorOptions {
  /** The names of the nodes whose output the processor receives; at least one. */
  readonly parents: readonly string[]
  /** Definitions, or the names of stores that the topology already has. */
  readonly stores?: readonly (StoreDefinition | string)[]
  /**
   * Promises that the processor forwards records at once, with the timestamps that it received, so
   * that watermarks pass it. Otherwise, only its output advances time downstream. Default: false.
   */
  readonly keepsTimestamps?: boolean | undefined
  /**
   * Describes an operator of the DSL.
   *
   * @internal
   */
  readonly timing?: ProcessorTiming
}

/**
 * A graph of sources, processors and sinks. The methods that change it return the topology itself,
 * and throw `TopologyError` on invalid input.
 *
 * @example
 * ```ts
 * import { serdes } from '@naru/client'
 * import { type ProcessorSupplier, Topology } from '@naru/streams'
 *
 * const text = { keySerde: serdes.string, valueSerde: serdes.string }
 * const trim: ProcessorSupplier<string, string> = (context) => ({
 *   process: (record) => context.forward({ ...record, value: record.value.trim() }),
 * })
 * const topology = new Topology()
 *   .addSource('lines', { topics: ['lines'], ...text })
 *   .addProcessor('trim', trim, { parents: ['lines'] })
 *   .addSink('trimmed', { topic: 'trimmed', parents: ['trim'], ...text })
 * ```
 */
export class Topology {
  readonly #graph: Graph = {
    nodes: new Map(),
    stores: new Map(),
    globalTopics: new Map(),
    repartitionTopics: new Map(),
    copartitionGroups: [],
    tableStores: new Set(),
    responseTopics: new Set(),
  }

  /** Adds a node that reads `options.topics`. Every node needs a unique name. */
  addSource<K, V>(name: string, options: SourceOptions<K, V>): this {
    if (options.topics.length === 0) throw new TopologyError(`Source ${name} must have a topic`)
    checkInteger('delayMs', options.delayMs ?? 0, 0)
    for (const topic of options.topics) checkName('A topic name', topic)
    return this.#add({ ...(options as SourceOptions), kind: 'source', name, parents: [] })
  }

  /**
   * Adds a node that receives the output of its `parents`, which must already exist and cannot be
   * sinks. `supplier` is called once per task.
   */
  addProcessor<K, V, KOut, VOut>(
    name: string,
    supplier: ProcessorSupplier<K, V, KOut, VOut>,
    options: ProcessorOptions,
  ): this {
    const { parents, stores = [], keepsTimestamps = false } = options
    const { timing = { keepsTimestamps, order: 'state' } } = options
    this.#add({ kind: 'processor', name, parents, supplier, stores: [], timing })
    for (const store of stores) this.connectStore(name, store)
    return this
  }

  /** Adds a node that writes the output of its parents to a topic. Nulls bypass the serdes. */
  addSink<K, V>(name: string, options: SinkOptions<K, V>): this {
    if (typeof options.topic === 'string') checkName('A topic name', options.topic)
    return this.#add({ ...(options as SinkOptions), kind: 'sink', name })
  }

  /** Gives a processor access to a store. Processors that share a store run in the same task. */
  connectStore(processor: string, store: StoreDefinition | string): this {
    const node = this.#node(processor)
    if (node.kind !== 'processor') throw new TopologyError(`${processor} is not a processor`)
    const name = typeof store === 'string' ? store : this.#addStore(store)
    if (!this.#graph.stores.has(name)) throw new TopologyError(`Unknown store ${name}`)
    this.#graph.nodes.set(processor, { ...node, stores: [...new Set([...node.stores, name])] })
    return this
  }

  /** Adds a copy of all partitions of `topic`, which every processor can read. */
  addGlobalStore(store: StoreDefinition<unknown, unknown, 'keyValue'>, topic: string): this {
    this.#graph.globalTopics.set(this.#addStore(store), checkName('A topic name', topic))
    return this
  }

  /** @internal */
  markResponses(source: string): void {
    for (const topic of this.#topicsBefore([source])) this.#graph.responseTopics.add(topic)
  }

  /** Declares `topic` as internal: the application creates it, prefixed with its ID. */
  addRepartitionTopic(topic: string, partitions?: number): this {
    if (partitions !== undefined) checkInteger('partitions', partitions, 1)
    this.#graph.repartitionTopics.set(topic, partitions)
    return this
  }

  /**
   * Requires equal partition counts of all topics that feed these nodes. Equal keys meet only if
   * those topics also have one partitioner, which is not checked for input topics.
   */
  copartition(nodes: readonly string[]): this {
    const topics = this.#topicsBefore(nodes)
    if (topics.size > 1) this.#graph.copartitionGroups.push([...topics])
    return this
  }

  /** @internal */
  markTableStore(store: string): void {
    this.#graph.tableStores.add(store)
  }

  /**
   * Whether an input topic feeds `node` within its task, and not through a repartition topic.
   *
   * @internal
   */
  readsInput(node: string): boolean {
    return !this.#topicsBefore([node]).isSubsetOf(this.#graph.repartitionTopics)
  }

  /**
   * Whether a topic feeds both nodes within their task.
   *
   * @internal
   */
  sharesTopic(node: string, other: string): boolean {
    return !this.#topicsBefore([node]).isDisjointFrom(this.#topicsBefore([other]))
  }

  /**
   * Whether a topic that feeds `node` also reaches `other`, through a repartition topic.
   *
   * @internal
   */
  feeds(node: string, other: string): boolean {
    const { nodes, repartitionTopics } = this.#graph
    const feedersOf = (topic: string) => {
      const sinks = nodes.values().filter((sink) => sink.kind === 'sink' && sink.topic === topic)
      const names = repartitionTopics.has(topic) ? sinks.map(({ name }) => name) : []
      return [...this.#topicsBefore([...names])]
    }
    const feeders = closure([...this.#topicsBefore([other])].flatMap(feedersOf), feedersOf)
    return !feeders.isDisjointFrom(this.#topicsBefore([node]))
  }

  /**
   * `node` and all whose records reach it, also through repartition topics.
   *
   * @internal
   */
  upstreamOf(node: string): TopologyNode[] {
    const { nodes, repartitionTopics } = this.#graph
    const upstream = closure([this.#node(node)], (current) => [
      ...current.parents.map((name) => this.#node(name)),
      ...topicsOf(current)
        .filter((topic) => repartitionTopics.has(topic))
        .flatMap((topic) =>
          [...nodes.values()].filter((it) => it.kind === 'sink' && it.topic === topic),
        ),
    ])
    return [...upstream]
  }

  /**
   * Whether `node` reads a repartition topic that has a custom partitioner.
   *
   * @internal
   */
  isCustomRepartitioned(node: string): boolean {
    const topics = this.#topicsBefore([node]).intersection(this.#graph.repartitionTopics)
    return topics.values().some((topic) => hasPartitioner(this.#graph, topic))
  }

  /**
   * How much event time outer joins, final windows and suppressions can hold back a record of
   * `topic`, in milliseconds. An application that reads the topic declares this as its `delayMs`.
   */
  outputDelayMs(topic: string): number {
    const { nodes, repartitionTopics } = this.#graph
    return delayBefore(topic, [...nodes.values()], new Set(repartitionTopics.keys()))
  }

  /** Describes the nodes and their connections, as text or as a Mermaid diagram. */
  describe(format: 'text' | 'mermaid' = 'text'): string {
    return format === 'text' ? describeAsText(this.#graph) : describeAsMermaid(this.#graph)
  }

  /**
   * Splits the graph into sub-topologies and names its internal topics.
   *
   * @internal
   */
  plan(applicationId: string, { watermarks = false } = {}): TopologyPlan {
    return planOf(this.#graph, applicationId, watermarks)
  }

  #add(node: TopologyNode): this {
    const { name, kind, parents } = node
    if (this.#graph.nodes.has(checkName('A node name', name))) {
      throw new TopologyError(`The topology already has a node named ${name}`)
    }
    if (kind !== 'source' && parents.length === 0)
      throw new TopologyError(`Node ${name} must have a parent`)
    const sink = parents.find((parent) => this.#node(parent).kind === 'sink')
    if (sink !== undefined) throw new TopologyError(`Sink ${sink} cannot be the parent of ${name}`)
    this.#graph.nodes.set(name, node)
    return this
  }

  #topicsBefore(nodes: readonly string[]): Set<string> {
    return topicsBefore(
      this.#graph,
      nodes.map((name) => this.#node(name).name),
    )
  }

  #addStore(store: StoreDefinition): string {
    const name = checkName('A store name', store.name)
    if ((this.#graph.stores.get(name) ?? store) !== store) {
      throw new TopologyError(`The topology already has a store named ${name}`)
    }
    this.#graph.stores.set(name, store)
    return name
  }

  #node(name: string): TopologyNode {
    const node = this.#graph.nodes.get(name)
    if (node === undefined) throw new TopologyError(`Unknown node ${name}`)
    return node
  }
}
