/**
 * Tracks the producers of one partition, so that a retried batch is not stored twice (KIP-98).
 *
 * An idempotent producer has an id and numbers its records with consecutive sequences. Its epoch
 * rises when a new instance takes over the id, after which the old instance is rejected. For each
 * producer, this class keeps the epoch, the last five batches, and the first offset of its open
 * transaction, which a transaction marker ends. A gRPC idempotency key is tracked like a producer
 * with a single batch. All of this is derived from the log, so a follower that becomes the leader
 * recognizes the same retries.
 *
 * Invariant: a producer with an open transaction is never forgotten, however long it is idle. Its
 * entry is what keeps `read_committed` consumers from reading the undecided records.
 * `UnstableTransactions` asserts this whenever it looks up such a producer.
 *
 * Example: producer 7 writes the sequences 0-4, which get the offsets 100-104, but the response is
 * lost. Its retry of 0-4 is a duplicate, and is acknowledged with offset 100 without an append. A
 * batch that starts at sequence 5 is appended. One that starts at 8 instead is rejected, because
 * 5-7 are missing.
 *
 * Methods that visit all producers are generators, which yield regularly so that the caller can
 * keep the event loop responsive.
 */
import { type KafkaError, kafkaErrors, type Result } from '@naru/model'
import {
  type BatchHeader,
  type ControlRecord,
  isKeyed,
  isTransactional,
  noProducerId,
  type ProducerIdAndEpoch,
  producerResetMarker,
  type TransactionMarker,
  type TransactionRange,
} from '@naru/records'
import { InheritedBatches } from './inherited-batches.ts'
import { KeyedBatches } from './keyed-batches.ts'
import type { PackedEntry } from './packed-entry.ts'
import { type AppendedBatch, type ProducerEntry, retainedBatches } from './producer-entry.ts'
import { ProducerTable } from './producer-table.ts'
import { UnstableTransactions } from './unstable-transactions.ts'

export type SequenceCheck =
  /** `isFirst`: the producer is unknown, so its sequence could not be checked. */
  { kind: 'append'; isFirst: boolean } | { kind: 'duplicate'; original: AppendedBatch }

const maxEpoch = 0x7fff
/** Entries that a generator reads between yields. */
export const entriesPerStep = 1024
const append: SequenceCheck = { kind: 'append', isFirst: false }
const appendFirst: SequenceCheck = { kind: 'append', isFirst: true }

export class ProducerState {
  /** Called with the change whenever {@link entryCount} changes. */
  onResize: ((delta: number) => void) | undefined
  #producers = new ProducerTable()
  #keyed: KeyedBatches | undefined
  #inherited = new InheritedBatches()
  #unstable = new UnstableTransactions(this.#producers)
  #reportedCount = 0

  /** Number of idempotent producers, excluding idempotency keys. */
  get size(): number {
    return this.#producers.size
  }

  /** Number of producers and idempotency keys. */
  get entryCount(): number {
    return this.#producers.size + (this.#keyed?.size ?? 0)
  }

