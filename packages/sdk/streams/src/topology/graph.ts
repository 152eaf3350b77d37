/**
 * The nodes and topics of a topology as the application has declared them. plan.ts turns this graph
 * into what tasks run. dsl/options.ts documents the internal options of sources and sinks.
 */
import type { Deserializer, Serializer } from '@naru/client'
import { TopologyError } from '../errors.ts'
import type { StoreDefinition } from '../state/store-definition.ts'
import type { ProcessorSupplier, StreamRecord } from './processor-api.ts'

/** The options of `Topology.addSource`. */
export interface SourceOptions<K = unknown, V = unknown> {
  /** The topics to read; at least one. */
  readonly topics: readonly string[]
  /** Decodes non-null keys. */
  readonly keySerde: Deserializer<K>
  /** Decodes non-null values. */
  readonly valueSerde: Deserializer<V>
  /**
   * Returns the event time in epoch milliseconds. Default: the record's timestamp. `partitionTime`
   * is the latest time of the partition, or -1. If this falls back to the record's timestamp for
   * a tombstone, that is limited to `partitionTime`, so that a deletion does not move event time.
   * In a table that is joined by event time, the tombstone keeps it, but does not move time either.
   */
  readonly timestampExtractor?:
    | ((record: StreamRecord<K, V>, partitionTime: number) => number)
    | undefined
  /**
   * How much event time the writer of the topics can hold a record back: its
   * `Topology.outputDelayMs`. Windows stay open for that much longer. Default: 0.
   */
  readonly delayMs?: number | undefined
  /** Goes first among equal timestamps, as a table must for a join to see its update. */
  readonly hasPriority?: boolean
  /** @internal */
  readonly isComputed?: boolean | undefined
  /** @internal */
  readonly estimatesDeletions?: boolean | undefined
  /** @internal */
  readonly isUnordered?: boolean | undefined
}

/** Returns the partition of a record, from 0 to `partitionCount - 1`. */
export type StreamPartitioner<K, V> = (key: K, value: V, partitionCount: number) => number

/** The options of `Topology.addSink`. */
export interface SinkOptions<K = unknown, V = unknown> {
  /** The names of the nodes whose output is written. */
  readonly parents: readonly string[]
  /** The topic to write, or a function that chooses it for each record. */
  readonly topic: string | ((record: StreamRecord<K, V>) => string)
  /** Encodes non-null keys. */
  readonly keySerde: Serializer<K>
  /** Encodes non-null values. */
  readonly valueSerde: Serializer<V>
  /** Chooses the partition of each record. Default: the hash of its key. */
  readonly partitioner?: StreamPartitioner<K, V> | undefined
  /**
   * Whether each task writes in the order of event time, and keeps its records without a key in
   * partitions of its own. Default: false.
   */
  readonly isOrdered?: boolean | undefined
  /** @internal */
  readonly emitsVersions?: boolean | undefined
  /** @internal */
  readonly keepsPartitions?: boolean | undefined
}

export interface SourceNode extends SourceOptions {
  readonly kind: 'source'
  readonly name: string
  readonly parents: readonly []
}

/** How a join of a stream waits for a table that need not be merged with it by time. */
export interface LookupTiming {
  /** How far the table's time must pass that of a record. Undefined if only its backlog matters. */
  readonly graceMs: number | undefined
  /** The nodes that write the versions that the join reads. */
  readonly versionedBy: readonly string[]
}

/** How a processor relates to event time. */
export interface ProcessorTiming {
  /** Whether it forwards records with the timestamps that it received. */
  readonly keepsTimestamps: boolean
  /**
   * What must reach it in the order of time: its `events`, the updates of the table of a `lookup`,
   * or the records that change its `state`, if it has any.
   */
  readonly order?: 'events' | 'lookup' | 'state'
  /** Whether it uses time only to sort its `events`, so that none is ever late for it. */
  readonly onlySorts?: boolean | undefined
  readonly lookup?: LookupTiming | undefined
  /** How much event time can pass until it emits a record. */
  readonly delayMs?: number
  /** How much longer than their retention it needs the entries of its stores to be exact. */
  readonly extraRetentionMs?: number
  /** The nodes whose progress it follows. Default: its parents. */
  readonly parents?: readonly string[]
  /** What it does with a value, besides testing it for null (value-use.ts). Default: `read`. */
  readonly valueUse?: 'ignored' | 'forwarded' | 'read'
}

