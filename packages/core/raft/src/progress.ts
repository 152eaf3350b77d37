/**
 * What a Raft leader knows about the log of one peer, and what it may send to that peer next.
 *
 * A peer accepts an append only if it has the entry that precedes it, and a new leader does not
 * know how much of the peer's log matches its own. The progress is in one of three states:
 *
 * - `probe`: the leader is searching for the last matching entry. It sends one append at a time,
 *   since each may be wasted, and moves back after a rejection. An acceptance leads to `replicate`.
 * - `replicate`: the logs match, so the leader sends appends without waiting for responses, up to
 *   the limits of a window. A rejection means that an append was lost, and leads back to `probe`.
 * - `snapshot`: the leader has already discarded the entries that the peer needs, and sends a
 *   snapshot in chunks instead. Once the peer has installed it, the state becomes `replicate`.
 *
 * Invariant: `matchIndex < nextIndex`. The first is what the peer has confirmed, and only it counts
 * toward a commit. The second is the leader's guess, which may move back, but never onto a
 * confirmed entry.
 *
 * Example: the leader probes with entry 11, but the peer's log ends at 7. The peer rejects it, and
 * `nextIndex` becomes 8. The peer accepts 8-11, so `matchIndex` becomes 11. The leader now sends 12
 * and 13 without waiting. If 12 is lost, the peer rejects 13, and the leader probes from 12.
 *
 * A peer whose disk has lost confirmed entries is recovering until it has received them again. See
 * rules R12 and R15 in docs/internals/REPLICATION.md.
 */
import { assert, max } from '@naru/base'
import type { Snapshot } from './entry.ts'

export type ProgressState = 'probe' | 'replicate' | 'snapshot'

export interface Window {
  readonly maxMessages: number
  readonly maxBytes: number
}

interface SnapshotTransfer {
  readonly snapshot: Snapshot
  offset: number
  /** When the chunk at `offset` was sent. Undefined if it still has to be sent. */
  sentMs: number | undefined
}

export class Progress {
  readonly #window: Window
  #state: ProgressState = 'probe'
  /** The last index known to be replicated and durable on the peer. Only lost entries lower it. */
  matchIndex = 0n
  /** The first index of the next append. */
  nextIndex: bigint
  /** The highest commit index sent to the peer. */
  sentCommitIndex = 0n
  /** The latest heartbeat round that the peer has acknowledged. */
  round = 0
  lastContactMs: number
  /** When the peer last had the entire log. Undefined if it never had. */
  caughtUpMs: number | undefined
  isRecovering = false
  /** Whether the peer's acknowledgements count toward the commit index (R12). */
  isCounted = true
  /** The peer's storage is an older copy, so it may have forgotten a later term (R15). */
  isRestored = false
  /** The highest recovery epoch that the peer has reported. Each loss of entries raises it. */
  recoveryEpoch = 0
  /** The peer's recovery cannot end before this index commits. */
  recoveryBarrier = 0n
  /** Whether a probe is awaiting its response. */
  isProbeInFlight = false
  /** Whether an append must be sent to detect lost messages. It is empty if the window is full. */
  needsLossCheck = false
  #inflight: { readonly lastIndex: bigint; readonly bytes: number }[] = []
  #inflightBytes = 0
  transfer: SnapshotTransfer | undefined

  constructor(options: { nextIndex: bigint; nowMs: number; window: Window }) {
    this.nextIndex = options.nextIndex
    this.lastContactMs = options.nowMs
    this.#window = options.window
  }

  get state(): ProgressState {
    return this.#state
  }

  /**
   * When the peer last confirmed that this leader is still current. A restored peer's responses
   * confirm nothing, because it may have forgotten that it voted for a later leader.
   */
  get lastConfirmedMs(): number {
    return this.isRestored ? Number.NEGATIVE_INFINITY : this.lastContactMs
  }

  /** Whether the in-flight window has capacity. */
  get hasWindow(): boolean {
    const { maxMessages, maxBytes } = this.#window
    return this.#inflight.length < maxMessages && this.#inflightBytes < maxBytes
  }

  get canSend(): boolean {
    if (this.#state === 'probe') return !this.isProbeInFlight
    if (this.#state === 'snapshot') return false
    return this.needsLossCheck || this.hasWindow
  }

  /** Records that entries up to `lastIndex` were sent. */
  onSent(lastIndex: bigint, bytes: number): void {
    assert(
      this.matchIndex < this.nextIndex,
      () => `matchIndex must be below nextIndex ${this.nextIndex}, got ${this.matchIndex}`,
    )
    if (this.#state === 'probe') {
      this.isProbeInFlight = true
      return
    }
    this.nextIndex = lastIndex + 1n
    this.#inflight.push({ lastIndex, bytes })
    this.#inflightBytes += bytes
  }

  /** Handles an acknowledgement. Returns true if `matchIndex` advanced. */
  onAccepted(matchIndex: bigint): boolean {
    const hasAdvanced = matchIndex > this.matchIndex
    if (hasAdvanced) this.matchIndex = matchIndex
    if (this.nextIndex <= matchIndex) this.nextIndex = matchIndex + 1n
    if (this.#state === 'probe') this.#become('replicate')
    else if (this.#state === 'snapshot') this.#exitSnapshotState()
    else this.#release(matchIndex)
    return hasAdvanced
  }

  /**
   * Handles a rejection of the append after `prevIndex`. `nextIndex` is the index to probe next.
   */
  onRejected(prevIndex: bigint, nextIndex: bigint): void {
    if (prevIndex <= this.matchIndex) return
    if (this.#state === 'replicate') {
      this.#become('probe')
      this.nextIndex = this.matchIndex + 1n
    } else if (this.#state === 'probe' && prevIndex === this.nextIndex - 1n) {
      const minNextIndex = this.matchIndex + 1n
      this.nextIndex = max(nextIndex, minNextIndex)
      this.isProbeInFlight = false
    }
  }

  /** Discards the peer's acknowledgements after it has lost entries. */
  onEntriesLost(nextIndex: bigint): void {
    this.#become('probe')
    this.matchIndex = 0n
    this.nextIndex = nextIndex
    this.transfer = undefined
  }

  /** Allows the probe to be resent, or triggers a check for lost appends. */
  onHeartbeatReply(nowMs: number): void {
    this.lastContactMs = nowMs
    this.isProbeInFlight = false
    if (this.#state === 'replicate' && this.#inflight.length > 0) this.needsLossCheck = true
  }

  /** Begins to send `snapshot`, from its first byte. */
  startSnapshot(snapshot: Snapshot): void {
    this.#become('snapshot')
    this.transfer = { snapshot, offset: 0, sentMs: undefined }
  }

  #exitSnapshotState(): void {
    const { transfer } = this
    assert(transfer !== undefined, 'Progress in the snapshot state has no snapshot transfer')
    if (this.matchIndex < transfer.snapshot.index) return
    this.transfer = undefined
    this.#become('replicate')
    this.nextIndex = this.matchIndex + 1n
  }

  #become(state: ProgressState): void {
    this.#state = state
    this.isProbeInFlight = false
    this.needsLossCheck = false
    this.#inflight = []
    this.#inflightBytes = 0
  }

  #release(matchIndex: bigint): void {
    const firstUnacknowledged = this.#inflight.findIndex(({ lastIndex }) => lastIndex > matchIndex)
    const acknowledged = this.#inflight.splice(
      0,
      firstUnacknowledged < 0 ? this.#inflight.length : firstUnacknowledged,
    )
    for (const { bytes } of acknowledged) this.#inflightBytes -= bytes
  }
}
