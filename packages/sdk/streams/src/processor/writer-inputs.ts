import type { Lookup, UpstreamApplication, WriterInput } from './ports.ts'
import { heldTimeOf, partitionTimeOf } from './watermarks.ts'

/** The committed offsets of applications, by their IDs. */
type Commits = ReadonlyMap<
  string,
  readonly { topic: string; partition: number; metadata: string | null }[]
>

export type WriterProgress = Pick<Lookup, 'heldTime' | 'slowestSourceTime' | 'writerInputs'>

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
  ): WriterProgress {
    const reached = timesOf(applications, first)
    const previous = this.#inputs
    this.#inputs = new Map()
    for (const [id, time] of timesOf(applications, last)) {
      const known = previous.get(id)
      if (time >= 0) this.#inputs.set(id, known?.time === time ? known : { time, advancedAt: now })
    }
    return {
      ...limitsOf(applications, first, last),
      writerInputs: [...this.#inputs].map(([id, it]) => ({ ...it, time: reached.get(id) ?? -1 })),
    }
  }
}

function limitsOf(applications: readonly UpstreamApplication[], first: Commits, last: Commits) {
  let [heldTime, slowestSourceTime] = [Infinity, Infinity]
  for (const { applicationId, streamTopics } of applications) {
    // The time of an application that only fills a table says nothing about that of a stream.
    if (streamTopics?.length === 0) continue
    const committed = first.get(applicationId) ?? []
    for (const { metadata } of [...committed, ...(last.get(applicationId) ?? [])])
      heldTime = Math.min(heldTime, heldTimeOf(metadata ?? ''))
    if (streamTopics === undefined || new Set(streamTopics).size === 1) continue
    for (const topic of streamTopics) {
      const times = committed.map((at) =>
        at.topic === topic ? partitionTimeOf(at.metadata ?? '') : -1,
      )
      slowestSourceTime = Math.min(slowestSourceTime, Math.max(-1, ...times))
    }
  }
  return { heldTime, slowestSourceTime }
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
