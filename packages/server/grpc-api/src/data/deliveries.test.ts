import { beforeEach, expect, it } from 'vitest'
import { Deliveries } from './deliveries.ts'

const topicPartition = { topic: 't', partition: 0 }
const other = { topic: 't', partition: 1 }
let deliveries: Deliveries
/** Offsets reported as processed. */
let reported: string[]

beforeEach(async () => {
  reported = []
  deliveries = new Deliveries(40, new AbortController().signal)
  for (const nextOffset of [10n, 20n, 30n]) await send(topicPartition, nextOffset)
  await send(other, 10n)
})

async function send(partition: typeof topicPartition, nextOffset: bigint): Promise<void> {
  await deliveries.acquireCredit(10, () => true)
  const processed = (offset: bigint) => void reported.push(`${nextOffset}: ${offset}`)
  deliveries.add(partition, { nextOffset, bytes: 10, processed })
}

const hasCredit = async (bytes: number) => {
  let isGranted = false
  void deliveries.acquireCredit(bytes, () => true).then(() => (isGranted = true))
  await new Promise((resolve) => setImmediate(resolve))
  return isGranted
}

it('reports fully and partially processed batches, and frees credit for the former', async () => {
  deliveries.markProcessed(topicPartition, 25n)
  expect(reported).toEqual(['10: 10', '20: 20', '30: 25'])
  expect(await hasCredit(20)).toBe(true)
  expect(await hasCredit(1)).toBe(false)
})

it('ignores offsets that were never delivered', () => {
  deliveries.markProcessed({ topic: 'u', partition: 0 }, 5n)
  deliveries.markProcessed(topicPartition, 1n << 62n)
  deliveries.markProcessed(topicPartition, 1n << 62n)
  expect(reported).toHaveLength(3)
})

it('frees the credit of discarded partitions without reporting them', async () => {
  deliveries.discard([topicPartition, { topic: 'u', partition: 0 }])
  deliveries.markProcessed(topicPartition, 30n)
  expect(reported).toEqual([])
  expect(await hasCredit(30)).toBe(true)
  expect(await hasCredit(1)).toBe(false)
})

it('returns credit that is no longer needed once it is granted', async () => {
  const cancelled = deliveries.acquireCredit(30, () => false)
  deliveries.discard([topicPartition])
  expect(await cancelled).toBe(false)
  expect(await hasCredit(30)).toBe(true)
})
