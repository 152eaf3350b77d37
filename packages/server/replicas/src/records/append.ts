/** Validates and appends the batches of a partition in order, and waits for their acks. */
import { isError, type KafkaError, kafkaErrors, type RecordError, type Result } from '@naru/model'
import { isTransactional } from '@naru/records'
import { type Acks, type AppendInfo, appendFromClient } from '../partitions/leader-append.ts'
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
  /** How long to wait for replication. */
  readonly timeoutMs: number
  /** Called on a timeout: keeps `bytes` charged to the memory pool until the result is called. */
  readonly retain?: () => () => void
}

/** `queuedMs` is the monotonic time at which the request was deferred, if it was. */
type Append = AppendRequest & { readonly queuedMs?: number }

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

/** The last deferred append of each partition that has any. */
const lastDeferred = new WeakMap<LocalReplica, Promise<void>>()

/**
 * Appends a batch synchronously if it can. Otherwise defers it, and all later batches of the
 * partition, until the log has loaded, followers have caught up, the event loop has turned, or its
 * records and schema ids are validated. A deferred request backpressures its connection.
 */
export function appendInOrder(
  replica: LocalReplica,
  request: AppendRequest,
  done: OnProduced,
): void {
  const previous = lastDeferred.get(replica)
  if (request.origin.type === 'mirror') {
    defer(replica, appendAfter(previous, replica, { ...request, acks: -1 }, done))
  } else if (previous !== undefined || mustWait(replica, request)) {
    defer(replica, appendAfter(previous, replica, request, done))
  } else {
    const prepared = prepareBatch(replica, request.bytes, request.produceVersion)
    const pending = appendUnchecked(replica, prepared, request, done)
    if (pending !== undefined) defer(replica, pending)
  }
}

/** The result for a partition whose produce request failed. */
export function produceError(error: KafkaError): ProduceResult {
  const { message } = error
  return { error, message, baseOffset: -1n, logAppendTimeMs: -1n, logStartOffset: -1n }
}

function mustWait(replica: LocalReplica, request: AppendRequest): boolean {
  const { slicer } = replica.deps
  return replica.leader === undefined || isPaced(replica, request) || slicer.shouldYield()
}

/**
 * Whether the append must wait until the followers have caught up: see `AppendWindow`. As in Kafka,
 * only acks=all waits for followers.
 */
function isPaced(replica: LocalReplica, { acks }: AppendRequest): boolean {
  return acks === -1 && replica.leaderReplica?.isBacklogged === true
}

/** Makes later batches of the partition wait for `append`. */
function defer(replica: LocalReplica, append: Promise<void>): void {
  lastDeferred.set(replica, append)
  void append.finally(() => {
    if (lastDeferred.get(replica) === append) lastDeferred.delete(replica)
  })
}

/** Resolves once the batch is appended or rejected, which is before it is acknowledged. */
async function appendAfter(
  previous: Promise<void> | undefined,
  replica: LocalReplica,
  original: AppendRequest,
  done: OnProduced,
): Promise<void> {
  const { clock, slicer } = replica.deps
  const queuedMs = clock.monotonic()
  const deadlineMs = queuedMs + original.timeoutMs
  const remainingMs = () => Math.max(0, deadlineMs - clock.monotonic())
  await previous
  try {
    if (replica.leader === undefined) await replica.openAsLeader()
  } catch (error) {
    const message = `Cannot open the log of ${replica.log.name}`
    return acknowledge(replica, storageError(error).withMessage(message), original, done)
  }
  // The batch is appended even if this wait times out. Dropping it would leave a gap before the
  // producer's later batches, which are queued behind it.
  if (isPaced(replica, original)) await replica.leaderReplica?.window.wait(remainingMs())
  if (slicer.shouldYield()) await slicer.yield()
  const request = { ...original, timeoutMs: remainingMs(), queuedMs }
  if (request.origin.type === 'mirror') return appendMirrored(replica, request, done)
  const prepared = prepareBatch(replica, request.bytes, request.produceVersion)
  return appendUnchecked(replica, prepared, request, done)
}

