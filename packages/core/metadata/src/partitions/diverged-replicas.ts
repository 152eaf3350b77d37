/**
 * Takes a partition offline if its leader lacks records that a follower knows are committed. Rule
 * D5 is in docs/internals/REPLICATION.md.
 */
import { isError, type Result, type TopicId } from '@naru/model'
import { type BrokerKey, currentBroker } from '../brokers/brokers.ts'
import type { Decision } from '../decision.ts'
import type { MetadataImage } from '../image.ts'
import type { PartitionImage } from '../partition-image.ts'
import { type ChangedPartition, partitionRecords } from '../records/partition-records.ts'

export interface DivergedReplica {
  readonly topicId: TopicId
  readonly partition: number
  /** The epoch of the leader that asked the follower to truncate. */
  readonly leaderEpoch: number
}

/**
 * Rule D5. The leader may have acknowledged records of its own since its election, so no replica is
 * known to be complete, and only an unclean election can choose between them. That election prefers
 * the reporting follower, which becomes the last known ELR.
 */
export function decideDivergedReplicas(
  image: MetadataImage,
  request: BrokerKey & { readonly replicas: readonly DivergedReplica[] },
): Decision<Result<object>> {
  const broker = currentBroker(image, request)
  if (isError(broker)) return { records: [], response: broker }
  const changes = new Map<PartitionImage, ChangedPartition>()
  for (const { topicId, partition, leaderEpoch } of request.replicas) {
    const before = image.topicsById.get(topicId)?.partitions[partition]
    if (before === undefined || !before.replicas.includes(broker.nodeId)) continue
    // A report about an earlier leader can be ignored, because the follower reports again if the
    // current leader lacks the records too.
    if (before.leaderEpoch !== leaderEpoch || before.leader === -1) continue
    const after: PartitionImage = {
      ...before,
      leader: -1,
      leaderEpoch: leaderEpoch + 1,
      partitionEpoch: before.partitionEpoch + 1,
      isr: [],
      elr: [],
      lastKnownElr: [broker.nodeId],
      isRecovering: false,
      electionCause: 'clean',
    }
    changes.set(before, { before, after })
  }
  return { records: partitionRecords([...changes.values()]), response: {} }
}
