/**
 * Decides which reader may download from the object store next, so that none crowds out the others.
 *
 * Each reader has an *account*. It queues a *budget claim* for the bytes of a download, which is
 * *urgent* if a fetch is waiting, and otherwise read-ahead. A granted claim becomes a lease, which
 * lasts until the bytes are read. A lease can be *revoked* to make room for an urgent claim. See
 * "Reads" in docs/internals/TIERED-STORAGE.md.
 */
import type { Clock, Timer } from '@naru/base'
import type { ReadLimits } from './read-limits.ts'

/** For how long after its download a lease cannot be revoked for another account. */
export const minLeaseMs = 1_000
const revocationRetryMs = minLeaseMs / 4

/** One reader's use of the budget. Only the budget changes it. */
export class Account {
  readonly principal: string
  /** In the order of their grants. */
  readonly leases = new Set<Lease>()
  /** The claims that a client waits for, in the order of their arrival. */
  readonly urgent = new Set<Claim>()
  readonly readAhead = new Set<Claim>()
  leasedBytes = 0
  downloads = 0
  lastTurn = 0

  constructor(principal: string) {
    this.principal = principal
  }
}

export interface Claim {
  readonly account: Account
  readonly bytes: number
  readonly onGranted: (lease: Lease) => void
}

/** Room for one download, and afterwards for its unread bytes. */
export interface Lease {
  readonly account: Account
  readonly bytes: number
  /** The monotonic time at which the download ended. */
  downloadedMs: number | undefined
  /** Must release the lease. */
  onRevoked: (() => void) | undefined
}

/** The accounts of one principal that have a claim or a lease. */
interface Group {
  readonly accounts: Set<Account>
  lastTurn: number
}

/**
 * Shares one broker's memory and requests for remote reads equally between principals, and each
 * principal's part between its accounts. An account may exceed its share while half of the budget
 * is free. Leases never exceed the capacity, except for a single one that is larger.
 */
export class ReadBudget {
  readonly limits: ReadLimits
  readonly #clock: Clock
  readonly #groups = new Map<string, Group>()
  /** The accounts with a claim. */
  readonly #waiting = new Set<Account>()
  #leasedBytes = 0
  #downloads = 0
  #turn = 0
  #isDispatchDue = false
  #timer: Timer | undefined

  constructor(limits: ReadLimits, clock: Clock) {
    this.limits = limits
    this.#clock = clock
  }

  get leasedBytes(): number {
    return this.#leasedBytes
  }

  /** The bytes to which an account is entitled. */
  shareOf(account: Account): number {
    return this.limits.capacityBytes * this.#fractionOf(account)
  }

  /** Queues a claim, or changes its urgency. It is never granted synchronously. */
  enqueue(claim: Claim, isUrgent: boolean): void {
    const { urgent, readAhead } = claim.account
    const [queue, other] = isUrgent ? [urgent, readAhead] : [readAhead, urgent]
    other.delete(claim)
    queue.add(claim)
    this.#onChanged(claim.account)
  }

  withdraw(claim: Claim): void {
    claim.account.urgent.delete(claim)
    claim.account.readAhead.delete(claim)
    this.#onChanged(claim.account)
  }

  /** Frees the request of a lease, which keeps its bytes. */
  endDownload(lease: Lease): void {
    lease.downloadedMs = this.#clock.monotonic()
    lease.account.downloads--
    this.#downloads--
    this.#onChanged(lease.account)
  }

  /** Frees the bytes of a lease whose download has ended. */
  release(lease: Lease): void {
    const { account, bytes } = lease
    account.leases.delete(lease)
    account.leasedBytes -= bytes
    this.#leasedBytes -= bytes
    this.#onChanged(account)
  }

