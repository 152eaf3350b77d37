import { isError, type KafkaError, kafkaErrors } from '@naru/model'
import { encodeBatch, readBatchHeader } from '@naru/records'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { retainedBatches } from './producer-entry.ts'
import { ProducerState } from './producer-state.ts'
import {
  maxDeferrals,
  maxRejections,
  mayFollowGap,
  RejectedBatches,
  rejectionRetentionMs,
} from './rejected-batches.ts'

const orders = { topic: 'orders', partition: 0 }
const diskFull = kafkaErrors.KAFKA_STORAGE_ERROR
const template = readBatchHeader(
  encodeBatch([{ key: null, value: null, headers: [], timestamp: 1n }]),
)

function batch(baseSequence: number, { producerId = 7n, producerEpoch = 0 } = {}) {
  return { ...template, producerId, producerEpoch, baseSequence }
}

/** A partition leader whose log is the list of appended sequences. */
class Leader {
  readonly log: number[] = []
  readonly #producers = new ProducerState()
  #rejected = new RejectedBatches()
  #leadership = { leaderEpoch: 0, epochStartOffset: 0n, producers: this.#producers }

  /** Moves the leadership to a broker that has the same log, and has rejected nothing. */
  elect(): void {
    const leaderEpoch = this.#leadership.leaderEpoch + 1
    const epochStartOffset = BigInt(this.log.length)
    this.#leadership = { ...this.#leadership, leaderEpoch, epochStartOffset }
    this.#rejected = new RejectedBatches()
  }

  write(sequence: number, rejection?: KafkaError): KafkaError | undefined {
    const error = rejection ?? this.#append(sequence)
    if (error !== undefined) this.#rejected.record(orders, batch(sequence), error, 0)
    return error
  }

  #append(sequence: number): KafkaError | undefined {
    const offset = BigInt(this.log.length)
    const header = { ...batch(sequence), baseOffset: offset, lastOffset: offset }
    const check = this.#producers.check(header)
    const heldBack = mayFollowGap(check)
      ? (this.#rejected.holdBack(orders, header, 0) ??
        this.#rejected.inferRejection(orders, header, this.#leadership, 0))
      : undefined
    if (heldBack !== undefined) return heldBack
    if (isError(check)) return check
    if (check.kind === 'duplicate') return undefined
    this.#producers.append(header)
    this.log.push(sequence)
    return undefined
  }
}

const outcomes = fc.constantFrom('served', 'served', 'rejected', 'unacknowledged')
/** The outcomes of the batches that a producer has in flight at once. */
const pipelines = fc.array(outcomes, { minLength: 1, maxLength: retainedBatches })
const firstSequences = fc.constantFrom(0, 1_000, 2 ** 31 - 3)

it('a producer that retries gets only retriable errors, and each batch is stored once, in order', async () => {
  await fc.assert(
    fc.property(firstSequences, fc.array(pipelines, { maxLength: 30 }), (first, rounds) => {
      const leader = new Leader()
      const sequenceOf = (index: number) => (first + index) % 2 ** 31
      let acknowledged = 0
      for (const pipeline of rounds) {
        const start = acknowledged
        let mustSucceed = true
        for (const [position, outcome] of pipeline.entries()) {
          const index = start + position
          const error = leader.write(
            sequenceOf(index),
            outcome === 'rejected' ? diskFull : undefined,
          )
          mustSucceed &&= outcome !== 'rejected'
          if (mustSucceed) expect(error).toBeUndefined()
          else expect(error?.retriable).not.toBe(false)
          if (error === undefined && outcome === 'served' && index === acknowledged) acknowledged++
        }
      }
      expect(leader.log).toEqual(leader.log.map((_, index) => sequenceOf(index)))
      expect(leader.log.length).toBeGreaterThanOrEqual(acknowledged)
    }),
    { numRuns: 500 },
  )
})

it('a producer that gives up on a rejected batch learns of the gap', async () => {
  const laterSequences = fc.array(fc.integer({ min: 2, max: 6 }), { minLength: maxDeferrals + 1 })
  await fc.assert(
    fc.property(laterSequences, (sequences) => {
      const leader = new Leader()
      leader.write(0)
      leader.write(1, diskFull)
      expect(sequences.map((sequence) => leader.write(sequence)?.name)).toEqual(
        sequences.map((_, index) =>
          index < maxDeferrals ? 'NOT_ENOUGH_REPLICAS' : 'OUT_OF_ORDER_SEQUENCE_NUMBER',
        ),
      )
    }),
  )
})

