/**
 * One read's place in the queue of the `ReadBudget`, which limits downloads from the object store.
 * Reaching a block of records may take several downloads: a list of segments, an index, and the
 * block. The ticket obtains a lease for each in turn, and can keep the last one until the block has
 * been read.
 */
import type { Account, Claim, Lease, ReadBudget } from './read-budget.ts'
import { entryOverheadBytes } from './read-limits.ts'

/** Ends the work of a ticket that was closed before its turn. */
export class TicketClosedError extends Error {
  override readonly name = 'TicketClosedError'
}

export interface TicketOptions {
  /** Whether a client waits for the result. */
  readonly isUrgent: boolean
  /** Called when a wait for the budget ends. */
  readonly onGranted?: () => void
  /** Called when others need the room of the kept download. Must close the ticket. */
  readonly onRevoked?: () => void
}

/** Keeps the lease of a download until its ticket closes, and then calls `onReleased`. */
type Keep = (onReleased: () => void) => void

export class Ticket {
  readonly #budget: ReadBudget
  readonly #account: Account
  readonly #options: TicketOptions
  #queued: { claim: Claim; reject: (error: Error) => void } | undefined
  #release: (() => void) | undefined
  #isUrgent: boolean
  #isClosed = false

  constructor(budget: ReadBudget, account: Account, options: TicketOptions) {
    this.#budget = budget
    this.#account = account
    this.#options = options
    this.#isUrgent = options.isUrgent
  }

  get isQueued(): boolean {
    return this.#queued !== undefined
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /**
   * Runs `download` once the budget has room for `sizeBytes`. Rejects with TicketClosedError if the
   * ticket is closed before that. A download that has begun keeps its lease to its end.
   */
  async download<T>(sizeBytes: number, download: (keep: Keep) => Promise<T>): Promise<T> {
    const budget = this.#budget
    const lease = await this.#acquire(sizeBytes)
    let onReleased: (() => void) | undefined
    const release = () => {
      onReleased?.()
      budget.release(lease)
    }
    try {
      return await download((callback) => {
        onReleased = callback
      })
    } finally {
      budget.endDownload(lease)
      if (onReleased === undefined || this.#isClosed) release()
      else {
        this.#release = release
        lease.onRevoked = this.#options.onRevoked
      }
    }
  }

  /** Called when a client begins to wait for the result. */
  expedite(): void {
    if (this.#isUrgent) return
    this.#isUrgent = true
    if (this.#queued !== undefined) this.#budget.enqueue(this.#queued.claim, true)
  }

  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#release?.()
    if (this.#queued === undefined) return
    this.#budget.withdraw(this.#queued.claim)
    this.#queued.reject(new TicketClosedError())
    this.#queued = undefined
  }

  #acquire(sizeBytes: number): Promise<Lease> {
    if (this.#isClosed) throw new TicketClosedError()
    // The previous lease is released first, or the ticket could wait for memory that it occupies.
    this.#release?.()
    this.#release = undefined
    const { promise, resolve, reject } = Promise.withResolvers<Lease>()
    const claim: Claim = {
      account: this.#account,
      bytes: Math.max(sizeBytes + entryOverheadBytes, this.#budget.limits.minLeaseBytes),
      onGranted: (lease) => {
        this.#queued = undefined
        this.#options.onGranted?.()
        resolve(lease)
      },
    }
    this.#queued = { claim, reject }
    this.#budget.enqueue(claim, this.#isUrgent)
    return promise
  }
}
