import { type KafkaError, kafkaErrors } from '@naru/model'
import type { RefusedRecord } from '@naru/records'
import { type Acks, appendFromClient } from '../partitions/leader-append.ts'
import type { PartitionHost } from '../partitions/partition-host.ts'
import { type PreparedBatch, prepareBatch } from '../partitions/produced-batch.ts'
import { storageError } from '../storage-error.ts'

export interface ProduceResult {
  readonly error: KafkaError
  readonly message: string | null
  /** The invalid records, if the error is about single ones. */
  readonly records?: readonly RefusedRecord[]
  readonly baseOffset: bigint
  readonly logAppendTimeMs: bigint
  readonly logStartOffset: bigint
}

export interface ProduceRequest {
  readonly bytes: Buffer
  readonly produceVersion: number
  readonly acks: Acks
  /** For the acknowledgement of other replicas. */
  readonly timeoutMs: number
  /** Called on a timeout: keeps `bytes` charged to the memory pool until the result is called. */
  readonly retain?: () => () => void
}

/**
 * For acks=0. Its producer waits for nothing, so only the limits of its connection keep it to the pace of the disk: a request has to count
 * against them for as long as its batch is in memory.
 */
const untilWritten = { acks: 1, timeoutMs: 2 ** 31 - 1 } as const

type Done = (result: ProduceResult) => void

/** The last append of each partition that has appends waiting. */
const lastPending = new WeakMap<PartitionHost, Promise<void>>()

/**
 * Appends one batch and calls `done` when it is acknowledged. Batches of a partition are appended
 * in call order, even if some wait for the log to load, for followers, for a later turn or for
 * their validation. A waiting request backpressures its connection.
 */
export function produce(host: PartitionHost, request: ProduceRequest, done: Done): void {
  const previous = lastPending.get(host)
  const mustWait =
    previous !== undefined ||
    host.leader === undefined ||
    isPaced(host, request) ||
    host.around.streamer.slicer.shouldYield()
  const pending = mustWait
    ? appendAfter(previous, host, request, done)
    : validateAndAppend(host, request, done)
  if (pending === undefined) return
  lastPending.set(host, pending)
  void pending.finally(() => {
    if (lastPending.get(host) === pending) lastPending.delete(host)
  })
}

/** Rule D18. As in Kafka, only acks=all waits for followers. */
function isPaced(host: PartitionHost, { acks }: ProduceRequest): boolean {
  return acks === -1 && host.leading?.isBacklogged === true
}

async function appendAfter(
  previous: Promise<void> | undefined,
  host: PartitionHost,
  request: ProduceRequest,
  done: Done,
): Promise<void> {
  const { clock } = host.around
  const deadlineMs = clock.monotonic() + request.timeoutMs
  const remainingMs = () => Math.max(0, deadlineMs - clock.monotonic())
  await previous
  try {
    if (host.leader === undefined) await host.open()
  } catch (error) {
    return done(failed(storageError(error), 'The log cannot be opened'))
  }
  // A batch that times out here is still appended, so that later batches leave no gap.
  if (isPaced(host, request)) await host.leading?.window.wait(remainingMs())
  const { slicer } = host.around.streamer
  if (slicer.shouldYield()) await slicer.yield()
  await validateAndAppend(host, { ...request, timeoutMs: remainingMs() }, done)
}

/** Returns a promise if the batch is not appended or rejected yet. */
function validateAndAppend(
  host: PartitionHost,
  request: ProduceRequest,
  done: Done,
): Promise<void> | undefined {
  const prepared = prepareBatch(host, request.bytes, request.produceVersion)
  if (prepared instanceof Promise)
    return prepared.then((batch) => appendNow(host, batch, request, done))
  appendNow(host, prepared, request, done)
  return undefined
}

function appendNow(
  host: PartitionHost,
  prepared: PreparedBatch,
  request: ProduceRequest,
  done: Done,
): void {
  const outcome = appendFromClient(host, prepared, request.acks)
  if ('error' in outcome) {
    const { error, message, records = [] } = outcome
    done({ ...failed(error, message), records })
    return
  }
  const { baseOffset, endOffset, logAppendTimeMs } = outcome
  const finish = (error: KafkaError | undefined) => {
    // The batch stays in memory until it is written, however short the timeout.
    if (error === kafkaErrors.REQUEST_TIMED_OUT && request.retain !== undefined) {
      host.whenAcknowledged(endOffset, untilWritten, request.retain())
    }
    if (error !== undefined) {
      done(failed(error, error.description))
      return
    }
    const logStartOffset = host.leader?.logStartOffset ?? -1n
    done({ error: kafkaErrors.NONE, message: null, baseOffset, logAppendTimeMs, logStartOffset })
  }
  const { acks, timeoutMs } = request
  host.whenAcknowledged(endOffset, acks === 0 ? untilWritten : { acks, timeoutMs }, finish)
}

/** An answer for a partition to which nothing was appended. */
export function failed(error: KafkaError, message: string): ProduceResult {
  return { error, message, baseOffset: -1n, logAppendTimeMs: -1n, logStartOffset: -1n }
}
