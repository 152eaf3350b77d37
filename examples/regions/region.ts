/** A region records its own departures in its own cluster, and knows nothing of the others. */

import { connect, serdes } from '@naru/client'
import type { Flight } from '@naru/demo/flights'

export async function openRegion(bootstrap: string) {
  const client = await connect(bootstrap)
  await client.admin.createTopic('departures', { partitions: 3 })
  const producer = client.producer({ valueSerializer: serdes.json<Flight>() })
  return {
    record: (flights: readonly Flight[]) =>
      producer.sendAll(flights.map((value) => ({ topic: 'departures', key: value.origin, value }))),
  }
}
