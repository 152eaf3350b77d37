/** The acquisition locks of one share session, and the acknowledgements that are due for them. */
import { isError, type KafkaError, kafkaErrors } from '@naru/model'
import { brokerError, NaruError } from '../errors.ts'
import { formatPartition, type TopicPartition } from '../partition-views.ts'
import type { OffsetRange } from './acquired-records.ts'

/** What becomes of a record: it is done, is delivered again, or is given up at once. */
export type AcknowledgeType = 'accept' | 'release' | 'reject'

const typeCodes = { gap: 0, accept: 1, release: 2, reject: 3, renew: 4 } as const
/** Two renewals may be late before the lock expires. */
const renewalsPerLock = 3
const renewalRetryMs = 200

export interface SharePartition extends TopicPartition {
  readonly topicId: string
}

/** Names a partition by topic id, so that a recreated topic has other partitions. */
export function keyOf({ topicId, partition }: Omit<SharePartition, 'topic'>): string {
  return `${topicId}:${partition}`
}

/** The errors of a broker that no longer has the locks of a partition. */
const leaderErrors = [
  kafkaErrors.NOT_LEADER_OR_FOLLOWER,
  kafkaErrors.FENCED_LEADER_EPOCH,
  kafkaErrors.FENCED_STATE_EPOCH,
  kafkaErrors.UNKNOWN_TOPIC_ID,
  kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION,
]

export function isLeaderError(error: KafkaError): boolean {
  return leaderErrors.some((entry) => isError(error, entry))
}

/** The lock of one record, or of a range of offsets that is not delivered. */
export class RecordLock {
  readonly source: SharePartition
  readonly range: OffsetRange
  /** Undefined while the record is being processed. */
  type: AcknowledgeType | 'gap' | undefined
  confirmation: PromiseWithResolvers<void> | undefined
  renewAtMs = Number.POSITIVE_INFINITY
  expiresAtMs = Number.POSITIVE_INFINITY
  /** Whether its acknowledgement must not share a request with others of its partition. */
  isSuspect = false
  lostError: NaruError | undefined
  #lost: AbortController | undefined

  constructor(source: SharePartition, range: OffsetRange) {
    this.source = source
    this.range = range
  }

  /** Created on demand, because most handlers never read it. */
  get signal(): AbortSignal {
    this.#lost ??= new AbortController()
    if (this.lostError !== undefined) this.#lost.abort(this.lostError)
    return this.#lost.signal
  }

  get name(): string {
    return `${formatPartition(this.source)} at offset ${this.range.firstOffset}`
  }

  lose(error: NaruError): void {
    this.lostError ??= error
    this.confirmation?.reject(error)
    this.#lost?.abort(error)
  }
}

/** The acknowledgements of one partition in one request, in offset order. */
export interface SentAcknowledgements {
  readonly source: SharePartition
  readonly entries: readonly { readonly lock: RecordLock; readonly type: keyof typeof typeCodes }[]
}

export class RecordLocks {
  /** No lock needs a renewal or expires before this time. */
  nextCheckMs = Number.POSITIVE_INFINITY
  readonly #held = new Map<string, RecordLock>()
  /** The locks with an acknowledgement to send. One without a type is to be renewed. */
  readonly #due = new Set<RecordLock>()

  get size(): number {
    return this.#held.size
  }

  get hasDue(): boolean {
    return this.#due.size > 0
  }

  /** Whether a fetch from `partitions` may carry all due acknowledgements (KIP-1222). */
  canPiggyback(partitions: ReadonlyMap<string, unknown>): boolean {
    return this.#due.values().every((lock) => lock.type && partitions.has(keyOf(lock.source)))
  }

  add(source: SharePartition, range: OffsetRange, nowMs: number, durationMs: number): RecordLock {
    const lock = new RecordLock(source, range)
    const previous = this.#held.get(idOf(lock))
    // An acknowledgement of the earlier delivery would be applied to this one.
    if (previous !== undefined) this.#lose(previous, 'the record was delivered again')
    this.#held.set(idOf(lock), lock)
    this.#extend(lock, nowMs, durationMs)
    return lock
  }

  /** Resolves once the broker has confirmed the acknowledgement. */
  acknowledge(lock: RecordLock, type: AcknowledgeType | 'gap'): Promise<void> {
    if (lock.lostError !== undefined) return Promise.reject(lock.lostError)
    if (lock.type !== undefined) {
      const message = `The record of ${lock.name} is already acknowledged with ${lock.type}`
      return Promise.reject(new NaruError('NARU_INVALID', message))
    }
    lock.type = type
    lock.confirmation = Promise.withResolvers()
    this.#due.add(lock)
    return lock.confirmation.promise
  }

  /** Releases the records that are still being processed. */
  releaseAll(): void {
    for (const lock of this.#held.values()) {
      if (lock.type !== undefined) continue
      lock.type = 'release'
      this.#due.add(lock)
      lock.lose(lockLostError(lock, 'the consumer was closed'))
    }
  }

  /** Schedules renewals, and gives up the locks that have expired. */
  check(nowMs: number): void {
    if (nowMs < this.nextCheckMs) return
    this.nextCheckMs = Number.POSITIVE_INFINITY
    for (const lock of this.#held.values()) {
      if (lock.type !== undefined) continue
      if (lock.expiresAtMs <= nowMs) {
        this.#lose(lock, 'the lock has expired')
        continue
      }
      if (lock.renewAtMs <= nowMs) {
        lock.renewAtMs = Number.POSITIVE_INFINITY
        this.#due.add(lock)
      }
      this.nextCheckMs = Math.min(this.nextCheckMs, lock.renewAtMs, lock.expiresAtMs)
    }
  }

