/**
 * Flow control for the partitions of a `Consume` stream.
 *
 * A client reads frames in order, so whatever it has not processed yet delays the frames behind it:
 * a revocation, or the records of another partition. The window therefore holds about one second of
 * work, measured from the client's acknowledgements. That is ten records for a client that needs
 * 100 ms for each, and thousands for one that needs microseconds.
 *
 * The partitions also share a number of bytes. Each can always use an equal part of them, and more
 * while the stream as a whole has room. Records are fetched in runs of one partition, which would
 * otherwise pass through a small part of the window, one round trip after another.
 *
 * Behind the window is a bounded queue. Without it, the broker would have to fetch and decode a
 * whole batch again for every few records that a slow client takes.
 */
import { firstIndexWhere } from '@naru/base'
import type { Reservation } from '@naru/client/internal'
import {
  type EncodedRecords,
  type EncodeLimits,
  messageBytes,
  type RecordFields,
  recordOverheadBytes,
} from './encoded-records.ts'

/** The limits of a stream. */
export interface WindowLimits {
  /** A fixed window per partition. Undefined for an adaptive one. */
  readonly creditRecords: number | undefined
  readonly maxAdaptiveRecords: number
  readonly windowBytes: number
  readonly queueBytes: number
  partitionCount(): number
}

const targetMs = 1_000
/** The records that a stream gets before anything is known about its speed. */
const initialRecords = 16
/** Keeps a few records that happen to be quick from opening the window wide. */
const maxGrowth = 4
/** Messages can be larger than those of `Tail`, because the window adapts them to a slow client. */
const messagesPerWindow = 8
/** The bookkeeping that is counted for each batch. */
const batchOverheadBytes = 1_024

interface QueuedBatch {
  readonly records: EncodedRecords
  readonly reservation: Reservation
  readonly origin: string
  /** The number of its records that were sent. */
  sent: number
}

interface SentBatch extends Pick<EncodedRecords, 'firstOffset' | 'offsetDeltas'> {
  /** The offset after its last record. */
  readonly nextOffset: bigint
  readonly cost: number
  readonly acknowledge: (offset: bigint) => void
  readonly sentMs: number
  /** The window's count of processed records at `sentMs`. */
  readonly processedBefore: number
  /** The number of its records that are processed. */
  processed: number
}

/** What the windows of a stream know of each other. */
interface StreamLoad {
  /** The unprocessed records of all partitions, and their size. */
  records: number
  bytes: number
  /** The last window that any partition has measured. */
  measuredSize: number
}

/** The current window of each partition. */
export class StreamWindow {
  readonly #limits: WindowLimits
  readonly #load: StreamLoad = { records: 0, bytes: 0, measuredSize: 0 }
  readonly #windows = new Map<string, SendWindow>()

  constructor(limits: WindowLimits) {
    this.#limits = limits
  }

  /** Replaces the partition's window with an empty one. */
  open(partition: string): SendWindow {
    this.close(partition)
    const window = new SendWindow(this.#limits, this.#load)
    this.#windows.set(partition, window)
    return window
  }

  /** Returns the room of records that the client will not acknowledge. */
  close(partition: string): void {
    this.#windows.get(partition)?.detach()
    this.#windows.delete(partition)
  }
}

export class SendWindow {
  readonly #limits: WindowLimits
  #load: StreamLoad
  readonly #queue: QueuedBatch[] = []
  readonly #unprocessed: SentBatch[] = []
  #queuedBytes = 0
  #unprocessedBytes = 0
  #sentRecords = 0
  #processedRecords = 0
  /** In records. Undefined for an adaptive window until it sends. */
  #currentSize: number | undefined

  constructor(limits: WindowLimits, load: StreamLoad) {
    this.#limits = limits
    this.#load = load
    this.#currentSize = limits.creditRecords
  }

  /** Stops counting toward the stream. */
  detach(): void {
    const records = this.#sentRecords - this.#processedRecords
    this.#load.records -= records
    this.#load.bytes -= this.#unprocessedBytes
    this.#load = { records, bytes: this.#unprocessedBytes, measuredSize: 0 }
  }

  /** Whether the client could take records now, but none are queued. */
  get isStarved(): boolean {
    return this.#queue.length === 0 && !this.#isFull
  }

  /** Whether the client has processed every record that was added. */
  get isDrained(): boolean {
    return this.#queue.length === 0 && this.#unprocessed.length === 0
  }

  get hasProcessedAny(): boolean {
    return this.#processedRecords > 0
  }

  /** Sending after every acknowledgement would shrink the batches to one record (RFC 813). */
  get isHalfEmpty(): boolean {
    return 2 * this.#freeRecords >= this.#size && this.#freeBytes >= this.#unprocessedBytes
  }

