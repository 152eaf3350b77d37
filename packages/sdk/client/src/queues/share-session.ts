/**
 * A member's share session (KIP-932) with one broker. It sends fetches and acknowledgements, to
 * which the broker responds in order, and passes the results to the member's locks.
 *
 * A *wait* is a long poll for zero records, to which a Naru broker responds once it has some, so
 * that an idle broker ties up no credit. Apache Kafka has no such request, and is *polled* with
 * real fetches.
 */
import { backoffMs } from '@naru/base'
import { isError, type KafkaError, kafkaErrors } from '@naru/model'
import { apis, type ResponseOf } from '@naru/protocol'
import type { Cluster } from '../cluster.ts'
import type { Connection } from '../connection/connection.ts'
import { overdueMs } from '../connection/overdue.ts'
import { brokerError, checkErrorCode, closedError, NaruError } from '../errors.ts'
import { formatPartition } from '../partition-views.ts'
import { AcquiredBatch } from './acquired-batch.ts'
import { decodeAcquisition } from './acquired-records.ts'
import type { FetchSource } from './fetch-plan.ts'
import { keyOf, type SharePartition } from './record-lock.ts'
import { isLeaderError, type RecordLocks, type SentAcknowledgements } from './record-locks.ts'
import { errorOf, resultsOf, type Sent, topicsOf } from './share-messages.ts'
import { AcquiredRecord } from './share-record.ts'

export interface ShareSessionOptions {
  readonly groupId: string
  readonly memberId: string
  /** Shared by all the member's sessions. */
  readonly locks: RecordLocks
  readonly fetchMaxBytes: number
  readonly maxBatchBytes?: number | undefined
  /** Called at the end of each fetch, also a failed one, with the credit that it has not used. */
  onFetched(records: AcquiredRecord[], unusedCredit: number): void
  /** If set, receives the acquisitions of a fetch undecoded, and `onFetched` gets no records. */
  readonly onBatches?: ((batches: AcquiredBatch[], sizeBytes: number) => void) | undefined
  /** Whether a response of another broker may yet bring records of the partition. */
  isFetchedElsewhere(key: string): boolean
  /** Called when the session may have something to send. */
  onChange(): void
  /** Called with the errors of requests and partitions. The session backs off and carries on. */
  onError(error: unknown, failingForMs: number): void
}

type ShareResponse = ResponseOf<typeof apis.shareAcknowledge>
type FetchedPartition = ResponseOf<
  typeof apis.shareFetch
>['responses'][number]['partitions'][number]

interface FetchLimits {
  readonly maxRecords: number
  readonly maxWaitMs: number
  /** Whether some of the records may have to wait for a handler. */
  readonly isPrefetch: boolean
  readonly watchAfterMs?: number
}

/**
 * The locks of a response. Their time counts from the request, because a blocked event loop may
 * read the response so late that other workers have its records by then.
 */
interface LockTerm {
  readonly lockedAtMs: number
  readonly durationMs: number
}

interface Fetched {
  readonly records: AcquiredRecord[]
  readonly batches: AcquiredBatch[]
  sizeBytes: number
}

const noRecords: FetchLimits = { maxRecords: 0, maxWaitMs: 0, isPrefetch: false }
/**
 * A wait is renewed this often, which shows that its broker is alive. Asking the other brokers
 * instead, as for a long poll, would take more requests.
 */
const defaultWaitMs = 5_000
const openEpoch = 0
const closeEpoch = -1
const maxEpoch = 2 ** 31 - 1
const recordLimitMode = 1
/** The first version with `record_limit` (KIP-1206) and renewals (KIP-1222). */
const minVersion = 2
/** Short, because one failing partition delays the others of its broker. */
const retryBackoff = { initialMs: 10, maxMs: 250 }

