import { kafkaErrors } from '@naru/model'
import { expect, it } from 'vitest'
import { TransactionCoordinators } from './transaction-coordinators.ts'

it('lists transactions only once it runs every coordinator that its metadata assigns to it', async () => {
  const listOn = (nodeId: number) =>
    new TransactionCoordinators({
      nodeId,
      topic: { image: { partitions: [{ partition: 0, leader: 1 }] } },
      partitions: { getTrustedLeader: () => kafkaErrors.NOT_LEADER_OR_FOLLOWER },
    } as never).list()
  expect(await listOn(1)).toBe(kafkaErrors.COORDINATOR_LOAD_IN_PROGRESS)
  expect(await listOn(2)).toEqual([])
})
