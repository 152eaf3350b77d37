/**
 * The format of one round of the journal. Little-endian, padded to 4 KiB: a header of 56 bytes, a
 * table with 72 bytes for each entry, then the payloads. The checksum covers header and table;
 * payloads are record batches with their own checksums.
 */
import { assert, crc32c, readInt64LE, writeInt64LE } from '@naru/base'
import {
  baseOffsetAt,
  batchHeaderBytes,
  batchSizeAt,
  isCrcValid,
  lastOffsetAt,
  leaderEpochAt,
  magicAt,
} from '@naru/records'

export const pageBytes = 4096
const magic = 0x4e524a31
const version = 1
const headerBytes = 56
const entryBytes = 72
const crcPosition = 52
const entryKinds = ['append', 'truncate', 'in-place'] as const

/** Bounds the table to 600 KB. */
export const maxRoundEntries = 8192
/** Upper bound on the round size. Larger appends are written in place. */
export const roundBytesLimit = 10 << 20

/**
 * Describes contiguous batches of one log in one segment. Only `append` entries have a payload:
 * `in-place` batches are already durable in their segment, and a `truncate` entry carries the new
 * log end offset in `baseOffset` and `nextOffset`.
 */
export interface JournalEntry {
  readonly kind: (typeof entryKinds)[number]
  /** 16 bytes. */
  readonly logId: Buffer
  readonly baseOffset: bigint
  readonly nextOffset: bigint
  readonly segmentBaseOffset: bigint
  readonly position: number
  readonly lengthBytes: number
  readonly leaderEpoch: number
}

export interface RoundLocation {
  readonly lsn: bigint
  readonly fileNumber: number
  /** Byte position in the journal file: a multiple of 4 KiB. */
  readonly position: number
}

export interface RoundHeader extends RoundLocation {
  readonly runId: Buffer
  /**
   * All rounds up to this LSN were durable when this round was written, which makes it their
   * witness.
   */
  readonly durableLsn: bigint
  readonly lengthBytes: number
  readonly entryCount: number
}

export interface PlannedEntry extends JournalEntry {
  readonly buffers: readonly Buffer[]
}

export interface RecoveredEntry extends JournalEntry {
  readonly payload: Buffer
}

/** Returns the padded on-disk size of a round with these entries. */
export function roundSize(entries: readonly JournalEntry[]): number {
  let bytes = headerBytes + entries.length * entryBytes
  for (const { kind, lengthBytes } of entries) if (kind === 'append') bytes += lengthBytes
  return Math.ceil(bytes / pageBytes) * pageBytes
}

/** Writes the round to the start of `target`, which holds at least `header.lengthBytes`. */
export function encodeRound(
  target: Buffer,
  header: Omit<RoundHeader, 'entryCount'>,
  entries: readonly PlannedEntry[],
): void {
  assert(target.length >= header.lengthBytes, 'Journal buffer is smaller than the round')
  writeHeader(target, header, entries.length)
  let payloadPosition = headerBytes + entries.length * entryBytes
  let start = headerBytes
  for (const entry of entries) {
    writeEntry(target, start, entry, payloadPosition)
    start += entryBytes
    for (const buffer of entry.buffers) {
      target.set(buffer, payloadPosition)
      payloadPosition += buffer.length
    }
  }
  target.fill(0, payloadPosition, header.lengthBytes)
  target.writeUInt32LE(tableChecksum(target, entries.length), crcPosition)
}

/** Returns the size of the header and table, if the page has the round magic and this run id. */
export function tableBytesOf(page: Buffer, runId: Buffer): number | undefined {
  if (page.readUInt32LE(0) !== magic || !runId.equals(page.subarray(8, 24))) return undefined
  return headerBytes + Math.min(page.readUInt16LE(6), maxRoundEntries) * entryBytes
}

/** Returns the unverified LSN, if the page has the round magic and this run id. */
export function lsnOf(page: Buffer, runId: Buffer): bigint | undefined {
  return tableBytesOf(page, runId) === undefined ? undefined : readInt64LE(page, 24)
}

/**
 * Decodes the header at `start`, if it is valid and was written for `location`. Does not verify
 * payloads.
 */
