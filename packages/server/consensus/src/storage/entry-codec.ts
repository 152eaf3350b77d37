/**
 * Stored format of a log entry: term (8), CRC-32C of the remainder (4), marker (2), kind (1), hash
 * of the previous entry (4), payload. The hash chain detects entries from a divergent log. A value
 * without the marker is term, CRC and payload. A log that began before the baseline may still hold
 * such values, because an upgrade does not rewrite entries.
 */
import { crc32c, DecodeError } from '@naru/base'
import type { Entry, ReplicaKey } from '@naru/raft'

const headerBytes = 12
const chainedBytes = 3 + 4
/** No payload starts with these bytes, which would be an overlong varint. */
const formatMarker = 0x8000
const kinds = ['data', 'noop', 'voters'] as const

export interface StoredEntry {
  readonly entry: Entry
  /** Chained hash of the log up to and including this entry. */
  readonly hash: number
}

export function encodeEntry(entry: Entry, previousHash: number): { value: Buffer; hash: number } {
  const payload = payloadOf(entry)
  const value = Buffer.allocUnsafe(headerBytes + chainedBytes + payload.length)
  value.writeBigUInt64BE(entry.term, 0)
  value.writeUInt16BE(formatMarker, headerBytes)
  value.writeUInt8(kinds.indexOf(entry.kind), headerBytes + 2)
  value.writeUInt32BE(previousHash, headerBytes + 3)
  payload.copy(value, headerBytes + chainedBytes)
  value.writeUInt32BE(crc32c(value.subarray(headerBytes)), 8)
  return { value, hash: hashOf(value) }
}

/**
 * Throws DecodeError if the value is corrupt or does not chain to `previousHash`. An undefined
 * `previousHash` skips the chain check.
 */
export function decodeEntry(
  index: bigint,
  value: Buffer,
  previousHash: number | undefined,
): StoredEntry {
  if (value.length < headerBytes || crc32c(value.subarray(headerBytes)) !== value.readUInt32BE(8)) {
    throw new DecodeError(`Entry ${index} is corrupt: truncated or CRC mismatch`)
  }
  const term = value.readBigUInt64BE(0)
  const hash = hashOf(value)
  if (
    value.length < headerBytes + chainedBytes ||
    value.readUInt16BE(headerBytes) !== formatMarker
  ) {
    return { entry: { index, term, kind: 'data', payload: value.subarray(headerBytes) }, hash }
  }
  const storedHash = value.readUInt32BE(headerBytes + 3)
  if (storedHash !== (previousHash ?? storedHash)) {
    throw new DecodeError(
      `Entry ${index} breaks the hash chain: expected previous hash ${previousHash}, got ${storedHash}`,
    )
  }
  const kind = kinds[value.readUInt8(headerBytes + 2)]
  const payload = value.subarray(headerBytes + chainedBytes)
  return { entry: entryOf({ index, term }, kind, payload), hash }
}

function hashOf(value: Buffer): number {
  return crc32c(value)
}

function payloadOf(entry: Entry): Buffer {
  if (entry.kind === 'data') return entry.payload
  return entry.kind === 'voters' ? encodeVoters(entry.voters) : Buffer.alloc(0)
}

function entryOf(
  position: { index: bigint; term: bigint },
  kind: (typeof kinds)[number] | undefined,
  payload: Buffer,
): Entry {
  if (kind === 'data') return { ...position, kind, payload }
  if (kind === 'noop') return { ...position, kind }
  if (kind === undefined)
    throw new DecodeError(
      `Entry ${position.index} has an unknown kind; it was written by a newer version`,
    )
  return { ...position, kind, voters: decodeVoters(payload) }
}

function encodeVoters(voters: readonly ReplicaKey[]): Buffer {
  return Buffer.from(voters.join('\n'))
}

function decodeVoters(bytes: Buffer): ReplicaKey[] {
  return bytes.length === 0 ? [] : bytes.toString().split('\n')
}
