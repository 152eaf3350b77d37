/**
 * A timeline file record: length (4), CRC-32C of the remainder (4), kind (1), end-of-entry flag
 * (1), index (8), timestamp in ms (8), content. A frame holds events of one entry, a gap, or a mark
 * stating that no events are missing up to its index.
 */
import { crc32c, DecodeError } from '@naru/base'
import { decodeTimelineEvents, encodeTimelineEvents } from '@naru/metadata'
import {
  type EntryEvents,
  gapReasons,
  type TimelineGap,
  type TimelineItem,
} from './timeline-item.ts'

const prefixBytes = 8
const headerBytes = 18
/** Guards against a corrupt length. Real frames are smaller than 200 KB. */
const maxBodyBytes = 4 << 20
const kinds = ['events', 'gap', 'mark'] as const

export interface Frame {
  readonly kind: (typeof kinds)[number]
  readonly isLast: boolean
  /** The last index that the frame covers. For events, the entry is complete only if `isLast`. */
  readonly index: bigint
  readonly timeMs: number
  readonly content: Buffer
  readonly sizeBytes: number
}

export interface Mark {
  readonly kind: 'mark'
  readonly index: bigint
}

export function encodeFrame(item: TimelineItem | Mark, timeMs: number): Buffer {
  const content = contentOf(item)
  const frame = Buffer.allocUnsafe(prefixBytes + headerBytes + content.length)
  frame.writeUInt32BE(headerBytes + content.length, 0)
  frame.writeUInt8(kinds.indexOf(item.kind), 8)
  frame.writeUInt8(item.kind !== 'events' || item.isLast ? 1 : 0, 9)
  frame.writeBigUInt64BE(item.index, 10)
  frame.writeBigInt64BE(BigInt(timeMs), 18)
  content.copy(frame, prefixBytes + headerBytes)
  frame.writeUInt32BE(crc32c(frame.subarray(prefixBytes)), 4)
  return frame
}

/**
 * The frame at `position`, the required byte count if it is incomplete, or undefined if it is
 * invalid.
 */
export function frameAt(bytes: Buffer, position: number): Frame | number | undefined {
  const remaining = bytes.length - position
  if (remaining < prefixBytes) return prefixBytes
  const bodyBytes = bytes.readUInt32BE(position)
  if (bodyBytes < headerBytes || bodyBytes > maxBodyBytes) return undefined
  const sizeBytes = prefixBytes + bodyBytes
  if (remaining < sizeBytes) return sizeBytes
  const body = bytes.subarray(position + prefixBytes, position + sizeBytes)
  const kind = kinds[body.readUInt8(0)]
  if (kind === undefined || crc32c(body) !== bytes.readUInt32BE(position + 4)) return undefined
  return {
    kind,
    isLast: body.readUInt8(1) === 1,
    index: body.readBigUInt64BE(2),
    timeMs: Number(body.readBigInt64BE(10)),
    content: body.subarray(headerBytes),
    sizeBytes,
  }
}

export function decodeEvents({ index, isLast, content }: Frame): EntryEvents | TimelineGap {
  try {
    return { kind: 'events', index, isLast, events: decodeTimelineEvents(content) }
  } catch (error) {
    // The frame is intact but was written by a newer version.
    if (error instanceof DecodeError) {
      return { kind: 'gap', fromIndex: index, index, reason: 'unreadable' }
    }
    throw error
  }
}

export function decodeGap({ index, content }: Frame): TimelineGap {
  const reason = gapReasons[content.readUInt8(8)] ?? 'unreadable'
  return { kind: 'gap', fromIndex: content.readBigUInt64BE(0), index, reason }
}

function contentOf(item: TimelineItem | Mark): Buffer {
  if (item.kind === 'events') return encodeTimelineEvents(item.events)
  if (item.kind === 'mark') return Buffer.alloc(0)
  const content = Buffer.alloc(9)
  content.writeBigUInt64BE(item.fromIndex, 0)
  content.writeUInt8(gapReasons.indexOf(item.reason), 8)
  return content
}
