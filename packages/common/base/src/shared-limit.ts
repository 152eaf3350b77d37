export interface SharedLimitOptions {
  /** What is counted, in the plural, with the setting if there is one: `streams (max.streams)`. */
  readonly subject: string
  /** A function for a dynamic setting. */
  readonly capacity: number | (() => number)
  /** From 1 to 100. Default: 50. */
  readonly sharePercent?: number | undefined
}

/** All unauthenticated callers have this one principal, so it may use all that the others leave. */
export const anonymousPrincipal = 'User:ANONYMOUS'

/** The most that a principal may hold of `left`, which is what the others leave of a limit. */
export function principalShare(principal: string, left: number, sharePercent = 50): number {
  return principal === anonymousPrincipal ? left : Math.ceil((left * sharePercent) / 100)
}

/**
 * A limit that no principal can exhaust for the others: each may hold a percentage of what the
 * others leave. At 50%, one principal gets half, and each of n busy ones gets 1/(n+1). These are
 * the dynamic thresholds of Choudhury and Hahne (1998), which need no list of the principals.
 */
export class SharedLimit {
  readonly #options: SharedLimitOptions
  readonly #held = new Map<string, number>()
  #used = 0

  constructor(options: SharedLimitOptions) {
    this.#options = options
  }

  get capacity(): number {
    const { capacity } = this.#options
    return typeof capacity === 'number' ? capacity : capacity()
  }

  get used(): number {
    return this.#used
  }

  heldBy(principal: string): number {
    return this.#held.get(principal) ?? 0
  }

  /** The most that the principal may hold while the others keep what they have. */
  shareOf(principal: string): number {
    const left = Math.max(0, this.capacity - this.#used + this.heldBy(principal))
    return principalShare(principal, left, this.#options.sharePercent)
  }

  allows(principal: string, amount = 1): boolean {
    return this.heldBy(principal) + amount <= this.shareOf(principal)
  }

  /** Holds one unit until the result is disposed of. Undefined beyond the principal's share. */
  tryAcquire(principal: string): Disposable | undefined {
    return this.allows(principal) ? this.hold(principal, 1) : undefined
  }

  /** Like `charge`, until the result is disposed of. */
  hold(principal: string, amount: number): Disposable {
    this.charge(principal, amount)
    const lease = new DisposableStack()
    lease.defer(() => this.charge(principal, -amount))
    return lease
  }

  /** Never fails, and may overdraw the limit. A negative amount is a release. */
  charge(principal: string, amount: number): void {
    const held = this.heldBy(principal) + amount
    this.#used += amount
    if (held === 0) this.#held.delete(principal)
    else this.#held.set(principal, held)
  }

  /** The message for a principal that was denied. */
  explain(principal: string): string {
    const { capacity } = this
    const reason =
      this.#used >= capacity || principal === anonymousPrincipal
        ? `the limit is ${capacity}`
        : `${principal} holds ${this.heldBy(principal)}, which is its share of ${capacity}`
    return `Too many ${this.#options.subject}: ${reason}`
  }
}
