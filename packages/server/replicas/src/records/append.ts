/**
 * Takes a producer's batch from its arrival to its acknowledgement. `Append.steps` is the sequence.
 *
 * Usually no step has to wait, and the batch is appended before `appendInOrder` returns. The steps
 * are therefore generators instead of async functions: read `yield*` as an `await` that continues
 * at once if it can.
 *
 * Invariant: the batches of a partition reach the last step in arrival order, even if they are
 * rejected. A producer's sequence numbers would otherwise appear to have a gap.
 */
import { type Eager, runEagerly, wait } from '@naru/async'
import { isError, type KafkaError, kafkaErrors, type RecordError, type Result } from '@naru/model'
import type { Reservation } from '@naru/partition'
import { batchHeaderBytes, isTransactional, magicAt, readBatchHeader } from '@naru/records'
import {
  type Acks,
  type AppendInfo,
  appendFromClient,
  resolveIfOutdated,
} from '../partitions/leader-append.ts'
import type { LocalReplica } from '../partitions/local-replica.ts'
import { appendFromMirror, prepareMirroredBatches } from '../partitions/mirror-append.ts'
import {
  type PreparedBatch,
  prepareBatch,
  prepareLargeBatch,
} from '../partitions/produced-batch.ts'
import { logStartOffsetOf } from '../partitions/tiered-offsets.ts'
import { retriable } from '../schemas/schema-validator.ts'
import { storageError } from '../storage-error.ts'
import { appendTransactional } from '../transactions/transactional-append.ts'
import type { TransactionContext } from '../transactions/verification.ts'

/** Who writes a batch, which determines how it is validated. Like Kafka's `AppendOrigin`. */
export type AppendOrigin =
  /** A producer without a transactional id. Its batches must not be transactional. */
  | { readonly type: 'client' }
  /** A producer with a transactional id. Its transactional batches are verified (KIP-890). */
  | ({ readonly type: 'transaction' } & TransactionContext)
  /** A mirror, whose batches keep their offsets. See {@link appendFromMirror}. */
  | { readonly type: 'mirror' }

export const clientOrigin: AppendOrigin = { type: 'client' }
export const mirrorOrigin: AppendOrigin = { type: 'mirror' }

export interface AppendRequest {
  readonly origin: AppendOrigin
  /** One batch, or any number from a mirror. */
  readonly bytes: Buffer
  readonly produceVersion: number
  /** Transactional and mirrored batches always wait for all in-sync replicas. */
  readonly acks: Acks
  /** How long to wait for replication, from the append on. */
  readonly timeoutMs: number
  /** Called on a timeout: keeps `bytes` charged to the memory pool until the result is called. */
  readonly retain?: () => () => void
  /** Stops reading from the producer until the result is called. */
  readonly pauseConnection?: () => () => void
}

export interface ProduceResult {
  readonly error: KafkaError
  readonly message: string | null
  /** Per-record errors (KIP-467). */
  readonly records?: readonly RecordError[]
  readonly baseOffset: bigint
  readonly logAppendTimeMs: bigint
  readonly logStartOffset: bigint
}

export type OnProduced = (result: ProduceResult) => void

/**
 * An acks=0 producer does not wait, so only its connection's limits throttle it to disk speed. The
 * request must count against those limits while its batch is in memory.
 */
const untilWritten = { acks: 1, timeoutMs: 2 ** 31 - 1 } as const

/**
 * The part of its timeout for which a batch may wait for admission. A client's own timeout includes
 * that wait. If it expired during replication, the client would send an appended batch again.
 */
const admissionShare = 3 / 4

type ValidBatch = Exclude<PreparedBatch, KafkaError>

/** The latest append of each partition that is waiting in one of its steps. */
const lastWaiting = new WeakMap<LocalReplica, Promise<void>>()

/** Appends a batch after the partition's earlier ones. Calls `done` once, possibly at once. */
export function appendInOrder(
  replica: LocalReplica,
  request: AppendRequest,
  done: OnProduced,
): void {
  const waiting = runEagerly(new Append(replica, request, done).steps(lastWaiting.get(replica)))
  if (waiting === undefined) return
  lastWaiting.set(replica, waiting)
  void waiting.finally(() => {
    if (lastWaiting.get(replica) === waiting) lastWaiting.delete(replica)
  })
}

/** The result for a partition whose produce request failed. */
export function produceError(error: KafkaError): ProduceResult {
  const { message } = error
  return { error, message, baseOffset: -1n, logAppendTimeMs: -1n, logStartOffset: -1n }
}

class Append {
  readonly #replica: LocalReplica
  readonly #request: AppendRequest
  readonly #done: OnProduced
  #reservation: Reservation | undefined
  /** The monotonic time at which the batch first had to wait, if it had to. */
  #queuedMs: number | undefined

  constructor(replica: LocalReplica, request: AppendRequest, done: OnProduced) {
    this.#replica = replica
    this.#request = request
    this.#done = done
  }

