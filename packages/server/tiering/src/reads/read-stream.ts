/**
 * Downloads records from the object store before a consumer asks for them.
 *
 * A *reader* is one client, and has a stream for each partition that it reads. Every attempt of a
 * fetch is a *poll*, which hits or misses the cache. The stream keeps a *window* of blocks ahead of
 * the reader, about as large as what it has consumed in the last second. A block is *planned* once
 * its end offset is known, and only then can the next one be requested. See "Reads" in
 * docs/internals/TIERED-STORAGE.md.
 */
import type { Clock, Timer } from '@naru/base'
import type { ReadLimits } from './read-limits.ts'
import type { Reader } from './readers.ts'
import type { Ticket } from './ticket.ts'

/** After this time a read fails retriably. Its download continues. */
export const readTimeoutMs = 5_000
/** A stream reads ahead by what its reader has consumed in about this time. */
const demandHorizonMs = 1_000
/** Exceeds the time for which a slow consumer processes the records of one fetch. */
export const streamIdleMs = 60_000
/** A reader that gets nothing for this long, and in this many polls, gives up its unread blocks. */
const stallMs = 1_000
const stallPolls = 3

export interface BlockRequest {
  readonly offset: bigint
  readonly maxBytes: number
  /** Pays for the downloads, and keeps the block in the cache until it is closed. */
  readonly ticket: Ticket
  /** Called as the download of the block begins. */
  readonly onPlanned?: (block: { endOffset: bigint; sizeBytes: number }) => void
}

/** One partition's remote log. */
export interface BlockSource {
  /** Whether a reader would get `offset` from the remote log, and that has not just failed. */
  canReadAhead(offset: bigint): boolean
  isCached(offset: bigint): boolean
  /**
   * Resolves with the offset up to which the block is cached, which may be less than planned, or
   * with undefined after a failure. A failure that `isAwaited` is kept for the reader's next poll.
   */
  load(request: BlockRequest, isAwaited: () => boolean): Promise<bigint | undefined>
  /** Makes the parked fetches poll again. */
  wake(): void
}

export interface ReadStreamOptions {
  readonly reader: Reader
  readonly source: BlockSource
  readonly limits: ReadLimits
  readonly clock: Clock
  readonly offset: bigint
  readonly onClosed: () => void
}

/** A block that is queued, downloading or unread. */
interface Load {
  readonly offset: bigint
  readonly ticket: Ticket
  /** Undefined until the download of the block begins. */
  endOffset: bigint | undefined
  costBytes: number
}

/** The time during which the reader has found no records at the stream's position. */
interface Wait {
  sinceMs: number
  lastPollMs: number
  /** Since the reader's latest progress in any partition. */
  polls: number
}

/** One reader's way through one partition, and the blocks that are kept for it. */
export class ReadStream {
  readonly #options: ReadStreamOptions
  /** Contiguous from the position on. Only the last may be unplanned. */
  readonly #loads: Load[] = []
  #loadedBytes = 0
  /** An estimate of the least that the next block costs. */
  #nextBlockBytes = 0
  #polledOffset: bigint
  #polledMs: number
  #position: bigint
  /** The bytes consumed until `#polledMs`, which decay over `demandHorizonMs`. */
  #demandBytes = 0
  /** How much may be loaded. Undefined while read-ahead is suspended. */
  #windowBytes: number | undefined
  #wait: Wait | undefined
  #timer: Timer | undefined
  #isClosed = false

  constructor(options: ReadStreamOptions) {
    this.#options = options
    this.#polledOffset = options.offset
    this.#position = options.offset
    this.#polledMs = options.clock.monotonic()
    this.#setTimer()
  }

  /** Whether a poll at `offset` belongs to this stream. */
  continuesAt(offset: bigint): boolean {
    return this.#polledOffset <= offset && offset <= this.#frontier
  }

