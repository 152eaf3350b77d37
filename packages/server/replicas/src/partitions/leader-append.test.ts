import { SimulatedClock } from '@naru/fakes'
import { kafkaErrors } from '@naru/model'
import { encodeBatch } from '@naru/records'
import { expect, it } from 'vitest'
import { assignment, startReplica } from '../testing/single-replica.ts'
import { appendFromCoordinator, appendMarker } from './leader-append.ts'

it('a leader appends nothing once its log directory is closing', async () => {
  const clock = new SimulatedClock()
  const alone = { ...assignment, leader: 1, replicas: [1], isr: [1] }
  const { replica } = await clock.drive(startReplica(clock, alone))
  const closed = replica.directory.close()
  const marker = {
    producerId: 1n,
    producerEpoch: 0,
    isCommit: true,
    coordinatorEpoch: 0,
    transactionVersion: 1,
  } as const
  const { code } = kafkaErrors.NOT_LEADER_OR_FOLLOWER
  expect(appendMarker(replica, marker)).toMatchObject({ code })
  const batch = encodeBatch([{ key: null, value: null, headers: [], timestamp: 0n }])
  expect(appendFromCoordinator(replica, batch)).toBeUndefined()
  await clock.drive(closed)
  expect(replica.log.logEndOffset).toBe(0n)
})
