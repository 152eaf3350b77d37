/** One round of fetching: all partitions of a consumer at once, each from its leader or a nearer replica. */
import { kafkaErrors, zeroTopicId } from '@naru/model'
import { apis, type RequestOf, type ResponseOf } from '@naru/protocol'
import type { Cluster } from '../cluster.ts'
import type { Connection } from '../connection/connection.ts'
import type { Connections } from '../connection/connections.ts'
import { checkAnswer, NaruError } from '../errors.ts'
import { byTopic, type NamedPartition, partitionText } from '../partition-views.ts'
import type { TopicView } from '../topic-view.ts'
import type { AbortedTransaction } from './aborted-transactions.ts'
import type { ReadReplicas } from './read-replicas.ts'

export interface Cursor extends NamedPartition {
  offset: bigint
  /** Exclusive; undefined to follow. */
  readonly end: bigint | undefined
}

export interface FetchOptions {
  /** Of this consumer alone: brokers hold back answers until there are records. */
  readonly connections: Connections
  readonly replicas: ReadReplicas
  /** Empty where it does not matter who answers. */
  readonly rack: string
  readonly isReadCommitted: boolean
  /** Limit for one answer. Default: 16 MiB. */
  readonly fetchBytes?: number
  /** How long a broker may wait for records. */
  readonly waitMs: number
  /** Called for a cursor whose offset the log does not have. Without it, that is an error. */
  readonly onOutOfRange?: (cursor: Cursor) => void
}

export type Fetched = readonly [
  cursor: Cursor,
  records: Buffer,
  aborted: readonly AbortedTransaction[],
]
type FetchedPartition = ResponseOf<typeof apis.fetch>['responses'][number]['partitions'][number]

const fetchBytesDefault = 16 << 20
const partitionBytes = 1 << 20
const noBytes = Buffer.alloc(0)

/** What there is from each cursor on. */
export function fetchAll(
  cluster: Cluster,
  cursors: readonly Cursor[],
  options: FetchOptions,
): Promise<Fetched[]> {
  const { replicas, connections } = options
  return cluster.retry(async (tries) => {
    const isStale = replicas.takeDoubt() || tries > 0
    const names = [...new Set(cursors.map(({ topic }) => topic))]
    const views = await Promise.all(names.map((name) => cluster.topic(name, { isStale })))
    const round = new FetchRound(views, options)
    const byReplica = Map.groupBy(cursors, (cursor) => replicas.of(partitionText(cursor)))
    const atLeaders = byReplica.get(undefined) ?? []
    byReplica.delete(undefined)
    const elsewhere = [...byReplica].map(([nodeId, mine]) =>
      round.fromReplica(cluster.broker(nodeId as number, connections), mine),
    )
    const fetches = await fromLeaders(cluster, atLeaders, { round, connections })
    return (await Promise.all([...elsewhere, ...fetches])).flat()
  })
}

/** Partitions that have to stay at the leader for now are fetched without a rack, in a request of their own. */
async function fromLeaders(
  cluster: Cluster,
  cursors: readonly Cursor[],
  { round, connections: through }: { round: FetchRound; connections: Connections },
): Promise<Promise<Fetched[]>[]> {
  const led = await Promise.all(
    byTopic(cursors).map(async ([topic, mine]) => {
      const byPartition = new Map(mine.map((cursor) => [cursor.partition, cursor]))
      const where = { topic, partitions: [...byPartition.keys()] }
      const leaders = await cluster.leaders(where, { through })
      return leaders.flatMap(({ connection, partitions }) =>
        partitions.map((partition) => {
          return { connection, cursor: byPartition.get(partition) as Cursor }
        }),
      )
    }),
  )
  const byLeader = Map.groupBy(led.flat(), ({ connection }) => connection)
  return [...byLeader].flatMap(([connection, mine]) =>
    round
      .byRack(mine.map(({ cursor }) => cursor))
      .map(([rackId, near]) => round.fromLeader(connection, near, rackId)),
  )
}

class FetchRound {
  readonly #views: ReadonlyMap<string, TopicView>
  readonly #options: FetchOptions

  constructor(views: readonly TopicView[], options: FetchOptions) {
    this.#views = new Map(views.map((view) => [view.name, view]))
    this.#options = options
  }

  /** Groups cursors by whether the leader is told the rack. */
  byRack(cursors: readonly Cursor[]): [string, Cursor[]][] {
    const { replicas, rack } = this.#options
    return [
      ...Map.groupBy(cursors, (cursor) => (replicas.tellsRack(partitionText(cursor)) ? rack : '')),
    ]
  }

