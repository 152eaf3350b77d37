/**
 * Tracks the acquisition locks of a share group member (KIP-932), and decides which
 * acknowledgements and renewals are *due*, that is, ready to send. It performs no I/O.
 *
 * A broker applies the acknowledgements of one partition all or none. If it rejects them because a
 * lock was lost, each lock becomes *suspect*, and is sent again alone. If the response is lost, the
 * outcomes are *in doubt*: a later rejection may only mean that the first attempt succeeded. A
 * *stall* is a period in which the event loop was blocked, so that no lock could be renewed.
 */
import { isError, type KafkaError, kafkaErrors } from '@naru/model'
import { brokerError, hasKafkaError, NaruError } from '../errors.ts'
import type { OffsetRange } from './acquired-records.ts'
import {
  givenBack,
  keyOf,
  lockLostError,
  type Outcome,
  type PartitionLocks,
  type RecordIdentity,
  RecordLock,
  type SharePartition,
} from './record-lock.ts'

const typeCodes = { gap: 0, accept: 1, release: 2, reject: 3, renew: 4 } as const
/** Two renewals may be late before the lock expires. */
const renewalsPerLock = 3
const renewalRetryMs = 200
/** After a stall, the time in which a broker can confirm that it has restored an expired lock. */
const lateGraceMs = 5_000
/** Between attempts to reach the locks of a partition whose leader is changing. */
const reclaimRetryMs = 50
/** How long a claim may take. Only the leader's response reveals the duration of the lock. */
const claimTimeoutMs = 30_000
/** The node id of claimed locks until their leader is known. */
const unrouted = -1

/** The errors of a broker that does not have the locks of a partition. */
const leaderErrors = [
  kafkaErrors.NOT_LEADER_OR_FOLLOWER,
  kafkaErrors.FENCED_LEADER_EPOCH,
  kafkaErrors.FENCED_STATE_EPOCH,
  kafkaErrors.UNKNOWN_TOPIC_ID,
  kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION,
]
/** After these errors, a Naru broker has applied no acknowledgement, and a retry may succeed. */
const unloadedErrors = [kafkaErrors.COORDINATOR_LOAD_IN_PROGRESS, kafkaErrors.KAFKA_STORAGE_ERROR]

export function isLeaderError(error: KafkaError): boolean {
  return leaderErrors.some((entry) => isError(error, entry))
}

/** The acknowledgements of one partition in one request, in offset order. */
export interface SentAcknowledgements {
  readonly source: SharePartition
  /** Without an outcome for a renewal. */
  readonly entries: readonly { readonly lock: RecordLock; readonly outcome?: Outcome | undefined }[]
}

export class RecordLocks {
  /**
   * Whether the brokers store locks, as Naru's do. A lock then outlasts the failure of its leader:
   * it is renewed at the next one, and is lost only if that refuses, or if it expires first.
   */
  isDurable = false
  /** The outcome of the records that the member holds, but will not process. */
  unusedOutcome = givenBack
  /** No lock needs a renewal or expires before this time. */
  nextCheckMs = Number.POSITIVE_INFINITY
  /** By `keyOf`. Has only partitions with locks. */
  readonly #partitions = new Map<string, PartitionLocks>()
  #graceUntilMs = 0

  /** The brokers at which the member has locks. */
  get nodeIds(): Iterable<number> {
    return this.#partitions
      .values()
      .map(({ nodeId }) => nodeId)
      .filter((nodeId) => nodeId !== unrouted)
  }

