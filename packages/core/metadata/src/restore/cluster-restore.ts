/**
 * The controller's part in reconciling a cluster with its object store.
 *
 * A cluster starts a new history when it goes back in time: on restored or empty disks, or after a
 * quorum recovery. The store may then have data that the disks lack. The cluster is held, so that
 * no replica leads, until it has taken the store over and has created its topics. If the store is
 * ahead, an operator first chooses whether the store or the disks prevail. The phases are
 * `comparing`, `fencing` the previous owner, `creating` topics, `loading` their records, and
 * `complete`. See docs/internals/CLUSTER-RESTORE.md.
 *
 * Rule H2 is in docs/internals/decisions/0015-one-history.md.
 */
import {
  isError,
  type KafkaError,
  kafkaErrors,
  listOf,
  type NodeId,
  type Result,
  resourceTypes,
  type TopicId,
  topicPartitionKey,
  upgradeTypes,
} from '@naru/model'
import type { DecideContext } from '../controller-settings.ts'
import type { Decision } from '../decision.ts'
import { type ClusterRestore, configKey, type MetadataImage } from '../image.ts'
import type { PartitionImage } from '../partition-image.ts'
import { isActive } from '../partitions/replicas.ts'
import { unregisteredVoters } from '../quorum/roles.ts'
import type { MetadataRecord, RecordOf } from '../records/records.ts'
import { baselineCommit, baselineLevel, naruVersion } from '../settings/feature-levels.ts'
import { decideUpdateFeatures } from '../settings/features.ts'
import { allRemoteStartOffsets, removalOf } from '../topics/remote-start-offsets.ts'
import { enterHistory, maxLeaderEpoch, startHistory } from './history.ts'
import type { BackupPart } from './metadata-backup.ts'

const { INVALID_REQUEST, REPLICA_NOT_AVAILABLE } = kafkaErrors

type Records = Result<readonly MetadataRecord[]>

/** Whether the cluster's state may still lack something that the bucket has. */
export function isRestoring({ restore }: MetadataImage): boolean {
  return restore !== undefined && restore.phase !== 'complete'
}

/** Rule H2: whether no replica may lead, because it is not settled where its log continues. */
export function isHeld(image: MetadataImage): boolean {
  return isRestoring(image) && image.restore?.phase !== 'loading'
}

/**
 * Whether a choice between the disks and the store can be made. A takeover that needed none may
 * still find that the previous owner has uploaded more in the meantime.
 */
export function isUndecided({ restore }: MetadataImage): boolean {
  if (restore === undefined || restore.phase === 'comparing') return true
  return restore.phase === 'fencing' && restore.choice === 'none'
}

/** Whether the cluster is restored into empty disks, as it always was in older versions. */
export function wasEmpty({ restore, history }: MetadataImage): boolean {
  return restore === undefined || history === undefined || history.cause === 'restored-from-store'
}

/**
 * Rejects an action that could invalidate the plan of a restore. For example, a new topic could
 * take the name of one that is yet to be restored.
 */
export function validateNotHeld(image: MetadataImage, action: string): KafkaError | undefined {
  if (!isHeld(image)) return undefined
  return REPLICA_NOT_AVAILABLE.withMessage(
    `Cannot ${action} until naru cluster restore has finished`,
  )
}

/** Whether the leader has yet to get its records from the store. Older versions gave no cause. */
export function isLoading({ electionCause }: Pick<PartitionImage, 'electionCause'>): boolean {
  return electionCause === 'store' || electionCause === 'unknown'
}

/**
 * The partitions that a restore waits for. A tiered partition without a leader is not among them,
 * because its next leader reads the remote log in any case.
 */
export function loadingPartitions({ topics, remoteLogIds }: MetadataImage): string[] {
  return [...topics.values()].flatMap(({ name, topicId, partitions }) =>
    partitions
      .filter((it) => isLoading(it) && (it.leader >= 0 || !remoteLogIds.has(topicId)))
      .map(({ partition }) => topicPartitionKey(name, partition)),
  )
}

/**
 * Rule B4: rejects removing `compact` from a topic that is still being restored. A leader loads a
 * backup only for a compacted topic, so the partition would come back without its records.
 */
export function validateLoadingTopic(
  image: MetadataImage,
  topic: string,
  nextPolicy = '',
): KafkaError | undefined {
  if (!isRestoring(image) || listOf(nextPolicy).includes('compact')) return undefined
  const policy = image.configs.get(configKey(resourceTypes.topic, topic))?.get('cleanup.policy')
  if (!listOf(policy ?? '').includes('compact')) return undefined
  if (!image.topics.get(topic)?.partitions.some(isLoading)) return undefined
  return kafkaErrors.INVALID_CONFIG.withMessage(
    `cleanup.policy of topic ${topic} must include compact until naru cluster restore has loaded its records`,
  )
}

/** `leaderEpoch` and `nextProducerId` are the highest that the store has seen. */
interface RestoreStart extends BackupPart<'leaderEpoch' | 'nextProducerId' | 'features'> {
  readonly storeId: string
  readonly choice: ClusterRestore['choice']
}

/**
 * Records the choice of a held or an empty cluster. Its history becomes the store's owner, under
 * its first leader epoch. If the store has seen later epochs or ids, another history starts first.
 */
