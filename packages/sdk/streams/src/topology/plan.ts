/**
 * Turns a declared topology into what an application runs. `planOf` splits the graph into
 * sub-topologies and names their internal topics. `resolvePartitions` then derives the number of
 * tasks and partitions from the topics in the cluster. reroutes.ts explains how a plan gains
 * repartition topics at run time.
 */
import { TopologyError } from '../errors.ts'
import type { PlannedStore, StoreDefinition } from '../state/store-definition.ts'
import {
  checkName,
  connectedGroups,
  type Graph,
  hasPartitioner,
  storesOf,
  subtopologiesOf,
  type TopologyNode,
  topicsOf,
  topicsOfStore,
} from './graph.ts'
import { versionedNodesOf } from './lookup-plan.ts'
import { type OutputPlan, planOutputs } from './output-plan.ts'
import { isGatheredTopic, withReroutes } from './reroutes.ts'
import { planTime, type TimePlan } from './time-plan.ts'

/**
 * Brokers compare record timestamps, which are event times, with the wall clock. Their retention
 * would delete what a backfill or a quiet source still needs, so the application purges instead.
 */
export const noRetention = { 'retention.bytes': '-1', 'retention.ms': '-1' }

/** Records keep their event time, and are purged once consumed rather than by age. */
const repartitionConfig = {
  'cleanup.policy': 'delete',
  'message.timestamp.type': 'CreateTime',
  ...noRetention,
  'segment.bytes': '52428800',
}

/** A connected part of a topology. It runs as one task per input partition. */
export interface Subtopology extends OutputPlan {
  readonly id: number
  readonly applicationId: string
  readonly nodes: readonly TopologyNode[]
  readonly sourceTopics: readonly string[]
  /** The source topics that the application creates. */
  readonly repartitionTopics: readonly string[]
  /** The input topics of the whole application, where repartitioned records come from. */
  readonly originTopics: readonly string[]
  /** The topics that sinks write, except those that are chosen per record. */
  readonly sinkTopics: readonly string[]
  /** Whether any sink of the whole application is ordered. */
  readonly hasOrderedOutput: boolean
  readonly stores: readonly PlannedStore[]
  /** The source topics that the application writes itself, by the murmur2 hash of their keys. */
  readonly hashedTopics: readonly string[]
  /** By changelog, the input topics that reach its store without a repartition topic. */
  readonly directInputs: ReadonlyMap<string, readonly string[]>
  /** The nodes whose output becomes versions in the version store of a join. */
  readonly versionedNodes: ReadonlySet<string>
  /** Undefined if watermarks are disabled, or no operator here or downstream needs them. */
  readonly time: TimePlan | undefined
  /** Whether a record too far in the future fails, so that its time cannot enter the state. */
  readonly rejectsFuture: boolean
}

/** A topology bound to an application ID. All topic names are those in the cluster. */
export interface TopologyPlan {
  readonly subtopologies: readonly Subtopology[]
  /** Each global store copies all partitions of its `topic`, with `StateStore.restore`. */
  readonly globalStores: readonly PlannedStore[]
  /** The source topics that the application does not create, without those of global stores. */
  readonly inputTopics: readonly string[]
  /** The requested partition count of each repartition topic. */
  readonly repartitionTopics: ReadonlyMap<string, number | undefined>
  /** Disjoint sets of topics that must have equal partition counts. */
  readonly copartitionGroups: readonly (readonly string[])[]
  /** This plan with a repartition topic before each of the named sinks. */
  reroute(sinks: ReadonlySet<string>): TopologyPlan
  /** This plan with other names in the cluster for some repartition topics. */
  rename(names: ReadonlyMap<string, string>): TopologyPlan
}

export interface InternalTopic {
  readonly name: string
  readonly partitions: number
  readonly config: Readonly<Record<string, string>>
  /** Whether partitions can be added to it, because that moves no key away from its state. */
  readonly mayGrow?: boolean
}

export interface PartitionLayout {
  /** Indexed by sub-topology ID. */
  readonly taskCounts: readonly number[]
  /** The repartition topics and changelogs. */
  readonly internalTopics: readonly InternalTopic[]
}

function changelogConfigOf({ logging = true, retentionMs }: StoreDefinition) {
  if (logging === false) return undefined
  const config: Record<string, string> = {
    'cleanup.policy': 'compact',
    'message.timestamp.type': 'CreateTime',
    // DeleteRecords requires the policy `delete`.
    ...(retentionMs !== undefined && { 'cleanup.policy': 'compact,delete', ...noRetention }),
  }
  return logging === true ? config : { ...config, ...logging }
}

const distinct = <T>(items: readonly T[]) => [...new Set(items)]

/** Whether the application puts each record of `topic` where the murmur2 hash of its key says. */
function isHashed(graph: Graph, topic: string): boolean {
  // Only a part of a windowed key is hashed.
  const isWindowed = graph.nodes
    .values()
    .some((it) => it.kind === 'source' && it.topics.includes(topic) && 'windowBytes' in it.keySerde)
  return graph.repartitionTopics.has(topic) && !hasPartitioner(graph, topic) && !isWindowed
}

