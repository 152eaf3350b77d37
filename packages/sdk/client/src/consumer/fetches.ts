/** One fetch round: fetches each partition from its leader or preferred read replica. */
import { kafkaErrors, zeroTopicId } from '@naru/model'
import { apis, type RequestOf, type ResponseOf } from '@naru/protocol'
import type { Cluster } from '../cluster.ts'
import type { Connection } from '../connection/connection.ts'
import type { ConnectionPool } from '../connection/connection-pool.ts'
import { checkErrorCode, NaruError } from '../errors.ts'
import { byTopic, formatPartition, type TopicPartition } from '../partition-views.ts'
import type { TopicView } from '../topic-view.ts'
import type { AbortedTransaction } from './aborted-transactions.ts'
import type { ReadReplicas } from './read-replicas.ts'

export interface Cursor extends TopicPartition {
  offset: bigint
  /** Exclusive end offset; undefined to consume indefinitely. */
  readonly end: bigint | undefined
}

export interface FetchOptions {
  /** Dedicated to this consumer, because a long poll blocks its connection. */
  readonly connections: ConnectionPool
  readonly replicas: ReadReplicas
  /** `client.rack`, or empty for no preference. */
  readonly rack: string
  readonly isReadCommitted: boolean
  /** `fetch.max.bytes`. Default: 16 MiB. */
  readonly fetchMaxBytes?: number
  /** `fetch.max.wait.ms`. */
  readonly maxWaitMs: number
  /** Handles OFFSET_OUT_OF_RANGE for a cursor. If absent, the fetch fails. */
  readonly onOutOfRange?: (cursor: Cursor) => void
}

export type Fetched = readonly [
  cursor: Cursor,
  records: Buffer,
  aborted: readonly AbortedTransaction[],
]
type FetchedPartition = ResponseOf<typeof apis.fetch>['responses'][number]['partitions'][number]

const defaultFetchMaxBytes = 16 << 20
const maxPartitionFetchBytes = 1 << 20
const noBytes = Buffer.alloc(0)

/** Fetches records from the offset of each cursor. */
export function fetchAll(
  cluster: Cluster,
  cursors: readonly Cursor[],
  options: FetchOptions,
): Promise<Fetched[]> {
  const { replicas, connections } = options
  return cluster.retry(async (retries) => {
    const forceRefresh = replicas.pollRefreshNeeded() || retries > 0
    const names = [...new Set(cursors.map(({ topic }) => topic))]
    const views = await Promise.all(names.map((name) => cluster.topic(name, { forceRefresh })))
    const round = new FetchRound(views, options)
    const byReplica = Map.groupBy(cursors, (cursor) => replicas.get(formatPartition(cursor)))
    const leaderCursors = byReplica.get(undefined) ?? []
    byReplica.delete(undefined)
    const followerFetches = [...byReplica].map(([nodeId, group]) =>
      round.fetchFromFollower(cluster.broker(nodeId as number, connections), group),
    )
    const fetches = await fetchFromLeaders(cluster, leaderCursors, { round, connections })
    return (await Promise.all([...followerFetches, ...fetches])).flat()
  })
}

/** Partitions pinned to the leader are fetched in a separate request without a rack id. */
async function fetchFromLeaders(
  cluster: Cluster,
  cursors: readonly Cursor[],
  { round, connections }: { round: FetchRound; connections: ConnectionPool },
): Promise<Promise<Fetched[]>[]> {
  const routes = await Promise.all(
    byTopic(cursors).map(async ([topic, group]) => {
      const byPartition = new Map(group.map((cursor) => [cursor.partition, cursor]))
      const target = { topic, partitions: [...byPartition.keys()] }
      const leaders = await cluster.leaders(target, { connections })
      return leaders.flatMap(({ connection, partitions }) =>
        partitions.map((partition) => {
          return { connection, cursor: byPartition.get(partition) as Cursor }
        }),
      )
    }),
  )
  const byLeader = Map.groupBy(routes.flat(), ({ connection }) => connection)
  return [...byLeader].flatMap(([connection, group]) =>
    round
      .byRack(group.map(({ cursor }) => cursor))
      .map(([rackId, rackCursors]) => round.fetchFromLeader(connection, rackCursors, rackId)),
  )
}

class FetchRound {
  readonly #views: ReadonlyMap<string, TopicView>
  readonly #options: FetchOptions

  constructor(views: readonly TopicView[], options: FetchOptions) {
    this.#views = new Map(views.map((view) => [view.name, view]))
    this.#options = options
  }

  /** Groups cursors by the rack id to send to the leader. */
  byRack(cursors: readonly Cursor[]): [string, Cursor[]][] {
    const { replicas, rack } = this.#options
    return [
      ...Map.groupBy(cursors, (cursor) =>
        replicas.shouldSendRack(formatPartition(cursor)) ? rack : '',
      ),
    ]
  }

