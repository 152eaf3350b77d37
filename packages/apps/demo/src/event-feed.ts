import type { Client, ClusterEvent } from '@naru/client'
import { Conditions } from './conditions.ts'

/** Reaches back to the creation of the demo's topic, however long the stream takes to open. */
const historyMs = 60_000

/** Collects cluster events. Their timestamps come from the controller's clock. */
export class EventFeed {
  readonly #events: ClusterEvent[] = []
  readonly #stop = new AbortController()
  readonly #conditions = new Conditions()
  readonly #reading: Promise<void>
  #fail: (error: unknown) => void = () => {}
  /** Rejects if the event stream fails. */
  readonly #failed = new Promise<never>((_, reject) => {
    this.#fail = reject
  })

  constructor({ admin }: Client) {
    this.#failed.catch(() => {})
    const request = { maxAgeMs: historyMs, follow: true, signal: this.#stop.signal }
    this.#reading = this.#read(admin.cluster.events(request)).catch(this.#fail)
  }

  get count(): number {
    return this.#events.length
  }

  /** Returns the events after the first `count`. */
  since(count: number): readonly ClusterEvent[] {
    return this.#events.slice(count)
  }

  until: Conditions['until'] = (find, options) => {
    return Promise.race([this.#conditions.until(find, options), this.#failed])
  }

  async stop(): Promise<void> {
    this.#stop.abort()
    await this.#reading
  }

  async #read(events: AsyncIterable<ClusterEvent>): Promise<void> {
    for await (const event of events) {
      this.#events.push(event)
      this.#conditions.notifyAll()
    }
  }
}
