/**
 * Incremental fetch sessions (KIP-227): the broker remembers the partitions of a client. Requests contain only changes, and answers only
 * partitions with news.
 */
import type { Clock, Random } from '@naru/base'
import { type KafkaError, kafkaErrors, type TopicId } from '@naru/model'

export interface SessionPartition {
  readonly topic: string
  readonly topicId: TopicId
  readonly partition: number
  readonly fetchOffset: bigint
  readonly maxBytes: number
  readonly currentLeaderEpoch: number
  readonly lastFetchedEpoch: number
}

/** What the client was told last. */
export interface Told {
  highWatermark: bigint
  lastStableOffset: bigint
  logStartOffset: bigint
}

interface Session {
  epoch: number
  usedMs: number
  sizeBytes: number
  readonly usesTopicIds: boolean
  readonly partitions: Map<string, { request: SessionPartition; told: Told | undefined }>
}

export interface SessionRequest {
  readonly sessionId: number
  readonly sessionEpoch: number
  readonly usesTopicIds: boolean
  readonly partitions: readonly SessionPartition[]
  readonly forgotten: readonly { topic: string; topicId: TopicId; partition: number }[]
}

export interface SessionPlan {
  readonly error: KafkaError
  /** 0 when the request stands alone. */
  readonly sessionId: number
  readonly partitions: readonly SessionPartition[]
  /** Whether the answer for a partition has to be sent; if so, remembers it. Undefined for full answers. */
  readonly isNews?: (partition: SessionPartition, answer: SessionAnswer) => boolean
}

export interface SessionAnswer {
  readonly told: Told
  readonly hasRecords: boolean
  /** Errors and diverging epochs are sent each time. */
  readonly isNotable: boolean
}

const finalEpoch = -1
const initialEpoch = 0
/** A session that was used this recently is not evicted for a new one. */
const idleMsMin = 120_000
/** Of all sessions. Clients that get no session fall back to full fetch requests. */
const maxCacheBytes = 64 << 20

export class FetchSessions {
  readonly #clock: Clock
  readonly #random: Random
  readonly #slots: number
  /** Least recently used first. */
  readonly #sessions = new Map<number, Session>()
  #sizeBytes = 0

  constructor({ clock, random, slots }: { clock: Clock; random: Random; slots: number }) {
    this.#clock = clock
    this.#random = random
    this.#slots = slots
  }

  get size(): number {
    return this.#sessions.size
  }

  /** Which partitions a request is about. */
  plan(request: SessionRequest): SessionPlan {
    const { sessionId, sessionEpoch } = request
    if (sessionEpoch === finalEpoch || sessionEpoch === initialEpoch) {
      this.#remove(sessionId)
      if (sessionEpoch === finalEpoch) return this.#full(0, request)
      return this.#create(request)
    }
    const session = this.#sessions.get(sessionId)
    if (session === undefined) return this.#refuse(kafkaErrors.FETCH_SESSION_ID_NOT_FOUND)
    if (sessionEpoch !== session.epoch) {
      return this.#refuse(kafkaErrors.INVALID_FETCH_SESSION_EPOCH)
    }
    if (session.usesTopicIds !== request.usesTopicIds) {
      return this.#refuse(kafkaErrors.FETCH_SESSION_TOPIC_ID_ERROR)
    }
    return this.#continue(sessionId, session, request)
  }

  #create(request: SessionRequest): SessionPlan {
    const sizeBytes = sizeOf(request.partitions)
    if (!this.#makeRoom(1, sizeBytes)) return this.#full(0, request)
    const session: Session = {
      epoch: 1,
      sizeBytes,
      usedMs: this.#clock.monotonic(),
      usesTopicIds: request.usesTopicIds,
      partitions: new Map(),
    }
    for (const partition of request.partitions) {
      session.partitions.set(keyOf(partition), { request: partition, told: undefined })
    }
    const id = this.#newId()
    this.#sizeBytes += sizeBytes
    this.#sessions.set(id, session)
    return { ...this.#full(id, request), isNews: newsOf(session, { isFull: true }) }
  }

  #continue(id: number, session: Session, request: SessionRequest): SessionPlan {
    session.epoch = session.epoch === 0x7fffffff ? 1 : session.epoch + 1
    session.usedMs = this.#clock.monotonic()
    this.#sessions.delete(id)
    this.#sessions.set(id, session)
    for (const partition of request.forgotten) session.partitions.delete(keyOf(partition))
    for (const partition of request.partitions) {
      const told = session.partitions.get(keyOf(partition))?.told
      session.partitions.set(keyOf(partition), { request: partition, told })
    }
    if (session.partitions.size === 0) {
      this.#remove(id)
      return this.#full(0, request)
    }
    const partitions = [...session.partitions.values()].map((entry) => entry.request)
    const growthBytes = sizeOf(partitions) - session.sizeBytes
    if (!this.#makeRoom(0, growthBytes)) {
      this.#remove(id)
      return this.#refuse(kafkaErrors.FETCH_SESSION_ID_NOT_FOUND)
    }
    session.sizeBytes += growthBytes
    this.#sizeBytes += growthBytes
    return {
      error: kafkaErrors.NONE,
      sessionId: id,
      partitions,
      isNews: newsOf(session, { isFull: false }),
    }
  }

  #full(sessionId: number, request: SessionRequest): SessionPlan {
    return { error: kafkaErrors.NONE, sessionId, partitions: request.partitions }
  }

  #refuse(error: KafkaError): SessionPlan {
    return { error, sessionId: 0, partitions: [] }
  }

  #newId(): number {
    for (;;) {
      const id = this.#random.uint32() >>> 1
      if (id !== 0 && !this.#sessions.has(id)) return id
    }
  }

  /** Evicts idle sessions as needed. False if there is still no room. */
  #makeRoom(slots: number, bytes: number): boolean {
    const fits = () =>
      this.#sessions.size + slots <= this.#slots && this.#sizeBytes + bytes <= maxCacheBytes
    for (const [id, { usedMs }] of this.#sessions) {
      if (fits() || this.#clock.monotonic() - usedMs < idleMsMin) break
      this.#remove(id)
    }
    return fits()
  }

  #remove(id: number): void {
    this.#sizeBytes -= this.#sessions.get(id)?.sizeBytes ?? 0
    this.#sessions.delete(id)
  }
}

/** Estimated heap size. A topic name is stored in both the key and the entry. */
function sizeOf(partitions: readonly SessionPartition[]): number {
  return partitions.reduce((sum, { topic }) => sum + 400 + 2 * topic.length, 0)
}

function keyOf(partition: { topic: string; topicId: TopicId; partition: number }): string {
  return `${partition.topic}:${partition.topicId}:${partition.partition}`
}

function newsOf(
  { partitions }: Session,
  { isFull }: { isFull: boolean },
): (partition: SessionPartition, answer: SessionAnswer) => boolean {
  return (partition, { told: now, hasRecords, isNotable }) => {
    const key = keyOf(partition)
    const entry = partitions.get(key)
    if (entry === undefined) return true
    const { told } = entry
    const isSame =
      told !== undefined &&
      told.highWatermark === now.highWatermark &&
      told.lastStableOffset === now.lastStableOffset &&
      told.logStartOffset === now.logStartOffset
    entry.told = now
    if (hasRecords && !isFull) {
      // A partition that was answered moves to the end, or the first ones would fill every answer.
      partitions.delete(key)
      partitions.set(key, entry)
    }
    return isFull || hasRecords || isNotable || !isSame
  }
}
