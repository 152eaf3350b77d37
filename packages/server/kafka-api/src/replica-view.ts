import {
  type BrokerImage,
  isDirectoryOnline,
  type PartitionImage,
  sharedNodes,
} from '@naru/metadata'
import { kafkaErrors, type NodeId } from '@naru/model'
import type { Ports } from './ports.ts'

export interface ReplicaViewContext extends Pick<Ports, 'nodeId' | 'metadata' | 'partitions'> {
  /** The listener that the client uses. Brokers without it are unreachable. */
  readonly listener: string
}

interface Cluster extends Pick<ReplicaViewContext, 'nodeId' | 'listener'> {
  readonly brokers: ReadonlyMap<NodeId, BrokerImage>
}

/**
 * A partition's replicas as reported to clients. A local leader whose log directory has failed is
 * reported offline even before the metadata reflects it.
 */
export function replicaView(topic: string, partition: PartitionImage, context: ReplicaViewContext) {
  const { nodeId, listener, metadata } = context
  const cluster = { nodeId, listener, brokers: metadata.image.brokers }
  return replicaViewIn(cluster, partition, isLocalOnline(topic, partition, context))
}

/**
 * Whether this broker is a replica of the partition, and knows of no failure of it. A log that is
 * still being created counts as online, because `NewPartitionGate` holds the requests for it.
 */
export function isLocalOnline(
  topic: string,
  partition: PartitionImage,
  { nodeId, metadata, partitions }: Pick<Ports, 'nodeId' | 'metadata' | 'partitions'>,
): boolean {
  const replica = partitions.get(topic, partition.partition)
  if (replica !== undefined) return replica.isOnline
  const broker = metadata.image.brokers.get(nodeId)
  if (broker === undefined || !isDirectoryOnline(broker, partition)) return false
  return !partitions.isUnidentified(topic, partition)
}

/** {@link replicaView} as a pure function. */
export function replicaViewIn(cluster: Cluster, partition: PartitionImage, isLocalOnline: boolean) {
  const { leader, replicas } = partition
  const offline = replicas.filter((id) =>
    id === cluster.nodeId ? !isLocalOnline : !isRemoteOnline(cluster, partition, id),
  )
  const leaderId = offline.includes(leader) ? -1 : leader
  const error = leaderId < 0 ? kafkaErrors.LEADER_NOT_AVAILABLE : kafkaErrors.NONE
  return { errorCode: error.code, leaderId, offlineReplicas: sharedNodes(offline) }
}

function isRemoteOnline({ brokers, listener }: Cluster, partition: PartitionImage, id: NodeId) {
  const broker = brokers.get(id)
  if (broker === undefined || broker.isFenced) return false
  const isReachable = broker.endpoints.some((endpoint) => endpoint.listener === listener)
  return isReachable && isDirectoryOnline(broker, partition)
}
