/**
 * Decides whether a restore uses the metadata on the brokers' disks, or its backup in the object
 * store. If the backup has changes that the disks lack, an operator makes the choice between them.
 * The takeover then shuts the old cluster out of the store (cluster-restorer.ts).
 */
import { max } from '@naru/base'
import { backUpMetadata, type ClusterRestore, type MetadataBackup, wasEmpty } from '@naru/metadata'
import { metadataKey, readMetadataBackup, type StoredMetadata } from '../backup/stored-metadata.ts'
import { missingError, withRemedy } from '../errors.ts'
import type { RestorePorts } from '../ports.ts'
import { metadataConflicts } from './conflicts.ts'
import type { Conflict } from './restore-report.ts'

export interface ChosenMetadata extends StoredMetadata {
  /** The version of the stored object. Undefined if there is none. */
  readonly version: string | undefined
  /** Empty unless the store has changes that the disks lack. */
  readonly conflicts: Conflict[]
}

const noBackup = { ownerEpoch: -1, authorEpoch: 0, index: 0n, stamp: -1n, version: undefined }

/**
 * Returns the backup if the disks were empty, or if it has changes that they lack and the operator
 * has not chosen the disks. Otherwise returns the metadata on the disks. The takeover overwrites
 * the backup with the result, so that an interrupted restore resumes with the same decision.
 */
export async function chooseMetadata(
  { store, metadata: { image }, topicDefault, clock }: RestorePorts,
  choice: ClusterRestore['choice'],
): Promise<ChosenMetadata> {
  const stored = await readMetadataBackup(store).catch((error: unknown) => {
    throw wasEmpty(image) ? error : withRemedy(error, 'Put back an intact copy, or delete it')
  })
  const { restore, backupStamp } = image
  const isTaken = restore?.phase !== 'comparing' && stored?.ownerEpoch === restore?.ownerEpoch
  if (stored !== undefined && (isTaken || wasEmpty(image)))
    return { ...stored, isFromDisks: isTaken && stored.isFromDisks, conflicts: [] }
  if (wasEmpty(image)) throw missingError(store, metadataKey)
  const own = backUpMetadata(image, topicDefault)
  // If the disks have the backup's stamp, they have all its changes. If not, the contents decide.
  // A stamp is -1 if there is none, and is negated if no controller confirmed it.
  const isKnown =
    stored === undefined ||
    (stored.stamp !== -1n && max(stored.stamp, -stored.stamp) <= backupStamp)
  const conflicts = isKnown ? [] : metadataConflicts(own, stored.backup)
  if (stored !== undefined && conflicts.length > 0 && choice !== 'disks')
    return { ...stored, isFromDisks: false, conflicts }
  // The highest leader epoch and producer id come from the store, so that neither is used again.
  const { leaderEpoch = 0, nextProducerId = 0n } = stored?.backup ?? {}
  // The backup may have deletions of records that happened during an outage, and that no manifest
  // shows. They are kept, so that the comparison of their partitions reports them as conflicts.
  const deletions = isKnown || choice === 'disks' ? [] : (stored?.backup.remoteStartOffsets ?? [])
  // The last entry of a partition applies, so sorting makes its highest start offset win.
  const remoteStartOffsets = [...own.remoteStartOffsets, ...deletions].sort((a, b) =>
    Number(a.startOffset - b.startOffset),
  )
  const deleted = isKnown ? {} : inheritDeletedLogs(own, stored.backup)
  return {
    ...(stored ?? noBackup),
    timestampMs: BigInt(Math.floor(clock.now())),
    backup: { ...own, ...deleted, leaderEpoch, nextProducerId, remoteStartOffsets },
    isFromDisks: true,
    conflicts: [],
  }
}

/**
 * Adds the deleted topics that the disks have never known, whose objects could otherwise be neither
 * restored nor erased. If either side already allows a deleted topic's objects to be erased
 * (`retained` is null), the result allows it too.
 */
function inheritDeletedLogs(own: MetadataBackup, stored: MetadataBackup) {
  const existingIds = new Set([...own.topics, ...stored.topics].map(({ topicId }) => topicId))
  const logs = new Map(own.deletedRemoteLogs.map((log) => [log.remoteLogId, log]))
  const topicIds = new Set(own.deletedTopicIds)
  for (const log of stored.deletedRemoteLogs) {
    if (existingIds.has(log.topicId) || logs.get(log.remoteLogId)?.retained === null) continue
    logs.set(log.remoteLogId, log)
    topicIds.add(log.topicId)
  }
  return { deletedRemoteLogs: [...logs.values()], deletedTopicIds: [...topicIds] }
}
