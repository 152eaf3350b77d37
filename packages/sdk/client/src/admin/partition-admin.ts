/** Administers partitions: their states, elections and reassignments. */
import { kafkaErrors, resourceTypes } from '@naru/model'
import { apis, type ResponseOf } from '@naru/protocol'
import type { Cluster } from '../cluster.ts'
import { checkErrorCode, NaruError } from '../errors.ts'
import { callAnyBroker, callEachBroker } from '../grpc/grpc-broker.ts'
import {
  byPartition,
  type DescribedPartition,
  describedPartitions,
  formatPartition,
  type PartitionOutcome,
  type PartitionView,
  partitionsFromMetadata,
  type TopicPartition,
} from '../partition-views.ts'
import { type PartitionExplanation, toPartitionExplanation } from './partition-explanation.ts'
import { type PartitionProgress, toPartitionProgress } from './partition-progress.ts'

const minIsrKey = 'min.insync.replicas'
/** Page sizes of DescribeConfigs and DescribeTopicPartitions. */
const maxTopicsPerRequest = 500
const maxPartitionsPerResponse = 2_000
const electionTypes = { preferred: 0, unclean: 1 } as const

type Page = ResponseOf<typeof apis.describeTopicPartitions>

export class PartitionAdmin {
  readonly #cluster: Cluster

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /** Lists the partitions of `topics`, or of all topics if null. Unknown topics are omitted. */
  async list(topics: readonly string[] | null = null): Promise<PartitionView[]> {
    const described = await this.#describe(topics)
    const [minIsrs, reassignments] = await Promise.all([
      this.#minIsrs([...new Set(described.map(({ topic }) => topic))]),
      this.#reassignments(topics === null ? null : described).catch(emptyIfUnsupported),
    ])
    return described.sort(byPartition).map((partition) => {
      const { topic, replicas } = partition
      const { adding, removing } = reassignments.get(formatPartition(partition)) ?? {
        adding: [],
        removing: [],
      }
      const configured = minIsrs.get(topic)
      // As in the controller, min ISR is capped at the replica count, excluding adding replicas.
      const minIsr = configured && Math.min(configured, replicas.length - adding.length)
      return { ...partition, adding, removing, minIsr }
    })
  }

