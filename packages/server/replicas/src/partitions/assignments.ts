/**
 * Derives the assignment of a local replica from the metadata: the partition's leader and ISR, any
 * truncation that a mirror reversal has ordered (reversal.ts), and whether the cluster is held,
 * which keeps all replicas from leading.
 */
import { configKey, type MetadataImage, type PartitionImage, type TopicImage } from '@naru/metadata'
import { mirrorTruncationConfig, parseMirrorTruncations, resourceTypes } from '@naru/model'
import type { PartitionAssignment, ReplicaOwner } from './replica-roles.ts'

interface Broker {
  readonly image: MetadataImage
  readonly deps: Pick<ReplicaOwner<never>, 'nodeId' | 'isHeld'>
  readonly isRegistered: () => boolean
}

/**
 * Call this in the same synchronous step that reads the topic's partitions, because the truncations
 * and the hold must be from the same moment as the leader epochs. `replica.config` may be older,
 * and the image may be newer by the time that the returned function runs.
 */
export function assignmentsOf(
  { image, deps, isRegistered }: Broker,
  { name }: TopicImage,
): (partition: PartitionImage) => PartitionAssignment {
  const overrides = image.configs.get(configKey(resourceTypes.topic, name))
  const truncations = parseMirrorTruncations(overrides?.get(mirrorTruncationConfig) ?? '')
  const isHeld = deps.isHeld?.() ?? false
  return (partition) => {
    // Until this process has registered with the controller, a leadership in the metadata belongs
    // to the broker's previous process, so the partition is treated as leaderless.
    const isApplicable = partition.leader !== deps.nodeId || isRegistered()
    const truncation = truncations[partition.partition]
    // Returning the image's own object avoids a copy for every partition that a failover changes.
    if (isApplicable && truncation === undefined && !isHeld) return partition
    return { ...partition, leader: isApplicable ? partition.leader : -1, truncation, isHeld }
  }
}
