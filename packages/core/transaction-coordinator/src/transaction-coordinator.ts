/**
 * Commits or aborts a producer's writes to several partitions atomically, by two-phase commit.
 *
 * A producer names itself with a *transactional id*. This state machine manages the ids that belong
 * to one partition of `__transaction_state`, and stores every change as a record there. To end a
 * transaction, it first records the decision, which makes the transaction *prepared*. It then has a
 * commit or abort marker written to each partition of the transaction, and finally records the
 * completion. Changes apply to memory at once, but responses and markers wait until the records are
 * committed (replicated), since a failover could otherwise undo what they report.
 *
 * Invariant: a decision is final. A prepared transaction can only complete with the same outcome.
 * `assertTransition` checks this for every change of state.
 *
 * Example: the producer `billing` writes to `orders-0` and `payments-3`, so its state is Ongoing.
 * It asks to commit, and gets its response once PrepareCommit is replicated. The coordinator then
 * crashes, having written only the marker of `orders-0`. Its successor loads PrepareCommit, writes
 * both markers (the repeated one is harmless), and records CompleteCommit. If `billing` begins its
 * next transaction in the meantime, that request waits for the markers.
 */
import { assert, principalShare } from '@naru/base'
import { errorOf, isError, type KafkaError, kafkaErrors, type Result } from '@naru/model'
import { assertTransition, assertUsableEpoch } from './assertions.ts'
import { Deadlines } from './deadlines.ts'
import type { TransactionRecord } from './record-codec.ts'
import { StateOwners } from './state-owners.ts'
import {
  completed,
  isOpen,
  isPrepared,
  maxProducerEpoch,
  type ProducerIdAndEpoch,
  preparedWithBump,
  retired,
  sizeOf,
  type Transaction,
} from './transaction.ts'
import {
  type AddPartitionsRequest,
  type AllocateProducerId,
  addPartitions,
  type EndTransactionRequest,
  endTransaction,
  type InitProducerRequest,
  initProducer,
  verifyPartitions,
} from './transitions.ts'

export interface TransactionSettings {
  /** `transaction.max.timeout.ms` */
  readonly maxTimeoutMs: number
  /** `transactional.id.expiration.ms` */
  readonly idExpirationMs: number
  /** `transaction.remove.expired.transaction.cleanup.interval.ms` */
  readonly idExpirationCheckMs: number
  /** `add.partitions.to.txn.retry.backoff.max.ms` */
  readonly maxImplicitAddWaitMs: number
  /** `naru.transaction.state.max.bytes`: for all coordinators of a broker together. */
  readonly maxStateBytes: number
  /** `naru.principal.share.percent` */
  readonly sharePercent: number
}

export interface TransactionPorts {
  readonly allocateProducerId: AllocateProducerId
  /** The first producer id that was issued since the cluster was last restored. */
  firstProducerId(): bigint
  /** The sum of `heldBy` over the coordinators of this broker. */
  usedBytes(owner?: string): number
  /** Called when a request of `principal` is refused for lack of memory. */
  onLimitReached(principal: string): void
  /** Must lead to a call of `onMarkersWritten`, unless the coordinator is unloaded. */
  writeMarkers(prepared: Transaction): void
}

/** `nowMs` is monotonic time; `timestampMs` is wall-clock time. */
interface Time {
  readonly nowMs: number
  readonly timestampMs: number
}

type Responder<T> = (result: Result<T>) => void

/** A request for a transition. */
interface Operation {
  readonly transactionalId: string
  /** The user whose memory quota the id counts against from now on. Undefined changes nothing. */
  readonly principal: string | undefined
  /** How long the operation may wait for the markers of the previous transaction. */
  readonly maxWaitMs: number
  /** Whether to apply the operation again after the abort that it caused, instead of responding. */
  readonly awaitsAbort?: boolean
  transition(current: Transaction | undefined, time: Time): Result<Transaction>
  readonly respond: Responder<ProducerIdAndEpoch>
}

