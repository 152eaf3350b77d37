/**
 * Tells the leaders of a broker to hold their `acks=1` acknowledgements while the broker may be cut
 * off from its cluster (rule D25 in docs/internals/REPLICATION.md).
 *
 * *Contact* is anything that arrives from a node on another host. A broker may have contact with
 * just one node, such as a controller that is also its only follower. To tell that node's death
 * from a fault of its own network, the broker pings the voters as soon as it notices a silence.
 */
import type { Clock, Logger, MessageNetwork, Timer } from '@naru/base'
import type { NodeId } from '@naru/model'
import type { ClusterContact } from '@naru/partition'
import { ObservedStreams } from './observed-streams.ts'

/** Twice the longest interval between Raft heartbeats. */
const maxSilenceMs = 300
/** With `tickMs`, this leaves at least 150 ms for the response. */
const pingAfterMs = 100
const tickMs = 50
/** Pings also keep connections ready, because opening one takes several round trips. */
const maxPingIntervalMs = 2_000
/** Ticks and pings end this long after the last `acks=1` write. */
const lingerMs = 10_000
/** A hold is logged after this many ticks. One that follows a pause of the process ends sooner. */
const ticksUntilLogged = 3

export interface ContactView {
  voterIds(): readonly NodeId[]
  /** False for this broker and the other shards of its host, which are cut off together. */
  isRemote(nodeId: NodeId): boolean
  /** False while this broker may have been fenced and replaced without knowing it. */
  hasLease(): boolean
  /** Resolves with whether the node responded, or its host refused the connection. */
  ping(nodeId: NodeId): Promise<boolean>
}

export class ContactMonitor implements ClusterContact, Disposable {
  readonly #clock: Clock
  readonly #logger: Logger
  readonly #streams = new ObservedStreams((peer) => this.#onContact(peer))
  readonly #waiters = new Set<() => void>()
  readonly #pinging = new Set<NodeId>()
  #view: ContactView | undefined
  #timer: Timer | undefined
  #lastContactMs = 0
  #lastWriteMs = 0
  #nextPingMs = 0
  #heldTicks = 0

  constructor({ clock, logger }: { clock: Clock; logger: Logger }) {
    this.#clock = clock
    this.#logger = logger
  }

  /** Returns a network on which everything that arrives counts as contact. */
  observe(network: MessageNetwork): MessageNetwork {
    return this.#streams.observe(network)
  }

  start(view: ContactView): void {
    this.#view = view
    this.#lastContactMs = this.#clock.monotonic()
  }

  mustHold(onRelease: () => void): boolean {
    const view = this.#view
    if (view === undefined) return false
    this.#lastWriteMs = this.#clock.monotonic()
    if (this.#timer === undefined) {
      // The bytes since the last tick may have arrived long ago, so they do not count.
      this.#streams.poll()
      this.#scheduleTick(view, 0)
    }
    if (!this.#mayBeCutOff(view, this.#lastWriteMs)) return false
    this.#waiters.add(onRelease)
    return true
  }

  [Symbol.dispose](): void {
    this.#view = undefined
    this.#timer?.cancel()
  }

  /**
   * Contact alone is not enough. After a long blackout, the first message arrives before the news
   * that the leaders were replaced, and would release writes that are about to be truncated.
   */
  #mayBeCutOff(view: ContactView, nowMs: number): boolean {
    if (nowMs - this.#lastContactMs < maxSilenceMs && view.hasLease()) return false
    // Only a majority of the voters can elect other leaders.
    return 2 * remoteVoters(view).length > view.voterIds().length
  }

  #onContact(peer: NodeId): void {
    const view = this.#view
    if (view === undefined || !view.isRemote(peer)) return
    this.#lastContactMs = this.#clock.monotonic()
    this.#maybeRelease(view)
  }

  #maybeRelease(view: ContactView): void {
    if (this.#waiters.size === 0 || this.#mayBeCutOff(view, this.#clock.monotonic())) return
    const waiters = [...this.#waiters]
    this.#waiters.clear()
    this.#heldTicks = 0
    for (const onRelease of waiters) onRelease()
  }

  #scheduleTick(view: ContactView, delayMs: number): void {
    this.#timer = this.#clock.setTimer(delayMs, () => this.#tick(view))
  }

  #tick(view: ContactView): void {
    for (const peer of this.#streams.poll()) this.#onContact(peer)
    this.#maybeRelease(view)
    const nowMs = this.#clock.monotonic()
    const silentMs = Math.round(nowMs - this.#lastContactMs)
    if (silentMs >= pingAfterMs || nowMs >= this.#nextPingMs) {
      this.#nextPingMs = nowMs + maxPingIntervalMs
      for (const voter of remoteVoters(view)) void this.#ping(view, voter)
    }
    const isHolding = this.#waiters.size > 0
    if (isHolding && ++this.#heldTicks === ticksUntilLogged)
      this.#logger.warn('acks-held', { silentMs })
    if (isHolding || nowMs - this.#lastWriteMs < lingerMs) this.#scheduleTick(view, tickMs)
    else this.#timer = undefined
  }

  async #ping(view: ContactView, voter: NodeId): Promise<void> {
    if (this.#pinging.has(voter)) return
    this.#pinging.add(voter)
    if (await view.ping(voter)) this.#onContact(voter)
    this.#pinging.delete(voter)
  }
}

function remoteVoters(view: ContactView): NodeId[] {
  return view.voterIds().filter((nodeId) => view.isRemote(nodeId))
}
