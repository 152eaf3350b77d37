/**
 * The partition counts that a topic had until recently. Brokers partition gRPC writes, and must
 * find the batches of a request that is retried after partitions were added.
 */
import type { MetadataImage } from '../image.ts'
import type { MetadataRecord } from '../records/records.ts'
import { firstReleaseLevel, naruLevelOf } from '../settings/feature-levels.ts'

/** The two minutes for which a write may be retried, and one for the skew between clocks. */
const retentionMs = 180_000
/** Each former count costs a keyed write one round trip to the leaders. */
const maxExpansions = 16

export function tracksExpansions(image: MetadataImage): boolean {
  return naruLevelOf(image) >= firstReleaseLevel
}

/** In ascending order. */
export function formerPartitionCounts(image: MetadataImage, name: string, nowMs: number): number[] {
  return recentExpansions(image, name, nowMs).map(({ formerCount }) => formerCount)
}

/** The records that precede those of a topic's new partitions. */
export function expansionRecords(
  image: MetadataImage,
  name: string,
  nowMs: number,
): MetadataRecord[] {
  const topic = image.topics.get(name)
  if (topic === undefined || !tracksExpansions(image)) return []
  const latest = { formerCount: topic.partitions.length, timestampMs: BigInt(Math.floor(nowMs)) }
  const expansions = [...recentExpansions(image, name, nowMs), latest].slice(-maxExpansions)
  return [{ type: 'topicExpansions', topicId: topic.topicId, expansions }]
}

function recentExpansions({ topics, topicExpansions }: MetadataImage, name: string, nowMs: number) {
  const { expansions = [] } = topicExpansions.get(topics.get(name)?.topicId ?? '') ?? {}
  return expansions.filter(({ timestampMs }) => nowMs - Number(timestampMs) < retentionMs)
}
