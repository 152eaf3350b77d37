/** Ongoing partition reassignments (KIP-455) and their progress. */
import { apis } from '@naru/protocol'
import type { Cluster } from '../cluster.ts'
import { checkErrorCode, NaruError } from '../errors.ts'
import { byTopic, formatPartition, type TopicPartition } from '../partition-views.ts'
import { logDirectoryViewOf } from './cluster-views.ts'

export interface Reassignment extends TopicPartition {
  /** The replicas before the reassignment, which cancelling it restores. */
  readonly replicas: readonly number[]
  /** The replicas afterwards, preferred leader first. */
  readonly target: readonly number[]
  readonly adding: readonly number[]
  readonly removing: readonly number[]
}

/** An ongoing reassignment, with its progress. */
export interface ReassignmentView extends Reassignment {
  /** The size of the partition times the number of added replicas. Grows with the partition. */
  readonly totalBytes: number
  /** Excludes the replicas of unreachable brokers. */
  readonly copiedBytes: number
}

/** Lists the ongoing reassignments of `partitions`, or of all partitions if null. */
export async function listReassignments(
  cluster: Cluster,
  partitions: readonly TopicPartition[] | null,
): Promise<Reassignment[]> {
  const response = await cluster.sendToAnyBroker(apis.listPartitionReassignments, {
    timeoutMs: cluster.brokerTimeoutMs,
    topics:
      partitions &&
      byTopic(partitions).map(([name, selection]) => {
        return { name, partitionIndexes: selection.map(({ partition }) => partition) }
      }),
  })
  checkErrorCode(response.errorCode, 'list reassignments', { message: response.errorMessage })
  return response.topics.flatMap(({ name: topic, partitions: listed }) =>
    listed.map(({ partitionIndex, replicas, addingReplicas, removingReplicas }) => ({
      topic,
      partition: partitionIndex,
      replicas: replicas.filter((id) => !addingReplicas.includes(id)),
      target: replicas.filter((id) => !removingReplicas.includes(id)),
      adding: addingReplicas,
      removing: removingReplicas,
    })),
  )
}

/** Compares the size of each added replica with that of the largest original one. */
export async function withProgress(
  cluster: Cluster,
  reassignments: readonly Reassignment[],
): Promise<ReassignmentView[]> {
  if (reassignments.length === 0) return []
  const { brokers } = await cluster.metadata([])
  const entries = brokers.map(
    async ({ nodeId }) => [nodeId, await replicaSizes(cluster, nodeId, reassignments)] as const,
  )
  const sizes = new Map(await Promise.all(entries))
  return reassignments.map((reassignment) => {
    const { replicas, adding } = reassignment
    const sizeOn = (nodeId: number) => sizes.get(nodeId)?.get(formatPartition(reassignment)) ?? 0
    const size = Math.max(0, ...replicas.map(sizeOn))
    const copiedBytes = adding.reduce((sum, nodeId) => sum + Math.min(size, sizeOn(nodeId)), 0)
    return { ...reassignment, totalBytes: size * adding.length, copiedBytes }
  })
}

/** Bytes by partition name. Empty if the broker is unreachable. */
async function replicaSizes(
  cluster: Cluster,
  nodeId: number,
  partitions: readonly TopicPartition[],
): Promise<Map<string, number>> {
  const topics = byTopic(partitions).map(([topic, selection]) => {
    return { topic, partitions: selection.map(({ partition }) => partition) }
  })
  try {
    const connection = await cluster.broker(nodeId)
    const { results } = await connection.request(apis.describeLogDirs, { topics })
    const replicas = results.flatMap((result) => logDirectoryViewOf(result).replicas)
    return new Map(replicas.map((replica) => [formatPartition(replica), Number(replica.sizeBytes)]))
  } catch (error) {
    if (NaruError.is(error) && error.isRetriable) return new Map()
    throw error
  }
}
