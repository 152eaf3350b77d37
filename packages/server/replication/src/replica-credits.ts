/** Follower-side throttling (KIP-73): grants a leader byte credits per throttled replica. */
import type { Credit } from '@naru/rpc/replication'
import type { FollowerReplica } from './follower-replica.ts'
import type { FollowerThrottles, Throttle, ThrottleWaiter } from './throttle.ts'

/** The credit value that removes the limit. */
const unlimited = -1

interface Limit {
  readonly throttle: Throttle
  readonly waiter: ThrottleWaiter
  granted: number
  /** Granted bytes not yet received. */
  remaining: number
}

export class ReplicaCredits {
  readonly #throttles: FollowerThrottles
  readonly #onDue: () => void
  readonly #limits = new Map<FollowerReplica, Limit>()
  /** Credit updates not yet sent to the leader. */
  readonly #pending = new Map<FollowerReplica, number>()

  /** `onDue` is called when `take` has updates to send. */
  constructor(throttles: FollowerThrottles, onDue: () => void) {
    this.#throttles = throttles
    this.#onDue = onDue
  }

  /** Called for a new subscription, which the leader initially treats as unlimited. */
  begin(replica: FollowerReplica): void {
    this.end(replica)
    if (replica.quota !== undefined) this.#limit(replica, this.#throttles[replica.quota])
  }

  /** Called when the quota of a replica changes. */
  onThrottleChanged(replica: FollowerReplica): void {
    const throttle = replica.quota && this.#throttles[replica.quota]
    if (throttle === this.#limits.get(replica)?.throttle) return
    this.end(replica)
    if (throttle === undefined) this.#enqueue(replica, unlimited)
    else this.#limit(replica, throttle)
  }

  onReceived(replica: FollowerReplica, bytes: number): void {
    const limit = this.#limits.get(replica)
    if (limit === undefined || bytes === 0) return
    limit.remaining -= bytes
    if (limit.remaining > 0) return
    limit.throttle.settle(limit.granted, limit.granted - limit.remaining)
    limit.granted = 0
    limit.remaining = 0
    limit.throttle.request(limit.waiter)
  }

  /** Releases the credit of a closed subscription. */
  end(replica: FollowerReplica): void {
    this.#pending.delete(replica)
    const limit = this.#limits.get(replica)
    if (limit === undefined) return
    this.#limits.delete(replica)
    limit.throttle.cancel(limit.waiter)
    limit.throttle.settle(limit.remaining, 0)
  }

  endAll(): void {
    for (const replica of [...this.#limits.keys()]) this.end(replica)
    this.#pending.clear()
  }

  /** Returns and clears the pending credit updates. */
  take(): readonly Credit[] {
    // Fast path: clearing an empty Map still allocates a new table.
    if (this.#pending.size === 0) return []
    const credits: Credit[] = []
    for (const [{ id }, bytes] of this.#pending) if (id !== undefined) credits.push({ id, bytes })
    this.#pending.clear()
    return credits
  }

  #limit(replica: FollowerReplica, throttle: Throttle): void {
    const waiter = {
      granted: (bytes: number) => {
        limit.granted = bytes
        limit.remaining = bytes
        this.#enqueue(replica, bytes)
      },
    }
    const limit: Limit = { throttle, waiter, granted: 0, remaining: 0 }
    this.#limits.set(replica, limit)
    this.#enqueue(replica, 0)
    throttle.request(waiter)
  }

  #enqueue(replica: FollowerReplica, bytes: number): void {
    this.#pending.set(replica, bytes)
    this.#onDue()
  }
}
