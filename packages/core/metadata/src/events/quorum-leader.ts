import type { MetadataImage } from '../image.ts'
import { type MetadataRecord, partitionStatesLevel } from '../records/records.ts'
import { encodingLevel } from '../settings/feature-levels.ts'

/** Records a controller election for the timeline, if the feature level supports that record. */
export function leaderRecords(
  image: MetadataImage,
  { nodeId, term, nowMs }: { nodeId: number; term: bigint; nowMs: number },
): readonly MetadataRecord[] {
  if (encodingLevel(image, []) < partitionStatesLevel) return []
  return [
    { type: 'change', timestampMs: BigInt(nowMs), cause: 'election' },
    { type: 'quorumLeader', nodeId, leaderEpoch: Number(term) },
  ]
}
