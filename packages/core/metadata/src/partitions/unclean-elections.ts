/**
 * Finds the leaderless partitions that get an unclean election without an operator: those with
 * `unclean.leader.election.enable`, and those whose last eligible replica was restored from a copy.
 */
import type { NodeId, TopicId } from '@naru/model'
import type { ControllerSettings } from '../controller-settings.ts'
import type { MetadataImage } from '../image.ts'
import type { PartitionImage } from '../partition-image.ts'
import type { MetadataRecord } from '../records/records.ts'
import { inheritSettings } from '../settings/static-configs.ts'
import { isAvailable, topicSetting } from './replicas.ts'

/** A replica and the end of its log. */
export interface Candidate {
  readonly nodeId: NodeId
  readonly brokerEpoch: bigint
  readonly lastEpoch: number
  readonly logEndOffset: bigint
}

export const uncleanElectionKey = 'unclean.leader.election.enable'

export interface LogEndQuery {
  readonly topicId: TopicId
  readonly partition: number
  readonly replicas: readonly NodeId[]
}

/** Queries each partition's replicas for their log ends. Replicas that time out are omitted. */
export type LogEnds = (
  partitions: readonly LogEndQuery[],
) => Promise<readonly (readonly Candidate[])[]>

export function allowsUnclean(
  image: MetadataImage,
  topic: string,
  settings: ControllerSettings,
): boolean {
  return topicSetting(image, topic, { name: uncleanElectionKey, settings }) === 'true'
}

/**
 * Whether the last replica in the ISR or ELR turned out to be restored from a copy. The election
 * then waits for all replicas, because choosing the best of them loses no record that still exists
 * (rule D19 in docs/internals/REPLICATION.md).
 */
export function awaitsAllReplicas({
  isr,
  elr,
  lastKnownElr,
  isRecovering,
}: Pick<PartitionImage, 'isr' | 'elr' | 'lastKnownElr' | 'isRecovering'>): boolean {
  return isRecovering && isr.length === 0 && elr.length === 0 && lastKnownElr.length > 0
}

/** Yields each such partition with its available replicas, if it has any. */
export function* uncleanElectionCandidates(
  image: MetadataImage,
  own: ControllerSettings,
): Generator<LogEndQuery> {
  const settings = inheritSettings(image, own)
  for (const { name, topicId, partitions } of image.topics.values()) {
    let isAllowed: boolean | undefined
    for (const state of partitions) {
      if (state.leader !== -1) continue
      isAllowed ??= allowsUnclean(image, name, settings)
      if (!isAllowed && !awaitsAllReplicas(state)) continue
      const replicas = state.replicas.filter((id) => isAvailable(image, state, id))
      const required = isAllowed ? 1 : state.replicas.length
      if (replicas.length >= required) yield { topicId, partition: state.partition, replicas }
    }
  }
}

/** Whether these records may make an unclean election possible. */
export function mayNeedUncleanElection(records: readonly MetadataRecord[]): boolean {
  return records.some((record) => {
    switch (record.type) {
      case 'partition':
        return record.leader === -1
      case 'partitionStates':
        return record.partitions.some(({ leader }) => leader === -1)
      case 'brokerState':
        return !record.isFenced
      case 'config':
        return record.name === uncleanElectionKey
      default:
        return false
    }
  })
}
