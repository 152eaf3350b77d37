/** Produces each line of stdin as a record: node produce.ts TOPIC */
import { randomUUID } from 'node:crypto'
import { createInterface } from 'node:readline'
import { call } from './calls.ts'
import { stopping } from './cluster.ts'

interface Response {
  readonly records: readonly { readonly partition: number; readonly offset: string }[]
}

const [topic] = process.argv.slice(2)

// One request at a time keeps the order, and its key keeps a retry from writing a duplicate.
for await (const line of createInterface({ input: process.stdin, signal: stopping })) {
  if (stopping.aborted) break
  const request = { topic, records: [{ value: Buffer.from(line) }], idempotencyKey: randomUUID() }
  try {
    const { records } = await call<Response>('naru.v1.ProducerService/Produce', request)
    for (const { partition, offset } of records) console.log(`${topic}/${partition}@${offset}`)
  } catch (cause) {
    throw new Error(`"${line}" was not acknowledged, but may have been written`, { cause })
  }
}
