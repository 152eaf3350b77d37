import { kafkaErrors } from '@naru/model'
import { expect, it } from 'vitest'
import { TransactionCoordinators } from './transaction-coordinators.ts'

it('lists transactions only once it runs every coordinator that its metadata assigns to it', async () => {
  const listOn = (nodeId: number) =>
    new TransactionCoordinators({
      nodeId,
      settings: {},
      topic: { image: { partitions: [{ partition: 0, leader: 1 }] } },
      partitions: { getTrustedLeader: () => kafkaErrors.NOT_LEADER_OR_FOLLOWER },
    } as never).list(() => true)
  expect(await listOn(1)).toBe(kafkaErrors.COORDINATOR_LOAD_IN_PROGRESS)
  expect(await listOn(2)).toEqual([])
})

it('admits only EndTxn on an exhausted disk', async () => {
  const topics = new Map([['orders', { partitions: [{}] }]])
  const reserve = { isExhausted: true }
  const coordinators = new TransactionCoordinators({
    metadata: { image: { topics } },
    settings: {},
    topic: { partitionFor: () => 0 },
    partitions: { getTrustedLeader: () => ({ leader: {}, directory: { reserve } }) },
  } as never)
  const request = { transactionalId: 't', producerId: 1n, producerEpoch: 0, transactionVersion: 2 }
  const partitions = [{ topic: 'orders', partition: 0 }]
  const attempt = async () => [
    await coordinators.initProducer({ ...request, timeoutMs: 1_000 }),
    ...(await coordinators.addPartitions({ ...request, partitions, verifyOnly: false })),
    await coordinators.endTransaction({ ...request, isCommit: true }),
  ]
  // No shard is loaded, so a request that passes the disk check gets NOT_COORDINATOR.
  const { COORDINATOR_NOT_AVAILABLE: rejected, NOT_COORDINATOR: admitted } = kafkaErrors
  expect(await attempt()).toEqual([rejected, rejected, admitted])
  reserve.isExhausted = false
  expect(await attempt()).toEqual([admitted, admitted, admitted])
})
