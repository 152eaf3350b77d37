import { silentLogger } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import { kafkaErrors } from '@naru/model'
import { ProducerState } from '@naru/partition'
import { encodeBatch, readBatchHeader } from '@naru/records'
import { expect, it, vi } from 'vitest'
import { appendInOrder, clientOrigin, type ProduceResult } from '../records/append.ts'
import { assignment, startReplica } from '../testing/single-replica.ts'
import { ProducerLimit, reservedEntries } from './producer-limit.ts'

const soleLeader = { ...assignment, leader: 1, leaderEpoch: 0, replicas: [1], isr: [1] }
const maxEntries = 1_000
const share = 750

function batchOf(producerId: number, baseSequence: number, nowMs: number): Buffer {
  const record = { key: null, value: null, headers: [], timestamp: BigInt(nowMs) }
  return encodeBatch([record], { producerId: BigInt(producerId), producerEpoch: 0, baseSequence })
}

async function startBroker() {
  const clock = new SimulatedClock()
  const warn = vi.fn()
  const limit = new ProducerLimit({ clock, logger: { ...silentLogger, warn } }, maxEntries)
  const starting = startReplica(clock, soleLeader, undefined, { producerLimit: limit })
  const { replica } = await clock.drive(starting)
  /** Adds producers as a follower or a replay does. */
  const replay = (producers: ProducerState, count: number) => {
    const header = readBatchHeader(batchOf(0, 0, clock.now()))
    for (let id = 0n; id < count; id++) producers.append({ ...header, producerId: id })
  }
  return {
    clock,
    limit,
    replica,
    warn,
    fill: (count: number) => replay(replica.state.producers, count),
    addPartition(topic: string, count: number) {
      const other = { topic, state: { producers: new ProducerState() } }
      limit.track(other)
      replay(other.state.producers, count)
      return other
    },
    /** Resolves with the batch's offset, or its error. */
    async write(producerId: number, baseSequence = 0) {
      const bytes = batchOf(producerId, baseSequence, clock.now())
      const request = { bytes, origin: clientOrigin, produceVersion: 9, timeoutMs: 5_000 }
      const { error, baseOffset } = await clock.drive(
        new Promise<ProduceResult>((done) =>
          appendInOrder(replica, { ...request, acks: -1 }, done),
        ),
      )
      return error === kafkaErrors.NONE ? Number(baseOffset) : error
    },
  }
}

const refused = { name: 'NOT_ENOUGH_REPLICAS', retriable: true }

it('a topic at its share refuses new producers, and still deduplicates the existing ones', async () => {
  const broker = await startBroker()
  expect(await broker.write(5_000)).toBe(0)
  broker.fill(share - 2)
  expect(await broker.write(5_001)).toBe(1)
  expect(await broker.write(5_002)).toMatchObject({
    ...refused,
    message: expect.stringContaining('orders holds 750, which is its share of 1000'),
  })
  expect([await broker.write(5_000), await broker.write(5_000, 1)]).toEqual([0, 2])
  expect(await broker.write(-1, -1)).toBe(3)
  expect(broker.limit.utilization).toBe(0.75)
})

it('a flood of producer ids in one topic leaves room for another', async () => {
  const broker = await startBroker()
  const flooded = broker.addPartition('flooded', share)
  expect(broker.limit.checkNewProducer(flooded)).toMatchObject(refused)
  broker.fill(reservedEntries + 50)
  expect(await broker.write(5_000)).toBe(0)
})

it('a partition gets its reserved entries even if others have exceeded the limit', async () => {
  const broker = await startBroker()
  broker.addPartition('followed', 2 * maxEntries)
  broker.fill(reservedEntries - 1)
  expect([await broker.write(5_000), await broker.write(5_001)]).toMatchObject([0, refused])
})

it('D20: once producers have expired, a refused batch is appended before the next one', async () => {
  const broker = await startBroker()
  broker.fill(share)
  expect(await broker.write(5_000, 0)).toMatchObject(refused)
  await broker.clock.drive(broker.replica.expireProducers(-1))
  expect(broker.limit.utilization).toBe(0)
  expect(await broker.write(5_000, 1)).toMatchObject(refused)
  expect([await broker.write(5_000, 0), await broker.write(5_000, 1)]).toEqual([0, 1])
})

it('a truncation and the removal of a replica release its entries', async () => {
  const { clock, limit, replica, write } = await startBroker()
  for (const producerId of [1, 2, 3]) await write(producerId)
  await clock.drive(replica.directory.truncate(replica.log, 2n))
  expect(limit.utilization).toBe(2 / maxEntries)
  replica.remove(kafkaErrors.NOT_LEADER_OR_FOLLOWER)
  replica.remove(kafkaErrors.NOT_LEADER_OR_FOLLOWER)
  replica.state.reset()
  expect(limit.utilization).toBe(0)
})

it('a full limit is reported once', async () => {
  const broker = await startBroker()
  broker.limit.onReached = vi.fn()
  broker.fill(share)
  for (const producerId of [5_000, 5_001]) await broker.write(producerId)
  const fields = { topic: 'orders', topicEntries: share, entries: share, maxEntries }
  expect(broker.warn.mock.calls).toEqual([['producer-state-limit-reached', fields]])
  expect(broker.limit.onReached).toHaveBeenCalledOnce()
})
