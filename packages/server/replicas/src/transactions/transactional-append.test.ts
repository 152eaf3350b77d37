import { runSliced } from '@naru/async'
import { BufferPool, MemoryPool } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import { errorOf, type KafkaError, kafkaErrors } from '@naru/model'
import { type BatchOptions, encodeBatch, endOffsetOf, type TransactionMarker } from '@naru/records'
import { expect, it } from 'vitest'
import { appendMarker } from '../partitions/leader-append.ts'
import { appendInOrder } from '../records/append.ts'
import { FetchSlicers, fetch } from '../records/fetch.ts'
import { FetchMemory } from '../records/fetch-memory.ts'
import { assignment, startReplica } from '../testing/single-replica.ts'

const producer = { producerId: 7n, producerEpoch: 0 }
const soleLeader = { ...assignment, leader: 1, replicas: [1], isr: [1] }

async function startLeader({ verifyOnly = true } = {}) {
  const clock = new SimulatedClock()
  const { replica } = await clock.drive(startReplica(clock, soleLeader))
  const verifications: ((error: KafkaError | undefined) => void)[] = []
  const verifier = {
    verify: () => new Promise<KafkaError | undefined>((resolve) => verifications.push(resolve)),
  }
  const transaction = { verifier, transactionalId: 't', verifyOnly, supportsAbortable: !verifyOnly }
  /** The offset or error of each batch, in the order sent. */
  const results: (bigint | string)[] = []
  const settle = () => clock.drive(clock.sleep(100))
  return {
    replica,
    results,
    settle,
    send(baseSequence: number, options: BatchOptions = {}) {
      const record = { key: null, value: null, headers: [], timestamp: BigInt(clock.now()) }
      const bytes = encodeBatch([record], {
        ...producer,
        baseSequence,
        isTransactional: true,
        ...options,
      })
      const index = results.push('pending') - 1
      appendInOrder(
        replica,
        {
          bytes,
          produceVersion: 9,
          acks: 1,
          timeoutMs: 5_000,
          origin: { type: 'transaction', ...transaction },
        },
        ({ error, baseOffset }) => {
          results[index] = error === kafkaErrors.NONE ? baseOffset : error.name
        },
      )
      return settle()
    },
    /** Completes the oldest verification. */
    verify(error?: KafkaError) {
      verifications.shift()?.(error)
      return settle()
    },
    end(fields: Partial<TransactionMarker> = {}) {
      const marker = {
        ...producer,
        isCommit: false,
        coordinatorEpoch: 3,
        transactionVersion: verifyOnly ? 1 : 2,
        ...fields,
      }
      return errorOf(appendMarker(replica, marker))?.name
    },
    async readCommitted(fetchOffset: bigint) {
      const [result] = await clock.drive(
        fetch(
          {
            clock,
            fetchSlicers: new FetchSlicers(clock),
            metadata: { isCurrent: async () => true },
          },
          {
            partitions: [
              { replica, fetchOffset, maxBytes: 1e4, currentLeaderEpoch: -1, lastFetchedEpoch: -1 },
            ],
            maxWaitMs: 0,
            minBytes: 1,
            maxBytes: 1e4,
            isReadCommitted: true,
            onClose() {},
            memory: new FetchMemory(new MemoryPool(1 << 24, clock), new BufferPool(0)),
          },
        ),
      )
      return {
        end: endOffsetOf(result!.records),
        aborted: result!.abortedTransactions?.map(({ firstOffset }) => firstOffset),
      }
    },
  }
}

it('verifies once per transaction, in order, without delaying other producers', async () => {
  const leader = await startLeader()
  await leader.send(0)
  await leader.send(1)
  await leader.send(0, { producerId: 8n, isTransactional: false })
  expect(leader.results).toEqual(['pending', 'pending', 0n])
  await leader.verify()
  await leader.send(2, { isTransactional: false })
  expect(leader.results).toEqual([1n, 2n, 0n, 'INVALID_TXN_STATE'])
})

