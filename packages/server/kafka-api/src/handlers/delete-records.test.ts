import { SimulatedClock } from '@naru/fakes'
import { kafkaErrors } from '@naru/model'
import type { HandlerContext } from '@naru/network'
import { expect, it } from 'vitest'
import { BatchExecutor } from '../batch-executor.ts'
import type { Ports } from '../ports.ts'
import { deleteRecords } from './delete-records.ts'

const { REQUEST_TIMED_OUT } = kafkaErrors

it('applies one timeout to all partitions whose followers do not respond', async () => {
  const clock = new SimulatedClock()
  const whenDeleted = (_: bigint, timeoutMs: number, done: (error: unknown) => void) =>
    clock.setTimer(Math.max(0, timeoutMs), () => done(REQUEST_TIMED_OUT))
  const replica = { deleteRecords: async () => 1n, leaderReplica: { whenDeleted } }
  const handler = deleteRecords({
    clock,
    executor: new BatchExecutor(clock),
    partitions: { getLeader: () => replica },
  } as unknown as Ports)
  const partitions = Array.from({ length: 500 }, (_, i) => ({ partitionIndex: i, offset: 1n }))
  const request = { topics: [{ name: 'orders', partitions }], timeoutMs: 2_000 }

  const startMs = clock.monotonic()
  const response = await clock.drive(Promise.resolve(handler.handle(request, {} as HandlerContext)))
  expect(clock.monotonic() - startMs).toBeLessThan(2_100)
  expect(response).toMatchObject({
    topics: [{ partitions: partitions.map(() => ({ errorCode: REQUEST_TIMED_OUT.code })) }],
  })
})