/** Completes the validation of a batch. Returns a promise if later batches must wait for that. */
function appendUnchecked(
  replica: LocalReplica,
  prepared: PreparedBatch | undefined,
  request: Append,
  done: OnProduced,
): Promise<void> | undefined {
  if (prepared === undefined) return appendLargeBatch(replica, request, done)
  if (isError(prepared) || prepared.schemaIds === undefined)
    return void appendPrepared(replica, prepared, request, done)
  const { header, schemaIds } = prepared
  const { queuedMs, acks } = request
  const { schemas, nodeId } = replica.deps
  const verdict = schemas
    ? schemas.validate(replica, { header, schemaIds, queuedMs, canRetry: acks !== 0 })
    : retriable(`broker ${nodeId} has no confluent.schema.registry.url`)
  const append = (error?: KafkaError) => appendPrepared(replica, error ?? prepared, request, done)
  return verdict instanceof Promise ? verdict.then(append) : void append(verdict)
}

async function appendMirrored(replica: LocalReplica, request: AppendRequest, done: OnProduced) {
  const batches = await prepareMirroredBatches(replica, request.bytes)
  acknowledge(replica, appendFromMirror(replica, batches), request, done)
}

async function appendLargeBatch(
  replica: LocalReplica,
  request: Append,
  done: OnProduced,
): Promise<void> {
  const prepared = await prepareLargeBatch(replica, request.bytes, request.produceVersion)
  await appendUnchecked(replica, prepared, request, done)
}

function appendPrepared(
  replica: LocalReplica,
  prepared: PreparedBatch,
  request: AppendRequest,
  done: OnProduced,
): void {
  if (isError(prepared) || !isTransactional(prepared.header.attributes))
    acknowledge(replica, appendFromClient(replica, prepared, request.acks), request, done)
  // With weaker acks, a failover could lose part of a committed transaction.
  else appendVerified(replica, prepared, { ...request, acks: -1 }, done)
}

function appendVerified(
  replica: LocalReplica,
  batch: Exclude<PreparedBatch, KafkaError>,
  request: AppendRequest,
  done: OnProduced,
): void {
  const { origin } = request
  const finish = (outcome: Result<AppendInfo>) => acknowledge(replica, outcome, request, done)
  if (origin.type === 'transaction') void appendTransactional(replica, batch, origin, finish)
  else {
    const message = 'A transactional batch requires a transactional id'
    finish(kafkaErrors.TRANSACTIONAL_ID_AUTHORIZATION_FAILED.withMessage(message))
  }
}

function acknowledge(
  replica: LocalReplica,
  outcome: Result<AppendInfo>,
  request: AppendRequest,
  done: OnProduced,
): void {
  if (isError(outcome)) {
    replica.deps.rejections.record(replica, request.bytes, outcome)
    done({ ...produceError(outcome), records: outcome.details.records ?? [] })
    return
  }
  const { baseOffset, endOffset, logAppendTimeMs } = outcome
  const finish = (error: KafkaError | undefined) => {
    // The batch stays in memory until it is written, however short the timeout.
    if (isError(error, kafkaErrors.REQUEST_TIMED_OUT) && request.retain !== undefined) {
      replica.whenAcknowledged(endOffset, untilWritten, request.retain())
    }
    if (error !== undefined) {
      // A batch that was not acknowledged may yet be truncated. That would leave the same gap in
      // the producer's sequence numbers as a rejection, so it is recorded as one.
      replica.deps.rejections.record(replica, request.bytes, error)
      done(produceError(error))
      return
    }
    const logStartOffset = replica.leader === undefined ? -1n : logStartOffsetOf(replica)
    done({ error: kafkaErrors.NONE, message: null, baseOffset, logAppendTimeMs, logStartOffset })
  }
  const { acks, timeoutMs } = request
  replica.whenAcknowledged(endOffset, acks === 0 ? untilWritten : { acks, timeoutMs }, finish)
}
