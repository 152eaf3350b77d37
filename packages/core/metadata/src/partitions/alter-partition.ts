/** Handles ISR changes proposed by partition leaders (KIP-497). */
import {
  isError,
  type KafkaError,
  kafkaErrors,
  type NodeId,
  type Result,
  type TopicId,
} from '@naru/model'
import { type BrokerKey, currentBroker } from '../brokers/brokers.ts'
import type { DecideContext } from '../controller-settings.ts'
import type { Decision } from '../decision.ts'
import type { BrokerImage, MetadataImage } from '../image.ts'
import type { PartitionImage } from '../partition-image.ts'
import { type ChangedPartition, partitionRecords } from '../records/partition-records.ts'
import { applyPartitionChange } from './partition-change.ts'
import { changeContext, isActive, isDirectoryOnline, topicSetting } from './replicas.ts'

export interface ProposedIsr {
  readonly topicId: TopicId
  readonly partition: number
  readonly leaderEpoch: number
  readonly partitionEpoch: number
  /** `brokerEpoch` is the epoch of a joining replica (KIP-903), or -1 for a current member. */
  readonly isr: readonly { nodeId: NodeId; brokerEpoch: bigint }[]
  /** Set after an unclean election, when followers may have to truncate committed records. */
  readonly isRecovering: boolean
  /** All proposed members have flushed every committed record. */
  readonly hasFlushed: boolean
  /** Forces a partition epoch bump, which fences all earlier proposals. */
  readonly bump: boolean
}

export interface AlteredPartition {
  readonly topicId: TopicId
  readonly partition: number
  readonly errorCode: number
  /** The resulting state. Empty on error. */
  readonly isr: readonly NodeId[]
  readonly leader: NodeId
  readonly leaderEpoch: number
  readonly partitionEpoch: number
  readonly minIsr: number
  readonly isFlushed: boolean
  readonly isRecovering: boolean
}

export function decideAlterPartition(
  image: MetadataImage,
  request: BrokerKey & { readonly partitions: readonly ProposedIsr[] },
  context: DecideContext,
): Decision<Result<{ readonly partitions: readonly AlteredPartition[] }>> {
  const sender = currentBroker(image, request)
  if (isError(sender)) return { records: [], response: sender }
  const changes: ChangedPartition[] = []
  const seen = new Set<PartitionImage>()
  const partitions = request.partitions.map((proposed) => {
    const { topicId, partition } = proposed
    const topic = image.topicsById.get(topicId)
    const before = topic?.partitions[partition]
    const error =
      topic === undefined
        ? kafkaErrors.UNKNOWN_TOPIC_ID
        : before === undefined
          ? kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION
          : seen.has(before)
            ? kafkaErrors.INVALID_REQUEST
            : validateProposal(image, { sender, before, proposed })
    if (topic === undefined || before === undefined || error !== undefined) {
      return errorResult(proposed, error as KafkaError)
    }
    seen.add(before)
    const after = applyProposal(image, { sender, topic: topic.name, before, proposed }, context)
    if (after !== before) changes.push({ before, after })
    const { isr, leader, leaderEpoch, partitionEpoch, minIsr, isFlushed, isRecovering } = after
    const state = { isr, leader, leaderEpoch, partitionEpoch, minIsr, isFlushed, isRecovering }
    return { topicId, partition, errorCode: kafkaErrors.NONE.code, ...state }
  })
  return { records: partitionRecords(changes), response: { partitions } }
}

interface Proposal {
  readonly sender: BrokerImage
  readonly before: PartitionImage
  readonly proposed: ProposedIsr
}

/** Validates in Kafka's order. A future epoch means that the leader has seen a newer controller. */
function validateProposal(
  image: MetadataImage,
  { sender, before, proposed }: Proposal,
): KafkaError | undefined {
  const { leaderEpoch, partitionEpoch, isr } = proposed
  if (leaderEpoch > before.leaderEpoch) return kafkaErrors.NOT_CONTROLLER
  if (partitionEpoch > before.partitionEpoch) return kafkaErrors.NOT_CONTROLLER
  if (leaderEpoch < before.leaderEpoch) return kafkaErrors.FENCED_LEADER_EPOCH
  if (sender.nodeId !== before.leader) return kafkaErrors.INVALID_REQUEST
  if (partitionEpoch < before.partitionEpoch) return kafkaErrors.INVALID_UPDATE_VERSION
  const members = isr.map(({ nodeId }) => nodeId)
  if (new Set(members).size !== members.length) return kafkaErrors.INVALID_REQUEST
  if (!members.every((id) => before.replicas.includes(id))) return kafkaErrors.INVALID_REQUEST
  if (!members.includes(sender.nodeId)) return kafkaErrors.INVALID_REQUEST
  // Unlike in KIP-704, replicas may join during recovery, which never ends if a replica stays down.
  if (proposed.isRecovering && !before.isRecovering) return kafkaErrors.INVALID_REQUEST
  const isEligible = isr.every((member) => isIsrEligible(image, { sender, before }, member))
  return isEligible ? undefined : kafkaErrors.INELIGIBLE_REPLICA
}

function isIsrEligible(
  image: MetadataImage,
  { sender, before }: Omit<Proposal, 'proposed'>,
  member: { nodeId: NodeId; brokerEpoch: bigint },
): boolean {
  const { nodeId, brokerEpoch } = member
  const broker = image.brokers.get(nodeId)
  if (broker === undefined) return false
  // A leader in controlled shutdown stays in the ISR until another replica can lead.
  if (!isActive(broker) && nodeId !== sender.nodeId) return false
  if (!isDirectoryOnline(broker, before)) return false
  if (brokerEpoch === -1n) return before.isr.includes(nodeId)
  return brokerEpoch === broker.brokerEpoch
}

function applyProposal(
  image: MetadataImage,
  { sender, topic, before, proposed }: Proposal & { topic: string },
  { settings }: DecideContext,
): PartitionImage {
  const { isRecovering, bump } = proposed
  const members = proposed.isr.map(({ nodeId }) => nodeId)
  // A leader in controlled shutdown transfers leadership as soon as possible.
  const remaining = sender.isShuttingDown ? members.filter((id) => id !== sender.nodeId) : members
  const targetIsr = remaining.length > 0 ? remaining : members
  const after = applyPartitionChange(
    before,
    { targetIsr, isRecovering, bump },
    changeContext(image, topic, { settings }),
  )
  // ELR members may be missing records that were acknowledged without a flush.
  const isNowFlushed =
    proposed.hasFlushed &&
    !before.isFlushed &&
    after.elr.length === 0 &&
    topicSetting(image, topic, { name: 'naru.flush', settings }) === 'ack'
  if (!isNowFlushed) return after
  const change = { targetIsr, isRecovering, bump, isFlushed: true }
  return applyPartitionChange(before, change, changeContext(image, topic, { settings }))
}

function errorResult({ topicId, partition }: ProposedIsr, error: KafkaError): AlteredPartition {
  const emptyState = { isr: [], leader: -1, leaderEpoch: -1, partitionEpoch: -1, minIsr: -1 }
  const flags = { isFlushed: false, isRecovering: false }
  return { topicId, partition, errorCode: error.code, ...emptyState, ...flags }
}
