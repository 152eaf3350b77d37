import { SeededRandom } from '@naru/fakes'
import { deliverAtHeader } from '@naru/model'
import {
  batchesOf,
  encodeBatch,
  fillerBatch,
  isCrcValid,
  readBatchHeader,
  recordsOf,
  retainRecords,
  slicesOf,
  withCompression,
} from '@naru/records'
import { appendMarker } from '@naru/replicas'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { ack, TestLeader } from '../testing/test-leader.ts'
import { DeliveryScanner } from './delivery-scanner.ts'

const record = { key: null, value: Buffer.from('v'), headers: [], timestamp: 1n }
const keyed = (key: string) => ({ key: Buffer.from(key) })
const delayed = (value: number | string) => ({
  headers: [{ key: deliverAtHeader, value: Buffer.from(`${value}`) }],
})

function offsetsIn(records: Buffer): number[] {
  return [...batchesOf(records)].flatMap((batch) => {
    expect(isCrcValid(batch, 0, batch.length)).toBe(true)
    return [...recordsOf(batch)].map(({ offset }) => Number(offset))
  })
}

it('delivers neither markers nor aborted records under read_committed', async () => {
  const leader = await TestLeader.start({ isReadCommitted: true })
  const member = leader.member('a')
  const producer = { producerEpoch: 0, baseSequence: 0, isTransactional: true }
  await leader.append(2, { ...producer, producerId: 1n })
  await leader.append(2, { ...producer, producerId: 2n })
  expect((await member.fetch()).acquired).toEqual([])
  const marker = { producerEpoch: 0, coordinatorEpoch: 0, transactionVersion: 0 }
  appendMarker(leader.replica, { ...marker, producerId: 1n, isCommit: false })
  appendMarker(leader.replica, { ...marker, producerId: 2n, isCommit: true })
  await leader.append(1)
  const { acquired, records } = await member.fetch()
  expect(acquired).toEqual(['0:2-3#1', '0:6-6#1'])
  expect(offsetsIn(records)).toEqual([2, 3, 6])
})

it('finishes the offsets that compaction has emptied', async () => {
  const leader = await TestLeader.start()
  const filler = () => fillerBatch({ baseOffset: 0n, lastOffsetDelta: 1, leaderEpoch: 0 })
  const batch = encodeBatch(Array(5).fill(record), { compression: 'gzip' })
  const filter = {
    shouldRetain: ({ offsetDelta }: { offsetDelta: number }) => offsetDelta % 2 === 1,
    deleteHorizonMs: 0n,
  }
  await leader.appendBatch(filler())
  await leader.appendBatch(retainRecords(batch, readBatchHeader(batch), filter) as Buffer)
  await leader.appendBatch(filler())
  const member = leader.member('a')
  expect((await member.fetch()).acquired).toEqual(['0:3-3#1', '0:5-5#1'])
  await member.fetch({ acks: [ack('accept', 3), ack('accept', 5)] })
  expect(leader.store.states.get(0)?.snapshot).toEqual({ endOffset: 9n, ranges: [] })
})

it('skips the records that were deleted', async () => {
  const leader = await TestLeader.start()
  await leader.append(4)
  const member = leader.member('a')
  await member.fetch({ maxRecords: 1 })
  await leader.clock.drive(leader.replica.deleteRecords(2n))
  expect((await member.fetch({ acks: [ack('release', 0)] })).acquired).toEqual(['0:2-3#1'])
})

it('reads little of a backlog for a few records, and sends only their batches', async () => {
  const leader = await TestLeader.start()
  for (let i = 0; i < 100; i++) await leader.append(50)
  const member = leader.member('a')
  const { records, allocatedBytes } = await member.fetch({ maxRecords: 1, isRecordLimit: false })
  expect(offsetsIn(records)).toHaveLength(50)
  expect(allocatedBytes).toBeLessThanOrEqual(16 << 10)
  expect((await member.fetch({ maxRecords: 1_000 })).acquired).toEqual(['0:50-1049#1'])
})