export function decideBeginRestore(
  image: MetadataImage,
  request: RestoreStart,
  context: DecideContext,
): Records {
  const { history, restore, backupStamp } = image
  const { choice, storeId, leaderEpoch: usedLeaderEpoch, nextProducerId: usedProducerId } = request
  if (!isUndecided(image) || (restore?.phase === 'fencing' && choice === 'none')) return []
  if (usedLeaderEpoch >= maxLeaderEpoch)
    return INVALID_REQUEST.withMessage(
      `Leader epoch must be < ${maxLeaderEpoch}, got ${usedLeaderEpoch}`,
    )
  const features =
    (restore === undefined ? (validateEmpty(image) ?? validateBaseline(request)) : undefined) ??
    (choice === 'store' ? validateAllRunning(image, context.voterIds ?? []) : undefined) ??
    decideFeatures(image, request, context)
  if (isError(features)) return features
  if (restore?.phase === 'fencing')
    return [...features, { type: 'clusterRestore', ...restore, choice }]
  const held = restore && history
  const isAboveStore =
    held !== undefined &&
    held.firstLeaderEpoch > usedLeaderEpoch &&
    image.nextProducerId >= usedProducerId
  const cause = held?.cause ?? 'restored-from-store'
  const start = { cause, nowMs: context.nowMs, hasRemoteStorage: true } as const
  const started = isAboveStore
    ? []
    : startHistory(image, { ...start, usedLeaderEpoch, usedProducerId })
  const { firstLeaderEpoch } = (started.find(({ type }) => type === 'history') ??
    held) as RecordOf<'history'>
  const epochs = { ownerEpoch: firstLeaderEpoch, leaderEpoch: firstLeaderEpoch }
  return [
    ...started,
    ...features,
    { type: 'remoteStore', storeId, backupStamp },
    { type: 'clusterRestore', phase: 'fencing', choice, ...epochs },
  ]
}

function validateEmpty(image: MetadataImage): KafkaError | undefined {
  const [topic] = image.topics.keys()
  if (topic !== undefined) {
    return INVALID_REQUEST.withMessage(
      `The cluster must be empty, but has topic ${topic}. Start a new cluster, and keep its clients and services stopped`,
    )
  }
  if (image.remoteStoreId !== undefined) {
    return INVALID_REQUEST.withMessage(
      'The cluster already owns another object store. Empty the directories of all its nodes, and start them with this naru.remote.storage.url',
    )
  }
  return undefined
}

function validateBaseline({ features }: BackupPart<'features'>): KafkaError | undefined {
  const level = features.find(({ name }) => name === naruVersion)?.level
  if (level === undefined || level >= baselineLevel) return undefined
  return INVALID_REQUEST.withMessage(
    `The backup in the store is at ${naruVersion} ${level}, but this version requires ${baselineLevel}. Restore it into a new cluster of commit ${baselineCommit}, and then upgrade that cluster. See docs/guides/UPGRADES.md#earlier-versions`,
  )
}

/** Every broker must get its share of the replicas, and delete the logs that are replaced. */
function validateAllRunning(image: MetadataImage, voterIds: readonly NodeId[]) {
  const inactive = [...image.brokers.values()].filter((broker) => !isActive(broker))
  const missing = [...unregisteredVoters(image, voterIds), ...inactive.map(({ nodeId }) => nodeId)]
  if (missing.length === 0) return undefined
  return REPLICA_NOT_AVAILABLE.withMessage(
    `All brokers must be running, but ${missing.join(', ')} is not. Start it: on an empty disk if it has lost its own, and after naru quorum rejoin if it predates a recovery`,
  )
}

/** Adopts the backup's feature levels, except that `naru.version` is never lowered. */
function decideFeatures(
  image: MetadataImage,
  { features }: BackupPart<'features'>,
  context: DecideContext,
): Records {
  const updates = features.flatMap(({ name, level }) => {
    const current = image.features.get(name) ?? 0
    if (name === naruVersion && level <= current) return []
    const upgradeType = level < current ? upgradeTypes['safe-downgrade'] : upgradeTypes.upgrade
    return [{ name, level, upgradeType }]
  })
  const { records, response } = decideUpdateFeatures(
    image,
    { updates, validateOnly: false },
    context,
  )
  return isError(response) ? response : records
}

/**
 * Removes the topics that the store replaces or has deleted. Two brokers may run the same restore,
 * so the phase changes in the same batch. Otherwise the slower one could remove a topic that the
 * faster one has already restored.
 */
export function decideClearTopics(
  image: MetadataImage,
  { topicIds }: { readonly topicIds: readonly TopicId[] },
  context: DecideContext,
): Records | Decision<object> {
  const { restore } = image
  if (restore?.phase !== 'fencing') return []
  const entered = enterHistory(image, context)
  if (entered.records.length > 0) return { ...entered, isPartial: true }
  const removals = [...new Set(topicIds)]
    .filter((topicId) => image.topicsById.has(topicId))
    .map((topicId) => ({ type: 'removeTopic', topicId, pendingBrokers: null }) as const)
  // The log start offsets in the metadata are obsolete now. The takeover has written them to the
  // store, or the operator has chosen the store's own.
  const startOffsets = allRemoteStartOffsets(image).map(removalOf)
  return [...startOffsets, ...removals, { type: 'clusterRestore', ...restore, phase: 'creating' }]
}

/** Declares that all topics exist, and completes the restore if their records are loaded. */
export function decideFinishRestore(image: MetadataImage): Records {
  const { restore } = image
  if (restore?.phase !== 'creating' && restore?.phase !== 'loading') return []
  const phase = loadingPartitions(image).length === 0 ? 'complete' : 'loading'
  return phase === restore.phase ? [] : [{ type: 'clusterRestore', ...restore, phase }]
}
