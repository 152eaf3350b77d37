/**
 * Matches the logs on disk with the replicas that the metadata assigns to this broker. A log is
 * deleted only with proof that it is obsolete. Any other unexpected log is stray: it may be the
 * last copy of its records, so it is renamed and left to the operator.
 */

import { mapConcurrently } from '@naru/async'
import type { Logger } from '@naru/base'
import { type Log, type LogDirectory, LogDirectoryError, topicPartitionOfLog } from '@naru/log'
import { directoryOf, type MetadataImage, type PartitionImage } from '@naru/metadata'
import {
  type NodeId,
  type TopicConfig,
  type TopicId,
  type TopicPartition,
  topicPartitionKey,
} from '@naru/model'

/** How many logs are created, reconfigured or deleted at a time. */
export const parallelLogs = 16

/** A move to the log directory `path` that a restart interrupted during its handover. */
export interface UncommittedMove extends TopicPartition {
  readonly path: string
}

interface LocalLogs {
  readonly nodeId: NodeId
  readonly image: MetadataImage
  readonly directories: ReadonlyMap<string, LogDirectory>
  readonly logger: Logger
}

interface LogRequest {
  readonly name: string
  readonly topicId: TopicId
  readonly config: TopicConfig
}

/** Also updates the flush mode, since the config may have changed while the broker was down. */
export async function openLog(
  directory: LogDirectory,
  { name, topicId, config }: LogRequest,
): Promise<Log | undefined> {
  const existing = directory.logs.get(name)
  if (existing === undefined || directory.topicIdOf(existing) !== topicId) return undefined
  await directory.setFlushMode(existing, config.flush)
  return existing
}

/** If a log of the same name exists, it belongs to another topic, and is renamed as stray. */
export async function createLog(
  directory: LogDirectory,
  { name, topicId, config }: LogRequest,
): Promise<Log> {
  const existing = directory.logs.get(name)
  if (existing !== undefined) await directory.deleteLog(existing, { suffix: 'stray' })
  return directory.createLog({ name, topicId, firstOffset: 0n, flushMode: config.flush, config })
}

/** Deletes the logs that the metadata records as deleted, and renames unknown ones. */
export async function removeUnassignedLogs(local: LocalLogs): Promise<void> {
  const { image, nodeId, directories, logger } = local
  for (const directory of directories.values()) {
    await mapConcurrently(directory.logs.values(), parallelLogs, async (log) => {
      const topicId = directory.topicIdOf(log)
      const partition = partitionOf(image, log.name, topicId)
      if (partition?.replicas.includes(nodeId)) return
      const isDeleted =
        image.deletedTopics.has(topicId) || partition?.removedReplicas.includes(nodeId)
      if (!isDeleted) logger.error('stray-log', { log: log.path })
      const suffix = isDeleted ? 'delete' : 'stray'
      await ignoreDirectoryFailure(() => directory.deleteLog(log, { suffix }))
    })
  }
}

/**
 * Removes the logs of replicas that are assigned to another log directory, such as the second log
 * that an interrupted move leaves. Returns the moves that the controller has not committed.
 *
 * Call this only after the broker has registered. Before that, the image may name an outdated
 * directory, or a request of the previous process may still change it, and the wrong log would go.
 */
export async function removeMisplacedLogs(local: LocalLogs): Promise<UncommittedMove[]> {
  const { image, nodeId, directories, logger } = local
  const uncommitted: UncommittedMove[] = []
  for (const directory of directories.values()) {
    await mapConcurrently(directory.logs.values(), parallelLogs, async (log) => {
      const partition = partitionOf(image, log.name, directory.topicIdOf(log))
      const assigned = directories.get((partition && directoryOf(partition, nodeId)) ?? '')
      // While the assigned directory is offline, this log may be the last copy.
      if (assigned === undefined || assigned === directory || assigned.offline) return
      const current = assigned.logs.get(log.name)
      const isTarget = current !== undefined && log.movedFrom?.equals(current.logId) === true
      const isSource = current?.movedFrom?.equals(log.logId) === true
      const isComplete = current?.isCorrupt === false && current.logEndOffset >= log.logEndOffset
      const isObsolete = ((isTarget || isSource) && isComplete) || isStartingOver(partition, nodeId)
      const suffix = isObsolete ? 'delete' : 'stray'
      if (suffix === 'stray') logger.error('stray-log', { log: log.path })
      await ignoreDirectoryFailure(() => directory.deleteLog(log, { suffix }))
      const key = topicPartitionOfLog(log.name)
      if (isTarget && key !== undefined) uncommitted.push({ ...key, path: directory.path })
    })
  }
  return uncommitted
}

/**
 * Whether the replica is being added, and has yet to catch up. Any other log of it is then from
 * before a reassignment that removed it, as when it was moved away and back during a restart.
 */
function isStartingOver(partition: PartitionImage | undefined, nodeId: NodeId): boolean {
  if (partition === undefined) return false
  const { addingReplicas, isr, elr, lastKnownElr } = partition
  return addingReplicas.includes(nodeId) && ![...isr, ...elr, ...lastKnownElr].includes(nodeId)
}

/** Removes the second log that an interrupted move may have left of a replica that is now gone. */
export async function removeLogsOf(
  { directories }: Pick<LocalLogs, 'directories'>,
  { topic, topicId, partition }: TopicPartition & { readonly topicId: TopicId },
  suffix: 'delete' | 'stray',
): Promise<void> {
  for (const directory of directories.values()) {
    const log = directory.logs.get(topicPartitionKey(topic, partition))
    if (log !== undefined && directory.topicIdOf(log) === topicId)
      await ignoreDirectoryFailure(() => directory.deleteLog(log, { suffix }))
  }
}

interface DiscoveredLog {
  readonly nodeId: NodeId
  readonly name: string
  readonly topicId: TopicId
  /** Ids of the broker's usable log directories, without the one that holds the log. */
  readonly otherDirectories: readonly string[]
}

/** Whether the metadata expects a log where it was found, either to serve it or to delete it. */
export function isAssignedLog(
  image: MetadataImage,
  { nodeId, name, topicId, otherDirectories }: DiscoveredLog,
): boolean {
  const deleted = image.deletedTopics.get(topicId)
  if (deleted !== undefined)
    return (
      deleted.name === topicPartitionOfLog(name)?.topic && deleted.pendingBrokers.includes(nodeId)
    )
  const partition = partitionOf(image, name, topicId)
  if (partition === undefined) return false
  const assigned = directoryOf(partition, nodeId)
  return assigned === undefined
    ? partition.removedReplicas.includes(nodeId)
    : !otherDirectories.includes(assigned)
}

function partitionOf(
  image: MetadataImage,
  name: string,
  topicId: TopicId,
): PartitionImage | undefined {
  const topic = image.topicsById.get(topicId)
  const index = topicPartitionOfLog(name)?.partition ?? -1
  return topic && topicPartitionKey(topic.name, index) === name
    ? topic.partitions[index]
    : undefined
}

/** Ignores LogDirectoryError: a failed log directory reports its own failure. */
export async function ignoreDirectoryFailure(work: () => Promise<unknown>): Promise<void> {
  try {
    await work()
  } catch (error) {
    if (!(error instanceof LogDirectoryError)) throw error
  }
}
