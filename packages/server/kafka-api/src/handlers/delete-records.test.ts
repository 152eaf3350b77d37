import { SimulatedClock } from '@naru/fakes'
import { kafkaErrors } from '@naru/model'
import type { HandlerContext } from '@naru/network'
import { expect, it, vi } from 'vitest'
import { BatchExecutor } from '../batch-executor.ts'
import type { Ports } from '../ports.ts'
import { deleteRecords } from './delete-records.ts'

const { NONE, POLICY_VIOLATION, REQUEST_TIMED_OUT } = kafkaErrors

it('applies one timeout to all partitions whose followers do not respond', async () => {
  const clock = new SimulatedClock()
  const whenDeleted = (_: bigint, timeoutMs: number, done: (error: unknown) => void) =>
    clock.setTimer(Math.max(0, timeoutMs), () => done(REQUEST_TIMED_OUT))
  const replica = { deleteRecords: async () => 1n, leaderReplica: { whenDeleted } }
  const handler = deleteRecords({
    clock,
    executor: new BatchExecutor(clock),
    partitions: { getLeader: () => replica },
    queueRetention: { mayHaveQueues: () => false },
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

/** Requests the deletion of all 5 records. The queues give these answers, and repeat the last. */
async function deleteJobs(
  answers: unknown[],
  { mayDescribe = true, ...flags } = {} as Record<string, boolean>,
) {
  const clock = new SimulatedClock()
  const replica = {
    topic: 'jobs',
    partition: 0,
    config: { isDeletable: true },
    open: async () => ({ deletionTarget: () => 5n }),
    deleteRecords: vi.fn(async (_: bigint) => 5n),
    remoteLog: {},
  }
  const oldestJobBefore = async () => (answers.length > 1 ? answers.shift() : answers[0])
  const handler = deleteRecords({
    clock,
    executor: new BatchExecutor(clock),
    partitions: { getLeader: () => replica },
    queueRetention: { mayHaveQueues: () => true, oldestJobBefore },
    access: { allows: () => mayDescribe },
  } as unknown as Ports)
  const topics = [
    { name: 'jobs', partitions: [{ partitionIndex: 0, offset: -1n, proposedOffset: -1n }] },
  ]
  const request = {
    topics,
    timeoutMs: 30_000,
    options: { force: false, validateOnly: false, ...flags },
  }
  const response = await clock.drive(Promise.resolve(handler.handle(request, {} as HandlerContext)))
  const [result] = (response as { topics: { partitions: object[] }[] }).topics.flatMap(
    (it) => it.partitions,
  )
  return { ...result, deleted: replica.deleteRecords.mock.calls.flat() }
}

const job = { groupId: 'mailers', offset: 2n }

it('refuses to delete a job, and names its queue to those who may describe it', async () => {
  for (const [mayDescribe, queue] of [
    [true, 'queue mailers'],
    [false, 'a queue'],
  ] as const) {
    expect(await deleteJobs([job], { mayDescribe })).toMatchObject({
      errorCode: POLICY_VIOLATION.code,
      errorMessage: expect.stringMatching(`^${queue} has unfinished jobs from offset 2 of jobs:0`),
      deleted: [],
    })
  }
  expect(await deleteJobs([job], { force: true })).toMatchObject({ deleted: [-1n] })
})

it("waits for a queue's position, and deletes no further than it has checked", async () => {
  expect(await deleteJobs(['unknown', undefined])).toMatchObject({ deleted: [5n] })
  expect(await deleteJobs(['unknown'])).toMatchObject({
    errorCode: REQUEST_TIMED_OUT.code,
    deleted: [],
  })
})

it.each([false, true])('deletes nothing in a dry run (forced: %s)', async (force) => {
  expect(await deleteJobs([undefined], { validateOnly: true, force })).toMatchObject({
    errorCode: NONE.code,
    deleted: [],
  })
})
