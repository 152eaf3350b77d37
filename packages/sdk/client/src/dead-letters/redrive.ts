/**
 * Sends a queue's failed jobs from its dead-letter topic back to their source partitions. Each
 * transaction also stores the progress (dead-letter-log.ts), so that no job is committed twice.
 */
import { kafkaErrors } from '@naru/model'
import { NaruError } from '../errors.ts'
import type { Producer, ProducerRecord } from '../producer/index.ts'
import type { ClientPort } from './client-port.ts'
import { contentBytes, type DeadLetter, deadLetterOf, jobNameOf } from './dead-letter.ts'
import type { DeadLetterLog, LetterRange } from './dead-letter-log.ts'
import type { RedriveOptions, RedriveResult } from './options.ts'
import { hasSameContent, SourceRecords } from './source-records.ts'
import { isInterruption } from './waiting.ts'

/** The limits of a transaction. They bound what an interruption can repeat, and its duration. */
const maxRecords = 500
const maxBytes = 4 << 20

interface Pending {
  readonly records: ProducerRecord[]
  /** Including those that are skipped or marked, and those of other groups. */
  letters: number
  bytes: number
  copies: number
  skipped: number
}

export class Redrive {
  readonly #log: DeadLetterLog
  readonly #options: RedriveOptions
  readonly #sources: SourceRecords
  readonly #producer: Producer
  #committed: RedriveResult = { sent: new Map(), copies: 0, skipped: 0, isComplete: false }
  #pending = emptyPending()
  #remainingLetters: number

  /** `topics` are those that the group reads. */
  constructor(
    client: ClientPort,
    log: DeadLetterLog,
    topics: ReadonlySet<string>,
    options: RedriveOptions,
  ) {
    this.#log = log
    this.#options = options
    this.#remainingLetters = options.limit ?? Number.POSITIVE_INFINITY
    this.#sources = new SourceRecords(client, topics, options)
    this.#producer = client.producer({
      transactionalId: `naru-redrive-${log.groupId}`,
      allowAutoTopicCreation: false,
      // A record may fit its topic only when compressed. Every client can read gzip.
      compression: 'gzip',
    })
  }

  /** Resolves early if `signal` aborts, but completes a transaction that has begun. */
  async run(): Promise<RedriveResult> {
    await using _producer = this.#producer
    try {
      const isComplete = await this.#redrive()
      return { ...this.#committed, isComplete }
    } catch (error) {
      if (!isInterruption(error, this.#options.signal)) throw error
      return this.#committed
    }
  }

  /** Stops at the end offsets of its start, so that records which fail again are not chased. */
  async #redrive(): Promise<boolean> {
    if (!this.#options.dryRun) {
      await this.#log.createCheckpointTopic()
      // This fences a concurrent redrive and ends its transaction, so the checkpoints are final.
      await this.#producer.initTransactions()
    }
    const ranges = await this.#log.ranges()
    if (this.#options.job !== undefined) return this.#redriveJob(this.#options.job, ranges)
    for (const range of ranges) if (!(await this.#redrivePartition(range))) return false
    return true
  }

  /** Resolves with false if it has reached the limit before the end. */
  async #redrivePartition(range: LetterRange): Promise<boolean> {
    const { partition, next, end, marked } = range
    for await (const record of this.#log.read(partition, next, end)) {
      const { offset } = record
      this.#options.signal?.throwIfAborted()
      if (this.#remainingLetters-- === 0) {
        await this.#commitUpTo(range, offset)
        return false
      }
      const letter = marked.has(offset) ? undefined : deadLetterOf(record, this.#log.groupId)
      const error = letter && (await this.#add(letter, partition, offset))
      if (error !== undefined) {
        await this.#commitUpTo(range, offset)
        throw error
      }
      const pending = this.#pending
      pending.letters++
      if (pending.records.length >= maxRecords || pending.bytes >= maxBytes)
        await this.#commitUpTo(range, offset + 1n)
    }
    await this.#commitUpTo(range, end)
    return true
  }

  /**
   * Redrives one job. A failover may have written its letter twice, so all its letters are marked,
   * or a later redrive would send the duplicate. A letter with the same job name but other content
   * is a different job, from a recreated topic, and is sent too.
   */
  async #redriveJob(job: string, ranges: readonly LetterRange[]): Promise<boolean> {
    const { topic, groupId } = this.#log
    let previous: DeadLetter | undefined
    for (const { partition, next, end, marked } of ranges) {
      for await (const record of this.#log.read(partition, next, end)) {
        const { offset } = record
        this.#options.signal?.throwIfAborted()
        if (this.#remainingLetters-- === 0) return false
        const letter = marked.has(offset) ? undefined : deadLetterOf(record, groupId)
        if (!letter || jobNameOf(letter, { topic, partition, offset }) !== job) continue
        const isDuplicate = previous !== undefined && hasSameContent(previous, letter)
        const error = isDuplicate ? undefined : await this.#add(letter, partition, offset)
        if (error !== undefined) throw error
        await this.#commit([this.#log.mark(partition, offset)])
        previous = letter
      }
    }
    if (previous !== undefined) return true
    const message = `job must be the topic:partition@offset of a failed job of ${groupId} that has not been redriven, got "${job}"`
    throw new NaruError('NARU_INVALID', message)
  }

  /** Adds the letter's record to the next transaction. Resolves with an error if it has none. */
  async #add(letter: DeadLetter, partition: number, offset: bigint) {
    const recovery = await this.#sources.recover(letter)
    const pending = this.#pending
    if (recovery.from !== 'nowhere') {
      pending.records.push(recovery.record)
      pending.bytes += contentBytes(recovery.record)
      if (recovery.from === 'copy') pending.copies++
    } else if (this.#options.skipMissing) pending.skipped++
    else {
      const position = `offset ${offset} of ${this.#log.topic}:${partition}`
      const message = `The dead letter at ${position} cannot be sent: ${recovery.reason}`
      return new NaruError('NARU_INVALID', message, { kafka: kafkaErrors.OFFSET_OUT_OF_RANGE })
    }
    return undefined
  }

  async #commitUpTo({ partition, marked }: LetterRange, nextOffset: bigint): Promise<void> {
    if (this.#pending.letters === 0) return
    const progress = [this.#log.checkpoint(partition, nextOffset)]
    for (const offset of marked) {
      if (offset >= nextOffset) continue
      progress.push({ ...this.#log.mark(partition, offset), value: null })
      marked.delete(offset)
    }
    await this.#commit(progress)
  }

  async #commit(progress: readonly ProducerRecord[]): Promise<void> {
    const { records, copies, skipped } = this.#pending
    this.#pending = emptyPending()
    if (!this.#options.dryRun) {
      await this.#producer.transaction(async (transaction) => {
        // The progress goes first, because that write is more likely to be denied. Kafka's share
        // groups read aborted records by default, so jobs sent before the denial would still run.
        await transaction.sendAll(progress)
        await transaction.sendAll(records)
      })
    }
    const before = this.#committed
    const sent = new Map(before.sent)
    for (const { topic } of records) sent.set(topic, (sent.get(topic) ?? 0) + 1)
    const counts = { copies: before.copies + copies, skipped: before.skipped + skipped }
    this.#committed = { ...before, ...counts, sent }
    this.#options.onProgress?.(this.#committed)
  }
}

function emptyPending(): Pending {
  return { records: [], letters: 0, bytes: 0, copies: 0, skipped: 0 }
}
