import { type KafkaError, kafkaErrors } from '@naru/model'
import type { RefusedRecord } from '@naru/records'
import { type Acks, appendFromClient } from '../partitions/leader-append.ts'
import type { PartitionHost } from '../partitions/partition-host.ts'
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
}

/**
 * For acks=0. Its producer waits for nothing, so only the limits of its connection keep it to the pace of the disk: a request has to count
 * against them for as long as its batch is in memory.
 */
const untilWritten = { acks: 1, timeoutMs: 2 ** 31 - 1 } as const

/**
 * Appends one batch and calls `done` when it is acknowledged. Batches of a partition are appended in the order of the calls, also while its
 * log is being loaded.
 */
export function produce(
  host: PartitionHost,
  request: ProduceRequest,
  done: (result: ProduceResult) => void,
): void {
  if (host.leader !== undefined) {
    appendNow(host, request, done)
    return
  }
  host.open().then(
    () => appendNow(host, request, done),
    (error: unknown) => done(failed(storageError(error), 'The log cannot be opened')),
  )
}

function appendNow(
  host: PartitionHost,
  request: ProduceRequest,
  done: (result: ProduceResult) => void,
): void {
  const outcome = appendFromClient(host, request.bytes, request)
  if ('error' in outcome) {
    const { error, message, records = [] } = outcome
    done({ ...failed(error, message), records })
    return
  }
  const { baseOffset, endOffset, logAppendTimeMs } = outcome
  const finish = (error: KafkaError | undefined) => {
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
