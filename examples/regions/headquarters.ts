/** The aggregate cluster: a mirror of each region, and one consumer of all of them. */

import { type Client, serdes } from '@naru/client'
import type { Flight } from '@naru/demo/flights'
import { postJson } from '../support/http.ts'

/** Copies the region's `departures` to `NAME.departures`. */
export function mirrorRegion(workerUrl: string, name: string, source: string): Promise<void> {
  return postJson(`${workerUrl}/mirrors`, {
    name,
    source,
    mode: 'prefixed',
    topics: ['departures'],
  })
}

export class NationalView {
  /** The ids of the departures from each airport, in the order in which they were read. */
  readonly departures = new Map<string, number[]>()
  /** The flights to each airport, which no region knows alone. */
  readonly arrivals = new Map<string, number>()
  /** The record counts by topic. */
  readonly counts = new Map<string, number>()

  async run(client: Client): Promise<void> {
    const consumer = client.consumer({
      groupId: 'national-view',
      valueDeserializer: serdes.json<Flight>(),
      topicRefreshIntervalMs: 1000,
    })
    // The pattern also matches regions that are added later.
    const records = consumer.subscribe(/\.departures$/)
    for await (const { topic, value: flight } of records) {
      if (flight === null) continue
      const { id, origin, destination } = flight
      this.departures.set(origin, [...(this.departures.get(origin) ?? []), id])
      this.arrivals.set(destination, (this.arrivals.get(destination) ?? 0) + 1)
      this.counts.set(topic, (this.counts.get(topic) ?? 0) + 1)
    }
  }
}
