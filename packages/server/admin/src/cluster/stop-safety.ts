/** Checks whether the cluster stays available without some of its brokers. */
import type { MetadataImage } from '@naru/metadata'
import { isCaughtUp, type NodeId } from '@naru/model'
import type { QuorumStatus } from './cluster-admin.ts'
import { describeDemotions } from './demotion-reasons.ts'

/** Further partitions are summarized as a count. */
const maxListedPartitions = 3

/** Returns the reasons why stopping the brokers now is unsafe. */
export function shutdownBlockers(
  nodeIds: readonly NodeId[],
  cluster: { readonly image: MetadataImage; readonly quorum: QuorumStatus },
): string[] {
  const blockers: string[] = []
  const missing = votersMissing(nodeIds, cluster.quorum)
  if (missing > 0) {
    blockers.push(`The quorum would be ${missing} caught-up voter(s) short of a majority`)
  }
  const { names, outOfSync } = partitionsAtRisk(nodeIds, cluster.image)
  if (names.length > 0) {
    const more =
      names.length > maxListedPartitions ? ` and ${names.length - maxListedPartitions} more` : ''
    const listed = names.slice(0, maxListedPartitions).join(', ')
    blockers.push(`Too few replicas would be in sync (min.insync.replicas): ${listed}${more}`)
  }
  return [...blockers, ...describeDemotions(cluster.image, outOfSync)]
}

/**
 * Like `shutdownBlockers`, but only the harm that waiting for other nodes avoids. It omits what is
 * unavailable during any stop, such as an unreplicated partition or the only voter, and what these
 * nodes do not contribute to now. Names no topic, because the caller is not authenticated.
 */
export function reasonsToDelayStop(
  nodeIds: readonly NodeId[],
  { image, quorum }: { readonly image: MetadataImage; readonly quorum: QuorumStatus },
): string[] {
  const isOwn = (id: NodeId) => nodeIds.includes(id)
  const awaited = new Set<NodeId>()
  /** Whether the group depends on these nodes, and would do so less with its other members. */
  const isAtRisk = (members: readonly NodeId[], current: readonly NodeId[], needed: number) => {
    if (!current.some(isOwn) || current.filter((id) => !isOwn(id)).length >= needed) return false
    const missing = members.filter((id) => !isOwn(id) && !current.includes(id))
    for (const id of missing) awaited.add(id)
    return missing.length > 0
  }
  const reasons: string[] = []
  const voters = quorum.voters.map(({ nodeId }) => nodeId)
  if (isAtRisk(voters, caughtUpVoters(quorum), majorityOf(quorum)))
    reasons.push('The quorum would have no majority')
  let count = 0
  for (const { partitions } of image.topics.values()) {
    for (const { leader, replicas, isr, minIsr } of partitions)
      if (leader >= 0 && isAtRisk(replicas, isr, minIsr)) count++
  }
  if (count > 0) reasons.push(`Partitions that would be below min.insync.replicas: ${count}`)
  if (reasons.length === 0) return reasons
  return [...reasons, `Waiting for nodes ${[...awaited].sort((a, b) => a - b).join(', ')}`]
}

/** How many caught-up voters would be missing for a majority without those nodes. */
function votersMissing(nodeIds: readonly NodeId[], quorum: QuorumStatus): number {
  if (!quorum.voters.some((voter) => nodeIds.includes(voter.nodeId))) return 0
  const others = caughtUpVoters(quorum).filter((id) => !nodeIds.includes(id))
  return Math.max(0, majorityOf(quorum) - others.length)
}

const majorityOf = ({ voters }: QuorumStatus) => Math.floor(voters.length / 2) + 1

function caughtUpVoters({ leaderId, voters }: QuorumStatus): NodeId[] {
  // The leader's own entry carries its current time.
  const nowMs = voters.find((voter) => voter.nodeId === leaderId)?.lastFetchMs ?? 0
  const caughtUp = voters.filter((voter) => {
    const sinceLastContactMs = nowMs - voter.lastFetchMs
    const sinceCaughtUpMs = nowMs - voter.lastCaughtUpMs
    return isCaughtUp({ sinceLastContactMs, sinceCaughtUpMs })
  })
  return caughtUp.map(({ nodeId }) => nodeId)
}

/**
 * Partitions with a replica on those brokers that would have too few in-sync replicas left, and the
 * other brokers that are missing from their ISRs. A demoted replica outside the ISR does not count
 * as in sync, because it may lag or be unable to write.
 */
function partitionsAtRisk(nodeIds: readonly NodeId[], { topics }: MetadataImage) {
  const names: string[] = []
  const outOfSync = new Set<NodeId>()
  for (const { name, partitions } of topics.values()) {
    for (const { partition, replicas, isr, minIsr } of partitions) {
      const others = isr.filter((id) => !nodeIds.includes(id))
      if (!replicas.some((id) => nodeIds.includes(id)) || others.length >= minIsr) continue
      names.push(`${name}:${partition}`)
      for (const id of replicas) if (!isr.includes(id) && !nodeIds.includes(id)) outOfSync.add(id)
    }
  }
  return { names, outOfSync }
}
