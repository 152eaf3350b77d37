/** Inter-broker RPCs with deadlines, multiplexed over the peer links. */
import { type Clock, DecodeError, type Timer } from '@naru/base'
import type { Call, CallOutcome, Frame, PeerHandshake } from './frame.ts'
import type { PeerLink } from './peer-link.ts'

/** Limits on in-flight calls: outgoing in total, incoming per peer. */
const maxOutgoing = 4_096
const maxIncoming = 1_024

export interface CallsOptions {
  readonly clock: Clock
  readonly post: (nodeId: number, frame: Frame) => void
  /** Sends the response to a call received on `link`. */
  readonly reply: (link: PeerLink, frame: Frame) => void
  readonly handleCall: (
    operation: string,
    payload: Buffer,
    from: PeerHandshake,
  ) => Promise<CallOutcome>
}

interface PendingCall {
  readonly nodeId: number
  readonly timeoutMs: number
  timer: Timer
  /** When the request or response last advanced, if it has since `timer` was set. */
  progressMs?: number | undefined
  readonly settle: (outcome: CallOutcome) => void
}

export class Calls {
  readonly #options: CallsOptions
  readonly #pending = new Map<number, PendingCall>()
  readonly #incoming = new Map<number, number>()
  #nextId = 1

  constructor(options: CallsOptions) {
    this.#options = options
  }

  /**
   * Resolves with the peer's response, or LEADERSHIP_LOST if the outcome is unknown. Never rejects.
   *
   * The timeout starts again whenever the request or the response advances on a slow link. Other
   * traffic does not extend it, so a call whose handler hangs times out.
   */
  call(
    nodeId: number,
    request: { operation: string; payload: Buffer; timeoutMs: number },
  ): Promise<CallOutcome> {
    const { operation, payload, timeoutMs } = request
    if (this.#pending.size >= maxOutgoing) return Promise.resolve({ index: 0n, failure: 'BUSY' })
    const id = this.#nextId
    this.#nextId = (id % 0x7fff_ffff) + 1
    return new Promise((resolve) => {
      const timer = this.#options.clock.setTimer(timeoutMs, () => this.#expire(id))
      this.#pending.set(id, { nodeId, timeoutMs, timer, settle: resolve })
      this.#options.post(nodeId, { calls: [{ id, operation, payload }] })
    })
  }

  /** Handles the calls and results in a received frame. */
  handleFrame(peer: PeerHandshake, { calls = [], results = [] }: Frame, link: PeerLink): void {
    for (const result of results) this.#settle(result.id, result)
    for (const call of calls) void this.#serve(peer, call, link)
  }

  /** Restarts the timeouts of calls whose requests or responses have advanced. */
  onProgress({ nodeId }: PeerHandshake, ids: readonly number[]): void {
    const nowMs = this.#options.clock.monotonic()
    for (const id of ids) {
      const pending = this.#pending.get(id)
      if (pending?.nodeId === nodeId) pending.progressMs = nowMs
    }
  }

  /** Fails calls that were never delivered: they had no effect. */
  failUndelivered({ calls = [] }: Frame): void {
    for (const { id } of calls) this.#settle(id, { index: 0n, failure: 'BUSY' })
  }

  /** Fails the calls in flight to a disconnected peer. */
  onPeerDisconnected({ nodeId }: PeerHandshake): void {
    for (const [id, pending] of this.#pending) {
      if (pending.nodeId === nodeId) this.#settle(id, unknownOutcome)
    }
  }

  stop(): void {
    for (const id of [...this.#pending.keys()]) this.#settle(id, unknownOutcome)
  }

  async #serve(
    peer: PeerHandshake,
    { id, operation, payload }: Call,
    link: PeerLink,
  ): Promise<void> {
    const { nodeId } = peer
    const count = this.#incoming.get(nodeId) ?? 0
    if (count >= maxIncoming) {
      this.#options.reply(link, { results: [{ id, index: 0n, failure: 'BUSY' }] })
      return
    }
    this.#incoming.set(nodeId, count + 1)
    const outcome = await this.#invokeHandler(peer, operation, payload)
    this.#incoming.set(nodeId, (this.#incoming.get(nodeId) ?? 1) - 1)
    this.#options.reply(link, { results: [{ id, ...outcome }] })
  }

  async #invokeHandler(
    peer: PeerHandshake,
    operation: string,
    payload: Buffer,
  ): Promise<CallOutcome> {
    try {
      return await this.#options.handleCall(operation, payload, peer)
    } catch (error) {
      // The sender runs a different version or is faulty.
      if (error instanceof DecodeError) return { index: 0n, failure: 'REFUSED' }
      throw error
    }
  }

  #expire(id: number): void {
    const { clock } = this.#options
    const pending = this.#pending.get(id)
    if (pending?.progressMs === undefined) {
      this.#settle(id, unknownOutcome)
      return
    }
    const remainingMs = pending.progressMs + pending.timeoutMs - clock.monotonic()
    pending.progressMs = undefined
    pending.timer = clock.setTimer(Math.max(0, remainingMs), () => this.#expire(id))
  }

  #settle(id: number, outcome: CallOutcome): void {
    const pending = this.#pending.get(id)
    if (pending === undefined) return
    this.#pending.delete(id)
    pending.timer.cancel()
    pending.settle(outcome)
  }
}

const unknownOutcome = { index: 0n, failure: 'LEADERSHIP_LOST' } as const
