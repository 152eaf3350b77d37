/**
 * Preferred and unclean leader elections. Rule T6 is in docs/internals/TIERED-STORAGE.md. Rule B4
 * is in docs/internals/CLUSTER-RESTORE.md.
 */
import { assert } from '@naru/base'
import {
  impairments,
  isDisaster,
  kafkaErrors,
  type NodeId,
  type Result,
  type TopicId,
} from '@naru/model'
import type { DecideContext } from '../controller-settings.ts'
import type { Decision } from '../decision.ts'
import type { MetadataImage } from '../image.ts'
import type { PartitionImage } from '../partition-image.ts'
import { partitionRecords } from '../records/partition-records.ts'
import type { MetadataRecord } from '../records/records.ts'
import { applyPartitionChange } from './partition-change.ts'
import { decideEach, type PartitionResult } from './partition-results.ts'
import { changeContext, replicaImpairment } from './replicas.ts'
import { allowsUnclean, awaitsAllReplicas, type Candidate } from './unclean-elections.ts'

export const electionKinds = ['preferred', 'unclean'] as const
export type ElectionType = (typeof electionKinds)[number]

export interface ElectionRequest {
  readonly kind: ElectionType
  /** Requested by an operator. Otherwise an unclean election must be enabled for the topic. */
  readonly isManual: boolean
  readonly partitions: readonly {
    readonly topicId: TopicId
    readonly partition: number
    /** The candidates of an unclean election. */
    readonly candidates: readonly Candidate[]
  }[]
}

export function decideElections(
  image: MetadataImage,
  request: ElectionRequest,
  context: DecideContext,
): Decision<{ readonly partitions: readonly PartitionResult[] }> {
  const { kind, isManual } = request
  const decideOne = kind === 'preferred' ? electPreferred : electUnclean
  return decideEach(image, request.partitions, ({ candidates }, resolved) =>
    decideOne(image, { ...resolved, candidates, isManual }, context),
  )
}

interface Election {
  readonly topic: string
  readonly before: PartitionImage
  readonly candidates: readonly Candidate[]
  readonly isManual: boolean
}

function electPreferred(
  image: MetadataImage,
  { topic, before }: Election,
  { settings }: DecideContext,
): Result<readonly MetadataRecord[]> {
  const first = before.replicas[0] as NodeId
  if (before.leader === first) {
    return kafkaErrors.ELECTION_NOT_NEEDED.withMessage(
      `Broker ${first} is already the leader of ${topic}-${before.partition}`,
    )
  }
  const context = changeContext(image, topic, { settings })
  const after = applyPartitionChange(before, { preferred: first }, context)
  if (after.leader === first) return partitionRecords([{ before, after }])
  const isDemoted = replicaImpairment(image, before, first) !== impairments.none
  const reason = isDemoted ? 'demoted' : 'unavailable or not in the ISR'
  const message = `Preferred replica ${first} of ${topic}-${before.partition} is ${reason}`
  return kafkaErrors.PREFERRED_LEADER_NOT_AVAILABLE.withMessage(message)
}

