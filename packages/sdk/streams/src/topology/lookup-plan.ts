/**
 * Decides how a join of a stream with a table waits for the table (docs/internals/WATERMARKS.md).
 *
 * Merging both topics by timestamp gives each record the right row only if both are sorted, and a
 * snapshot of a database is not. Where possible, the table is therefore detached from the merge:
 * the task loads it ahead of the stream. A join by event time keeps the earlier versions of the
 * rows, and looks up the one that was valid at the timestamp of each stream record.
 */
import {
  closure,
  connectedGroups,
  type LookupTiming,
  storesOf,
  type TopologyNode,
  topicsOf,
} from './graph.ts'

type Nodes = readonly TopologyNode[]

/** A table topic that is loaded ahead of a stream, rather than merged with it by time. */
export interface AwaitedTable {
  readonly topic: string
  /** How far its time must pass that of a record. Undefined if only its backlog matters. */
  readonly graceMs: number | undefined
  /** How far operators or sources can delay its records before they become versions. */
  readonly delayMs: number
  /** The input topics whose records are sorted, and reach the table through this topic. */
  readonly sortedTopics: readonly string[]
}

/** A join, and the nodes that compute one of its tables and have nothing to do with a stream. */
export interface DetachedTable {
  readonly join: TopologyNode
  readonly timing: LookupTiming
  readonly nodes: Nodes
}

const lookupOf = (node: TopologyNode) =>
  node.kind === 'processor' ? node.timing.lookup : undefined

/**
 * Finds the tables of a sub-topology that can run ahead of its streams. One that shares a topic,
 * a node or a store with a stream cannot, because those rely on the merge.
 */
export function detachedTablesOf(nodes: Nodes): DetachedTable[] {
  const parts = connectedGroups(nodes, (node) => [
    ...node.parents,
    node.name,
    ...topicsOf(node).map((topic) => `topic:${topic}`),
    ...(lookupOf(node) ? [] : storesOf(node).map((store) => `store:${store}`)),
  ]).filter((part) => !part.some(lookupOf))
  return nodes.flatMap((join) => {
    const timing = lookupOf(join)
    if (timing === undefined) return []
    return parts
      .filter((part) => part.flatMap(storesOf).some((store) => storesOf(join).includes(store)))
      .map((part) => ({ join, timing, nodes: part }))
  })
}

/** The nodes whose output becomes versions for a join, here or in another application. */
export function versionedNodesOf(nodes: Nodes): Set<string> {
  const byName = new Map(nodes.map((node) => [node.name, node]))
  const inputsOf = (name: string) => {
    const node = byName.get(name) as TopologyNode
    const feeds = (sink: TopologyNode) =>
      sink.kind === 'sink' && sink.isRepartition && topicsOf(node).includes(sink.topic as string)
    const sinks = node.kind === 'source' ? nodes.filter(feeds) : []
    return [...node.parents, ...sinks.map((sink) => sink.name)]
  }
  const writers = nodes.flatMap((node) =>
    node.kind === 'sink' && node.emitsVersions ? node.name : (lookupOf(node)?.versionedBy ?? []),
  )
  return closure(writers, inputsOf)
}
