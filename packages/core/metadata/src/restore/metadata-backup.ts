/**
 * The backup of the cluster metadata that is kept in the object store, from which a lost cluster is
 * restored. It has topics, configs, ACLs, quotas and users. Brokers, replicas and leaders are left
 * out, because the new cluster has its own. See docs/internals/CLUSTER-RESTORE.md.
 */

import {
  firstLeaderEpochOf,
  historyOf,
  listOf,
  reassignmentThrottleKey,
  resourceTypes,
  type TopicConfigName,
  topicConfigKey,
  topicConfigKeys,
  transactionStateTopic,
} from '@naru/model'
import {
  array,
  bytes,
  int16,
  int32,
  int64,
  nullableString,
  string,
  struct,
  tagged,
  uuid,
  type ValueOf,
} from '@naru/protocol'
import { configKey, type MetadataImage, type TopicImage } from '../image.ts'
import type { ReadonlyDeep } from '../readonly-deep.ts'
import { encodingLevel } from '../records/encoding-level.ts'
import { captureImage } from '../records/image-records.ts'
import {
  decodeMetadataRecords,
  encodeMetadataRecords,
  type MetadataRecord,
} from '../records/records.ts'
import { configList, deletedRemoteLog } from '../records/remote-log-codecs.ts'
import { queueTopicsKey } from '../settings/queue-topics.ts'
import { allRemoteStartOffsets } from '../topics/remote-start-offsets.ts'
import { highestLeaderEpoch } from './history.ts'

/** Keeps a command that restores settings far below the size limit of a log entry. */
const settingsPerBatch = 100
/** The records to process between two yields, which take a few milliseconds. */
const recordsPerStep = 20 * settingsPerBatch
/** The defaults that decide which records a topic keeps. */
const cleanupKeys = ['cleanup.policy', 'retention.bytes', 'retention.ms'] as const
type CleanupKey = (typeof cleanupKeys)[number]
const otherKeys = topicConfigKeys
  .filter(({ name, effect }) => effect !== 'accepted' && !cleanupKeys.some((key) => key === name))
  .map(({ name }) => name)

const accessRecords: ReadonlySet<MetadataRecord['type']> = new Set([
  'acl',
  'removeAcl',
  'clientQuota',
  'scramCredential',
  'removeScramCredential',
])

export const featureList = array(struct({ name: string, level: int16 }))
export const deletedRemoteLogList = array(deletedRemoteLog)

const startOffsetList = array(
  struct({ remoteLogId: string, partition: int32, startOffset: int64, leaderEpoch: int32 }),
)

export const backupTopic = struct({
  topicId: uuid,
  name: string,
  partitions: int32,
  replicationFactor: int16,
  remoteLogId: nullableString,
  configs: configList,
})

export const metadataBackup = struct({
  clusterId: string,
  /** Exceeds every leader epoch. It is rounded up, so that an election does not change it. */
  leaderEpoch: int32,
  nextProducerId: int64,
  features: featureList,
  /** The brokers' defaults for the cleanup of topics. */
  topicDefaults: configList,
  /** Encoded batches of the records for which {@link isRestorableSetting} holds. */
  settings: array(bytes),
  topics: array(backupTopic),
  deletedRemoteLogs: deletedRemoteLogList,
  /** The topics whose backups may be deleted. */
  deletedTopicIds: tagged(0, 0, array(uuid), []),
  /** The remaining defaults for topics. A restore only reports those that differ. */
  otherTopicDefaults: tagged(1, 0, configList, []),
  /** The log start offsets that the manifests may lack. */
  remoteStartOffsets: tagged(2, 0, startOffsetList, []),
  // Tag 3 is taken: the previous version stored its retention leases there.
})

export type BackupTopic = ReadonlyDeep<ValueOf<typeof backupTopic>>
export type MetadataBackup = ValueOf<typeof metadataBackup>
export type BackupPart<Field extends keyof MetadataBackup> = ReadonlyDeep<
  Pick<MetadataBackup, Field>
>

/** Where the bucket has the records of a topic. */
export type RecordSource = 'remote-log' | 'backup' | 'none'

/** {@link backUpInSteps} in one step. */
export function backUpMetadata(
  image: MetadataImage,
  defaultOf: (name: TopicConfigName) => string,
): MetadataBackup {
  const steps = backUpInSteps(image, defaultOf)
  for (;;) {
    const step = steps.next()
    if (step.done) return step.value
  }
}

/**
 * Backs up the image as it is in the first step, and pauses only if it is large. Omits
 * `__transaction_state`: its transactions could not be completed on the restored logs.
 */
export function* backUpInSteps(
  image: MetadataImage,
  defaultOf: (name: TopicConfigName) => string,
): Generator<void, MetadataBackup> {
  const records = captureImage({ ...image, topics: new Map(), deletedIds: new Set() })
  return {
    clusterId: image.clusterId,
    leaderEpoch: firstLeaderEpochOf(historyOf(highestLeaderEpoch(image)) + 1),
    nextProducerId: image.nextProducerId,
    features: Array.from(image.features, ([name, level]) => ({ name, level })),
    topicDefaults: cleanupKeys.map((name) => ({ name, value: defaultOf(name) })),
    otherTopicDefaults: otherKeys.map((name) => ({ name, value: defaultOf(name) })),
    topics: [...image.topics.values()]
      .filter(({ name }) => name !== transactionStateTopic)
      .map((it) => backUpTopic(image, it)),
    deletedRemoteLogs: [...image.deletedRemoteLogs.values()] as MetadataBackup['deletedRemoteLogs'],
    deletedTopicIds: [...image.deletedIds],
    remoteStartOffsets: allRemoteStartOffsets(image),
    // This field must come last. It yields, and the image may change in the meantime.
    settings: yield* encodeSettings(records, encodingLevel(image, [])),
  }
}

