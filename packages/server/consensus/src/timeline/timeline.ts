/**
 * The timeline of cluster events, which a broker derives from applied entries and stores next to
 * the log. It is best effort: writes are asynchronous, batched and not fsynced, and a disk error
 * leaves a gap.
 */

import { SerialQueue } from '@naru/async'
import { type Clock, type FileSystem, FileSystemError, type Logger, max } from '@naru/base'
import type { TimelineEvent } from '@naru/metadata'
import { defaultTimelineLimits, EventSegments, type TimelineLimits } from './event-segments.ts'
import { PendingItems } from './pending-items.ts'
import type { TimelineGap, TimelineItem, TimelinePage, TimelinePosition } from './timeline-item.ts'
import { type PageRequest, readPart } from './timeline-reader.ts'

export interface TimelineFiles {
  readonly fileSystem: FileSystem
  /** A dedicated directory, created on the first write. */
  readonly directory: string
  readonly limits?: TimelineLimits
}

export interface TimelineOptions extends TimelineFiles {
  readonly clock: Clock
  readonly logger: Logger
  /** Whether this node stores events at present. */
  readonly isEnabled: () => boolean
  /** Called for errors other than file system failures. */
  readonly onUnexpectedError: (error: unknown) => void
}

/** Batching delay for writes. */
const lingerMs = 100
/** Batching delay while a reader is waiting. */
const readerLingerMs = 10
/** Delay for the thousands of events of a failover, whose encoding would prolong it. */
const burstLingerMs = 1_000
/** Backoff after a disk error. */
const retryBackoffMs = 60_000

export class Timeline {
  readonly #options: TimelineOptions
  readonly #pending = new PendingItems()
  readonly #waiters = new Set<() => void>()
  #segments: EventSegments | undefined
  /** Whether the existing files belong to a previous cluster. */
  #isStale = false
  /** The last index processed, including before a restart. */
  #lastIndex = 0n
  #version = 0
  #failedMs: number | undefined
  #isScheduled = false
  readonly #writes = new SerialQueue({ stopsOnFailure: true })

  constructor(options: TimelineOptions) {
    this.#options = options
  }

