/**
 * Turns the settings and topics of a metadata backup into metadata records, in the phase `creating`
 * of a restore from the object store (see `cluster-restore.ts`). Rule B3 is in
 * docs/internals/CLUSTER-RESTORE.md.
 */
import { DecodeError } from '@naru/base'
import { isError, kafkaErrors, type Result, resourceTypes } from '@naru/model'
import type { DecideContext } from '../controller-settings.ts'
import { configKey, type MetadataImage } from '../image.ts'
import { recoverFromStore } from '../partitions/elections.ts'
import { decodeMetadataRecords, type MetadataRecord } from '../records/records.ts'
import { topicDefault } from '../settings/broker-settings.ts'
import { assignReplicas } from '../topics/replica-assignment.ts'
import { newPartition } from '../topics/topics.ts'
import { type BackupPart, type BackupTopic, isRestorableSetting } from './metadata-backup.ts'

type Records = Result<readonly MetadataRecord[]>

/**
 * Applies a batch of ACLs, quotas, users and configs. Also adopts the old cluster's lists of
 * deleted topics, whose objects have yet to be removed from the store.
 */
export function decideRestoreSettings(
  image: MetadataImage,
  {
    settings,
    deletedRemoteLogs,
    deletedTopicIds: topicIds,
  }: BackupPart<'settings' | 'deletedRemoteLogs' | 'deletedTopicIds'>,
): Records {
  if (image.restore?.phase !== 'creating') return []
  try {
    return [
      ...settings.flatMap((batch) => decodeMetadataRecords(batch)).filter(isRestorableSetting),
      ...deletedRemoteLogs.map((deleted) => ({ type: 'removeRemoteLog', ...deleted }) as const),
      ...(topicIds.length > 0 ? [{ type: 'deletedTopicIds', topicIds } as const] : []),
    ]
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error
    return kafkaErrors.INVALID_REQUEST.withMessage(error.message)
  }
}

interface RestoredTopic extends BackupPart<'topicDefaults'> {
  readonly topic: BackupTopic
  /** The partitions whose leaders must obtain records from the bucket before they lead. */
  readonly loading: readonly number[]
}

/**
 * Creates a topic under its old id, or brings the one on the disks up to date. Its configs were
 * validated when they were set.
 */
export function decideRestoreTopic(
  image: MetadataImage,
  { topic, topicDefaults, loading }: RestoredTopic,
  { settings, voterIds = [] }: DecideContext,
): Records {
  const { topicId, name, replicationFactor } = topic
  if (image.restore?.phase !== 'creating') return []
  // A broker that has not deleted its log yet would take it for that of the restored topic.
  const { pendingBrokers } = image.deletedTopics.get(topicId) ?? {}
  if (pendingBrokers !== undefined)
    return kafkaErrors.REPLICA_NOT_AVAILABLE.withMessage(
      `Cannot restore topic ${name} until broker ${pendingBrokers[0]} has deleted its logs. Start that broker`,
    )
  const existing = image.topicsById.get(topicId)
  if (image.topics.get(name) !== existing)
    return kafkaErrors.TOPIC_ALREADY_EXISTS.withMessage(`Topic ${name} exists with another id`)
  const current = existing?.partitions ?? []
  const count = topic.partitions - current.length
  const placement = { firstPartition: current.length, count, start: image.topics.size }
  const { defaults } = settings
  const assignment =
    count > 0 ? assignReplicas(image, { ...placement, replicationFactor, defaults, voterIds }) : []
  if (isError(assignment)) return assignment
  const defaultOf = (key: string) => topicDefault(image, key, settings)
  // The old cluster's cleanup defaults become configs of the topic where they differ. Otherwise a
  // shorter default retention would delete the records just restored. `compact` always does, since
  // a leader loads a backup only for a compacted topic, and its own default may differ.
  const pinned = topicDefaults.filter(
    ({ name: key, value }) => value !== defaultOf(key) || value.includes('compact'),
  )
  const configs = new Map([...pinned, ...topic.configs].map((it) => [it.name, it.value]))
  const settingOf = (key: string) => configs.get(key) ?? defaultOf(key)
  // The epoch comes from `restore`, since `history` is unset if an older version began the restore.
  const { leaderEpoch } = image.restore
  const added = assignment.map((replicas, index) => ({
    ...newPartition(image, { topicId, partition: current.length + index, replicas, settingOf }),
    leaderEpoch,
  }))
  const isLoading = new Set(loading)
  const partitions = [...current, ...added].flatMap((state): MetadataRecord[] => {
    if (isLoading.has(state.partition)) return [{ ...recoverFromStore(state), type: 'partition' }]
    return state.partition < current.length ? [] : [{ ...state, type: 'partition' }]
  })
  return [
    ...(existing === undefined ? [{ type: 'topic', topicId, name } as const] : []),
    ...remoteLogRecords(image, topic, loading),
    ...configRecords(image, name, configs),
    ...partitions,
  ]
}

/** The takeover has written the manifest of every partition that is `loading` (rule B3). */
function remoteLogRecords(
  image: MetadataImage,
  { topicId, name: topic, remoteLogId }: BackupTopic,
  manifests: readonly number[],
): MetadataRecord[] {
  const currentId = image.remoteLogIds.get(topicId)
  const records: MetadataRecord[] = []
  if (currentId !== undefined && currentId !== remoteLogId)
    records.push({
      type: 'removeRemoteLog',
      remoteLogId: currentId,
      topicId,
      topic,
      retained: null,
    })
  if (remoteLogId !== null) records.push({ type: 'remoteLog', remoteLogId, topicId, manifests })
  return records
}

/** Replaces all overrides of a topic. */
function configRecords(
  image: MetadataImage,
  resourceName: string,
  configs: ReadonlyMap<string, string>,
): MetadataRecord[] {
  const resourceType = resourceTypes.topic
  const current = image.configs.get(configKey(resourceType, resourceName)) ?? new Map()
  return [...new Set([...current.keys(), ...configs.keys()])]
    .filter((name) => current.get(name) !== configs.get(name))
    .map((name) => {
      return { type: 'config', resourceType, resourceName, name, value: configs.get(name) ?? null }
    })
}
