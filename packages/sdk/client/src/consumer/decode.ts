/** Turns the fetched bytes of a partition into records, lazily. */
import { kafkaErrors } from '@naru/model'
import {
  type BatchHeader,
  batchesOf,
  type CompressionType,
  compressionOf,
  DecompressionLimitError,
  isControl,
  isCrcValid,
  readBatchHeader,
  recordChunksOf,
  recordRunsOf,
  type StoredRecord,
} from '@naru/records'
import { brokerError } from '../errors.ts'
import { formatPartition, type TopicPartition } from '../partition-views.ts'
import { type AbortedTransaction, AbortedTransactions } from './aborted-transactions.ts'
import { type BatchRecord, DeserializationError, isDeserializerOutage } from './consumed.ts'
import type { Deserializers } from './read-options.ts'
import { wrapRun } from './wrapped-runs.ts'

/** A batch with more records is delivered in parts, which bounds the time to decode each. */
const maxDecodedRecords = 16_384

/** A merged chunk is complete at either limit. Each compressed batch keeps a buffer alive. */
const mergeLimits = { bytes: 96 << 10, batches: 64 }
/** Runs cost so little to decode that the work per chunk would dominate. */
const runMergeLimits = { bytes: 384 << 10, batches: 256 }

/** At least one record, all of one leader epoch. */
export interface Chunk<K = Buffer, V = Buffer> {
  readonly records: readonly BatchRecord<K, V>[]
  readonly leaderEpoch: number
}

/** Records of one batch, which is stored with the codec `compression`. */
export interface BatchChunk extends Chunk {
  readonly compression: CompressionType
}

export interface DecodeOptions {
  /** Decoding fails with MESSAGE_TOO_LARGE at a batch that decompresses to more. */
  readonly maxBatchBytes?: number | undefined
  /** Whether the records are wrappers of runs (wrapped-runs.ts). */
  readonly asRuns?: boolean | undefined
}

interface DecodePosition extends TopicPartition {
  offset: bigint
  leaderEpoch?: number
  readonly stopOffset?: bigint | undefined
}

/**
 * Decodes records from the position on, and moves it past each batch when the next is requested.
 * Throws CORRUPT_MESSAGE at a batch with an invalid CRC, leaving the position before it.
 */
export function* decodeChunks(
  position: DecodePosition,
  bytes: Buffer,
  aborted: readonly AbortedTransaction[],
  options: DecodeOptions = {},
): Generator<BatchChunk, undefined> {
  const transactions = new AbortedTransactions(aborted)
  for (const batch of batchesOf(bytes)) {
    if (position.stopOffset !== undefined && position.offset >= position.stopOffset) return
    if (!isCrcValid(batch, 0, batch.length)) {
      throw brokerError(kafkaErrors.CORRUPT_MESSAGE, readOperation(position), {
        message: 'invalid record batch CRC',
      })
    }
    const header = readBatchHeader(batch)
    if (transactions.accept(header)) yield* chunksOf(position, batch, header, options)
    position.offset = header.lastOffset + 1n
    position.leaderEpoch = header.leaderEpoch
  }
}

/**
 * Like `decodeChunks`, but merges small batches. For readers that pay much more for a chunk than
 * for a record, such as a broker that reserves memory and sends a gRPC message for each.
 */
export function* decodeMergedChunks(
  position: DecodePosition,
  bytes: Buffer,
  aborted: readonly AbortedTransaction[],
  options: DecodeOptions = {},
): Generator<Chunk, undefined> {
  // The caller's position must not pass the records that are held back for merging.
  const ahead = { ...position }
  const limits = options.asRuns ? runMergeLimits : mergeLimits
  let held: Chunk[] = []
  let heldBytes = 0
  function* flush(): Generator<Chunk> {
    const [first, ...rest] = held
    held = []
    heldBytes = 0
    if (first === undefined) return
    const records = first.records.concat(...rest.map((chunk) => chunk.records))
    yield { records, leaderEpoch: first.leaderEpoch }
  }
  try {
    for (const chunk of decodeChunks(ahead, bytes, aborted, options)) {
      if (chunk.leaderEpoch !== held[0]?.leaderEpoch) yield* flush()
      held.push(chunk)
      heldBytes += approximateBytes(chunk.records)
      if (heldBytes >= limits.bytes || held.length >= limits.batches) yield* flush()
    }
  } catch (error) {
    yield* flush()
    throw error
  }
  yield* flush()
  position.offset = ahead.offset
  position.leaderEpoch = ahead.leaderEpoch ?? -1
}

/**
 * The offsets of the markers and aborted batches that follow the last visible record of a fetch.
 */
export interface Trailer {
  readonly offset: bigint
  readonly nextOffset: bigint
  /** The epoch of the last batch. */
  readonly leaderEpoch: number
}

/**
 * Undefined unless the fetch ends with a transaction marker. A fetch without any visible record
 * extends the `previous` trailer, if it follows that directly.
 */