  /**
   * Loads existing segments; call before applying any entry. They are discarded if the log is
   * empty.
   */
  open(log: { readonly isEmpty: boolean }): Promise<void> {
    this.#isStale = log.isEmpty
    return this.#attempt(async () => {
      this.#segments = await this.#openSegments()
      this.#lastIndex = this.#segments.lastIndex
    })
  }

  /** Records the events of the entry at `index`. */
  apply(index: bigint, events: readonly TimelineEvent[]): void {
    // Startup replays entries whose events are already stored.
    if (index <= this.#lastIndex) return
    this.#lastIndex = index
    if (!this.#options.isEnabled()) {
      this.#pending.recordGap(index, index, 'observer')
      this.#wake()
      return
    }
    if (events.length === 0) return
    if (this.#isPaused) {
      this.#pending.recordGap(index, index, 'disk')
      this.#wake()
      return
    }
    this.#pending.add({ kind: 'events', index, isLast: true, events })
    if (this.#pending.isHalfFull) void this.flush()
    else this.#schedule()
  }

  /** A snapshot has replaced the entries up to `index`. */
  restored(index: bigint): void {
    if (index <= this.#lastIndex) return
    this.#pending.recordGap(this.#lastIndex + 1n, index, 'snapshot')
    this.#lastIndex = index
    this.#wake()
  }

  /** Records that the timeline is complete up to `index`. Call before compacting the log. */
  checkpoint(index: bigint): void {
    if (index < this.#lastIndex || !this.#options.isEnabled() || this.#isPaused) return
    this.#lastIndex = index
    this.#pending.mark(index)
    this.#schedule()
  }

  /** Rejects with FileSystemError when the file cannot be read. */
  async events(request: PageRequest): Promise<TimelinePage> {
    const { limit } = request
    const items: TimelineItem[] = []
    let { from } = request
    for (let count = 0; count < limit;) {
      const part =
        this.#segments === undefined
          ? undefined
          : await readPart(this.#options.fileSystem, this.#segments, {
              ...request,
              from,
              limit: limit - count,
            })
      if (part === undefined) return this.#endPage(items, from)
      items.push(...part.items)
      from = part.next
      for (const item of part.items) count += item.kind === 'events' ? item.events.length : 1
    }
    return { items, next: from, isEnd: false }
  }

  /** Resolves once all applied events are readable. */
  flush(): Promise<void> {
    return this.#writes.run(() => this.#write())
  }

  /** Incremented whenever there may be more to read. */
  get version(): number {
    return this.#version
  }

  /** Resolves when the version differs from `version`, or on abort. */
  changed(version: number, signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const wake = () => {
        this.#waiters.delete(wake)
        signal.removeEventListener('abort', wake)
        resolve()
      }
      this.#waiters.add(wake)
      signal.addEventListener('abort', wake)
      if (signal.aborted || version !== this.#version) wake()
    })
  }

  /** Flushes and closes. `index` is the last applied entry. */
  async close(index: bigint): Promise<void> {
    this.checkpoint(index)
    await this.flush()
    await this.#attempt(async () => this.#segments?.[Symbol.asyncDispose]())
  }

  get #isPaused(): boolean {
    const { clock } = this.#options
    return this.#failedMs !== undefined && clock.monotonic() < this.#failedMs + retryBackoffMs
  }

  /** Adds a gap that is not in the file yet. */
  #endPage(items: TimelineItem[], from: TimelinePosition): TimelinePage {
    const { gap, isEmpty } = this.#pending
    if (gap === undefined || !isEmpty || gap.index < from.index) {
      return { items, next: from, isEnd: true }
    }
    const fromIndex = max(gap.fromIndex, from.index)
    const missing: TimelineGap = { ...gap, fromIndex }
    return { items: [...items, missing], next: { ...from, index: gap.index + 1n }, isEnd: true }
  }

  #schedule(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    const { clock } = this.#options
    const write = () => {
      this.#isScheduled = false
      void this.flush()
    }
    clock.setTimer(this.#waiters.size > 0 ? readerLingerMs : lingerMs, () => {
      if (this.#pending.isLarge) clock.setTimer(burstLingerMs, write)
      else write()
    })
  }

  #write(): Promise<void> {
    return this.#attempt(async () => {
      while (!this.#pending.isEmpty) {
        this.#segments ??= await this.#openSegments()
        const nowMs = this.#options.clock.now()
        const batch = this.#pending.next(this.#segments.lastIndex, nowMs)
        if (batch === undefined) return
        await this.#segments.append(batch, nowMs)
        this.#pending.markWritten()
        if (this.#failedMs !== undefined) this.#options.logger.info('timeline-resumed')
        this.#failedMs = undefined
        this.#wake()
      }
    })
  }

  async #openSegments(): Promise<EventSegments> {
    const { fileSystem, directory, limits = defaultTimelineLimits } = this.#options
    if (this.#isStale) await EventSegments.removeAll(fileSystem, directory)
    this.#isStale = false
    return EventSegments.open(fileSystem, directory, limits)
  }

  /** Never rejects: a timeline failure must not affect the metadata log. */
  async #attempt(work: () => Promise<void>): Promise<void> {
    try {
      await work()
    } catch (error) {
      if (error instanceof FileSystemError) this.#fail(error)
      else this.#options.onUnexpectedError(error)
    }
  }

  #fail(error: FileSystemError): void {
    const { clock, logger, directory } = this.#options
    this.#pending.dropAll()
    if (this.#failedMs === undefined) {
      logger.warn('timeline-incomplete', { directory, reason: error.message })
    }
    this.#failedMs = clock.monotonic()
    this.#wake()
  }

  #wake(): void {
    this.#version++
    for (const wake of [...this.#waiters]) wake()
  }
}