function* encodeSettings(
  records: Iterable<MetadataRecord>,
  level: number,
): Generator<void, Buffer[]> {
  const groups: MetadataRecord[][] = []
  // A restore skips the users that exist, so all credentials of a user must be in one batch.
  const credentials = new Map<string, MetadataRecord[]>()
  let count = 0
  for (const record of records) {
    if (++count % recordsPerStep === 0) yield
    if (!isRestorableSetting(record)) continue
    const user = record.type === 'scramCredential' ? record.name : undefined
    const group = (user === undefined ? undefined : credentials.get(user)) ?? []
    if (group.length === 0) groups.push(group)
    group.push(record)
    if (user !== undefined) credentials.set(user, group)
  }
  const batches: Buffer[] = []
  for (let from = 0; from < groups.length; from += settingsPerBatch) {
    if (from > 0 && from % recordsPerStep === 0) yield
    batches.push(encodeMetadataRecords(groups.slice(from, from + settingsPerBatch).flat(), level))
  }
  return batches
}

/** ACLs, quotas, users, and the configs of groups and of all brokers. */
export function isRestorableSetting(record: MetadataRecord): boolean {
  if (record.type !== 'config') return accessRecords.has(record.type)
  const { resourceType, resourceName, name } = record
  if (resourceType === resourceTypes.group) return true
  return (
    resourceType === resourceTypes.broker && resourceName === '' && name !== reassignmentThrottleKey
  )
}

/** The names of the topics that the queues of a backup list. Throws DecodeError. */
export function topicsOfQueues({ settings }: Pick<MetadataBackup, 'settings'>): Set<string> {
  const topicsOf = (record: MetadataRecord) =>
    record.type === 'config' && record.name === queueTopicsKey ? listOf(record.value ?? '') : []
  return new Set(settings.flatMap((batch) => decodeMetadataRecords(batch).flatMap(topicsOf)))
}

type Defaults = Pick<MetadataBackup, 'topicDefaults'>

export function recordSourceOf(backup: Defaults, topic: BackupTopic): RecordSource {
  if (topic.remoteLogId !== null) return 'remote-log'
  return hasPolicy(backup, topic, 'compact') ? 'backup' : 'none'
}

/** The configured limits of the restored topic. -1 means no limit. */
export function retentionOf(
  backup: Defaults,
  topic: BackupTopic,
): { retentionMs: number; retentionBytes: number } {
  const limit = (key: CleanupKey) =>
    hasPolicy(backup, topic, 'delete') ? Number(cleanupSetting(backup, topic, key) ?? -1) : -1
  return { retentionMs: limit('retention.ms'), retentionBytes: limit('retention.bytes') }
}

/** Whether the topic gets the built-in retention if it is restored on brokers that have it. */
export function leavesRetentionUnset(backup: MetadataBackup, topic: BackupTopic): boolean {
  const key = topicConfigKey('retention.ms')
  if (topic.configs.some(({ name }) => name === key?.name)) return false
  if (cleanupSetting(backup, topic, 'retention.ms') !== key?.default) return false
  const dynamic = dynamicKeys.getOrInsertComputed(backup, ({ settings }) => {
    const records = settings.flatMap((batch) => decodeMetadataRecords(batch))
    return new Set(records.flatMap((it) => (it.type === 'config' ? it.name : [])))
  })
  return !dynamic.has(key?.synonym ?? '')
}

/** The names of the configs that a backup sets. A restore asks for each of its partitions. */
const dynamicKeys = new WeakMap<MetadataBackup, Set<string>>()

function hasPolicy(backup: Defaults, topic: BackupTopic, policy: 'compact' | 'delete'): boolean {
  return listOf(cleanupSetting(backup, topic, 'cleanup.policy') ?? '').includes(policy)
}

function cleanupSetting({ topicDefaults }: Defaults, { configs }: BackupTopic, key: CleanupKey) {
  return [...configs, ...topicDefaults].find(({ name }) => name === key)?.value
}

export function backUpTopic(image: MetadataImage, { topicId, name, partitions }: TopicImage) {
  const [first] = partitions
  const overrides = image.configs.get(configKey(resourceTypes.topic, name)) ?? []
  return {
    topicId,
    name,
    partitions: partitions.length,
    replicationFactor: first ? first.replicas.length - first.removingReplicas.length : 1,
    remoteLogId: image.remoteLogIds.get(topicId) ?? null,
    // The lists of throttled replicas are left out, because they name this cluster's brokers.
    configs: [...overrides]
      .filter(([key]) => !key.endsWith('.throttled.replicas'))
      .map(([key, value]) => ({ name: key, value })),
  }
}
