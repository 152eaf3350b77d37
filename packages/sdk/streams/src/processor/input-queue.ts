/**
 * Buffers the fetched records of one input of a task, and turns each into a step (step-runner.ts).
 *
 * This is also where a record gets its two times. Its `timestamp` is what operators see, and may
 * come from the application's timestamp extractor. Its `time` is how far it advances event time.
 * The two are equal, unless the timestamp cannot be trusted, as when it is ahead of the wall clock
 * (future-limit.ts). A `time` of -1 advances nothing.
 */
import { type Serializer, serdes } from '@naru/client'
import type { RecordPosition } from '../errors.ts'
import type { Journal } from '../state/codec.ts'
import { bindSchemaHeaders } from '../state/schema-headers.ts'
import type { SourceNode } from '../topology/graph.ts'
import type { StreamRecord } from '../topology/processor-api.ts'
import type { ValueUse } from '../topology/value-use.ts'
import type { Records } from './fetched-records.ts'
import { type FutureLimit, TimeGate } from './future-limit.ts'
import type { Origins } from './origins.ts'
import type { FetchProgress, InputRecord } from './ports.ts'
import type { StoredRow } from './row-block.ts'
import { SerdeFailure, type Step } from './step-runner.ts'

export interface Source {
  readonly node: SourceNode
  readonly valueUse: ValueUse
  forward(record: StreamRecord): void
}

type Decoded = StreamRecord | SerdeFailure

const failureOf = (cause: unknown) => new SerdeFailure('deserialize', cause)

/** Passes one input record to the sources of its topic. */
export class InputStep implements Step {
  readonly timestamp: number
  time = -1
  readonly #queue: InputQueue
  readonly #input: InputRecord
  /** The record as `peek` has deserialized it for the first source node. Used only once. */
  #decoded: Decoded | undefined
  /** The source node that is running, and the record that it has forwarded. */
  #source: Source | undefined
  #key: unknown = null
  #value: unknown = null

  constructor(queue: InputQueue, input: InputRecord, decoded: Decoded) {
    this.timestamp = decoded instanceof SerdeFailure ? -1 : decoded.timestamp
    this.#queue = queue
    this.#input = input
    this.#decoded = decoded
  }

  get position(): RecordPosition {
    return this.#queue.origins?.positionOf(this.#input as StoredRow) ?? this.readAt
  }