  /** Whether the claim of a finished record still waits for the lookup of its leader. */
  get hasUnroutedResults(): boolean {
    return this.#at(unrouted).some(({ due }) =>
      due.values().some(({ outcome }) => outcome !== undefined && outcome.type !== 'release'),
    )
  }

  countAt(nodeId: number): number {
    let count = 0
    for (const { held } of this.#at(nodeId)) count += held.size
    return count
  }

  hasDueAt(nodeId: number, nowMs: number): boolean {
    return this.#dueAt(nodeId, nowMs).length > 0
  }

  /**
   * Whether a fetch from `partitions` may carry all due acknowledgements. It cannot carry renewals
   * (KIP-1222). Nor may it carry the acknowledgement of an expired lock: that could fail those of
   * its whole partition, whose records the same fetch would then acquire again.
   */
  canPiggyback(nodeId: number, partitions: ReadonlyMap<string, unknown>, nowMs: number): boolean {
    const isTimely = (lock: RecordLock) => lock.outcome !== undefined && lock.expiresAtMs > nowMs
    return this.#dueAt(nodeId, nowMs).every(
      ({ source, due }) => partitions.has(keyOf(source)) && due.values().every(isTimely),
    )
  }

  /** Returns a function that adds the locks of one response from a broker. */
  acquire(nodeId: number, source: SharePartition, lockedAtMs: number, durationMs: number) {
    const key = keyOf(source)
    if ((this.#partitions.get(key)?.nodeId ?? nodeId) !== nodeId && !this.isDurable)
      this.#loseAll(this.#partitions.get(key), 'the partition has a new leader')
    return (range: OffsetRange): RecordLock => {
      const previous = this.#partitions.get(key)?.held.get(range.firstOffset)
      // An acknowledgement of the earlier delivery would be applied to this one.
      if (previous !== undefined) this.#lose(previous, 'the record was delivered again')
      let partition = this.#partitions.get(key)
      if (partition === undefined) {
        partition = { source, held: new Map(), due: new Set(), nodeId, retryAtMs: 0 }
        this.#partitions.set(key, partition)
      }
      const lock = new RecordLock(partition, range)
      partition.held.set(range.firstOffset, lock)
      this.#extend(lock, lockedAtMs, durationMs)
      return lock
    }
  }

  /** Adds a lock of the instance's previous member. Its first renewal or outcome takes it over. */
  claim({ offset, leaderEpoch, ...source }: RecordIdentity, nowMs: number): RecordLock {
    const add = this.acquire(unrouted, source, nowMs, claimTimeoutMs)
    const lock = add({ firstOffset: offset, lastOffset: offset })
    lock.claimedEpoch = leaderEpoch
    return lock
  }

  /** Gives up the claims that were never sent, which leaves their locks to the next member. */
  dropUnrouted(): void {
    for (const partition of this.#at(unrouted)) this.#loseAll(partition, 'the consumer was closed')
  }

  /**
   * Handles the locks that a new leader has for the member: renews those that are in use, and gives
   * back the others, whose responses were lost with the earlier leader.
   */
  reconcile(
    source: SharePartition,
    ranges: readonly OffsetRange[],
    add: (range: OffsetRange) => RecordLock,
  ) {
    for (const { firstOffset, lastOffset } of ranges) {
      for (let offset = firstOffset; offset <= lastOffset; offset++) {
        const lock = this.#partitions.get(keyOf(source))?.held.get(offset)
        if (lock === undefined)
          this.acknowledge(
            add({ firstOffset: offset, lastOffset: offset }),
            this.unusedOutcome,
          ).catch(() => {})
        else if (lock.outcome === undefined) lock.partition.due.add(lock)
      }
    }
  }

  /** Resolves once the broker has confirmed the acknowledgement. */
  acknowledge(lock: RecordLock, outcome: Outcome): Promise<void> {
    if (lock.lostError !== undefined) return Promise.reject(lock.lostError)
    if (lock.outcome !== undefined) {
      const message = `The record of ${lock.name} is already acknowledged with ${lock.outcome.type}`
      return Promise.reject(new NaruError('NARU_INVALID', message))
    }
    lock.outcome = outcome
    lock.confirmation = Promise.withResolvers()
    lock.partition.due.add(lock)
    return lock.confirmation.promise
  }

  /** Releases the records that are still being processed. */
  giveBackAll(): void {
    for (const lock of this.#all()) {
      if (lock.outcome !== undefined) continue
      lock.outcome = this.unusedOutcome
      lock.partition.due.add(lock)
      lock.lose(lockLostError(lock, 'the consumer was closed'))
    }
  }

  /** Sends the durable locks of each partition to its current leader, if that is known. */
  route(leaderOf: (key: string) => number | undefined): void {
    if (!this.isDurable) return
    for (const [key, partition] of this.#partitions) {
      const nodeId = leaderOf(key) ?? partition.nodeId
      if (nodeId === partition.nodeId) continue
      partition.nodeId = nodeId
      this.#reclaim(partition, 0)
    }
  }

  /** Naru restores locks that expire in a stall, unless their records were redelivered. */
  onStalled(nowMs: number): void {
    if (this.isDurable) this.#graceUntilMs = nowMs + lateGraceMs
  }

  /** Schedules early renewals of the locks that are in use. */
  renewOlderThan(ageMs: number, nowMs: number): void {
    for (const lock of this.#all())
      if (!lock.outcome && nowMs - lock.requestedAtMs > ageMs) this.#renew(lock, nowMs)
  }

  /** Schedules renewals, and gives up the locks that have expired. */
  check(nowMs: number): void {
    if (nowMs < this.nextCheckMs) return
    this.nextCheckMs = Number.POSITIVE_INFINITY
    for (const lock of this.#all()) {
      const { due, retryAtMs } = lock.partition
      if (retryAtMs > nowMs) this.#checkAt(retryAtMs)
      // A lock whose acknowledgement is in flight does not expire here. The response decides.
      if (lock.outcome !== undefined && !due.has(lock)) continue
      const lostAtMs = Math.max(lock.expiresAtMs, this.#graceUntilMs)
      if (lostAtMs <= nowMs) {
        this.#lose(lock, 'the lock has expired')
        continue
      }
      if (lock.renewAtMs <= nowMs) this.#renew(lock, nowMs)
      this.#checkAt(Math.min(lock.renewAtMs, lostAtMs))
    }
  }

  /** Removes the acknowledgements for the next request. Pass each to `confirm` or `fail`. */
  take(nodeId: number, nowMs: number): Map<string, SentAcknowledgements> {
    const sent = new Map<string, SentAcknowledgements>()
    for (const { source, due } of this.#dueAt(nodeId, nowMs)) {
      const all = [...due]
      const suspect = all.find(({ isSuspect }) => isSuspect)
      // Outcomes in doubt are sent without any others. They were applied all or none, so one error
      // holds for all of them.
      const doubtful = all.filter(({ isInDoubt }) => isInDoubt)
      const locks = suspect ? [suspect] : (doubtful.length > 0 ? doubtful : all).sort(byOffset)
      for (const lock of locks) due.delete(lock)
      const entries = locks.map((lock) => ({ lock, outcome: lock.outcome }))
      sent.set(keyOf(source), { source, entries })
    }
    return sent
  }

  confirm({ entries }: SentAcknowledgements, lockedAtMs: number, durationMs: number): void {
    for (const { lock, outcome } of entries) {
      lock.isSuspect = false
      lock.claimedEpoch = undefined
      if (outcome === undefined) this.#extend(lock, lockedAtMs, durationMs)
      else {
        this.#remove(lock)
        lock.confirmation?.resolve()
      }
    }
  }

  /** Whether the error of a partition calls for `interrupt` instead of `fail`. */
  isInterruption(kafka: KafkaError): boolean {
    return (
      isLeaderError(kafka) || (this.isDurable && unloadedErrors.some((it) => isError(kafka, it)))
    )
  }

  /** Applies the error of a partition. Returns the error of a renewal that keeps its lock. */
  fail({ entries }: SentAcknowledgements, kafka: KafkaError, nowMs: number): NaruError | undefined {
    const isInvalid = isError(kafka, kafkaErrors.INVALID_RECORD_STATE)
    // A claim may repeat what an earlier member has sent, so it can fail although others hold.
    const hasClaim = entries.some(({ lock }) => lock.claimedEpoch !== undefined)
    let renewalError: NaruError | undefined
    for (const { lock, outcome } of entries) {
      if (!this.#isHeld(lock)) continue
      const error = brokerError(kafka, `${outcome?.type ?? 'renew'} the record of ${lock.name}`)
      if (isInvalid && entries.length > 1 && (hasClaim || !lock.isInDoubt)) {
        // One lost lock fails all acknowledgements of its partition, and the broker applies none.
        lock.isSuspect = true
        lock.partition.due.add(lock)
      } else if (outcome) this.#drop(lock, isInvalid ? error : error.withUnknownOutcome())
      // Only the message distinguishes a group that disables renewals from a lost lock. An unknown
      // message gives up the lock, which is the safe mistake.
      else if (isInvalid && /enable/i.test(kafka.message)) {
        renewalError = error
        lock.renewAtMs = Number.POSITIVE_INFINITY
      } else if (!kafka.retriable) this.#drop(lock, error)
      else {
        lock.renewAtMs = nowMs + renewalRetryMs
        this.#checkAt(lock.renewAtMs)
      }
    }
    return renewalError
  }

  /**
   * A broker has failed, or no longer has the locks of the partition `key`. It may have applied
   * `sent`. Durable locks wait for the next leader unless `isFinal`, and others are lost.
   */
  interrupt(
    cause: Error,
    where: {
      nodeId: number
      key?: string
      sent?: Iterable<SentAcknowledgements>
      isFinal?: boolean
    },
    nowMs: number,
  ): void {
    const isKept = this.isDurable && !where.isFinal
    const mayBeApplied = !hasKafkaError(cause, ...unloadedErrors)
    for (const { entries } of where.sent ?? []) {
      for (const { lock, outcome } of entries) {
        if (!this.#isHeld(lock)) continue
        lock.isInDoubt ||= outcome !== undefined && mayBeApplied
        lock.partition.due.add(lock)
        this.#checkAt(lock.expiresAtMs)
      }
    }
    for (const partition of this.#at(where.nodeId)) {
      if (where.key !== undefined && keyOf(partition.source) !== where.key) continue
      if (isKept) this.#reclaim(partition, nowMs + reclaimRetryMs)
      else this.#loseAll(partition, cause)
    }
  }

  /** Renews all locks that are in use, which is the only way to learn if the leader has them. */
  #reclaim(partition: PartitionLocks, retryAtMs: number): void {
    partition.retryAtMs = retryAtMs
    this.#checkAt(retryAtMs)
    for (const lock of partition.held.values()) if (!lock.outcome) partition.due.add(lock)
  }

  #all(): RecordLock[] {
    return [...this.#partitions.values()].flatMap(({ held }) => [...held.values()])
  }

  #at(nodeId: number): PartitionLocks[] {
    return [...this.#partitions.values()].filter((partition) => partition.nodeId === nodeId)
  }

  #dueAt(nodeId: number, nowMs: number): PartitionLocks[] {
    return this.#at(nodeId).filter(({ due, retryAtMs }) => due.size > 0 && retryAtMs <= nowMs)
  }

  /** The next renewal does not wait for the response, which a blocked event loop cannot read. */
  #renew(lock: RecordLock, nowMs: number): void {
    lock.requestedAtMs = nowMs
    lock.renewAtMs = nowMs + lock.durationMs / renewalsPerLock
    lock.partition.due.add(lock)
  }

  #extend(lock: RecordLock, lockedAtMs: number, durationMs: number): void {
    lock.durationMs = durationMs
    lock.requestedAtMs = lockedAtMs
    lock.expiresAtMs = lockedAtMs + durationMs
    lock.renewAtMs = lockedAtMs + durationMs / renewalsPerLock
    this.#checkAt(lock.renewAtMs)
  }

  #checkAt(atMs: number): void {
    this.nextCheckMs = Math.min(this.nextCheckMs, atMs)
  }

  #isHeld(lock: RecordLock): boolean {
    return lock.partition.held.get(lock.range.firstOffset) === lock
  }

  #loseAll(partition: PartitionLocks | undefined, cause: Error | string): void {
    for (const lock of partition?.held.values() ?? []) this.#lose(lock, cause)
  }

  #lose(lock: RecordLock, cause: Error | string): void {
    this.#drop(lock, lockLostError(lock, cause))
  }

  #drop(lock: RecordLock, error: NaruError): void {
    this.#remove(lock)
    lock.lose(error)
  }

  #remove(lock: RecordLock): void {
    if (!this.#isHeld(lock)) return
    const { source, held, due } = lock.partition
    held.delete(lock.range.firstOffset)
    due.delete(lock)
    if (held.size === 0) this.#partitions.delete(keyOf(source))
  }
}

