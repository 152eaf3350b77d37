/**
 * Decides, when a topology is built, which tasks merge their input by event time, and which of
 * their topics wait for each other.
 *
 * A topology is cut into *sub-topologies*, which run as separate tasks and are connected by
 * internal repartition topics. A sub-topology needs a plan if the result of one of its operators
 * depends on the order of records, as that of a window or a join does, or if it feeds such a
 * sub-topology. Ideally each of its topics would wait for the earlier records of all the others.
 * But a topic may receive its records only because another one is processed, and waiting for it
 * would then deadlock.
 *
 * Invariant: the topics that feed a repartition topic never wait for it, directly or indirectly.
 *
 * For example, a foreign-key join reads `orders` and sends a request to the task that has the
 * customer. The response returns through a repartition topic. The responses may wait for `orders`.
 * But if an order at time 100 waited for the responses to reach 100, the request that advances them
 * would never be sent, so the plan omits that wait. A node that both topics feed then has no
 * watermark, and so no promise that no earlier record is still to come.
 *
 * See docs/internals/WATERMARKS.md.
 */
import { assert } from '@naru/base'
import {
  closure,
  type ProcessorTiming,
  type SourceNode,
  storesOf,
  type TopologyNode,
  topicsOf,
} from './graph.ts'
import { type AwaitedTable, type DetachedTable, detachedTablesOf } from './lookup-plan.ts'
import { planSources, type SourceTiming } from './source-plan.ts'

/** What the time of a task's inputs says about the records that reach a node. */
export interface NodeTiming {
  /** The source topics that feed the node. */
  readonly topics: readonly string[]
  /** The nodes from which this node takes its event time. */
  readonly parents: readonly string[]
  /** False if `topics` do not all wait for each other, or a node upstream changes timestamps. */
  readonly hasWatermark: boolean
  /**
   * Whether no node upstream in the task delays records or changes their timestamps. The time of
   * the slowest of `topics` is then valid here, even if the topics do not wait for each other.
   */
  readonly followsInputs: boolean
  /** How far operators upstream, in any task, can delay a record. */
  readonly delayMs: number
  /**
   * Whether the node must forward every update at once. A cache forwards only the last update
   * before each commit, which would make the result downstream depend on when commits happen.
   */
  readonly emitsEagerly: boolean
}

/** A sink node that writes a repartition topic. Readers track the time of each of its tasks. */
export interface TopicWriter {
  readonly sink: string
  /** The source topics that feed the sink. */
  readonly topics: readonly string[]
  /** Whether this sink and all sinks upstream of it have a watermark. */
  readonly hasWatermark: boolean
}

export interface TimePlan {
  readonly nodes: ReadonlyMap<string, NodeTiming>
  /** For each source topic, the others whose earlier records go first. */
  readonly waitsFor: ReadonlyMap<string, readonly string[]>
  /** The topics that fill a table that a stream looks up. */
  readonly tableTopics: ReadonlySet<string>
  /** The table topics that run ahead of the streams, and do not advance the stream time. */
  readonly detachedTopics: ReadonlySet<string>
  /** For each topic of a stream, the detached topics that its records wait for. */
  readonly awaitedTables: ReadonlyMap<string, readonly AwaitedTable[]>
  /** The writers of each repartition topic that carries watermarks. */
  readonly writers: ReadonlyMap<string, readonly TopicWriter[]>
  /** By input topic. */
  readonly sources: ReadonlyMap<string, SourceTiming>
}

type Nodes = readonly TopologyNode[]

const timingOf = (node: TopologyNode): Partial<ProcessorTiming> =>
  node.kind === 'processor' ? node.timing : {}

const seesEveryUpdate = (node: TopologyNode) =>
  node.kind === 'sink'
    ? node.isOrdered === true
    : timingOf(node).order === 'events' || timingOf(node).order === 'lookup'

const ownDelayOf = (node: TopologyNode) =>
  (node.kind === 'source' ? node.delayMs : timingOf(node).delayMs) ?? 0

const needsOrder = (node: TopologyNode) =>
  seesEveryUpdate(node) || (timingOf(node).order === 'state' && storesOf(node).length > 0)

/** The nodes of all sub-topologies, linked through the repartition topics. */
export class Dataflow {
  readonly nodes: Nodes
  readonly #byName: ReadonlyMap<string, TopologyNode>
  readonly #sinks: ReadonlyMap<unknown, Nodes>
  readonly #delays = new Map<TopologyNode, number>()