  get readAt(): RecordPosition {
    const { topic, partition } = this.#queue
    return { topic, partition, offset: this.#input.offset }
  }

  payload(): InputRecord {
    const { offset, key, value, timestamp, headers } = this.#input
    return { offset, key, value, timestamp, headers }
  }

  /** Text cannot be mutated, and neither can a value that no user code gets. */
  bytesOf(data: unknown, serde: Serializer<unknown>): Buffer | null {
    const { node, valueUse } = this.#source as Source
    const isText = serde === serdes.string
    if (isText && data === this.#key && node.keySerde === serdes.string) return this.#input.key
    const isSame = data === this.#value && Object.is(serde, node.valueSerde)
    return isSame && (isText || valueUse === 'forwarded') ? this.#input.value : null
  }

  run(): void {
    for (const source of this.#queue.sources) {
      const record = this.#decoded ?? this.#queue.decodeInStep(source, this.#input)
      // Operators may mutate the value, so another source or attempt decodes its own.
      this.#decoded = undefined
      if (record instanceof SerdeFailure) throw record
      this.#source = source
      this.#key = record.key
      this.#value = record.value
      source.forward(record)
    }
  }
}

interface QueueOptions {
  readonly topic: string
  readonly partition: number
  readonly sources: readonly Source[]
  readonly journal: Journal
  /** Names the input record that caused a row. Set only for a repartition topic. */
  readonly origins: Origins | undefined
  readonly wake: () => void
  readonly limit: FutureLimit
  /** Whether a record beyond the limit fails. */
  readonly rejectsFuture: boolean
  /** Whether the records fill a table that a join looks up by time (dsl/version-store.ts). */
  readonly isVersioned: boolean
}

/** In a channel, a record has the merge time of the task that wrote it. */
type QueuedRecord = InputRecord & Partial<Pick<StoredRow, 'mergeTime' | 'index'>>

export interface BatchInfo {
  /** On the monotonic clock. */
  readonly fetchedAt: number
  /** How much of the partition had been read before. */
  readonly bytesBefore: number
}

/** The fetched records of one partition or channel. Only the first is held deserialized. */
export class InputQueue<R extends QueuedRecord = QueuedRecord> {
  readonly topic: string
  readonly partition: number
  readonly sources: readonly Source[]
  readonly origins: Origins | undefined
  size = 0
  first: R | undefined
  partitionTime = -1
  progress: FetchProgress | undefined
  readonly #options: QueueOptions
  /** Each has the records that follow `first`. */
  readonly #batches: (BatchInfo & { readonly records: Iterator<R> })[] = []
  readonly #gate: TimeGate
  #head: InputStep | undefined
  /** The first record, once its serdes have resolved. */
  #awaited: Decoded | undefined
  #isDecoding = false
  /**
   * The Kafka timestamp of the first record. While all records have this same timestamp, it cannot
   * be from a clock, and treating it as one would make every later event time look early.
   */
  #firstWrittenAt: number | undefined
  /** Where the last record was taken. The record itself would keep its whole fetch in memory. */
  readonly #taken = { offset: 0n, index: 0, isPutBack: false }

  constructor(options: QueueOptions) {
    this.topic = options.topic
    this.partition = options.partition
    this.sources = options.sources
    this.origins = options.origins
    this.#options = options
    this.#gate = new TimeGate(options.limit)
  }

  /** The fetch of the first record of a non-empty queue. */
  get batch(): BatchInfo {
    return this.#batches[0] as BatchInfo
  }

  /** Where the first record is that has not been taken. Only a row of a block has an index. */
  get next(): Pick<QueuedRecord, 'offset' | 'index'> | undefined {
    return this.#taken.isPutBack ? this.#taken : this.first
  }

  get nextOffset(): bigint | undefined {
    return this.next?.offset ?? this.progress?.nextOffset
  }

  add(records: Records<R>, { fetchedAt, bytesBefore }: BatchInfo): void {
    if (records.length === 0) return
    this.#batches.push({ fetchedAt, bytesBefore, records: records[Symbol.iterator]() })
    this.size += records.length
    this.first ??= this.#decodeNext()
  }

  /** The first record of a non-empty queue, or undefined while its serde is waiting. */
  peek(): InputStep | undefined {
    if (this.#head !== undefined || this.#isDecoding) return this.#head
    const input = this.first as R
    const decoded = this.#awaited ?? this.#decodeHead(input)
    this.#awaited = undefined
    if (decoded !== undefined) this.#head = this.#stepOf(input, decoded)
    return this.#head
  }

  /** Removes the record that `peek` returned. */
  take(): InputStep {
    const head = this.#head as InputStep
    const { offset, index = 0 } = this.first as R
    this.#taken.offset = offset
    this.#taken.index = index
    this.partitionTime = Math.max(this.partitionTime, head.time)
    this.skip()
    return head
  }

  /** Excludes the last record that was taken from `nextOffset`. No other may be taken. */
  putBack(): void {
    this.#taken.isPutBack = true
  }

  /** Removes the first record. */
  skip(): void {
    this.#head = undefined
    this.size--
    this.first = this.#decodeNext()
  }

  decodeInStep(source: Source, input: InputRecord): Decoded {
    const decoded = this.#decode(source, input)
    if (!(decoded instanceof Promise)) return decoded
    return this.#options.journal.retryAfter(
      decoded.catch((cause) => Promise.reject(failureOf(cause))),
    )
  }

  #decodeNext(): R | undefined {
    for (let batch = this.#batches[0]; batch !== undefined; batch = this.#batches[0]) {
      const next = batch.records.next()
      if (!next.done) return next.value
      this.#batches.shift()
    }
    return undefined
  }

  #stepOf(input: R, decoded: Decoded): InputStep {
    const { limit, rejectsFuture } = this.#options
    const step = new InputStep(this, input, decoded)
    const { timestamp } = step
    if (rejectsFuture && limit.isExceededBy(timestamp))
      return new InputStep(this, input, failureOf(limit.errorFor(timestamp)))
    if (timestamp >= 0) step.time = this.#timeOf(input, timestamp)
    return step
  }

