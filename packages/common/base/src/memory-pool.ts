import type { Clock } from './clock.ts'
import { type MemoryHolder, SlowClientMonitor } from './slow-client-monitor.ts'

/**
 * What memory is used for. A request takes several kinds in turn, so one common limit could
 * deadlock: if requests filled it, none could get the memory for its response. Each kind therefore
 * has a *reserve* that the others cannot take, and the holder of a lease may wait only for a kind
 * that is further down this list.
 */
const kinds = [
  'grpc-request',
  'grpc-write',
  'grpc-fetch',
  'grpc-response',
  'large-request',
  'request',
  'decompression',
  'response',
] as const

export type MemoryKind = (typeof kinds)[number]

/** A dead buffer of this size is worth a full garbage collection. */
export const largeBufferBytes = 16 << 20

/** Bytes charged to a {@link MemoryPool}. */
export interface MemoryLease extends Disposable {
  readonly bytes: number
  /** Never fails: growth may overdraw the pool. Has no effect after `release`. */
  resize(bytes: number): void
  /** Idempotent. */
  release(): void
}

interface Waiter {
  readonly principal: string
  readonly bytes: number
  readonly grant: (lease: MemoryLease) => void
}

interface Account {
  usedBytes: number
  /** In order of arrival. */
  readonly waiters: Waiter[]
  grants: number
  /**
   * For each principal that has been served since `waiters` was last empty: how many leases it has
   * been granted, and the value of `grants` at the last one.
   */
  readonly turns: Map<string, { readonly count: number; readonly order: number }>
}

/**
 * The broker-wide budget for memory that clients control (`queued.max.request.bytes`, KIP-72).
 * It only counts; callers allocate. Half of the capacity is divided into a reserve for each kind,
 * and the other half is shared. A lease that is too large for both is granted once nothing else of
 * its kind is held.
 */