  /** Records a poll that got the records up to `endOffset`. */
  onHit(offset: bigint, { endOffset, costBytes }: { endOffset: bigint; costBytes: number }): void {
    this.#onPoll(offset)
    this.#options.reader.progressMs = this.#polledMs
    this.#wait = undefined
    // The window excludes this fetch. Otherwise a reader that pauses after each would look fast.
    this.#windowBytes = this.#demandBytes
    this.#demandBytes += costBytes
    if (endOffset > this.#position) this.#moveTo(endOffset)
    this.#extend()
  }

  /** Records a poll for `maxBytes` that found nothing. Returns false once the wait is too long. */
  onMiss(offset: bigint, maxBytes: number): boolean {
    this.#onPoll(offset)
    if (offset !== this.#position) this.#wait = undefined
    this.#moveTo(offset)
    this.#windowBytes = this.#demandBytes + Math.min(maxBytes, this.#options.limits.maxBlockBytes)
    const wait = this.#wait ?? this.#beginWait()
    this.#loads[0]?.ticket.expedite()
    this.#extend()
    return this.#isAwaitingReader(wait) || this.#polledMs < wait.sinceMs + readTimeoutMs
  }

  /** Gives up the blocks until the next poll, unless the reader waits for them. */
  suspend(): void {
    if (this.#wait === undefined) this.#suspendAt(0)
  }

  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#timer?.cancel()
    this.#suspendAt(0)
    this.#options.onClosed()
  }

  /** The first offset that no planned block has. */
  get #frontier(): bigint {
    const last = this.#loads.at(-1)
    return last === undefined ? this.#position : (last.endOffset ?? last.offset)
  }

  #onPoll(offset: bigint): void {
    const nowMs = this.#options.clock.monotonic()
    this.#demandBytes *= Math.exp((this.#polledMs - nowMs) / demandHorizonMs)
    this.#polledMs = nowMs
    this.#polledOffset = offset
  }