it('a new leader holds back the batches that overtake one in flight to its predecessor', async () => {
  const inFlight = fc.integer({ min: 1, max: retainedBatches })
  await fc.assert(
    fc.property(firstSequences, fc.nat(7), inFlight, inFlight, (first, stored, failed, later) => {
      const leader = new Leader()
      const missing = stored + failed - 1
      const sequences = Array.from({ length: missing + 1 + later }, (_, i) => (first + i) % 2 ** 31)
      const write = (start: number, end?: number) =>
        sequences.slice(start, end).map((sequence) => leader.write(sequence)?.name)
      const deliver = (start: number, end?: number) => {
        if (write(start, end).some(Boolean)) expect(write(start, end).filter(Boolean)).toEqual([])
      }
      deliver(0, stored)
      leader.elect()
      deliver(stored, missing)
      expect(write(missing + 1)).toEqual(Array(later).fill('NOT_ENOUGH_REPLICAS'))
      expect(write(missing).filter(Boolean)).toEqual([])
      expect(leader.log).toEqual(sequences)
    }),
    { numRuns: 500 },
  )
})

it('a new leader reports a gap that the retries do not fill', () => {
  const leader = new Leader()
  leader.write(0)
  leader.elect()
  for (let count = 0; count <= maxDeferrals; count++) expect(leader.write(2)?.retriable).toBe(true)
  expect(leader.write(2)?.name).toBe('OUT_OF_ORDER_SEQUENCE_NUMBER')
  expect(leader.write(2)?.name).toBe('OUT_OF_ORDER_SEQUENCE_NUMBER')
})

it('a new leader reports an old sequence at once, and a gap once the producer has settled', () => {
  const leader = new Leader()
  leader.write(10)
  leader.elect()
  expect(leader.write(9)?.name).toBe('OUT_OF_ORDER_SEQUENCE_NUMBER')
  for (let index = 1; index <= retainedBatches; index++) leader.write(10 + index)
  expect(leader.write(20)?.name).toBe('OUT_OF_ORDER_SEQUENCE_NUMBER')
})

it('an expired producer needs one retry, however many others return with it', () => {
  const rejected = new RejectedBatches()
  const leadership = { leaderEpoch: 1, epochStartOffset: 0n, producers: new ProducerState() }
  const countHeldBack = (firstId: number, nowMs: number) =>
    Array.from({ length: maxRejections + 1 }, (_, i) =>
      batch(9, { producerId: BigInt(firstId + i) }),
    ).filter(
      (header) =>
        rejected.holdBack(orders, header, nowMs) ??
        rejected.inferRejection(orders, header, leadership, nowMs),
    ).length
  expect([countHeldBack(0, 0), countHeldBack(0, 0)]).toEqual([maxRejections, 0])
  expect(countHeldBack(1e6, rejectionRetentionMs)).toBe(maxRejections)
})

it('reports the gap behind a permanent rejection at once', () => {
  const leader = new Leader()
  leader.write(0)
  leader.write(1, kafkaErrors.INVALID_RECORD)
  expect(leader.write(2)?.name).toBe('OUT_OF_ORDER_SEQUENCE_NUMBER')
})

it('holds back only later batches of the same producer, epoch and partition, for a limited time', () => {
  const rejected = new RejectedBatches()
  rejected.record(orders, batch(5, { producerEpoch: 1 }), diskFull, 0)
  rejected.record(orders, batch(0), diskFull, 0)
  const later = batch(6, { producerEpoch: 1 })
  expect([
    rejected.holdBack(orders, { ...later, baseSequence: 5 }, 0),
    rejected.holdBack(orders, { ...later, baseSequence: 4 }, 0),
    rejected.holdBack(orders, { ...later, producerEpoch: 2 }, 0),
    rejected.holdBack(orders, { ...later, producerId: 8n }, 0),
    rejected.holdBack({ ...orders, partition: 1 }, later, 0),
    rejected.holdBack({ ...orders, topic: 'refunds' }, later, 0),
    rejected.holdBack(orders, later, rejectionRetentionMs),
  ]).toEqual(Array(7).fill(undefined))
  expect(rejected.holdBack(orders, later, rejectionRetentionMs - 1)?.retriable).toBe(true)
})

it('keeps the most recent rejections, and none of unordered batches or impossible topics', () => {
  const rejected = new RejectedBatches()
  rejected.record(orders, batch(0, { producerId: -1n }), diskFull, 0)
  rejected.record(orders, batch(0, { producerId: 1n << 62n }), diskFull, 0)
  rejected.record({ ...orders, topic: 'x'.repeat(250) }, batch(0), diskFull, 0)
  expect(rejected.size).toBe(0)
  for (let partition = 0; partition <= maxRejections; partition++)
    rejected.record({ ...orders, partition }, batch(0), diskFull, 0)
  expect(rejected.size).toBe(maxRejections)
  expect(rejected.holdBack(orders, batch(1), 0)).toBeUndefined()
  expect(rejected.holdBack({ ...orders, partition: maxRejections }, batch(1), 0)).toBeDefined()
})