  async fromLeader(
    connection: Connection,
    cursors: readonly Cursor[],
    rackId: string,
  ): Promise<Fetched[]> {
    const { onOutOfRange } = this.#options
    const answered = await this.#ask(connection, cursors, rackId)
    return answered.map(([cursor, found]) => {
      const { errorCode } = found
      if (errorCode === kafkaErrors.OFFSET_OUT_OF_RANGE.code && onOutOfRange !== undefined) {
        onOutOfRange(cursor)
        return [cursor, noBytes, []]
      }
      const what = `read ${partitionText(cursor)} at offset ${cursor.offset}`
      checkAnswer(errorCode, what, { at: connection.address })
      return this.#taken(cursor, found)
    })
  }

  /** Never rejects: after any failure the partition is read from its leader. */
  async fromReplica(
    connecting: Promise<Connection>,
    cursors: readonly Cursor[],
  ): Promise<Fetched[]> {
    const { replicas, rack } = this.#options
    try {
      const answered = await this.#ask(await connecting, cursors, rack)
      return answered.map(([cursor, found]) => {
        if (found.errorCode !== 0) replicas.leave(partitionText(cursor))
        return this.#taken(cursor, found)
      })
    } catch (error) {
      if (!(error instanceof NaruError)) throw error
      for (const cursor of cursors) replicas.leave(partitionText(cursor))
      return []
    }
  }

  #taken(cursor: Cursor, found: FetchedPartition): Fetched {
    const { errorCode, preferredReadReplica, records, abortedTransactions } = found
    const isSentOn = errorCode === 0 && preferredReadReplica >= 0
    if (isSentOn) this.#options.replicas.prefer(partitionText(cursor), preferredReadReplica)
    return [cursor, records ?? noBytes, abortedTransactions ?? []]
  }

  async #ask(
    connection: Connection,
    cursors: readonly Cursor[],
    rackId: string,
  ): Promise<[Cursor, FetchedPartition][]> {
    const { isReadCommitted, fetchBytes, waitMs } = this.#options
    const limits = {
      rackId,
      isReadCommitted,
      waitMs,
      partitionBytes,
      ...(fetchBytes && { fetchBytes }),
    }
    const asked = fetchRequest(this.#views, cursors, limits)
    const answer = await connection.request(apis.fetch, asked, { waitMs })
    const names = asked.topics.map(({ topic }) => topic).join(', ')
    checkAnswer(answer.errorCode, `read ${names}`, { at: connection.address })
    const byName = new Map(cursors.map((cursor) => [partitionText(cursor), cursor]))
    // From version 13 on answers have topic ids instead of names.
    const nameOf = new Map([...this.#views.values()].map(({ topicId, name }) => [topicId, name]))
    return answer.responses.flatMap(({ topic: name, topicId, partitions }) =>
      partitions.map((found): [Cursor, FetchedPartition] => {
        const topic = name || (nameOf.get(topicId) ?? '')
        const cursor = byName.get(partitionText({ topic, partition: found.partitionIndex }))
        return [cursor as Cursor, found]
      }),
    )
  }
}

export interface AskedFetch {
  readonly rackId: string
  readonly isReadCommitted: boolean
  readonly waitMs: number
  /** Limits for each partition and for the answer. The first batch comes whatever its size. */
  readonly partitionBytes: number
  readonly fetchBytes?: number
}

export function fetchRequest(
  views: ReadonlyMap<string, TopicView>,
  cursors: readonly Cursor[],
  asked: AskedFetch,
): RequestOf<typeof apis.fetch> {
  const { rackId, isReadCommitted, partitionBytes, fetchBytes = fetchBytesDefault } = asked
  return {
    clusterId: null,
    replicaState: null,
    replicaId: -1,
    maxWaitMs: asked.waitMs,
    minBytes: 1,
    maxBytes: fetchBytes,
    isolationLevel: isReadCommitted ? 1 : 0,
    sessionId: 0,
    sessionEpoch: -1,
    topics: byTopic(cursors).map(([topic, mine]) =>
      fetchedTopic(views.get(topic) as TopicView, mine, partitionBytes),
    ),
    forgottenTopicsData: [],
    rackId,
  }
}

/** Sends the leader epoch that this client knows: a broker with another one refuses (KIP-320). */
function fetchedTopic(
  { name: topic, topicId, partitions }: TopicView,
  cursors: readonly Cursor[],
  partitionMaxBytes: number,
) {
  const epochs = new Map(partitions.map((each) => [each.partition, each.leaderEpoch]))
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
