import type { Loss } from './manifest.ts'
import { parseObjectName } from './object-names.ts'

/**
 * Decides when the leader of a tiered partition runs a sweep. See rules T7 and T10 in
 * docs/internals/TIERED-STORAGE.md.
 */
export class SweepSchedule {
  /** Counts the requests for a sweep. One that arrives during a sweep needs another. */
  #requests = 0
  #servedRequests = 0

  /** Whether a sweep was requested since the last one began. */
  get isRequested(): boolean {
    return this.#requests > this.#servedRequests
  }

  /** A sweep is also due when a lost object is below `startOffset`, to drop it from `losses`. */
  isDue(losses: readonly Loss[], startOffset: bigint): boolean {
    const isExpired = ({ name }: Loss) => (parseObjectName(name)?.endOffset ?? 0n) <= startOffset
    return this.isRequested || losses.some(isExpired)
  }

  request(): void {
    this.#requests++
  }

  /** Returns the function to call if the sweep succeeds. */
  begin(): () => void {
    const requests = this.#requests
    return () => {
      this.#servedRequests = requests
    }
  }
}