/**
 * The disjoint sets of topics whose equal keys must meet in one task.
 * @throws TopologyError if a set is partitioned in ways that cannot agree.
 */
function copartitionGroupsOf(graph: Graph): string[][] {
  const tables = [...graph.tableStores].map((store) => {
    const topics = topicsOfStore(graph, store)
    const input = topics.find((topic) => !graph.repartitionTopics.has(topic))
    if (input === undefined) return topics
    throw new TopologyError(
      `A processor reads ${input} as its producers have partitioned it, but uses the store ${store}, which is partitioned by key. Call repartition() before that processor`,
    )
  })
  const all = [...graph.copartitionGroups, ...tables.filter(({ length }) => length > 1)]
  const groups = connectedGroups(all, (topics) => topics).map((group) => distinct(group.flat()))
  for (const group of groups) {
    const keyed = group.filter(
      (topic) => graph.repartitionTopics.has(topic) && !graph.responseTopics.has(topic),
    )
    const custom = keyed.find((topic) => hasPartitioner(graph, topic))
    const plain = keyed.find((topic) => !hasPartitioner(graph, topic))
    if (custom === undefined || plain === undefined) continue
    throw new TopologyError(
      `Joined topics must have one partitioner, but ${custom} has a custom one, and ${plain} the default. Pass the same partitioner to repartition() on both sides, or on neither`,
    )
  }
  return groups
}

/** Extends the retention of a store by the time for which its writers' input can be delayed. */
function withRetention(store: StoreDefinition, nodes: readonly TopologyNode[], time?: TimePlan) {
  if (store.retentionMs === undefined || time === undefined) return store
  const extras = nodes.map((node) =>
    node.kind === 'processor' && node.stores.includes(store.name)
      ? (time.nodes.get(node.name)?.delayMs ?? 0) + (node.timing.extraRetentionMs ?? 0)
      : 0,
  )
  const retentionMs = Math.min(store.retentionMs + Math.max(...extras), Number.MAX_SAFE_INTEGER)
  return { ...store, retentionMs }
}

export function planOf(
  graph: Graph,
  applicationId: string,
  watermarks: boolean,
  names: ReadonlyMap<string, string> = new Map(),
): TopologyPlan {
  checkName('applicationId', applicationId)
  const internal = (name: string) => checkName('An internal topic name', `${applicationId}-${name}`)
  const qualify = (topic: string) =>
    graph.repartitionTopics.has(topic) ? (names.get(internal(topic)) ?? internal(topic)) : topic
  const planNode = (node: TopologyNode): TopologyNode => {
    if (node.kind === 'source') return { ...node, topics: node.topics.map(qualify) }
    if (node.kind === 'processor' || typeof node.topic !== 'string') return node
    const isRepartition = graph.repartitionTopics.has(node.topic)
    return { ...node, topic: qualify(node.topic), isRepartition }
  }
  const storeNamed = (name: string) => graph.stores.get(name) as StoreDefinition
  const planStore = (store: StoreDefinition): PlannedStore => {
    const { name } = store
    const topic = graph.globalTopics.get(name)
    if (topic !== undefined) return { ...store, topic, changelogConfig: undefined }
    return {
      ...store,
      topic: internal(`${name}-changelog`),
      changelogConfig: changelogConfigOf(store),
    }
  }
  const repartitionTopics = new Map(
    graph.repartitionTopics.entries().map(([topic, count]) => [qualify(topic), count]),
  )
  const nodeGroups = subtopologiesOf(graph)
  const planned = nodeGroups.map((group) => group.map(planNode))
  const internalNames = new Set(repartitionTopics.keys())
  const times = watermarks ? planTime(planned, internalNames) : undefined
  const outputPlans = planOutputs(planned, internalNames, times)
  const inputTopics = distinct(planned.flat().flatMap(topicsOf)).filter(
    (topic) => !repartitionTopics.has(topic),
  )
  const versionedNodes = versionedNodesOf(planned.flat())
  const subtopologies = nodeGroups.map((group, id) => {
    const [nodes, time] = [planned[id] as TopologyNode[], times?.[id]]
    const sinkTopics = nodes.flatMap((node) =>
      node.kind === 'sink' && typeof node.topic === 'string' ? node.topic : [],
    )
    const stores = nodes.flatMap(storesOf).filter((name) => !graph.globalTopics.has(name))
    const topics = distinct(group.flatMap(topicsOf))
    const isRepartitioned = sinkTopics.some((topic) => repartitionTopics.has(topic))
    const feedsState = stores.length > 0 || (isRepartitioned && graph.stores.size > 0)
    const directInputsOf = (store: string) =>
      topicsOfStore(graph, store).filter((topic) => !graph.repartitionTopics.has(topic))
    return {
      ...(outputPlans[id] as OutputPlan),
      id,
      applicationId,
      nodes,
      sourceTopics: topics.map(qualify),
      repartitionTopics: topics.filter((topic) => graph.repartitionTopics.has(topic)).map(qualify),
      originTopics: inputTopics,
      sinkTopics: distinct(sinkTopics),
      hasOrderedOutput: planned.flat().some((node) => node.kind === 'sink' && !!node.isOrdered),
      stores: distinct(stores).map((name) =>
        planStore(withRetention(storeNamed(name), nodes, time)),
      ),
      versionedNodes,
      time,
      rejectsFuture: time !== undefined || (watermarks && feedsState),
      hashedTopics: topics.filter((topic) => isHashed(graph, topic)).map(qualify),
      directInputs: new Map(
        distinct(stores).map((name) => [internal(`${name}-changelog`), directInputsOf(name)]),
      ),
    }
  })
  return {
    subtopologies,
    globalStores: [...graph.globalTopics.keys()].map(storeNamed).map(planStore),
    inputTopics,
    repartitionTopics,
    copartitionGroups: copartitionGroupsOf(graph).map((group) => group.map(qualify)),
    reroute: (sinks) => planOf(withReroutes(graph, sinks), applicationId, watermarks, names),
    rename: (others) => planOf(graph, applicationId, watermarks, others),
  }
}

