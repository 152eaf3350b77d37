/**
 * The producer `.snapshot` file in Kafka's format, version 1: version, CRC-32C of the remainder,
 * count, then per producer its ID, epoch, last sequence, last offset, offset delta, timestamp,
 * coordinator epoch and first offset of the open transaction.
 *
 * That covers only each producer's last batch. Earlier batches follow in a trailer that Kafka
 * ignores: a producer may retry any in-flight batch against a restarted leader, which must
 * recognize it as a duplicate. A second trailer exists only in partitions with transactions.
 *
 * A snapshot can have millions of entries, so encoding and decoding yield at regular intervals.
 */
import { ByteReader, ByteWriter, crc32c, DecodeError } from '@naru/base'
import type { TransactionRange } from '@naru/records'
import { type AppendedBatch, type ProducerEntry, retainedBatches } from './producer-entry.ts'
import { entriesPerStep } from './producer-state.ts'

const version = 1
const headerBytes = 6
const entryBytes = 46
const batchBytes = 32
const checksumStepBytes = 1 << 20

export interface CompletedTransactions {
  /** The transactions whose markers were not known to be below the high watermark. */
  readonly unreplicated: readonly TransactionRange[]
  /** The serialized index of aborted transactions. Empty if there are none. */
  readonly abortIndex: Buffer
}

export interface ProducerSnapshot extends CompletedTransactions {
  /** Decoded during the iteration. */
  readonly entries: Iterable<ProducerEntry>
}

export const emptySnapshot: ProducerSnapshot = {
  entries: [],
  unreplicated: [],
  abortIndex: Buffer.alloc(0),
}

/** Returns the file in chunks. */
export function* encodeProducerSnapshot(
  producers: Iterable<ProducerEntry>,
  completed: CompletedTransactions = emptySnapshot,
): Generator<void, Buffer[]> {
  const bodies: Buffer[] = []
  const trailers: Buffer[] = []
  let body = new ByteWriter(64)
  let trailer = new ByteWriter(64)
  let count = 0
  for (const entry of producers) {
    const { batches } = entry
    writeEntry(body, entry, batches.at(-1))
    writeBatches(trailer, batches.slice(0, -1))
    if (++count % entriesPerStep !== 0) continue
    bodies.push(body.finish())
    trailers.push(trailer.finish())
    body = new ByteWriter(body.position)
    trailer = new ByteWriter(trailer.position)
    yield
  }
  writeCompleted(trailer, completed)
  const header = Buffer.alloc(headerBytes + 4)
  header.writeInt16BE(version, 0)
  header.writeInt32BE(count, headerBytes)
  const chunks = [...bodies, body.finish(), ...trailers, trailer.finish()]
  header.writeUInt32BE(yield* checksumOf([header.subarray(headerBytes), ...chunks]), 2)
  return [header, ...chunks]
}

/** Throws DecodeError if the snapshot is corrupt. Iterating the entries then cannot fail. */
export function* decodeProducerSnapshot(bytes: Buffer): Generator<void, ProducerSnapshot> {
  const reader = new ByteReader(bytes)
  const storedVersion = reader.int16()
  if (storedVersion !== version)
    throw new DecodeError(`Producer snapshot version must be ${version}, got ${storedVersion}`)
  const storedCrc = reader.uint32()
  const crc = yield* checksumOf([bytes.subarray(headerBytes)])
  if (storedCrc !== crc) {
    throw new DecodeError(
      `Producer snapshot checksum mismatch: stored ${storedCrc}, computed ${crc}`,
    )
  }
  const count = reader.int32()
  if (count < 0 || count * entryBytes > reader.remaining) {
    throw new DecodeError(
      `Producer snapshot declares ${count} producers, but has ${reader.remaining} bytes left`,
    )
  }
  const bodyPosition = reader.advance(count * entryBytes)
  const entries = { [Symbol.iterator]: () => readEntries(bytes, bodyPosition, count) }
  // Kafka's snapshots have no trailer, nor do some that remain from before the baseline.
  if (reader.remaining === 0) return { ...emptySnapshot, entries }
  for (let index = 1; index <= count; index++) {
    reader.advance(readBatchCount(reader) * batchBytes)
    if (index % entriesPerStep === 0) yield
  }
  const completed = reader.remaining === 0 ? emptySnapshot : readCompleted(reader)
  if (reader.remaining > 0)
    throw new DecodeError(`Producer snapshot has ${reader.remaining} unexpected trailing bytes`)
  return { ...completed, entries }
}