function electUnclean(
  image: MetadataImage,
  { topic, before, candidates, isManual }: Election,
  { settings }: DecideContext,
): Result<readonly MetadataRecord[]> {
  if (before.leader !== -1) {
    const message = `Broker ${before.leader} is already the leader of ${topic}-${before.partition}`
    return kafkaErrors.ELECTION_NOT_NEEDED.withMessage(message)
  }
  const context = changeContext(image, topic, { settings })
  const clean = applyPartitionChange(before, {}, context)
  if (clean.leader !== -1) return partitionRecords([{ before, after: clean }])
  const usable = candidates.filter(
    ({ nodeId, brokerEpoch }) =>
      before.replicas.includes(nodeId) &&
      image.brokers.get(nodeId)?.brokerEpoch === brokerEpoch &&
      context.activityOf(before, nodeId) === 'active',
  )
  const isComplete =
    awaitsAllReplicas(before) &&
    before.replicas.every((id) => usable.some(({ nodeId }) => nodeId === id))
  if (!isManual && !isComplete && !allowsUnclean(image, topic, settings)) {
    const message = `No ISR or ELR member of ${topic}-${before.partition} is available, and unclean election is disabled`
    return kafkaErrors.ELIGIBLE_LEADERS_NOT_AVAILABLE.withMessage(message)
  }
  const chosen = bestCandidate(before, usable)
  if (chosen === undefined) {
    const message = `No replica of ${topic}-${before.partition} is available for an unclean election`
    return kafkaErrors.ELIGIBLE_LEADERS_NOT_AVAILABLE.withMessage(message)
  }
  const electionCause = isManual ? 'operator' : isComplete ? 'restored-replicas' : 'topic-config'
  const change = {
    targetIsr: [chosen],
    isRecovering: true,
    electionCause: isDisaster(before.electionCause) ? before.electionCause : electionCause,
  } as const
  // The elected log is now authoritative. Other replicas lose eligibility even if they are longer.
  const elected = { ...applyPartitionChange(before, change, context), elr: [], lastKnownElr: [] }
  // After a restore, a log may have later leader epochs than the metadata. None may be reused.
  const unusedEpoch = Math.max(...usable.map(({ lastEpoch }) => lastEpoch + 1))
  const after = { ...elected, leaderEpoch: Math.max(elected.leaderEpoch, unusedEpoch) }
  const { topicId, partition, leader, leaderEpoch } = after
  return [
    { type: 'uncleanElection', topicId, partition, leader, leaderEpoch, isManual, electionCause },
    { type: 'partition', ...after },
  ]
}

/**
 * Ranks the candidates by their last leader epoch, then by log length. A member of the last known
 * ELR takes precedence, but yields to a longer log of the same epoch, which contains its own. That
 * precedence does not apply if the member was restored from a copy, which may be of any age.
 */
function bestCandidate(
  partition: PartitionImage,
  candidates: readonly Candidate[],
): NodeId | undefined {
  const { replicas, lastKnownElr } = partition
  const isLastKnown = ({ nodeId }: Candidate) => lastKnownElr.includes(nodeId)
  const ranked = candidates.toSorted(
    (a, b) =>
      b.lastEpoch - a.lastEpoch ||
      Number(b.logEndOffset - a.logEndOffset) ||
      Number(isLastKnown(b)) - Number(isLastKnown(a)) ||
      replicas.indexOf(a.nodeId) - replicas.indexOf(b.nodeId),
  )
  const preferred = awaitsAllReplicas(partition) ? undefined : ranked.find(isLastKnown)
  return (ranked.find(({ lastEpoch }) => lastEpoch === preferred?.lastEpoch) ?? ranked[0])?.nodeId
}

/**
 * Returns the partition in a new leader epoch with the election cause `store`, which makes its
 * leader obtain the records from the object store before it serves (rules T6 and B4). A current
 * leader becomes the only eligible replica. Without a leader, the eligible replicas stay eligible,
 * and whichever is elected has that duty.
 */
export function recoverFromStore(
  before: PartitionImage,
  leaderEpoch = before.leaderEpoch + 1,
): PartitionImage {
  const { leader, isr, elr, partitionEpoch } = before
  assert(
    leaderEpoch > before.leaderEpoch,
    `Leader epoch must be > ${before.leaderEpoch}, got ${leaderEpoch}`,
  )
  const eligible =
    leader === -1
      ? { isr: [], elr: [...isr, ...elr] }
      : { isr: [leader], elr: [], lastKnownElr: [] }
  const epochs = { leaderEpoch, partitionEpoch: partitionEpoch + 1 }
  return { ...before, ...eligible, ...epochs, isRecovering: true, electionCause: 'store' }
}
