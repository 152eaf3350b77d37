/** What the first records of a topic tell about it. */
import { type Client, type ConsumedBatch, NaruError, partitionForKey } from '@naru/client'
import type { SchemaRegistryClient } from '@naru/serdes'
import type { Source } from '../../catalog/source.ts'
import { sourceSerdes } from '../../formats/row-serde.ts'
import { timestampReader } from '../../topology/source-rows.ts'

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
const maxParsedPerPartition = 10

/** The first batch of some partitions. Ends early if the topic cannot be read. */
async function* sample(
  client: Client,
  topic: string,
  since?: number,
): AsyncGenerator<{ batch: ConsumedBatch; partitionCount: number }> {
  try {
    const bounds = await client.admin.offsets(await client.admin.describeTopic(topic))
    const filled = [...bounds].filter(([, { start, end }]) => start < end).slice(0, maxPartitions)
    if (filled.length === 0) return
    const offset = since === undefined ? 'earliest' : { timestamp: BigInt(since) }
    await using consumer = client.partitionConsumer({ ...fetchOptions, tracing: false })
    await consumer.assign(filled.map(([partition]) => ({ topic, partition, offset })))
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

/** The earliest event time among the first rows of a source, or Infinity if it has none. */
export async function firstEventTime(
  client: Client,
  registry: SchemaRegistryClient | undefined,
  source: Source,
  since?: number,
): Promise<number> {
  const { topic } = source
  const timestampOf = timestampReader(source)
  const { keySerde, valueSerde } = sourceSerdes(source, registry, new Set())
  const timeOf = async (record: ConsumedBatch['records'][number]) => {
    const { headers } = record
    const timestamp = Number(record.timestamp)
    if (timestampOf === undefined) return timestamp
    const key =
      record.key && (await keySerde.deserialize(record.key, { topic, isKey: true, headers }))
    const value =
      record.value && (await valueSerde.deserialize(record.value, { topic, isKey: false, headers }))
    return timestampOf({ key, value, timestamp, headers })
  }
  let first = Infinity
  for await (const { batch } of sample(client, topic, since)) {
    for (const record of batch.records.slice(0, maxParsedPerPartition)) {
      // The query applies its failure policy to a row that cannot be read.
      const time = await timeOf(record).catch(() => -1)
      if (time >= 0) first = Math.min(first, time)
    }
  }
  return first
}
