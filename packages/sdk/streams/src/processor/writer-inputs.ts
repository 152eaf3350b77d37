/**
 * Derives the progress of the *writers*, the upstream applications that produce an input topic of
 * this application, the *reader*.
 *
 * A writer can still produce old records if one of its own inputs is behind, or if it delays or
 * sorts records. The topic does not show that, and the reader would close its windows too soon.
 * Writers therefore commit their event times in the metadata of their offsets (watermarks.ts). This
 * file turns that metadata into the limits that `Lookup` describes.
 */
import type { Lookup, UpstreamApplication, WriterInput } from './ports.ts'
import { heldTimeOf, partitionTimeOf, sortingTimeOf } from './watermarks.ts'

/** The committed offsets of applications, by their IDs. */
type Commits = ReadonlyMap<
  string,
  readonly { topic: string; partition: number; metadata: string | null }[]
>

type Span = readonly [first: Commits, last: Commits]
type Start = Pick<Lookup, 'requestedAt' | 'wallClockTime'>

export type WriterProgress = Pick<
  Lookup,
  'heldTime' | 'sortingTime' | 'slowestSource' | 'writerInputs'
>

/** Follows the event time of each partition of the `streamTopics` of upstream applications. */
export class WriterInputs {
  #inputs = new Map<string, WriterInput>()
  #firstUpdateAt = Infinity
  readonly #idleWatermarkLagMs: number | undefined

  /** @param idleWatermarkLagMs That of the reader, which applies to writers that have none. */
  constructor(idleWatermarkLagMs: number | undefined) {
    this.#idleWatermarkLagMs = idleWatermarkLagMs
  }

  /**
   * Notes which partitions have advanced. A partition that is new here counts as one.
   * @param first The commits whose effects have reached the reader.
   * @param last The latest commits, as of `now` on the monotonic clock.
   * @param start The applications have processed all input that was written before this moment.
   */
  update(
    applications: readonly UpstreamApplication[],
    [first, last]: Span,
    now: number,
    start: Start,
  ): WriterProgress {
    this.#firstUpdateAt = Math.min(this.#firstUpdateAt, now)
    const reached = timesOf(applications, first)
    const previous = this.#inputs
    this.#inputs = new Map()
    for (const [id, time] of timesOf(applications, last)) {
      const known = previous.get(id)
      if (time >= 0) this.#inputs.set(id, known?.time === time ? known : { time, advancedAt: now })
    }
    return {
      ...this.#limitsOf(applications, [first, last], start),
      writerInputs: [...this.#inputs].map(([id, it]) => ({ ...it, time: reached.get(id) ?? -1 })),
    }
  }

  #limitsOf(applications: readonly UpstreamApplication[], [first, last]: Span, start: Start) {
    let heldTime = Infinity
    let slowestSource: Lookup['slowestSource']
    for (const application of applications) {
      const { applicationId, streamTopics } = application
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
        const time = Math.max(this.#wallTimeOf(application, topic, start), ...times)
        if (time < (slowestSource?.time ?? Infinity)) slowestSource = { topic, time }
      }
    }
    const sortingTime = [...first.values(), ...last.values()]
      .flat()
      .reduce((time, { metadata }) => Math.min(time, sortingTimeOf(metadata ?? '')), Infinity)
    return { heldTime, sortingTime, slowestSource }
  }

  /**
   * The time that `idleWatermarkLagMs` gives a silent stream of a writer, or -1. Commits have only
   * the times of records. Without this, a window over the union of a busy and a silent stream would
   * never close, because the reader's own partitions are not silent.
   */
  #wallTimeOf(application: UpstreamApplication, topic: string, start: Start): number {
    const lagMs = application.idleWatermarkLagMs ?? this.#idleWatermarkLagMs
    if (lagMs === undefined) return -1
    const prefix = `${application.applicationId} ${topic} `
    let activeAt = this.#firstUpdateAt
    for (const [id, { advancedAt }] of this.#inputs)
      if (id.startsWith(prefix)) activeAt = Math.max(activeAt, advancedAt)
    return start.requestedAt < activeAt + lagMs ? -1 : start.wallClockTime - lagMs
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
