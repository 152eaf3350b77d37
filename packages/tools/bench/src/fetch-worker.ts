import { checkErrorCode } from '@naru/client/internal'
import { apis, type RequestOf } from '@naru/protocol'
import { type FetchedPartition, parseFetchResponses } from './fetch-response-parser.ts'
import { type PreparedConnection, prepare } from './prepared-connection.ts'

/** The Java consumer's defaults. */
const limits = { maxWaitMs: 500, minBytes: 1, maxBytes: 50 << 20 } as const
const partitionMaxBytes = 1 << 20

export interface FetchWorkerOptions {
  readonly connection: PreparedConnection
  readonly topic: string
  /** Initial fetch offset of each partition that the broker leads. */
  readonly offsets: ReadonlyMap<number, bigint>
  /** Called for each partition in a response. Returns the next fetch offset. */
  readonly onRead: (fetched: FetchedPartition, nextOffset: bigint) => bigint
  readonly onResponse?: (latencyMs: number) => void
  readonly onFailure: (error: unknown) => void
}

/** Fetches from one broker in a loop. Every request covers all of its partitions. */
export class FetchWorker {
  readonly #options: FetchWorkerOptions
  readonly #offsets: Map<number, bigint>
  #sentMs = 0

  constructor(options: FetchWorkerOptions) {
    this.#options = options
    this.#offsets = new Map(options.offsets)
    options.connection.handle({
      responses: parseFetchResponses({
        partition: (fetched) => this.#handlePartition(fetched),
        end: () => this.#handleResponseEnd(),
      }),
      onError: options.onFailure,
    })
  }

  start(): void {
    this.#sentMs = performance.now()
    const request = fetchRequest(this.#options.topic, this.#offsets)
    this.#options.connection.send(prepare(apis.fetch, request))
  }

  #handlePartition(fetched: FetchedPartition): void {
    const { topic, onRead } = this.#options
    const { partition, errorCode } = fetched
    checkErrorCode(errorCode, `read ${topic}:${partition}`)
    const offset = this.#offsets.get(partition) as bigint
    this.#offsets.set(partition, onRead(fetched, fetched.nextOffset ?? offset))
  }

  #handleResponseEnd(): void {
    this.#options.onResponse?.(performance.now() - this.#sentMs)
    this.start()
  }
}

function fetchRequest(
  topic: string,
  offsets: ReadonlyMap<number, bigint>,
): RequestOf<typeof apis.fetch> {
  const partitions = [...offsets].map(([partition, fetchOffset]) => {
    return { ...unusedFields.partition, partition, fetchOffset, partitionMaxBytes }
  })
  return { ...unusedFields.request, ...limits, topics: [{ topic, topicId: '', partitions }] }
}

/** Fields of later versions and follower-only fields. */
const unusedFields = {
  request: {
    clusterId: null,
    replicaState: null,
    replicaId: -1,
    isolationLevel: 0,
    sessionId: 0,
    sessionEpoch: -1,
    forgottenTopicsData: [],
    rackId: '',
  },
  partition: {
    currentLeaderEpoch: -1,
    lastFetchedEpoch: -1,
    logStartOffset: -1n,
    replicaDirectoryId: '',
    highWatermark: -1n,
  },
}
