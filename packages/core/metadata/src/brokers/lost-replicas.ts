/**
 * Handles a broker's report that some of its replicas have lost data. Such a replica is
 * *discarded*: it leaves the ISR and the eligible leader replicas (ELR), so that it is not elected
 * until it has copied the leader again. The best remaining copy may be kept; see `canDiscard`. Rule
 * T6 is in docs/internals/TIERED-STORAGE.md.
 */
import { isError, type Result, type TopicId } from '@naru/model'
import type { DecideContext } from '../controller-settings.ts'
import type { Decision } from '../decision.ts'
import type { BrokerImage, MetadataImage } from '../image.ts'
import type { PartitionImage } from '../partition-image.ts'
import { applyPartitionChange } from '../partitions/partition-change.ts'
import { changeContext, isAvailable } from '../partitions/replicas.ts'
import { type ChangedPartition, partitionRecords } from '../records/partition-records.ts'
import { type BrokerKey, currentBroker } from './brokers.ts'

/**
 * - `end`: the tail of the log may be missing; the prefix is intact.
 * - `everything`: no part of the log can be trusted.
 * - `unknown`: the log is missing and may never have existed, because the previous process exited
 *   just after the partition was created.
 */
export const lossKinds = ['end', 'everything', 'unknown'] as const

export interface LostReplica {
  readonly topicId: TopicId
  readonly partition: number
  readonly lost: (typeof lossKinds)[number]
}

export interface LostReplicaResult {
  readonly topicId: TopicId
  readonly partition: number
  /**
   * The replica lost its eligibility and may be re-replicated. False if it is the best remaining
   * copy and stays in use.
   */
  readonly isDiscarded: boolean
}

export function decideLostReplicas(
  image: MetadataImage,
  request: BrokerKey & { readonly isStarting: boolean; readonly replicas: readonly LostReplica[] },
  context: DecideContext,
): Decision<Result<{ readonly replicas: readonly LostReplicaResult[] }>> {
  const broker = currentBroker(image, request)
  if (isError(broker)) return { records: [], response: broker }
  const changes: ChangedPartition[] = []
  const seen = new Set<PartitionImage>()
  const replicas = request.replicas.map(({ topicId, partition, lost }) => {
    const topic = image.topicsById.get(topicId)
    const before = topic?.partitions[partition]
    const isMissing = lost === 'end' || (request.isStarting && lost === 'everything')
    const isAssigned = before?.replicas.includes(broker.nodeId) ?? false
    const isReplaceable = before !== undefined && canDiscard(image, { broker, before, isMissing })
    const isDiscarded = isAssigned && isReplaceable
    if (topic === undefined || before === undefined || !isDiscarded || seen.has(before)) {
      return { topicId, partition, isDiscarded }
    }
    seen.add(before)
    const { nodeId } = broker
    const targetIsr = before.isr.filter((other) => other !== nodeId)
    // `isWiped` starts a new leader epoch, in which the leader forgets what this replica has
    // acknowledged. A process that is starting has not acknowledged anything yet.
    const isWiped = lost === 'everything' && !request.isStarting
    const unclean = { nodeId, lost: lost === 'end' ? lost : 'everything' } as const
    const change = { targetIsr, unclean, isWiped }
    const after = applyPartitionChange(before, change, changeContext(image, topic.name, context))
    if (after !== before) changes.push({ before, after })
    return { topicId, partition, isDiscarded }
  })
  return { records: partitionRecords(changes), response: { replicas } }
}

/**
 * The last complete replica is kept, since its readable part is the best available copy. However, a
 * replica with missing records must not lead, because followers would truncate to match it. An
 * unclean election then selects the best replica.
 */
function canDiscard(
  image: MetadataImage,
  lost: { broker: BrokerImage; before: PartitionImage; isMissing: boolean },
): boolean {
  const { broker, before, isMissing } = lost
  const { nodeId } = broker
  const { isr, elr, replicas } = before
  if (isMissing && replicas.length > 1) return true
  // A tiered partition gives up even its only replica, which forces an unclean election. Only after
  // one does a leader skip to the end of the remote log, and not reuse its offsets (rule T6).
  if (isMissing && image.remoteLogIds.has(before.topicId)) return true
  const others = isr.filter((other) => other !== nodeId)
  if (!isr.includes(nodeId)) return others.length > 0 || elr.some((other) => other !== nodeId)
  return others.some((other) => isAvailable(image, before, other))
}
