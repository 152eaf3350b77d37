/** Derives the assignments of local replicas from the metadata. */
import { configKey, type MetadataImage, type PartitionImage, type TopicImage } from '@naru/metadata'
import { mirrorTruncationConfig, parseMirrorTruncations, resourceTypes } from '@naru/model'
import type { PartitionAssignment, ReplicaOwner } from './replica-roles.ts'

interface Broker {
  readonly image: MetadataImage
  readonly deps: Pick<ReplicaOwner<never>, 'nodeId' | 'isHeld'>
  readonly isRegistered: () => boolean
}

/**
 * Must be called when the topic's partitions are read, because truncations and the hold belong to
 * their leader epochs. `replica.config` may be older, and the image newer by the time of use.
 */
export function assignmentsOf(
  { image, deps, isRegistered }: Broker,
  { name }: TopicImage,
): (partition: PartitionImage) => PartitionAssignment {
  const overrides = image.configs.get(configKey(resourceTypes.topic, name))
  const truncations = parseMirrorTruncations(overrides?.get(mirrorTruncationConfig) ?? '')
  const isHeld = deps.isHeld?.() ?? false
  return (partition) => {
    // Until this process is registered, a leadership is that of the previous incarnation.
    const isApplicable = partition.leader !== deps.nodeId || isRegistered()
    const truncation = truncations[partition.partition]
    // Sharing the image's object spares a copy for each partition of a failed broker.
    if (isApplicable && truncation === undefined && !isHeld) return partition
    return { ...partition, leader: isApplicable ? partition.leader : -1, truncation, isHeld }
  }
}
