import { isError, type KafkaError, kafkaErrors, type RecordError, type Result } from '@naru/model'
import { isTransactional } from '@naru/records'
import { type Acks, type AppendInfo, appendFromClient } from '../partitions/leader-append.ts'
import type { LocalReplica } from '../partitions/local-replica.ts'
import { appendFromMirror, prepareMirroredBatches } from '../partitions/mirror-append.ts'
import { type PreparedBatch, prepareBatch } from '../partitions/produced-batch.ts'
import { storageError } from '../storage-error.ts'
import { appendTransactional } from '../transactions/transactional-append.ts'
import type { TransactionContext } from '../transactions/verification.ts'

export interface ProduceResult {
  readonly error: KafkaError
  readonly message: string | null
  /** Per-record errors (KIP-467). */
  readonly records?: readonly RecordError[]
  readonly baseOffset: bigint
  readonly logAppendTimeMs: bigint
  readonly logStartOffset: bigint
}

export interface ProduceRequest {
  readonly bytes: Buffer
  readonly produceVersion: number
  readonly acks: Acks
  /** How long to wait for replication. */
  readonly timeoutMs: number
  /** Called on a timeout: keeps `bytes` charged to the memory pool until the result is called. */
  readonly retain?: () => () => void
  /** Undefined if the request has no transactional id. */
  readonly transaction?: TransactionContext | undefined
  /** `bytes` are the batches of a mirror. See {@link appendFromMirror}. */
  readonly isMirror?: boolean
}

/**
 * An acks=0 producer does not wait, so only its connection's limits throttle it to disk speed. The
 * request must count against those limits while its batch is in memory.
 */
const untilWritten = { acks: 1, timeoutMs: 2 ** 31 - 1 } as const

type Done = (result: ProduceResult) => void

/** The last append of each partition that has appends waiting. */
const lastPending = new WeakMap<LocalReplica, Promise<void>>()

/**
 * Appends one batch and calls `done` when it is acknowledged. Batches of a partition are appended
 * in call order, even if some wait for the log to load, for followers, for a later event-loop tick
 * or for validation. A waiting request backpressures its connection.
 */
export function produce(replica: LocalReplica, request: ProduceRequest, done: Done): void {
  const previous = lastPending.get(replica)
  const mustWait =
    previous !== undefined ||
    replica.leader === undefined ||
    isPaced(replica, request) ||
    replica.deps.streamer.slicer.shouldYield()
  const pending = mustWait
    ? appendAfter(previous, replica, request, done)
    : validateAndAppend(replica, request, done)
  if (pending === undefined) return
  lastPending.set(replica, pending)
  void pending.finally(() => {
    if (lastPending.get(replica) === pending) lastPending.delete(replica)
  })
}

/** Rule D18. As in Kafka, only acks=all waits for followers. */
function isPaced(replica: LocalReplica, { acks }: ProduceRequest): boolean {
  return acks === -1 && replica.leaderReplica?.isBacklogged === true
}

async function appendAfter(
  previous: Promise<void> | undefined,
  replica: LocalReplica,
  request: ProduceRequest,
  done: Done,
): Promise<void> {
  const { clock } = replica.deps
  const deadlineMs = clock.monotonic() + request.timeoutMs
  const remainingMs = () => Math.max(0, deadlineMs - clock.monotonic())
  await previous
  try {
    if (replica.leader === undefined) await replica.open()
  } catch (error) {
    return done(produceError(storageError(error), `Cannot open the log of ${replica.log.name}`))
  }
  // A batch that times out here is still appended, so that later batches leave no gap.
  if (isPaced(replica, request)) await replica.leaderReplica?.window.wait(remainingMs())
  const { slicer } = replica.deps.streamer
  if (slicer.shouldYield()) await slicer.yield()
  await validateAndAppend(replica, { ...request, timeoutMs: remainingMs() }, done)
}

/** Returns a promise if the batch is not appended or rejected yet. */
function validateAndAppend(
  replica: LocalReplica,
  request: ProduceRequest,
  done: Done,
): Promise<void> | undefined {
  if (request.isMirror) {
    return prepareMirroredBatches(replica, request.bytes).then((batches) =>
      acknowledge(replica, appendFromMirror(replica, batches), request, done),
    )
  }
  const prepared = prepareBatch(replica, request.bytes, request.produceVersion)
  if (prepared instanceof Promise)
    return prepared.then((batch) => appendNow(replica, batch, request, done))
  appendNow(replica, prepared, request, done)
  return undefined
}

function appendNow(
  replica: LocalReplica,
  prepared: PreparedBatch,
  request: ProduceRequest,
  done: Done,
): void {
  if (isError(prepared) || !isTransactional(prepared.header.attributes)) {
    acknowledge(replica, appendFromClient(replica, prepared, request.acks), request, done)
    return
  }
  // With weaker acks, a failover could lose part of a committed transaction.
  const finish = (outcome: Result<AppendInfo>) =>
    acknowledge(replica, outcome, { ...request, acks: -1 }, done)
  void appendTransactional(replica, prepared, request.transaction, finish).then((error) => {
    if (error !== undefined) finish(error)
  })
}

function acknowledge(
  replica: LocalReplica,
  outcome: Result<AppendInfo>,
  request: ProduceRequest,
  done: Done,
): void {
  if (isError(outcome)) {
    done({ ...produceError(outcome, outcome.message), records: outcome.details.records ?? [] })
    return
  }
  const { baseOffset, endOffset, logAppendTimeMs } = outcome
  const finish = (error: KafkaError | undefined) => {
    // The batch stays in memory until it is written, however short the timeout.
    if (isError(error, kafkaErrors.REQUEST_TIMED_OUT) && request.retain !== undefined) {
      replica.whenAcknowledged(endOffset, untilWritten, request.retain())
    }
    if (error !== undefined) {
      done(produceError(error, error.message))
      return
    }
    const logStartOffset = replica.leader?.logStartOffset ?? -1n
    done({ error: kafkaErrors.NONE, message: null, baseOffset, logAppendTimeMs, logStartOffset })
  }
  const { acks, timeoutMs } = request
  replica.whenAcknowledged(endOffset, acks === 0 ? untilWritten : { acks, timeoutMs }, finish)
}

/** The result for a partition whose produce request failed. */
export function produceError(error: KafkaError, message: string): ProduceResult {
  return { error, message, baseOffset: -1n, logAppendTimeMs: -1n, logStartOffset: -1n }
}
