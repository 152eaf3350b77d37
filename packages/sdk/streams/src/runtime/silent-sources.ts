import type { SourceTiming } from '../topology/source-plan.ts'

/** How far a source must trail in event time, and for how long on the monotonic clock. */
const thresholdMs = 60_000
/** After a lull of all sources, how much later than the others one may resume. */
const resumeMs = 5000
/** A source with a record every few minutes would otherwise be reported after each of them. */
const repeatMs = 3_600_000

/** A stream without new records, which holds back the streams that it is combined with. */
export interface SilentSource {
  /** For a source with several topics, the first. */
  readonly topic: string
  /** The event time of its newest record, in epoch milliseconds. Undefined if it has had none. */
  readonly time: number | undefined
}

/** A period in which a source trails the others, and its own time stays the same. */
interface Silence {
  readonly time: number
  readonly startedAt: number
  /** The time of the other sources at the last check. */
  leadingTime: number
  /** Infinite until the others have advanced after `thresholdMs`. */
  dueAt: number
}

interface Ports {
  /** The highest event time in any partition of a topic, or -1. */
  timeOf(topic: string): number
  hasBacklog(topics: readonly string[]): Promise<boolean>
}

/**
 * Finds the streams that stop a watermark, since no timeout passes them (decision 0019).
 *
 * A gap between two sources is not enough. If payments end at 17:00 and orders at 18:00, the gap
 * lasts all night, but nothing piles up. So the other sources must still be advancing. In a replay
 * of that day, the next payment waits unread for the orders to pass, so there must be no backlog.
 */
export class SilentSources {
  readonly #ports: Ports
  readonly #silences = new Map<string, Silence>()
  readonly #reported = new Map<string, { readonly time: number; readonly at: number }>()

  constructor(ports: Ports) {
    this.#ports = ports
  }

  /**
   * Returns the source once for each silence. Call it about once per second.
   * @param now On the monotonic clock.
   */
  async check(
    topic: string,
    { followedTopics, heldTopics }: Pick<SourceTiming, 'followedTopics' | 'heldTopics'>,
    now: number,
  ): Promise<SilentSource | undefined> {
    const timeOf = (topics: readonly string[]) => Math.max(-1, ...topics.map(this.#ports.timeOf))
    const [time, leadingTime] = [timeOf(followedTopics), timeOf(heldTopics)]
    if (leadingTime - time <= thresholdMs) return undefined
    const silence = this.#silences.get(topic)
    if (silence?.time !== time) {
      this.#silences.set(topic, { time, leadingTime, startedAt: now, dueAt: Infinity })
      return undefined
    }
    if (leadingTime > silence.leadingTime && now > silence.startedAt + thresholdMs)
      silence.dueAt = Math.min(silence.dueAt, now + resumeMs)
    silence.leadingTime = leadingTime
    const last = this.#reported.get(topic)
    const isRepeat = last !== undefined && (last.time === time || now < last.at + repeatMs)
    if (now < silence.dueAt || isRepeat) return undefined
    this.#silences.delete(topic)
    if ((await this.#ports.hasBacklog(followedTopics)) || timeOf(followedTopics) > time)
      return undefined
    this.#reported.set(topic, { time, at: now })
    return { topic, time: time < 0 ? undefined : time }
  }
}
