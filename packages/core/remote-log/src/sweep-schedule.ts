import type { Loss } from './manifest.ts'
import { parseObjectName } from './object-names.ts'

/** Rules T7 and T10: when a leader compares all objects of its partition with the manifest. */
export class SweepSchedule {
  readonly #intervalMs: number
  /** Monotonic. Undefined until the leader's first sweep, which is due at once. */
  #nextMs: number | undefined
  /** Counts the requests for a sweep. One that arrives during a sweep needs another. */
  #requests = 0
  #servedRequests = 0

  constructor(intervalMs: number) {
    this.#intervalMs = intervalMs
  }

  get hasSwept(): boolean {
    return this.#nextMs !== undefined
  }

  /** Whether a sweep was requested since the last one began. */
  get isRequested(): boolean {
    return this.#requests > this.#servedRequests
  }

  /** A sweep also forgets the `losses` whose records have been deleted, below `startOffset`. */
  isDue(nowMs: number, losses: readonly Loss[], startOffset: bigint): boolean {
    const isExpired = ({ name }: Loss) => (parseObjectName(name)?.endOffset ?? 0n) <= startOffset
    return nowMs >= (this.#nextMs ?? nowMs) || this.isRequested || losses.some(isExpired)
  }

  request(): void {
    this.#requests++
  }

  /** Returns the function to call if the sweep succeeds. */
  begin(): (nowMs: number) => void {
    const requests = this.#requests
    return (nowMs) => {
      this.#servedRequests = requests
      this.#nextMs = nowMs + this.#intervalMs
    }
  }
}
