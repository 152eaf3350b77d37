import { clamp } from '@naru/base'
import { type KafkaError, kafkaErrors } from '@naru/model'
import { apis } from '@naru/protocol'
import type { Cluster } from './cluster.ts'
import type { Connection } from './connection/connection.ts'
import { checkErrorCode, NaruError } from './errors.ts'
import { checkValue, is } from './validation.ts'

/** Sentinel timestamps of ListOffsets. */
const latestTimestamp = -1n
const earliestTimestamp = -2n
/** A new leader of a tiered partition needs a moment to read its start offset from the store. */
const unknownStartRetries = 3

/** Whether a consumer hides the records of open and aborted transactions (`isolation.level`). */
export type IsolationLevel = 'read_committed' | 'read_uncommitted'

export interface TopicPartitions {
  readonly topic: string
  readonly partitions: readonly number[]
  /** Under `read_committed`, the log ends at the last stable offset. */
  readonly isolationLevel?: IsolationLevel | undefined
}

/**
 * A place in a partition:
 * - an offset, or if negative a distance back from the end;
 * - `earliest` or `latest`: the log start offset, or the offset of the next record to be written;
 * - `timestamp`: the first record at or after this time, in epoch milliseconds, or else the end;
 * - `afterStart`: a distance from the log start offset.
 */
export type Position =
  bigint | 'earliest' | 'latest' | { readonly timestamp: bigint } | { readonly afterStart: bigint }

export const isPosition = is.rule(
  "'earliest', 'latest', a bigint, { timestamp: bigint } or { afterStart: bigint }",
  (value) => {
    if (is.int64.accepts(value) || value === 'earliest' || value === 'latest') return true
    const { timestamp, afterStart } = Object(value)
    return is.int64.accepts(timestamp ?? afterStart)
  },
)

export const isIsolationLevel = is.oneOf('read_committed', 'read_uncommitted')

/** Resolves a position to an offset per partition, with at most two requests per leader. */
export async function resolvePosition(
  cluster: Cluster,
  target: TopicPartitions,
  position: Position,
): Promise<Map<number, bigint>> {
  checkValue('A position', position, isPosition)
  if (position === 'earliest') return listOffsets(cluster, target, earliestTimestamp)
  if (position === 'latest') return listOffsets(cluster, target, latestTimestamp)
  if (typeof position === 'bigint' && position >= 0n) {
    return new Map(target.partitions.map((partition) => [partition, position]))
  }
  const call = cluster.startCall()
  const ends = await listOffsets(call, target, latestTimestamp)
  if (typeof position === 'object' && 'timestamp' in position) {
    const result = await listOffsets(call, target, position.timestamp)
    return mapOffsets(result, (offset, partition) => (offset < 0n ? ends.get(partition) : offset))
  }
  const starts = await listOffsets(call, target, earliestTimestamp)
  return mapOffsets(starts, (start, partition) => {
    const end = ends.get(partition) ?? start
    const requested = typeof position === 'bigint' ? end + position : start + position.afterStart
    return clamp(requested, start, end)
  })
}

/**
 * Like `resolvePosition`, for the start of a read. Under `read_committed`, a broker finds no time
 * behind an open transaction, and the reader would start too early, at that transaction.
 */
export function resolveStart(
  cluster: Cluster,
  target: TopicPartitions,
  position: Position,
): Promise<Map<number, bigint>> {
  const isTime = typeof position === 'object' && 'timestamp' in position
  const { topic, partitions } = target
  return resolvePosition(cluster, isTime ? { topic, partitions } : target, position)
}

/** The start offset and the exclusive end offset of a partition. */
export interface OffsetBounds {
  readonly start: bigint
  readonly end: bigint
}

export async function offsetBounds(
  cluster: Cluster,
  target: TopicPartitions,
): Promise<Map<number, OffsetBounds>> {
  const call = cluster.startCall()
  return zipBounds(
    await listOffsets(call, target, earliestTimestamp),
    await listOffsets(call, target, latestTimestamp),
  )
}

/** Like {@link OffsetBounds}, for a partition whose leader may not know its start offset. */
export interface KnownOffsets {
  /** Undefined while the leader of a tiered partition cannot reach the object store. */
  readonly start: bigint | undefined
  readonly end: bigint
}

/** Like `offsetBounds`, but does not wait for the store of a tiered partition. */
export function knownOffsets(
  cluster: Cluster,
  target: TopicPartitions,
): Promise<Map<number, KnownOffsets>> {
  const call = cluster.startCall()
  return call.retry(async (retries) => {
    const leaders = await call.leaders(target, { forceRefresh: retries > 0 })
    return fetchKnownOffsets(target, leaders, retries >= unknownStartRetries)
  })
}

/** A failed disk causes the same error as an unknown start offset, but for the end offset too. */
async function fetchKnownOffsets(
  target: Omit<TopicPartitions, 'partitions'>,
  leaders: readonly Leader[],
  acceptsUnknown: boolean,
): Promise<Map<number, KnownOffsets>> {
  const ignoredError = acceptsUnknown ? kafkaErrors.KAFKA_STORAGE_ERROR : undefined
  const starts = await sendListOffsets({ ...target, ignoredError }, leaders, earliestTimestamp)
  const ends = await sendListOffsets(target, leaders, latestTimestamp)
  return new Map(
    [...ends].map(([key, end]) => [key, { start: starts.get(key)?.offset, end: end.offset }]),
  )
}

