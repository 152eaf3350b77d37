/** Fills an empty cluster from a backup of another. See docs/internals/CLUSTER-RESTORE.md. */
import { DecodeError, max } from '@naru/base'
import {
  isError,
  type KafkaError,
  kafkaErrors,
  type NodeId,
  type Result,
  resourceTypes,
  topicPartitionKey,
  upgradeTypes,
} from '@naru/model'
import { scramCredentialKey } from '../access/scram-credentials.ts'
import type { DecideContext } from '../controller-settings.ts'
import type { MetadataImage } from '../image.ts'
import { isActive } from '../partitions/replicas.ts'
import { firstProducerIdAfterRestore, recoveryEpochGap } from '../quorum/quorum-recovery.ts'
import { unregisteredVoters } from '../quorum/roles.ts'
import type { ReadonlyDeep } from '../readonly-deep.ts'
import { decodeMetadataRecords, type MetadataRecord } from '../records/records.ts'
import { topicDefault } from '../settings/broker-settings.ts'
import { naruVersion, validateTieringEnabled } from '../settings/feature-levels.ts'
import { decideUpdateFeatures } from '../settings/features.ts'
import { assignReplicas } from '../topics/replica-assignment.ts'
import { newPartition } from '../topics/topics.ts'
import { type BackupTopic, isRestorableSetting, type MetadataBackup } from './metadata-backup.ts'

const { INVALID_REQUEST } = kafkaErrors
const maxLeaderEpoch = 2 ** 31 - 1 - recoveryEpochGap

type Records = Result<readonly MetadataRecord[]>
type Backup<Fields extends keyof MetadataBackup> = ReadonlyDeep<Pick<MetadataBackup, Fields>>

/** Whether the cluster's state may still lack something that the bucket has. */
export function isRestoring({ restore }: MetadataImage): boolean {
  return restore !== undefined && restore.phase !== 'complete'
}

/** The names of the partitions that are not known to have a leader with their restored records. */
export function loadingPartitions({ topics }: MetadataImage): string[] {
  return [...topics.values()].flatMap(({ name, partitions }) =>
    partitions
      .filter(({ isRecovering, isr }) => isRecovering && isr.length <= 1)
      .map(({ partition }) => topicPartitionKey(name, partition)),
  )
}

/** The first request fixes the epochs, so that concurrent and repeated runs agree on them. */
export function decideBeginRestore(
  image: MetadataImage,
  request: Backup<'leaderEpoch' | 'nextProducerId' | 'features'> & { readonly ownerEpoch: number },
  context: DecideContext,
): Records {
  if (image.restore !== undefined) return []
  const rejection = validateTieringEnabled(image) ?? validateTarget(image, context.voterIds ?? [])
  if (rejection !== undefined) return rejection
  const leaderEpoch = request.leaderEpoch + recoveryEpochGap
  if (leaderEpoch > maxLeaderEpoch)
    return INVALID_REQUEST.withMessage(
      `Leader epoch must be <= ${maxLeaderEpoch}, got ${leaderEpoch}`,
    )
  const features = decideFeatures(image, request, context)
  if (isError(features)) return features
  const used = { ...image, nextProducerId: max(image.nextProducerId, request.nextProducerId) }
  return [
    { type: 'clusterRestore', phase: 'creating', ownerEpoch: request.ownerEpoch, leaderEpoch },
    {
      type: 'producerIds',
      nextProducerId: firstProducerIdAfterRestore(used, BigInt(context.nowMs)),
    },
    ...features,
  ]
}

function validateTarget(image: MetadataImage, voterIds: readonly NodeId[]): KafkaError | undefined {
  const [topic] = image.topics.keys()
  if (topic !== undefined) {
    return INVALID_REQUEST.withMessage(
      `The cluster must be empty, but has topic ${topic}. Start a new cluster, and keep its clients and services stopped`,
    )
  }
  if (image.remoteStoreId !== undefined)
    return INVALID_REQUEST.withMessage('The cluster already owns an object store')
  const inactive = [...image.brokers.values()].filter((broker) => !isActive(broker))
  const missing = [...unregisteredVoters(image, voterIds), ...inactive.map(({ nodeId }) => nodeId)]
  if (missing.length === 0) return undefined
  const message = `All brokers must be running, but ${missing.join(', ')} is not`
  return kafkaErrors.REPLICA_NOT_AVAILABLE.withMessage(message)
}

