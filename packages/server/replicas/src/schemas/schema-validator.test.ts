// Validation in the append path of a real replica, with a registry that the test controls.
import { silentLogger, sleep } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import { type BatchOptions, encodeBatch } from '@naru/records'
import { beforeEach, expect, it } from 'vitest'
import type { LocalReplica } from '../partitions/local-replica.ts'
import { appendInOrder, clientOrigin, type ProduceResult } from '../records/append.ts'
import { assignment, startReplica } from '../testing/single-replica.ts'
import { SchemaValidator } from './schema-validator.ts'

const maxWaitMs = 2_000
const refreshMs = 60_000
const retriable = 'NOT_ENOUGH_REPLICAS'
let clock: SimulatedClock
let replica: LocalReplica
let registry: { ids: Set<unknown>; delayMs: number; isDown: boolean; requests: unknown[] }
let schemas: SchemaValidator

async function open(topic: string): Promise<LocalReplica> {
  const leader = { ...assignment, leader: 1, replicas: [1], isr: [1] }
  const { replica: opened } = await clock.drive(startReplica(clock, leader))
  Object.assign(opened.deps, { schemas })
  const schemaValidation = { key: undefined, value: 'topic' }
  return Object.assign(opened, { topic, config: { ...opened.config, schemaValidation } })
}

beforeEach(async () => {
  clock = new SimulatedClock()
  registry = { ids: new Set([1, 2]), delayMs: 5, isDown: false, requests: [] }
  schemas = new SchemaValidator({
    registry: {
      async lookUp(id) {
        registry.requests.push(id)
        const exists = registry.ids.has(id)
        await sleep(clock, registry.delayMs)
        if (registry.isDown) throw new Error('connect ECONNREFUSED')
        return exists ? { subjects: ['orders-value', 'other-value'], recordNames: [] } : undefined
      },
    },
    cache: { capacity: 2, refreshMs },
    maxWaitMs,
    clock,
    logger: silentLogger,
    observer: { onBatch() {}, onLookup() {} },
  })
  replica = await open('orders')
})

function write(
  ids: (number | string | null)[],
  { acks = 1, ...options }: BatchOptions & { acks?: 0 | 1 } = {},
  target = replica,
) {
  const records = ids.map((id) => {
    const value =
      typeof id === 'number' ? Buffer.from([0, 0, 0, id >> 8, id & 255]) : id && Buffer.from(id)
    return {
      key: Buffer.from('key'),
      value: value || null,
      headers: [],
      timestamp: BigInt(clock.now()),
    }
  })
  const bytes = encodeBatch(records, options)
  const request = {
    origin: clientOrigin,
    bytes,
    produceVersion: 9,
    acks,
    timeoutMs: 30_000,
  } as const
  return new Promise<ProduceResult>((resolve) => appendInOrder(target, request, resolve))
}

/** The base offset, the indexes of the invalid records, or the name of the error. */
async function outcomes(start: () => Promise<ProduceResult>[]) {
  const results = await clock.drive(Promise.all(start()))
  return results.map(({ error, baseOffset, records }) => {
    if (error.name === 'INVALID_RECORD') return records?.map(({ index }) => index)
    return error.name === 'NONE' ? Number(baseOffset) : error.name
  })
}

const wait = (timeMs: number) => clock.drive(sleep(clock, timeMs))
const sequence = (baseSequence: number) => ({ producerId: 7n, producerEpoch: 0, baseSequence })

it.each(['none', 'lz4', 'snappy'] as const)(
  'names each invalid record of a batch with compression %s',
  async (compression) => {
    const large = `\0\0\0\0\x01${'x'.repeat(3 << 20)}`
    replica.config = { ...replica.config, maxMessageBytes: 4 << 20 }
    expect(
      await outcomes(() => [
        write([1, 9, null, 'text', 2, 9], { compression }),
        write([large, 9], { compression }),
        write([1, null, 2, large], { compression }),
      ]),
    ).toEqual([[1, 3, 5], [1], 0])
  },
)

it('appends pipelined batches in order while a lookup is slow', async () => {
  await outcomes(() => [write([1])])
  registry.delayMs = maxWaitMs - 1
  expect(await outcomes(() => [write([2]), write([1]), write([2])])).toEqual([1, 2, 3])
  expect(registry.requests).toEqual([1, 2])
})

