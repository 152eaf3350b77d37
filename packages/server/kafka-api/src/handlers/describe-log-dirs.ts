import type { DescribedLogDir } from '@naru/admin'
import { kafkaErrors, type TopicPartition } from '@naru/model'
import { closeConnection, defineHandler } from '@naru/network'
import { apis, logDirTopics, type RequestOf, type ResponseOf } from '@naru/protocol'
import type { DescribedReplica } from '@naru/replicas'
import type { Ports } from '../ports.ts'
import { encodeInSteps, stepCounter } from '../response-steps.ts'

type RequestedTopics = RequestOf<typeof apis.describeLogDirs>['topics']
type Result = ResponseOf<typeof apis.describeLogDirs>['results'][number]
type Topic = Result['topics'][number]

export function describeLogDirs(ports: Pick<Ports, 'describeLogDirs' | 'executor' | 'health'>) {
  return defineHandler(apis.describeLogDirs, async (request, caller) => {
    const directories = await ports.describeLogDirs()
    const steps = describeAll(directories, request.topics, caller.apiVersion)
    const results = await ports.executor.build(steps, caller)
    if (results === undefined) return closeConnection
    const damagedLogs = ports.health?.damagedLogs() ?? []
    return { errorCode: kafkaErrors.NONE.code, results, damagedLogs }
  })
}

function* describeAll(
  directories: readonly DescribedLogDir[],
  requested: RequestedTopics,
  apiVersion: number,
): Generator<void, Result[]> {
  const isRequested = partitionFilter(requested)
  const version = apis.describeLogDirs.responseVersion(apiVersion)
  const results: Result[] = []
  for (const { path, error, replicas, totalBytes, usableBytes, isCordoned } of directories) {
    const topics = yield* groupByTopic(replicas.filter(isRequested))
    results.push({
      errorCode: (error ?? kafkaErrors.NONE).code,
      logDir: path,
      topics: yield* encodeInSteps(logDirTopics.builder(version), topics),
      totalBytes: BigInt(totalBytes),
      usableBytes: BigInt(usableBytes),
      isCordoned,
    })
  }
  return results
}

function* groupByTopic(replicas: readonly DescribedReplica[]): Generator<void, Iterable<Topic>> {
  const isStepDone = stepCounter()
  const topics = new Map<string, Topic>()
  for (const { topic: name, partition, sizeBytes, offsetLag, isFuture } of replicas) {
    const topic = topics.get(name) ?? { name, partitions: [] }
    topics.set(name, topic)
    topic.partitions.push({
      partitionIndex: partition,
      partitionSize: BigInt(sizeBytes),
      offsetLag,
      isFutureKey: isFuture,
    })
    if (isStepDone()) yield
  }
  return topics.values()
}

function partitionFilter(requested: RequestedTopics): (topicPartition: TopicPartition) => boolean {
  if (requested === null) return () => true
  const byTopic = new Map<string, Set<number>>()
  for (const [topic, entries] of Map.groupBy(requested, (entry) => entry.topic)) {
    byTopic.set(topic, new Set(entries.flatMap(({ partitions }) => partitions)))
  }
  return ({ topic, partition }) => byTopic.get(topic)?.has(partition) ?? false
}