  async fetchFromLeader(
    connection: Connection,
    cursors: readonly Cursor[],
    rackId: string,
  ): Promise<Fetched[]> {
    const { onOutOfRange } = this.#options
    const results = await this.#send(connection, cursors, rackId)
    return results.map(([cursor, result]) => {
      const { errorCode } = result
      if (errorCode === kafkaErrors.OFFSET_OUT_OF_RANGE.code && onOutOfRange !== undefined) {
        onOutOfRange(cursor)
        return [cursor, noBytes, []]
      }
      const operation = `read ${formatPartition(cursor)} at offset ${cursor.offset}`
      checkErrorCode(errorCode, operation, { address: connection.address })
      return this.#handlePartition(cursor, result)
    })
  }

  /** Never rejects: after any failure the partition is read from its leader. */
  async fetchFromFollower(
    connecting: Promise<Connection>,
    cursors: readonly Cursor[],
  ): Promise<Fetched[]> {
    const { replicas, rack } = this.#options
    try {
      const results = await this.#send(await connecting, cursors, rack)
      return results.map(([cursor, result]) => {
        if (result.errorCode !== 0) replicas.fallBackToLeader(formatPartition(cursor))
        return this.#handlePartition(cursor, result)
      })
    } catch (error) {
      if (!(error instanceof NaruError)) throw error
      for (const cursor of cursors) replicas.fallBackToLeader(formatPartition(cursor))
      return []
    }
  }

  #handlePartition(cursor: Cursor, result: FetchedPartition): Fetched {
    const { errorCode, preferredReadReplica, records, abortedTransactions } = result
    const isRedirected = errorCode === 0 && preferredReadReplica >= 0
    if (isRedirected) this.#options.replicas.prefer(formatPartition(cursor), preferredReadReplica)
    return [cursor, records ?? noBytes, abortedTransactions ?? []]
  }

  async #send(
    connection: Connection,
    cursors: readonly Cursor[],
    rackId: string,
  ): Promise<[Cursor, FetchedPartition][]> {
    const { isReadCommitted, fetchMaxBytes, maxWaitMs } = this.#options
    const limits = {
      rackId,
      isReadCommitted,
      maxWaitMs,
      maxPartitionFetchBytes,
      ...(fetchMaxBytes && { fetchMaxBytes }),
    }
    const request = fetchRequest(this.#views, cursors, limits)
    const response = await connection.request(apis.fetch, request, { maxWaitMs })
    const names = request.topics.map(({ topic }) => topic).join(', ')
    checkErrorCode(response.errorCode, `read ${names}`, { address: connection.address })
    const byName = new Map(cursors.map((cursor) => [formatPartition(cursor), cursor]))
    // From version 13, responses carry topic ids instead of names.
    const nameOf = new Map([...this.#views.values()].map(({ topicId, name }) => [topicId, name]))
    return response.responses.flatMap(({ topic: name, topicId, partitions }) =>
      partitions.map((result): [Cursor, FetchedPartition] => {
        const topic = name || (nameOf.get(topicId) ?? '')
        const cursor = byName.get(formatPartition({ topic, partition: result.partitionIndex }))
        return [cursor as Cursor, result]
      }),
    )
  }
}

export interface FetchRequestOptions {
  readonly rackId: string
  readonly isReadCommitted: boolean
  readonly maxWaitMs: number
  /** Size limits per partition and per response. The first batch may exceed them (KIP-74). */
  readonly maxPartitionFetchBytes: number
  readonly fetchMaxBytes?: number
}

export function fetchRequest(
  views: ReadonlyMap<string, TopicView>,
  cursors: readonly Cursor[],
  options: FetchRequestOptions,
): RequestOf<typeof apis.fetch> {
  const {
    rackId,
    isReadCommitted,
    maxPartitionFetchBytes,
    fetchMaxBytes = defaultFetchMaxBytes,
  } = options
  return {
    clusterId: null,
    replicaState: null,
    replicaId: -1,
    maxWaitMs: options.maxWaitMs,
    minBytes: 1,
    maxBytes: fetchMaxBytes,
    isolationLevel: isReadCommitted ? 1 : 0,
    sessionId: 0,
    sessionEpoch: -1,
    topics: byTopic(cursors).map(([topic, group]) =>
      fetchedTopic(views.get(topic) as TopicView, group, maxPartitionFetchBytes),
    ),
    forgottenTopicsData: [],
    rackId,
  }
}

/** Includes the current leader epoch, so that the broker can reject a mismatch (KIP-320). */
function fetchedTopic(
  { name: topic, topicId, partitions }: TopicView,
  cursors: readonly Cursor[],
  partitionMaxBytes: number,
) {
  const epochs = new Map(partitions.map((entry) => [entry.partition, entry.leaderEpoch]))
  return {
    topic,
    topicId,
    partitions: cursors.map(({ partition, offset }) => ({
      partition,
      currentLeaderEpoch: epochs.get(partition) ?? -1,
      fetchOffset: offset,
      lastFetchedEpoch: -1,
      logStartOffset: -1n,
      partitionMaxBytes,
      replicaDirectoryId: zeroTopicId,
      highWatermark: 0x7fffffffffffffffn,
    })),
  }
}