function* checksumOf(chunks: readonly Buffer[]): Generator<void, number> {
  let crc = 0
  let stepBytes = 0
  for (const chunk of chunks) {
    for (let position = 0; position < chunk.length; position += checksumStepBytes) {
      const part = chunk.subarray(position, position + checksumStepBytes)
      crc = crc32c(part, crc)
      stepBytes += part.length
      if (stepBytes < checksumStepBytes) continue
      stepBytes = 0
      yield
    }
  }
  return crc
}

function writeEntry(writer: ByteWriter, entry: ProducerEntry, last?: AppendedBatch): void {
  writer.int64(entry.producerId)
  writer.int16(entry.epoch)
  writer.int32(last?.lastSequence ?? -1)
  writer.int64(last?.lastOffset ?? -1n)
  writer.int32(last === undefined ? 0 : Number(last.lastOffset - last.baseOffset))
  writer.int64(entry.lastTimestamp)
  writer.int32(entry.coordinatorEpoch)
  writer.int64(entry.transactionFirstOffset ?? -1n)
}

function writeCompleted(
  writer: ByteWriter,
  { unreplicated, abortIndex }: CompletedTransactions,
): void {
  if (unreplicated.length + abortIndex.length === 0) return
  writer.int32(unreplicated.length)
  for (const { producerId, firstOffset, lastOffset } of unreplicated) {
    writer.int64(producerId)
    writer.int64(firstOffset)
    writer.int64(lastOffset)
  }
  writer.int32(abortIndex.length)
  writer.bytes(abortIndex)
}

function readCompleted(reader: ByteReader): CompletedTransactions {
  const unreplicated: TransactionRange[] = []
  for (let count = reader.int32(); count > 0; count--) {
    unreplicated.push({
      producerId: reader.int64(),
      firstOffset: reader.int64(),
      lastOffset: reader.int64(),
    })
  }
  return { unreplicated, abortIndex: reader.bytes(reader.int32()) }
}

function writeBatches(writer: ByteWriter, batches: readonly AppendedBatch[]): void {
  writer.int8(batches.length)
  for (const batch of batches) {
    writer.int32(batch.baseSequence)
    writer.int32(batch.lastSequence)
    writer.int64(batch.baseOffset)
    writer.int64(batch.lastOffset)
    writer.int64(batch.timestamp)
  }
}

function readBatchCount(reader: ByteReader): number {
  const count = reader.int8()
  if (count >= 0 && count < retainedBatches) return count
  throw new DecodeError(
    `Batch count in the producer snapshot trailer must be in [0, ${retainedBatches}), got ${count}`,
  )
}

function readBatches(reader: ByteReader): AppendedBatch[] {
  const batches: AppendedBatch[] = []
  for (let count = readBatchCount(reader); count > 0; count--) {
    batches.push({
      baseSequence: reader.int32(),
      lastSequence: reader.int32(),
      baseOffset: reader.int64(),
      lastOffset: reader.int64(),
      timestamp: reader.int64(),
    })
  }
  return batches
}

function* readEntries(bytes: Buffer, position: number, count: number): Generator<ProducerEntry> {
  const body = new ByteReader(bytes, position, position + count * entryBytes)
  const trailer = new ByteReader(bytes, body.end)
  const hasTrailer = trailer.remaining > 0
  while (body.remaining > 0) yield readEntry(body, hasTrailer ? readBatches(trailer) : [])
}

/** Adds the entry's last batch to its earlier `batches`. */
function readEntry(reader: ByteReader, batches: AppendedBatch[]): ProducerEntry {
  const producerId = reader.int64()
  const epoch = reader.int16()
  const lastSequence = reader.int32()
  const lastOffset = reader.int64()
  const offsetDelta = reader.int32()
  const timestamp = reader.int64()
  const coordinatorEpoch = reader.int32()
  const firstOffset = reader.int64()
  if (lastOffset >= 0n) {
    const first = lastSequence - offsetDelta
    batches.push({
      baseSequence: first < 0 ? first + 0x80000000 : first,
      lastSequence,
      baseOffset: lastOffset - BigInt(offsetDelta),
      lastOffset,
      timestamp,
    })
  }
  return {
    producerId,
    epoch,
    batches,
    lastTimestamp: timestamp,
    coordinatorEpoch,
    transactionFirstOffset: firstOffset < 0n ? undefined : firstOffset,
  }
}
