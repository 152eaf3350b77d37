import { AssertionError } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import { encodeBatch, fillerBatch, readBatchHeader } from '@naru/records'
import { afterEach, expect, it, vi } from 'vitest'
import { appendInOrder, clientOrigin } from '../records/append.ts'
import { assignment, startReplica } from '../testing/single-replica.ts'

const batch = () => encodeBatch([{ key: null, value: null, headers: [], timestamp: 0n }])

afterEach(() => void vi.unstubAllGlobals())

async function start(leader: number) {
  const clock = new SimulatedClock()
  const started = await clock.drive(startReplica(clock, { ...assignment, leader }))
  const microtasks: (() => void)[] = []
  vi.stubGlobal('queueMicrotask', (task: () => void) => microtasks.push(task))
  const runMicrotasks = () => {
    for (const task of microtasks) task()
  }
  return { ...started, clock, runMicrotasks }
}

it('a failed assertion in an append is fatal even if the request handler catches it', async () => {
  const { replica, runMicrotasks } = await start(1)
  // Bypasses the leader, whose end offset no longer matches the log's.
  replica.log.append(batch(), readBatchHeader(batch()))
  const request = {
    bytes: batch(),
    origin: clientOrigin,
    produceVersion: 9,
    acks: 1,
    timeoutMs: 1_000,
  } as const
  expect(() => appendInOrder(replica, request, () => {})).toThrow(AssertionError)
  expect(runMicrotasks).toThrow('Non-contiguous append')
})

it('a failed assertion in a log mutation is fatal even if the caller catches it', async () => {
  const { replica, clock, runMicrotasks } = await start(2)
  replica.log.detach()
  await expect(clock.drive(replica.directory.truncate(replica.log, 0n))).rejects.toThrow()
  expect(runMicrotasks).toThrow('is not loaded')
})

it.each([
  { baseOffset: 0n, lastOffsetDelta: -5 },
  { baseOffset: -1n, lastOffsetDelta: 5 },
])('a follower rejects a batch with %o before it reaches an assertion', async (range) => {
  const { replica, follower } = await start(2)
  const offsets = { id: 1, logStartOffset: 0n, highWatermark: 0n }
  follower.subscribe(1)
  follower.handleAccepted(offsets)
  const records = fillerBatch({ ...range, leaderEpoch: assignment.leaderEpoch })
  expect(() => follower.handleBatches({ ...offsets, records })).toThrow('invalid offsets')
  expect(replica.log.logEndOffset).toBe(0n)
})
