/**
 * The core of every consumer: decodes what the fetcher has buffered. A cursor passes a record only
 * in the synchronous step that delivers it, so a commit never covers undelivered records.
 */

import type { StoredRecord } from '@naru/records'
import type { Cluster } from '../cluster.ts'
import { is, type Rules } from '../validation.ts'
import type { Assignment, Cursor } from './assignment.ts'
import type { BatchRecord, ConsumedBatch } from './consumed.ts'
import {
  type Chunk,
  type DecodeOptions,
  decodeChunks,
  decodeMergedChunks,
  deserializeChunks,
  trailerOf,
} from './decode.ts'
import type { CompletedFetch } from './fetch-buffer.ts'
import { Fetcher, type FetcherOptions } from './fetcher.ts'
import { retainedBytes } from './read-budget.ts'
import type { Deserializers } from './read-options.ts'
import { runOf } from './wrapped-runs.ts'

/** The next records of a partition. They are returned again until the cursor passes them. */
export interface PendingRecords<K, V> extends Chunk<K, V> {
  readonly cursor: Cursor
}

export interface PollLimits {
  /** `max.poll.records`. Default: 10,000. */
  readonly maxRecords?: number | undefined
  /** Limits the size of keys and values, except for the first record. Default: 16 MiB. */
  readonly maxBytes?: number | undefined
}

export const pollRules: Rules<PollLimits> = { maxRecords: is.limit, maxBytes: is.number(0) }
export const pollDefaults = { maxRecords: 10_000, maxBytes: 16 << 20 }

type ReaderOptions<K, V> = FetcherOptions &
  Deserializers<K, V> &
  Pick<DecodeOptions, 'asRuns'> & {
    /** Called before decoding, which may move the cursor past batches without visible records. */
    readonly onDecode?: (cursor: Cursor) => void
  }

interface Decoding<K, V> {
  readonly chunks: Iterator<Chunk<K, V> | Promise<void>, undefined>
  /** A promise while a deserializer is pending. */
  current: Chunk<K, V> | Promise<void> | undefined
}

export class Reader<K, V> implements AsyncDisposable {
  readonly #assignment: Assignment
  readonly #options: ReaderOptions<K, V>
  readonly #fetcher: Fetcher
  readonly #decodings = new WeakMap<CompletedFetch, Decoding<K, V>>()
  #holdsDecodedMemory = false

  constructor(cluster: Cluster, assignment: Assignment, options: ReaderOptions<K, V>) {
    this.#assignment = assignment
    this.#options = options
    this.#fetcher = new Fetcher(cluster, assignment, options)
  }

  /** Changes when a cursor passes a fetch, even one without records, or an end offset changes. */
  get progress(): number {
    return this.#fetcher.progress
  }