/** `naru.version` may be higher than in the backup. */
function decideFeatures(
  image: MetadataImage,
  { features }: Backup<'features'>,
  context: DecideContext,
): Records {
  const updates = features.flatMap(({ name, level }) => {
    const isLower = level < (image.features.get(name) ?? 0)
    const upgradeType = isLower ? upgradeTypes['safe-downgrade'] : upgradeTypes.upgrade
    return isLower && name === naruVersion ? [] : [{ name, level, upgradeType }]
  })
  const { records, response } = decideUpdateFeatures(
    image,
    { updates, validateOnly: false },
    context,
  )
  return isError(response) ? response : records
}

/** Settings precede the topics, which ACLs must protect. The cluster keeps its own users. */
export function decideRestoreSettings(
  image: MetadataImage,
  { settings, deletedRemoteLogs }: Backup<'settings' | 'deletedRemoteLogs'>,
): Records {
  if (image.restore?.phase !== 'creating' || image.topics.size > 0) return []
  const isOwnUser = (record: MetadataRecord) =>
    record.type === 'scramCredential' &&
    image.scramCredentials.has(scramCredentialKey(record.name, record.mechanism))
  try {
    const records = settings.flatMap((batch) => decodeMetadataRecords(batch))
    return [
      ...records.filter((record) => isRestorableSetting(record) && !isOwnUser(record)),
      ...deletedRemoteLogs.map((deleted) => ({ type: 'removeRemoteLog', ...deleted }) as const),
    ]
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error
    return INVALID_REQUEST.withMessage(error.message)
  }
}

interface RestoredTopic extends Backup<'topicDefaults'> {
  readonly topic: BackupTopic
  /** Whether the leaders must obtain records from the bucket before they lead. */
  readonly hasRecords: boolean
}

/** Creates a topic under its old id. Its configs were validated when they were set. */
export function decideRestoreTopic(
  image: MetadataImage,
  { topic, topicDefaults, hasRecords }: RestoredTopic,
  { settings, voterIds = [] }: DecideContext,
): Records {
  const { restore } = image
  const { topicId, name, remoteLogId, replicationFactor } = topic
  if (restore?.phase !== 'creating' || image.topics.has(name) || image.deletedIds.has(topicId))
    return []
  const assignment = assignReplicas(image, {
    firstPartition: 0,
    count: topic.partitions,
    replicationFactor,
    start: image.topics.size,
    defaults: settings.defaults,
    voterIds,
  })
  if (isError(assignment)) return assignment
  const defaultOf = (key: string) => topicDefault(image, key, settings)
  // A shorter default retention would otherwise delete the records that were just restored.
  // A leader loads a backup only if it takes the topic for compacted, whatever its own default.
  const pinned = topicDefaults.filter(
    ({ name: key, value }) => value !== defaultOf(key) || value.includes('compact'),
  )
  const configs = new Map([...pinned, ...topic.configs].map((it) => [it.name, it.value]))
  const settingOf = (key: string) => configs.get(key) ?? defaultOf(key)
  const records: MetadataRecord[] = [{ type: 'topic', topicId, name }]
  if (remoteLogId !== null) records.push({ type: 'remoteLog', remoteLogId, topicId })
  const resource = { resourceType: resourceTypes.topic, resourceName: name }
  for (const [key, value] of configs)
    records.push({ type: 'config', ...resource, name: key, value })
  for (const [partition, replicas] of assignment.entries()) {
    const created = newPartition(image, { topicId, partition, replicas, settingOf })
    // As after an unclean election, only the leader is complete (rule T6).
    const recovering = hasRecords && { isr: [created.leader], isRecovering: true }
    records.push({ ...created, ...recovering, leaderEpoch: restore.leaderEpoch })
  }
  return records
}

/** Declares that all topics exist, and completes the restore if their records are loaded. */
export function decideFinishRestore(image: MetadataImage): Records {
  const { restore } = image
  if (restore === undefined || restore.phase === 'complete') return []
  const phase = loadingPartitions(image).length === 0 ? 'complete' : 'loading'
  return phase === restore.phase ? [] : [{ type: 'clusterRestore', ...restore, phase }]
}
