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
      locks.add(source, { firstOffset: offset, lastOffset: offset }, 0, lockMs),
    take: () => [...locks.take().values()][0] as SentAcknowledgements,
  }
}

it('sorts acknowledgements, and merges adjacent ones of the same type', () => {
  const { locks, add, take } = setUp()
  for (const offset of [4n, 1n, 0n]) void locks.acknowledge(add(offset), 'accept')
  void locks.acknowledge(add(2n), 'release')
  expect(acknowledgementBatchesOf(take())).toEqual([
    { firstOffset: 0n, lastOffset: 1n, acknowledgeTypes: [1] },
    { firstOffset: 2n, lastOffset: 2n, acknowledgeTypes: [2] },
    { firstOffset: 4n, lastOffset: 4n, acknowledgeTypes: [1] },
  ])
})

it('one lost lock does not fail the acknowledgements that were sent with it', async () => {
  const { locks, add, take } = setUp()
  const results = [0n, 1n].map((offset) => locks.acknowledge(add(offset), 'accept'))
  locks.fail(take(), kafkaErrors.INVALID_RECORD_STATE, 0)
  locks.fail(take(), kafkaErrors.INVALID_RECORD_STATE, 0)
  locks.confirm(take(), 0, lockMs)
  expect(await Promise.allSettled(results)).toMatchObject([
    { status: 'rejected', reason: { outcome: 'not-applied' } },
    { status: 'fulfilled' },
  ])
  expect(locks.size).toBe(0)
})

it('never acknowledges a new delivery with the result of an earlier one', async () => {
  const { locks, add } = setUp()
  const first = add(0n)
  const second = add(0n)
  await expect(locks.acknowledge(first, 'accept')).rejects.toThrow('delivered again')
  expect([first.signal.aborted, second.signal.aborted, locks.hasDue]).toEqual([true, false, false])
})

it('retries a renewal after a transient error, until the lock expires', () => {
  const { locks, add, take } = setUp()
  const { signal } = add(0n)
  for (const nowMs of [1_000, 2_000]) {
    locks.check(nowMs)
    const sent = take()
    expect(sent.entries).toMatchObject([{ type: 'renew' }])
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
  expect([signal.aborted, locks.hasDue]).toEqual([true, false])
})

it('the outcome of an acknowledgement is unknown only if it was sent', async () => {
  const { locks, add, take } = setUp()
  const sent = locks.acknowledge(add(0n), 'accept')
  const inFlight = take()
  const queued = locks.acknowledge(add(1n), 'accept')
  locks.loseAll(new Error('disconnected'), { sent: [inFlight] })
  expect(await Promise.allSettled([sent, queued])).toMatchObject([
    { reason: { outcome: 'unknown' } },
    { reason: { outcome: 'not-applied' } },
  ])
})
