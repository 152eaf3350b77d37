/** Matches the logs on disk with the replicas that the metadata assigns to this broker. */
import type { Logger } from '@naru/base'
import { type Log, type LogDirectory, LogDirectoryError } from '@naru/log'
import type { MetadataImage } from '@naru/metadata'
import { type NodeId, type TopicConfig, type TopicId, topicPartitionKey } from '@naru/model'

interface LocalLogs {
  readonly nodeId: NodeId
  readonly image: MetadataImage
  readonly directories: ReadonlyMap<string, LogDirectory>
  readonly logger: Logger
}

/** Brings the flush mode of a log up to date: the settings may have changed while the broker was down. */
export async function logOf(
  directory: LogDirectory,
  { name, topicId, config }: { name: string; topicId: TopicId; config: TopicConfig },
): Promise<Log> {
  const found = directory.logs.get(name)
  if (found !== undefined && directory.topicIdOf(found) === topicId) {
    await directory.setFlushMode(found, config.flush)
    return found
  }
  if (found !== undefined) await directory.deleteLog(found, { suffix: 'stray' })
  return directory.createLog({ name, topicId, firstOffset: 0n, flushMode: config.flush, config })
}

/** Deletes the logs that the metadata records as deleted, and renames other unclaimed logs. */
export async function removeUnclaimedLogs(
  local: LocalLogs,
  claimed: ReadonlySet<Log>,
): Promise<void> {
  const { image, directories, logger } = local
  for (const directory of directories.values()) {
    for (const log of [...directory.logs.values()]) {
      if (claimed.has(log)) continue
      const isDeleted =
        image.deletedTopics.has(directory.topicIdOf(log)) || isMovedAway(local, directory, log)
      if (!isDeleted) logger.error('stray-log', { log: log.path })
      const suffix = isDeleted ? 'delete' : 'stray'
      await unlessOffline(() => directory.deleteLog(log, { suffix }))
    }
  }
}

function isMovedAway({ image, nodeId }: LocalLogs, directory: LogDirectory, log: Log): boolean {
  const topic = image.topicsById.get(directory.topicIdOf(log))
  const partition = topic?.partitions.find(
    ({ partition: number }) => topicPartitionKey(topic.name, number) === log.name,
  )
  return partition?.removedReplicas.includes(nodeId) ?? false
}

/** Ignores the failure of a log directory, which reports that itself. */
export async function unlessOffline(work: () => Promise<unknown>): Promise<void> {
  try {
    await work()
  } catch (error) {
    if (!(error instanceof LogDirectoryError)) throw error
  }
}
