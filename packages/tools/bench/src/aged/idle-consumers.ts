import { setTimeout as sleep } from 'node:timers/promises'
import type { Address } from '@naru/base'
import { messageOf } from '@naru/cli-kit'
import { checkErrorCode, clientSoftware } from '@naru/client/internal'
import { zeroTopicId } from '@naru/model'
import { apis } from '@naru/protocol'
import type { Outcome } from './report.ts'
import { call, RequestConnection } from './request-connection.ts'
import { formatCount } from './sizes.ts'

export interface EmptyPartition {
  readonly topic: string
  readonly partition: number
  readonly leader: Address
}

/** The Java client's `fetch.max.wait.ms` and `socket.connection.setup.timeout.ms`. */
const maxWaitMs = 500
const setupTimeoutMs = 10_000
const maxBytes = 1 << 20

/** Consumers without a group, each of which polls one empty partition on its own connection. */
export class IdleConsumers implements Disposable {
  readonly #partitions: readonly EmptyPartition[]
  #connections: RequestConnection[] = []
  /** The errors that have ended consumers since `connect`. */
  #errors: unknown[] = []
  #isPolling = true
  #polls = 0

  constructor(partitions: readonly EmptyPartition[]) {
    this.#partitions = partitions
  }

  /** Drops all connections, opens new ones at once, and waits until each has its metadata. */
  async connect(): Promise<Outcome> {
    this[Symbol.dispose]()
    const errors: unknown[] = []
    this.#errors = errors
    const startMs = performance.now()
    let late = 0
    const consumers = this.#partitions.map(async (partition, index, { length }) => {
      const connection = new RequestConnection(partition.leader)
      this.#connections.push(connection)
      await connection.send(call(apis.apiVersions, 3, clientSoftware))
      if (performance.now() - startMs > setupTimeoutMs) late++
      await connection.send(metadataCall([partition.topic]))
      // Real consumers do not poll in step.
      sleep((index / length) * maxWaitMs)
        .then(() => this.#poll(connection, partition))
        .catch((error: unknown) => errors.push(error))
    })
    await Promise.all(
      consumers.map((started) => started.catch((error: unknown) => errors.push(error))),
    )
    const count = formatCount(consumers.length)
    return this.#outcome(`${count} connections, ${formatCount(late)} of them later than 10 s`)
  }

  /** Counts the polls, because an overloaded broker saves CPU time by completing fewer. */
  async observe(durationMs: number): Promise<Outcome> {
    const before = this.#polls
    await sleep(durationMs)
    const due = (this.#partitions.length * durationMs) / maxWaitMs
    const percent = Math.round((100 * (this.#polls - before)) / due)
    return this.#outcome(`${percent}% of ${formatCount(due)} polls`)
  }

  /** Leaves the connections open. */
  async stopPolling(): Promise<void> {
    this.#isPolling = false
    await sleep(maxWaitMs)
  }

  [Symbol.dispose](): void {
    for (const connection of this.#connections) connection[Symbol.dispose]()
    this.#connections = []
  }

  async #poll(connection: RequestConnection, partition: EmptyPartition): Promise<void> {
    const fetch = fetchCall(partition)
    while (this.#isPolling) {
      const { errorCode, responses } = await connection.send(fetch)
      checkErrorCode(errorCode || (responses[0]?.partitions[0]?.errorCode ?? 0), 'fetch')
      this.#polls++
    }
  }

  #outcome(note: string): Outcome {
    const { length, 0: first } = this.#errors
    if (length === 0) return { note }
    return { note, rejection: `${formatCount(length)} consumers failed: ${messageOf(first)}` }
  }
}

/** Null requests all topics. */
export function metadataCall(topics: readonly string[] | null) {
  return call(apis.metadata, 12, {
    topics: topics?.map((name) => ({ name, topicId: zeroTopicId })) ?? null,
    allowAutoTopicCreation: false,
    includeClusterAuthorizedOperations: false,
    includeTopicAuthorizedOperations: false,
  })
}

function fetchCall({ topic, partition }: EmptyPartition) {
  const position = {
    partition,
    currentLeaderEpoch: -1,
    fetchOffset: 0n,
    lastFetchedEpoch: -1,
    logStartOffset: -1n,
    partitionMaxBytes: maxBytes,
    replicaDirectoryId: zeroTopicId,
    highWatermark: -1n,
  }
  return call(apis.fetch, 12, {
    clusterId: null,
    replicaState: null,
    replicaId: -1,
    maxWaitMs,
    minBytes: 1,
    maxBytes,
    isolationLevel: 0,
    sessionId: 0,
    sessionEpoch: -1,
    topics: [{ topic, topicId: zeroTopicId, partitions: [position] }],
    forgottenTopicsData: [],
    rackId: '',
  })
}
