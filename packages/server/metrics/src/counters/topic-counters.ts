import type { TrafficObserver } from '@naru/replicas'
import type { Samples } from '../samples.ts'

/** The label of the topics beyond the series limit. It is not a valid topic name. */
const overflowLabel = '(other)'
const names = {
  recordsIn: 'kafka_server_brokertopicmetrics_messagesin_total',
  bytesIn: 'kafka_server_brokertopicmetrics_bytesin_total',
  bytesOut: 'kafka_server_brokertopicmetrics_bytesout_total',
} as const

type Traffic = Record<keyof typeof names, number>

/** Counts traffic by topic. Topics beyond the cap share one series, so that sums stay exact. */
export class TopicCounters implements TrafficObserver {
  readonly #maxTopics: number
  readonly #byTopic = new Map<string, Traffic>()
  readonly #overflow = noTraffic()
  /** Bounded by the topics that exist. */
  readonly #merged = new Set<string>()

  constructor(maxSeries: number) {
    this.#maxTopics = maxSeries - 1
  }

  onAppend(topic: string, bytes: number, records: number): void {
    const traffic = this.#trafficOf(topic)
    traffic.bytesIn += bytes
    traffic.recordsIn += records
  }

  onFetch(topic: string, bytes: number): void {
    this.#trafficOf(topic).bytesOut += bytes
  }

  /** Also forgets topics that were deleted without an event, such as by a metadata snapshot. */
  collect(samples: Samples, existing: { has(topic: string): boolean }): void {
    for (const topics of [this.#byTopic, this.#merged])
      for (const topic of topics.keys()) if (!existing.has(topic)) topics.delete(topic)
    const series = [...this.#byTopic]
    if (this.#overflow.bytesIn + this.#overflow.bytesOut > 0)
      series.push([overflowLabel, this.#overflow])
    for (const field of Object.keys(names) as (keyof Traffic)[]) {
      for (const [topic, traffic] of series) samples.add(names[field], { topic }, traffic[field])
      samples.countDropped(names[field], this.#merged.size)
    }
  }

  onTopicDeleted(topic: string): void {
    this.#byTopic.delete(topic)
    this.#merged.delete(topic)
  }

  #trafficOf(topic: string): Traffic {
    const existing = this.#byTopic.get(topic)
    if (existing !== undefined) return existing
    if (this.#byTopic.size >= this.#maxTopics) {
      this.#merged.add(topic)
      return this.#overflow
    }
    const traffic = noTraffic()
    this.#byTopic.set(topic, traffic)
    this.#merged.delete(topic)
    return traffic
  }
}

function noTraffic(): Traffic {
  return { recordsIn: 0, bytesIn: 0, bytesOut: 0 }
}
