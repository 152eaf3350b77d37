import { kafkaErrors } from '@naru/model'
import { expect, it } from 'vitest'
import { acknowledgementBatchesOf, RecordLocks, type SentAcknowledgements } from './record-locks.ts'

const source = { topic: 'jobs', topicId: 'id', partition: 0 }
const lockMs = 3_000

function setUp() {
  const locks = new RecordLocks()
  return {
    locks,
    add: (offset: bigint) =>
      locks.acquire(1, source, 0, lockMs)({ firstOffset: offset, lastOffset: offset }),
    take: (nodeId = 1) => [...locks.take(nodeId, Infinity).values()][0] as SentAcknowledgements,
  }
}

it('sorts acknowledgements, and merges adjacent ones of the same type', () => {
  const { locks, add, take } = setUp()
  for (const offset of [4n, 1n, 0n]) void locks.acknowledge(add(offset), { type: 'accept' })
  void locks.acknowledge(add(2n), { type: 'release' })
  expect(acknowledgementBatchesOf(take())).toEqual([
    { firstOffset: 0n, lastOffset: 1n, acknowledgeTypes: [1] },
    { firstOffset: 2n, lastOffset: 2n, acknowledgeTypes: [2] },
    { firstOffset: 4n, lastOffset: 4n, acknowledgeTypes: [1] },
  ])
})

it('one lost lock does not fail the acknowledgements that were sent with it', async () => {
  const { locks, add, take } = setUp()
  const results = [0n, 1n].map((offset) => locks.acknowledge(add(offset), { type: 'accept' }))
  locks.fail(take(), kafkaErrors.INVALID_RECORD_STATE, 0)
  locks.fail(take(), kafkaErrors.INVALID_RECORD_STATE, 0)
  locks.confirm(take(), 0, lockMs)
  expect(await Promise.allSettled(results)).toMatchObject([
    { status: 'rejected', reason: { outcome: 'not-applied' } },
    { status: 'fulfilled' },
  ])
  expect(locks.countAt(1)).toBe(0)
})

it('never acknowledges a new delivery with the result of an earlier one', async () => {
  const { locks, add } = setUp()
  const first = add(0n)
  const second = add(0n)
  await expect(locks.acknowledge(first, { type: 'accept' })).rejects.toThrow('delivered again')
  expect([first.signal.aborted, second.signal.aborted, locks.hasDueAt(1, Infinity)]).toEqual([
    true,
    false,
    false,
  ])
})

it('retries a renewal after a transient error, until the lock expires', () => {
  const { locks, add, take } = setUp()
  const { signal } = add(0n)
  for (const nowMs of [1_000, 2_000]) {
    locks.check(nowMs)
    const sent = take()
    expect(sent.entries).toMatchObject([{ outcome: undefined }])
    locks.fail(sent, kafkaErrors.COORDINATOR_NOT_AVAILABLE, nowMs)
  }
  expect(signal.aborted).toBe(false)
  locks.check(lockMs)
  expect(signal.reason.message).toMatch('the lock has expired')
})

it.each([
  ['Renewing acquisition locks is not enabled for the group.', false],
  ['The group does not allow renewals (share.renew.acknowledge.enable)', false],
  [kafkaErrors.INVALID_RECORD_STATE.message, true],
  ['Any other text', true],
])('a renewal that is refused with "%s" loses its lock early: %s', (message, isLost) => {
  const { locks, add, take } = setUp()
  const { signal } = add(0n)
  locks.check(1_000)
  locks.fail(take(), kafkaErrors.INVALID_RECORD_STATE.withMessage(message), 1_000)
  expect(signal.aborted).toBe(isLost)
  locks.check(lockMs)
  expect([signal.aborted, locks.hasDueAt(1, Infinity)]).toEqual([true, false])
})

it('the outcome of an acknowledgement is unknown only if it was sent', async () => {
  const { locks, add, take } = setUp()
  const sent = locks.acknowledge(add(0n), { type: 'accept' })
  const inFlight = take()
  const queued = locks.acknowledge(add(1n), { type: 'accept' })
  locks.interrupt(new Error('disconnected'), { nodeId: 1, sent: [inFlight] }, 0)
  expect(await Promise.allSettled([sent, queued])).toMatchObject([
    { reason: { outcome: 'unknown' } },
    { reason: { outcome: 'not-applied' } },
  ])
})

it('durable locks move to the next leader, which first gets the outcomes in doubt', async () => {
  const { locks, add, take } = setUp()
  locks.isDurable = true
  const sent = [0n, 1n].map((offset) => locks.acknowledge(add(offset), { type: 'accept' }))
  const inFlight = take()
  const queued = locks.acknowledge(add(2n), { type: 'accept' })
  const running = add(3n)
  locks.interrupt(new Error('disconnected'), { nodeId: 1, sent: [inFlight] }, 0)
  locks.route(() => 2)
  // The earlier leader has applied them.
  locks.fail(take(2), kafkaErrors.INVALID_RECORD_STATE, 0)
  const rest = take(2)
  expect(acknowledgementBatchesOf(rest).map(({ acknowledgeTypes }) => acknowledgeTypes)).toEqual([
    [1],
    [4],
  ])
  locks.confirm(rest, 0, lockMs)
  expect(await Promise.allSettled([...sent, queued])).toMatchObject([
    { reason: { outcome: 'unknown' } },
    { reason: { outcome: 'unknown' } },
    { status: 'fulfilled' },
  ])
  expect(running.signal.aborted).toBe(false)
})

it('a durable lock that reaches no leader is lost when it expires', async () => {
  const { locks, add } = setUp()
  locks.isDurable = true
  const { signal } = add(0n)
  const queued = locks.acknowledge(add(1n), { type: 'accept' })
  locks.interrupt(new Error('disconnected'), { nodeId: 1 }, 0)
  locks.check(lockMs - 1)
  expect(signal.aborted).toBe(false)
  locks.check(lockMs)
  expect(signal.aborted).toBe(true)
  await expect(queued).rejects.toThrow('the lock has expired')
})

it('inherited locks are renewed if they are in use, and are given back otherwise', () => {
  const { locks, add, take } = setUp()
  add(1n)
  locks.reconcile(source, [{ firstOffset: 1n, lastOffset: 3n }], ({ firstOffset }) =>
    add(firstOffset),
  )
  expect(acknowledgementBatchesOf(take())).toEqual([
    { firstOffset: 1n, lastOffset: 1n, acknowledgeTypes: [4] },
    {
      firstOffset: 2n,
      lastOffset: 3n,
      acknowledgeTypes: [2],
      details: { retryAtMs: 0n, error: null },
    },
  ])
})

it('retries claims in doubt one by one, because the previous member may have finished some', () => {
  const locks = new RecordLocks()
  locks.isDurable = true
  for (const offset of [0n, 1n]) {
    const lock = locks.claim({ topic: 't', topicId: 'id', partition: 0, offset, leaderEpoch: 3 }, 0)
    void locks.acknowledge(lock, { type: 'accept' })
  }
  locks.route(() => 1)
  locks.interrupt(new Error('moved'), { nodeId: 1, sent: locks.take(1, 0).values() }, 0)
  const take = () => [...locks.take(1, 100).values()][0]!
  locks.fail(take(), kafkaErrors.INVALID_RECORD_STATE, 100)
  expect([take().entries.length, take().entries.length]).toEqual([1, 1])
})
