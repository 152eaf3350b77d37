import type { UpstreamApplication, WriterInput } from './ports.ts'
import { partitionTimeOf } from './watermarks.ts'

/** The committed offsets of applications, by their IDs. */
type Commits = ReadonlyMap<
  string,
  readonly { topic: string; partition: number; metadata: string | null }[]
>

/** Follows the event time of each partition of the `streamTopics` of upstream applications. */
export class WriterInputs {
  #inputs = new Map<string, WriterInput>()

  /**
   * Notes which partitions have advanced. A partition that is new here counts as one.
   * @param first The commits whose effects have reached the reader.
   * @param last The latest commits, as of `now` on the monotonic clock.
   */
  update(
    applications: readonly UpstreamApplication[],
    [first, last]: readonly [first: Commits, last: Commits],
    now: number,
  ): WriterInput[] {
    const reached = timesOf(applications, first)
    const previous = this.#inputs
    this.#inputs = new Map()
    for (const [id, time] of timesOf(applications, last)) {
      const known = previous.get(id)
      if (time >= 0) this.#inputs.set(id, known?.time === time ? known : { time, advancedAt: now })
    }
    return [...this.#inputs].map(([id, input]) => ({ ...input, time: reached.get(id) ?? -1 }))
  }
}

function timesOf(applications: readonly UpstreamApplication[], commits: Commits) {
  const times = new Map<string, number>()
  for (const { applicationId, streamTopics = [] } of applications) {
    for (const { topic, partition, metadata } of commits.get(applicationId) ?? []) {
      if (streamTopics.includes(topic))
        times.set(`${applicationId} ${topic} ${partition}`, partitionTimeOf(metadata ?? ''))
    }
  }
  return times
}
