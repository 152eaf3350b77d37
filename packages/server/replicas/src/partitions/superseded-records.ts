/**
 * Copies records to the directory `superseded` before a follower truncates them.
 *
 * After a restore or a quorum recovery, a follower may still have records of the old history that
 * its leader lacks. Unlike in an ordinary truncation, they may have been acknowledged, and this may
 * be their last copy.
 */
import { escapeFileName, type FileSystem, FileSystemError, type Logger } from '@naru/base'
import { copyLogTail, type Log, type LogDirectory, LogDirectoryError } from '@naru/log'
import type { MetadataImage } from '@naru/metadata'
import type { NodeId } from '@naru/model'

/** A follower's log that is about to be truncated to `endOffset`. */
export interface Truncation {
  readonly log: Pick<Log, 'name' | 'path' | 'logEndOffset'>
  readonly directory: Pick<LogDirectory, 'path'>
  readonly endOffset: bigint
  /** The leader epoch of the log's last batch. */
  readonly lastEpoch: number
}

interface SaveOptions {
  readonly fileSystem: FileSystem
  readonly logger: Logger
  readonly image: Pick<MetadataImage, 'history'>
  /**
   * If set, every truncation is saved. A broker that rejoins may come from a competing quorum
   * recovery with even higher leader epochs, so its epochs do not show which records are old.
   */
  readonly isRejoining: boolean
}

/** Whether the quorum was recovered without the broker, which has not registered since. */
export function isRejoiningBroker({ brokers, recovery }: MetadataImage, nodeId: NodeId): boolean {
  if (recovery === undefined || recovery.survivorId === nodeId) return false
  return (brokers.get(nodeId)?.brokerEpoch ?? 0n) <= recovery.index
}

/** Undefined if the truncation is an ordinary one. Rejects with LogDirectoryError. */
export function saveSupersededRecords(
  { fileSystem, logger, image, isRejoining }: SaveOptions,
  { log, directory, endOffset, lastEpoch }: Truncation,
): Promise<void> | undefined {
  const isSuperseded = isRejoining || lastEpoch < (image.history?.firstLeaderEpoch ?? -1)
  if (!isSuperseded || log.logEndOffset <= endOffset) return undefined
  const to = `${directory.path}/superseded/${escapeFileName(log.name)}/epoch-${lastEpoch}`
  const fields = { log: log.name, from: endOffset, until: log.logEndOffset, directory: to }
  return copyLogTail(fileSystem, log.path, { offset: endOffset, to }).then(
    () => logger.warn('superseded-records-saved', fields),
    (error: unknown) => {
      if (!(error instanceof FileSystemError)) throw error
      logger.error('superseded-records-not-saved', { ...fields, err: error })
      throw new LogDirectoryError('LOG_UNREADABLE', directory.path, error.message, error)
    },
  )
}
