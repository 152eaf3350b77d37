/**
 * Decides what may advance the event time of each input topic (docs/internals/WATERMARKS.md).
 *
 * Normally each record does. A *silent* partition, which receives no records, takes the time of
 * related partitions instead, or it would keep windows open forever. In an *unordered* topic,
 * writers of different speeds interleave, so a record does not show that all earlier ones have
 * arrived. processor/partition-clock.ts applies these decisions.
 */
import { type SourceNode, type TopologyNode, topicsOf } from './graph.ts'

export interface SourceTiming {
  /**
   * The topics whose time a silent partition takes. For a stream, those are the topics of its own
   * source. A table may never change again, so it also follows the sources that it is
   * combined with.
   */
  readonly followedTopics: readonly string[]
  /** The topics of the other sources that wait for this one while it is silent. */
  readonly heldTopics: readonly string[]
  /** With `byWriters`, the application's `upstream` option says whether the topic is ordered. */
  readonly order: 'ordered' | 'unordered' | 'byWriters'
  /**
   * Which time of upstream applications a round must not pass: their `watermark`, or only that of
   * those that `delay` records. A table follows other sources, and an operator that only sorts
   * passes a silent stream as the merge does, so neither waits for the watermark.
   */
  readonly writerLimit: 'watermark' | 'delay' | 'none'
  /** Whether its event times may differ from the timestamps of its records. */
  readonly hasExtractor: boolean
  /** The delay that its sources declare. */
  readonly delayMs: number
}

export const onlySorts = (node: TopologyNode) =>
  node.kind === 'processor' && node.timing.onlySorts === true

const hasDeadline = (node: TopologyNode) =>
  node.kind === 'processor' && node.timing.order === 'events' && !node.timing.onlySorts

/** An ordered sink passes the time of its slowest source on to the applications that read it. */
const waitsForSlowest = (node: TopologyNode) =>
  node.kind === 'sink' ? node.isOrdered === true : hasDeadline(node)

/**
 * @param sourcesOf For each node of the application, the sources of input topics that feed it.
 * @param lookedUp The topics that fill a table that a stream looks up.
 */
export function planSources(
  sourcesOf: ReadonlyMap<TopologyNode, readonly SourceNode[]>,
  lookedUp: ReadonlySet<string>,
): Map<string, SourceTiming> {
  const all = [...new Set([...sourcesOf.values()].flat())]
  const timingOf = (topic: string): SourceTiming => {
    const own = all.filter(({ topics }) => topics.includes(topic))
    const fed = [...sourcesOf].filter(([, sources]) => sources.some((it) => own.includes(it)))
    const isTable = own.every(({ hasPriority }) => hasPriority)
    const followed = isTable ? fed.flatMap(([, sources]) => sources) : own
    // A topic with delayed results is unordered too, because each task of its writer releases them
    // when its own event time gets there.
    const isUnordered = own.some((source) => source.isUnordered || source.delayMs)
    const feedsDeadline = fed.some(([node]) => hasDeadline(node))
    const isSortedOnly = !feedsDeadline && fed.some(([node]) => onlySorts(node))
    const tableLimit = feedsDeadline ? 'delay' : 'none'
    const order = isUnordered ? 'unordered' : 'byWriters'
    const combined = fed.flatMap(([node, sources]) => (waitsForSlowest(node) ? sources : []))
    return {
      followedTopics: [...new Set(followed.flatMap(topicsOf))],
      heldTopics: [...new Set(combined.filter((it) => !followed.includes(it)).flatMap(topicsOf))],
      // The order of a table does not matter to a lookup, which waits for its whole backlog.
      order: lookedUp.has(topic) && !feedsDeadline ? 'ordered' : order,
      writerLimit: isTable ? tableLimit : isSortedOnly ? 'none' : 'watermark',
      hasExtractor: own.some((source) => source.timestampExtractor !== undefined),
      delayMs: Math.min(...own.map((source) => source.delayMs ?? 0)),
    }
  }
  return new Map(all.flatMap(topicsOf).map((topic) => [topic, timingOf(topic)]))
}
