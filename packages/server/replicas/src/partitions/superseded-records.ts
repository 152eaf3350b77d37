/**
 * Saves the records that a replica must truncate because a quorum recovery went on without them.
 * The lost majority may have acknowledged them, and this may be their last copy.
 */
import { type FileSystem, FileSystemError, type Logger } from '@naru/base'
import { copyLogTail, type Log, type LogDirectory, LogDirectoryError } from '@naru/log'
import { type MetadataImage, recoveryEpochGap } from '@naru/metadata'
import type { NodeId } from '@naru/model'

/** A follower's log that is about to be truncated to `endOffset`. */
export interface Truncation {
  readonly log: Pick<Log, 'name' | 'path' | 'logEndOffset'>
  readonly directory: Pick<LogDirectory, 'path'>
  readonly endOffset: bigint
  /** The leader epoch of the log's last batch. */
  readonly lastEpoch: number
  /** The epoch of the leader that asks for the truncation. */
  readonly leaderEpoch: number
}

interface SaveOptions {
  readonly fileSystem: FileSystem
  readonly logger: Logger
  /** Saves every truncation: the epochs of a rival recovery show no gap to those of this one. */
  readonly isRejoining: boolean
}

/** Whether the quorum was recovered without the broker, which has not registered since. */
export function isRejoiningBroker({ brokers, recovery }: MetadataImage, nodeId: NodeId): boolean {
  if (recovery === undefined || recovery.survivorId === nodeId) return false
  return (brokers.get(nodeId)?.brokerEpoch ?? 0n) <= recovery.index
}

/** Undefined if the truncation is an ordinary one. Rejects with LogDirectoryError. */
export function saveSupersededRecords(
  { fileSystem, logger, isRejoining }: SaveOptions,
  { log, directory, endOffset, lastEpoch, leaderEpoch }: Truncation,
): Promise<void> | undefined {
  const isSuperseded = isRejoining || leaderEpoch - lastEpoch >= recoveryEpochGap
  if (!isSuperseded || log.logEndOffset <= endOffset) return undefined
  const to = `${directory.path}/superseded/${log.name}/epoch-${lastEpoch}`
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
