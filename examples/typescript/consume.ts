/** Consumes a topic as a member of a consumer group: node consume.ts TOPIC GROUP */
import { randomUUID } from 'node:crypto'
import type { ClientDuplexStream, Metadata } from '@grpc/grpc-js'
import { connect, isRetriable, waitForReady } from './cluster.ts'

interface Consumer {
  Consume(metadata: Metadata): ClientDuplexStream<object, Response>
}
interface Response {
  readonly batch?: {
    readonly partition: number
    readonly records: readonly { readonly offset: string; readonly value?: Buffer }[]
  }
}

const [topic, group] = process.argv.slice(2)
const consumer = await connect<Consumer>('naru.v1.ConsumerService')
// Reusing the member id on reconnect restores the assignment immediately.
const memberId = randomUUID()

for (;;) {
  try {
    await consume()
  } catch (error) {
    if (!isRetriable(error)) throw error
  }
}

/** Consumes until the stream fails. */
async function consume(): Promise<void> {
  const stream = consumer.Consume(waitForReady)
  stream.write({ start: { group, topics: [topic], autoOffsetReset: { earliest: {} }, memberId } })
  for await (const { batch } of stream as AsyncIterable<Response>) {
    if (!batch) continue
    let next = 0n
    for (const { offset, value } of batch.records) {
      console.log(`${topic}/${batch.partition}@${offset}  ${value}`)
      next = BigInt(offset) + 1n
    }
    // Acknowledge after processing: unacknowledged records are redelivered (at-least-once).
    const done = { topic, partition: batch.partition, offset: String(next) }
    stream.write({ processed: { offsets: [done] } })
  }
}