export class ShareSession implements FetchSource {
  /** The partitions to fetch from, by `keyOf`. */
  partitions: ReadonlyMap<string, SharePartition> = new Map()
  hasBacklog = false
  fetchedAtMs = 0
  acquiredAtMs = 0
  reservedCount = 0
  /** After an error, the time before which the session neither connects nor fetches. */
  retryAtMs = 0
  /**
   * The duration of the quickest fetch on this connection that has acquired records. An average
   * would include the time for which handlers block the event loop, or a busy broker queues.
   */
  roundTripMs: number | undefined
  readonly #cluster: Cluster
  readonly #nodeId: number
  readonly #options: ShareSessionOptions
  readonly #locks: RecordLocks
  readonly #connections: ReturnType<Cluster['dedicatedConnections']>
  #connection: Connection | undefined
  #epoch = openEpoch
  #fetchEpoch = openEpoch
  /** The partitions that the broker has in the session. */
  #known: ReadonlyMap<string, SharePartition> = new Map()
  #failures: { count: number; readonly sinceMs: number } | undefined
  /** The requests in flight, without waits. */
  #requestCount = 0
  /** The acknowledgements of each request in flight. */
  readonly #sent = new Set<Sent>()
  /** The wait in flight, unless a later request has ended it. */
  #wait: Promise<void> | undefined
  /** Whether the broker's last response lacked `hasRecords`. */
  #isPolled = false
  /** A quota delays the requests of the connection until this time. */
  #throttledUntilMs = 0

  constructor(cluster: Cluster, nodeId: number, options: ShareSessionOptions) {
    this.#cluster = cluster
    this.#nodeId = nodeId
    this.#options = options
    this.#locks = options.locks
    this.#connections = cluster.dedicatedConnections()
  }

  get isConnected(): boolean {
    return this.#connection !== undefined
  }

  get isBusy(): boolean {
    return this.#requestCount > 0
  }

  get canWait(): boolean {
    return this.#locks.isDurable && !this.#isPolled
  }

  get isReady(): boolean {
    return !this.isBusy && this.#canPiggyback
  }

  get heldCount(): number {
    return this.#locks.countAt(this.#nodeId)
  }

  get hasAcknowledgements(): boolean {
    return this.#locks.hasDueAt(this.#nodeId, this.#cluster.clock.monotonic())
  }

  isFetching(key: string): boolean {
    return this.reservedCount > 0 && this.#known.has(key)
  }

