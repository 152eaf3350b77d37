/** A broker in front of `RestorableLogs`, for tests of what a client makes of its responses. */
import { kafkaErrors } from '@naru/model'
import type { RestorableLog, RestorableLogs } from './restorable-logs.ts'

/**
 * Why a fetch lacks the records that the log has:
 * - `throttled`: a quota has removed the partition from the response (KIP-219).
 * - `empty`: the response has only the offsets, as while a remote segment is downloaded.
 * - `lagging`: the high watermark of a new leader is still at the log start.
 */
export type Withholding = 'throttled' | 'empty' | 'lagging'

/** The fields of the requests that this broker serves. Each names one partition. */
interface Request {
  readonly isolationLevel: number
  readonly topics: readonly [
    { name?: string; topic: string; topicId: string; partitions: readonly [PartitionRequest] },
  ]
}

interface PartitionRequest {
  readonly currentLeaderEpoch: number
  readonly leaderEpoch: number
  readonly fetchOffset: bigint
  readonly timestamp: bigint
}

const throttleTimeMs = 20_000
const earliestTimestamp = -2n

/** Serves partition 0 of each topic. */
export class LogBroker {
  /** Runs before each fetch, and may change the logs. */
  onFetch: (topic: string, offset: bigint) => Withholding | undefined = () => undefined
  /** 0 stands for Apache Kafka. */
  naruVersion = 15
  cleanupPolicy = 'delete'
  readonly #logs: RestorableLogs

  constructor(logs: RestorableLogs) {
    this.#logs = logs
  }

  /** Makes a client's `Cluster` send all requests here. Its metadata cache and retries remain. */
  attach<T extends object>(cluster: T): T {
    const request = async ({ name }: { name: string }, body: Request) => this.#respond(name, body)
    const broker = async () => ({ request, featureLevel: () => this.naruVersion })
    return Object.assign(cluster, { broker, sendToAnyBroker: request, startCall: () => cluster })
  }

  async #respond(api: string, request: Request): Promise<object> {
    if (api === 'DescribeConfigs')
      return { results: [{ configs: [{ value: this.cleanupPolicy }] }] }
    if (api === 'Fetch') return this.#fetch(request)
    const [{ topic, name = topic, partitions }] = request.topics
    const log = this.#logs.log(name)
    const topicId = this.#logs.cachedTopic(name)?.topicId
    const respondWith = (fields: object) => {
      const partition = { partitionIndex: 0, errorCode: 0, ...fields }
      return { brokers: [], topics: [{ name, topicId, errorCode: 0, partitions: [partition] }] }
    }
    if (api === 'Metadata') return respondWith({ leaderId: 1, leaderEpoch: log.leaderEpoch })
    const [{ timestamp, leaderEpoch }] = partitions
    if (api === 'OffsetForLeaderEpoch')
      return respondWith(await this.#logs.epochEnd({ topic, partition: 0 }, leaderEpoch))
    const end = request.isolationLevel === 1 ? log.lastStableOffset : log.endOffset
    return respondWith({ offset: timestamp === earliestTimestamp ? log.startOffset : end })
  }

  #fetch({ topics: [{ topic, topicId, partitions }], isolationLevel }: Request) {
    const withholding = this.onFetch(topic, partitions[0].fetchOffset)
    if (withholding === 'throttled') return { errorCode: 0, throttleTimeMs, responses: [] }
    const result =
      topicId === this.#logs.cachedTopic(topic)?.topicId
        ? read(this.#logs.log(topic), partitions[0], isolationLevel === 1, withholding)
        : { errorCode: kafkaErrors.UNKNOWN_TOPIC_ID.code }
    return { errorCode: 0, throttleTimeMs: 0, responses: [{ partitions: [result] }] }
  }
}

function read(
  log: RestorableLog,
  { fetchOffset, currentLeaderEpoch }: PartitionRequest,
  isCommitted: boolean,
  withholding: Withholding | undefined,
) {
  const { startOffset, endOffset } = log
  if (currentLeaderEpoch !== log.leaderEpoch)
    return { errorCode: kafkaErrors.FENCED_LEADER_EPOCH.code }
  if (fetchOffset < startOffset || fetchOffset > endOffset)
    return { errorCode: kafkaErrors.OFFSET_OUT_OF_RANGE.code }
  const { batches, aborted, ...offsets } = log.read(fetchOffset, isCommitted)
  return {
    errorCode: 0,
    ...offsets,
    ...(withholding === 'lagging' && { highWatermark: startOffset, lastStableOffset: startOffset }),
    abortedTransactions: aborted,
    records: withholding === undefined ? batches : Buffer.alloc(0),
  }
}