  #timeOf(input: R, timestamp: number): number {
    const writtenAt = Number(input.timestamp)
    if (input.mergeTime !== undefined && timestamp === writtenAt)
      return Math.min(timestamp, input.mergeTime)
    const { partitionTime } = this
    const { limit, isVersioned } = this.#options
    const isExtracted = this.sources[0]?.node.timestampExtractor !== undefined
    const isDeletion = isVersioned && isExtracted && input.value === null
    if (isDeletion && timestamp === writtenAt && timestamp > partitionTime) return -1
    // In a replay, the wall clock has long passed an extracted timestamp that was in the future
    // when it was written, so it is compared with the record's Kafka timestamp instead. That
    // comparison is skipped if the whole partition's event time runs ahead of its Kafka timestamps.
    this.#firstWrittenAt ??= writtenAt
    const isTicking = writtenAt !== this.#firstWrittenAt
    const latest = writtenAt + (isTicking ? limit.toleranceMs : limit.maxMs)
    const wasEarly = timestamp > latest && partitionTime >= 0 && partitionTime <= latest
    return this.#gate.admit(timestamp, wasEarly ? writtenAt : undefined)
  }

  /** Undefined while a serde is waiting. */
  #decodeHead(input: InputRecord): Decoded | undefined {
    const decoded = this.#decode(this.sources[0] as Source, input)
    if (!(decoded instanceof Promise)) return decoded
    void this.#awaitHead(decoded)
    return undefined
  }

  async #awaitHead(decoded: Promise<StreamRecord>): Promise<void> {
    this.#isDecoding = true
    this.#awaited = await decoded.catch(failureOf)
    this.#isDecoding = false
    this.#options.wake()
  }

  #decode({ node, valueUse }: Source, input: InputRecord): Decoded | Promise<StreamRecord> {
    const { topic } = this
    const headers = bindSchemaHeaders(input.headers, input)
    try {
      const key = input.key && node.keySerde.deserialize(input.key, { topic, isKey: true, headers })
      // If the value's serde throws, nothing awaits the key.
      if (key instanceof Promise) key.catch(() => {})
      // The value of an input topic is decoded in any case, so that a malformed one fails.
      const value =
        input.value === null || (valueUse === 'ignored' && this.origins !== undefined)
          ? input.value
          : node.valueSerde.deserialize(input.value, { topic, isKey: false, headers })
      return key instanceof Promise || value instanceof Promise
        ? this.#stampLater(node, input, headers, Promise.all([key, value]))
        : this.#stamp(node, input, headers, key, value)
    } catch (cause) {
      return failureOf(cause)
    }
  }

  /** A closure in `#decode` would cost every record the allocation of its variables. */
  async #stampLater(
    node: SourceNode,
    input: InputRecord,
    headers: InputRecord['headers'],
    pair: Promise<[unknown, unknown]>,
  ): Promise<StreamRecord> {
    return this.#stamp(node, input, headers, ...(await pair))
  }

  #stamp(
    node: SourceNode,
    input: InputRecord,
    headers: InputRecord['headers'],
    key: unknown,
    value: unknown,
  ): StreamRecord {
    const record = {
      key: key ?? null,
      value: value ?? null,
      timestamp: Number(input.timestamp),
      headers,
    }
    if (node.timestampExtractor) record.timestamp = this.#extract(node.timestampExtractor, record)
    checkTimestamp(record.timestamp)
    return record
  }

  /**
   * Calls the timestamp extractor. A tombstone has no value to read a time from, so an extractor
   * usually returns the Kafka timestamp. In a CDC snapshot, that can be days after the event times,
   * and would close every window. The extractor is then called again with the partition's time as
   * the timestamp, which changes the result unless it really came from the key.
   *
   * In a versioned table, that earlier time would delete the row retroactively. There the tombstone
   * keeps its timestamp, and `#timeOf` keeps it from advancing event time.
   */
  #extract(extractor: NonNullable<SourceNode['timestampExtractor']>, record: StreamRecord): number {
    const { partitionTime } = this
    const time = extractor(record, partitionTime)
    if (record.value !== null || time !== record.timestamp || time <= partitionTime) return time
    if (this.#options.isVersioned) return time
    return extractor({ ...record, timestamp: Math.max(0, partitionTime) }, partitionTime)
  }
}

export function checkTimestamp(timestamp: number): void {
  if (Number.isSafeInteger(timestamp) && timestamp >= 0) return
  if (timestamp > Number.MAX_SAFE_INTEGER)
    throw new RangeError(`timestamp must be less than 2^53, got ${timestamp}`)
  throw new RangeError(`timestamp must be an integer >= 0, got ${timestamp}`)
}
