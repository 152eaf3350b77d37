import type { NodeId } from '@naru/model'

/**
 * Counts false positives of early fencing, detected when the same process reconnects. After too
 * many within the window, only the session timeout fences that broker. Crashes do not count.
 */
export class FalseFenceTracker {
  readonly #timesMs = new Map<NodeId, number[]>()
  readonly #max: number
  readonly #windowMs: number

  constructor({ max, windowMs }: { max: number; windowMs: number }) {
    this.#max = max
    this.#windowMs = windowMs
  }

  record(nodeId: NodeId, nowMs: number): void {
    this.#timesMs.set(nodeId, [...this.#recent(nodeId, nowMs), nowMs])
  }

  mayFence(nodeId: NodeId, nowMs: number): boolean {
    return this.#recent(nodeId, nowMs).length < this.#max
  }

  remove(nodeId: NodeId): void {
    this.#timesMs.delete(nodeId)
  }

  #recent(nodeId: NodeId, nowMs: number): number[] {
    const times = this.#timesMs.get(nodeId) ?? []
    return times.filter((time) => nowMs - time < this.#windowMs).slice(-this.#max)
  }
}