/**
 * The output topic of each repartition topic that an ordered sink copies. With equal partition
 * counts, each partition of the output has one writer.
 */
export function orderedOutputsOf(plan: TopologyPlan): Map<string, string> {
  const pairs = plan.subtopologies.flatMap(({ nodes }) =>
    nodes.flatMap((sink) => {
      if (sink.kind !== 'sink' || !sink.isOrdered || typeof sink.topic !== 'string') return []
      const topics = nodes.filter(({ name }) => sink.parents.includes(name)).flatMap(topicsOf)
      return topics.map((topic) => [topic, sink.topic as string] as const)
    }),
  )
  return new Map(pairs.filter(([topic]) => plan.repartitionTopics.has(topic)))
}

/**
 * Derives the task counts and internal topics from the partition counts of the input topics, the
 * ordered outputs, and the repartition topics that exist. Those grow only with an ordered output.
 * @throws TopologyError if an input topic is missing or joined topics are not co-partitioned.
 */
export function resolvePartitions(
  plan: TopologyPlan,
  partitionCounts: ReadonlyMap<string, number>,
): PartitionLayout {
  const missing = plan.inputTopics.filter((topic) => !partitionCounts.has(topic))
  if (missing.length > 0) throw new TopologyError(`Missing input topics: ${missing.join(', ')}`)
  const fixedCount = (topic: string) =>
    (plan.repartitionTopics.has(topic) ? plan.repartitionTopics : partitionCounts).get(topic)
  const outputs = orderedOutputsOf(plan)

  // Foreign-key joins make the graph of sub-topologies cyclic, hence `visited`.
  const countOf = (topic: string, visited = new Set<string>()): number => {
    if (visited.has(topic)) return 1
    visited.add(topic)
    const group = plan.copartitionGroups.find((topics) => topics.includes(topic)) ?? [topic]
    const fixed = group.filter((member) => fixedCount(member) !== undefined)
    const [count, conflicting] = distinct(fixed.map(fixedCount))
    if (conflicting !== undefined) {
      const counts = fixed.map((member) => `${member} has ${fixedCount(member)}`).join(', ')
      throw new TopologyError(
        `Topics must be co-partitioned, but ${counts} partitions. Call repartition() on one side`,
      )
    }
    const existing = [...group, ...group.flatMap((member) => outputs.get(member) ?? [])]
      .map((member) => partitionCounts.get(member))
      .find(Boolean)
    // The tasks that copy to an ordered output have no state, so their topic can grow with that
    // output, each of whose partitions needs a task of its own.
    if (isGatheredTopic(topic) && outputs.has(topic))
      return Math.max(existing ?? 1, partitionCounts.get(outputs.get(topic) as string) ?? 1)
    const upstream = plan.subtopologies
      .filter(({ sinkTopics }) => sinkTopics.some((sink) => group.includes(sink)))
      .flatMap(({ sourceTopics }) => sourceTopics)
    return count ?? existing ?? Math.max(1, ...upstream.map((source) => countOf(source, visited)))
  }

  const internalTopics: InternalTopic[] = [...plan.repartitionTopics.keys()].map((name) => ({
    name,
    partitions: countOf(name),
    config: repartitionConfig,
    mayGrow: isGatheredTopic(name),
  }))
  const taskCounts = plan.subtopologies.map(({ sourceTopics, stores, directInputs }) => {
    const partitions = Math.max(...sourceTopics.map((topic) => countOf(topic)))
    for (const { topic: name, changelogConfig: config } of stores) {
      // An input that merely shares its tasks with a store can grow. The new tasks get no records
      // of the store's repartition topics, so their part of the store stays empty.
      const mayGrow = directInputs.get(name)?.length === 0
      if (config !== undefined) internalTopics.push({ name, partitions, config, mayGrow })
    }
    return partitions
  })
  return { taskCounts, internalTopics }
}
