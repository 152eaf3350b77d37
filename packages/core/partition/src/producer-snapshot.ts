/**
 * The producer `.snapshot` file in Kafka's format, version 1: version, CRC-32C of the remainder,
 * count, then per producer its ID, epoch, last sequence, last offset, offset delta, timestamp,
 * coordinator epoch and first offset of the open transaction.
 *
 * That covers only each producer's last batch. Earlier batches follow in a trailer that Kafka
 * ignores: a producer may retry any in-flight batch against a restarted leader, which must
 * recognize it as a duplicate. A second trailer exists only in partitions with transactions.
 */
import { ByteReader, ByteWriter, crc32c, DecodeError } from '@naru/base'
import type { TransactionRange } from '@naru/records'
import type { AppendedBatch, ProducerEntry } from './producer-entry.ts'
import { retainedBatches } from './producer-state.ts'

const version = 1
const headerBytes = 6
const entryBytes = 46

export interface CompletedTransactions {
  /** The transactions whose markers were not known to be below the high watermark. */
  readonly unreplicated: readonly TransactionRange[]
  /** The serialized index of aborted transactions. Empty if there are none. */
  readonly abortIndex: Buffer
}

export interface ProducerSnapshot extends CompletedTransactions {
  readonly entries: readonly ProducerEntry[]
}

export const emptySnapshot: ProducerSnapshot = {
  entries: [],
  unreplicated: [],
  abortIndex: Buffer.alloc(0),
}

export function encodeProducerSnapshot(
  producers: Iterable<ProducerEntry>,
  completed: CompletedTransactions = emptySnapshot,
): Buffer {
  const body = new ByteWriter(64)
  const trailer = new ByteWriter(64)
  let count = 0
  for (const entry of producers) {
    count++
    const last = entry.batches.at(-1)
    body.int64(entry.producerId)
    body.int16(entry.epoch)
    body.int32(last?.lastSequence ?? -1)
    body.int64(last?.lastOffset ?? -1n)
    body.int32(last === undefined ? 0 : Number(last.lastOffset - last.baseOffset))
    body.int64(entry.lastTimestamp)
    body.int32(entry.coordinatorEpoch)
    body.int64(entry.transactionFirstOffset ?? -1n)
    writeBatches(trailer, entry.batches.slice(0, -1))
  }
  writeCompleted(trailer, completed)
  const header = Buffer.alloc(headerBytes + 4)
  header.writeInt16BE(version, 0)
  header.writeInt32BE(count, headerBytes)
  const bytes = Buffer.concat([header, body.finish(), trailer.finish()])
  bytes.writeUInt32BE(crc32c(bytes.subarray(headerBytes)), 2)
  return bytes
}

/** Throws DecodeError if the snapshot is corrupt. */
export function decodeProducerSnapshot(bytes: Buffer): ProducerSnapshot {
  const reader = new ByteReader(bytes)
  const storedVersion = reader.int16()
  if (storedVersion !== version)
    throw new DecodeError(`Producer snapshot version must be ${version}, got ${storedVersion}`)
  const storedCrc = reader.uint32()
  const crc = crc32c(bytes.subarray(headerBytes))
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
  const entries: ProducerEntry[] = []
  for (let i = 0; i < count; i++) entries.push(readEntry(reader))
  // Kafka's snapshots have no trailer, nor do some that commit 08019ac6 took over.
  if (reader.remaining === 0) return { ...emptySnapshot, entries }
  for (const entry of entries) entry.batches.unshift(...readBatches(reader))
  const completed = reader.remaining === 0 ? emptySnapshot : readCompleted(reader)
  if (reader.remaining > 0)
    throw new DecodeError(`Producer snapshot has ${reader.remaining} unexpected trailing bytes`)
  return { ...completed, entries }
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

function readBatches(reader: ByteReader): AppendedBatch[] {
  const count = reader.int8()
  if (count < 0 || count >= retainedBatches) {
    throw new DecodeError(
      `Batch count in the producer snapshot trailer must be in [0, ${retainedBatches}), got ${count}`,
    )
  }
  return Array.from({ length: count }, () => ({
    baseSequence: reader.int32(),
    lastSequence: reader.int32(),
    baseOffset: reader.int64(),
    lastOffset: reader.int64(),
    timestamp: reader.int64(),
  }))
}

function readEntry(reader: ByteReader): ProducerEntry {
  const producerId = reader.int64()
  const epoch = reader.int16()
  const lastSequence = reader.int32()
  const lastOffset = reader.int64()
  const offsetDelta = reader.int32()
  const timestamp = reader.int64()
  const coordinatorEpoch = reader.int32()
  const firstOffset = reader.int64()
  const batches: AppendedBatch[] = []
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
