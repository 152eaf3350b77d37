/**
 * The write queue of the timeline, the on-disk list of cluster events such as elections. Items are
 * ordered by the index of their metadata log entry. The queue is bounded, and dropped events become
 * a *gap*, so that readers know of them. The last gap is *open*: it grows until the next item is
 * queued. A *mark* states that there were no further events up to its index.
 */
import type { FrameBatch } from './event-segments.ts'
import { encodeFrame, type Mark } from './frame.ts'
import type { EntryEvents, GapReason, TimelineGap, TimelineItem } from './timeline-item.ts'

/**
 * Soft limit on queued events; a single entry may exceed it. Fencing the leader of 30,000
 * partitions produces 60,000 events.
 */
const maxPendingEvents = 1 << 16
/** Events in one frame: about 2 ms of encoding. */
const maxFrameEvents = 256
const maxBatchEvents = 1_024

export class PendingItems {
  #items: (TimelineItem | Mark)[] = []
  /** Number of events of the first item that are already written. */
  #offset = 0
  #events = 0
  #consumed = { items: 0, offset: 0, events: 0 }
  #gap: TimelineGap | undefined

  get isEmpty(): boolean {
    return this.#items.length === 0
  }

  /** Whether the events take several batches to write. */
  get isLarge(): boolean {
    return this.#events > maxBatchEvents
  }

  get isHalfFull(): boolean {
    return this.#events >= maxPendingEvents / 2
  }

  /** The open gap after the queued items. It is written before the next event. */
  get gap(): TimelineGap | undefined {
    return this.#gap
  }

  /** Queues an entry's events, or records a gap if the queue is full. */
  add(item: EntryEvents): void {
    const { index, events } = item
    if (this.#events >= maxPendingEvents) {
      this.recordGap(index, index, 'overload')
      return
    }
    this.#closeGap()
    this.#items.push(item)
    this.#events += events.length
  }

  /** Records that there are no further events up to `index`. */
  mark(index: bigint): void {
    this.#closeGap()
    if (this.#items.at(-1)?.kind === 'mark') this.#items.pop()
    this.#items.push({ kind: 'mark', index })
  }

  recordGap(fromIndex: bigint, index: bigint, reason: GapReason): void {
    this.#gap = { kind: 'gap', fromIndex: this.#gap?.fromIndex ?? fromIndex, index, reason }
  }

  /** Drops all queued items and records them as a gap. */
  dropAll(): void {
    const items = this.#items.filter((item) => item.kind !== 'mark')
    const [first] = items
    const last = this.#gap ?? items.at(-1)
    this.#items = []
    this.#offset = 0
    this.#events = 0
    if (first === undefined || last === undefined) return
    this.#gap = undefined
    this.recordGap(first.kind === 'gap' ? first.fromIndex : first.index, last.index, 'disk')
  }

  /**
   * The next batch for a file that covers up to `lastIndex`. Its items stay queued until
   * `markWritten`.
   */
  next(lastIndex: bigint, nowMs: number): FrameBatch | undefined {
    this.#skip(lastIndex)
    const frames: Buffer[] = []
    const times: number[] = []
    const consumed = { items: 0, offset: this.#offset, events: 0 }
    let coveredIndex = lastIndex
    while (consumed.events < maxBatchEvents) {
      const item = this.#items[consumed.items]
      if (item === undefined) break
      if (item.kind === 'mark' && item.index <= coveredIndex) {
        consumed.items++
        continue
      }
      const slice = sliceOf(item, consumed.offset, coveredIndex)
      const timeMs = timeOf(slice, nowMs)
      frames.push(encodeFrame(slice, timeMs))
      times.push(timeMs)
      const count = slice.kind === 'events' ? slice.events.length : 0
      consumed.events += count
      const isDone = slice.kind !== 'events' || slice.isLast
      consumed.offset = isDone ? 0 : consumed.offset + count
      if (!isDone) continue
      consumed.items++
      coveredIndex = item.index
    }
    const startsEntry = this.#offset === 0
    this.#consumed = consumed
    if (frames.length === 0) {
      this.markWritten()
      return undefined
    }
    const [firstMs, lastMs] = [times[0] as number, times.at(-1) as number]
    return { frames, startsEntry, lastIndex: coveredIndex, firstMs, lastMs }
  }

  /** Dequeues the batch last returned by `next`. */
  markWritten(): void {
    this.#items.splice(0, this.#consumed.items)
    this.#offset = this.#consumed.offset
    this.#events -= this.#consumed.events
  }

  #closeGap(): void {
    if (this.#gap === undefined) return
    this.#items.push(this.#gap)
    this.#gap = undefined
  }

  /** Skips items that the file already contains. */
  #skip(lastIndex: bigint): void {
    for (let [first] = this.#items; first !== undefined && first.index <= lastIndex;) {
      this.#items.shift()
      if (first.kind === 'events') this.#events -= first.events.length - this.#offset
      this.#offset = 0
      first = this.#items[0]
    }
  }
}

/** The part of an item that fits into one frame. */
function sliceOf(
  item: TimelineItem | Mark,
  offset: number,
  lastIndex: bigint,
): TimelineItem | Mark {
  if (item.kind === 'mark') return item
  if (item.kind === 'gap') {
    return item.fromIndex > lastIndex ? item : { ...item, fromIndex: lastIndex + 1n }
  }
  const { events } = item
  const limit = Math.min(offset + maxFrameEvents, events.length)
  const [first] = events.slice(offset, offset + 1)
  let end = offset + 1
  while (
    end < limit &&
    events[end]?.timestampMs === first?.timestampMs &&
    events[end]?.cause === first?.cause
  ) {
    end++
  }
  return { ...item, events: events.slice(offset, end), isLast: end === events.length }
}

/** The controller's timestamp for the item if known, otherwise `nowMs`. */
function timeOf(item: TimelineItem | Mark, nowMs: number): number {
  const timestampMs = item.kind === 'events' ? (item.events[0]?.timestampMs ?? -1) : -1
  return timestampMs < 0 ? nowMs : timestampMs
}
