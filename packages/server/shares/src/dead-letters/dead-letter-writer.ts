/**
 * Writes dead letters (KIP-1191). A letter names the original in its headers, and includes a copy
 * of its content if the group is configured so.
 */
import { Semaphore } from '@naru/async'
import { type Clock, type Logger, type MemoryPool, principalShare } from '@naru/base'
import { isError, type KafkaError, kafkaErrors, type Result } from '@naru/model'
import { batchHeaderBytes, encodeBatch } from '@naru/records'
import { type LocalReplica, storageError } from '@naru/replicas'
import type { UnfinishedRange } from '@naru/share-partition'
import { RateLimitedWarnings } from '../leader/warnings.ts'
import type { DeadLetterQueue, DeadLetterRequest } from '../ports.ts'
import {
  contextBytes,
  type DeadLetter,
  type DeadLetterSource,
  deadLetterRecord,
  errorBytes,
} from './dead-letter.ts'
import type { DeadLetterTarget, DeadLetterTopics } from './dead-letter-topics.ts'
import { type CopyLease, type CopyLimits, RecordCopier } from './record-copier.ts'

export interface DeadLetterWriterOptions {
  readonly topics: Pick<DeadLetterTopics, 'resolve' | 'append'>
  readonly memory: MemoryPool
  /** `naru.principal.share.percent` */
  readonly sharePercent: number
  readonly clock: Clock
  readonly logger: Logger
}

interface Route {
  readonly source: DeadLetterSource
  readonly target: DeadLetterTarget
}

const maxBatchBytes = 1 << 20
/** A write is in memory three times: as records, as a batch, and as a message or log entry. */
const batchCopies = 3
const maxReservedBytes = 24 << 20
/** The largest record to copy. A larger one would delay Raft, which uses the same connection. */
const maxCopyBytes = 8 << 20
/** How many letters of a rejected batch are written one by one. */
const maxSingleLetters = 32
const untilWritten = { acks: 1, timeoutMs: 5_000 } as const

/** Errors that the content of one record can cause. */
const recordErrors = [
  kafkaErrors.INVALID_RECORD,
  kafkaErrors.MESSAGE_TOO_LARGE,
  kafkaErrors.RECORD_LIST_TOO_LARGE,
]

/**
 * A record that cannot be copied, or whose copy the topic rejects, must not hold up the others. Its
 * dead letter has the offset of the original, and a header with the reason.
 */
export class DeadLetterWriter implements DeadLetterQueue {
  readonly #options: DeadLetterWriterOptions
  readonly #reserved = new Semaphore(maxReservedBytes)
  /** Keeps the stalled writes of one principal from holding up the others. */
  readonly #shares = new Map<string, { readonly reserved: Semaphore; writes: number }>()
  readonly #warnings: RateLimitedWarnings

  constructor(options: DeadLetterWriterOptions) {
    this.#options = options
    this.#warnings = new RateLimitedWarnings(options.logger, options.clock)
  }

  async write(request: DeadLetterRequest): Promise<Result<bigint>> {
    const result = await this.#write(request)
    if (!isError(result)) return result
    const { topic } = request.settings
    return result.withMessage(`Cannot write to dead-letter topic ${topic}: ${result.message}`)
  }

