import { isDirectoryOnline, type PartitionImage } from '@naru/metadata'
import { kafkaErrors } from '@naru/model'
import type { Ports } from './ports.ts'

export interface ReplicaViewContext extends Pick<Ports, 'nodeId' | 'metadata' | 'partitions'> {
  /** The listener that the client uses. Brokers without it are unreachable. */
  readonly listener: string
}

/**
 * A partition's replicas as reported to clients. A local leader whose log directory has failed is
 * reported offline even before the metadata reflects it.
 */
export function replicaView(
  topic: string,
  partition: PartitionImage,
  { nodeId, metadata, partitions, listener }: ReplicaViewContext,
) {
  const isLocalOnline = () => partitions.get(topic, partition.partition)?.isOnline ?? false
  const isOnline = (id: number) => {
    if (id === nodeId) return isLocalOnline()
    const broker = metadata.image.brokers.get(id)
    if (!broker?.endpoints.some((endpoint) => endpoint.listener === listener)) return false
    return !broker.isFenced && isDirectoryOnline(broker, partition)
  }
  const leaderId = partition.leader >= 0 && isOnline(partition.leader) ? partition.leader : -1
  const error = leaderId < 0 ? kafkaErrors.LEADER_NOT_AVAILABLE : kafkaErrors.NONE
  return {
    errorCode: error.code,
    leaderId,
    offlineReplicas: partition.replicas.filter((id) => !isOnline(id)),
  }
}
