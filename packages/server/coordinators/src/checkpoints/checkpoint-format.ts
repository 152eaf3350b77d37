/**
 * The entries of one partition's checkpoint in the store. Keys begin with `<topic>-<partition>/`:
 *
 *     b<number>               a bucket of the checksum tree
 *     i                       the position in the log that the other entries reflect
 *     i<idle since><id>       the summary of an id; the time has 12 hexadecimal digits
 *     s<id>                   the state of an id: the last record of each of its keys
 *
 * Values begin with a CRC-32C, because LevelDB does not verify its own on reads.
 *
 * The summaries form the *index*, which sorts the ids by the time since which they are idle.
 * Retention thus finds the expired ids, and a new coordinator those in use, without reading any
 * state.
 */
import { ByteReader, ByteWriter, crc32c, DecodeError } from '@naru/base'
import type { KeyRange, StoreChange, StoreEntry } from './state-store.ts'

/** A checkpoint of another version is rebuilt. */
const formatVersion = 2
const timeDigits = 12
const checksumBytes = 4
/** The index time of ids that are in use. They sort first. */
export const inUse = 0
/** The index time of ids that never expire. They sort last. */
export const neverExpires = 16 ** timeDigits - 2

/** The checksums with which a read detects that the store has lost entries. */
export interface CheckpointContents {
  /** The sum of {@link indexChecksum} over all keys of the index, and over those of ids in use. */
  readonly indexSum: number
  readonly inUseSum: number
  /** The root of the checksum tree. */
  readonly root: Buffer
}

export interface CheckpointPosition extends CheckpointContents {
  /** Identifies the replica's log, in hex. */
  readonly logId: string
  /** The checkpoint reflects the committed records below this offset. */
  readonly offset: bigint
  /** At least `offset`. The markers of the transactions below `offset` lie below this. */
  readonly highWatermark: bigint
  /** The leader epoch of the record before `highWatermark`. */
  readonly leaderEpoch: number
  /** How far the log had been compacted when the checkpoint was written. */
  readonly compactedOffset: bigint
}

export interface StoredRecord {
  readonly key: Buffer
  readonly value: Buffer
}

export interface StoredState {
  /** The time under which the index lists the id. */
  readonly idleSinceMs: number
  /** The timestamp of the id's latest record, which may have been a tombstone. */
  readonly lastWriteMs: number
  /** In log order. */
  readonly records: readonly StoredRecord[]
}

export interface IndexEntry<S> {
  readonly id: string
  readonly summary: S
}

/** Selects ids by the time since which they are idle. Both bounds are inclusive. */
export interface IndexRange {
  readonly fromMs?: number
  readonly toMs?: number
  readonly reverse?: boolean
}

export class CheckpointFormat {
  readonly #prefix: string

  constructor(logName: string) {
    this.#prefix = `${logName}/`
  }

  /** Sorts right before the index, so that one scan reads both. */
  get positionKey(): string {
    return `${this.#prefix}i`
  }