  async #write(request: DeadLetterRequest): Promise<Result<bigint>> {
    const { groupId, replica, ranges, settings } = request
    // The group is reading its own dead-letter topic. A new letter would be delivered to it and
    // could fail again, without end, so none is written.
    if (replica.topic === settings.topic) return (ranges.at(-1) as UnfinishedRange).lastOffset
    const { topic, topicId, partition } = replica
    const source = { groupId, topic, topicId, partition }
    const target = await this.#options.topics.resolve(settings.topic, source.partition)
    if (isError(target)) return target
    const route = { source, target }
    const limits = limitsOf(route)
    const { letters: pending, bytes } = lettersOf(ranges, limits)
    const batchBytes = settings.copiesRecord ? maxBatchBytes : bytes
    using lease = await this.#reserve(request.principal, batchCopies * batchBytes)
    const letters = settings.copiesRecord ? await copy(replica, pending, limits, lease) : pending
    if (isError(letters)) return letters
    const batch = this.#encode(source, letters)
    lease.resize(batchCopies * batch.length)
    const error = await this.#append(route, letters, batch)
    if (error === undefined) return (letters.at(-1) as DeadLetter).offset
    const hasContent = settings.copiesRecord || letters.some((letter) => letter.error !== undefined)
    return hasContent && isRecordError(error) ? this.#appendEach(route, letters) : error
  }

  /**
   * Reserves memory from the broker's pool. The total and each principal's part are limited, so
   * that writes to an unavailable topic cannot take the memory of other requests.
   */
  async #reserve(principal: string, bytes: number): Promise<CopyLease & Disposable> {
    const shareBytes = principalShare(principal, maxReservedBytes, this.#options.sharePercent)
    const share = this.#shares.get(principal) ?? { reserved: new Semaphore(shareBytes), writes: 0 }
    this.#shares.set(principal, share)
    share.writes++
    await share.reserved.acquire(bytes)
    await this.#reserved.acquire(bytes)
    const lease = await this.#options.memory.acquire('request', bytes)
    const resize = (newBytes: number) => {
      this.#reserved.release(lease.bytes - newBytes)
      share.reserved.release(lease.bytes - newBytes)
      lease.resize(newBytes)
    }
    return {
      resize,
      [Symbol.dispose]: () => {
        resize(0)
        lease.release()
        if (--share.writes === 0) this.#shares.delete(principal)
      },
    }
  }

  async #appendEach(route: Route, letters: readonly DeadLetter[]): Promise<Result<bigint>> {
    let lastOffset: bigint | undefined
    for (const letter of letters.slice(0, maxSingleLetters)) {
      let error = await this.#append(route, [letter])
      if (error !== undefined && letter.copy !== undefined && isRecordError(error))
        error = await this.#append(route, [
          { ...letter, copy: undefined, copyError: error.message },
        ])
      if (error !== undefined && letter.error !== undefined && isRecordError(error)) {
        const copyError = letter.copy === undefined ? letter.copyError : error.message
        error = await this.#append(route, [
          { ...letter, copy: undefined, copyError, error: undefined },
        ])
      }
      if (error !== undefined) return lastOffset ?? error
      lastOffset = letter.offset
    }
    return lastOffset as bigint
  }

  async #append(
    { source, target }: Route,
    letters: readonly DeadLetter[],
    batch = this.#encode(source, letters),
  ): Promise<KafkaError | undefined> {
    const { topics } = this.#options
    const error = await topics.append({ topic: target.topic, partition: target.partition, batch })
    const omitted = letters.find(({ copyError }) => copyError !== undefined)
    if (error === undefined && omitted !== undefined) {
      const { offset, copyError: reason } = omitted
      this.#warnings.warn('dead-letter-not-copied', { ...source, offset: `${offset}`, reason })
    }
    return error
  }

  #encode(source: DeadLetterSource, letters: readonly DeadLetter[]): Buffer {
    const timestamp = BigInt(this.#options.clock.now())
    return encodeBatch(letters.map((letter) => deadLetterRecord(source, letter, timestamp)))
  }
}

function limitsOf({ source, target: { config } }: Route): CopyLimits {
  const topicBytes = Math.min(config.maxMessageBytes, config.segmentBytes) - batchHeaderBytes
  return {
    batchBytes: Math.min(topicBytes, maxBatchBytes),
    recordBytes: Math.min(topicBytes, maxCopyBytes),
    contextBytes: contextBytes(source),
  }
}

/** The first letters that fit a batch without their copies, and at least one. */
function lettersOf(ranges: readonly UnfinishedRange[], limits: CopyLimits) {
  const letters: DeadLetter[] = []
  let bytes = 0
  for (const { firstOffset, lastOffset, deliveryCount, deadLetterCause, error } of ranges) {
    const cause = deadLetterCause ?? 'deliveryCountExceeded'
    for (let offset = firstOffset; offset <= lastOffset; offset++) {
      const letter = { offset, deliveryCount, cause, error }
      const size = limits.contextBytes + errorBytes(letter)
      if (bytes > 0 && bytes + size > limits.batchBytes) return { letters, bytes }
      letters.push(letter)
      bytes += size
    }
  }
  return { letters, bytes }
}

async function copy(
  replica: LocalReplica,
  letters: readonly DeadLetter[],
  limits: CopyLimits,
  lease: CopyLease,
): Promise<Result<DeadLetter[]>> {
  const { leader } = replica
  const endOffset = (letters.at(-1) as DeadLetter).offset + 1n
  // A new leader may still be writing what it received as a follower.
  const unwritten = await new Promise<KafkaError | undefined>((resolve) =>
    replica.whenAcknowledged(endOffset, untilWritten, resolve),
  )
  if (unwritten !== undefined) return unwritten
  try {
    const copied = await new RecordCopier(replica, letters, limits).copy(lease)
    // After a change of leader, the log may have been closed or truncated during the read. The
    // letters would then wrongly report that their records no longer exist.
    return replica.leader === leader ? copied : kafkaErrors.NOT_LEADER_OR_FOLLOWER
  } catch (error) {
    return storageError(error).withMessage(`Cannot read the records of ${replica.log.name}`)
  }
}

function isRecordError({ code }: KafkaError): boolean {
  return recordErrors.some((error) => error.code === code)
}
