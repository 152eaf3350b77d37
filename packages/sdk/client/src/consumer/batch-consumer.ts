import type { CompressionType, StoredRecord } from '@naru/records'
import type { Cluster } from '../cluster.ts'
import { closedError } from '../errors.ts'
import type { TopicPartition } from '../partition-views.ts'
import { checkOptions } from '../validation.ts'
import { Assignment, type PartitionPosition, partitionOf, positionOf } from './assignment.ts'
import { decodeChunks } from './decode.ts'
import type { CompletedFetch } from './fetch-buffer.ts'
import { positionAfter } from './fetch-state.ts'
import { Fetcher } from './fetcher.ts'
import { stopAtGap } from './gap.ts'
import { type FetchOptions, fetchRules } from './read-options.ts'

/** All or some of the records of one batch, with its codec. */
export interface DecodedRecords {
  readonly records: readonly StoredRecord[]
  readonly compression: CompressionType
}

/** Record batches of one partition, as the broker stores them. The last one may be partial. */
export interface FetchedBatches extends TopicPartition {
  readonly bytes: Buffer
  /** The offset after the last complete batch. */
  readonly nextOffset: bigint
  /** The leader epoch of the last complete batch. */
  readonly leaderEpoch: number
  /** Decodes the records that the isolation level exposes, in chunks. */
  records(): Iterable<DecodedRecords>
}

export interface BatchPoll {
  /** In offset order for each partition. */
  readonly fetched: readonly FetchedBatches[]
  /** The partitions that could not be read. They are no longer assigned. */
  readonly failures: readonly (TopicPartition & { readonly error: unknown })[]
}

/** Consumes batches without decoding them, for replication. Never resets an offset. */
export class BatchConsumer implements AsyncDisposable {
  readonly #assignment: Assignment
  readonly #fetcher: Fetcher
  readonly #registration: Disposable
  #isClosed = false

  constructor(cluster: Cluster, options: FetchOptions) {
    checkOptions('batchConsumer', options, fetchRules)
    this.#assignment = new Assignment(cluster, { onGap: stopAtGap })
    this.#fetcher = new Fetcher(cluster, this.#assignment, options)
    this.#registration = cluster.resources.add({ close: () => this[Symbol.asyncDispose]() })
  }

  /** Adds a partition at an offset, or moves it there. An invalid offset is reported by `poll`. */
  assign(position: PartitionPosition): void {
    this.#assignment.set(position, position.offset, position.leaderEpoch)
  }

  /** Removes a partition, if it is assigned, and discards its buffered batches. */
  unassign(partition: TopicPartition): void {
    this.#assignment.delete([partition])
  }

  /**
   * The distance to the end offset of the last fetch. Undefined before the first fetch.
   *
   * @throws NaruError with NARU_INVALID if the partition is not assigned.
   */
  lag(partition: TopicPartition): bigint | undefined {
    return this.#assignment.lag(partition)
  }

  /**
   * Waits for batches or failures, and advances the positions. A partition that cannot be read is
   * unassigned and listed in `failures`; the call does not reject for it. Once `signal` aborts,
   * resolves with what is already buffered, which may be nothing. Rejects with NARU_CLOSED once
   * the consumer or its client is closed.
   */
  async poll(signal: AbortSignal): Promise<BatchPoll> {
    for (;;) {
      if (this.#isClosed) throw closedError('consumer')
      const failures = this.#fetcher.takeFailures().map(([cursor, error]) => {
        this.unassign(cursor)
        return { ...partitionOf(cursor), error }
      })
      const fetched: FetchedBatches[] = []
      for (let fetch = this.#fetcher.first; fetch !== undefined; fetch = this.#fetcher.first) {
        fetched.push(deliver(fetch))
        this.#fetcher.release(fetch)
      }
      this.#fetcher.sendFetches()
      if (fetched.length + failures.length > 0 || signal.aborted) return { fetched, failures }
      await this.#assignment.changed.wait(signal)
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true
    this.#registration[Symbol.dispose]()
    this.#assignment.changed.notify()
    return this.#fetcher.close()
  }
}

function deliver({ cursor, bytes, aborted }: CompletedFetch): FetchedBatches {
  const start = positionOf(cursor)
  Object.assign(cursor, positionAfter(bytes))
  return {
    ...partitionOf(cursor),
    bytes,
    nextOffset: cursor.offset,
    leaderEpoch: cursor.leaderEpoch,
    records: () => decodeChunks({ ...start }, bytes, aborted),
  }
}