  /** Ends before the batch is acknowledged. `previous` is the partition's preceding append. */
  *steps(previous: Promise<void> | undefined): Eager<void> {
    try {
      const rejection = (yield* this.#openLog()) ?? (yield* this.#awaitAdmission())
      yield* this.#awaitTurn(previous)
      if (rejection !== undefined) return this.#reject(rejection)
      if (this.#request.origin.type === 'mirror') return yield* this.#writeMirrored()
      const batch = yield* this.#validateRecords()
      const schemaError = yield* this.#validateSchemaIds(batch)
      this.#write(schemaError ?? batch)
    } catch (error) {
      this.#settleReservation(undefined)
      throw error
    }
  }

  *#openLog(): Eager<KafkaError | undefined> {
    const replica = this.#replica
    try {
      if (replica.leader === undefined) yield* this.#queueFor(replica.openAsLeader())
      return undefined
    } catch (error) {
      return storageError(error).withMessage(`Cannot open the log of ${replica.log.name}`)
    }
  }

  /**
   * Waits for room on the links to the followers. As in Kafka, acks=0 and acks=1 do not.
   *
   * The producer's connection is paused meanwhile. Otherwise the broker would accept requests that
   * it cannot serve before they time out, and they would take the memory of other clients.
   */
  *#awaitAdmission(): Eager<KafkaError | undefined> {
    const { leaderReplica } = this.#replica
    const { acks, origin, bytes, timeoutMs, pauseConnection } = this.#request
    const needsFollowers = acks === -1 || origin.type !== 'client'
    if (!needsFollowers || leaderReplica?.core.isReplicated !== true) return undefined
    const admission = leaderReplica.admit(bytes.length, timeoutMs * admissionShare)
    const reservation =
      admission instanceof Promise
        ? yield* this.#queueFor(admission.finally(pauseConnection?.()))
        : admission
    if (isError(reservation)) return reservation
    this.#reservation = reservation
    return undefined
  }

  /** Waits for the partition's earlier batches, and then for a time slice of the event loop. */
  *#awaitTurn(previous: Promise<void> | undefined): Eager<void> {
    const { slicer } = this.#replica.deps
    if (previous !== undefined) yield* this.#queueFor(previous)
    if (slicer.shouldYield()) yield* this.#queueFor(slicer.yield())
  }

  /** A mirror's batches are validated by rules of their own, and keep their offsets. */
  *#writeMirrored(): Eager<void> {
    const batches = yield* wait(prepareMirroredBatches(this.#replica, this.#request.bytes))
    this.#acknowledge(appendFromMirror(this.#replica, batches), -1)
  }

  *#validateRecords(): Eager<PreparedBatch> {
    const { bytes, produceVersion } = this.#request
    return (
      prepareBatch(this.#replica, bytes, produceVersion) ??
      (yield* wait(prepareLargeBatch(this.#replica, bytes, produceVersion)))
    )
  }

  *#validateSchemaIds(batch: PreparedBatch): Eager<KafkaError | undefined> {
    if (isError(batch) || batch.schemaIds === undefined) return undefined
    const { schemas, nodeId } = this.#replica.deps
    if (!schemas) return retriable(`broker ${nodeId} has no confluent.schema.registry.url`)
    const { header, schemaIds } = batch
    const queuedMs = this.#queuedMs
    const canRetry = this.#request.acks !== 0
    return yield* wait(schemas.validate(this.#replica, { header, schemaIds, queuedMs, canRetry }))
  }

  /** An invalid batch comes here too, because the errors of the leader take precedence. */
  #write(batch: PreparedBatch): void {
    if (!isError(batch) && isTransactional(batch.header.attributes)) this.#writeTransactional(batch)
    else this.#acknowledge(this.#append(batch), this.#request.acks)
  }

  #append(batch: PreparedBatch): Result<AppendInfo> {
    const { acks, bytes } = this.#request
    const outcome = appendFromClient(this.#replica, batch, acks)
    const isInvalid = outcome === batch
    if (!isInvalid || bytes.length < batchHeaderBytes || magicAt(bytes, 0) !== 2) return outcome
    return resolveIfOutdated(this.#replica, readBatchHeader(bytes)) ?? outcome
  }

  /** The verification of a transaction delays only the batches of its own producer. */
  #writeTransactional(batch: ValidBatch): void {
    const { origin } = this.#request
    // With weaker acks, a failover could lose part of a committed transaction.
    const finish = (outcome: Result<AppendInfo>) => this.#acknowledge(outcome, -1)
    if (origin.type === 'transaction')
      void appendTransactional(this.#replica, batch, origin, finish)
    else {
      const message = 'A transactional batch requires a transactional id'
      this.#reject(kafkaErrors.TRANSACTIONAL_ID_AUTHORIZATION_FAILED.withMessage(message))
    }
  }

  /** Responds once the replicas that `acks` names have written the batch. */
  #acknowledge(outcome: Result<AppendInfo>, acks: Acks): void {
    if (isError(outcome)) return void this.#reject(outcome)
    const replica = this.#replica
    const { timeoutMs, retain } = this.#request
    const { baseOffset, endOffset, logAppendTimeMs } = outcome
    this.#settleReservation(endOffset)
    replica.whenAcknowledged(
      endOffset,
      acks === 0 ? untilWritten : { acks, timeoutMs },
      (error) => {
        // The batch stays in memory until it is written, however short the timeout.
        if (isError(error, kafkaErrors.REQUEST_TIMED_OUT) && retain !== undefined)
          replica.whenAcknowledged(endOffset, untilWritten, retain())
        // A batch that was not acknowledged may yet be truncated. That would leave the same gap in
        // the producer's sequence numbers as a rejection, so it counts as one.
        if (error !== undefined) return this.#reject(error)
        const logStartOffset = replica.leader === undefined ? -1n : logStartOffsetOf(replica)
        const { NONE } = kafkaErrors
        this.#done({ error: NONE, message: null, baseOffset, logAppendTimeMs, logStartOffset })
      },
    )
  }

  #reject(error: KafkaError): void {
    this.#settleReservation(undefined)
    this.#replica.deps.rejections.record(this.#replica, this.#request.bytes, error)
    this.#done({ ...produceError(error), records: error.details.records ?? [] })
  }

  #settleReservation(endOffset: bigint | undefined): void {
    this.#reservation?.settle(endOffset)
    this.#reservation = undefined
  }

  #queueFor<T>(event: Promise<T>): Eager<T> {
    this.#queuedMs ??= this.#replica.deps.clock.monotonic()
    return wait(event)
  }
}
