import type { WatchEventsResponse } from '@naru/proto/admin'
import { type ClusterEvent, eventsOf } from './cluster-events.ts'

/**
 * Tracks the position in the event stream across failovers. A new stream starts at the first event
 * of a log entry, so events that were already delivered are skipped.
 */
export class EventProgress {
  #nextIndex = 0n
  /** The last entry, and how many of its events were read. */
  #last = { index: -1n, count: 0 }
  /** How many events of the last entry the current stream has sent. */
  #receivedCount = 0

  /** The index at which to resume. */
  get nextIndex(): bigint {
    return this.#nextIndex
  }

  /** Must be called when a new stream is opened. */
  startStream(): void {
    this.#receivedCount = 0
  }

  *deduplicate(message: WatchEventsResponse): Generator<ClusterEvent> {
    for (const event of eventsOf(message)) {
      const isSameEntry = event.index === this.#last.index
      if (isSameEntry && this.#receivedCount < this.#last.count) {
        this.#receivedCount++
        continue
      }
      this.#last = { index: event.index, count: isSameEntry ? this.#last.count + 1 : 1 }
      this.#receivedCount = this.#last.count
      yield event
    }
    this.#nextIndex = BigInt(message.nextIndex)
  }
}