export function trailerOf(
  bytes: Buffer,
  aborted: readonly AbortedTransaction[],
  previous?: Trailer,
): Trailer | undefined {
  const batches = [...batchesOf(bytes)]
  const lastBatch = batches.at(-1)
  const last = lastBatch && readBatchHeader(lastBatch)
  if (last === undefined || !isControl(last.attributes)) return undefined
  const transactions = new AbortedTransactions(aborted)
  const headers = batches.map((batch) => readBatchHeader(batch))
  const index = headers.map((header) => transactions.accept(header)).lastIndexOf(true)
  const visible = headers[index]
  const isIntact = (batch: Buffer) => isCrcValid(batch, 0, batch.length)
  if (!batches.slice(index + 1).every(isIntact)) return undefined
  const { lastOffset, leaderEpoch } = last
  const start = visible === undefined ? (headers[0] ?? last).baseOffset : visible.lastOffset + 1n
  const offset = visible === undefined && previous?.nextOffset === start ? previous.offset : start
  return { offset, nextOffset: lastOffset + 1n, leaderEpoch }
}

function approximateBytes(records: Chunk['records']): number {
  const framingBytes = 16
  let bytes = 0
  for (const record of records) {
    bytes += framingBytes + (record.key?.length ?? 0) + (record.value?.length ?? 0)
    for (const header of record.headers)
      bytes += framingBytes + header.key.length + (header.value?.length ?? 0)
  }
  return bytes
}

/** Describes a read in an error message. */
export function readOperation(position: Readonly<DecodePosition>): string {
  return `read ${formatPartition(position)} at offset ${position.offset}`
}

function* chunksOf(
  position: DecodePosition,
  batch: Buffer,
  header: BatchHeader,
  { maxBatchBytes: maxBytes, asRuns }: DecodeOptions,
): Generator<BatchChunk> {
  const { offset: fromOffset, stopOffset } = position
  const crossesStopOffset = stopOffset !== undefined && header.lastOffset >= stopOffset
  const limits = { fromOffset, maxRecords: maxDecodedRecords, maxBytes }
  // Decoding rejects an unknown codec.
  const compression = compressionOf(header.attributes) as CompressionType
  try {
    const chunks = asRuns
      ? recordRunsOf(batch, header, limits).map((run) => {
          const count = crossesStopOffset ? run.indexOf(stopOffset) : run.length
          return count > 0 ? [wrapRun(run.slice(0, count))] : []
        })
      : recordChunksOf(batch, header, limits)
    for (const all of chunks) {
      const records = crossesStopOffset ? all.filter(({ offset }) => offset < stopOffset) : all
      if (records.length > 0) yield { records, leaderEpoch: header.leaderEpoch, compression }
    }
  } catch (error) {
    if (!(error instanceof DecompressionLimitError)) throw error
    // Only a broker limits runs, for its gRPC clients.
    const remedy =
      asRuns && maxBytes !== undefined
        ? `; raise the broker's memory limit, or use a Kafka client`
        : ''
    const message = `${error.message}${remedy}; the next batch starts at offset ${header.lastOffset + 1n}`
    throw brokerError(kafkaErrors.MESSAGE_TOO_LARGE, readOperation(position), { message })
  }
}

/**
 * Applies the deserializers. Yields a promise, which never rejects, when the caller must wait
 * before it continues, so that synchronous deserializers cost no promise.
 */
export function* deserializeChunks<K, V>(
  source: TopicPartition,
  chunks: Iterable<Chunk>,
  { keyDeserializer, valueDeserializer, onDeserializationError }: Deserializers<K, V>,
): Generator<Chunk<K, V> | Promise<void>, undefined> {
  if (!keyDeserializer && !valueDeserializer) return yield* chunks as Iterable<Chunk<K, V>>
  const { topic } = source
  const deserialize = ({ key, value, headers }: StoredRecord, isKey: boolean): unknown => {
    const data = isKey ? key : value
    const deserializer = isKey ? keyDeserializer : valueDeserializer
    return data && deserializer ? deserializer.deserialize(data, { topic, isKey, headers }) : data
  }
  for (const { records: stored, leaderEpoch } of chunks) {
    const records: BatchRecord<K, V>[] = []
    for (const raw of stored) {
      let isKey = true
      try {
        let key = deserialize(raw, isKey)
        if (key instanceof Promise) key = yield* awaited(key)
        isKey = false
        let value = deserialize(raw, isKey)
        if (value instanceof Promise) value = yield* awaited(value)
        const { offset, timestamp, headers } = raw
        records.push({ offset, timestamp, key: key as K, value: value as V, headers, raw })
      } catch (cause) {
        if (records.length > 0) yield { records: records.splice(0), leaderEpoch }
        const error = new DeserializationError(source, raw, isKey, cause)
        if (onDeserializationError === undefined || isDeserializerOutage(error)) throw error
        yield* awaited(Promise.resolve(onDeserializationError(error)))
      }
    }
    if (records.length > 0) yield { records, leaderEpoch }
  }
}

/** `await` for a synchronous generator. */
function* awaited<T>(promise: Promise<T>): Generator<Promise<void>, T> {
  let result!: PromiseSettledResult<T>
  yield Promise.allSettled([promise]).then(([settled]) => {
    result = settled
  })
  if (result.status === 'rejected') throw result.reason
  return result.value
}
