import type { FutureLimit } from './future-limit.ts'
import { partitionTimeOf } from './watermarks.ts'

/** The highest event time that any task of an application has committed in each input topic. */
export class SourceTimes {
  readonly #byTopic = new Map<string, number>()
  readonly #limit: FutureLimit

  constructor(limit: FutureLimit) {
    this.#limit = limit
  }

  /** -1 if no record has been committed. */
  of(topic: string): number {
    return this.#byTopic.get(topic) ?? -1
  }

  update(committed: readonly { topic: string; metadata: string | null }[]): void {
    for (const { topic, metadata } of committed) {
      const time = partitionTimeOf(metadata ?? '')
      if (time > this.of(topic) && !this.#limit.isEarly(time)) this.#byTopic.set(topic, time)
    }
  }
}