const maxClientWaitMs = 1_000
/** Interval for checking again whether a decision is committed. */
const commitCheckMs = 1_000
/**
 * New ids may fill only this part of a user's memory quota, so that the user's existing ids still
 * have room to add partitions.
 */
const newIdShare = 3 / 4

export class TransactionCoordinator {
  readonly #settings: TransactionSettings
  readonly #ports: TransactionPorts
  readonly #transactions = new Map<string, Transaction>()
  /** The deadlines of ongoing transactions, by transactional id. */
  readonly #timeouts = new Deadlines<string>()
  /** Prepared transactions whose record is not known to be committed. */
  readonly #uncommitted = new Deadlines<Transaction>()
  /** Operations that wait for markers, by transactional id and in order of arrival. */
  readonly #waiting = new Map<string, Set<Operation>>()
  readonly #waitDeadlines = new Deadlines<Operation>()
  readonly #owners = new StateOwners()
  #records: TransactionRecord[] = []
  #responses: ((commitError?: KafkaError) => void)[] = []

  constructor(settings: TransactionSettings, ports: TransactionPorts) {
    this.#settings = settings
    this.#ports = ports
  }

  get sizeBytes(): number {
    return this.heldBy()
  }

  /** Estimated memory of the state, or of the part that counts for `owner`. */
  heldBy(owner?: string): number {
    return this.#owners.sizeBytes(owner)
  }

