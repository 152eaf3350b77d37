/** Tracks the preferred read replica of each partition (KIP-392). */
import type { Clock } from '@naru/base'

/** The Java consumer expires preferred read replicas after `metadata.max.age.ms`. */
const defaultMaxAgeMs = 300_000
/** How long to use the leader after a follower failure, which the leader may not have detected. */
const leaderPinMs = 5_000

export class ReadReplicas {
  readonly #clock: Clock
  readonly #maxAgeMs: number
  readonly #preferred = new Map<string, { readonly nodeId: number; readonly expiresAtMs: number }>()
  /** The expiry time of each partition that is pinned to its leader. */
  readonly #pinnedToLeader = new Map<string, number>()

  constructor(clock: Clock, maxAgeMs = defaultMaxAgeMs) {
    this.#clock = clock
    this.#maxAgeMs = maxAgeMs
  }

  /** Node id of the replica; undefined for the leader. */
  get(partition: string): number | undefined {
    const preferred = this.#preferred.get(partition)
    if (preferred === undefined || this.#clock.monotonic() < preferred.expiresAtMs)
      return preferred?.nodeId
    this.#preferred.delete(partition)
    return undefined
  }

  /** Whether to send the rack id, which lets the leader select a closer replica. */
  shouldSendRack(partition: string): boolean {
    const expiresAtMs = this.#pinnedToLeader.get(partition)
    if (expiresAtMs === undefined) return true
    if (this.#clock.monotonic() < expiresAtMs) return false
    this.#pinnedToLeader.delete(partition)
    return true
  }

  /** Records the preferred read replica returned by the leader. */
  prefer(partition: string, nodeId: number): void {
    this.#preferred.set(partition, {
      nodeId,
      expiresAtMs: this.#clock.monotonic() + this.#maxAgeMs,
    })
  }

  /** Pins the partition to its leader after a follower failure. */
  fallBackToLeader(partition: string): void {
    this.#preferred.delete(partition)
    this.#pinnedToLeader.set(partition, this.#clock.monotonic() + leaderPinMs)
  }
}
