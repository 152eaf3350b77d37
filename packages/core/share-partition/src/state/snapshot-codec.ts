/**
 * The stored form of a snapshot. All fields but the first are varints:
 *
 *     snapshot: summary, number of epochs, epoch..., range...
 *     summary:  version, end offset, end offset - start offset, unfinished records, dead letters
 *     epoch:    leader epoch, end offset - its start offset
 *     range:    distance from the previous range, size - 1, attributes, [not-before time]
 *
 * The attributes are `deliveryCount << 3 | hasTime << 2 | cause`. A time is relative to the
 * previous one. A range takes 3 bytes, or about 8 with a time. Version 0 has neither the number of
 * dead letters nor the epochs.
 */
import { assert, ByteReader, ByteWriter, DecodeError } from '@naru/base'
import {
  countOf,
  maxDeliveryCount,
  type StoredSnapshot,
  startOffsetOf,
  type UnfinishedRange,
} from '../snapshot.ts'

export interface SnapshotSummary {
  readonly startOffset: bigint
  readonly endOffset: bigint
  readonly unfinishedCount: number
  /** The unfinished records that await their dead letters. */
  readonly archivingCount: number
}

const version = 1
const causes = [undefined, 'rejected', 'deliveryCountExceeded'] as const
const hasTimeBit = 4
/** Far above any window, and low enough for sums of sizes to be exact. */
const maxUnfinishedCount = 2 ** 48

export function encodeSnapshot(snapshot: StoredSnapshot): Buffer {
  const { endOffset, ranges, lineage } = snapshot
  const writer = new ByteWriter(96 + 4 * ranges.length)
  let nextOffset = startOffsetOf(snapshot)
  let previousMs = 0
  writer.int8(version)
  writer.varlong(endOffset)
  writer.varlong(endOffset - nextOffset)
  writer.varlong(BigInt(countOf(ranges)))
  const archiving = ranges.filter(({ deadLetterCause }) => deadLetterCause !== undefined)
  writer.varlong(BigInt(countOf(archiving)))
  writer.unsignedVarint(lineage.length)
  for (const { epoch, startOffset } of lineage) {
    writer.varint(epoch)
    writer.varlong(endOffset - startOffset)
  }
  for (const range of ranges) {
    // No leader could load such a snapshot.
    const problem = validateRange(range, nextOffset, endOffset)
    assert(problem === undefined, problem ?? '')
    const { firstOffset, lastOffset, deliveryCount, notBeforeMs, deadLetterCause } = range
    const timeMs = Math.ceil(notBeforeMs)
    writer.varlong(firstOffset - nextOffset)
    writer.varlong(lastOffset - firstOffset)
    const flags = (timeMs === 0 ? 0 : hasTimeBit) | causes.indexOf(deadLetterCause)
    writer.unsignedVarint((deliveryCount << 3) | flags)
    nextOffset = lastOffset + 1n
    if (timeMs === 0) continue
    writer.varlong(BigInt(timeMs - previousMs))
    previousMs = timeMs
  }
  return writer.finish()
}

/** The epoch of the snapshot's writer is all the lineage of version 0. Throws DecodeError. */
export function decodeSnapshot(bytes: Buffer, leaderEpoch = -1): StoredSnapshot {
  const reader = new ByteReader(bytes)
  const { startOffset, endOffset, unfinishedCount } = readSummary(reader)
  const readEpoch = () => ({ epoch: reader.varint(), startOffset: endOffset - reader.varlong() })
  const lineage =
    bytes[0] === 0
      ? [{ epoch: leaderEpoch, startOffset: endOffset }]
      : Array.from({ length: reader.unsignedVarint() }, readEpoch)
  const ranges: UnfinishedRange[] = []
  let nextOffset = startOffset
  let previousMs = 0
  while (reader.remaining > 0) {
    const firstOffset = nextOffset + reader.varlong()
    const lastOffset = firstOffset + reader.varlong()
    const attributes = reader.unsignedVarint()
    const hasTime = (attributes & hasTimeBit) !== 0
    if (hasTime) previousMs += Number(reader.varlong())
    const range = {
      firstOffset,
      lastOffset,
      deliveryCount: attributes >>> 3,
      notBeforeMs: hasTime ? previousMs : 0,
      deadLetterCause: causes[attributes & 3],
    }
    const problem = validateRange(range, nextOffset, endOffset)
    if (problem !== undefined) throw new DecodeError(problem)
    ranges.push(range)
    nextOffset = lastOffset + 1n
  }
  const count = countOf(ranges)
  const expected = Math.min(unfinishedCount, maxUnfinishedCount)
  if (count !== expected)
    throw new DecodeError(`A share snapshot must list ${expected} records, got ${count}`)
  return { endOffset, ranges, lineage }
}

/** Reads no ranges. Throws DecodeError. */
export function summarizeSnapshot(bytes: Buffer): SnapshotSummary {
  return readSummary(new ByteReader(bytes))
}

function readSummary(reader: ByteReader): SnapshotSummary {
  const stored = reader.int8()
  if (stored < 0 || stored > version)
    throw new DecodeError(`A share snapshot's version must be in [0, ${version}], got ${stored}`)
  const endOffset = reader.varlong()
  const startOffset = endOffset - reader.varlong()
  const unfinishedCount = Number(reader.varlong())
  const archivingCount = stored === 0 ? 0 : Number(reader.varlong())
  return { startOffset, endOffset, unfinishedCount, archivingCount }
}

/** Checks what `SharePartition` asserts, so that corrupt state is an error instead of a crash. */
function validateRange(
  { firstOffset, lastOffset, deliveryCount, deadLetterCause }: UnfinishedRange,
  fromOffset: bigint,
  endOffset: bigint,
): string | undefined {
  if (firstOffset < fromOffset || lastOffset < firstOffset || lastOffset >= endOffset)
    return `A share snapshot's range must be within [${fromOffset}, ${endOffset}), got ${firstOffset}-${lastOffset}`
  // An available record has another attempt ahead.
  const maxCount = deadLetterCause === undefined ? maxDeliveryCount - 1 : maxDeliveryCount
  if (deliveryCount >= 0 && deliveryCount <= maxCount) return undefined
  return `A share snapshot's delivery count must be in [0, ${maxCount}], got ${deliveryCount}`
}
