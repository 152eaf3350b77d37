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
  isPartition,
  isPartitionList,
  type PartitionOutcome,
  type PartitionView,
  partitionFields,
  partitionsFromMetadata,
  type TopicPartition,
} from '../partition-views.ts'
import { isTopicView, isUnderReplicated, type TopicView } from '../topic-view.ts'
import { checkArguments, is } from '../validation.ts'
import { type PartitionExplanation, toPartitionExplanation } from './partition-explanation.ts'
import { type PartitionProgress, toPartitionProgress } from './partition-progress.ts'
import { listReassignments, type ReassignmentView, withProgress } from './reassignments.ts'

const minIsrKey = 'min.insync.replicas'
/** Page sizes of DescribeConfigs and DescribeTopicPartitions. */
const maxTopicsPerRequest = 500
const maxPartitionsPerResponse = 2_000
const electionTypes = { preferred: 0, unclean: 1 } as const
const isReplicaList = is.optional(is.arrayOf(is.int32))

type Page = ResponseOf<typeof apis.describeTopicPartitions>

/**
 * Describes partitions, elects their leaders and reassigns their replicas.
 *
 * @example
 * ```ts
 * import { connect } from '@naru/client'
 *
 * await using client = await connect('localhost:9092,localhost:9093,localhost:9094')
 * await client.admin.partitions.reassign({ topic: 'orders', partition: 0 }, [2, 3, 4])
 * console.log(await client.admin.partitions.reassignments())
 * ```
 */
export class PartitionAdmin {
  readonly #cluster: Cluster

  /** @internal */
  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /**
   * Lists the partitions of `topics`, or of all topics if null, sorted by topic and partition.
   * Unknown topics are omitted.
   */
  async list(topics: readonly string[] | null = null): Promise<PartitionView[]> {
    checkArguments('list', arguments, { topics: is.optional(is.nullable(is.arrayOf(is.string))) })
    const described = await this.#describe(topics)
    const [minIsrs, listed] = await Promise.all([
      this.#minIsrs([...new Set(described.map(({ topic }) => topic))]),
      listReassignments(this.#cluster, topics === null ? null : described).catch(
        emptyIfUnsupported,
      ),
    ])
    const reassignments = new Map(listed.map((entry) => [formatPartition(entry), entry]))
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
   * Elects leaders for `partitions`, or for all eligible ones if null. An `unclean` election may
   * lose committed records. Resolves with a sorted result per partition, which the caller must
   * check: it has ELECTION_NOT_NEEDED if the partition already has such a leader.
   */
  async elect(
    kind: keyof typeof electionTypes,
    partitions: readonly TopicPartition[] | null,
  ): Promise<PartitionOutcome[]> {
    checkArguments('elect', arguments, {
      kind: is.oneOf(...Object.keys(electionTypes)),
      partitions: is.nullable(isPartitionList),
    })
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

  /**
   * Starts a reassignment to `replicas` (preferred leader first), or cancels it if undefined.
   * Resolves before the data has moved; see `reassignments`. Rejects with
   * INVALID_REPLICA_ASSIGNMENT for invalid replicas, and with NO_REASSIGNMENT_IN_PROGRESS if there
   * is nothing to cancel.
   */
  async reassign(
    selection: TopicPartition,
    replicas: readonly number[] | undefined,
  ): Promise<void> {
    checkArguments('reassign', arguments, { selection: isPartition, replicas: isReplicaList })
    const { topic, partition } = selection
    const operation = `${replicas === undefined ? 'cancel the reassignment of' : 'reassign'} ${formatPartition(selection)}`
    const [outcome] = await this.reassignAll([{ topic, partition, replicas }], operation)
    checkErrorCode(outcome?.errorCode ?? -1, operation, { message: outcome?.errorMessage })
  }

  /**
   * Like `reassign`, for many partitions in one request. Resolves with a result per partition,
   * which the caller must check. `operation` names the call in the error if the whole request
   * fails.
   */
  async reassignAll(
    targets: readonly (TopicPartition & { readonly replicas: readonly number[] | undefined })[],
    operation = 'reassign partitions',
  ): Promise<PartitionOutcome[]> {
    checkArguments('reassignAll', arguments, {
      targets: is.arrayOf(is.shape({ ...partitionFields, replicas: isReplicaList })),
      operation: is.optional(is.string),
    })
    const response = await this.#cluster.sendToAnyBroker(apis.alterPartitionReassignments, {
      timeoutMs: this.#cluster.brokerTimeoutMs,
      allowReplicationFactorChange: true,
      topics: [...Map.groupBy(targets, ({ topic }) => topic)].map(([name, selection]) => ({
        name,
        partitions: selection.map(({ partition, replicas }) => {
          return { partitionIndex: partition, replicas: replicas ? [...replicas] : null }
        }),
      })),
    })
    checkErrorCode(response.errorCode, operation, { message: response.errorMessage })
    return response.responses.flatMap(({ name: topic, partitions }) =>
      partitions.map(({ partitionIndex: partition, errorCode, errorMessage }) => {
        return { topic, partition, errorCode, errorMessage }
      }),
    )
  }

  /** Lists the ongoing reassignments with their progress, sorted by topic and partition. */
  async reassignments(): Promise<ReassignmentView[]> {
    checkArguments('reassignments', arguments)
    const listed = await listReassignments(this.#cluster, null)
    return withProgress(this.#cluster, listed.sort(byPartition))
  }

  /**
   * Marks the replicas that reassignments are adding, which topic metadata does not distinguish.
   * Returns the topics unchanged if every replica is in sync, or reassignments cannot be listed.
   */
  async withAdding(topics: readonly TopicView[]): Promise<readonly TopicView[]> {
    checkArguments('withAdding', arguments, { topics: is.arrayOf(isTopicView) })
    if (!topics.some(({ partitions }) => partitions.some(isUnderReplicated))) return topics
    const listed = await listReassignments(this.#cluster, null).catch((error: unknown) => {
      if (!NaruError.is(error)) throw error
      return []
    })
    const added = new Map(listed.map((entry) => [formatPartition(entry), entry.adding]))
    return topics.map((view) => ({
      ...view,
      partitions: view.partitions.map((entry) => {
        const adding = added.get(formatPartition({ topic: view.name, partition: entry.partition }))
        // A reassignment that started after the topics were read has added nothing to them.
        return adding
          ? { ...entry, adding: adding.filter((id) => entry.replicas.includes(id)) }
          : entry
      }),
    }))
  }

  /**
   * Describes the replicas of a partition, with its last election and ISR change. The Kafka
   * protocol has no such request, so this rejects with NARU_UNSUPPORTED if none of the brokers that
   * respond is a Naru broker with a gRPC listener.
   */
  async explain(selection: TopicPartition): Promise<PartitionExplanation> {
    checkArguments('explain', arguments, { selection: isPartition })
    const { topic, partition } = selection
    const response = await callAnyBroker(this.#cluster, {
      service: 'naru.admin.v1.PartitionService',
      method: 'ExplainPartition',
      request: { topic, partition },
      operation: `explain ${formatPartition(selection)}`,
    })
    return toPartitionExplanation(response)
  }

  /**
   * Returns each leader's replication progress, in no particular order. The partitions of brokers
   * that do not respond in time are omitted. Like `explain`, it requires gRPC.
   */
  async progress(): Promise<PartitionProgress[]> {
    checkArguments('progress', arguments)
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
}

/** Older brokers do not support ListPartitionReassignments. */
function emptyIfUnsupported(error: unknown): [] {
  if (!NaruError.is(error, 'NARU_UNSUPPORTED')) throw error
  return []
}
