/** Selects a consumer's preferred read replica according to `replica.selector.class` (KIP-392). */
import { isActive, type MetadataImage } from '@naru/metadata'
import type { NodeId } from '@naru/model'
import { nearestReplica, type PartitionLeader, type ServingFollower } from '@naru/partition'

export interface ClientMetadata {
  /** `client.rack`; empty when not set. */
  readonly rack: string
  /** Name of the listener that the client uses. */
  readonly listener: string
  readonly fetchOffset: bigint
}

/** Returns the follower to fetch from, or undefined for the leader. */
export type ReplicaSelector = (
  leader: Pick<PartitionLeader, 'isr' | 'followers'>,
  client: ClientMetadata,
) => NodeId | undefined

export const leaderSelector: ReplicaSelector = () => undefined

/** Selects a follower in the client's rack if the leader is in a different rack. */
export function rackAwareSelector(
  nodeId: NodeId,
  image: Pick<MetadataImage, 'brokers'>,
): ReplicaSelector {
  return (leader, { rack, listener, fetchOffset }) => {
    if (rack === '') return undefined
    const leaderRack = image.brokers.get(nodeId)?.rack ?? null
    const followers = servingFollowers(leader, { image, listener })
    return nearestReplica(followers, { rack, leaderRack, fetchOffset })
  }
}

/** In-sync followers with an open stream: a broker that has just died may not be fenced yet. */
function* servingFollowers(
  { isr, followers }: Pick<PartitionLeader, 'isr' | 'followers'>,
  { image, listener }: { image: Pick<MetadataImage, 'brokers'>; listener: string },
): Generator<ServingFollower> {
  for (const nodeId of isr.members) {
    const progress = followers.get(nodeId)
    const broker = image.brokers.get(nodeId)
    if (progress === undefined || progress.hasEnded || broker === undefined) continue
    const isRoutable = broker.endpoints.some((endpoint) => endpoint.listener === listener)
    if (!isActive(broker) || !isRoutable) continue
    const { logStartOffset, logEndOffset } = progress
    yield { nodeId, rack: broker.rack, logStartOffset, logEndOffset }
  }
}
