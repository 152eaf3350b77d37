/**
 * Fetches once, for callers that keep track of offsets themselves.
 *
 * A broker also responds without records while it throttles the client (KIP-219), lacks memory or
 * downloads a remote segment. A caller would take that for the end of the log or for compaction,
 * so such a fetch is repeated. A result that does not advance is always at the readable end.
 */

import { max } from '@naru/base'
import { kafkaErrors, resourceTypes, zeroTopicId } from '@naru/model'
import { apis } from '@naru/protocol'
import type { StoredRecord } from '@naru/records'
import type { Cluster } from '../cluster.ts'
import type { Connection } from '../connection/connection.ts'
import type { ConnectionPool } from '../connection/connection-pool.ts'
import { brokerError, checkErrorCode, hasKafkaError } from '../errors.ts'
import { resolvePosition } from '../offsets.ts'
import type { TopicPartition } from '../partition-views.ts'
import type { TopicView } from '../topic-view.ts'
import { checkOptions, is, type Rules } from '../validation.ts'
import { type DecodeOptions, readOperation } from './decode.ts'
import { fetchRequest } from './fetch-session.ts'
import { positionAfter } from './fetch-state.ts'
import { GapError } from './gap.ts'
import { type ReadBudget, unlimitedBudget } from './read-budget.ts'
import { type FetchOptions, fetchRules } from './read-options.ts'
import { type EncodedRecords, pageDecoder } from './record-pages.ts'

/** The partition and the offset at which `Client.fetch` starts. */
export interface FetchFrom extends TopicPartition {
  readonly offset: bigint
}

/** The options of `Client.fetch`. */
export interface FetchLimits extends Pick<FetchOptions, 'isolationLevel'> {
  /** @internal */
  readonly budget?: ReadBudget | undefined
  /** Maximum decompressed size. The first record is returned even if it is larger. */
  readonly maxBytes?: number
  /** Maximum time to wait for records (`fetch.max.wait.ms`). Default: 0. */
  readonly maxWaitMs?: number
}

/** The result of `Client.fetch`. The next fetch continues at `nextOffset`. */
export interface FetchedRecords {
  readonly records: readonly StoredRecord[]
  readonly nextOffset: bigint
  readonly highWatermark: bigint
  /** Where `read_committed` ends: at the first open transaction, or else the high watermark. */
  readonly lastStableOffset: bigint
  readonly logStartOffset: bigint
}

export interface FetchPosition extends FetchFrom {
  /** The topic to which the offset refers, if an earlier fetch has shown it. */
  readonly topicId?: string | undefined
}

export interface BatchFetchOptions extends Omit<FetchLimits, 'budget'> {
  /** Ends a wait. The read then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined
  /** Called before each wait, with its longest duration. */
  readonly onWait?: ((position: FetchFrom, waitMs: number) => void) | undefined
  /** Rejects if the broker withholds records, for estimates that are not worth a wait. */
  readonly isBestEffort?: boolean
}

export interface BatchFetch extends EncodedRecords, Omit<FetchedRecords, 'records'> {
  readonly topicId: string
  /** The epoch of the leader that responded. */
  readonly currentLeaderEpoch: number
}

const rules: Rules<FetchLimits> = {
  isolationLevel: fetchRules.isolationLevel,
  budget: fetchRules.budget,
  maxBytes: is.number(0),
  maxWaitMs: is.number(0),
}

export const defaultMaxBytes = 1 << 20
/** The retries before an empty response is attributed to compaction. */
const emptyTailRetries = 3

export async function fetchOnce(
  cluster: Cluster,
  from: FetchFrom,
  limits: FetchLimits,
  { asRuns }: Pick<DecodeOptions, 'asRuns'> = {},
): Promise<FetchedRecords> {
  const { maxBytes = defaultMaxBytes, budget = unlimitedBudget } = checkOptions(
    'fetch',
    limits,
    rules,
  )
  using fetched = await budget.fetch(
    () => fetchBatches(cluster, from, limits),
    ({ batches }) => batches.length,
  )
  const { highWatermark, lastStableOffset, logStartOffset } = fetched.value
  const nextPage = pageDecoder(from, fetched.value, { maxBytes, budget, asRuns })
  return { ...(await nextPage()), highWatermark, lastStableOffset, logStartOffset }
}

/**
 * Fetches undecoded batches. Waits for as long as a quota demands, since that is no failure.
 *
 * @throws GapError if the offset is outside the log, or the topic no longer has the given id.
 */
export async function fetchBatches(
  cluster: Cluster,
  from: FetchPosition,
  options: BatchFetchOptions,
): Promise<BatchFetch> {
  const { maxWaitMs = 0, signal } = options
  // A long poll gets its own connection so that it does not block other requests.
  const dedicated = maxWaitMs > 0 ? cluster.dedicatedConnections() : undefined
  try {
    for (;;) {
      const call = cluster.startCall()
      const result = await call.retry((retries) => {
        signal?.throwIfAborted()
        return sendFetch(call, from, options, { retries, dedicated })
      })
      if ('batches' in result) return result
      const { throttleTimeMs } = result
      if (!options.isBestEffort) {
        options.onWait?.(from, throttleTimeMs)
        await cluster.sleep(throttleTimeMs, signal)
      }
      if (options.isBestEffort || cluster.isAborted) throw withheldError(from, throttleTimeMs)
    }
  } catch (error) {
    const isOutOfRange = hasKafkaError(error, kafkaErrors.OFFSET_OUT_OF_RANGE)
    throw isOutOfRange && !(error instanceof GapError) ? await gapAt(cluster, from) : error
  } finally {
    await dedicated?.close()
  }
}

