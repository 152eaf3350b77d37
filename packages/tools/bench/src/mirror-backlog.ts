/** The records that the mirror benchmark copies. */
import type { Client } from '@naru/client'
import { batchApi } from '@naru/client/internal'
import { type CompressionType, encodeBatch } from '@naru/records'

export const topic = 'orders'
const partitions = 6
/** About 16 KB before compression, the default batch size of the Java producer. */
const recordsPerBatch = 100

/** Returns the number of records, rounded up to whole batches. */
export async function populate(
  client: Client,
  options: { readonly records: number; readonly compression: CompressionType },
  signal: AbortSignal,
): Promise<number> {
  await client.admin.createTopic(topic, { partitions })
  const batches = Array.from({ length: 10 * partitions }, () =>
    encodeBatch(Array.from({ length: recordsPerBatch }, order), options),
  )
  let count = 0
  for (; count < options.records; count += batches.length * recordsPerBatch) {
    signal.throwIfAborted()
    await Promise.all(
      batches.map((records, i) =>
        client[batchApi].writeBatch({ topic, partition: i % partitions }, { records }),
      ),
    )
  }
  return count
}

function order() {
  const id = crypto.randomUUID()
  const amounts = {
    customer: Math.floor(Math.random() * 1e6),
    total: (Math.random() * 500).toFixed(2),
  }
  const value = JSON.stringify({
    id,
    ...amounts,
    currency: 'EUR',
    status: 'shipped',
    at: new Date(),
  })
  const timestamp = BigInt(Date.now())
  return { key: Buffer.from(id.slice(0, 8)), value: Buffer.from(value), headers: [], timestamp }
}
