import { kafkaErrors } from '@naru/model'
import { apis } from '@naru/protocol'
import type { TopicConfigEntry } from '../admin/admin.ts'
import { brokerError, checkErrorCode } from '../errors.ts'
import { byTopic, formatPartition, type TopicPartition } from '../partition-views.ts'
import type { TopicView } from '../topic-view.ts'
import { alterConfigs, type ConfigChange, describeConfigs } from './bulk-configs.ts'
import { type Dispatcher, type Result, resultsOf } from './dispatcher.ts'

export interface NewTopic {
  readonly name: string
  readonly partitions: number
  readonly configs: Readonly<Record<string, string>>
}

/** The ListOffsets arguments for the log start, the last stable offset and the high watermark. */
const bounds = {
  start: { timestamp: -2n, isolationLevel: 0 },
  stableEnd: { timestamp: -1n, isolationLevel: 1 },
  end: { timestamp: -1n, isolationLevel: 0 },
}

/** Kafka's controller rejects a request that needs more than 10,000 metadata records. */
const maxRecordsPerRequest = 5000

/**
 * Operations on many topics, with one request per broker. No method rejects: each resolves with a
 * result for every item, in their order. Changes of metadata are not retried.
 */
export class BulkTopics {
  readonly #dispatcher: Dispatcher

  constructor(dispatcher: Dispatcher) {
    this.#dispatcher = dispatcher
  }

  /** Fetches and caches metadata. Waits for topics that are being created. */
  describe(names: readonly string[]): Promise<Result<TopicView>[]> {
    const dispatcher = this.#dispatcher
    return dispatcher.retry<string, TopicView>(names, (pending) =>
      dispatcher.inSlices<string, TopicView>(pending, (slice) => this.#fetchMetadata(slice)),
    )
  }

  /** All configs of each topic, including defaults. */
  configs(names: readonly string[]): Promise<Result<TopicConfigEntry[]>[]> {
    return describeConfigs(this.#dispatcher, 'topic', names, (name, value, source) => {
      return { name, value, source: source === 'topic' || source === 'default' ? source : 'broker' }
    })
  }

