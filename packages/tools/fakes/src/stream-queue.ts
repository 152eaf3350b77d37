/** The in-flight items in one direction of a stream, delivered in order unless blocked. */
import type { Clock, StreamClose, Timer } from '@naru/base'

export type Item =
  /** The connection request, which precedes all messages. */
  | { readonly kind: 'open' }
  | {
      readonly kind: 'message'
      readonly message: object
      readonly bytes: number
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
  delayMs(): number
  blockReason(item: Item): BlockReason | undefined
  deliver(item: Item): void
}

export class StreamQueue {
  readonly #ports: StreamQueuePorts
  /** `atMs` is the earliest delivery time. */
  readonly #items: { readonly item: Item; readonly atMs: number }[] = []
  #timer: Timer | undefined
  #stalledBy: BlockReason | undefined
  #bytes = 0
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

  /** The condition that blocks the head item until {@link retry}. */
  get stalledBy(): BlockReason | undefined {
    return this.#stalledBy
  }

  get hasOpen(): boolean {
    return this.#items[0]?.item.kind === 'open'
  }

  push(item: Item, extraMs = 0): void {
    if (this.#isMuted) return
    const { clock, delayMs } = this.#ports
    const atMs = clock.monotonic() + extraMs + delayMs()
    this.#items.push({ item, atMs })
    if (item.kind === 'message') this.#bytes += item.bytes
    if (this.#items.length === 1) this.#arm(atMs)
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
    this.#items.length = Math.min(this.#items.length, count)
    this.#bytes = 0
    for (const { item } of this.#items) if (item.kind === 'message') this.#bytes += item.bytes
    if (this.#items.length > 0) return
    this.#timer?.cancel()
    this.#timer = undefined
    this.#stalledBy = undefined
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
    if (first.item.kind === 'message') this.#bytes -= first.item.bytes
    const next = this.#items[0]
    if (next !== undefined) this.#arm(Math.max(next.atMs, clock.monotonic()))
    deliver(first.item)
  }
}