  /** What `add` accepts. A record that is too large for the queue waits until it can be sent. */
  get room(): EncodeLimits {
    const { isStarved } = this
    const maxMessageBytes = Math.max(messageBytes, this.#limits.windowBytes / messagesPerWindow)
    const queueRoom = this.#shareOf(this.#limits.queueBytes) - this.#queuedBytes
    return {
      maxRecords: isStarved ? this.#freeRecords : queueRoom / recordOverheadBytes,
      maxBytes: Math.min(maxMessageBytes, isStarved ? this.#freeBytes : queueRoom),
      allowsOversized: isStarved,
    }
  }

  add(records: EncodedRecords, reservation: Reservation, origin: string): void {
    this.#queue.push({ records, reservation, origin, sent: 0 })
    this.#queuedBytes += costOf(records.slice(), records.offsetDeltas.length)
  }

  /** If the window has room, returns the next records, which the caller must send. */
  next(nowMs: number): (RecordFields & { origin: string; isWindowFull: boolean }) | undefined {
    const [head] = this.#queue
    if (head === undefined || this.#isFull) return undefined
    this.#currentSize = this.#size
    const { records, reservation, sent: from } = head
    const { firstOffset } = records
    const offsetDeltas = records.offsetDeltas.subarray(from, from + this.#freeRecords)
    const nextOffset = firstOffset + BigInt(offsetDeltas.at(-1) as number) + 1n
    head.sent += offsetDeltas.length
    const fields = records.slice(from, head.sent)
    if (head.sent === records.offsetDeltas.length) {
      this.#queue.shift()
      this.#queuedBytes -= costOf(records.slice(), head.sent)
    }
    const cost = costOf(fields, offsetDeltas.length)
    this.#unprocessed.push({
      firstOffset,
      offsetDeltas,
      nextOffset,
      cost,
      acknowledge: reservation.deliver(nextOffset),
      sentMs: nowMs,
      processedBefore: this.#processedRecords,
      processed: 0,
    })
    this.#sentRecords += offsetDeltas.length
    this.#unprocessedBytes += cost
    this.#load.records += offsetDeltas.length
    this.#load.bytes += cost
    // A full stream stops every partition that has borrowed, whose last batch did not say so.
    const isWindowFull = this.#isFull || this.#load.bytes >= this.#limits.windowBytes
    return { ...fields, origin: head.origin, isWindowFull }
  }

  /**
   * Marks the records before `offset` as processed. An offset beyond those that were sent is from
   * before a seek, and must not acknowledge the records that are being delivered again.
   */
  markProcessed(offset: bigint, nowMs: number): void {
    const lastSent = this.#unprocessed.at(-1)
    if (lastSent === undefined || offset > lastSent.nextOffset) return
    for (let [batch] = this.#unprocessed; batch !== undefined; [batch] = this.#unprocessed) {
      const { offsetDeltas, processed: before } = batch
      const delta = Number(offset - batch.firstOffset)
      const count = firstIndexWhere(
        offsetDeltas.length,
        (at) => (offsetDeltas[at] as number) >= delta,
      )
      if (count <= before) return
      batch.processed = count
      this.#load.records -= count - before
      this.#processedRecords += count - before
      batch.acknowledge(offset)
      this.#resize(this.#processedRecords - batch.processedBefore, nowMs - batch.sentMs)
      if (batch.processed < offsetDeltas.length) return
      this.#unprocessed.shift()
      this.#unprocessedBytes -= batch.cost
      this.#load.bytes -= batch.cost
    }
  }

  /** The client has processed `count` records within `elapsedMs`, and was never out of records. */
  #resize(count: number, elapsedMs: number): void {
    const { creditRecords, maxAdaptiveRecords } = this.#limits
    if (creditRecords !== undefined) return
    const measured = Math.ceil((count * targetMs) / elapsedMs)
    const size = Math.min(measured, Math.max(this.#size, maxGrowth * count), maxAdaptiveRecords)
    this.#currentSize = size
    this.#load.measuredSize = size
  }

  /** A new window starts with the room that the client is known to have. */
  get #size(): number {
    const { measuredSize, records } = this.#load
    return (
      this.#currentSize ??
      Math.max(Math.ceil(this.#shareOf(initialRecords)), measuredSize - records)
    )
  }

  get #isFull(): boolean {
    return this.#freeRecords <= 0 || this.#freeBytes <= 0
  }

  get #freeRecords(): number {
    return this.#size - (this.#sentRecords - this.#processedRecords)
  }

  get #freeBytes(): number {
    const { windowBytes } = this.#limits
    return Math.max(
      this.#shareOf(windowBytes) - this.#unprocessedBytes,
      windowBytes - this.#load.bytes,
    )
  }

  #shareOf(total: number): number {
    return total / Math.max(1, this.#limits.partitionCount())
  }
}

function costOf({ records, packed }: RecordFields, recordCount: number): number {
  const bytes = (records ?? packed?.data[0])?.length ?? 0
  return bytes + batchOverheadBytes + recordCount * recordOverheadBytes
}
