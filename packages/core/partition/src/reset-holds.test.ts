import { kafkaErrors } from '@naru/model'
import { expect, it } from 'vitest'
import { TestLeader } from './testing/leader.ts'

/** Follower 3 is told to restart at offset 50, and retention would delete up to 100. */
function startReset() {
  const test = new TestLeader(
    { isr: [1, 2] },
    { startOffset: 50n, endOffset: 100n, highWatermark: 100n },
  )
  const reject = () =>
    expect(test.subscribe(test.request(3, 0n))).toBe(kafkaErrors.OFFSET_OUT_OF_RANGE)
  reject()
  return { test, reject, limit: () => test.leader.holds.limit(100n, test.nowMs) }
}

it('retention follows a follower that has reset its log, until it is in sync', () => {
  const { test, limit } = startReset()
  expect(limit()).toBe(50n)
  test.acknowledge(test.follow(3, 50n), 70n)
  expect(limit()).toBe(70n)
  test.updateRegistration({ isr: [1, 2, 3] })
  expect(limit()).toBe(100n)
})

it('a follower that keeps resetting delays retention by 30 s at most', () => {
  const { test, reject, limit } = startReset()
  test.nowMs = 30_000
  reject()
  expect(limit()).toBe(50n)
  test.nowMs++
  expect(limit()).toBe(100n)
})
