/** Consumes a topic as a member of a consumer group: node consume.ts TOPIC GROUP */
import { randomUUID } from 'node:crypto'
import { type Batch, follow } from './calls.ts'

const [topic, group] = process.argv.slice(2)
// With the same member id, a new stream takes over the partitions of the failed one at once.
const start = { group, topics: [topic], memberId: randomUUID() }

interface Gap {
  partition: number
  kind: string
  offset: string
  nextOffset: string
}

await follow<{ batch?: Batch; gap?: Gap }>('naru.v1.ConsumerService/Consume', {
  start: () => ({ start }),
  // `revoking` needs no response: a revocation completes once the delivered records are processed,
  // and the broker delivers only about a second of work ahead.
  handle({ batch, gap }, send) {
    if (gap) {
      console.error('records were lost:', gap)
      const { partition, nextOffset: offset } = gap
      send({ processed: { offsets: [{ topic, partition, offset }] } })
    }
    if (!batch) return
    const { partition, records } = batch
    let reportedMs = performance.now()
    for (const record of records) {
      console.log(`${topic}/${partition}@${record.offset}  ${record.value}`)
      // Report after processing, so that a failure repeats records instead of skipping them.
      if (record === records.at(-1) || performance.now() - reportedMs >= 100) {
        const offset = String(BigInt(record.offset) + 1n)
        send({ processed: { offsets: [{ topic, partition, offset }] } })
        reportedMs = performance.now()
      }
    }
  },
})