/** Encodes acknowledgements, with one batch for each run of adjacent offsets that are alike. */
export function acknowledgementBatchesOf({ entries }: SentAcknowledgements) {
  const runs: {
    firstOffset: bigint
    lastOffset: bigint
    outcome: Outcome | undefined
    claimedEpoch: number
  }[] = []
  for (const { lock, outcome } of entries) {
    const { firstOffset, lastOffset } = lock.range
    const previous = runs.at(-1)
    const { claimedEpoch = -1 } = lock
    const isAdjacent = previous?.lastOffset === firstOffset - 1n
    if (isAdjacent && previous.claimedEpoch === claimedEpoch && isAlike(previous.outcome, outcome))
      previous.lastOffset = lastOffset
    else runs.push({ firstOffset, lastOffset, outcome, claimedEpoch })
  }
  return runs.map(({ firstOffset, lastOffset, outcome, claimedEpoch }) => {
    const { type = 'renew', retryAtMs, error, isKept = false } = outcome ?? {}
    const handover = isKept || claimedEpoch >= 0 ? { isKept, claimedEpoch } : undefined
    const hasDetails = retryAtMs !== undefined || error !== undefined || handover !== undefined
    const details = {
      retryAtMs: BigInt(Math.ceil(retryAtMs ?? -1)),
      error: error ?? null,
      handover,
    }
    const acknowledgeTypes = [typeCodes[type]]
    return { firstOffset, lastOffset, acknowledgeTypes, details: hasDetails ? details : undefined }
  })
}

function isAlike(a: Outcome | undefined, b: Outcome | undefined): boolean {
  return (
    a?.type === b?.type &&
    a?.retryAtMs === b?.retryAtMs &&
    a?.error === b?.error &&
    a?.isKept === b?.isKept
  )
}

function byOffset(a: RecordLock, b: RecordLock): number {
  return a.range.firstOffset < b.range.firstOffset ? -1 : 1
}