it('sends only the acquired records of a large batch', async () => {
  const leader = await TestLeader.start()
  await leader.append(Array.from({ length: 2_000 }, (_, i) => (i === 3 ? { value: null } : {})))
  const member = leader.member('a')
  await member.fetch({ maxRecords: 3 })
  const { records } = await member.fetch({ acks: [ack('release', 1)], maxRecords: 3 })
  expect(offsetsIn(records)).toEqual([1, 3, 4])
  expect(new Set([...recordsOf(records)].map(({ timestamp }) => timestamp)).size).toBe(1)
})

it('delivers the first batch although it exceeds maxBytes', async () => {
  const leader = await TestLeader.start()
  await leader.append(10)
  await leader.append(10)
  expect((await leader.member('a').fetch({ maxBytes: 1 })).acquired).toEqual(['0:0-9#1'])
})

it('waits for memory before it reads', async () => {
  const leader = await TestLeader.start()
  await leader.append(1)
  const lease = leader.memory.charge('response', leader.memory.capacityBytes)
  const fetched = leader.member('a').startFetch()
  await leader.advance(300)
  expect([...leader.shares.statuses()]).toMatchObject([{ acquiredCount: 0 }])
  lease.release()
  expect((await leader.clock.drive(fetched)).acquired).toEqual(['0:0-0#1'])
})

it('orders by the whole key, across batches and after a reload', async () => {
  const leader = await TestLeader.start({ isOrderedByKey: true })
  const [x, y] = ['x', 'y'].map((suffix) => keyed('k'.repeat(100) + suffix))
  await leader.append([x!, y!, x!], { compression: 'lz4' })
  await leader.append([y!, {}])
  const member = leader.member('a')
  expect((await member.fetch()).acquired).toEqual(['0:0-1#1', '0:4-4#1'])
  await member.acknowledge(ack('accept', 0), ack('accept', 4))
  leader.elect(1)
  expect((await member.fetch()).acquired).toEqual(['0:1-2#1'])
})

it('finds a free key behind more blocked records than one read describes', async () => {
  const leader = await TestLeader.start({ isOrderedByKey: true })
  const blocked = Array(9_000).fill({ ...keyed('hot'), value: null })
  await leader.append([...blocked, keyed('cold')])
  const member = leader.member('a')
  expect((await member.fetch()).acquired).toEqual(['0:0-0#1', '0:9000-9000#1'])
})

it.each([
  ['refuses a delay that is malformed or too long', true, ['3 after 0 s', '0 after 5 s'], [1, 2]],
  [
    'without dead letters, keeps a long delay',
    false,
    ['2 after 0 s', '3 after 0 s', '0 after 5 s', '1 after 15 s'],
    [],
  ],
])('%s', async (_, hasDeadLetterQueue, deliveries, refused) => {
  const deadLetters = hasDeadLetterQueue ? { topic: 'dlq.a', copiesRecord: true } : undefined
  const leader = await TestLeader.start({ maxDelayMs: 10_000, hasDeadLetterQueue, deadLetters })
  const nowMs = leader.clock.now()
  await leader.append([`${nowMs + 5_000}.25`, nowMs + 15_000, 'soon', nowMs - 1].map(delayed))
  const member = leader.member('a')
  for (const expected of deliveries) {
    const { acquired } = await member.fetch({ maxWaitMs: 20_000, maxRecords: 1 })
    const seconds = Math.floor((leader.clock.now() - nowMs) / 1_000)
    expect(`${acquired[0]?.[2]} after ${seconds} s`).toBe(expected)
  }
  expect(leader.deadLetters).toEqual(refused)
  expect([...leader.shares.statuses()][0]?.counters.invalidDelays).toBe(refused.length || 1)
  expect(leader.warnings).toEqual(['share-delay-invalid'])
})

