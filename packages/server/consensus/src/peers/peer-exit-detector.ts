/**
 * Detects that a broker process has definitely exited: either it closed its links gracefully, or
 * its kernel closed them and its address now refuses connections or belongs to another incarnation.
 * A network failure or timeout proves nothing.
 */
import type { Clock } from '@naru/base'
import type { PeerHandshake } from './frame.ts'
import type { LinkCloseReason } from './peer-link.ts'

/**
 * Probe delays after the stream closed. An exiting process may still accept the first connection.
 */
const probeDelaysMs = [5, 15] as const

export interface PeerExitDetectorOptions {
  readonly clock: Clock
  /** Identifies the process now listening at the peer's address. */
  readonly handshake: (peer: PeerHandshake) => Promise<PeerHandshake | LinkCloseReason>
  /** The first probe was refused. `onExit` follows if the second one is too. */
  readonly onLikelyExit: (peer: PeerHandshake) => void
  readonly onExit: (peer: PeerHandshake) => void
}

export class PeerExitDetector {
  readonly #options: PeerExitDetectorOptions

  constructor(options: PeerExitDetectorOptions) {
    this.#options = options
  }

  /** Called when the last stream to the peer process closes. */
  onPeerDisconnected(peer: PeerHandshake, reason: LinkCloseReason): void {
    if (reason === 'shutdown') this.#options.onExit(peer)
    else if (reason !== 'lost') this.#probe(peer, 0)
  }

  #probe(peer: PeerHandshake, attempt: number): void {
    const { clock, handshake, onLikelyExit, onExit } = this.#options
    const delayMs = probeDelaysMs[attempt]
    if (delayMs === undefined) {
      onExit(peer)
      return
    }
    if (attempt > 0) onLikelyExit(peer)
    clock.setTimer(delayMs, () => {
      void handshake(peer).then((outcome) => {
        const isConnected = typeof outcome === 'object'
        if (isConnected && outcome.incarnationId !== peer.incarnationId) onExit(peer)
        else if (outcome === 'refused') this.#probe(peer, attempt + 1)
      })
    })
  }
}