export function decodeRoundHeader(
  bytes: Buffer,
  start: number,
  location: { runId: Buffer; fileNumber: number; position: number },
): RoundHeader | undefined {
  if (bytes.length - start < headerBytes || bytes.readUInt32LE(start) !== magic) return undefined
  const entryCount = bytes.readUInt16LE(start + 6)
  const round = bytes.subarray(start)
  if (round.readUInt16LE(4) !== version || entryCount > maxRoundEntries) return undefined
  if (round.length < headerBytes + entryCount * entryBytes) return undefined
  if (tableChecksum(round, entryCount) !== round.readUInt32LE(crcPosition)) return undefined
  const runId = round.subarray(8, 24)
  const fileNumber = round.readUInt32LE(44)
  const position = round.readUInt32LE(48) * pageBytes
  if (!runId.equals(location.runId)) return undefined
  if (fileNumber !== location.fileNumber || position !== location.position) return undefined
  return {
    runId,
    entryCount,
    lsn: readInt64LE(round, 24),
    durableLsn: readInt64LE(round, 32),
    lengthBytes: round.readUInt32LE(40),
    fileNumber,
    position,
  }
}

/**
 * Decodes the entries of a round. Returns undefined if any payload is corrupt: rounds are atomic.
 */
export function decodeRoundEntries(
  round: Buffer,
  header: RoundHeader,
): RecoveredEntry[] | undefined {
  if (round.length < header.lengthBytes) return undefined
  const entries: RecoveredEntry[] = []
  for (let i = 0; i < header.entryCount; i++) {
    const entry = readEntry(round, headerBytes + i * entryBytes)
    if (entry === undefined || !hasValidPayload(entry)) return undefined
    entries.push(entry)
  }
  return entries
}

function writeHeader(
  target: Buffer,
  header: Omit<RoundHeader, 'entryCount'>,
  entryCount: number,
): void {
  target.writeUInt32LE(magic, 0)
  target.writeUInt16LE(version, 4)
  target.writeUInt16LE(entryCount, 6)
  target.set(header.runId, 8)
  writeInt64LE(target, header.lsn, 24)
  writeInt64LE(target, header.durableLsn, 32)
  target.writeUInt32LE(header.lengthBytes, 40)
  target.writeUInt32LE(header.fileNumber, 44)
  target.writeUInt32LE(header.position / pageBytes, 48)
}

function writeEntry(
  target: Buffer,
  start: number,
  entry: JournalEntry,
  payloadPosition: number,
): void {
  target.writeUInt32LE(1 + entryKinds.indexOf(entry.kind), start)
  target.set(entry.logId, start + 4)
  writeInt64LE(target, entry.baseOffset, start + 20)
  writeInt64LE(target, entry.nextOffset, start + 28)
  writeInt64LE(target, entry.segmentBaseOffset, start + 36)
  target.writeUInt32LE(entry.position, start + 44)
  target.writeUInt32LE(entry.lengthBytes, start + 48)
  target.writeInt32LE(entry.leaderEpoch, start + 52)
  target.writeUInt32LE(payloadPosition, start + 56)
  target.fill(0, start + 60, start + entryBytes)
}

function readEntry(round: Buffer, start: number): RecoveredEntry | undefined {
  const kind = entryKinds[round.readUInt32LE(start) - 1]
  const lengthBytes = round.readUInt32LE(start + 48)
  const payloadPosition = round.readUInt32LE(start + 56)
  const payloadBytes = kind === 'append' ? lengthBytes : 0
  if (kind === undefined || payloadPosition + payloadBytes > round.length) return undefined
  return {
    kind,
    logId: Buffer.from(round.subarray(start + 4, start + 20)),
    baseOffset: readInt64LE(round, start + 20),
    nextOffset: readInt64LE(round, start + 28),
    segmentBaseOffset: readInt64LE(round, start + 36),
    position: round.readUInt32LE(start + 44),
    lengthBytes,
    leaderEpoch: round.readInt32LE(start + 52),
    payload: round.subarray(payloadPosition, payloadPosition + payloadBytes),
  }
}

/** Whether the payload consists of valid, contiguous batches that match the entry. */
function hasValidPayload(entry: RecoveredEntry): boolean {
  const { kind, payload, baseOffset, nextOffset, leaderEpoch } = entry
  if (kind === 'in-place') return true
  let start = 0
  let expected = baseOffset
  while (start < payload.length) {
    if (payload.length - start < batchHeaderBytes) return false
    const size = batchSizeAt(payload, start)
    if (size < batchHeaderBytes || start + size > payload.length) return false
    // The batch CRC does not cover these fields.
    const matchesEntry =
      magicAt(payload, start) === 2 &&
      baseOffsetAt(payload, start) === expected &&
      leaderEpochAt(payload, start) === leaderEpoch
    if (!matchesEntry || !isCrcValid(payload, start, size)) return false
    expected = lastOffsetAt(payload, start) + 1n
    start += size
  }
  return expected === nextOffset
}

function tableChecksum(round: Buffer, entryCount: number): number {
  const beforeCrc = crc32c(round.subarray(0, crcPosition))
  return crc32c(round.subarray(headerBytes, headerBytes + entryCount * entryBytes), beforeCrc)
}
