/** The in-flight items in one direction of a stream, delivered in order unless blocked. */
import type { Clock, StreamClose, Timer } from '@naru/base'
import type { Flow, SimulatedLinks, Transfer } from './simulated-links.ts'

export type Item =
  /** The connection request, which precedes all messages. */
  | { readonly kind: 'open' }
  | {
      readonly kind: 'message'
      readonly message: object
      readonly bytes: number
      /** The encoded size with headers, which is what takes bandwidth. */
      readonly wireBytes: number
      readonly digest: number
    }
  | { readonly kind: 'close'; readonly reason: StreamClose }

/**
 * Why the head item is blocked: a delay in milliseconds, or a condition that lasts until `retry`.
 */
export type BlockReason = number | 'blocked' | 'off' | 'stopped' | 'blackholed' | 'hanging'

/** A shorter delay could be rounded away when added to a large timestamp, causing a busy loop. */
const minWaitMs = 0.001

export interface StreamQueuePorts {
  readonly clock: Clock
  readonly links: SimulatedLinks
  readonly flow: Flow
  delayMs(): number
  blockReason(item: Item): BlockReason | undefined
  deliver(item: Item): void
  /** A message has left the send buffer of a link with limited bandwidth. */
  onSent(): void
}

interface Entry {
  readonly item: Item
  /** The earliest delivery time. Undefined while the item is in the send buffer. */
  atMs: number | undefined
  transfer: Transfer | undefined
  /** The part that `receivedBytes` already includes. */
  receivedBytes: number
}

export class StreamQueue {
  readonly #ports: StreamQueuePorts
  readonly #items: Entry[] = []
  #timer: Timer | undefined
  #stalledBy: BlockReason | undefined
  #bytes = 0
  #receivedBytes = 0
  #isMuted = false

  constructor(ports: StreamQueuePorts) {
    this.#ports = ports
  }

  get length(): number {
    return this.#items.length
  }

  get bytes(): number {
    return this.#bytes
  }

  /**
   * What counts against the sender's window. With limited bandwidth that is only the send buffer,
   * since TCP's window grows to fill a long link, unless delivery has stalled.
   */
  get buffered(): { readonly length: number; readonly bytes: number } {
    const { links, flow } = this.#ports
    if (!links.isLimited(flow) || this.#stalledBy !== undefined) return this
    return { length: flow.transfers.length, bytes: flow.unsentBytes }
  }

  /** The number of items ahead of the send buffer. */
  get sentCount(): number {
    const index = this.#items.findIndex(({ atMs }) => atMs === undefined)
    return index < 0 ? this.length : index
  }

  /** The bytes that have arrived, including those of an incomplete message. */
  get receivedBytes(): number {
    const { links, flow, blockReason } = this.#ports
    const first = this.#items[0]
    if (first?.transfer !== undefined && blockReason(first.item) === undefined) {
      // The last byte arrives with the message.
      const { transfer } = first
      this.#countReceived(first, Math.min(links.arrivedBytes(flow, transfer), transfer.bytes - 1))
    }
    return this.#receivedBytes
  }

  /** The condition that blocks the head item until {@link retry}. */
  get stalledBy(): BlockReason | undefined {
    return this.#stalledBy
  }

  get hasOpen(): boolean {
    return this.#items[0]?.item.kind === 'open'
  }

  push(item: Item, extraMs = 0): void {
    if (this.#isMuted) return
    const { clock, links, flow, delayMs, onSent } = this.#ports
    const entry: Entry = { item, atMs: undefined, transfer: undefined, receivedBytes: 0 }
    const schedule = (arrivalMs: number) => {
      entry.atMs = arrivalMs + extraMs + delayMs()
      if (this.#items[0] === entry) this.#arm(entry.atMs)
    }
    this.#items.push(entry)
    if (item.kind === 'message') this.#bytes += item.bytes
    if (item.kind === 'message' && links.isLimited(flow)) {
      entry.transfer = links.send(flow, item.wireBytes, (arrivalMs) => {
        schedule(arrivalMs)
        onSent()
      })
    } else {
      // A connection starts with TCP's three-way handshake.
      schedule(clock.monotonic() + links.oneWayMs(flow) * (item.kind === 'open' ? 3 : 1))
    }
  }

  /** Drops all further items silently. */
  mute(): void {
    this.truncate(0)
    this.#isMuted = true
  }

  unmute(): void {
    this.#isMuted = false
  }

  /** Retries delivery after the blocking condition may have cleared. */
  retry(delayMs: number): void {
    if (this.#stalledBy === undefined) return
    this.#stalledBy = undefined
    this.#arm(this.#ports.clock.monotonic() + delayMs)
  }

  /** Drops all items after the first `count`. */
  truncate(count: number): void {
    const { links, flow } = this.#ports
    for (const { transfer } of this.#items.splice(count))
      if (transfer !== undefined) links.cancel(flow, transfer)
    this.#bytes = 0
    for (const { item } of this.#items) if (item.kind === 'message') this.#bytes += item.bytes
    if (this.#items.length > 0) return
    this.#timer?.cancel()
    this.#timer = undefined
    this.#stalledBy = undefined
  }

  #countReceived(entry: Entry, bytes: number): void {
    this.#receivedBytes += bytes - entry.receivedBytes
    entry.receivedBytes = bytes
  }

  #arm(atMs: number): void {
    const { clock } = this.#ports
    this.#timer = clock.setTimer(atMs - clock.monotonic(), () => this.#deliverNext())
  }

  #deliverNext(): void {
    this.#timer = undefined
    const first = this.#items[0]
    if (first === undefined) return
    const { clock, blockReason, deliver } = this.#ports
    const reason = blockReason(first.item)
    if (typeof reason === 'number') {
      this.#arm(clock.monotonic() + Math.max(reason, minWaitMs))
      return
    }
    this.#stalledBy = reason
    if (reason !== undefined) return
    this.#items.shift()
    if (first.item.kind === 'message') {
      this.#bytes -= first.item.bytes
      this.#countReceived(first, first.item.wireBytes)
    }
    const next = this.#items[0]
    if (next?.atMs !== undefined) this.#arm(Math.max(next.atMs, clock.monotonic()))
    deliver(first.item)
  }
}