it('keeps a valid batch with acks=0 that is queued behind a failed one', async () => {
  await outcomes(() => [write([1])])
  registry.isDown = true
  expect(await outcomes(() => [write([2]), write([1], { acks: 0 })])).toEqual([retriable, 1])
})

it('lets no batch overtake one that must be retried', async () => {
  await outcomes(() => [write([1])])
  registry.isDown = true
  expect(await outcomes(() => [write([2]), write([1])])).toEqual([retriable, retriable])
  // The leader does not know this producer yet, and would accept any sequence.
  expect(await outcomes(() => [write([2], sequence(0))])).toEqual([retriable])
  expect(await outcomes(() => [write([1], sequence(1)), write([1])])).toEqual([retriable, 1])
  registry.isDown = false
  await wait(5_000)
  expect(await outcomes(() => [write([2], sequence(0)), write([1], sequence(1))])).toEqual([2, 3])
})

it('uses no sequence for a rejected batch, and acknowledges the retry of a stored one', async () => {
  expect(await outcomes(() => [write([9], sequence(0)), write([null], sequence(0))])).toEqual([
    [0],
    0,
  ])
  expect(await outcomes(() => [write([9], sequence(0))])).toEqual([0])
})

it('waits for a hung registry once, and meanwhile serves other topics', async () => {
  const other = await open('other')
  await outcomes(() => [write([1], {}, other)])
  registry.delayMs = 10_000
  const startMs = clock.monotonic()
  const timed = async (result: Promise<ProduceResult>) => [
    (await result).error.name,
    Math.round((clock.monotonic() - startMs) / 1_000),
  ]
  expect(
    await clock.drive(Promise.all([write([2]), write([2]), write([1], {}, other)].map(timed))),
  ).toEqual([
    [retriable, 2],
    [retriable, 2],
    ['NONE', 0],
  ])
  await wait(1)
  expect(await clock.drive(timed(write([2])))).toEqual([retriable, 2])
  await wait(10_000)
  expect(await outcomes(() => [write([2])])).toEqual([0])
})

it('accepts a schema as soon as it is registered, even during a lookup', async () => {
  const second = await open('orders')
  expect(await outcomes(() => [write([3])])).toEqual([[0]])
  await wait(100)
  const registerAndWrite = async () => {
    await sleep(clock, 1)
    registry.ids.add(3)
    return write([3], {}, second)
  }
  expect(await outcomes(() => [write([3]), registerAndWrite()])).toEqual([[0], 0])
})

it('limits the lookups of a flood of unknown ids, which evicts nothing and spares other topics', async () => {
  const other = await open('other')
  await outcomes(() => [write([1])])
  const startMs = clock.monotonic()
  const flood = (batch: number) => write(Array.from({ length: 50 }, (_, i) => 100 + batch * 50 + i))
  const results = await outcomes(() => [
    write([2], {}, other),
    ...Array.from({ length: 500 }, (_, batch) => flood(batch)),
  ])
  expect(results.slice(0, 2)).toEqual([0, [0, 1, 2, 3, 4, 5, 6, 7, 8, 9]])
  expect(registry.requests.length).toBeLessThan(5 + (clock.monotonic() - startMs) / 20)
  registry.isDown = true
  await wait(1)
  expect(await outcomes(() => [write([1])])).toEqual([1])
})

it('keeps a cached id through an outage, and drops it after its deletion', async () => {
  const partitions = [replica, await open('orders'), await open('orders')]
  await outcomes(() => partitions.map((partition) => write([1], {}, partition)))
  expect(registry.requests).toEqual([1])
  for (const isDown of [true, false]) {
    Object.assign(registry, { isDown, ids: new Set() })
    await wait(refreshMs)
    expect(await outcomes(() => [write([1])])).toEqual([isDown ? 1 : 2])
    await wait(1_000)
  }
  expect(await outcomes(() => [write([1])])).toEqual([[0]])
})

it('rejects writes as retriable on a broker without a registry', async () => {
  Object.assign(replica.deps, { schemas: undefined })
  expect(await outcomes(() => [write([1])])).toEqual([retriable])
})
