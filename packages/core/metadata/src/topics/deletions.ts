/** Handles brokers' confirmations that they have deleted replicas. */
import type { NodeId, TopicId } from '@naru/model'
import type { Decision } from '../decision.ts'
import type { MetadataImage } from '../image.ts'
import type { MetadataRecord } from '../records/records.ts'

export interface ConfirmedDeletions {
  readonly nodeId: NodeId
  readonly deletions: readonly {
    readonly topicId: TopicId
    /** -1 for all partitions of a deleted topic. */
    readonly partition: number
  }[]
}

/** Ignores unknown deletions, which makes the command idempotent. */
export function decideConfirmDeletion(
  image: MetadataImage,
  { nodeId, deletions }: ConfirmedDeletions,
): Decision<object> {
  const records: MetadataRecord[] = []
  for (const { topicId, partition } of deletions) {
    const pendingBrokers =
      partition === -1
        ? image.deletedTopics.get(topicId)?.pendingBrokers
        : image.topicsById.get(topicId)?.partitions[partition]?.removedReplicas
    if (!pendingBrokers?.includes(nodeId)) continue
    records.push({ type: 'deletionConfirmed', topicId, partition, nodeId })
  }
  return { records, response: {} }
}
