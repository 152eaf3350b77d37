/** The response of `/api/flow`, shared with the UI: a graph of topics, readers and writers. */
import type { Measure } from './api-types.ts'

/** A `bundle` stands for many topics that have the same readers and writers. */
export type NodeKind = 'topic' | 'bundle' | 'connector' | 'query' | 'mirror' | 'group'

export function nodeId(kind: NodeKind, name: string): string {
  return `${kind}:${name}`
}

export type NodeRole =
  | 'topic'
  | 'dead-letters'
  | 'bundle'
  | 'source'
  | 'sink'
  | 'query'
  | 'mirror'
  | 'consumers'
  | 'streams'
  | 'queue'

export interface FlowNode {
  readonly id: string
  readonly role: NodeRole
  /** For a bundle, the name of its first topic. */
  readonly name: string
  /** As the node's own page shows it. Absent for a healthy topic. */
  readonly state?: string | undefined
  /** The records that are written per second. Only topics and bundles have it. */
  readonly rate?: Measure
  /** The number of topics in a bundle. */
  readonly topics?: number
  readonly isInternal: boolean
}

/** Joins a topic and one of its readers or writers, in the direction of the records. */
export interface FlowEdge {
  readonly from: string
  readonly to: string
  /** In records. Absent for a writer, except a mirror. */
  readonly lag?: Measure
  readonly isDeadLetters?: boolean
}

export interface FlowGraph {
  readonly nodes: readonly FlowNode[]
  readonly edges: readonly FlowEdge[]
}

export interface FlowView extends FlowGraph {
  /** The ids of the focused node, or of those that match the search. */
  readonly marked: readonly string[]
  /** The number of selected nodes beyond the limits of one drawing. */
  readonly omitted: number
  /** How many nodes are hidden because they have no edge. A search or a focus hides none. */
  readonly unconnected: { readonly topics: number; readonly groups: number }
}

export type SourceName = 'connect' | 'sql' | 'mirror' | 'groups'

/** Why a configured source has contributed nothing. Only `unavailable` is a fault. */
export type Absence = 'forbidden' | 'pending' | 'unavailable'

export interface Flow extends FlowView {
  readonly absent: readonly { readonly source: SourceName; readonly reason: Absence }[]
  /** The number of groups that could not be examined, or are beyond the limit of one refresh. */
  readonly unexaminedGroups: number
}
