/** Decides which tasks merge their input by event time (docs/internals/WATERMARKS.md). */
import {
  closure,
  isMixed,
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
  /** The nodes whose progress is the node's. */
  readonly parents: readonly string[]
  /** False if the timestamps here are unrelated to the time of `topics`. */
  readonly hasWatermark: boolean
  /** Whether no record that is still to come is before the slowest of `topics`, merged or not. */
  readonly followsInputs: boolean
  /** How far operators upstream, in any task, can delay a record. */
  readonly delayMs: number
  /** Whether a cache here would make the result downstream depend on when commits happen. */
  readonly emitsEagerly: boolean
}

/** A sink of a repartition topic. Each of its tasks is a channel in every partition. */
export interface TopicWriter {
  readonly sink: string
  /** The source topics that feed the sink. */
  readonly topics: readonly string[]
  /** Whether the sink has a watermark, and so has each one before it. */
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

/** The updates of a key that has moved to another partition must not overtake its earlier ones. */
const isRegrouped = (node: TopologyNode) => node.kind === 'source' && !!node.regroupedFrom

const needsOrder = (node: TopologyNode) =>
  isRegrouped(node) ||
  seesEveryUpdate(node) ||
  (timingOf(node).order === 'state' && storesOf(node).length > 0)

/** The nodes of all sub-topologies, linked through the repartition topics. */
class Dataflow {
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

  topicsBefore(nodes: Nodes): string[] {
    return [...new Set([...closure(nodes, this.parentsOf)].flatMap(topicsOf))]
  }

  /** The sources of input topics that feed a node, in any task. */
  sourcesOf(node: TopologyNode): SourceNode[] {
    const sources = [...closure([node], this.inputsOf)].filter((it) => it.kind === 'source')
    return sources.filter((source) => this.inputsOf(source).length === 0)
  }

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
 * Lets each topic of a sub-topology wait for the others, unless their progress depends on its own,
 * as the responses of a foreign-key join depend on its left table. That rules out deadlock.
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
  return waits
}

/** Like `waitsOf`, but a stream waits for a detached table by the rules of its joins. */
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
    const sortedTopics = [...closure(writers, flow.inputsOf)]
      .filter((node) => timingOf(node).onlySorts)
      .flatMap((sorter) => flow.sourcesOf(sorter).flatMap(topicsOf))
    for (const stream of flow.topicsBefore([join])) {
      const awaited = flow
        .topicsBefore(nodes)
        .filter((topic) => waits.get(stream)?.includes(topic))
        .map((topic) => ({ topic, graceMs: timing.graceMs, delayMs, sortedTopics }))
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
  // The records of one key come from several partitions, and must not overtake each other.
  const gathersMixed = (nodes: Nodes) => feedersOf(nodes).flat().some(isMixed)
  const ordered = closure(
    subtopologies.filter((nodes) => nodes.some(needsOrder) || gathersMixed(nodes)),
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