/**
 * Like `knownOffsets`, but skips offline partitions. If a leader does not respond in time, its
 * partitions are omitted too and `leaderError` is set.
 */
export async function availableOffsetBounds(
  cluster: Cluster,
  { topic, partitions: requested }: TopicPartitions,
  { requiresStart = false } = {},
): Promise<{ bounds: Map<number, KnownOffsets>; leaderError: NaruError | undefined }> {
  const bounds = new Map<number, KnownOffsets>()
  const fetchBounds = async (leader: number, partitions: readonly number[], retries: number) => {
    const targets = [{ connection: await cluster.broker(leader), partitions }]
    const acceptsUnknown = !requiresStart && retries >= unknownStartRetries
    for (const [partition, result] of await fetchKnownOffsets({ topic }, targets, acceptsUnknown))
      bounds.set(partition, result)
  }
  const call = cluster.startCall()
  try {
    await call.retry(async (retries) => {
      const view = await call.topic(topic, { forceRefresh: true })
      const remaining = view.partitions.filter(
        ({ leader, partition }) =>
          leader >= 0 && requested.includes(partition) && !bounds.has(partition),
      )
      const byLeader = Map.groupBy(remaining, ({ leader }) => leader)
      const requests = [...byLeader].map(([leader, leaderPartitions]) => {
        const partitionIds = leaderPartitions.map(({ partition }) => partition)
        return cluster.withShortTimeout(
          fetchBounds(leader, partitionIds, retries),
          `broker ${leader} did not respond`,
        )
      })
      const failed = (await Promise.allSettled(requests)).find(
        ({ status }) => status === 'rejected',
      )
      if (failed?.status === 'rejected') throw failed.reason
    })
    return { bounds, leaderError: undefined }
  } catch (error) {
    if (!(error instanceof NaruError) || !error.isRetriable) throw error
    return { bounds, leaderError: error }
  }
}

function zipBounds(
  starts: ReadonlyMap<number, bigint>,
  ends: ReadonlyMap<number, bigint>,
): Map<number, OffsetBounds> {
  return new Map([...starts].map(([key, start]) => [key, { start, end: ends.get(key) ?? start }]))
}

function mapOffsets(
  offsets: ReadonlyMap<number, bigint>,
  map: (offset: bigint, partition: number) => bigint | undefined,
): Map<number, bigint> {
  return new Map([...offsets].map(([key, offset]) => [key, map(offset, key) ?? offset]))
}

/** Returns the first offset at or after `timestamp` per partition, or -1n if there is none. */
async function listOffsets(
  cluster: Cluster,
  target: TopicPartitions,
  timestamp: bigint,
): Promise<Map<number, bigint>> {
  const listed = await listEpochOffsets(cluster, target, timestamp)
  return new Map([...listed].map(([partition, { offset }]) => [partition, offset]))
}

export interface EpochOffset {
  readonly offset: bigint
  readonly leaderEpoch: number
}

/** Returns the high watermark and the current leader epoch of each partition. */
export function logEnds(
  cluster: Cluster,
  topic: string,
  partitions: readonly number[],
): Promise<Map<number, EpochOffset>> {
  return listEpochOffsets(cluster, { topic, partitions }, latestTimestamp)
}

function listEpochOffsets(
  cluster: Cluster,
  target: TopicPartitions,
  timestamp: bigint,
): Promise<Map<number, EpochOffset>> {
  const call = cluster.startCall()
  return call.retry(async (retries) => {
    const leaders = await call.leaders(target, { forceRefresh: retries > 0 })
    return sendListOffsets(target, leaders, timestamp)
  })
}

interface Leader {
  readonly connection: Connection
  readonly partitions: readonly number[]
}

interface Lookup extends Omit<TopicPartitions, 'partitions'> {
  /** The partitions that fail with this error are omitted. */
  readonly ignoredError?: KafkaError | undefined
}

/** Sends ListOffsets to each leader. */
async function sendListOffsets(
  { topic, isolationLevel, ignoredError }: Lookup,
  leaders: readonly Leader[],
  timestamp: bigint,
): Promise<Map<number, EpochOffset>> {
  const responses = await Promise.all(
    leaders.map(async ({ connection, partitions }) => {
      const targets = partitions.map((partitionIndex) => {
        return { partitionIndex, currentLeaderEpoch: -1, timestamp }
      })
      const response = await connection.request(apis.listOffsets, {
        replicaId: -1,
        isolationLevel: isolationLevel === 'read_committed' ? 1 : 0,
        topics: [{ name: topic, partitions: targets }],
        timeoutMs: 30_000,
      })
      const result = new Map(response.topics[0]?.partitions.map((p) => [p.partitionIndex, p]))
      return partitions.flatMap((partition): [number, EpochOffset][] => {
        const { errorCode, offset, leaderEpoch } = result.get(partition) ?? missingPartition
        if (errorCode === ignoredError?.code) return []
        const operation = `find an offset of ${topic}:${partition}`
        checkErrorCode(errorCode, operation, { address: connection.address })
        return [[partition, { offset, leaderEpoch }]]
      })
    }),
  )
  return new Map(responses.flat())
}

const missingPartition = {
  errorCode: kafkaErrors.UNKNOWN_SERVER_ERROR.code,
  offset: -1n,
  leaderEpoch: -1,
}
