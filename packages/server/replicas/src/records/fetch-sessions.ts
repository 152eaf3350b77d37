/**
 * Incremental fetch sessions (KIP-227). The broker caches each client's partitions, so requests and
 * responses contain only the partitions that changed.
 */
import { anonymousPrincipal, type Clock, type Random, SharedLimit } from '@naru/base'
import { type KafkaError, kafkaErrors, type TopicId } from '@naru/model'
import { IdleSession } from './idle-session.ts'

export interface SessionPartition {
  readonly topic: string
  readonly topicId: TopicId
  readonly partition: number
  readonly fetchOffset: bigint
  readonly maxBytes: number
  readonly currentLeaderEpoch: number
  readonly lastFetchedEpoch: number
}

/** The offsets reported for a partition in a response. */
export interface ReportedOffsets {
  highWatermark: bigint
  lastStableOffset: bigint
  logStartOffset: bigint
}

interface Session {
  readonly principal: string
  epoch: number
  lastUsedMs: number
  sizeBytes: number
  readonly usesTopicIds: boolean
  readonly partitions: Map<
    string,
    { request: SessionPartition; offsets: ReportedOffsets | undefined }
  >
  /** Caches the requests of `partitions`, in their order. */
  requests: readonly SessionPartition[] | undefined
  /** Replaced whenever the partitions or their positions change. */
  idle: IdleSession
}

export interface SessionRequest {
  /** Only the principal that created a session can use or close it. */
  readonly principal?: string
  readonly sessionId: number
  readonly sessionEpoch: number
  readonly usesTopicIds: boolean
  readonly partitions: readonly SessionPartition[]
  readonly forgotten: readonly { topic: string; topicId: TopicId; partition: number }[]
}

export interface SessionPlan {
  readonly error: KafkaError
  /** 0 for a sessionless fetch. */
  readonly sessionId: number
  readonly partitions: readonly SessionPartition[]
  /**
   * Returns whether the response must include the partition, and caches its offsets. Undefined for
   * a sessionless fetch.
   */
  readonly mustRespond?: (partition: SessionPartition, response: PartitionResponseInfo) => boolean
  /** Set for an incremental fetch that changes nothing in its session. */
  readonly idle?: IdleSession | undefined
}

export interface PartitionResponseInfo {
  readonly offsets: ReportedOffsets
  readonly hasRecords: boolean
  /** Set for errors, diverging epochs and preferred read replicas. */
  readonly isForced: boolean
}

const finalEpoch = -1
const initialEpoch = 0
/** A session that was used this recently is not evicted for a new one. */
const minIdleMs = 120_000

export interface FetchSessionsOptions {
  readonly clock: Clock
  readonly random: Random
  /** `max.incremental.fetch.session.cache.slots` */
  readonly slots: number
  /** Shared by all sessions. Clients that get no session fall back to full fetch requests. */
  readonly maxBytes?: number
  /** `naru.principal.share.percent` */
  readonly sharePercent?: number
}

export class FetchSessions {
  readonly #clock: Clock
  readonly #random: Random
  readonly #slots: SharedLimit
  readonly #bytes: SharedLimit
  /** Least recently used first. */
  readonly #sessions = new Map<number, Session>()

  constructor({ clock, random, slots, maxBytes = 64 << 20, sharePercent }: FetchSessionsOptions) {
    this.#clock = clock
    this.#random = random
    this.#slots = new SharedLimit({ subject: 'fetch sessions', capacity: slots, sharePercent })
    this.#bytes = new SharedLimit({ subject: 'bytes', capacity: maxBytes, sharePercent })
  }

  get size(): number {
    return this.#sessions.size
  }

  /** Updates the session and resolves the partitions to fetch. */
  plan(request: SessionRequest): SessionPlan {
    const { sessionId, sessionEpoch, principal = anonymousPrincipal } = request
    const found = this.#sessions.get(sessionId)
    const session = found?.principal === principal ? found : undefined
    if (sessionEpoch === finalEpoch || sessionEpoch === initialEpoch) {
      if (session !== undefined) this.#remove(sessionId)
      if (sessionEpoch === finalEpoch) return this.#full(0, request)
      return this.#create(request, principal)
    }
    if (session === undefined) return this.#reject(kafkaErrors.FETCH_SESSION_ID_NOT_FOUND)
    if (sessionEpoch !== session.epoch) {
      return this.#reject(kafkaErrors.INVALID_FETCH_SESSION_EPOCH)
    }
    if (session.usesTopicIds !== request.usesTopicIds) {
      return this.#reject(kafkaErrors.FETCH_SESSION_TOPIC_ID_ERROR)
    }
    return this.#incremental(sessionId, session, request)
  }

