/**
 * The rules for brokers that share a machine. The shards of a host all fail together. A host
 * therefore holds at most one replica of each partition and one voter of the quorum, and is in one
 * rack.
 */
import { type KafkaError, kafkaErrors, type NodeId } from '@naru/model'
import type { BrokerImage, MetadataImage } from '../image.ts'

type Location = Pick<BrokerImage, 'nodeId' | 'hostId' | 'rack'>

/** The other registered brokers on the host of `nodeId`. */
export function siblingsOf(image: MetadataImage, nodeId: NodeId): NodeId[] {
  const broker = image.brokers.get(nodeId)
  return broker === undefined ? [] : siblingsAt(image, broker).map((sibling) => sibling.nodeId)
}

function siblingsAt({ brokers }: MetadataImage, { nodeId, hostId }: Location): BrokerImage[] {
  if (hostId === null) return []
  return [...brokers.values()].filter((other) => other.hostId === hostId && other.nodeId !== nodeId)
}

/** Whether two different brokers are registered on one host. */
export function shareHost({ brokers }: MetadataImage, a: NodeId, b: NodeId): boolean {
  const hostId = brokers.get(a)?.hostId ?? null
  return a !== b && hostId !== null && brokers.get(b)?.hostId === hostId
}

/** The reason why the brokers cannot be the replicas of one partition, if any. */
export function validateDistinctHosts(
  image: MetadataImage,
  replicas: readonly NodeId[],
): string | undefined {
  const byHost = new Map<string, NodeId>()
  for (const nodeId of replicas) {
    const hostId = image.brokers.get(nodeId)?.hostId ?? null
    if (hostId === null) continue
    if (byHost.has(hostId))
      return `Replicas must be on different hosts, but brokers ${byHost.get(hostId)} and ${nodeId} are both on host ${hostId}`
    byHost.set(hostId, nodeId)
  }
  return undefined
}

/** Whether another broker on the host is a voter, or will be again after a disk replacement. */
export function hostHasOtherVoter(
  image: MetadataImage,
  nodeId: NodeId,
  voterIds: readonly NodeId[],
): boolean {
  return [...voterIds, ...image.pendingVoters.keys()].some((id) => shareHost(image, nodeId, id))
}

/** Rejects a registration whose host or rack contradicts the other brokers, replicas or voters. */
export function validateLocation(
  image: MetadataImage,
  location: Location,
  voterIds: readonly NodeId[],
): KafkaError | undefined {
  const { nodeId, hostId } = location
  if (hostId === null) return undefined
  const siblings = siblingsAt(image, location)
  const reason =
    validateSameRack(image.brokers.get(nodeId), location, siblings) ??
    validateSoleVoter(nodeId, siblings, [...voterIds, ...image.pendingVoters.keys()]) ??
    validateHostChange(image, location, siblings) ??
    validateRackChange(image, location)
  if (reason === undefined) return undefined
  const message = `Broker ${nodeId} cannot register on host ${hostId}: ${reason}`
  return kafkaErrors.INVALID_REGISTRATION.withMessage(message)
}

/**
 * Requires the same rack of all brokers on a host. When a stopped host moves to another rack, its
 * brokers register one at a time, so fenced ones that have yet to do so may still have the old
 * rack.
 */
function validateSameRack(
  stored: BrokerImage | undefined,
  { hostId, rack }: Location,
  siblings: readonly BrokerImage[],
): string | undefined {
  const awaitsMove = (sibling: BrokerImage) =>
    sibling.isFenced &&
    stored?.hostId === hostId &&
    (sibling.rack === stored.rack || sibling.brokerEpoch < stored.brokerEpoch)
  const other = siblings.find((sibling) => sibling.rack !== rack && !awaitsMove(sibling))
  if (other === undefined) return undefined
  return `broker.rack must be ${other.rack ?? 'unset'} as for broker ${other.nodeId}, got ${rack ?? 'none'}`
}

function validateSoleVoter(
  nodeId: NodeId,
  siblings: readonly BrokerImage[],
  voterIds: readonly NodeId[],
): string | undefined {
  if (!voterIds.includes(nodeId)) return undefined
  const other = siblings.find((sibling) => voterIds.includes(sibling.nodeId))
  return other && `it is a voter, and so is broker ${other.nodeId} on that host`
}

function validateHostChange(
  image: MetadataImage,
  { nodeId, hostId }: Location,
  siblings: readonly BrokerImage[],
): string | undefined {
  if (image.brokers.get(nodeId)?.hostId === hostId) return undefined
  const shared = findSharedPartition(image, nodeId, siblings)
  return shared && `${shared} on that host; move one of the replicas first`
}

/** A host that has had no rack may take any, or a running cluster could never introduce racks. */
function validateRackChange(image: MetadataImage, location: Location): string | undefined {
  const { nodeId, hostId, rack } = location
  const previous = image.brokers.get(nodeId)?.rack ?? null
  if (previous === null || rack === null || previous === rack) return undefined
  const inRack = [...image.brokers.values()].filter(
    (other) => other.rack === rack && other.hostId !== hostId,
  )
  const shared = findSharedPartition(image, nodeId, inRack)
  return shared && `${shared} in rack ${rack}; move one of the replicas first`
}

/** Describes a partition that has replicas on both `nodeId` and one of `others`. */
function findSharedPartition(
  { topics }: MetadataImage,
  nodeId: NodeId,
  others: readonly BrokerImage[],
): string | undefined {
  const otherIds = new Set(others.map((other) => other.nodeId))
  if (otherIds.size === 0) return undefined
  for (const { name, partitions } of topics.values()) {
    for (const { partition, replicas } of partitions) {
      const otherId = replicas.includes(nodeId)
        ? replicas.find((id) => otherIds.has(id))
        : undefined
      if (otherId !== undefined)
        return `it has a replica of ${name}-${partition}, and so has broker ${otherId}`
    }
  }
  return undefined
}