it('hides an open transaction from read_committed, and reports it once aborted', async () => {
  const leader = await startLeader()
  await leader.send(0, { producerId: 8n, isTransactional: false })
  await leader.send(0)
  await leader.verify()
  await leader.send(1, { producerId: 8n, isTransactional: false })
  expect(await leader.readCommitted(0n)).toEqual({ end: 1n, aborted: [] })
  leader.end()
  expect(leader.replica.lastStableOffset).toBe(1n)
  await leader.settle()
  expect(await leader.readCommitted(0n)).toEqual({ end: 4n, aborted: [1n] })
})

it('rejects a write whose transaction ends during verification', async () => {
  const leader = await startLeader()
  await leader.send(0)
  leader.end()
  await leader.verify()
  await leader.verify(kafkaErrors.TRANSACTION_ABORTABLE)
  expect(leader.results).toEqual(['INVALID_TXN_STATE'])
})

it('rejects a write that was verified in an earlier leader epoch', async () => {
  const leader = await startLeader()
  await leader.send(0)
  leader.replica.applyAssignment({ ...soleLeader, leaderEpoch: 6 })
  await leader.verify()
  expect(leader.results).toEqual(['NOT_LEADER_OR_FOLLOWER'])
})

it.each([true, false])(
  'keeps a batch from overtaking an unverified one (verifyOnly: %s)',
  async (verifyOnly) => {
    const leader = await startLeader({ verifyOnly })
    await leader.send(0)
    await leader.send(1)
    await leader.verify(kafkaErrors.NOT_COORDINATOR)
    await leader.verify()
    await leader.send(0)
    await leader.verify()
    await leader.send(1)
    expect(leader.results).toEqual(['NOT_ENOUGH_REPLICAS', 'NOT_ENOUGH_REPLICAS', 0n, 1n])
  },
)

it('fences stale markers, coordinators and producers in transaction version 2', async () => {
  const leader = await startLeader({ verifyOnly: false })
  await leader.send(0, { producerEpoch: 1 })
  // The marker of the previous transaction, and a retry of it.
  expect(leader.end({ producerEpoch: 1 })).toBeUndefined()
  expect(leader.end({ producerEpoch: 1 })).toBeUndefined()
  await leader.verify()
  expect(leader.end({ producerEpoch: 1 })).toBe('INVALID_PRODUCER_EPOCH')
  expect(leader.end({ producerEpoch: 2, coordinatorEpoch: 2 })).toBe(
    'TRANSACTION_COORDINATOR_FENCED',
  )
  expect(leader.end({ producerEpoch: 2 })).toBeUndefined()
  await leader.send(1, { producerEpoch: 1 })
  expect(leader.results).toEqual([2n, 'INVALID_PRODUCER_EPOCH'])
})

it('acknowledges a transactional batch only once it is replicated', async () => {
  const leader = await startLeader()
  leader.replica.applyAssignment({ ...assignment, leader: 1, leaderEpoch: 6 })
  await leader.send(0)
  await leader.verify()
  expect(leader.replica.log.confirmedOffset).toBe(1n)
  expect(leader.results).toEqual(['pending'])
})

it('does not expire a producer with an open transaction', async () => {
  const leader = await startLeader()
  const { producers } = leader.replica.state
  await leader.send(0)
  await leader.verify()
  await runSliced(producers.expire(1n << 60n, 0n))
  expect(producers.hasOpenTransaction(producer)).toBe(true)
})

it.each([-1n, 1n << 62n])(
  'rejects a transaction of the reserved producer id %s',
  async (producerId) => {
    const leader = await startLeader()
    await leader.send(0, { producerId })
    expect(leader.results).toEqual(['INVALID_PRODUCER_ID_MAPPING'])
  },
)

it('keeps a transaction open until the deletion of its records is durable', async () => {
  const { replica, send, verify, results } = await startLeader()
  await send(0)
  await verify()
  replica.log.advanceStartOffset(1n)
  await send(0, { producerId: 8n })
  await verify()
  expect(results).toEqual([0n, 1n])
  expect(replica.lastStableOffset).toBe(0n)
})