  /** Releases the blocks that a reader at `offset` does not need next. */
  #moveTo(offset: bigint): void {
    const loads = this.#loads
    const index = loads.findIndex((it) => it.offset === offset || offset < (it.endOffset ?? 0n))
    const isWithinLoads = index >= 0 && (loads[index] as Load).offset <= offset
    this.#drop(0, isWithinLoads ? index : loads.length)
    this.#position = offset
  }

  #beginWait(): Wait {
    this.#wait = { sinceMs: this.#polledMs, lastPollMs: this.#polledMs, polls: 0 }
    this.#setTimer()
    return this.#wait
  }

  /**
   * Whether the next block is queued because the reader's unread blocks of other partitions fill
   * its share of the cache, which is no failure. If the consumer has paused or lost those
   * partitions, it would wait forever, so their blocks are released after a stall.
   */
  #isAwaitingReader(wait: Wait): boolean {
    const { reader } = this.#options
    const nowMs = this.#polledMs
    const isQueued = this.#loads[0]?.ticket.isQueued === true
    if (isQueued) this.#excuseWait()
    wait.polls = reader.progressMs >= wait.lastPollMs ? 1 : wait.polls + 1
    wait.lastPollMs = nowMs
    if (!isQueued) return false
    if (!reader.hasUnreadBlocks) return false
    if (wait.polls >= stallPolls && nowMs >= wait.sinceMs + stallMs) {
      reader.releaseUnreadBlocks()
      reader.progressMs = nowMs
    }
    return true
  }

  /**
   * Time in the queue does not count towards the timeout while the reader gets other records, or
   * has not come back from processing them.
   */
  #excuseWait(): void {
    const { reader, clock } = this.#options
    const wait = this.#wait
    if (wait === undefined) return
    const isProcessing = reader.progressMs >= wait.lastPollMs
    wait.sinceMs = isProcessing ? clock.monotonic() : Math.max(wait.sinceMs, reader.progressMs)
  }

  /** Begins the next load, if the previous one is planned and the window has room. */
  #extend(): void {
    const { source, limits, reader } = this.#options
    const last = this.#loads.at(-1)
    if (this.#isClosed || (last !== undefined && last.endOffset === undefined)) return
    const offset = this.#frontier
    const isUrgent = last === undefined && this.#wait !== undefined
    const freeBytes = (this.#windowBytes ?? 0) - this.#loadedBytes
    if (!isUrgent) {
      if (this.#windowBytes === undefined || !source.canReadAhead(offset)) return
      // A cached block at the position is loaded whatever the window, which prevents its eviction.
      const isAtHand = last === undefined && source.isCached(offset)
      if (!isAtHand && freeBytes <= this.#nextBlockBytes) return
    }
    const maxBytes = Math.min(freeBytes, reader.maxBlockBytes, limits.maxBlockBytes)
    void this.#load(offset, { maxBytes, isUrgent })
  }

  async #load(offset: bigint, { maxBytes, isUrgent }: { maxBytes: number; isUrgent: boolean }) {
    const { source, limits, reader } = this.#options
    const ticket = reader.newTicket({
      isUrgent,
      onGranted: () => load === this.#loads[0] && this.#excuseWait(),
      onRevoked: () => this.#suspendAt(this.#loads.indexOf(load)),
    })
    const load: Load = { offset, ticket, endOffset: undefined, costBytes: 0 }
    this.#loads.push(load)
    const onPlanned: BlockRequest['onPlanned'] = ({ endOffset, sizeBytes }) => {
      if (ticket.isClosed) return
      load.endOffset = endOffset
      load.costBytes = Math.max(sizeBytes, limits.minLeaseBytes)
      this.#loadedBytes += load.costBytes
      this.#nextBlockBytes = Math.min(load.costBytes, limits.minBlockBytes)
      this.#extend()
    }
    const isAwaited = () => this.#wait !== undefined && this.#position === offset
    const endOffset = await source.load({ offset, maxBytes, ticket, onPlanned }, isAwaited)
    if (!ticket.isClosed) this.#onLoaded(load, endOffset, isAwaited())
  }

  #onLoaded(load: Load, endOffset: bigint | undefined, isAwaited: boolean): void {
    const index = this.#loads.indexOf(load)
    if (endOffset === undefined) {
      if (isAwaited) this.#wait = undefined
      this.#suspendAt(index)
    } else {
      if (index === 0 && endOffset > this.#position) this.#wait = undefined
      if (endOffset === load.endOffset) return
      // The block has ended early, so the later ones do not continue it.
      load.endOffset = endOffset
      const isUseful = endOffset > load.offset && endOffset > this.#position
      this.#drop(isUseful ? index + 1 : index, this.#loads.length)
    }
    this.#extend()
  }

  #suspendAt(index: number): void {
    this.#windowBytes = undefined
    this.#drop(index, this.#loads.length)
  }

  #drop(start: number, end: number): void {
    for (const { ticket, costBytes } of this.#loads.splice(start, end - start)) {
      this.#loadedBytes -= costBytes
      ticket.close()
    }
  }

  /** Closes an idle stream. During a wait, makes a parked fetch notice a stall or the timeout. */
  #setTimer(): void {
    const { clock, source } = this.#options
    const untilMs = (deadlineMs: number) => Math.ceil(deadlineMs - clock.monotonic())
    const timeoutMs = this.#wait && untilMs(this.#wait.sinceMs + readTimeoutMs)
    const delayMs =
      timeoutMs === undefined
        ? untilMs(this.#polledMs + streamIdleMs)
        : Math.min(stallMs, timeoutMs > 0 ? timeoutMs : stallMs)
    this.#timer?.cancel()
    this.#timer = clock.setTimer(delayMs, () => {
      if (untilMs(this.#polledMs + streamIdleMs) <= 0) return this.close()
      this.#setTimer()
      if (this.#wait !== undefined) source.wake()
    })
  }
}
