/** Fills an empty cluster from a backup of another. See docs/internals/CLUSTER-RESTORE.md. */
import { max } from '@naru/base'
import {
  isError,
  type KafkaError,
  kafkaErrors,
  listOf,
  type NodeId,
  type Result,
  resourceTypes,
  topicPartitionKey,
  upgradeTypes,
} from '@naru/model'
import type { DecideContext } from '../controller-settings.ts'
import { configKey, type MetadataImage } from '../image.ts'
import { isActive } from '../partitions/replicas.ts'
import { firstProducerIdAfterRestore, recoveryEpochGap } from '../quorum/quorum-recovery.ts'
import { unregisteredVoters } from '../quorum/roles.ts'
import type { MetadataRecord } from '../records/records.ts'
import { naruVersion, validateTieringEnabled } from '../settings/feature-levels.ts'
import { decideUpdateFeatures } from '../settings/features.ts'
import type { BackupPart } from './metadata-backup.ts'

const { INVALID_REQUEST } = kafkaErrors
export const maxLeaderEpoch = 2 ** 31 - 1 - recoveryEpochGap

type Records = Result<readonly MetadataRecord[]>

/** Whether the cluster's state may still lack something that the bucket has. */
export function isRestoring({ restore }: MetadataImage): boolean {
  return restore !== undefined && restore.phase !== 'complete'
}

/** Whether no replica may lead, because the store may have records that the disks lack. */
export function isHeld(_image: MetadataImage): boolean {
  return false
}

/** The names of the partitions that are not known to have a leader with their restored records. */
export function loadingPartitions({ topics }: MetadataImage): string[] {
  return [...topics.values()].flatMap(({ name, partitions }) =>
    partitions
      .filter((it) => it.electionCause !== 'clean')
      .map(({ partition }) => topicPartitionKey(name, partition)),
  )
}

/** Rule B4: a leader loads its backup only while the topic's own `cleanup.policy` has compact. */
export function validateLoadingTopic(
  image: MetadataImage,
  topic: string,
  nextPolicy = '',
): KafkaError | undefined {
  if (!isRestoring(image) || listOf(nextPolicy).includes('compact')) return undefined
  const policy = image.configs.get(configKey(resourceTypes.topic, topic))?.get('cleanup.policy')
  if (!listOf(policy ?? '').includes('compact')) return undefined
  if (!image.topics.get(topic)?.partitions.some((it) => it.electionCause !== 'clean'))
    return undefined
  return kafkaErrors.INVALID_CONFIG.withMessage(
    `cleanup.policy of topic ${topic} must include compact until naru cluster restore has loaded its records`,
  )
}

/** The first request fixes the epochs, so that concurrent and repeated runs agree on them. */
export function decideBeginRestore(
  image: MetadataImage,
  request: BackupPart<'leaderEpoch' | 'nextProducerId' | 'features'> & {
    readonly ownerEpoch: number
  },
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
  if (image.remoteStoreId !== undefined) {
    return INVALID_REQUEST.withMessage(
      'The cluster already owns another object store. Empty the directories of all its nodes, and start them with this naru.remote.storage.url',
    )
  }
  const inactive = [...image.brokers.values()].filter((broker) => !isActive(broker))
  const missing = [...unregisteredVoters(image, voterIds), ...inactive.map(({ nodeId }) => nodeId)]
  if (missing.length === 0) return undefined
  const message = `All brokers must be running, but ${missing.join(', ')} is not`
  return kafkaErrors.REPLICA_NOT_AVAILABLE.withMessage(message)
}

/** `naru.version` may be higher than in the backup. */
function decideFeatures(
  image: MetadataImage,
  { features }: BackupPart<'features'>,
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

/** Declares that all topics exist, and completes the restore if their records are loaded. */
export function decideFinishRestore(image: MetadataImage): Records {
  const { restore } = image
  if (restore === undefined || restore.phase === 'complete') return []
  const phase = loadingPartitions(image).length === 0 ? 'complete' : 'loading'
  return phase === restore.phase ? [] : [{ type: 'clusterRestore', ...restore, phase }]
}