  /** Connects ahead of the first fetch, so that an unreachable broker ties up no credit. */
  connect(): void {
    void this.#run(async () => {
      const connection = await this.#cluster.broker(this.#nodeId, this.#connections, this.#route)
      if (connection.versionOf(apis.shareFetch) < minVersion) {
        const message = `Broker ${this.#nodeId} must support ShareFetch version ${minVersion}, as Kafka 4.2 does`
        throw new NaruError('NARU_UNSUPPORTED', message, { reason: 'UNSUPPORTED_API' })
      }
      this.#connection = connection
    })
  }

  /** Acquires at most `maxRecords`, and sends the due acknowledgements. */
  fetch(limits: FetchLimits): void {
    const { maxRecords } = limits
    this.reservedCount = maxRecords
    void this.#run(async () => {
      const fetched = nothingFetched()
      try {
        if (this.#skipsEpoch()) await this.#acknowledge(new Map())
        const mayPiggyback = this.#epoch !== openEpoch && this.#canPiggyback
        await this.#fetch(limits, mayPiggyback ? this.#take() : new Map(), fetched)
      } finally {
        this.reservedCount = 0
        this.fetchedAtMs = this.#cluster.clock.monotonic()
        const { records, batches, sizeBytes } = fetched
        const used = batches.reduce((sum, { count }) => sum + count, records.length)
        if (batches.length > 0) this.#options.onBatches?.(batches, sizeBytes)
        this.#options.onFetched(records, maxRecords - used)
      }
    })
  }

  /**
   * Makes sure that the broker will report its next records. A wait uses no credit, and does not
   * make the session busy: the broker ends it as soon as another request arrives.
   */
  wait(maxWaitMs = defaultWaitMs): void {
    if (!this.canWait || this.hasBacklog || this.isBusy || this.hasAcknowledgements) return
    if (this.#wait !== undefined && this.#known === this.partitions) return
    const connection = this.#connection
    const watchAfterMs = Math.min(maxWaitMs, defaultWaitMs) + overdueMs
    const wait = this.#fetch({ ...noRecords, maxWaitMs, watchAfterMs })
      .catch((error: NaruError) => {
        if (connection !== this.#connection) return
        // A wait that was given up has acquired nothing, so the running jobs can keep their locks.
        if (error.code !== 'NARU_TIMEOUT' || !connection?.isOpen) this.#reset(error)
        this.#backOff([error])
      })
      .finally(() => {
        if (this.#wait === wait) this.#wait = undefined
        this.#options.onChange()
      })
    this.#wait = wait
  }

  /** Sends the due acknowledgements. If the session is busy, they follow its other requests. */
  acknowledge(): void {
    void this.#run(async () => {
      // Only a fetch can open the session at the leader that has inherited the locks.
      if (this.#epoch === openEpoch) await this.#fetch(noRecords)
      else await this.#acknowledge(this.#take())
    })
  }

  /** Ends a session that is not busy. */
  async close(): Promise<void> {
    if (this.#epoch !== openEpoch) {
      this.#epoch = closeEpoch
      // Best effort: the broker also ends the session when its connection closes.
      await this.#acknowledge(new Map()).catch(() => {})
    }
    await this.destroy()
  }

  destroy(): Promise<void> {
    this.#reset(closedError('consumer'), { isFinal: true })
    return this.#connections.close()
  }

  get #canPiggyback(): boolean {
    return this.#locks.canPiggyback(this.#nodeId, this.partitions, this.#cluster.clock.monotonic())
  }

  #take(): Sent {
    return this.#locks.take(this.#nodeId, this.#cluster.clock.monotonic())
  }

  get #route() {
    return { type: 'leader', partitions: [...this.partitions.values()] } as const
  }

  /**
   * Whether to use up a session epoch with an empty request. Kafka starts a fetch at the partition
   * whose index is the epoch modulo their number. If fetches and acknowledgements strictly
   * alternated, a backlog could starve every second partition. Random skips break that pattern.
   */
  #skipsEpoch(): boolean {
    const isStriding = this.#epoch > this.#fetchEpoch + 1 && this.partitions.size > 1
    return (
      isStriding && this.#isPolled && this.hasBacklog && this.#cluster.random.uint32() % 4 === 0
    )
  }

  async #run(request: () => Promise<void>): Promise<void> {
    this.#requestCount++
    try {
      await request()
    } catch (error) {
      this.#reset(error as Error)
      this.#backOff([error])
    } finally {
      this.#requestCount--
      this.#options.onChange()
    }
  }

  /**
   * After a failed request, the session's epoch and what it has acquired are unknown. Closing the
   * connection makes the broker release all its records at once, if it is still their leader.
   */
  #reset(cause: Error, { isFinal = false } = {}): void {
    this.#connection?.close()
    this.#connection = undefined
    this.#epoch = openEpoch
    this.#known = new Map()
    this.hasBacklog = false
    this.#isPolled = false
    this.roundTripMs = undefined
    const sent = [...this.#sent].flatMap((request) => [...request.values()])
    const where = { nodeId: this.#nodeId, sent, isFinal }
    this.#locks.interrupt(cause, where, this.#cluster.clock.monotonic())
    this.#sent.clear()
  }

  #backOff(errors: readonly unknown[], { isProgressing = false } = {}): void {
    const nowMs = this.#cluster.clock.monotonic()
    this.#failures ??= { count: 0, sinceMs: nowMs }
    const policy = { ...retryBackoff, random: this.#cluster.random }
    if (!isProgressing) this.retryAtMs = nowMs + backoffMs(policy, this.#failures.count++)
    for (const error of errors) this.#options.onError(error, nowMs - this.#failures.sinceMs)
  }

  #begin(sent: Sent) {
    const connection = this.#connection
    if (connection === undefined) throw closedError('consumer')
    const { groupId, memberId } = this.#options
    const shareSessionEpoch = this.#epoch
    this.#epoch = (shareSessionEpoch % maxEpoch) + 1
    if (sent.size > 0) this.#sent.add(sent)
    this.#wait = undefined
    const sentAtMs = Math.max(this.#cluster.clock.monotonic(), this.#throttledUntilMs)
    return { connection, sentAtMs, header: { groupId, memberId, shareSessionEpoch } }
  }

  async #fetch(
    { maxRecords, maxWaitMs, isPrefetch, watchAfterMs }: FetchLimits,
    sent: Sent = new Map(),
    fetched = nothingFetched(),
  ): Promise<void> {
    const { partitions } = this
    const named = [...partitions].filter(([key]) => !this.#known.has(key) || sent.has(key))
    const forgotten = [...this.#known].flatMap(([key, entry]) => (partitions.has(key) ? [] : entry))
    const { connection, header, sentAtMs } = this.#begin(sent)
    this.#fetchEpoch = header.shareSessionEpoch
    this.#known = partitions
    const request = {
      ...header,
      maxWaitMs,
      minBytes: 1,
      maxBytes: this.#options.fetchMaxBytes,
      maxRecords,
      batchSize: maxRecords,
      shareAcquireMode: recordLimitMode,
      isRenewAck: false,
      worker: this.#locks.isDurable ? { isPrefetch } : undefined,
      topics: topicsOf(
        named.map(([, source]) => source),
        sent,
      ),
      forgottenTopicsData: topicsOf(forgotten, sent).map(({ topicId, partitions: entries }) => ({
        topicId,
        partitions: entries.map(({ partitionIndex }) => partitionIndex),
      })),
    }
    const options = { maxWaitMs, watchAfterMs, route: this.#route }
    const response = await connection.request(apis.shareFetch, request, options)
    const term = this.#checkResponse(response, 'fetch from', sentAtMs + maxWaitMs)
    const results = resultsOf(response.responses)
    // Acknowledgements come first, because the response may deliver a released record again.
    const errors = this.#complete(sent, term, (key) => {
      const result = results.get(key)
      return errorOf(result?.acknowledgeErrorCode, result?.acknowledgeErrorMessage)
    })
    const hasAcquired = results.values().some(({ acquiredRecords }) => acquiredRecords.length > 0)
    if (hasAcquired && maxWaitMs === 0) {
      const elapsedMs = this.#cluster.clock.monotonic() - sentAtMs
      this.roundTripMs = Math.min(this.roundTripMs ?? elapsedMs, elapsedMs)
    }
    this.#isPolled = response.hasRecords === undefined
    this.hasBacklog = response.hasRecords ?? hasAcquired
    for (const [key, result] of results) {
      const source = partitions.get(key)
      if (source === undefined) continue
      const kafka = errorOf(result.errorCode, result.errorMessage)
      if (kafka === undefined) {
        this.#acquire(source, result, term, fetched)
        continue
      }
      const error = brokerError(kafka, `fetch from ${formatPartition(source)}`)
      if (isLeaderError(kafka)) this.#interrupt(key, kafka, error)
      errors.push(error)
    }
    // `hasBacklog` alone is no progress after a fetch: an unreadable partition has records too.
    const isProgressing = hasAcquired || (maxRecords === 0 && this.hasBacklog)
    if (errors.length > 0) this.#backOff(errors, { isProgressing })
    // A wait reads nothing, so it does not show that reads have recovered.
    else if (maxRecords > 0 || !this.hasBacklog) this.#failures = undefined
  }

  #acquire(
    source: SharePartition,
    { records: bytes, acquiredRecords, inheritedRecords }: FetchedPartition,
    term: LockTerm,
    fetched: Fetched,
  ): void {
    if (acquiredRecords.length === 0 && inheritedRecords === undefined) return
    const { groupId, locks, maxBatchBytes, onChange, isFetchedElsewhere } = this.#options
    const lock = locks.acquire(this.#nodeId, source, term.lockedAtMs, term.durationMs)
    if (inheritedRecords !== undefined && !isFetchedElsewhere(keyOf(source)))
      locks.reconcile(source, inheritedRecords, lock)
    if (acquiredRecords.length === 0) return
    this.acquiredAtMs = this.#cluster.clock.monotonic()
    const session = { locks, onChange }
    if (this.#options.onBatches !== undefined) {
      fetched.batches.push(
        ...AcquiredBatch.split(session, { bytes, acquired: acquiredRecords }, lock),
      )
      fetched.sizeBytes += bytes.length
      return
    }
    const acquisition = decodeAcquisition(bytes, acquiredRecords, maxBatchBytes)
    for (const { record, deliveryCount } of acquisition.records) {
      const range = { firstOffset: record.offset, lastOffset: record.offset }
      fetched.records.push(new AcquiredRecord(session, lock(range), record, deliveryCount))
    }
    // If one of these acknowledgements fails, its offsets are acquired again.
    for (const gap of acquisition.gaps)
      locks.acknowledge(lock(gap), { type: 'gap' }).catch(() => {})
    for (const range of acquisition.unreadable) {
      const held = lock(range)
      const error = brokerError(kafkaErrors.CORRUPT_MESSAGE, `read ${held.name}`, {
        message: range.reason,
      })
      locks.acknowledge(held, { type: 'release', error: error.message }).catch(() => {})
      this.#cluster.report('fetch', error, groupId)
    }
  }

  async #acknowledge(sent: Sent): Promise<void> {
    const all = [...sent.values()]
    const sources = all.map(({ source }) => source)
    const isRenewAck = all.some(({ entries }) => entries.some(({ outcome }) => !outcome))
    const { connection, header, sentAtMs } = this.#begin(sent)
    const response = await connection.request(
      apis.shareAcknowledge,
      { ...header, isRenewAck, topics: topicsOf(sources, sent) },
      { route: { type: 'leader', partitions: sources } },
    )
    const term = this.#checkResponse(response, 'acknowledge records at', sentAtMs)
    const results = resultsOf(response.responses)
    this.hasBacklog = response.hasRecords ?? this.hasBacklog
    const errors = this.#complete(sent, term, (key) => {
      const result = results.get(key)
      return errorOf(result?.errorCode, result?.errorMessage)
    })
    for (const error of errors) this.#options.onError(error, 0)
  }

  #checkResponse(response: ShareResponse, verb: string, servedAtMs: number): LockTerm {
    const details = { message: response.errorMessage }
    checkErrorCode(response.errorCode, `${verb} broker ${this.#nodeId}`, details)
    const nowMs = this.#cluster.clock.monotonic()
    if (response.throttleTimeMs > 0) this.#throttledUntilMs = nowMs + response.throttleTimeMs
    const durationMs = response.acquisitionLockTimeoutMs
    return { lockedAtMs: Math.min(nowMs, servedAtMs), durationMs }
  }

  /** Settles the acknowledgements of a request. Returns the errors that call for new metadata. */
  #complete(
    request: Sent,
    term: LockTerm,
    errorAt: (key: string) => KafkaError | undefined,
  ): NaruError[] {
    const nowMs = this.#cluster.clock.monotonic()
    const errors: NaruError[] = []
    for (const [key, sent] of request) {
      const kafka = errorAt(key)
      if (kafka === undefined) this.#locks.confirm(sent, term.lockedAtMs, term.durationMs)
      else if (this.#locks.isInterruption(kafka)) {
        const error = brokerError(kafka, `acknowledge records of ${formatPartition(sent.source)}`)
        this.#interrupt(key, kafka, error, [sent])
        errors.push(error)
      } else {
        const renewalError = this.#locks.fail(sent, kafka, nowMs)
        if (renewalError) this.#cluster.report('acknowledge', renewalError, this.#options.groupId)
      }
    }
    this.#sent.delete(request)
    return errors
  }

  #interrupt(key: string, kafka: KafkaError, error: NaruError, sent: SentAcknowledgements[] = []) {
    const isFinal = isError(kafka, kafkaErrors.UNKNOWN_TOPIC_ID)
    const where = { nodeId: this.#nodeId, key, sent, isFinal }
    this.#locks.interrupt(error, where, this.#cluster.clock.monotonic())
  }
}

function nothingFetched(): Fetched {
  return { records: [], batches: [], sizeBytes: 0 }
}
