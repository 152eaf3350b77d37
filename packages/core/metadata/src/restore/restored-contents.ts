/** The records that put the settings and the topics of a backup into a new cluster. */
import { DecodeError } from '@naru/base'
import { isError, kafkaErrors, type Result, resourceTypes } from '@naru/model'
import type { DecideContext } from '../controller-settings.ts'
import type { MetadataImage } from '../image.ts'
import { decodeMetadataRecords, type MetadataRecord } from '../records/records.ts'
import { topicDefault } from '../settings/broker-settings.ts'
import { assignReplicas } from '../topics/replica-assignment.ts'
import { newPartition } from '../topics/topics.ts'
import { type BackupPart, type BackupTopic, isRestorableSetting } from './metadata-backup.ts'

type Records = Result<readonly MetadataRecord[]>

/** Settings precede the topics, which ACLs must protect. The cluster keeps its own users. */
export function decideRestoreSettings(
  image: MetadataImage,
  {
    settings,
    deletedRemoteLogs,
    deletedTopicIds: topicIds,
  }: BackupPart<'settings' | 'deletedRemoteLogs' | 'deletedTopicIds'>,
): Records {
  if (image.restore?.phase !== 'creating' || image.topics.size > 0) return []
  // By name: the old password must not return under a mechanism that the new user lacks.
  const ownUsers = new Set(Array.from(image.scramCredentials.values(), ({ name }) => name))
  const isOwnUser = (record: MetadataRecord) =>
    record.type === 'scramCredential' && ownUsers.has(record.name)
  try {
    const records = settings.flatMap((batch) => decodeMetadataRecords(batch))
    return [
      ...records.filter((record) => isRestorableSetting(record) && !isOwnUser(record)),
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
  // The takeover has written every manifest (rule B3).
  const manifests = [...assignment.keys()]
  if (remoteLogId !== null) records.push({ type: 'remoteLog', remoteLogId, topicId, manifests })
  const resource = { resourceType: resourceTypes.topic, resourceName: name }
  for (const [key, value] of configs)
    records.push({ type: 'config', ...resource, name: key, value })
  for (const [partition, replicas] of assignment.entries()) {
    const created = newPartition(image, { topicId, partition, replicas, settingOf })
    // As after an unclean election, only the leader is complete (rule T6).
    const recovering = {
      isr: [created.leader],
      isRecovering: true,
      electionCause: 'store',
    } as const
    records.push({ ...created, ...(hasRecords && recovering), leaderEpoch: restore.leaderEpoch })
  }
  return records
}
