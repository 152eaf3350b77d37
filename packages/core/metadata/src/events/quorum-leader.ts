import type { MetadataRecord } from '../records/records.ts'

/** Records a controller election for the timeline. */
export function leaderRecords({
  nodeId,
  term,
  nowMs,
}: {
  nodeId: number
  term: bigint
  nowMs: number
}): readonly MetadataRecord[] {
  return [
    { type: 'change', timestampMs: BigInt(nowMs), cause: 'election' },
    { type: 'quorumLeader', nodeId, leaderEpoch: Number(term) },
  ]
}
