import { entryBytes, type Message } from '@naru/raft'
import type { Call, CallOutcome, Frame, NodeAddress } from './frame.ts'

export interface OutboxLimits {
  readonly items: number
  readonly bytes: number
}

/**
 * The bounded send queue for one peer. Raft messages beyond the limit are dropped; Raft retransmits
 * them.
 */
export class FrameOutbox {
  readonly #maxItems: number
  readonly #maxBytes: number
  #raft: Message[] = []
  #calls: Call[] = []
  #results: (CallOutcome & { readonly id: number })[] = []
  readonly #addresses = new Map<number, NodeAddress>()
  #latest: Frame = {}
  #bytes = 0

  constructor(limits: OutboxLimits) {
    this.#maxItems = limits.items
    this.#maxBytes = limits.bytes
  }

  get bytes(): number {
    return this.#bytes
  }

  /** Only the newest heartbeat and session state are kept. */
  add({ raft = [], calls = [], results = [], addresses = [], ...latest }: Frame): void {
    this.#latest = { ...this.#latest, ...latest }
    for (const address of addresses) this.#addresses.set(address.nodeId, address)
    // Calls and results are never dropped, because a caller awaits each. `Calls` bounds their
    // number.
    this.#bytes += payloadBytes(calls) + payloadBytes(results)
    this.#calls.push(...calls)
    this.#results.push(...results)
    if (this.#isFull) return
    for (const message of raft) this.#bytes += messageBytes(message)
    this.#raft.push(...raft)
  }

  /**
   * The queued messages; undefined when there are none. Calls and results are each taken until they
   * reach `maxBytes`, and the rest stay queued.
   */
  take(maxBytes = Number.POSITIVE_INFINITY): Frame | undefined {
    const items = this.#raft.length + this.#calls.length + this.#results.length
    if (items === 0 && Object.keys(this.#latest).length === 0) return undefined
    const frame = {
      ...this.#latest,
      raft: this.#raft,
      calls: takeUpTo(this.#calls, maxBytes),
      results: takeUpTo(this.#results, maxBytes),
      addresses: [...this.#addresses.values()],
    }
    this.#raft = []
    this.#addresses.clear()
    this.#latest = {}
    this.#bytes = payloadBytes(this.#calls) + payloadBytes(this.#results)
    return frame
  }

  get #isFull(): boolean {
    return this.#raft.length >= this.#maxItems || this.#bytes >= this.#maxBytes
  }
}

function payloadBytes(items: readonly (Call | CallOutcome)[]): number {
  return items.reduce((sum, item) => sum + ('payload' in item ? item.payload.length : 0), 0)
}

function takeUpTo<T extends Call | CallOutcome>(queue: T[], maxBytes: number): T[] {
  let bytes = 0
  const last = queue.findIndex((item) => {
    bytes += payloadBytes([item])
    return bytes >= maxBytes
  })
  return queue.splice(0, last < 0 ? queue.length : last + 1)
}

export function messageBytes(message: Message): number {
  if (message.type === 'snapshot') return message.data.length
  if (message.type !== 'append') return 64
  return message.entries.reduce((sum, entry) => sum + entryBytes(entry), 64)
}