  /** The current producers by id, then the idempotency keys. Later changes do not affect them. */
  entries(): IteratorObject<ProducerEntry> {
    const tables = [this.#producers, ...(this.#keyed?.tables ?? [])]
    return concat(tables.map((table) => table.snapshot()))
  }

  /** The `count` producers with the highest ids, and all others that have an open transaction. */
  *latest(count: number): Generator<void, ProducerEntry[]> {
    const latest: ProducerEntry[] = []
    let remaining = this.size
    for (const entry of this.#producers.snapshot()) {
      if (remaining <= count || entry.transactionFirstOffset !== undefined) latest.push(entry)
      if (--remaining % entriesPerStep === 0) yield
    }
    return latest
  }

  get unstable(): Pick<
    UnstableTransactions,
    'advance' | 'unreplicated' | 'openEntries' | 'firstOpenOffset'
  > {
    return this.#unstable
  }

  has(producerId: bigint): boolean {
    return this.#producers.get(producerId) !== undefined
  }

  /** The epoch of the batch that is stored under an idempotency key, if any. */
  epochOfKey(producerId: bigint): number | undefined {
    return this.#keyed?.tableOf(producerId).get(producerId)?.epoch
  }

  /** The retained batches of one epoch of a producer, oldest first. */
  batchesOf({ producerId, producerEpoch }: ProducerIdAndEpoch): readonly AppendedBatch[] {
    const entry = this.#producers.get(producerId)
    return entry?.epoch === producerEpoch ? entry.batches : []
  }

  hasOpenTransaction({ producerId, producerEpoch }: ProducerIdAndEpoch): boolean {
    const entry = this.#producers.get(producerId)
    return entry?.transactionFirstOffset !== undefined && entry.epoch === producerEpoch
  }

  checkEpoch({ producerId, producerEpoch }: ProducerIdAndEpoch): KafkaError | undefined {
    const epoch = this.#producers.get(producerId)?.epoch ?? 0
    return producerEpoch < epoch ? staleEpoch({ producerId, producerEpoch }, epoch) : undefined
  }

  /** Rejects the marker of an earlier transaction or of a deposed coordinator. */
  checkMarker(marker: TransactionMarker): KafkaError | undefined {
    const entry = this.#producers.get(marker.producerId)
    if (entry === undefined) return undefined
    // In version 2 of the transaction protocol, a marker raises the producer's epoch. A marker with
    // the current epoch is thus a retry from the previous transaction. It must not end a
    // transaction that is open now, but is harmless if there is none (KAFKA-19999).
    const mustBump = marker.transactionVersion >= 2 && entry.transactionFirstOffset !== undefined
    const minEpoch = mustBump ? Math.min(entry.epoch + 1, maxEpoch) : entry.epoch
    if (marker.producerEpoch < minEpoch) return staleEpoch(marker, minEpoch)
    if (marker.coordinatorEpoch >= entry.coordinatorEpoch) return undefined
    return kafkaErrors.TRANSACTION_COORDINATOR_FENCED.withMessage(
      `Coordinator epoch of producer ${entry.producerId} must be >= ${entry.coordinatorEpoch}, got ${marker.coordinatorEpoch}`,
    )
  }

  /** Validates a batch's producer epoch, then its sequence (KIP-360). */
  check(header: BatchHeader): Result<SequenceCheck> {
    if (header.producerId === noProducerId) return append
    const entry = this.#tableOf(header.producerId).get(header.producerId)
    // An unknown producer may begin with any sequence, as its older batches may have expired.
    if (entry === undefined) return appendFirst
    if (isKeyed(header.producerId)) return checkKeyed(header, entry)
    if (header.producerEpoch < entry.epoch) return staleEpoch(header, entry.epoch)
    if (entry.transactionFirstOffset !== undefined && !isTransactional(header.attributes)) {
      return kafkaErrors.INVALID_TXN_STATE.withMessage(
        `Producer ${entry.producerId} has an open transaction, but the batch is not transactional`,
      )
    }
    if (header.producerEpoch > entry.epoch) return checkFirst(header)
    const { lastSequence } = entry
    if (lastSequence === undefined) return checkFirst(header)
    const { baseSequence } = header
    const duplicate = entry.findBatch(baseSequence, lastSequenceOf(header))
    if (duplicate !== undefined) return { kind: 'duplicate', original: duplicate }
    const expected = nextSequence(lastSequence)
    if (baseSequence === expected) return append
    const original = this.#inherited.find(entry, baseSequence, lastSequenceOf(header))
    if (original !== undefined) return { kind: 'duplicate', original }
    const message = `Out of order sequence for producer ${entry.producerId}: expected ${expected}, got ${baseSequence}`
    return kafkaErrors.OUT_OF_ORDER_SEQUENCE_NUMBER.withMessage(message)
  }

  /** Records a batch after it is appended or replayed. */
  append(header: BatchHeader): void {
    if (header.producerId === noProducerId) return
    const entry = this.#update(header, 1)
    if (isTransactional(header.attributes) && !isKeyed(header.producerId))
      this.#unstable.open(entry, header.baseOffset)
    entry.setBatch(entry.batchCount - 1, {
      baseSequence: header.baseSequence,
      lastSequence: lastSequenceOf(header),
      lastOffset: header.lastOffset,
      timestamp: header.maxTimestamp,
    })
  }

  /** Records a marker, and returns the transaction that it completes, if any. */
  appendMarker(header: BatchHeader, marker: ControlRecord): TransactionRange | undefined {
    if (header.producerId === producerResetMarker.producerId) {
      this.#retainOpenTransactions()
      return undefined
    }
    const entry = this.#update(header, 0)
    entry.coordinatorEpoch = marker.coordinatorEpoch
    return this.#unstable.complete(entry, header.baseOffset)
  }

  /** Replaces the state with that of a snapshot, all at once in the last step. */
  *restore(
    entries: Iterable<ProducerEntry>,
    unreplicated: readonly TransactionRange[] = [],
  ): Generator<void, void> {
    const restored = new ProducerState()
    const open: ProducerEntry[] = []
    let count = 0
    for (const entry of entries) {
      // A snapshot does not record the age of idempotency keys, so their retention starts again.
      restored.#tableOf(entry.producerId).set(entry)
      if (entry.transactionFirstOffset !== undefined && !isKeyed(entry.producerId)) open.push(entry)
      if (++count % entriesPerStep === 0) yield
    }
    this.#replace(restored.#producers, restored.#keyed, { open, unreplicated })
  }

  clear(): void {
    this.#replace(new ProducerTable(), undefined, { open: [], unreplicated: [] })
  }

  /**
   * Removes producers that have been idle for `expirationMs` (`producer.id.expiration.ms`).
   * Appends may continue between the steps.
   */
  *expire(nowMs: bigint, expirationMs: bigint): Generator<void, void> {
    this.#keyed?.expire(nowMs)
    this.#inherited.expire(nowMs)
    const oldestRetained = nowMs - expirationMs
    const isExpired = (entry: ProducerEntry) =>
      entry.lastTimestamp < oldestRetained && entry.transactionFirstOffset === undefined
    const steps = this.#producers.deleteWhere(isExpired)
    for (;;) {
      const { done } = steps.next()
      this.#recount()
      if (done) return
      yield
    }
  }

  #retainOpenTransactions(): void {
    const { openEntries: open, unreplicated } = this.#unstable
    const producers = new ProducerTable()
    for (const entry of open) producers.set(entry)
    this.#replace(producers, undefined, { open, unreplicated })
  }