  constructor(nodes: Nodes, repartitionTopics: ReadonlySet<string>) {
    const topicOf = (node: TopologyNode) => (node.kind === 'sink' ? node.topic : undefined)
    this.nodes = nodes
    this.#byName = new Map(nodes.map((node) => [node.name, node]))
    this.#sinks = Map.groupBy(
      nodes.filter((node) => repartitionTopics.has(topicOf(node) as string)),
      topicOf,
    )
  }

  get isCyclic(): boolean {
    return [...this.#sinks.values()]
      .flat()
      .some((sink) => closure(this.inputsOf(sink), this.inputsOf).has(sink))
  }

  sinksOf(topic: string): Nodes {
    return this.#sinks.get(topic) ?? []
  }

  readonly parentsOf = (node: TopologyNode): Nodes =>
    (timingOf(node).parents ?? node.parents).map((name) => this.#byName.get(name) as TopologyNode)

  /** Like `parentsOf`, but continues from a source to the sinks that write its topics. */
  readonly inputsOf = (node: TopologyNode): Nodes => [
    ...this.parentsOf(node),
    ...topicsOf(node).flatMap((topic) => this.sinksOf(topic)),
  ]

  /** The topics that feed the nodes within their own task. */
  topicsBefore(nodes: Nodes): string[] {
    return [...new Set([...closure(nodes, this.parentsOf)].flatMap(topicsOf))]
  }

  /** The sources of input topics that feed a node, in any task. */
  sourcesOf(node: TopologyNode): SourceNode[] {
    const sources = [...closure([node], this.inputsOf)].filter((it) => it.kind === 'source')
    return sources.filter((source) => this.inputsOf(source).length === 0)
  }

  /** The largest sum of delays on any path to the node, across tasks. */
  delayOf(node: TopologyNode): number {
    let delayMs = this.#delays.get(node)
    if (delayMs !== undefined) return delayMs
    const delays = this.inputsOf(node).map((it) => this.delayOf(it) + ownDelayOf(it))
    delayMs = Math.min(Math.max(0, ...delays), Number.MAX_SAFE_INTEGER)
    this.#delays.set(node, delayMs)
    return delayMs
  }

  /** Whether the records that leave the node may have other timestamps than those that entered. */
  retimes(node: TopologyNode): boolean {
    if (node.kind !== 'source') return timingOf(node).keepsTimestamps === false
    return node.timestampExtractor !== undefined && this.inputsOf(node).length > 0
  }
}

/** The longest delay of a record of `topic`, whether or not its writer follows event time. */
export function delayBefore(
  topic: string,
  nodes: Nodes,
  repartitionTopics: ReadonlySet<string>,
): number {
  const flow = new Dataflow(nodes, repartitionTopics)
  if (flow.isCyclic) return 0
  const sinks = nodes.filter((node) => node.kind === 'sink' && node.topic === topic)
  return Math.max(0, ...sinks.map((sink) => flow.delayOf(sink)))
}

function tableTopicsOf(flow: Dataflow): Set<string> {
  const lookups = flow.nodes.filter((node) => timingOf(node).order === 'lookup')
  const tables = new Set(lookups.flatMap(storesOf))
  const writers = flow.nodes.filter(
    (node) => !lookups.includes(node) && storesOf(node).some((store) => tables.has(store)),
  )
  return new Set(flow.topicsBefore(writers)).difference(new Set(flow.topicsBefore(lookups)))
}

/**
 * Returns the topics that each topic waits for. Each group has the topics of one sub-topology.
 * Waits are added in order, and one that would break the invariant is left out. Two topics may wait
 * for each other, because the earlier of their records can always go first.
 */
function waitsOf(
  flow: Dataflow,
  groups: readonly string[][],
  mayWait: (topic: string, other: string) => boolean,
): Map<string, string[]> {
  const waits = new Map(groups.flat().map((topic) => [topic, [] as string[]]))
  const feedersOf = (topic: string) => flow.topicsBefore(flow.sinksOf(topic))
  const dependenciesOf = (topic: string) => [...feedersOf(topic), ...(waits.get(topic) ?? [])]
  for (const topics of groups) {
    for (const topic of topics) {
      for (const other of topics.filter(
        (candidate) => candidate !== topic && mayWait(topic, candidate),
      )) {
        const feeders = [...closure([other], dependenciesOf)].flatMap(feedersOf)
        if (!closure(feeders, dependenciesOf).has(topic)) waits.get(topic)?.push(other)
      }
    }
  }
  for (const topic of waits.keys()) {
    const awaited = closure(feedersOf(topic), dependenciesOf)
    assert(!awaited.has(topic), `The topics that feed ${topic} must not wait for it`)
  }
  return waits
}

/**
 * The input topics of the `sorters` that are before or after `topic`. A table that a sorted stream
 * joins is left out: its updates are not sorted, and the stream need never reach their time.
 */
function sortedTopicsOf(flow: Dataflow, sorters: Nodes, topic: string): string[] {
  const upstream = closure(flow.sinksOf(topic), flow.inputsOf)
  return sorters
    .filter((sorter) => upstream.has(sorter) || flow.topicsBefore([sorter]).includes(topic))
    .flatMap((sorter) => {
      const sources = flow.sourcesOf(sorter)
      const streams = sources.filter(({ hasPriority }) => !hasPriority)
      return (streams.length > 0 ? streams : sources).flatMap(topicsOf)
    })
}

/**
 * Like `waitsOf`, but with detached tables. Such a table waits only for the topics that it is
 * computed from. A stream waits for it through a `TableGate` (`awaitedTables`), instead of through
 * the merge (`waitsFor`).
 */
function lookupWaitsOf(
  flow: Dataflow,
  groups: readonly string[][],
  tables: readonly DetachedTable[],
) {
  const peers = new Map(
    tables.flatMap(({ nodes }) => {
      const topics = nodes.flatMap(topicsOf)
      return topics.map((topic) => [topic, topics] as const)
    }),
  )
  const waits = waitsOf(flow, groups, (topic, other) => peers.get(topic)?.includes(other) ?? true)
  const awaitedTables = new Map<string, AwaitedTable[]>()
  for (const { join, timing, nodes } of tables) {
    const writers = nodes.filter(({ name }) => timing.versionedBy.includes(name))
    const delayMs = Math.max(0, ...writers.map((writer) => flow.delayOf(writer)))
    const sorters = [...closure(writers, flow.inputsOf)].filter((node) => timingOf(node).onlySorts)
    for (const stream of flow.topicsBefore([join])) {
      const awaited = flow
        .topicsBefore(nodes)
        .filter((topic) => waits.get(stream)?.includes(topic))
        .map((topic) => ({
          topic,
          graceMs: timing.graceMs,
          delayMs,
          sortedTopics: sortedTopicsOf(flow, sorters, topic),
        }))
      awaitedTables.set(stream, [...(awaitedTables.get(stream) ?? []), ...awaited])
    }
  }
  const waitsFor = new Map(
    waits
      .entries()
      .map(([topic, others]) => [topic, others.filter((it) => peers.has(topic) || !peers.has(it))]),
  )
  return { waitsFor, awaitedTables, detachedTopics: new Set(peers.keys()) }
}

/** Returns a plan for each sub-topology that has an order-sensitive operator, or that feeds one. */
export function planTime(
  subtopologies: readonly Nodes[],
  repartitionTopics: ReadonlySet<string>,
): (TimePlan | undefined)[] {
  const flow = new Dataflow(subtopologies.flat(), repartitionTopics)
  if (flow.isCyclic) return []
  const feedersOf = (nodes: Nodes) => {
    const sinks = nodes.flatMap(topicsOf).flatMap((topic) => flow.sinksOf(topic))
    return subtopologies.filter((other) => other.some((node) => sinks.includes(node)))
  }
  const ordered = closure(
    subtopologies.filter((nodes) => nodes.some(needsOrder)),
    feedersOf,
  )
  const tableTopics = tableTopicsOf(flow)
  // Streams choose first, because it matters more that a stream waits for a table than the reverse.
  const groups = [...ordered].map((nodes) =>
    flow.topicsBefore(nodes).sort((a, b) => +tableTopics.has(a) - +tableTopics.has(b)),
  )
  const waits = lookupWaitsOf(flow, groups, subtopologies.flatMap(detachedTablesOf))
  const { waitsFor } = waits
  const carriers = groups.flat().filter((topic) => flow.sinksOf(topic).length > 0)
  const eager = closure(
    [
      ...flow.nodes.filter(seesEveryUpdate),
      ...carriers.flatMap((topic) => flow.sinksOf(topic)),
    ].flatMap(flow.parentsOf),
    flow.parentsOf,
  )
  const timingAt = (node: TopologyNode): NodeTiming => {
    const parents = flow.parentsOf(node)
    const topics = flow.topicsBefore([node])
    const isMerged = topics.every((a) =>
      topics.every((b) => a === b || waitsFor.get(a)?.includes(b)),
    )
    const upstream = [...closure(parents, flow.parentsOf)]
    const isRetimed = upstream.some((other) => flow.retimes(other))
    return {
      topics,
      parents: parents.map(({ name }) => name),
      hasWatermark: isMerged && !isRetimed,
      followsInputs: !isRetimed && upstream.every((other) => !timingOf(other).delayMs),
      delayMs: flow.delayOf(node),
      emitsEagerly: eager.has(node),
    }
  }
  const writerOf = (sink: TopologyNode): TopicWriter => {
    const sinks = [...closure([sink], flow.inputsOf)].filter(({ kind }) => kind === 'sink')
    const hasWatermark = sinks.every((each) => timingAt(each).hasWatermark)
    return { sink: sink.name, topics: flow.topicsBefore([sink]), hasWatermark }
  }
  const writers = new Map(carriers.map((topic) => [topic, flow.sinksOf(topic).map(writerOf)]))
  const sourcesByNode = new Map([...ordered].flat().map((node) => [node, flow.sourcesOf(node)]))
  const sources = planSources(sourcesByNode, tableTopics)
  return subtopologies.map((group) => {
    if (!ordered.has(group)) return undefined
    const nodes = new Map(group.map((node) => [node.name, timingAt(node)]))
    return { ...waits, nodes, tableTopics, writers, sources }
  })
}
