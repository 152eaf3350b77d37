/**
 * A lower bound on the deadlines of a group's members. Deadlines are mostly extended, which leaves
 * the bound valid, so the members are visited only after `reset`.
 */
export class EarliestDeadline {
  readonly #deadlines: () => Iterable<number>
  #boundMs: number | undefined

  constructor(deadlines: () => Iterable<number>) {
    this.#deadlines = deadlines
  }

  get boundMs(): number {
    if (this.#boundMs !== undefined) return this.#boundMs
    let boundMs = Number.POSITIVE_INFINITY
    for (const deadlineMs of this.#deadlines()) boundMs = Math.min(boundMs, deadlineMs)
    this.#boundMs = boundMs
    return boundMs
  }

  /** To be called whenever a deadline is set. */
  include(deadlineMs: number): void {
    if (this.#boundMs !== undefined) this.#boundMs = Math.min(this.#boundMs, deadlineMs)
  }

  /** To be called once the bound has passed, or when the deadlines of many members change. */
  reset(): void {
    this.#boundMs = undefined
  }
}
