/** Produces each line of stdin as a record: node produce.ts TOPIC */
import { randomUUID } from 'node:crypto'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'
import { connect, isRetriable, type Unary, waitForReady } from './cluster.ts'

interface ProduceResponse {
  readonly records: readonly { readonly partition: number; readonly offset: string }[]
}

const [topic] = process.argv.slice(2)
const producer = await connect<{ Produce: Unary<ProduceResponse> }>('naru.v1.ProducerService')
const send = promisify(producer.Produce.bind(producer))

for await (const line of createInterface(process.stdin)) {
  for (const { partition, offset } of (await produce(line)).records) {
    console.log(`${topic}/${partition}@${offset}`)
  }
}
producer.close()

async function produce(text: string): Promise<ProduceResponse> {
  // The idempotency key prevents duplicates on retry.
  const request = { topic, records: [{ value: Buffer.from(text) }], idempotencyKey: randomUUID() }
  for (;;) {
    try {
      return await send(request, waitForReady, { deadline: Date.now() + 10_000 })
    } catch (error) {
      if (!isRetriable(error)) throw error
    }
  }
}
