/** Decides which replication quota applies to a replica (KIP-73). */
import type { NodeId, TopicConfig } from '@naru/model'
import type { FollowerReplica, LeaderReplica } from '@naru/replication'
import type { PartitionAssignment } from './replica-roles.ts'

/** The part of a `LocalReplica` that throttling uses. */
interface Replica {
  readonly partition: number
  readonly config: TopicConfig
  readonly leaderReplica: LeaderReplica | undefined
  readonly followerReplica: FollowerReplica | undefined
  readonly deps: { readonly nodeId: NodeId; isReassignmentThrottled(): boolean }
}

/**
 * Throttles the replicas that a reassignment adds, and those listed in the topic config. In-sync
 * followers are exempt.
 */
export function updateThrottle(
  replica: Replica,
  assignment: PartitionAssignment | undefined,
): void {
  const { partition, config, deps, leaderReplica, followerReplica } = replica
  if (leaderReplica !== undefined)
    leaderReplica.isThrottled = config.throttledLeaders.has(partition, deps.nodeId)
  followerReplica?.setQuota(followerQuota(replica, assignment))
}

function followerQuota(
  { partition, config, deps }: Replica,
  assignment: PartitionAssignment | undefined,
): FollowerReplica['quota'] {
  if (assignment?.isr.includes(deps.nodeId)) return undefined
  const isAdding = assignment?.addingReplicas?.includes(deps.nodeId) ?? false
  if (isAdding && deps.isReassignmentThrottled()) return 'reassignment'
  return config.throttledFollowers.has(partition, deps.nodeId) ? 'follower' : undefined
}
