/**
 * The partition counts that a topic had until recently. For a gRPC write, the broker chooses the
 * partitions. If partitions are added before the write is retried, its records map to other
 * partitions, so the broker needs the former counts to find the first attempt and avoid duplicates.
 */
import type { MetadataImage } from '../image.ts'
import type { MetadataRecord } from '../records/records.ts'
import { firstReleaseLevel, naruLevelOf } from '../settings/feature-levels.ts'

/** The two minutes for which a write may be retried, and one for the skew between clocks. */
const retentionMs = 180_000
/** Each former count costs a write with an idempotency key one more round trip to the leaders. */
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
