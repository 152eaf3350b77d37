/** Matches the logs on disk with the replicas that the metadata assigns to this broker. */
import type { Logger } from '@naru/base'
import {
  forEachParallel,
  type Log,
  type LogDirectory,
  LogDirectoryError,
  topicPartitionOfDirectory,
} from '@naru/log'
import { directoryOf, type MetadataImage, type PartitionImage } from '@naru/metadata'
import { type NodeId, type TopicConfig, type TopicId, topicPartitionKey } from '@naru/model'

/** How many logs are created, reconfigured or deleted at a time. */
export const parallelLogs = 16

interface LocalLogs {
  readonly nodeId: NodeId
  readonly image: MetadataImage
  readonly directories: ReadonlyMap<string, LogDirectory>
  readonly logger: Logger
}

/** Also updates the flush mode, since the config may have changed while the broker was down. */
export async function getOrCreateLog(
  directory: LogDirectory,
  { name, topicId, config }: { name: string; topicId: TopicId; config: TopicConfig },
): Promise<Log> {
  const existing = directory.logs.get(name)
  if (existing !== undefined && directory.topicIdOf(existing) === topicId) {
    await directory.setFlushMode(existing, config.flush)
    return existing
  }
  if (existing !== undefined) await directory.deleteLog(existing, { suffix: 'stray' })
  return directory.createLog({ name, topicId, firstOffset: 0n, flushMode: config.flush, config })
}

/** Deletes the logs that the metadata records as deleted, and renames other unclaimed logs. */
export async function removeUnclaimedLogs(
  local: LocalLogs,
  claimed: ReadonlySet<Log>,
): Promise<void> {
  const { image, nodeId, directories, logger } = local
  for (const directory of directories.values()) {
    await forEachParallel([...directory.logs.values()], parallelLogs, async (log) => {
      if (claimed.has(log)) return
      const topicId = directory.topicIdOf(log)
      const partition = partitionOf(image, log.name, topicId)
      const assigned = partition && directoryOf(partition, nodeId)
      // The broker last ran on other disks. Its registration will assign the replica back.
      if (assigned !== undefined && !directories.has(assigned)) return
      const isDeleted =
        image.deletedTopics.has(topicId) || partition?.removedReplicas.includes(nodeId)
      if (!isDeleted) logger.error('stray-log', { log: log.path })
      const suffix = isDeleted ? 'delete' : 'stray'
      await ignoreDirectoryFailure(() => directory.deleteLog(log, { suffix }))
    })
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
      deleted.name === topicPartitionOfDirectory(name)?.topic &&
      deleted.pendingBrokers.includes(nodeId)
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
  const index = topicPartitionOfDirectory(name)?.partition ?? -1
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
