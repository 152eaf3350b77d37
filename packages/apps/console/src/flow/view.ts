/** Selects the part of the flow graph that the page draws. No rate or lag affects the selection. */
import { sumOf } from '@naru/monitoring'
import {
  type FlowEdge,
  type FlowGraph,
  type FlowNode,
  type FlowView,
  nodeId,
} from '../flow-types.ts'

/** The layout runs in the page, and its time grows faster than the graph. */
export const maxNodes = 150
export const maxEdges = 250
/** If more topics than this have the same readers and writers, one *bundle* node replaces them. */
const maxParallelTopics = 8

export interface Selection {
  /** The id of a node. The view has only its upstream and downstream. */
  readonly focus?: string | undefined
  /** Like `focus`, for each node whose name contains this. It applies within the focus. */
  readonly search?: string | undefined
  readonly showsInternal?: boolean | undefined
}

const isTopic = ({ id }: FlowNode) => id.startsWith(nodeId('topic', ''))
const isGroup = ({ id }: FlowNode) => id.startsWith(nodeId('group', ''))

class Graph implements FlowGraph {
  readonly nodes: readonly FlowNode[]
  readonly edges: readonly FlowEdge[]
  readonly #incoming: ReadonlyMap<string, readonly FlowEdge[]>
  readonly #outgoing: ReadonlyMap<string, readonly FlowEdge[]>

  /** Drops the edges that lack a node. */
  constructor(nodes: readonly FlowNode[], edges: readonly FlowEdge[]) {
    const ids = new Set(nodes.map(({ id }) => id))
    this.nodes = nodes
    this.edges = edges.filter(({ from, to }) => ids.has(from) && ids.has(to))
    this.#incoming = Map.groupBy(this.edges, ({ to }) => to)
    this.#outgoing = Map.groupBy(this.edges, ({ from }) => from)
  }

  readonly before = (id: string) => (this.#incoming.get(id) ?? []).map(({ from }) => from)
  readonly after = (id: string) => (this.#outgoing.get(id) ?? []).map(({ to }) => to)
  readonly beside = (id: string) => [...this.before(id), ...this.after(id)]

  filter(keeps: (node: FlowNode) => boolean): Graph {
    return new Graph(this.nodes.filter(keeps), this.edges)
  }

  /** The nodes, with everything upstream and downstream of them. */
  around(ids: readonly string[]): Graph {
    const kept = reach(ids, this.before).union(reach(ids, this.after))
    return this.filter(({ id }) => kept.has(id))
  }
}

/** In breadth-first order: a set also iterates over what is added meanwhile. */
function reach(ids: readonly string[], next: (id: string) => string[]): Set<string> {
  const reached = new Set(ids)
  for (const id of reached) for (const other of next(id)) reached.add(other)
  return reached
}

export function viewOf(all: FlowGraph, selection: Selection): FlowView {
  const { focus = '', search = '', showsInternal } = selection
  const shown = all.nodes.filter(
    ({ id, isInternal }) => showsInternal || !isInternal || id === focus,
  )
  const whole = new Graph(shown, all.edges)
  const signatureOf = ({ id, role }: FlowNode) =>
    JSON.stringify([role, whole.before(id), whole.after(id)])
  const opened = whole.nodes.find((node) => isTopic(node) && nodeId('bundle', node.name) === focus)
  const openedSignature = opened && signatureOf(opened)
  const isFocused = (node: FlowNode) =>
    node.id === focus || (opened !== undefined && signatureOf(node) === openedSignature)
  const isMatch = ({ name }: FlowNode) => name.toLowerCase().includes(search.toLowerCase())

  let graph = whole
  let seeds: string[] = []
  for (const selects of [focus && isFocused, search && isMatch]) {
    if (!selects) continue
    seeds = graph.nodes.filter(selects).map(({ id }) => id)
    graph = graph.around(seeds)
  }
  // A connector without an edge is drawn: it may have failed before its first record.
  const isLone = (node: FlowNode) =>
    !focus && !search && (isTopic(node) || isGroup(node)) && whole.beside(node.id).length === 0
  const lone = graph.nodes.filter(isLone)
  graph = graph.filter((node) => !isLone(node))

  const bundles = [...Map.groupBy(graph.nodes.filter(isTopic), signatureOf)]
    .filter(
      ([signature, { length }]) => length > maxParallelTopics && signature !== openedSignature,
    )
    .map(([, topics]) => topics)
  const { bundled, drawnAs } = bundle(graph, bundles)
  const marked = new Set(seeds.map(drawnAs))
  const { nodes, edges } = bounded(bundled, [...marked])
  return {
    nodes,
    edges,
    marked: opened && !search ? [] : nodes.flatMap(({ id }) => (marked.has(id) ? id : [])),
    omitted: bundled.nodes.length - nodes.length,
    unconnected: { topics: lone.filter(isTopic).length, groups: lone.filter(isGroup).length },
  }
}

/** Replaces each list of topics by one node, with the sums of their rates and lags. */
function bundle(graph: Graph, bundles: readonly (readonly FlowNode[])[]) {
  const bundleIds = new Map<string, string>()
  const added = bundles.map((topics): FlowNode => {
    const { name } = topics[0] as FlowNode
    const id = nodeId('bundle', name)
    for (const topic of topics) bundleIds.set(topic.id, id)
    const states = topics.flatMap(({ state }) => state ?? [])
    return {
      id,
      role: 'bundle',
      name,
      state: states.includes('offline') ? 'offline' : states[0],
      rate: sumOf(topics.map(({ rate = null }) => rate)),
      topics: topics.length,
      isInternal: topics.every(({ isInternal }) => isInternal),
    }
  })
  const drawnAs = (id: string) => bundleIds.get(id) ?? id
  const moved = graph.edges.map((edge) => ({
    ...edge,
    from: drawnAs(edge.from),
    to: drawnAs(edge.to),
  }))
  const parallel = Map.groupBy(moved, ({ from, to }) => JSON.stringify([from, to]))
  const edges = [...parallel.values()].map((own) => {
    const first = own[0] as FlowEdge
    return first.lag === undefined
      ? first
      : { ...first, lag: sumOf(own.map(({ lag = null }) => lag)) }
  })
  const nodes = [...graph.nodes.filter(({ id }) => !bundleIds.has(id)), ...added]
  return { bundled: new Graph(nodes, edges), drawnAs }
}

/**
 * Cuts the graph to `maxNodes` and `maxEdges`. Its connected components (pipelines) are added
 * largest first, so at most one is incomplete. Each is traversed from a *seed*, a node that the
 * focus or search has selected, if it has one.
 */
function bounded(graph: Graph, seeds: readonly string[]): Graph {
  const remaining = new Set([...seeds, ...graph.nodes.map(({ id }) => id)])
  const weights = new Map(graph.nodes.map(({ id, topics }) => [id, topics]))
  const pipelines: { ids: string[]; size: number }[] = []
  for (const id of remaining) {
    const ids = [...reach([id], graph.beside)]
    for (const member of ids) remaining.delete(member)
    pipelines.push({ ids, size: ids.reduce((sum, member) => sum + (weights.get(member) ?? 1), 0) })
  }
  const kept = new Set<string>()
  let edges = 0
  for (const id of pipelines.sort((a, b) => b.size - a.size).flatMap(({ ids }) => ids)) {
    edges += graph.beside(id).filter((other) => kept.has(other)).length
    if (kept.size === maxNodes || edges > maxEdges) break
    kept.add(id)
  }
  return graph.filter(({ id }) => kept.has(id))
}
