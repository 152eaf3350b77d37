/**
 * Finds the handovers in a controller decision. A member of the ISR may lack records that were
 * acknowledged with `acks=1`, so the controller delays such a change until the successor has them.
 * See rule D23 in docs/internals/REPLICATION.md.
 */
import { impairments, type NodeId, type TopicId } from '@naru/model'
import { impairmentOf } from '../brokers/demotions.ts'
import type { MetadataImage } from '../image.ts'
import type { MetadataRecord } from '../records/records.ts'
import { directoryOf } from './replicas.ts'

/** A planned change of a partition's leader. */
export interface Handover {
  readonly topicId: TopicId
  readonly partition: number
  readonly leader: NodeId
  /** The epoch that is to end. */
  readonly leaderEpoch: number
  readonly successor: NodeId
}

/** The lag that a broker reports while it has not begun to lead in the epoch of a handover. */
export const unknownLag = -1n

/**
 * Names the successors to a leader. Resolves with the number of acknowledged offsets that each
 * lacks, in request order, or with undefined if the leader does not respond or refuses the request.
 */
export type PrepareHandovers = (
  leader: NodeId,
  handovers: readonly Handover[],
) => Promise<readonly bigint[] | undefined>

/**
 * The leader changes in `records`. Omits leaders that are demoted for a hung disk or a broken
 * network, because their successors could never catch up.
 */
export function handoversIn(image: MetadataImage, records: readonly MetadataRecord[]): Handover[] {
  const handovers: Handover[] = []
  const demotions = new Map(image.demotions)
  for (const record of records) {
    if (record.type === 'demotions') demotions.set(record.nodeId, record.demotions)
    if (record.type !== 'partition' && record.type !== 'partitionStates') continue
    const { topicId } = record
    const states = record.type === 'partition' ? [record] : record.partitions
    for (const { partition, leader: successor } of states) {
      const before = image.topicsById.get(topicId)?.partitions[partition]
      if (before === undefined) continue
      const { leader, leaderEpoch } = before
      if (leader === successor || leader === -1 || successor === -1) continue
      if (impairmentOf({ demotions }, leader, directoryOf(before, leader)) !== impairments.stalled)
        handovers.push({ topicId, partition, leader, leaderEpoch, successor })
    }
  }
  return handovers
}
