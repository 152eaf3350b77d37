/** What the first records of a topic tell about it. */
import { type Client, type ConsumedBatch, NaruError, partitionForKey } from '@naru/client'

/**
 * A few partitions suffice: a key of another partitioner is in the partition that murmur2 would
 * choose with a probability of at most one half.
 */
const maxPartitions = 16
const limits = { maxRecords: 500, timeoutMs: 1000 }
/** Uncommitted records also show how a topic is written, and must not hide those behind them. */
const fetchOptions = {
  isolationLevel: 'read_uncommitted',
  fetchMaxBytes: 1 << 20,
  fetchMaxWaitMs: 50,
} as const

/** The first batch of some partitions. Ends early if the topic cannot be read. */
async function* sample(
  client: Client,
  topic: string,
): AsyncGenerator<{ batch: ConsumedBatch; partitionCount: number }> {
  try {
    const bounds = await client.admin.offsets(await client.admin.describeTopic(topic))
    const filled = [...bounds].filter(([, { start, end }]) => start < end).slice(0, maxPartitions)
    if (filled.length === 0) return
    await using consumer = client.partitionConsumer({ ...fetchOptions, tracing: false })
    await consumer.assign(filled.map(([partition]) => ({ topic, partition, offset: 'earliest' })))
    while (consumer.assignment.length > 0) {
      const batches = await consumer.poll(limits)
      if (batches.length === 0) break
      for (const batch of batches) yield { batch, partitionCount: bounds.size }
      consumer.unassign(batches.map(({ partition }) => ({ topic, partition })))
    }
  } catch (error) {
    if (!NaruError.is(error)) throw error
  }
}

/**
 * Whether some of the first records of a topic are outside the partition that murmur2 gives their
 * key. False if the topic is empty or cannot be read.
 */
export async function hasMisplacedKeys(client: Client, topic: string): Promise<boolean> {
  for await (const { batch, partitionCount } of sample(client, topic)) {
    const isMisplaced = batch.records.some(
      ({ key }) => key !== null && partitionForKey(key, partitionCount) !== batch.partition,
    )
    if (isMisplaced) return true
  }
  return false
}
