import { kafkaErrors, type TopicPartition } from '@naru/model'
import { defineHandler } from '@naru/network'
import { apis, type RequestOf, type ResponseOf } from '@naru/protocol'
import type { DescribedReplica } from '@naru/replicas'
import type { Ports } from '../ports.ts'

type RequestedTopics = RequestOf<typeof apis.describeLogDirs>['topics']
type Result = ResponseOf<typeof apis.describeLogDirs>['results'][number]

export function describeLogDirs(ports: Pick<Ports, 'describeLogDirs'>) {
  return defineHandler(apis.describeLogDirs, async (request) => {
    const isRequested = partitionFilter(request.topics)
    const results = (await ports.describeLogDirs()).map(
      ({ path, error, replicas, totalBytes, usableBytes, isCordoned }): Result => ({
        errorCode: (error ?? kafkaErrors.NONE).code,
        logDir: path,
        topics: topicsOf(replicas.filter(isRequested)),
        totalBytes: BigInt(totalBytes),
        usableBytes: BigInt(usableBytes),
        isCordoned,
      }),
    )
    return { errorCode: kafkaErrors.NONE.code, results }
  })
}

function topicsOf(replicas: readonly DescribedReplica[]): Result['topics'] {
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
