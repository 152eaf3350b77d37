/**
 * The controller commands of tiered storage. The metadata keeps what the object store cannot be
 * relied on for: which store is ours, which manifests must exist, and pending deletions. Rules with
 * a T or an S are in docs/internals/TIERED-STORAGE.md, and those with a B are in
 * docs/internals/CLUSTER-RESTORE.md.
 */
import { max } from '@naru/base'
import { isError, kafkaErrors } from '@naru/model'
import { array, boolean, int32, int64, string, struct, tagged, uuid } from '@naru/protocol'
import type { MetadataImage } from '../image.ts'
import type { MetadataRecord } from '../records/records.ts'
import { isRestoring, validateNotHeld, wasEmpty } from '../restore/cluster-restore.ts'
import { decideStartOffsets } from '../topics/remote-start-offsets.ts'
import { decideRelease } from '../topics/retained-logs.ts'
import { defineCommand, rejectCommand } from './command-definition.ts'

export const tieringCommands = {
  /**
   * Binds the cluster to an object store, unless it has one. Responds with the one that it has.
   *
   * Also records `backupStamp`. A broker sends a new stamp before it uploads a metadata backup or a
   * shared object, and labels the upload with it. If the store has a stamp that the metadata lacks,
   * the metadata has gone back in time (rules B2 and S5).
   */
  bindRemoteStore: defineCommand({
    request: struct({ storeId: string, backupStamp: tagged(0, 0, int64, 0n) }),
    response: struct({ storeId: string }),
    isIdempotent: true,
    decide(image, { storeId, backupStamp }) {
      if (storeId === '')
        return rejectCommand(kafkaErrors.INVALID_REQUEST.withMessage('storeId must not be empty'))
      const current = image.remoteStoreId
      const isAnnouncement = current === storeId && backupStamp > max(image.backupStamp, 0n)
      if (current !== undefined && !isAnnouncement)
        return { records: [], response: { storeId: current } }
      return {
        records: [{ type: 'remoteStore', storeId, backupStamp }],
        response: { storeId },
      }
    },
  }),
  /** Allows a deleted topic's objects to be removed, on expiry or for an operator (rule T13). */
  releaseRemoteLog: defineCommand({
    request: struct({ remoteLogId: string, isExpiry: boolean }),
    response: struct({}),
    isIdempotent: true,
    decide(image, request, { nowMs }) {
      const records = decideRelease(image, request, nowMs)
      return isError(records) ? rejectCommand(records) : { records, response: {} }
    },
  }),
  /** Forgets a released remote log once its objects are gone (rule T9). Ignores any other id. */
  confirmRemoteLogDeletion: defineCommand({
    request: struct({ remoteLogId: string }),
    response: struct({}),
    isIdempotent: true,
    decide(image, { remoteLogId }) {
      if (image.deletedRemoteLogs.get(remoteLogId)?.retained !== null)
        return { records: [], response: {} }
      return { records: [{ type: 'remoteLogDeletionConfirmed', remoteLogId }], response: {} }
    },
  }),
  /** Binds the cluster to another store, and forgets the deletions that the previous one awaits. */
  replaceRemoteStore: defineCommand({
    request: struct({ previousStoreId: string, storeId: string }),
    response: struct({}),
    isIdempotent: true,
    decide(image, { previousStoreId, storeId }) {
      if (image.remoteStoreId === storeId) return { records: [], response: {} }
      const problem = validateReplaceable(image, previousStoreId)
      if (problem !== undefined)
        return rejectCommand(kafkaErrors.INVALID_REQUEST.withMessage(problem))
      const records = [...image.deletedRemoteLogs.keys()].map(
        (remoteLogId): MetadataRecord => ({ type: 'remoteLogDeletionConfirmed', remoteLogId }),
      )
      records.push({ type: 'remoteStore', storeId, backupStamp: image.backupStamp })
      // A restore first compares the disks with the store and records which of them prevails
      // (`choice`), and then takes the store over (`fencing`). That choice concerned the previous
      // store, so the restore starts again.
      if (image.restore?.phase === 'fencing')
        records.push({
          type: 'clusterRestore',
          ...image.restore,
          phase: 'comparing',
          choice: 'none',
        })
      return { records, response: {} }
    },
  }),
  /** Remembers that a partition has a manifest (rule T10). Ignores a deleted remote log. */
  recordManifest: defineCommand({
    request: struct({ remoteLogId: string, topicId: uuid, partition: int32 }),
    response: struct({}),
    isIdempotent: true,
    decide(image, { remoteLogId, topicId, partition }) {
      const isNew =
        image.remoteLogIds.get(topicId) === remoteLogId &&
        !image.remoteManifests.get(remoteLogId)?.has(partition)
      const record = { type: 'remoteLog', remoteLogId, topicId, manifests: [partition] } as const
      return { records: isNew ? [record] : [], response: {} }
    },
  }),
  /** Records log start offsets that the manifests lack, or removes those they have (rule T4). */
  updateStartOffsets: defineCommand({
    request: struct({
      updates: array(
        struct({
          remoteLogId: string,
          topicId: uuid,
          partition: int32,
          leaderEpoch: int32,
          startOffset: int64,
          isInManifest: boolean,
        }),
      ),
    }),
    response: struct({}),
    isIdempotent: true,
    decide(image, { updates }) {
      // A restore compares these offsets with the store, so they must not change while it runs. The
      // cluster is held during that time.
      const held = validateNotHeld(image, 'delete records')
      if (held !== undefined) return rejectCommand(held)
      return { records: decideStartOffsets(image, updates), response: {} }
    },
  }),
}

function validateReplaceable(image: MetadataImage, previousStoreId: string): string | undefined {
  if (image.remoteStoreId === undefined) return 'The cluster has not used a store yet'
  if (image.remoteStoreId !== previousStoreId)
    return `The cluster uses store ${image.remoteStoreId}, expected ${previousStoreId}`
  // A cluster on restored disks serves nothing until it has reached its store. If that store is
  // lost for good, replacing it is the only way out, so this is allowed in the early phases.
  const { phase } = image.restore ?? {}
  const hasOwnState = !wasEmpty(image) && (phase === 'comparing' || phase === 'fencing')
  if (isRestoring(image) && !hasOwnState) return 'The cluster is being restored from its store'
  const [topicId] = image.remoteLogIds.keys()
  if (topicId === undefined) return undefined
  return `Topic ${image.topicsById.get(topicId)?.name} is tiered. To give up its remote records, set remote.storage.enable=false and remote.log.delete.on.disable=true`
}
