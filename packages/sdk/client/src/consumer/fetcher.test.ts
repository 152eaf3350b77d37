// Two fake brokers lead alternating partitions; the test controls their responses.
import { SimulatedClock } from '@naru/fakes'
import { beforeEach, expect, it } from 'vitest'
import type { Cluster } from '../cluster.ts'
import { NaruError } from '../errors.ts'
import type { TopicView } from '../topic-view.ts'
import { Fetcher } from './fetcher.ts'
import type { Cursor } from './fetches.ts'
import { ReadReplicas } from './read-replicas.ts'

const records = Buffer.from('records')
type FakeResponse = Buffer | NaruError

let inFlight: Map<number, PromiseWithResolvers<FakeResponse>[]>
/** The `maxWaitMs` of each request to broker 0. */
let waits: number[]
let fetcher: Fetcher
let cursors: Cursor[]

beforeEach(() => {
  inFlight = new Map([0, 1].map((broker) => [broker, []]))
  waits = []
  const partitions = [0, 1, 2].map((partition) => {
    return { partition, leader: partition % 2, leaderEpoch: 1, replicas: [0, 1], isr: [0, 1] }
  })
  const topic: TopicView = { name: 't', topicId: 'AAAAAAAAAAAAAAAAAAAAEA', partitions }
  const cluster = {
    topic: async () => topic,
    dedicatedConnections: () => ({}),
    retry: (attempt: (retries: number) => unknown) => attempt(0),
    leaders: async ({ partitions: requested }: { partitions: readonly number[] }) =>
      requested.map((partition) => ({
        connection: connectionTo(partition % 2),
        partitions: [partition],
      })),
  }
  const replicas = new ReadReplicas(new SimulatedClock())
  const options = { replicas, rack: '', isReadCommitted: false, maxIdleWaitMs: 1_500 }
  fetcher = new Fetcher(cluster as unknown as Cluster, options)
  cursors = [0, 1].map((partition) => ({ topic: 't', partition, offset: 0n, end: undefined }))
})

function connectionTo(broker: number) {
  return {
    request: async (_: unknown, { maxWaitMs }: { maxWaitMs: number }) => {
      if (broker === 0) waits.push(maxWaitMs)
      const response = Promise.withResolvers<FakeResponse>()
      inFlight.get(broker)?.push(response)
      const result = await response.promise
      if (result instanceof NaruError) throw result
      const base = { partitionIndex: broker, errorCode: 0, preferredReadReplica: -1 }
      const partitions = [{ ...base, records: result }]
      return { errorCode: 0, responses: [{ topic: 't', partitions }] }
    },
  }
}

/** Returns the partitions in the next response. */
async function next(): Promise<number[]> {
  return (await fetcher.next(cursors)).map(([{ partition }]) => partition)
}

async function respond(broker: number, result: FakeResponse): Promise<void> {
  while (inFlight.get(broker)?.length === 0) await new Promise(setImmediate)
  inFlight.get(broker)?.shift()?.resolve(result)
}

it('returns records from one broker while another is idle', async () => {
  for (let round = 0; round < 3; round++) {
    const result = next()
    await respond(1, records)
    expect(await result).toEqual([1])
  }
  expect(inFlight.get(0)).toHaveLength(1)
})

it('fetches from a broker again only after its response is consumed', async () => {
  const first = next()
  await respond(0, records)
  await respond(1, records)
  expect(await first).toEqual([0])
  expect([inFlight.get(0)?.length, inFlight.get(1)?.length]).toEqual([0, 0])
  expect(await next()).toEqual([1])
  await new Promise(setImmediate)
  expect([inFlight.get(0)?.length, inFlight.get(1)?.length]).toEqual([1, 0])
})

it('keeps at most one fetch in flight per broker', async () => {
  void next()
  await new Promise(setImmediate)
  cursors.push({ topic: 't', partition: 2, offset: 0n, end: undefined })
  void next()
  await new Promise(setImmediate)
  expect([inFlight.get(0)?.length, inFlight.get(1)?.length]).toEqual([1, 1])
})

it('fetches from a broker again after a failure', async () => {
  const failing = next()
  await respond(0, new NaruError('NARU_UNREACHABLE', 'gone'))
  await expect(failing).rejects.toThrow('gone')
  const result = next()
  await respond(0, records)
  expect(await result).toEqual([0])
})

it('increases the fetch wait while a broker has no records', async () => {
  for (const result of [Buffer.alloc(0), Buffer.alloc(0), Buffer.alloc(0), records]) {
    const pending = next()
    await respond(0, result)
    await pending
  }
  void next()
  await new Promise(setImmediate)
  expect(waits).toEqual([500, 1_000, 1_500, 1_500, 500])
})