it.each(['none', 'gzip', 'lz4'] as const)(
  'reads a large %s batch once, and sends only what is acquired',
  async (compression) => {
    const leader = await TestLeader.start({ maxDelayMs: 1e9, isOrderedByKey: true })
    const random = new SeededRandom(1)
    const jobs = Array.from({ length: 3_000 }, (_, i) => ({
      ...keyed(`${i}`),
      value: random.bytes(100),
    }))
    await leader.append(jobs, { compression })
    const member = leader.member('a')
    await member.fetch({ maxRecords: 1 })
    for (let offset = 1; offset < 200; offset++) {
      const { records, allocatedBytes } = await member.fetch({
        acks: [ack('accept', offset - 1)],
        maxRecords: 1,
      })
      expect([...recordsOf(records)]).toMatchObject([{ offset: BigInt(offset), ...jobs[offset] }])
      expect(Math.max(records.length, allocatedBytes)).toBeLessThan(200)
    }
  },
)

it('one fetch collects scattered records that are due, with each batch once', async () => {
  const leader = await TestLeader.start({ maxDelayMs: 1e9 })
  const nowMs = leader.clock.now()
  const jobs = Array.from({ length: 900 }, (_, i) =>
    delayed(nowMs + (i % 300 === 0 ? 5_000 : 1e6 + i)),
  )
  for (let batch = 0; batch < 3; batch++) await leader.append(jobs)
  const { acquired, records } = await leader.member('a').fetch({ maxWaitMs: 20_000 })
  expect(acquired).toHaveLength(9)
  expect(offsetsIn(records)).toEqual(Array.from({ length: 9 }, (_, i) => 300 * i))
  expect([...batchesOf(records)]).toHaveLength(3)
})

it('delivers up to a corrupt batch, and then reports it', async () => {
  const leader = await TestLeader.start({ isOrderedByKey: true })
  await leader.append(1)
  const header = readBatchHeader(encodeBatch([record]))
  await leader.appendBatch(withCompression(header, 'gzip', [Buffer.from('not gzip')]))
  await leader.append(1)
  const member = leader.member('a')
  expect(await member.fetch()).toMatchObject({ acquired: ['0:0-0#1'], errors: [] })
  expect(await member.fetch()).toMatchObject({ acquired: [], errors: ['CORRUPT_MESSAGE'] })
  expect(leader.warnings).toEqual(['share-read-failed'])
})

it('scans the same keys and delays wherever the chunks of a batch end', async () => {
  const headerKey = fc.constantFrom(deliverAtHeader, 'naru.deliver.at.mx', 'other')
  const headerValue = fc.oneof(
    fc.nat().map(String),
    fc.constantFrom('', '-1', '1e3', '9'.repeat(30)),
  )
  const fields = fc.record({
    key: fc.option(fc.nat(3).map((id) => `${'k'.repeat(90)}${id}`)),
    headers: fc.array(fc.record({ key: headerKey, value: fc.option(headerValue) }), {
      maxLength: 3,
    }),
  })
  const toBuffer = (text: string | null) => (text === null ? null : Buffer.from(text))
  await fc.assert(
    fc.property(
      fc.array(fields, { minLength: 1 }),
      fc.integer({ min: 1, max: 200 }),
      (all, size) => {
        const batch = encodeBatch(
          all.map(({ key, headers }) => ({
            ...record,
            key: toBuffer(key),
            headers: headers.map((header) => ({ key: header.key, value: toBuffer(header.value) })),
          })),
        )
        const hashes: (number | null)[] = []
        const times: (number | undefined)[] = []
        const scanner = new DeliveryScanner(readBatchHeader(batch), ({ keyHash, deliverAtMs }) => {
          hashes.push(keyHash)
          times.push(deliverAtMs)
        })
        for (const chunk of slicesOf(batch.subarray(61), size)) scanner.write(chunk)
        scanner.end()
        const classesOf = <T>(list: T[]) => list.map((item) => item && list.indexOf(item))
        expect(classesOf(hashes)).toEqual(classesOf(all.map(({ key }) => key)))
        const expectedTimes = all.map(({ headers }) => {
          const header = headers.findLast(({ key }) => key === deliverAtHeader)
          return (
            header && (/^\d{1,16}$/.test(header.value ?? '') ? Number(header.value) : Number.NaN)
          )
        })
        expect(times).toEqual(expectedTimes)
      },
    ),
  )
})
