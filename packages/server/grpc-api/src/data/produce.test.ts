// Partitioning and responses of Produce, against a fake client that records its writes.

import { type Client, NaruError, type TopicPartition } from '@naru/client'
import { batchApi } from '@naru/client/internal'
import { SimulatedClock } from '@naru/fakes'
import { emptyImage } from '@naru/metadata'
import { isError, kafkaErrors } from '@naru/model'
import { readBatchHeader } from '@naru/records'
import { beforeEach, expect, it } from 'vitest'
import { receivedRequest, receivedResponse } from '../testing/produce-messages.ts'
import { RecentKeys } from './idempotency.ts'
import { produce } from './produce.ts'
import { SharedProducers } from './shared-producers.ts'

/** The values of the last batch, by partition. */
let written: Map<number, string[]>
/** Injected write errors, by partition. */
let failures: Map<number, NaruError>
let producerIds: bigint[]
let isClockWrong: boolean

beforeEach(() => {
  written = new Map()
  failures = new Map()
  producerIds = []
  isClockWrong = false
})

const client = {
  topic: async (name: string) => ({
    name,
    partitions: [0, 1, 2].map((partition) => ({ partition })),
  }),
  producer: () => ({
    sendBatch: async ({ partition }: TopicPartition, records: { value: Buffer }[]) => {
      const failure = failures.get(partition)
      if (failure !== undefined) throw failure
      written.set(
        partition,
        records.map(({ value }) => String(value)),
      )
      return 100n * BigInt(partition)
    },
  }),
  [batchApi]: {
    writeBatch: async (_: TopicPartition, { records }: { records: Buffer }) => {
      producerIds.push(readBatchHeader(records).producerId)
      return 0n
    },
  },
} as unknown as Client

function send(keys: readonly (string | undefined)[], overrides: object = {}) {
  const records = keys.map((key, index) => ({
    key: key === undefined ? null : Buffer.from(key),
    value: Buffer.from(`${index}`),
    headers: [],
    timestamp: undefined,
  }))
  const options = { partition: undefined, acks: 1, compression: 1, idempotencyKey: '' }
  const producers = new SharedProducers(client, {})
  const clock = new SimulatedClock()
  return produce(
    receivedRequest({ topic: 't', records, isReplacement: false, ...options, ...overrides }),
    {
      client,
      producers,
      clock,
      clusterTime: { recordTimeMs: () => (isClockWrong ? undefined : clock.now()) },
      image: emptyImage(),
      principal: 'User:a',
      recentKeys: new RecentKeys(clock),
    },
  )
}

it('writes one batch per partition and returns offsets in request order', async () => {
  const response = await send(['a', undefined, 'b', 'a', 'c', undefined, 'b'])
  const results = !isError(response) ? receivedResponse(response).records : []
  for (const [partition, values] of written) {
    const offsets = values.map((value) => results[Number(value)])
    expect(offsets).toEqual(
      values.map((_, index) => ({ partition, offset: BigInt(100 * partition + index) })),
    )
    expect(values).toEqual(values.toSorted())
  }
  expect([...written.values()].flat().length).toBe(7)
  expect(results[0]?.partition).toBe(results[3]?.partition)
  expect(results[1]?.partition).toBe(results[5]?.partition)
})

it('reports an unknown outcome after a partial write', async () => {
  await send(['a', 'b', 'c', 'd', 'e', 'f'])
  const partitions = [...written.keys()]
  expect(partitions.length).toBeGreaterThan(1)
  const kafka = kafkaErrors.NOT_ENOUGH_REPLICAS
  const rejection = new NaruError('NARU_BROKER', 'not enough replicas', { kafka })
  failures.set(partitions[0] as number, rejection)
  expect(await send(['a', 'b', 'c', 'd', 'e', 'f'])).toMatchObject({ name: 'REQUEST_TIMED_OUT' })
  for (const partition of partitions) failures.set(partition, rejection)
  expect(await send(['a', 'b', 'c'])).toMatchObject({ name: 'NOT_ENOUGH_REPLICAS' })
})

it('with a wrong clock, writes only requests whose records all have a timestamp', async () => {
  isClockWrong = true
  const dated = { key: null, value: Buffer.from('0'), headers: [], timestamp: 5n }
  const records = [dated, { ...dated, timestamp: undefined }]
  expect(await send([], { records })).toMatchObject({ name: 'BROKER_NOT_AVAILABLE' })
  expect(written.size).toBe(0)
  expect(isError(await send([], { records: [dated] }))).toBe(false)
})

it('derives the same producer id from the same idempotency key', async () => {
  for (const idempotencyKey of ['x', 'x', 'y']) await send(['a'], { idempotencyKey })
  expect(producerIds[0]).toBe(producerIds[1])
  expect(producerIds[0]).not.toBe(producerIds[2])
})

it.each([
  [{ topic: '' }, 'topic'],
  [{ records: [] }, 'records'],
  [{ idempotencyKey: 'ä'.repeat(65) }, 'idempotency_key'],
  [{ acks: 7 }, 'acks'],
  [{ compression: 7 }, 'compression'],
])('rejects %j', async (overrides, field) => {
  expect(await send(['a'], overrides)).toMatchObject({ details: { field } })
})
