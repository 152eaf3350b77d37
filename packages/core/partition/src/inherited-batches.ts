/**
 * Remembers the last batches that each producer wrote before a change of the partition's leader.
 *
 * Five batches per producer are normally enough to recognize a retry, because a client has at most
 * five requests in flight. Java's producer applies that limit to each connection, however, so
 * during a leader change it can get further ahead (KAFKA-9199).
 *
 * For example, the old leader appends batch 10 and replicates it, but is slow to respond. The
 * producer learns of the new leader, and writes the batches 11 to 15 there. The request for batch
 * 10 then fails, and its retry is no longer among the last five. If the new leader rejected it as
 * out of order, the producer would repeat it until its delivery timeout, send nothing else to the
 * partition meanwhile, and then report a stored batch as failed.
 *
 * These batches are kept only in memory, and only for a while after the change.
 */
import type { BatchHeader } from '@naru/records'
import type { PackedEntry } from './packed-entry.ts'
import type { AppendedBatch } from './producer-entry.ts'
import { ProducerTable } from './producer-table.ts'

/** Exceeds the default `delivery.timeout.ms` of two minutes, after which retries end. */
export const inheritedRetentionMs = 300_000n
/** Sequences wrap around at 2^31, so they do not identify a batch that is much further back. */
const maxDistance = 2n ** 30n

export class InheritedBatches {
  /** Each producer as it was before its first batch of a leader epoch. */
  #producers: ProducerTable | undefined
  #leaderEpoch: number | undefined
  /** The first offset that was seen in `#leaderEpoch`. Undefined once the retention is over. */
  #epochStartOffset: bigint | undefined
  #expiresMs: bigint | undefined

  /** Call before a batch changes `entry`, which is undefined for a new producer. */
  beforeAppend(header: BatchHeader, entry: Readonly<PackedEntry> | undefined): void {
    if (header.leaderEpoch !== this.#leaderEpoch) {
      this.#leaderEpoch = header.leaderEpoch
      this.#epochStartOffset = header.baseOffset
      this.#expiresMs = undefined
      this.#producers = undefined
    }
    if (this.#epochStartOffset === undefined || entry?.epoch !== header.producerEpoch) return
    const { lastOffset } = entry
    if (lastOffset === undefined || lastOffset >= this.#epochStartOffset) return
    this.#producers ??= new ProducerTable()
    this.#producers.set(entry)
  }

  /** The batch with these sequences, of the producer whose current state is `entry`. */
  find(
    entry: Readonly<PackedEntry>,
    baseSequence: number,
    lastSequence: number,
  ): AppendedBatch | undefined {
    const inherited = this.#producers?.get(entry.producerId)
    if (inherited?.epoch !== entry.epoch) return undefined
    const batch = inherited.findBatch(baseSequence, lastSequence)
    return batch && (entry.lastOffset ?? 0n) - batch.lastOffset < maxDistance ? batch : undefined
  }

  /** Call periodically. The retention starts with the first call after a leader change. */
  expire(nowMs: bigint): void {
    this.#expiresMs ??= nowMs + inheritedRetentionMs
    if (nowMs < this.#expiresMs) return
    this.#producers = undefined
    this.#epochStartOffset = undefined
  }
}