  alterConfigs(changes: readonly ConfigChange[]): Promise<Result<void>[]> {
    return alterConfigs(this.#dispatcher, 'topic', changes)
  }

  /** Creates topics with the default replication factor. */
  create(topics: readonly NewTopic[]): Promise<Result<void>[]> {
    const { cluster } = this.#dispatcher
    const recordsOf = (topic: NewTopic) => 1 + topic.partitions + Object.keys(topic.configs).length
    return this.#change(topics, recordsOf, 'create topic', async (slice) => {
      const response = await cluster.sendToAnyBroker(apis.createTopics, {
        topics: slice.map(({ name, partitions, configs }) => ({
          name,
          numPartitions: partitions,
          replicationFactor: -1,
          assignments: [],
          configs: Object.entries(configs).map(([key, value]) => ({ name: key, value })),
        })),
        timeoutMs: cluster.brokerTimeoutMs,
        validateOnly: false,
      })
      return response.topics
    })
  }

  /** Increases the partition count of each topic to `partitions`. */
  createPartitions(topics: readonly Omit<NewTopic, 'configs'>[]): Promise<Result<void>[]> {
    const { cluster } = this.#dispatcher
    const recordsOf = ({ partitions }: Omit<NewTopic, 'configs'>) => partitions
    return this.#change(topics, recordsOf, 'add partitions to topic', async (slice) => {
      const response = await cluster.sendToAnyBroker(apis.createPartitions, {
        topics: slice.map(({ name, partitions: count }) => ({ name, count, assignments: null })),
        timeoutMs: cluster.brokerTimeoutMs,
        validateOnly: false,
      })
      return response.results
    })
  }

  /** The partitions must be distinct. */
  offsets(
    partitions: readonly TopicPartition[],
    bound: keyof typeof bounds,
  ): Promise<Result<bigint>[]> {
    const { timestamp, isolationLevel } = bounds[bound]
    return this.#dispatcher.route<TopicPartition, bigint>(
      partitions,
      this.#leaders,
      async (connection, led) => {
        const { topics } = await connection.request(apis.listOffsets, {
          replicaId: -1,
          isolationLevel,
          topics: requestTopics(led, () => ({ currentLeaderEpoch: -1, timestamp })),
          timeoutMs: this.#dispatcher.cluster.brokerTimeoutMs,
        })
        return partitionResults(led, topics, 'find an offset of', ({ offset }) => offset)
      },
    )
  }

  /**
   * Deletes the records before each offset, and returns the new log start offsets. A copy follows
   * its source, so this includes the jobs that a queue has not finished.
   */
  deleteRecords(offsets: readonly PartitionOffset[]): Promise<Result<bigint>[]> {
    return this.#dispatcher.route<PartitionOffset, bigint>(
      offsets,
      this.#leaders,
      async (connection, led) => {
        const { topics } = await connection.request(apis.deleteRecords, {
          topics: requestTopics(led, ({ offset }) => ({ offset })),
          timeoutMs: this.#dispatcher.cluster.brokerTimeoutMs,
          options: { force: true, validateOnly: false },
        })
        return partitionResults(led, topics, 'delete records of', (entry) => entry.lowWatermark)
      },
    )
  }

  /** Sends one request at a time, so that none times out behind the others. */
  async #change<Topic extends { readonly name: string }>(
    topics: readonly Topic[],
    recordsOf: (topic: Topic) => number,
    operation: string,
    send: (topics: readonly Topic[]) => Promise<readonly TopicOutcome[]>,
  ): Promise<Result<void>[]> {
    let records = 0
    const requests = Map.groupBy(topics, (topic) => {
      records += recordsOf(topic)
      return Math.floor(records / maxRecordsPerRequest)
    })
    const nameOf = ({ name }: { readonly name: string }) => name
    const check = ({ name, errorCode, errorMessage: message }: TopicOutcome) =>
      checkErrorCode(errorCode, `${operation} ${name}`, { message })
    const change = async (slice: readonly Topic[]) =>
      resultsOf(slice.map(nameOf), await send(slice), nameOf, check)
    const results: Result<void>[] = []
    for (const request of requests.values())
      results.push(...(await this.#dispatcher.inSlices(request, change)))
    return results
  }

  async #fetchMetadata(names: readonly string[]): Promise<Result<TopicView>[]> {
    if (names.length === 0) return []
    const { cluster } = this.#dispatcher
    const { topics } = await cluster.metadata([...new Set(names)])
    return resultsOf(
      names,
      topics,
      ({ name }) => name ?? '',
      (topic, name) => cluster.cache(name, topic),
    )
  }

  readonly #leaders = async (partitions: readonly TopicPartition[], isRetry: boolean) => {
    const { cluster } = this.#dispatcher
    const leaderOf = ({ topic, partition }: TopicPartition) =>
      cluster.peek(topic)?.partitions[partition]?.leader ?? -1
    const stale = partitions.filter((at) => isRetry || leaderOf(at) < 0)
    const names = [...new Set(stale.map(({ topic }) => topic))]
    const views = new Map((await this.#fetchMetadata(names)).map((view, at) => [names[at], view]))
    return partitions.map((at): Result<number> => {
      const view = views.get(at.topic)
      if (view instanceof Error) return view
      if (leaderOf(at) >= 0) return leaderOf(at)
      return brokerError(kafkaErrors.LEADER_NOT_AVAILABLE, `reach ${formatPartition(at)}`)
    })
  }
}

interface PartitionOffset extends TopicPartition {
  readonly offset: bigint
}

interface TopicOutcome {
  readonly name: string
  readonly errorCode: number
  readonly errorMessage: string | null
}

function requestTopics<Item extends TopicPartition, Fields>(
  items: readonly Item[],
  fieldsOf: (item: Item) => Fields,
) {
  return byTopic(items).map(([name, entries]) => ({
    name,
    partitions: entries.map((item) => ({ partitionIndex: item.partition, ...fieldsOf(item) })),
  }))
}

function partitionResults<Entry extends { partitionIndex: number; errorCode: number }>(
  requested: readonly TopicPartition[],
  topics: readonly { readonly name: string; readonly partitions: readonly Entry[] }[],
  operation: string,
  offsetOf: (entry: Entry) => bigint,
): Result<bigint>[] {
  const entries = topics.flatMap(({ name: topic, partitions }) =>
    partitions.map((entry) => ({ topic, partition: entry.partitionIndex, entry })),
  )
  return resultsOf(requested.map(formatPartition), entries, formatPartition, ({ entry }, key) => {
    checkErrorCode(entry.errorCode, `${operation} ${key}`)
    return offsetOf(entry)
  })
}
