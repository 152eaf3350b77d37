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
  moves,
  cordons,
}: Pick<Ports, 'directories' | 'failedLogDirs' | 'diskSpace' | 'moves' | 'cordons'>) {
  return defineHandler(apis.describeLogDirs, async (request) => {
    const isRequested = partitionFilter(request.topics)
    // Every directory is listed before the first wait, so a moving replica appears exactly once.
    const opened = await Promise.all(
      directories.map(async (directory): Promise<Result> => {
        const logDir = directory.path
        if (directory.offline !== undefined) return offlineResult(logDir)
        const topics = topicsOf(moves.describe(directory).filter(isRequested))
        const { totalBytes, usableBytes } = await diskSpace(logDir)
        return {
          errorCode: kafkaErrors.NONE.code,
          logDir,
          topics,
          totalBytes: BigInt(totalBytes),
          usableBytes: BigInt(usableBytes),
          isCordoned: cordons.isCordoned(logDir),
        }
      }),
    )
    const results = [...failedLogDirs.map(offlineResult), ...opened]
    return { errorCode: kafkaErrors.NONE.code, results }
  })
}

function topicsOf(replicas: ReturnType<Ports['moves']['describe']>): Result['topics'] {
  return [...Map.groupBy(replicas, ({ topic }) => topic)].map(([name, entries]) => ({
    name,
    partitions: entries.map(({ partition, sizeBytes, offsetLag, isFuture }) => ({
      partitionIndex: partition,
      partitionSize: BigInt(sizeBytes),
      offsetLag,
      isFutureKey: isFuture,
    })),
  }))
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
  return { errorCode, logDir, topics: [], totalBytes: -1n, usableBytes: -1n, isCordoned: false }
}