  /** One share of each principal stays spare, so that a new account finds room at once. */
  #fractionOf(account: Account): number {
    const accounts = this.#groups.get(account.principal)?.accounts
    const otherGroups = this.#groups.size - (accounts === undefined ? 0 : 1)
    const otherAccounts = (accounts?.size ?? 0) - (accounts?.has(account) ? 1 : 0)
    return 1 / (otherGroups + 1) / (otherAccounts + 2)
  }

  #onChanged(account: Account): void {
    const isWaiting = account.urgent.size + account.readAhead.size > 0
    if (isWaiting) this.#waiting.add(account)
    else this.#waiting.delete(account)
    if (isWaiting || account.leases.size > 0) this.#activate(account)
    else this.#deactivate(account)
    if (this.#isDispatchDue) return
    this.#isDispatchDue = true
    queueMicrotask(() => {
      this.#dispatch()
      this.#isDispatchDue = false
    })
  }

  /** A newcomer queues behind those that wait, or a stream of newcomers would starve them. */
  #activate(account: Account): void {
    const { principal } = account
    const group = this.#groups.get(principal) ?? { accounts: new Set(), lastTurn: ++this.#turn }
    this.#groups.set(principal, group)
    if (!group.accounts.has(account)) account.lastTurn = ++this.#turn
    group.accounts.add(account)
  }

  #deactivate(account: Account): void {
    const accounts = this.#groups.get(account.principal)?.accounts
    accounts?.delete(account)
    if (accounts?.size === 0) this.#groups.delete(account.principal)
  }

  /** No claim overtakes one that waits for room, which could otherwise wait forever. */
  #dispatch(): void {
    this.#timer?.cancel()
    while (this.#downloads < this.limits.maxDownloads) {
      const urgent = this.#nextClaim(({ urgent }) => firstOf(urgent))
      const claim =
        urgent ?? this.#nextClaim((it) => (it.urgent.size > 0 ? undefined : firstOf(it.readAhead)))
      if (claim === undefined) return
      if (this.#hasRoom(claim)) this.#grant(claim)
      else if (urgent === undefined) return
      else if (!this.#revokeOne()) {
        this.#timer = this.#clock.setTimer(revocationRetryMs, () => this.#onChanged(claim.account))
        return
      }
    }
  }

  /** Principals take turns, and so do the accounts of each. */
  #nextClaim(headOf: (account: Account) => Claim | undefined): Claim | undefined {
    let next: Claim | undefined
    for (const account of this.#waiting) {
      const claim = headOf(account)
      if (claim === undefined || !this.#isWithinShare(claim)) continue
      if (next === undefined || this.#compareTurns(account, next.account) < 0) next = claim
    }
    return next
  }

  #compareTurns(a: Account, b: Account): number {
    return this.#groupOf(a).lastTurn - this.#groupOf(b).lastTurn || a.lastTurn - b.lastTurn
  }

  #groupOf({ principal }: Account): Group {
    return this.#groups.get(principal) as Group
  }

  #isWithinShare({ account, bytes }: Claim): boolean {
    const { capacityBytes, maxDownloads } = this.limits
    const fraction = this.#fractionOf(account)
    const allows = (own: number, total: number, amount: number, limit: number) =>
      own === 0 || own + amount <= limit * fraction || total + amount <= limit / 2
    return (
      allows(account.leasedBytes, this.#leasedBytes, bytes, capacityBytes) &&
      allows(account.downloads, this.#downloads, 1, maxDownloads)
    )
  }

  #hasRoom({ bytes }: Claim): boolean {
    return this.#leasedBytes === 0 || this.#leasedBytes + bytes <= this.limits.capacityBytes
  }

  #grant(claim: Claim): void {
    const { account, bytes } = claim
    const lease: Lease = { account, bytes, downloadedMs: undefined, onRevoked: undefined }
    account.leases.add(lease)
    account.leasedBytes += bytes
    account.downloads++
    account.lastTurn = ++this.#turn
    this.#groupOf(account).lastTurn = this.#turn
    this.#leasedBytes += bytes
    this.#downloads++
    this.withdraw(claim)
    claim.onGranted(lease)
  }

  /**
   * Revokes the newest lease of the account that is furthest beyond its share. Accounts within
   * their shares lose one only if none is beyond, when the claim itself exceeds a share.
   */
  #revokeOne(): boolean {
    const maxDownloadedMs = this.#clock.monotonic() - minLeaseMs
    const isRevocable = ({ downloadedMs = Infinity, onRevoked }: Lease) =>
      onRevoked !== undefined && downloadedMs <= maxDownloadedMs
    const loadOf = (account: Account) => account.leasedBytes / this.shareOf(account)
    const accounts = [...this.#groups.values()].flatMap((group) => [...group.accounts])
    const overdrawn = accounts.filter((account) => loadOf(account) > 1)
    const lease = (overdrawn.length > 0 ? overdrawn : accounts)
      .sort((a, b) => loadOf(a) - loadOf(b))
      .flatMap(({ leases }) => [...leases])
      .findLast(isRevocable)
    lease?.onRevoked?.()
    return lease !== undefined
  }
}

function firstOf<T>(items: ReadonlySet<T>): T | undefined {
  return items.values().next().value
}
