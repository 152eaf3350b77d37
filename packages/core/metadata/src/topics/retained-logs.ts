/**
 * When a tiered topic is deleted, its remote log is retained for a while, so that
 * `naru topic restore` can bring the topic back. The controller releases the log when that time
 * ends or an operator erases it, and only then are its objects removed. See rules T13 and T9 in
 * docs/internals/TIERED-STORAGE.md.
 */
import {
  deleteDelayKey,
  type KafkaError,
  kafkaErrors,
  mirrorOriginConfig,
  type Result,
  resourceTypes,
  retainedOriginSuffix,
} from '@naru/model'
import { configKey, type DeletedRemoteLog, type MetadataImage, type TopicImage } from '../image.ts'
import type { MetadataRecord } from '../records/records.ts'
import { validateNotHeld } from '../restore/cluster-restore.ts'
import { backUpTopic } from '../restore/metadata-backup.ts'
import { brokerSetting } from '../settings/broker-settings.ts'
import { firstReleaseLevel, naruLevelOf } from '../settings/feature-levels.ts'
import { mirrorStateOf } from './mirror-state.ts'

/**
 * Bounds the metadata. A further deletion releases the oldest log early. Rejecting that deletion
 * instead would take away a remedy for full disks.
 */
export const maxRetainedLogs = 5_000

export interface RetainedLog extends DeletedRemoteLog {
  readonly retained: NonNullable<DeletedRemoteLog['retained']>
}

export function isRetained<T extends DeletedRemoteLog>(log: T): log is T & RetainedLog {
  return log.retained !== null
}

/** In the order of their deletion. */
export function retainedLogs({ deletedRemoteLogs }: MetadataImage): RetainedLog[] {
  return [...deletedRemoteLogs.values()].filter(isRetained)
}

/** For how many milliseconds the objects of `topic` would be retained if it were deleted now. */
export function deleteDelayOf(image: MetadataImage, { topicId }: TopicImage): number {
  if (!image.remoteLogIds.has(topicId) || naruLevelOf(image) < firstReleaseLevel) return 0
  // The key is cluster-wide, so the node id does not matter.
  return Number(brokerSetting(image, -1, deleteDelayKey))
}

/** By remote log id, a topic into which `naru topic restore` has yet to copy all of that log. */
export function unfinishedRestores(image: MetadataImage): Map<string, string> {
  const restores = new Map<string, string>()
  for (const name of image.topics.keys()) {
    const origin = image.configs.get(configKey(resourceTypes.topic, name))?.get(mirrorOriginConfig)
    if (origin !== undefined && mirrorStateOf(image, name) === 'mirroring')
      restores.set(sourceOf(origin), name)
  }
  return restores
}

/** The records that precede the removal of `topic`. */
export function retainRemoteLog(
  image: MetadataImage,
  topic: TopicImage,
  nowMs: number,
): MetadataRecord[] {
  const delayMs = deleteDelayOf(image, topic)
  const { topicId, name, remoteLogId, ...definition } = backUpTopic(image, topic)
  if (remoteLogId === null || delayMs === 0) return []
  const deletedAtMs = BigInt(Math.floor(nowMs))
  const recorded = image.remoteStartOffsets.get(remoteLogId)?.values() ?? []
  const retained = {
    ...definition,
    deletedAtMs,
    expiresAtMs: deletedAtMs + BigInt(delayMs),
    startOffsets: Array.from(recorded, ({ remoteLogId: _, ...entry }) => entry),
  }
  return [
    ...makeRoom(image),
    { type: 'removeRemoteLog', remoteLogId, topicId, topic: name, retained },
  ]
}

/** Ignores a log that is not retained. An expiry must be due on the controller's clock too. */
export function decideRelease(
  image: MetadataImage,
  { remoteLogId, isExpiry }: { readonly remoteLogId: string; readonly isExpiry: boolean },
  nowMs: number,
): Result<MetadataRecord[]> {
  const log = image.deletedRemoteLogs.get(remoteLogId)
  if (!log?.retained || (isExpiry && nowMs < log.retained.expiresAtMs)) return []
  const target = unfinishedRestores(image).get(remoteLogId)
  if (target !== undefined)
    return kafkaErrors.INVALID_REQUEST.withMessage(
      `The deleted topic ${log.topic} is being restored as ${target}. Complete that restore, or delete the unfinished topic`,
    )
  return validateNotHeld(image, `erase topic ${log.topic}`) ?? [releaseOf(log)]
}

/**
 * Rejects the creation of a topic that is to be restored from a released log. A restore reads the
 * store before it creates its topic. If the log was released in between, the restore could take a
 * partition that was already erased for an empty one.
 */
export function validateRestoreSource(
  image: MetadataImage,
  configs: readonly { readonly name: string; readonly value: string | null }[],
): KafkaError | undefined {
  const origin = configs.find(({ name }) => name === mirrorOriginConfig)?.value
  if (!origin?.endsWith(retainedOriginSuffix)) return undefined
  if (image.deletedRemoteLogs.get(sourceOf(origin))?.retained) return undefined
  return kafkaErrors.INVALID_REQUEST.withMessage('The deleted topic has expired or been erased')
}

function makeRoom(image: MetadataImage): MetadataRecord[] {
  const logs = retainedLogs(image)
  if (logs.length < maxRetainedLogs) return []
  const restores = unfinishedRestores(image)
  const unused = logs.filter(({ remoteLogId }) => !restores.has(remoteLogId))
  return unused.slice(0, logs.length + 1 - maxRetainedLogs).map(releaseOf)
}

function releaseOf(log: DeletedRemoteLog): MetadataRecord {
  return { type: 'removeRemoteLog', ...log, retained: null }
}

function sourceOf(origin: string): string {
  return origin.split('/', 1)[0] as string
}
