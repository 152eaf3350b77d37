/**
 * The stored forms of a snapshot and of a page. The version is a byte, the hash of a key is a
 * double, and all other numbers are varints:
 *
 *     snapshot: summary, number of epochs, epoch..., range...
 *     summary:  version, end offset, end offset - start offset, unfinished records, dead letters,
 *               [deleted records]
 *     epoch:    leader epoch, end offset - its start offset
 *     page:     range...
 *     range:    distance from the previous range, size - 1, attributes, [not-before time], [key],
 *               [holder, 8 unused bytes], [error]
 *
 * The attributes are `deliveryCount << 8 | flags | cause`. A time is relative to the previous one.
 * A holder is an index into the earlier ones, and a new one is followed by its text. A range takes
 * 3 bytes, or about 8 with a time. A flag in the version byte announces the deleted records.
 *
 * Version 1 has no pages, and its attributes are `deliveryCount << 3 | hasTime | cause`. Version 0
 * also has neither the number of dead letters nor the epochs.
 */
import { assert, ByteReader, ByteWriter, DecodeError } from '@naru/base'
import {
  countOf,
  type EncodedPage,
  maxDeliveryCount,
  type StoredSnapshot,
  type Totals,
  totalsOf,
  type UnfinishedRange,
} from '../snapshot.ts'

export interface SnapshotSummary extends Totals {
  readonly endOffset: bigint
  readonly deletedCount: bigint
}

/** The ranges lie from `fromOffset` up to `endOffset`, exclusive. */
interface Layout {
  readonly version: number
  readonly fromOffset: bigint
  readonly endOffset: bigint
}

const unpagedVersion = 1
const pagedVersion = 2
const deletedCountFlag = 0x40
const causes = [undefined, 'rejected', 'deliveryCountExceeded', 'delayRefused'] as const
const flags = { time: 4, wasAbandoned: 8, noKey: 16, key: 32, holder: 64, error: 128 }
const maxOffset = 2n ** 63n - 1n
/** Far above any window, and low enough for sums of sizes to be exact. */
const maxUnfinishedCount = 2 ** 48

export function encodeSnapshot(snapshot: StoredSnapshot): Buffer {
  const { endOffset, ranges, lineage, deletedCount = 0n } = snapshot
  const { startOffset, unfinishedCount, archivingCount } = totalsOf(snapshot)
  const version = snapshot.totals === undefined ? unpagedVersion : pagedVersion
  const writer = new ByteWriter(96 + 8 * ranges.length)
  writer.int8(deletedCount > 0n ? version | deletedCountFlag : version)
  writer.varlong(endOffset)
  writer.varlong(endOffset - startOffset)
  writer.varlong(BigInt(unfinishedCount))
  writer.varlong(BigInt(archivingCount))
  if (deletedCount > 0n) writer.varlong(deletedCount)
  writer.unsignedVarint(lineage.length)
  for (const epoch of lineage) {
    writer.varint(epoch.epoch)
    writer.varlong(endOffset - epoch.startOffset)
  }
  writeRanges(writer, ranges, { version, fromOffset: startOffset, endOffset })
  return writer.finish()
}

/** The epoch of the snapshot's writer is all the lineage of version 0. Throws DecodeError. */
export function decodeSnapshot(bytes: Buffer, leaderEpoch = -1): StoredSnapshot {
  const reader = new ByteReader(bytes)
  const { endOffset, deletedCount, ...totals } = readSummary(reader)
  const version = (bytes[0] as number) & ~deletedCountFlag
  const readEpoch = () => ({ epoch: reader.varint(), startOffset: endOffset - reader.varlong() })
  const lineage =
    version === 0
      ? [{ epoch: leaderEpoch, startOffset: endOffset }]
      : Array.from({ length: reader.unsignedVarint() }, readEpoch)
  const ranges = readRanges(reader, { version, fromOffset: totals.startOffset, endOffset })
  const snapshot = { endOffset, ranges, lineage, deletedCount: deletedCount || undefined }
  if (version === pagedVersion) return { ...snapshot, totals }
  checkCount(countOf(ranges), totals)
  return snapshot
}

/** A record that the state omits would never be delivered again. Throws DecodeError. */
export function checkCount(count: number, { unfinishedCount }: Totals): void {
  const expected = Math.min(unfinishedCount, maxUnfinishedCount)
  if (count !== expected)
    throw new DecodeError(`A share snapshot must list ${expected} records, got ${count}`)
}

export function encodePage(ranges: readonly UnfinishedRange[], offset: bigint): EncodedPage {
  const writer = new ByteWriter(16 * ranges.length)
  writeRanges(writer, ranges, { version: pagedVersion, fromOffset: offset, endOffset: maxOffset })
  return writer.finish().toString('latin1')
}

/** Throws DecodeError, also if a range reaches `endOffset`. */
export function decodePage(page: EncodedPage, offset: bigint, endOffset = maxOffset) {
  const reader = new ByteReader(Buffer.from(page, 'latin1'))
  return readRanges(reader, { version: pagedVersion, fromOffset: offset, endOffset })
}

/** Reads no ranges. Throws DecodeError. */
export function summarizeSnapshot(bytes: Buffer): SnapshotSummary {
  return readSummary(new ByteReader(bytes))
}

export function writeString(writer: ByteWriter, value: string): void {
  writer.unsignedVarint(Buffer.byteLength(value))
  writer.utf8(value)
}

export function readString(reader: ByteReader): string {
  return reader.utf8(reader.unsignedVarint())
}

