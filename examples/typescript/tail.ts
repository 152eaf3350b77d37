/** Follows a topic from the earliest offset: node tail.ts TOPIC */
import type { ClientReadableStream, Metadata } from '@grpc/grpc-js'
import { connect, isRetriable, waitForReady } from './cluster.ts'

interface Consumer {
  Tail(request: object, metadata: Metadata): ClientReadableStream<Response>
}
interface Response {
  readonly batch?: {
    readonly partition: number
    readonly records: readonly { readonly offset: string; readonly value?: Buffer }[]
  }
  readonly nextOffsets: object
}

const [topic] = process.argv.slice(2)
const consumer = await connect<Consumer>('naru.v1.ConsumerService')
// Offsets at which to resume after a stream failure.
const nextOffsets = {}

for (;;) {
  try {
    const stream = consumer.Tail({ topic, position: { earliest: {} }, nextOffsets }, waitForReady)
    for await (const response of stream as AsyncIterable<Response>) {
      for (const { offset, value } of response.batch?.records ?? []) {
        console.log(`${topic}/${response.batch?.partition}@${offset}  ${value}`)
      }
      Object.assign(nextOffsets, response.nextOffsets)
    }
  } catch (error) {
    if (!isRetriable(error)) throw error
  }
}
