import type { FutureLimit } from './future-limit.ts'
import type { EndOffsets } from './ports.ts'
import { partitionTimeOf } from './watermarks.ts'

/**
 * The highest event time that any task of an application has committed in each input topic, or that
 * the topic's writers have reached.
 */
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
    for (const { topic, metadata } of committed)
      this.#advance(topic, partitionTimeOf(metadata ?? ''))
  }

  adopt({ progress }: EndOffsets): void {
    for (const [topic, { time, isAdoptable }] of progress ?? [])
      if (isAdoptable) this.#advance(topic, time)
  }

  #advance(topic: string, time: number): void {
    if (time > this.of(topic) && !this.#limit.isEarly(time)) this.#byTopic.set(topic, time)
  }
}