  /**
   * Waits for records. Resolves with undefined once `signal` aborts, or if there are none and
   * `isDone`. The caller must check that the cursor is still readable, and advance it.
   */
  async next(
    signal: AbortSignal | undefined,
    isDone?: () => boolean,
  ): Promise<PendingRecords<K, V> | undefined> {
    const { budget } = this.#options
    while (!signal?.aborted) {
      const isCharged = budget !== undefined && (this.#holdsDecodedMemory || this.#canDecode)
      const pending = isCharged
        ? await budget.decode(
            () => this.#peek(),
            (next) => this.#sizeOf(next),
          )
        : this.#peek()
      this.#holdsDecodedMemory = pending !== undefined
      this.#fetcher.throwIfFailed()
      this.#fetcher.sendFetches()
      if (pending !== undefined) return pending
      if (isDone?.()) break
      if (!this.#canDecode) await this.#assignment.changed.wait(signal)
    }
    return undefined
  }

  /**
   * Delivers buffered records as one batch per partition, and advances the cursors. Calls `onBatch`
   * while a cursor is still before the first record of its batch.
   */
  drain(
    { maxRecords = pollDefaults.maxRecords, maxBytes = pollDefaults.maxBytes }: PollLimits,
    onBatch?: (cursor: Cursor) => void,
  ): ConsumedBatch<K, V>[] {
    const drained = new Map<Cursor, BatchRecord<K, V>[]>()
    let count = 0
    let bytes = 0
    for (let pending = this.#peek(); pending !== undefined; pending = this.#peek()) {
      const records = drained.get(pending.cursor) ?? []
      const before = count
      for (const record of pending.records) {
        const { key, value } = rawOf(record)
        bytes += (key?.length ?? 0) + (value?.length ?? 0)
        if (count >= maxRecords || (bytes > maxBytes && count > 0)) break
        records.push(record)
        count += runOf(record)?.length ?? 1
      }
      if (count === before) break
      if (!drained.has(pending.cursor)) onBatch?.(pending.cursor)
      drained.set(pending.cursor, records)
      advance(pending, records.at(-1))
      // Only `next` charges the budget for what it decodes.
      if (this.#options.budget !== undefined) break
    }
    this.#fetcher.sendFetches()
    return [...drained].map(([cursor, records]) => batchOf(cursor, records))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#fetcher.close()
  }

  get #canDecode(): boolean {
    const { first } = this.#fetcher
    return first !== undefined && !(this.#decodings.get(first)?.current instanceof Promise)
  }

  #sizeOf(pending: PendingRecords<K, V> | undefined): number {
    const { first } = this.#fetcher
    return pending && first ? retainedBytes(pending.records.map(rawOf), first.bytes) : 0
  }

  #peek(): PendingRecords<K, V> | undefined {
    for (let fetch = this.#fetcher.first; fetch !== undefined; fetch = this.#fetcher.first) {
      const { cursor } = fetch
      const decoding = this.#decodingOf(fetch)
      const { current } = decoding
      if (current instanceof Promise) return undefined
      const last = current?.records.at(-1)
      if (current !== undefined && last !== undefined && last.offset >= cursor.offset) {
        const start = current.records.findIndex(({ offset }) => offset >= cursor.offset)
        const records = start === 0 ? current.records : current.records.slice(start)
        const pending = { cursor, records, leaderEpoch: current.leaderEpoch }
        decoding.current = pending
        return pending
      }
      this.#decodeNext(fetch, decoding)
    }
    return undefined
  }

  #decodeNext(fetch: CompletedFetch, decoding: Decoding<K, V>): void {
    this.#options.onDecode?.(fetch.cursor)
    try {
      const { value } = decoding.chunks.next()
      decoding.current = value
      if (value === undefined) this.#fetcher.release(fetch)
      if (!(value instanceof Promise)) return
      void value.then(() => {
        decoding.current = undefined
        this.#assignment.changed.notify()
      })
    } catch (error) {
      this.#fetcher.fail(fetch.cursor, error)
    }
  }

  #decodingOf(fetch: CompletedFetch): Decoding<K, V> {
    let decoding = this.#decodings.get(fetch)
    if (decoding === undefined) {
      const { cursor, bytes, aborted } = fetch
      const { budget, asRuns } = this.#options
      cursor.trailer = trailerOf(bytes, aborted, cursor.trailer) ?? cursor.trailer
      const decode = budget === undefined ? decodeChunks : decodeMergedChunks
      const stored = decode(cursor, bytes, aborted, {
        maxBatchBytes: budget?.maxBatchBytes,
        asRuns,
      })
      decoding = { chunks: deserializeChunks(cursor, stored, this.#options), current: undefined }
      this.#decodings.set(fetch, decoding)
    }
    return decoding
  }
}

/** Moves the cursor past one of the pending records. Default: past all of them. */
export function advance<K, V>(
  { cursor, records, leaderEpoch }: PendingRecords<K, V>,
  last = records.at(-1),
): void {
  cursor.offset = (last as BatchRecord<K, V>).offset + 1n
  cursor.leaderEpoch = leaderEpoch
}

/** The records that the cursor has just passed. */
export function batchOf<K, V>(
  cursor: Cursor,
  records: readonly BatchRecord<K, V>[],
): ConsumedBatch<K, V> {
  const { topic, partition, offset: nextOffset, leaderEpoch } = cursor
  return { topic, partition, records, nextOffset, leaderEpoch }
}

export function rawOf<K, V>(record: BatchRecord<K, V>): StoredRecord {
  return record.raw ?? (record as StoredRecord)
}