  /** All keys of the partition. */
  get range(): KeyRange {
    return { gte: this.#prefix, lt: `${this.#prefix}t` }
  }

  stateKey(id: string): string {
    return `${this.#prefix}s${id}`
  }

  bucketKey(bucket: number): string {
    return `${this.#prefix}b${bucket}`
  }

  indexKey(idleSinceMs: number, id: string): string {
    return `${this.#prefix}i${idleSinceMs.toString(16).padStart(timeDigits, '0')}${id}`
  }

  indexRange({ fromMs = inUse, toMs = neverExpires, reverse = false }: IndexRange): KeyRange {
    const [from, to] = [Math.max(inUse, fromMs), Math.max(inUse, toMs + 1)]
    return { gte: this.indexKey(from, ''), lt: this.indexKey(to, ''), reverse }
  }

  putPosition(position: CheckpointPosition): StoreChange {
    const value = seal((writer) => {
      writer.int16(formatVersion)
      writer.int64(position.offset)
      writer.int64(position.highWatermark)
      writer.int32(position.leaderEpoch)
      writer.int64(position.compactedOffset)
      writer.int32(position.indexSum)
      writer.int32(position.inUseSum)
      writer.int32(position.root.length)
      writer.bytes(position.root)
      writer.bytes(Buffer.from(position.logId, 'hex'))
    })
    return [this.positionKey, value]
  }

  deletePosition(): StoreChange {
    return [this.positionKey, undefined]
  }

  putState(id: string, { idleSinceMs, lastWriteMs, records }: StoredState): StoreChange {
    const value = seal((writer) => {
      writer.int64(BigInt(idleSinceMs))
      writer.int64(BigInt(lastWriteMs))
      for (const { key, value } of records) {
        writer.unsignedVarint(key.length)
        writer.bytes(key)
        writer.unsignedVarint(value.length)
        writer.bytes(value)
      }
    })
    return [this.stateKey(id), value]
  }

  deleteState(id: string): StoreChange {
    return [this.stateKey(id), undefined]
  }

  putBucket(bucket: number, entries: Buffer): StoreChange {
    return [this.bucketKey(bucket), seal((writer) => writer.bytes(entries))]
  }

  putSummary(id: string, idleSinceMs: number, summary: unknown): StoreChange {
    const value = seal((writer) => writer.bytes(Buffer.from(JSON.stringify(summary))))
    return [this.indexKey(idleSinceMs, id), value]
  }

  decodeIndexEntry<S>([key, value]: StoreEntry): IndexEntry<S> {
    const summary = JSON.parse(unseal(value).toString()) as S
    return { id: key.slice(this.#prefix.length + 1 + timeDigits), summary }
  }
}

/** Undefined for another format version. */
export function decodePosition(value: Buffer): CheckpointPosition | undefined {
  const reader = new ByteReader(unseal(value))
  if (reader.int16() !== formatVersion) return undefined
  return {
    offset: reader.int64(),
    highWatermark: reader.int64(),
    leaderEpoch: reader.int32(),
    compactedOffset: reader.int64(),
    indexSum: reader.int32(),
    inUseSum: reader.int32(),
    root: reader.bytes(reader.int32()),
    logId: reader.bytes(reader.remaining).toString('hex'),
  }
}

/** The records are views of `value`. */
export function decodeState(value: Buffer): StoredState {
  const reader = new ByteReader(unseal(value))
  const idleSinceMs = Number(reader.int64())
  const lastWriteMs = Number(reader.int64())
  const readBytes = () => reader.bytes(reader.unsignedVarint())
  const records: StoredRecord[] = []
  while (reader.remaining > 0) records.push({ key: readBytes(), value: readBytes() })
  return { idleSinceMs, lastWriteMs, records }
}

export class ChecksumError extends DecodeError {}

function seal(write: (writer: ByteWriter) => void): Buffer {
  const writer = new ByteWriter(128)
  writer.int32(0)
  write(writer)
  const value = writer.finish()
  value.writeUInt32BE(crc32c(value.subarray(checksumBytes)))
  return value
}

/** Sums of these wrap around as int32. */
export function indexChecksum(indexKey: string): number {
  return crc32c(Buffer.from(indexKey))
}

/** The checksum that a value claims. Undefined if there is no value. */
export function checksumOf(value: Buffer | undefined): number | undefined {
  if (value !== undefined && value.length < checksumBytes) throw corruptEntry()
  return value?.readUInt32BE()
}

/** Returns the rest of a value, after checking it against its checksum. */
export function unseal(value: Buffer): Buffer {
  const content = value.subarray(checksumBytes)
  if (checksumOf(value) !== crc32c(content)) throw corruptEntry()
  return content
}

function corruptEntry(): ChecksumError {
  return new ChecksumError('An entry of a coordinator checkpoint is corrupt')
}