export interface ProcessorNode {
  readonly kind: 'processor'
  readonly name: string
  readonly parents: readonly string[]
  readonly supplier: ProcessorSupplier
  readonly stores: readonly string[]
  readonly timing: ProcessorTiming
}

/** See inherited-placement.ts. The manifest stores it as JSON. */
export interface InheritedPlacement {
  /** With `unknown`, a record stays in the partition that its producer has chosen. */
  readonly partitioner: 'murmur2' | 'crc32' | 'fnv1a' | 'unknown'
  /** The partition count of the input when the state was built. */
  readonly inputPartitions: number
  /** That of the repartition topic. It is higher if the state shared its tasks with wider input. */
  readonly partitions: number
  /**
   * Whether the key of the input record is hashed, rather than the bytes that the sink writes. The
   * two can differ, as in the schema ID of an Avro key.
   */
  readonly hashesInput: boolean
}

export interface SinkNode extends SinkOptions {
  readonly kind: 'sink'
  readonly name: string
  /** Set by the plan. */
  readonly isRepartition?: boolean
  readonly placement?: InheritedPlacement | undefined
}

export type TopologyNode = SourceNode | ProcessorNode | SinkNode

export interface Graph {
  /** Parents precede their children. */
  readonly nodes: Map<string, TopologyNode>
  readonly stores: Map<string, StoreDefinition>
  /** The source topic of each global store. */
  readonly globalTopics: Map<string, string>
  /** The requested partition count of each repartition topic. */
  readonly repartitionTopics: Map<string, number | undefined>
  readonly copartitionGroups: string[][]
  /** The stores of the DSL's tables, whose rows are in the task that their key hashes to. */
  readonly tableStores: Set<string>
  /** The topics of foreign-key joins whose records go to the requesting task, and not by key. */
  readonly responseTopics: Set<string>
}

export const topicsOf = (node: TopologyNode) => (node.kind === 'source' ? node.topics : [])
export const storesOf = (node: TopologyNode) => (node.kind === 'processor' ? node.stores : [])

/** The items that `start` leads to, including itself. */
export function closure<T>(start: Iterable<T>, next: (item: T) => Iterable<T>): Set<T> {
  const found = new Set(start)
  for (const item of found) for (const other of next(item)) found.add(other)
  return found
}

/** The topics whose records reach the named nodes within their task. */
export function topicsBefore({ nodes }: Graph, names: Iterable<string>): Set<string> {
  const upstream = closure(names, (name) => nodes.get(name)?.parents ?? [])
  return new Set([...upstream].flatMap((name) => topicsOf(nodes.get(name) as TopologyNode)))
}

/** The topics whose records reach a processor of `store` within its task. */
export function topicsOfStore(graph: Graph, store: string): string[] {
  const users = graph.nodes.values().filter((node) => storesOf(node).includes(store))
  return [
    ...topicsBefore(
      graph,
      users.map(({ name }) => name),
    ),
  ]
}

/** Whether the application writes `topic` with a partitioner of its own. */
export const hasPartitioner = ({ nodes }: Graph, topic: string) =>
  nodes.values().some((node) => node.kind === 'sink' && node.topic === topic && node.partitioner)

/** Groups the items that share a label, directly or transitively. Preserves their order. */
export function connectedGroups<T>(
  items: readonly T[],
  labelsOf: (item: T) => readonly string[],
): T[][] {
  const links = new Map<string, string>()
  const rootOf = (label: string): string => {
    let root = label
    while (links.has(root)) root = links.get(root) as string
    return root
  }
  for (const item of items) {
    const [first, ...others] = new Set(labelsOf(item).map(rootOf))
    for (const other of others) links.set(other, first as string)
  }
  return [...Map.groupBy(items, (item) => rootOf(labelsOf(item)[0] as string)).values()]
}

/** The nodes of each sub-topology: those linked by an edge, a local store or a source topic. */
export function subtopologiesOf(graph: Graph): TopologyNode[][] {
  return connectedGroups([...graph.nodes.values()], (node) => [
    ...node.parents,
    node.name,
    ...topicsOf(node).map((topic) => `topic:${topic}`),
    ...storesOf(node).flatMap((store) => (graph.globalTopics.has(store) ? [] : `store:${store}`)),
  ])
}

export function checkName(subject: string, name: string): string {
  if (/^(?!\.\.?$)[\w.-]{1,249}$/.test(name)) return name
  throw new TopologyError(
    `${subject} must be 1 to 249 letters, digits, '.', '_' or '-', got '${name}'`,
  )
}