  /** Removes the acknowledgements for the next request. Pass each to `confirm` or `fail`. */
  take(): Map<string, SentAcknowledgements> {
    const sent = new Map<string, SentAcknowledgements>()
    for (const [key, due] of Map.groupBy(this.#due, ({ source }) => keyOf(source))) {
      const suspect = due.find(({ isSuspect }) => isSuspect)
      const locks = suspect === undefined ? due.sort(byOffset) : [suspect]
      for (const lock of locks) this.#due.delete(lock)
      const entries = locks.map((lock) => ({ lock, type: lock.type ?? ('renew' as const) }))
      sent.set(key, { source: (locks[0] as RecordLock).source, entries })
    }
    return sent
  }

  confirm({ entries }: SentAcknowledgements, nowMs: number, durationMs: number): void {
    for (const { lock, type } of entries) {
      lock.isSuspect = false
      if (type === 'renew') this.#extend(lock, nowMs, durationMs)
      else {
        this.#remove(lock)
        lock.confirmation?.resolve()
      }
    }
  }

  /** Applies the error of a partition. Returns the error of a renewal that keeps its lock. */
  fail({ entries }: SentAcknowledgements, kafka: KafkaError, nowMs: number): NaruError | undefined {
    const isInvalid = isError(kafka, kafkaErrors.INVALID_RECORD_STATE)
    let renewalError: NaruError | undefined
    for (const { lock, type } of entries) {
      if (!this.#isHeld(lock)) continue
      const error = brokerError(kafka, `${type} the record of ${lock.name}`)
      if (isInvalid && entries.length > 1) {
        // One lost lock fails all acknowledgements of its partition, and the broker applies none.
        lock.isSuspect = true
        this.#due.add(lock)
      } else if (type !== 'renew') this.#drop(lock, isInvalid ? error : error.withUnknownOutcome())
      // Only the message distinguishes a group that disables renewals from a lost lock. An unknown
      // message gives up the lock, which is the safe mistake.
      else if (isInvalid && /enable/i.test(kafka.message)) renewalError = error
      else if (!kafka.retriable || isLeaderError(kafka)) this.#drop(lock, error)
      else {
        lock.renewAtMs = nowMs + renewalRetryMs
        this.nextCheckMs = Math.min(this.nextCheckMs, lock.renewAtMs)
      }
    }
    return renewalError
  }

  /** Gives up the locks of one partition, or all. The broker may have applied `sent`. */
  loseAll(cause: Error, options: { key?: string; sent?: Iterable<SentAcknowledgements> }): void {
    for (const { entries } of options.sent ?? []) {
      for (const { lock, type } of entries) {
        if (type !== 'renew') this.#drop(lock, lockLostError(lock, cause).withUnknownOutcome())
      }
    }
    for (const lock of this.#held.values()) {
      if (options.key === undefined || keyOf(lock.source) === options.key) this.#lose(lock, cause)
    }
  }

  #extend(lock: RecordLock, nowMs: number, durationMs: number): void {
    lock.expiresAtMs = nowMs + durationMs
    lock.renewAtMs = nowMs + durationMs / renewalsPerLock
    this.nextCheckMs = Math.min(this.nextCheckMs, lock.renewAtMs)
  }

  #isHeld(lock: RecordLock): boolean {
    return this.#held.get(idOf(lock)) === lock
  }

  #lose(lock: RecordLock, cause: Error | string): void {
    this.#drop(lock, lockLostError(lock, cause))
  }

  #drop(lock: RecordLock, error: NaruError): void {
    this.#remove(lock)
    lock.lose(error)
  }

  #remove(lock: RecordLock): void {
    if (this.#isHeld(lock)) this.#held.delete(idOf(lock))
    this.#due.delete(lock)
  }
}

/** Encodes acknowledgements, with one batch for each run of adjacent offsets of the same type. */
export function acknowledgementBatchesOf({ entries }: SentAcknowledgements) {
  const batches: { firstOffset: bigint; lastOffset: bigint; acknowledgeTypes: number[] }[] = []
  for (const { lock, type } of entries) {
    const { firstOffset, lastOffset } = lock.range
    const previous = batches.at(-1)
    if (
      previous?.lastOffset === firstOffset - 1n &&
      previous.acknowledgeTypes[0] === typeCodes[type]
    )
      previous.lastOffset = lastOffset
    else batches.push({ firstOffset, lastOffset, acknowledgeTypes: [typeCodes[type]] })
  }
  return batches
}

function lockLostError(lock: RecordLock, cause: Error | string): NaruError {
  const reason = typeof cause === 'string' ? cause : cause.message
  return new NaruError('NARU_BROKER', `Lost the lock of the record of ${lock.name}: ${reason}`, {
    kafka: kafkaErrors.INVALID_RECORD_STATE,
    cause: typeof cause === 'string' ? undefined : cause,
  })
}

function idOf({ source, range }: RecordLock): string {
  return `${keyOf(source)}@${range.firstOffset}`
}

function byOffset(a: RecordLock, b: RecordLock): number {
  return Number(a.range.firstOffset - b.range.firstOffset)
}
