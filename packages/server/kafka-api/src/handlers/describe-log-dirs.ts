import type { LogDirectory } from '@naru/log'
import { topicPartitionOfDirectory } from '@naru/log'
import { kafkaErrors, type TopicPartition } from '@naru/model'
import { defineHandler } from '@naru/network'
import { apis, type RequestOf, type ResponseOf } from '@naru/protocol'
import type { Ports } from '../ports.ts'

type RequestedTopics = RequestOf<typeof apis.describeLogDirs>['topics']
type Result = ResponseOf<typeof apis.describeLogDirs>['results'][number]

export function describeLogDirs({
  directories,
  failedLogDirs,
  diskSpace,
}: Pick<Ports, 'directories' | 'failedLogDirs' | 'diskSpace'>) {
  return defineHandler(apis.describeLogDirs, async (request) => {
    const isRequested = partitionFilter(request.topics)
    const opened = await Promise.all(
      directories.map((directory) => describe(directory, isRequested, diskSpace)),
    )
    const results = [...failedLogDirs.map(offlineResult), ...opened]
    return { errorCode: kafkaErrors.NONE.code, results }
  })
}

async function describe(
  directory: LogDirectory,
  isRequested: (topicPartition: TopicPartition) => boolean,
  diskSpace: Ports['diskSpace'],
): Promise<Result> {
  const logDir = directory.path
  if (directory.offline !== undefined) return offlineResult(logDir)
  const topics = new Map<string, Result['topics'][number]>()
  for (const log of directory.logs.values()) {
    const topicPartition = topicPartitionOfDirectory(log.name)
    if (topicPartition === undefined || !isRequested(topicPartition)) continue
    const topic = topics.get(topicPartition.topic) ?? { name: topicPartition.topic, partitions: [] }
    topics.set(topicPartition.topic, topic)
    topic.partitions.push({
      partitionIndex: topicPartition.partition,
      partitionSize: BigInt(log.sizeBytes),
      offsetLag: 0n,
      isFutureKey: false,
    })
  }
  const { totalBytes, usableBytes } = await diskSpace(logDir)
  return {
    errorCode: kafkaErrors.NONE.code,
    logDir,
    topics: [...topics.values()],
    totalBytes: BigInt(totalBytes),
    usableBytes: BigInt(usableBytes),
  }
}

function partitionFilter(requested: RequestedTopics): (topicPartition: TopicPartition) => boolean {
  if (requested === null) return () => true
  const byTopic = new Map<string, Set<number>>()
  for (const [topic, entries] of Map.groupBy(requested, (entry) => entry.topic)) {
    byTopic.set(topic, new Set(entries.flatMap(({ partitions }) => partitions)))
  }
  return ({ topic, partition }) => byTopic.get(topic)?.has(partition) ?? false
}

function offlineResult(logDir: string): Result {
  const errorCode = kafkaErrors.KAFKA_STORAGE_ERROR.code
  return { errorCode, logDir, topics: [], totalBytes: -1n, usableBytes: -1n }
}
