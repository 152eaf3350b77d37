import type { ClusterEvent } from '@naru/client'
import { recoveryTime } from '@naru/monitoring'
import { type ClusterAccess, connectTo } from './cluster/connection.ts'
import { replicas } from './cluster/demo-cluster.ts'
import { stallTimeoutMs, waitFor } from './wait.ts'

/** Reaches back to the creation of the demo's topic, however long the stream takes to open. */
const maxEventAgeMs = 2 * stallTimeoutMs

/** Collects cluster events. Their timestamps come from the controller's clock. */
export class EventFeed {
  readonly #events: ClusterEvent[] = []
  readonly #stop = new AbortController()
  readonly #reading: Promise<void>
  #failure: unknown

  constructor(cluster: ClusterAccess) {
    this.#reading = this.#read(cluster).catch((error: unknown) => {
      this.#failure = error
    })
  }

  get count(): number {
    return this.#events.length
  }

  /** Returns the events after the first `count`. */
  since(count: number): readonly ClusterEvent[] {
    return this.#events.slice(count)
  }

  /** Like `waitFor`, but reports the error of a stream that has failed. */
  waitFor<T>(subject: string, find: () => T | undefined): Promise<T> {
    return waitFor(subject, () => {
      if (this.#failure !== undefined) throw this.#failure
      return find()
    })
  }

  /**
   * Resolves with the time at which brokers that failed at `atMs`, after the first `count` events,
   * were unfenced and back in the ISR of `topic`.
   */
  waitForRecovery(
    count: number,
    { nodeIds, topic, atMs }: { nodeIds: readonly number[]; topic: string; atMs: number },
  ): Promise<number> {
    // The end of an earlier, unplanned fencing may be delivered after the fault.
    const isRelevant = ({ type, timestampMs = Infinity }: ClusterEvent) =>
      type !== 'brokerUnfenced' || timestampMs > atMs
    return this.waitFor(`broker ${nodeIds.join(', ')} to rejoin the ISR`, () =>
      recoveryTime(this.since(count).filter(isRelevant), { nodeIds, topic, replicas }),
    )
  }

  async stop(): Promise<void> {
    this.#stop.abort()
    await this.#reading
  }

  async #read(cluster: ClusterAccess): Promise<void> {
    const { signal } = this.#stop
    // A client reopens a broken stream only for its request timeout.
    await using client = await connectTo(cluster, { requestTimeoutMs: stallTimeoutMs, signal })
    const request = { maxAgeMs: maxEventAgeMs, follow: true, signal }
    for await (const event of client.admin.cluster.events(request)) this.#events.push(event)
  }
}
