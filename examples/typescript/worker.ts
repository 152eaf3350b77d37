/** Processes a topic as a queue, one record at a time: node worker.ts TOPIC GROUP */
import { randomUUID } from 'node:crypto'
import { follow, type StoredRecord } from './calls.ts'

interface Delivery {
  readonly id: string
  readonly partition: number
  readonly record: StoredRecord
}

const [topic, group] = process.argv.slice(2)
// With the same member id, a new stream frees the records that the failed one still holds.
const start = { group, topics: [topic], memberId: randomUUID() }

await follow<{ batch?: { deliveries: Delivery[] } }>('naru.v1.QueueService/Receive', {
  start: () => ({ start }),
  handle({ batch }, send) {
    for (const { id, partition, record } of batch?.deliveries ?? []) {
      const deliveryIds = [id]
      try {
        console.log(`${topic}/${partition}@${record.offset}  ${record.value}`)
        // If the acknowledgement is lost, the record is delivered again.
        send({ acknowledge: { deliveryIds, type: 'ACKNOWLEDGE_TYPE_ACCEPT' } })
      } catch (error) {
        // ACKNOWLEDGE_TYPE_REJECT would make the record a dead letter without another attempt.
        send({ acknowledge: { deliveryIds, type: 'ACKNOWLEDGE_TYPE_RELEASE', error: `${error}` } })
      }
    }
  },
  // After a drain, a record that is still on its way here does not lose an attempt.
  last: { drain: {} },
})