export class MemoryPool {
  readonly capacityBytes: number
  /** The decompressed size of the largest batch that the broker accepts. */
  readonly maxBatchBytes: number
  /** Called when the memory of an unusually large batch has become garbage. */
  onLargeRelease: (() => void) | undefined
  readonly #reserveBytes: number
  /** Negative when overdrawn. */
  #sharedFreeBytes: number
  #waiterCount = 0
  readonly #accounts = Object.fromEntries(
    kinds.map((kind): [MemoryKind, Account] => [
      kind,
      { usedBytes: 0, waiters: [], grants: 0, turns: new Map() },
    ]),
  ) as Record<MemoryKind, Account>
  readonly #monitor: SlowClientMonitor<MemoryKind>

  constructor(
    capacityBytes: number,
    clock: Pick<Clock, 'setTimer'>,
    maxBatchBytes = capacityBytes,
  ) {
    this.capacityBytes = capacityBytes
    this.maxBatchBytes = maxBatchBytes
    this.#reserveBytes = Math.floor(capacityBytes / 2 / kinds.length)
    this.#sharedFreeBytes = capacityBytes - kinds.length * this.#reserveBytes
    this.#monitor = new SlowClientMonitor(clock, () =>
      kinds.filter((kind) => this.isUnderPressure(kind)),
    )
  }

  get usedBytes(): number {
    return kinds.reduce((sum, kind) => sum + this.#accounts[kind].usedBytes, 0)
  }

  /** Whether any kind is under pressure. */
  get isScarce(): boolean {
    return kinds.some((kind) => this.isUnderPressure(kind))
  }

  /** Bytes that can be taken now without overtaking a waiter. */
  available(kind: MemoryKind): number {
    const account = this.#accounts[kind]
    return account.waiters.length > 0 ? 0 : this.#freeBytes(account)
  }

  /** Whether the kind is nearly exhausted. Slow clients that hold it are evicted meanwhile. */
  isUnderPressure(kind: MemoryKind): boolean {
    return this.available(kind) < this.#reserveBytes / 4
  }

  /** Whether `charge` has taken the kind well past its limit. Callers must then shed load. */
  isOverdrawn(kind: MemoryKind): boolean {
    return this.#accounts[kind].usedBytes > this.capacityBytes / 2 + 2 * this.#reserveBytes
  }

  /** Returns undefined if the caller would have to wait. */
  tryAcquire(kind: MemoryKind, bytes: number): MemoryLease | undefined {
    const account = this.#accounts[kind]
    if (account.waiters.length > 0 || !this.#fits(account, bytes)) return undefined
    return this.#lease(account, bytes)
  }

  /**
   * Waits for a lease. Resolves with undefined if `signal` aborts first. Principals take turns,
   * however many waiters each has.
   */
  acquire(kind: MemoryKind, bytes: number): Promise<MemoryLease>
  acquire(
    kind: MemoryKind,
    bytes: number,
    signal?: AbortSignal,
    principal?: string,
  ): Promise<MemoryLease | undefined>
  acquire(
    kind: MemoryKind,
    bytes: number,
    signal?: AbortSignal,
    principal = '',
  ): Promise<MemoryLease | undefined> {
    if (signal?.aborted) return Promise.resolve(undefined)
    const lease = this.tryAcquire(kind, bytes)
    if (lease !== undefined) return Promise.resolve(lease)
    const account = this.#accounts[kind]
    return new Promise((resolve) => {
      const waiter: Waiter = {
        principal,
        bytes,
        grant: (granted) => {
          signal?.removeEventListener('abort', cancel)
          resolve(granted)
        },
      }
      const cancel = () => {
        this.#dequeue(account, waiter)
        resolve(undefined)
        this.#grant(account)
      }
      signal?.addEventListener('abort', cancel, { once: true })
      account.waiters.push(waiter)
      this.#waiterCount++
      this.#monitor.start()
      this.#grant(account)
    })
  }

  /** Accounts for memory that is already allocated. Never waits, and may overdraw the pool. */
  charge(kind: MemoryKind, bytes: number): MemoryLease {
    return this.#lease(this.#accounts[kind], bytes)
  }

  /** Makes `client` subject to eviction until the returned function is called. */
  watch(client: MemoryHolder<MemoryKind>): () => void {
    return this.#monitor.watch(client)
  }

  /** Evicts a share, rounded up, of the clients with a backlog, for a process short of memory. */
  shed(share: number): void {
    this.#monitor.shed(share)
  }

  /** Large requests and responses are ordinary, unless they exceed the whole pool. */
  #isRare(account: Account, bytes: number): boolean {
    const { decompression, 'grpc-response': decoded } = this.#accounts
    return account === decompression || account === decoded || bytes > this.capacityBytes
  }

  #freeBytes({ usedBytes }: Account): number {
    return Math.max(0, this.#reserveBytes - usedBytes) + Math.max(0, this.#sharedFreeBytes)
  }

  #fits(account: Account, bytes: number): boolean {
    return account.usedBytes === 0 || bytes <= this.#freeBytes(account)
  }

  #lease(account: Account, bytes: number): MemoryLease {
    const lease = new Lease(account, this.#adjust)
    lease.resize(bytes)
    return lease
  }

  readonly #adjust = (account: Account, deltaBytes: number): void => {
    const before = Math.max(account.usedBytes, this.#reserveBytes)
    account.usedBytes += deltaBytes
    this.#sharedFreeBytes -= Math.max(account.usedBytes, this.#reserveBytes) - before
    if (this.#sharedFreeBytes < this.#reserveBytes) this.#monitor.start()
    if (-deltaBytes >= largeBufferBytes && this.#isRare(account, -deltaBytes))
      this.onLargeRelease?.()
    if (deltaBytes >= 0 || this.#waiterCount === 0) return
    // Later kinds are served first, since their waiters hold earlier kinds until they finish.
    for (const kind of kinds.toReversed()) this.#grant(this.#accounts[kind])
  }

  #grant(account: Account): void {
    while (account.waiters.length > 0) {
      const waiter = nextWaiter(account)
      if (!this.#fits(account, waiter.bytes)) return
      const count = (account.turns.get(waiter.principal)?.count ?? 0) + 1
      account.turns.set(waiter.principal, { count, order: ++account.grants })
      this.#dequeue(account, waiter)
      waiter.grant(this.#lease(account, waiter.bytes))
    }
  }

  #dequeue({ waiters, turns }: Account, waiter: Waiter): void {
    waiters.splice(waiters.indexOf(waiter), 1)
    this.#waiterCount--
    if (waiters.length === 0) turns.clear()
  }
}

/**
 * The principal that was served least recently is next. Of its waiters, the smallest, the newest
 * and the oldest take turns. The oldest rules out starvation; the other two let a healthy client
 * pass a backlog of stalled ones, which drains only by eviction.
 */
function nextWaiter({ waiters: all, turns }: Account): Waiter {
  const orderOf = ({ principal }: Waiter) => turns.get(principal)?.order ?? 0
  const { principal } = all.reduce((a, b) => (orderOf(b) < orderOf(a) ? b : a))
  const waiters = all.filter((waiter) => waiter.principal === principal)
  const slot = (turns.get(principal)?.count ?? 0) % 3
  if (slot === 0)
    return waiters.reduce((best, waiter) => (waiter.bytes < best.bytes ? waiter : best))
  return waiters.at(slot === 1 ? -1 : 0) as Waiter
}

class Lease implements MemoryLease {
  bytes = 0
  #account: Account | undefined
  readonly #adjust: (account: Account, deltaBytes: number) => void

  constructor(account: Account, adjust: (account: Account, deltaBytes: number) => void) {
    this.#account = account
    this.#adjust = adjust
  }

  resize(bytes: number): void {
    if (this.#account === undefined) return
    const deltaBytes = bytes - this.bytes
    this.bytes = bytes
    this.#adjust(this.#account, deltaBytes)
  }

  release(): void {
    this.resize(0)
    this.#account = undefined
  }

  [Symbol.dispose](): void {
    this.release()
  }
}
