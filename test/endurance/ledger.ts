/** Checks the delivery of numbered records, in memory that does not grow with their number. */

/** `exactly-once` also requires the records of each key to arrive in order. */
export type Guarantee = 'exactly-once' | 'at-least-once'

export const keyCount = 10

/** Ids start at 1, and take the keys in turn. */
export const keyOf = (id: number) => (id - 1) % keyCount

/** The id of a key's `count`th record. */
export const idAt = (key: number, count: number) => (count - 1) * keyCount + key + 1

const maxViolations = 20

export class Ledger {
  readonly violations: string[] = []
  issued = 0
  duplicates = 0
  readonly #guarantee: Guarantee
  /** The time at which each undelivered id was issued, oldest first. */
  readonly #pending = new Map<number, number>()
  readonly #lastIdByKey = new Map<number, number>()

  constructor(guarantee: Guarantee) {
    this.#guarantee = guarantee
  }

  /** The undelivered record that was issued first. */
  get oldestPending(): { id: number; issuedMs: number } | undefined {
    const [entry] = this.#pending
    return entry && { id: entry[0], issuedMs: entry[1] }
  }

  /** Returns new ids, all of which must be delivered. */
  issue(count: number, nowMs: number): number[] {
    const ids = Array.from({ length: count }, () => ++this.issued)
    for (const id of ids) this.#pending.set(id, nowMs)
    return ids
  }

  deliver(id: number): void {
    const isExact = this.#guarantee === 'exactly-once'
    const lastId = this.#lastIdByKey.get(keyOf(id)) ?? 0
    if (!(Number.isInteger(id) && id >= 1 && id <= this.issued)) {
      this.#report(`${id} was delivered, but never written`)
    } else if (this.#pending.delete(id)) {
      if (isExact && id < lastId) this.#report(`${id} was delivered after ${lastId}`)
      this.#lastIdByKey.set(keyOf(id), Math.max(id, lastId))
    } else {
      this.duplicates++
      if (isExact) this.#report(`${id} was delivered twice`)
    }
  }

  /**
   * Delivers `id` and all earlier ids of its key, for a reader that sees only the latest state of
   * each key. A count that is too high shows at the latest when the writer stops.
   */
  advanceTo(id: number): void {
    const lastId = this.#lastIdByKey.get(keyOf(id)) ?? keyOf(id) + 1 - keyCount
    if (!(id >= lastId)) this.#report(`The state of a key went from ${lastId} back to ${id}`)
    for (let next = lastId + keyCount; next <= id; next += keyCount) this.deliver(next)
  }

  #report(violation: string): void {
    if (this.violations.length < maxViolations) this.violations.push(violation)
  }
}
