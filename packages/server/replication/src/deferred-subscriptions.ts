import type { Subscription } from '@naru/rpc/replication'

export type PartitionId = Pick<Subscription, 'topicId' | 'partition'>

/**
 * The subscriptions of one follower that wait until this broker's metadata has caught up with the
 * follower's. A failover defers thousands, and each new leader looks up only its own.
 */
export class DeferredSubscriptions {
  readonly #byId = new Map<number, Subscription>()
  readonly #byPartition = new Map<string, Subscription>()

  has(id: number): boolean {
    return this.#byId.has(id)
  }

  /** Replaces an earlier subscription to the partition, which the follower has abandoned. */
  add(subscription: Subscription): void {
    this.take(subscription)
    this.#byId.set(subscription.id, subscription)
    this.#byPartition.set(keyOf(subscription), subscription)
  }

  /** Removes and returns the subscription to a partition, if any. */
  take(partition: PartitionId): Subscription | undefined {
    if (this.#byId.size === 0) return undefined
    const subscription = this.#byPartition.get(keyOf(partition))
    if (subscription !== undefined) this.delete(subscription.id)
    return subscription
  }

  delete(id: number): void {
    const subscription = this.#byId.get(id)
    if (subscription === undefined) return
    this.#byId.delete(id)
    this.#byPartition.delete(keyOf(subscription))
  }

  clear(): void {
    this.#byId.clear()
    this.#byPartition.clear()
  }
}

function keyOf({ topicId, partition }: PartitionId): string {
  return `${topicId} ${partition}`
}
