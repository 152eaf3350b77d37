/** Builds the graph of the flow page from what the brokers and services report (facts.ts). */
import type { Measure } from '../api-types.ts'
import {
  type FlowEdge,
  type FlowGraph,
  type FlowNode,
  type NodeKind,
  type NodeRole,
  nodeId,
} from '../flow-types.ts'
import { InternalNames } from '../internal-names.ts'
import type { Facts, GroupFact, ProcessorFact } from './facts.ts'

type Lags = Iterable<readonly [topic: string, lag: Measure | undefined]>

const collator = new Intl.Collator('en', { numeric: true })

/** A reader or writer of topics. */
interface Actor extends Omit<FlowNode, 'id'> {
  readonly kind: NodeKind
  readonly reads: Lags
  readonly writes: Lags
  readonly deadLetterTopic?: string | undefined
}

/**
 * Joins the facts into one graph, sorted by id. Only `facts.topics` become topics: a service or a
 * group's member may name one that the caller may not describe, which must leave no trace.
 */
export function buildGraph(facts: Facts): FlowGraph {
  const internal = new InternalNames(facts.connect)
  const visible = new Set(facts.topics.map(({ name }) => name))
  const nodes: FlowNode[] = []
  const edges = new Map<string, FlowEdge>()
  const deadLetterTopics = new Set<string>()
  for (const { kind, reads, writes, deadLetterTopic, ...node } of actorsOf(facts, internal)) {
    const id = nodeId(kind, node.name)
    const link = (topic: string, isRead: boolean, details: Partial<FlowEdge>) => {
      const [from, to] = isRead ? [nodeId('topic', topic), id] : [id, nodeId('topic', topic)]
      if (visible.has(topic)) edges.set(JSON.stringify([from, to]), { from, to, ...details })
    }
    nodes.push({ id, ...node })
    for (const [topic, lag] of reads) link(topic, true, { lag: lag ?? null })
    for (const [topic, lag] of writes) link(topic, false, lag === undefined ? {} : { lag })
    if (!deadLetterTopic) continue
    link(deadLetterTopic, false, { isDeadLetters: true })
    deadLetterTopics.add(deadLetterTopic)
  }
  for (const { name, state, rate } of facts.topics) {
    const role = deadLetterTopics.has(name) ? 'dead-letters' : 'topic'
    const isInternal = internal.hasTopic(name)
    nodes.push({ id: nodeId('topic', name), role, name, state, rate, isInternal })
  }
  return {
    nodes: nodes.sort((a, b) => collator.compare(a.id, b.id) || (a.id < b.id ? -1 : 1)),
    edges: [...edges].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, edge]) => edge),
  }
}

function actorsOf({ groups, connect, queries, mirrors }: Facts, internal: InternalNames): Actor[] {
  const lagsByGroup = new Map(groups.map(({ groupId, lags }) => [groupId, lags]))
  const processor = (kind: NodeKind, role: NodeRole, fact: ProcessorFact): Actor => {
    const { name, state, deadLetterTopic, groupId = '' } = fact
    const lags = lagsByGroup.get(groupId) ?? new Map<string, Measure>()
    // Committed offsets reveal a query's repartition topics. They do not prove any other input,
    // because a group keeps the offsets of a topic that it no longer reads.
    const repartitioned = [...lags.keys()].filter((topic) => topic.startsWith(`${groupId}-`))
    const inputs = kind === 'query' ? [...fact.reads, ...repartitioned] : fact.reads
    const reads = inputs.map((topic) => [topic, lags.get(topic)] as const)
    const writes = fact.writes.map((topic) => [topic, undefined] as const)
    return { kind, role, name, state, isInternal: false, reads, writes, deadLetterTopic }
  }
  return [
    ...(connect?.connectors ?? []).map((fact) => processor('connector', fact.type, fact)),
    ...queries.map((fact) => processor('query', 'query', fact)),
    ...mirrors.map(({ name, state, lags: writes }): Actor => {
      return { kind: 'mirror', role: 'mirror', name, state, isInternal: false, reads: [], writes }
    }),
    ...groups.map((group): Actor => {
      const { groupId: name, state, lags: reads, deadLetterTopic } = group
      const node = { role: roleOf(group), name, state, isInternal: internal.hasGroup(group) }
      return { kind: 'group', ...node, reads, writes: [], deadLetterTopic }
    }),
  ]
}

function roleOf({ type, protocolType }: GroupFact): NodeRole {
  if (type === 'share') return 'queue'
  return type === 'streams' || protocolType === 'naru-streams' ? 'streams' : 'consumers'
}
