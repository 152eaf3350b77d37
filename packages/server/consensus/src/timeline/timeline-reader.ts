/**
 * Paginated timeline reads. A reader holds only a position, so slow readers use no resources.
 * Events that expire before they are read are reported as a gap.
 */
import { type File, type FileSystem, FileSystemError } from '@naru/base'
import { type EventSegment, framesAt } from './event-segments.ts'
import { decodeEvents, decodeGap, type Frame } from './frame.ts'
import type { GapReason, TimelineGap, TimelineItem, TimelinePosition } from './timeline-item.ts'

export interface SegmentsToRead {
  readonly lastIndex: bigint
  readonly segments: readonly EventSegment[]
}

export interface PageRequest {
  readonly from: TimelinePosition
  /** Maximum number of events. The last item may exceed it. */
  readonly limit: number
  /** Events with an earlier timestamp are skipped. */
  readonly sinceMs: number
}

export interface PagePart {
  readonly items: readonly TimelineItem[]
  readonly next: TimelinePosition
}

/**
 * Reads one chunk; undefined at the end of the timeline. The result may advance without any items.
 */
export async function readPart(
  fileSystem: FileSystem,
  file: SegmentsToRead,
  request: PageRequest,
): Promise<PagePart | undefined> {
  const { from } = request
  const [oldest] = file.segments
  if (oldest === undefined) return undefined
  if (from.index < oldest.firstIndex) return skipExpired(from.index, oldest, request.sinceMs)
  const segment = segmentOf(file.segments, from)
  const position = from.cursor?.path === segment.path ? from.cursor.position : 0
  if (position >= segment.sizeBytes) return afterSegment(file, segment, from.index)
  const frames = await framesOf(fileSystem, file, { segment, position })
  if (frames === undefined) return { items: [], next: { index: from.index } }
  if (frames.length === 0) return skipUnreadable(file, segment, from.index)
  return itemsOf(frames, { ...request, path: segment.path, position })
}

function skipExpired(index: bigint, oldest: EventSegment, sinceMs: number): PagePart {
  const next = { index: oldest.firstIndex }
  const isInRange = oldest.firstMs > sinceMs
  const gap = gapOf(index, oldest.firstIndex - 1n, 'retention')
  return { items: isInRange ? [gap] : [], next }
}

/** The segment of the position's cursor, or else the last one that may contain its index. */
function segmentOf(segments: readonly EventSegment[], from: TimelinePosition): EventSegment {
  const open = segments.find(({ path }) => path === from.cursor?.path)
  return (open ?? segments.findLast(({ firstIndex }) => firstIndex <= from.index)) as EventSegment
}

/** Advances to the next segment, whose first index reveals whether this one lost its tail. */
function afterSegment(
  { segments }: SegmentsToRead,
  segment: EventSegment,
  index: bigint,
): PagePart | undefined {
  const next = segments[segments.indexOf(segment) + 1]
  if (next === undefined) return undefined
  const cursor = { path: next.path, position: 0 }
  if (index >= next.firstIndex) return { items: [], next: { index, cursor } }
  const gap = gapOf(index, next.firstIndex - 1n, 'unreadable')
  return { items: [gap], next: { index: next.firstIndex, cursor } }
}

/** Skips the remainder of a corrupt segment. */
function skipUnreadable(
  { segments, lastIndex }: SegmentsToRead,
  segment: EventSegment,
  index: bigint,
): PagePart {
  const cursor = { path: segment.path, position: segment.sizeBytes }
  if (segment !== segments.at(-1) || index > lastIndex)
    return { items: [], next: { index, cursor } }
  return {
    items: [gapOf(index, lastIndex, 'unreadable')],
    next: { index: lastIndex + 1n, cursor },
  }
}

/** Undefined if the segment was deleted concurrently. */
async function framesOf(
  fileSystem: FileSystem,
  { segments }: SegmentsToRead,
  location: { segment: EventSegment; position: number },
): Promise<Frame[] | undefined> {
  const { segment, position } = location
  const { path, sizeBytes } = segment
  let file: File
  try {
    file = await fileSystem.open(path, 'read')
  } catch (error) {
    const isAbsent = error instanceof FileSystemError && error.code === 'ENOENT'
    if (isAbsent && !segments.includes(segment)) return undefined
    throw error
  }
  try {
    return await framesAt(file, position, sizeBytes)
  } finally {
    await file.close()
  }
}

function itemsOf(
  frames: readonly Frame[],
  request: PageRequest & { readonly path: string; readonly position: number },
): PagePart {
  const { limit, sinceMs, path } = request
  const items: TimelineItem[] = []
  let { position } = request
  let { index } = request.from
  let count = 0
  for (const frame of frames) {
    if (count >= limit) break
    position += frame.sizeBytes
    if (frame.index < index) continue
    const item = frame.timeMs < sinceMs ? undefined : itemOf(frame, index)
    if (item !== undefined) items.push(item)
    if (item?.kind === 'events') count += item.events.length
    index = frame.isLast ? frame.index + 1n : frame.index
  }
  return { items, next: { index, cursor: { path, position } } }
}

function itemOf(frame: Frame, index: bigint): TimelineItem | undefined {
  if (frame.kind === 'mark') return undefined
  if (frame.kind === 'events') return decodeEvents(frame)
  const gap = decodeGap(frame)
  return gap.fromIndex < index ? { ...gap, fromIndex: index } : gap
}

function gapOf(fromIndex: bigint, index: bigint, reason: GapReason): TimelineGap {
  return { kind: 'gap', fromIndex, index, reason }
}