function readSummary(reader: ByteReader): SnapshotSummary {
  const versionByte = reader.int8()
  const version = versionByte & ~deletedCountFlag
  if (version < 0 || version > pagedVersion) {
    const expected = `in [0, ${pagedVersion}]`
    throw new DecodeError(`A share snapshot's version must be ${expected}, got ${version}`)
  }
  const endOffset = reader.varlong()
  const startOffset = endOffset - reader.varlong()
  if (startOffset < 0n || startOffset > endOffset) {
    const expected = `in [0, ${endOffset}]`
    throw new DecodeError(`A share snapshot's start offset must be ${expected}, got ${startOffset}`)
  }
  const unfinishedCount = Number(reader.varlong())
  const archivingCount = version === 0 ? 0 : Number(reader.varlong())
  const deletedCount = versionByte & deletedCountFlag ? reader.varlong() : 0n
  return { startOffset, endOffset, unfinishedCount, archivingCount, deletedCount }
}

function writeRanges(writer: ByteWriter, ranges: readonly UnfinishedRange[], layout: Layout): void {
  const holders: string[] = []
  let nextOffset = layout.fromOffset
  let previousMs = 0
  for (const range of ranges) {
    // No leader could load such a range.
    const problem = validateRange(range, nextOffset, layout.endOffset)
    assert(problem === undefined, problem ?? '')
    const { firstOffset, lastOffset, keyHash, holder, error } = range
    writer.varlong(firstOffset - nextOffset)
    writer.varlong(lastOffset - firstOffset)
    writer.unsignedVarint(attributesOf(range, layout.version))
    nextOffset = lastOffset + 1n
    const timeMs = Math.ceil(range.notBeforeMs)
    if (timeMs !== 0) {
      writer.varlong(BigInt(timeMs - previousMs))
      previousMs = timeMs
    }
    if (layout.version < pagedVersion) continue
    if (typeof keyHash === 'number') writer.float64(keyHash)
    if (holder !== undefined) {
      const index = holders.indexOf(holder)
      writer.unsignedVarint(index < 0 ? holders.push(holder) - 1 : index)
      if (index < 0) writeString(writer, holder)
      // Brokers of the baseline read this as the time until which retention keeps the records.
      writer.float64(Number.POSITIVE_INFINITY)
    }
    if (error !== undefined) writeString(writer, error)
  }
}

function attributesOf(range: UnfinishedRange, version: number): number {
  const { deliveryCount, deadLetterCause, keyHash } = range
  const time = range.notBeforeMs === 0 ? 0 : flags.time
  if (version < pagedVersion) {
    // A broker that knows only this version would deliver a record with an unknown cause.
    const cause = deadLetterCause === 'delayRefused' ? 'rejected' : deadLetterCause
    return (deliveryCount << 3) | time | causes.indexOf(cause)
  }
  return (
    (deliveryCount << 8) |
    (range.error === undefined ? 0 : flags.error) |
    (range.holder === undefined ? 0 : flags.holder) |
    (keyHash === undefined ? 0 : keyHash === null ? flags.noKey : flags.key) |
    (range.wasAbandoned ? flags.wasAbandoned : 0) |
    time |
    causes.indexOf(deadLetterCause)
  )
}

function readRanges(reader: ByteReader, { version, fromOffset, endOffset }: Layout) {
  const ranges: UnfinishedRange[] = []
  const holders: string[] = []
  const readHolder = () => {
    const holder = holders[reader.unsignedVarint()] ?? add(holders, readString(reader))
    reader.float64()
    return holder
  }
  let nextOffset = fromOffset
  let previousMs = 0
  while (reader.remaining > 0) {
    const firstOffset = nextOffset + reader.varlong()
    const lastOffset = firstOffset + reader.varlong()
    const stored = reader.unsignedVarint()
    const bits = version < pagedVersion ? stored & 7 : stored
    if (bits & flags.time) previousMs += Number(reader.varlong())
    const range = {
      firstOffset,
      lastOffset,
      deliveryCount: stored >>> (version < pagedVersion ? 3 : 8),
      notBeforeMs: bits & flags.time ? previousMs : 0,
      deadLetterCause: causes[bits & 3],
      wasAbandoned: bits & flags.wasAbandoned ? true : undefined,
      keyHash: bits & flags.key ? reader.float64() : bits & flags.noKey ? null : undefined,
      holder: bits & flags.holder ? readHolder() : undefined,
      error: bits & flags.error ? readString(reader) : undefined,
    }
    const problem = validateRange(range, nextOffset, endOffset)
    if (problem !== undefined) throw new DecodeError(problem)
    ranges.push(range)
    nextOffset = lastOffset + 1n
  }
  return ranges
}

function add(list: string[], value: string): string {
  list.push(value)
  return value
}

/** Checks what `SharePartition` asserts, so that corrupt state is an error instead of a crash. */
function validateRange(
  { firstOffset, lastOffset, deliveryCount, deadLetterCause, holder }: UnfinishedRange,
  fromOffset: bigint,
  endOffset: bigint,
): string | undefined {
  if (firstOffset < fromOffset || lastOffset < firstOffset || lastOffset >= endOffset)
    return `A share snapshot's range must be within [${fromOffset}, ${endOffset}), got ${firstOffset}-${lastOffset}`
  if (holder !== undefined && deadLetterCause !== undefined)
    return `A share snapshot's dead letter must have no holder, got one at offset ${firstOffset}`
  // An available record has another attempt ahead.
  const maxCount = deadLetterCause === undefined ? maxDeliveryCount - 1 : maxDeliveryCount
  if (deliveryCount >= 0 && deliveryCount <= maxCount) return undefined
  return `A share snapshot's delivery count must be in [0, ${maxCount}], got ${deliveryCount}`
}