  get nextDeadlineMs(): number {
    return Math.min(this.#timeouts.nextMs, this.#uncommitted.nextMs, this.#waitDeadlines.nextMs)
  }

  /**
   * Registers a new instance of a producer. Raises the producer epoch, which fences earlier
   * instances, and aborts their open transaction.
   */
  initProducer(
    request: InitProducerRequest,
    respond: Responder<ProducerIdAndEpoch>,
    time: Time,
  ): void {
    const { transactionalId, principal, timeoutMs } = request
    const transition: Operation['transition'] = (current) =>
      timeoutMs > 0 && timeoutMs <= this.#settings.maxTimeoutMs
        ? initProducer(current, request, this.#ports.allocateProducerId)
        : kafkaErrors.INVALID_TRANSACTION_TIMEOUT
    this.#apply(
      {
        transactionalId,
        principal,
        maxWaitMs: maxClientWaitMs,
        awaitsAbort: true,
        transition,
        respond,
      },
      time,
    )
  }

  /** Begins a transaction if none is ongoing. */
  addPartitions(request: AddPartitionsRequest, respond: Responder<undefined>, time: Time): void {
    // From version 2 on, the partition's leader sends this request on the producer's behalf, in a
    // batch with those of other producers. Waiting delays the whole batch, so it has its own limit.
    const isImplicit = request.transactionVersion >= 2
    const operation: Operation = {
      transactionalId: request.transactionalId,
      principal: request.principal,
      maxWaitMs: isImplicit ? this.#settings.maxImplicitAddWaitMs : maxClientWaitMs,
      transition: (current, { timestampMs }) => addPartitions(current, request, timestampMs),
      respond: (result) => respond(errorOf(result)),
    }
    this.#apply(operation, time)
  }

  verifyPartitions(request: AddPartitionsRequest, respond: Responder<boolean[]>): void {
    const stored = this.#transactions.get(request.transactionalId)
    this.#respond(respond, verifyPartitions(stored && completed(stored), request))
  }

  /** Responds once the outcome is committed, with the id and epoch for the next transaction. */
  endTransaction(
    request: EndTransactionRequest,
    respond: Responder<ProducerIdAndEpoch>,
    time: Time,
  ): void {
    const { transactionalId, principal } = request
    const transition: Operation['transition'] = (current, { timestampMs }) =>
      endTransaction(current, request, timestampMs, this.#ports.allocateProducerId)
    this.#apply(
      { transactionalId, principal, maxWaitMs: maxClientWaitMs, transition, respond },
      time,
    )
  }

  /** Completes a transaction that was passed to `writeMarkers`. */
  onMarkersWritten(prepared: Transaction, time: Time): void {
    const { transactionalId, state } = prepared
    assert(
      isPrepared(prepared),
      () => `Markers of ${transactionalId} were written in state ${state}`,
    )
    if (this.#transactions.get(transactionalId) !== prepared) return
    this.#write(completed(prepared), time)
    this.#maybeRetire(completed(prepared), time)
    const waiting = this.#waiting.get(transactionalId) ?? []
    this.#waiting.delete(transactionalId)
    for (const operation of waiting) {
      this.#waitDeadlines.delete(operation)
      this.#apply(operation, time)
    }
  }

  describe(transactionalId: string, respond: Responder<Transaction>): void {
    const transaction = this.#transactions.get(transactionalId)
    this.#respond(respond, transaction ?? kafkaErrors.TRANSACTIONAL_ID_NOT_FOUND)
  }

  /** Lists the ids in memory. */
  list(respond: Responder<readonly Transaction[]>): void {
    this.#respond(respond, [...this.#transactions.values()])
  }

  replay(record: TransactionRecord): void {
    this.#store(record)
  }

  /** Resumes the timeouts and markers of the previous coordinator. */
  onLoaded(transactionalId: string, _lastWriteMs: number, time: Time): void {
    const transaction = this.#transactions.get(transactionalId)
    if (transaction === undefined) return
    this.#onStateEntered(transaction, time)
    this.applyRetention(transactionalId, time)
    if (this.#transactions.has(transactionalId)) this.#maybeRetire(transaction, time)
  }

  isIdle(transactionalId: string): boolean {
    const transaction = this.#transactions.get(transactionalId)
    return transaction === undefined || !isOpen(transaction)
  }

  sizeOf(transactionalId: string): number {
    return sizeOf(this.#transactions.get(transactionalId))
  }

  evict(transactionalId: string): void {
    this.#store({ transactionalId, transaction: null })
  }

  /** Deletes an id that has been idle for `transactional.id.expiration.ms`. */
  applyRetention(transactionalId: string, { timestampMs }: Time): void {
    const transaction = this.#transactions.get(transactionalId)
    if (transaction === undefined || isOpen(transaction)) return
    if (timestampMs - transaction.updateTimestampMs >= this.#settings.idExpirationMs)
      this.#append({ transactionalId, transaction: null })
  }

  expire(time: Time): void {
    const { nowMs } = time
    for (const transactionalId of this.#timeouts.takeExpired(nowMs)) {
      const ongoing = this.#transactions.get(transactionalId)
      assert(
        ongoing?.state === 'Ongoing',
        () => `Transaction ${transactionalId} timed out in state ${ongoing?.state}, not Ongoing`,
      )
      this.#write(preparedWithBump(ongoing, 'PrepareAbort'), time)
    }
    for (const prepared of this.#uncommitted.takeExpired(nowMs))
      this.#writeMarkersOnceCommitted(prepared, nowMs)
    for (const operation of this.#waitDeadlines.takeExpired(nowMs)) {
      this.#waiting.get(operation.transactionalId)?.delete(operation)
      this.#respond(operation.respond, kafkaErrors.CONCURRENT_TRANSACTIONS)
    }
  }

  /** Returns and clears the records to append, and the callbacks to run once they are committed. */
  drain() {
    const output = { records: this.#records, responses: this.#responses }
    this.#records = []
    this.#responses = []
    return output
  }

  /**
   * A prepared transaction can only complete, so operations are evaluated as if it had. Retries and
   * rejections therefore never wait for markers; only changes do.
   */
  #apply(operation: Operation, time: Time): void {
    const stored = this.#transactions.get(operation.transactionalId)
    const current = stored && completed(stored)
    const next = operation.transition(current, time)
    if (isError(next)) this.#respond(operation.respond, next)
    else if (next === current) this.#acknowledge(operation, next)
    else if (stored !== current) this.#wait(operation, time)
    else if (!this.#hasCapacity(operation, current, next)) {
      this.#respond(operation.respond, kafkaErrors.COORDINATOR_NOT_AVAILABLE)
    } else {
      this.#write(next, time, operation.principal)
      if (operation.awaitsAbort && isPrepared(next)) this.#wait(operation, time)
      else this.#acknowledge(operation, completed(next))
    }
  }

  #acknowledge(operation: Operation, transaction: Transaction): void {
    assertUsableEpoch(transaction)
    this.#respond(operation.respond, transaction)
  }

  /**
   * Fences a producer id from before the cluster's last restore. The restore may have lost its
   * latest epochs, so raising the epoch by one could give two instances the same epoch. Instead,
   * its epochs are marked as used up, and the next instance receives a new producer id.
   */
  #maybeRetire(transaction: Transaction, time: Time): void {
    const { producerId, producerEpoch, lastProducerEpoch } = transaction
    if (producerId >= this.#ports.firstProducerId() || isPrepared(transaction)) return
    const isRetired = producerEpoch > maxProducerEpoch && lastProducerEpoch < 0
    if (!isRetired) this.#write(retired(transaction), time)
  }

  #wait(operation: Operation, { nowMs }: Time): void {
    const { transactionalId, maxWaitMs } = operation
    const waiting = this.#waiting.get(transactionalId) ?? new Set()
    this.#waiting.set(transactionalId, waiting.add(operation))
    this.#waitDeadlines.set(operation, nowMs + maxWaitMs)
  }

  #hasCapacity(operation: Operation, current: Transaction | undefined, next: Transaction): boolean {
    const growth = sizeOf(next) - sizeOf(current)
    if (growth <= 0) return true
    const owner = operation.principal ?? this.#owners.ownerOf(operation.transactionalId)
    const { maxStateBytes, sharePercent } = this.#settings
    const held = this.#ports.usedBytes(owner)
    const share = principalShare(
      owner,
      maxStateBytes - this.#ports.usedBytes() + held,
      sharePercent,
    )
    const hasRoom = held + growth <= share * (current === undefined ? newIdShare : 1)
    if (!hasRoom) this.#ports.onLimitReached(owner)
    return hasRoom
  }

  #write(next: Transaction, time: Time, owner?: string): void {
    const { transactionalId } = next
    const previous = this.#transactions.get(transactionalId)
    assertTransition(previous, next)
    const transaction = { ...next, updateTimestampMs: time.timestampMs }
    this.#append({ transactionalId, transaction }, owner)
    if (previous?.state !== next.state) this.#onStateEntered(transaction, time)
  }

  #append(record: TransactionRecord, owner?: string): void {
    this.#records.push(record)
    this.#store(record, owner)
  }

  #store({ transactionalId, transaction }: TransactionRecord, owner?: string): void {
    const previous = this.#transactions.get(transactionalId)
    this.#owners.update(transactionalId, sizeOf(previous), sizeOf(transaction ?? undefined), owner)
    if (transaction === null) this.#transactions.delete(transactionalId)
    else this.#transactions.set(transactionalId, transaction)
  }

  #onStateEntered(transaction: Transaction, { nowMs, timestampMs }: Time): void {
    const { transactionalId, state, startTimestampMs, timeoutMs } = transaction
    if (state === 'Ongoing') {
      // The clock of the previous coordinator may have been ahead.
      const elapsedMs = Math.max(0, timestampMs - startTimestampMs)
      this.#timeouts.set(transactionalId, nowMs + timeoutMs - elapsedMs)
    } else if (isPrepared(transaction)) {
      this.#timeouts.delete(transactionalId)
      this.#writeMarkersOnceCommitted(transaction, nowMs)
    }
  }

  /**
   * Writes the markers once the record of the decision is committed. Before that, a failover could
   * lose the record, and the next coordinator could abort what some partitions have committed.
   */
  #writeMarkersOnceCommitted(prepared: Transaction, nowMs: number): void {
    this.#uncommitted.set(prepared, nowMs + commitCheckMs)
    this.#responses.push((commitError) => {
      if (commitError !== undefined) return
      if (this.#uncommitted.delete(prepared)) this.#ports.writeMarkers(prepared)
    })
  }

  #respond<T>(respond: Responder<T>, result: Result<T>): void {
    this.#responses.push((commitError) => respond(commitError ?? result))
  }
}