  #create(request: SessionRequest, principal: string): SessionPlan {
    const sizeBytes = sizeOf(request.partitions)
    if (!this.#ensureCapacity(principal, 1, sizeBytes)) return this.#full(0, request)
    const session: Session = {
      principal,
      epoch: 1,
      sizeBytes,
      lastUsedMs: this.#clock.monotonic(),
      usesTopicIds: request.usesTopicIds,
      partitions: new Map(),
      requests: undefined,
      idle: new IdleSession(),
    }
    for (const partition of request.partitions) {
      session.partitions.set(keyOf(partition), { request: partition, offsets: undefined })
    }
    const id = this.#newId()
    this.#slots.charge(principal, 1)
    this.#bytes.charge(principal, sizeBytes)
    this.#sessions.set(id, session)
    return { ...this.#full(id, request), mustRespond: responseFilter(session, { isFull: true }) }
  }

  #incremental(id: number, session: Session, request: SessionRequest): SessionPlan {
    session.epoch = session.epoch === 0x7fffffff ? 1 : session.epoch + 1
    session.lastUsedMs = this.#clock.monotonic()
    this.#sessions.delete(id)
    this.#sessions.set(id, session)
    const isUnchanged = request.partitions.length + request.forgotten.length === 0
    if (isUnchanged && session.partitions.size > 0) {
      return incrementalPlan(id, session, session.idle)
    }
    session.idle.close()
    session.idle = new IdleSession()
    session.requests = undefined
    for (const partition of request.forgotten) session.partitions.delete(keyOf(partition))
    for (const partition of request.partitions) {
      const offsets = session.partitions.get(keyOf(partition))?.offsets
      session.partitions.set(keyOf(partition), { request: partition, offsets })
    }
    if (session.partitions.size === 0) {
      this.#remove(id)
      return this.#full(0, request)
    }
    const growthBytes = sizeOf(requestsOf(session)) - session.sizeBytes
    if (growthBytes > 0 && !this.#ensureCapacity(session.principal, 0, growthBytes)) {
      this.#remove(id)
      return this.#reject(kafkaErrors.FETCH_SESSION_ID_NOT_FOUND)
    }
    session.sizeBytes += growthBytes
    if (growthBytes !== 0) this.#bytes.charge(session.principal, growthBytes)
    return incrementalPlan(id, session)
  }

  #full(sessionId: number, request: SessionRequest): SessionPlan {
    return { error: kafkaErrors.NONE, sessionId, partitions: request.partitions }
  }

  #reject(error: KafkaError): SessionPlan {
    return { error, sessionId: 0, partitions: [] }
  }

  #newId(): number {
    for (;;) {
      const id = this.#random.uint32() >>> 1
      if (id !== 0 && !this.#sessions.has(id)) return id
    }
  }

  /** Evicts idle sessions as needed. Returns false if the principal's share is insufficient. */
  #ensureCapacity(principal: string, slots: number, bytes: number): boolean {
    const fits = () =>
      (slots === 0 || this.#slots.allows(principal, slots)) && this.#bytes.allows(principal, bytes)
    for (const [id, { lastUsedMs }] of this.#sessions) {
      if (fits() || this.#clock.monotonic() - lastUsedMs < minIdleMs) break
      this.#remove(id)
    }
    return fits()
  }

  #remove(id: number): void {
    const { principal, sizeBytes, idle } = this.#sessions.get(id) as Session
    idle.close()
    this.#slots.charge(principal, -1)
    this.#bytes.charge(principal, -sizeBytes)
    this.#sessions.delete(id)
  }
}

function requestsOf(session: Session): readonly SessionPartition[] {
  session.requests ??= [...session.partitions.values()].map(({ request }) => request)
  return session.requests
}

function incrementalPlan(sessionId: number, session: Session, idle?: IdleSession): SessionPlan {
  const mustRespond = responseFilter(session, { isFull: false })
  return { error: kafkaErrors.NONE, sessionId, partitions: requestsOf(session), mustRespond, idle }
}

/** Estimated heap size. A topic name is stored in both the key and the entry. */
function sizeOf(partitions: readonly SessionPartition[]): number {
  return partitions.reduce((sum, { topic }) => sum + 400 + 2 * topic.length, 0)
}

function keyOf(partition: { topic: string; topicId: TopicId; partition: number }): string {
  return `${partition.topic}:${partition.topicId}:${partition.partition}`
}

function responseFilter(
  session: Session,
  { isFull }: { isFull: boolean },
): (partition: SessionPartition, response: PartitionResponseInfo) => boolean {
  return (partition, { offsets: current, hasRecords, isForced }) => {
    const { partitions } = session
    const key = keyOf(partition)
    const entry = partitions.get(key)
    if (entry === undefined) return true
    const { offsets } = entry
    const isSame =
      offsets !== undefined &&
      offsets.highWatermark === current.highWatermark &&
      offsets.lastStableOffset === current.lastStableOffset &&
      offsets.logStartOffset === current.logStartOffset
    entry.offsets = current
    if (hasRecords && !isFull) {
      // Rotate partitions that returned records to the end, so that the first ones cannot starve
      // the rest.
      partitions.delete(key)
      partitions.set(key, entry)
      session.requests = undefined
    }
    return isFull || hasRecords || isForced || !isSame
  }
}