async function sendFetch(
  call: Cluster,
  from: FetchPosition,
  options: BatchFetchOptions,
  { retries, dedicated }: { retries: number; dedicated: ConnectionPool | undefined },
): Promise<BatchFetch | { throttleTimeMs: number }> {
  const { topic, partition, offset } = from
  const { maxBytes = defaultMaxBytes, maxWaitMs = 0, isolationLevel = 'read_committed' } = options
  const view = await call.topic(topic, { forceRefresh: retries > 0 })
  if (isRecreated(from, view)) throw recreationGap(from)
  const pool = dedicated && { connections: dedicated }
  const [leader] = await call.leaders({ topic, partitions: [partition] }, pool)
  const { connection } = leader as { connection: Connection }
  const { topicId } = view
  const currentLeaderEpoch = view.partitions[partition]?.leaderEpoch ?? -1
  const request = fetchRequest([{ ...from, topicId, currentLeaderEpoch }], {
    isolationLevel,
    fetchMaxWaitMs: maxWaitMs,
    maxPartitionFetchBytes: maxBytes,
  })
  const { errorCode, throttleTimeMs, responses } = await connection.request(apis.fetch, request, {
    maxWaitMs,
    route: { type: 'leader', partitions: [from] },
  })
  // Apache Kafka and Naru omit the partition from a response that a quota has emptied.
  const result = responses[0]?.partitions[0]
  checkErrorCode(errorCode || (result?.errorCode ?? 0), readOperation(from), {
    address: connection.address,
  })
  if (result !== undefined && result.highWatermark >= 0n) {
    const { highWatermark, logStartOffset } = result
    const lastStableOffset = result.lastStableOffset < 0n ? highWatermark : result.lastStableOffset
    const end = isolationLevel === 'read_committed' ? lastStableOffset : highWatermark
    const batches = result.records ?? Buffer.alloc(0)
    const bounds = { highWatermark, lastStableOffset, logStartOffset }
    const aborted = result.abortedTransactions ?? []
    const fetched = { ...bounds, batches, aborted, topicId, currentLeaderEpoch }
    const nextOffset = max(offset, positionAfter(batches)?.offset ?? offset)
    if (nextOffset > offset || offset >= end) return { ...fetched, nextOffset }
    const staysEmpty = batches.length === 0 && throttleTimeMs === 0 && retries >= emptyTailRetries
    if (staysEmpty && (await mayHaveEmptyTail(connection, topic)))
      return { ...fetched, nextOffset: end }
  }
  if (throttleTimeMs > 0 || options.isBestEffort) return { throttleTimeMs }
  throw withheldError(from, 0)
}

/**
 * Whether a log can end in offsets that no batch covers. Older versions of Apache Kafka may remove
 * the last batches in a compaction (KAFKA-17076), whereas Naru keeps an empty one. Kafka does not
 * tier compacted topics, so a slow download cannot be the cause of their empty responses.
 */
async function mayHaveEmptyTail(connection: Connection, topic: string): Promise<boolean> {
  if (connection.featureLevel('naru.version') > 0) return false
  const resource = { resourceType: resourceTypes.topic, resourceName: topic }
  const { results } = await connection.request(apis.describeConfigs, {
    resources: [{ ...resource, configurationKeys: ['cleanup.policy'] }],
    includeSynonyms: false,
    includeDocumentation: false,
  })
  return results[0]?.configs[0]?.value?.includes('compact') === true
}

function withheldError(from: FetchFrom, throttleTimeMs: number) {
  const { THROTTLING_QUOTA_EXCEEDED, OFFSET_NOT_AVAILABLE } = kafkaErrors
  const error = throttleTimeMs > 0 ? THROTTLING_QUOTA_EXCEEDED : OFFSET_NOT_AVAILABLE
  const message = 'the broker returned neither records nor the end of the log'
  return brokerError(error, readOperation(from), { message })
}

/** Explains OFFSET_OUT_OF_RANGE, whose response does not include the bounds of the log. */
async function gapAt(cluster: Cluster, from: FetchPosition): Promise<GapError> {
  const { topic, partition, offset } = from
  const starts = await resolvePosition(cluster, { topic, partitions: [partition] }, 'earliest')
  // ListOffsets identifies a topic only by its name.
  if (from.topicId && isRecreated(from, await cluster.topic(topic, { forceRefresh: true })))
    return recreationGap(from)
  // An offset alone does not show where a log was truncated, so only its start is safe.
  const nextOffset = starts.get(partition) as bigint
  const kind = offset >= 0n && offset < nextOffset ? 'deleted' : 'truncated'
  return new GapError({ ...from, kind, nextOffset })
}

function isRecreated({ topicId = zeroTopicId }: FetchPosition, view: TopicView): boolean {
  return topicId !== zeroTopicId && view.topicId !== zeroTopicId && topicId !== view.topicId
}

function recreationGap(from: FetchFrom): GapError {
  return new GapError({ ...from, kind: 'recreated', nextOffset: 0n })
}