  /**
   * Elects leaders for `partitions`, or for all eligible ones if null. Returns a result per
   * partition.
   */
  async elect(
    kind: keyof typeof electionTypes,
    partitions: readonly TopicPartition[] | null,
  ): Promise<PartitionOutcome[]> {
    const byTopic = partitions && Map.groupBy(partitions, ({ topic }) => topic)
    const response = await this.#cluster.sendToAnyBroker(apis.electLeaders, {
      electionType: electionTypes[kind],
      topicPartitions:
        byTopic &&
        [...byTopic].map(([topic, selection]) => {
          return { topic, partitions: selection.map(({ partition }) => partition) }
        }),
      timeoutMs: this.#cluster.brokerTimeoutMs,
    })
    checkErrorCode(response.errorCode, 'elect leaders')
    return response.replicaElectionResults
      .flatMap(({ topic, partitionResult }) =>
        partitionResult.map(({ partitionId, errorCode, errorMessage }) => {
          return { topic, partition: partitionId, errorCode, errorMessage }
        }),
      )
      .sort(byPartition)
  }

  /** Starts a reassignment to `replicas` (preferred leader first), or cancels it if undefined. */
  async reassign(
    selection: TopicPartition,
    replicas: readonly number[] | undefined,
  ): Promise<void> {
    const { topic, partition } = selection
    const operation = `${replicas === undefined ? 'cancel the reassignment of' : 'reassign'} ${formatPartition(selection)}`
    const targetReplicas = replicas === undefined ? null : [...replicas]
    const response = await this.#cluster.sendToAnyBroker(apis.alterPartitionReassignments, {
      timeoutMs: this.#cluster.brokerTimeoutMs,
      allowReplicationFactorChange: true,
      topics: [
        { name: topic, partitions: [{ partitionIndex: partition, replicas: targetReplicas }] },
      ],
    })
    checkErrorCode(response.errorCode, operation, { message: response.errorMessage })
    const outcome = response.responses[0]?.partitions[0]
    checkErrorCode(outcome?.errorCode ?? -1, operation, { message: outcome?.errorMessage })
  }

  /** Uses gRPC, since the Kafka protocol has no such request. */
  async explain(selection: TopicPartition): Promise<PartitionExplanation> {
    const { topic, partition } = selection
    const response = await callAnyBroker(this.#cluster, {
      service: 'naru.admin.v1.PartitionService',
      method: 'ExplainPartition',
      request: { topic, partition },
      operation: `explain ${formatPartition(selection)}`,
    })
    return toPartitionExplanation(response)
  }

  /** Returns each leader's replication progress. Partitions of unreachable brokers are omitted. */
  async progress(): Promise<PartitionProgress[]> {
    const responses = await callEachBroker(this.#cluster, {
      service: 'naru.admin.v1.PartitionService',
      method: 'GetProgress',
      request: {},
      operation: 'get replication progress',
    })
    return responses.flatMap(toPartitionProgress)
  }

  async #describe(topics: readonly string[] | null): Promise<DescribedPartition[]> {
    try {
      return await this.#describeByPages(topics)
    } catch (error) {
      if (!NaruError.is(error, 'NARU_UNSUPPORTED')) throw error
      const all = await this.#cluster.topics()
      return partitionsFromMetadata(all.filter(({ name }) => topics?.includes(name) ?? true))
    }
  }

  async #describeByPages(topics: readonly string[] | null): Promise<DescribedPartition[]> {
    if (topics?.length === 0) return []
    const described: DescribedPartition[] = []
    let cursor: Page['nextCursor'] = null
    do {
      const response: Page = await this.#cluster.sendToAnyBroker(apis.describeTopicPartitions, {
        topics: (topics ?? []).map((name) => ({ name })),
        responsePartitionLimit: maxPartitionsPerResponse,
        cursor,
      })
      const existing = response.topics.filter(({ errorCode, name }) => {
        if (errorCode === kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION.code) return false
        checkErrorCode(errorCode, `describe topic ${name}`)
        return true
      })
      described.push(...describedPartitions(existing))
      cursor = response.nextCursor
    } while (cursor !== null)
    return described
  }

  /** Returns `min.insync.replicas` by topic. */
  async #minIsrs(topics: readonly string[]): Promise<Map<string, number>> {
    const minIsrs = new Map<string, number>()
    for (let from = 0; from < topics.length; from += maxTopicsPerRequest) {
      const { results } = await this.#cluster.sendToAnyBroker(apis.describeConfigs, {
        resources: topics.slice(from, from + maxTopicsPerRequest).map((resourceName) => {
          return { resourceType: resourceTypes.topic, resourceName, configurationKeys: [minIsrKey] }
        }),
        includeSynonyms: false,
        includeDocumentation: false,
      })
      for (const { resourceName, configs } of results) {
        const value = Number(configs.find(({ name }) => name === minIsrKey)?.value)
        if (Number.isInteger(value)) minIsrs.set(resourceName, value)
      }
    }
    return minIsrs
  }

  /** Lists the ongoing reassignments of `partitions`, or of all partitions if null. */
  async #reassignments(
    partitions: readonly TopicPartition[] | null,
  ): Promise<Map<string, Pick<PartitionView, 'adding' | 'removing'>>> {
    const byTopic = partitions && Map.groupBy(partitions, ({ topic }) => topic)
    const response = await this.#cluster.sendToAnyBroker(apis.listPartitionReassignments, {
      timeoutMs: this.#cluster.brokerTimeoutMs,
      topics:
        byTopic &&
        [...byTopic].map(([name, selection]) => {
          return { name, partitionIndexes: selection.map(({ partition }) => partition) }
        }),
    })
    checkErrorCode(response.errorCode, 'list reassignments', { message: response.errorMessage })
    const reassignments = response.topics.flatMap(({ name: topic, partitions: listed }) =>
      listed.map(({ partitionIndex, addingReplicas: adding, removingReplicas: removing }) => {
        const key = formatPartition({ topic, partition: partitionIndex })
        return [key, { adding, removing }] as const
      }),
    )
    return new Map(reassignments)
  }
}

/** Older brokers do not support ListPartitionReassignments. */
function emptyIfUnsupported(error: unknown) {
  if (!NaruError.is(error, 'NARU_UNSUPPORTED')) throw error
  return new Map<string, never>()
}
