// Which writes of a stream wait for which, against a fake client whose writes the test completes.
import { setImmediate as turn } from 'node:timers/promises'
import { MemoryPool } from '@naru/base'
import { type Client, NaruError, partitionForKey, type TopicPartition } from '@naru/client'
import { batchApi } from '@naru/client/internal'
import { SimulatedClock, trustedTime } from '@naru/fakes'
import { emptyImage } from '@naru/metadata'
import { kafkaErrors } from '@naru/model'
import { recordsOf } from '@naru/records'
import { expect, it } from 'vitest'
import { receivedRequest } from '../testing/produce-messages.ts'
import type { ProduceResponse } from './codec-types.ts'
import { RecentKeys } from './idempotency.ts'
import { produceStream } from './produce-stream.ts'
import { SharedProducers } from './shared-producers.ts'

const keys = [0, 1, 2].map(
  (partition) =>
    Array.from({ length: 50 }, (_, index) => Buffer.from(`${index}`)).find(
      (key) => partitionForKey(key, 3) === partition,
    ) as Buffer,
)

/** Each request is a list of the partitions that its record keys hash to. */
function streamOf(requests: number[][]) {
  /** By `request/partition`. */
  const writes = new Map<string, PromiseWithResolvers<bigint>>()
  const client = {
    topic: async () => ({ partitions: keys }),
    [batchApi]: {
      writeBatch({ partition }: TopicPartition, { records }: { records: Buffer }) {
        const name = `${recordsOf(records)[0]!.value}/${partition}`
        return writes.getOrInsert(name, Promise.withResolvers()).promise
      },
    },
  } as unknown as Client
  const frames = requests.map((partitions, index) =>
    receivedRequest({
      topic: 't',
      partition: undefined,
      records: partitions.map((partition) => {
        const value = Buffer.from(`${index}`)
        return { key: keys[partition]!, value, headers: [], timestamp: undefined }
      }),
      idempotencyKey: `key-${index}`,
      acks: 0,
      compression: 0,
      isReplacement: false,
    }),
  )
  const responses: ProduceResponse[] = []
  const clock = new SimulatedClock()
  const principal = 'User:a'
  const stream = {
    frames,
    signal: new AbortController().signal,
    caller: { context: { principal } },
    send: async (response: ProduceResponse) => void responses.push(response),
  }
  const ended = produceStream(stream as never, {
    client,
    clock,
    clusterTime: trustedTime(clock),
    principal,
    producers: new SharedProducers(client, {}),
    recentKeys: new RecentKeys(clock),
    image: emptyImage(),
    memory: new MemoryPool(1 << 20, clock),
    windowBytes: 1 << 20,
  })
  const started = async () => {
    await turn()
    return [...writes.keys()]
  }
  return { writes, responses, started, ended }
}

it('a write waits only for the earlier ones of its own partition', async () => {
  const { writes, responses, started, ended } = streamOf([[0], [1], [0, 1, 2]])
  expect(await started()).toEqual(['0/0', '1/1', '2/2'])
  writes.get('1/1')!.resolve(0n)
  expect((await started()).slice(3)).toEqual(['2/1'])
  expect(responses).toEqual([])
  writes.get('0/0')!.resolve(0n)
  expect((await started()).slice(4)).toEqual(['2/0'])
  for (const { resolve } of writes.values()) resolve(1n)
  await ended
  expect(responses.map(({ errors }) => errors)).toEqual([[], [], []])
})

it('nothing follows a failed write into its partition', async () => {
  const { writes, responses, started, ended } = streamOf([[0], [0, 1]])
  await started()
  const kafka = kafkaErrors.NOT_ENOUGH_REPLICAS
  writes.get('0/0')!.reject(new NaruError('NARU_BROKER', 'not enough replicas', { kafka }))
  writes.get('1/1')!.resolve(0n)
  await expect(ended).rejects.toMatchObject({ kafka })
  expect([...writes.keys()]).toEqual(['0/0', '1/1'])
  expect(responses.map(({ errors }) => errors)).toMatchObject([
    [{ partition: 0, reason: 'NOT_ENOUGH_REPLICAS' }],
    [{ partition: 0, reason: 'OPERATION_NOT_ATTEMPTED', isRetriable: true }],
  ])
})