  #replace(
    producers: ProducerTable,
    keyed: KeyedBatches | undefined,
    transactions: { open: readonly ProducerEntry[]; unreplicated: readonly TransactionRange[] },
  ): void {
    this.#producers = producers
    this.#keyed = keyed
    this.#inherited = new InheritedBatches()
    this.#unstable = new UnstableTransactions(
      producers,
      transactions.open,
      transactions.unreplicated,
    )
    this.#recount()
  }

  /** Returns the entry of the batch's producer, with room for `addedBatches` at its end. */
  #update(header: BatchHeader, addedBatches: 0 | 1): PackedEntry {
    const { producerId, producerEpoch } = header
    const table = this.#tableOf(producerId)
    const previous = table.get(producerId)
    this.#inherited.beforeAppend(header, previous)
    if (previous === undefined) return this.#add(header, addedBatches)
    const isNewEpoch = producerEpoch > previous.epoch
    const batchCount = (isNewEpoch ? 0 : previous.batchCount) + addedBatches
    const entry = table.put(producerId, Math.min(batchCount, retainedBatches))
    if (batchCount > retainedBatches) entry.shiftBatches()
    if (isNewEpoch) entry.epoch = producerEpoch
    entry.lastTimestamp = header.maxTimestamp
    return entry
  }

  #add({ producerId, producerEpoch, maxTimestamp }: BatchHeader, batchCount: number): PackedEntry {
    if (isKeyed(producerId)) this.#keyed?.makeRoom()
    const entry = this.#tableOf(producerId).put(producerId, batchCount)
    entry.epoch = producerEpoch
    entry.lastTimestamp = maxTimestamp
    entry.coordinatorEpoch = -1
    entry.transactionFirstOffset = undefined
    this.#recount()
    return entry
  }

  #tableOf(producerId: bigint): ProducerTable {
    if (!isKeyed(producerId)) return this.#producers
    this.#keyed ??= new KeyedBatches()
    return this.#keyed.tableOf(producerId)
  }

  #recount(): void {
    const delta = this.entryCount - this.#reportedCount
    this.#reportedCount += delta
    if (delta !== 0) this.onResize?.(delta)
  }
}

function* concat<T>(iterables: readonly Iterable<T>[]): Generator<T, undefined> {
  for (const iterable of iterables) yield* iterable
}

function staleEpoch(
  { producerId, producerEpoch }: ProducerIdAndEpoch,
  minEpoch: number,
): KafkaError {
  return kafkaErrors.INVALID_PRODUCER_EPOCH.withMessage(
    `Producer ${producerId} has epoch ${producerEpoch}, expected >= ${minEpoch}`,
  )
}

/**
 * Checks a batch whose idempotency key is already known. A key has one batch per partition, so only
 * an exact retry is valid. The epoch field is ignored here, because a keyed batch uses it for the
 * topic's partition count.
 */
function checkKeyed(header: BatchHeader, entry: Readonly<PackedEntry>): Result<SequenceCheck> {
  const original = entry.findBatch(header.baseSequence, lastSequenceOf(header))
  if (original !== undefined) return { kind: 'duplicate', original }
  const message = `Producer ${entry.producerId} is an idempotency key that already has another batch`
  return kafkaErrors.OUT_OF_ORDER_SEQUENCE_NUMBER.withMessage(message)
}

/** A new epoch begins with sequence 0. */
function checkFirst(header: BatchHeader): Result<SequenceCheck> {
  if (header.baseSequence === 0) return append
  const { producerEpoch, baseSequence, producerId } = header
  const message = `Epoch ${producerEpoch} of producer ${producerId} must start at sequence 0, got ${baseSequence}`
  return kafkaErrors.OUT_OF_ORDER_SEQUENCE_NUMBER.withMessage(message)
}

/** Sequences wrap from 2147483647 to 0. */
function lastSequenceOf(header: BatchHeader): number {
  const last = header.baseSequence + header.lastOffsetDelta
  return last > 0x7fffffff ? last - 0x80000000 : last
}

function nextSequence(sequence: number): number {
  return sequence === 0x7fffffff ? 0 : sequence + 1
}
