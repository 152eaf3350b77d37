import { expect, it } from 'vitest'
import { FollowerProgress } from './follower-progress.ts'
import { offsets } from './testing/leader.ts'

const maxLagMs = 100

const end = (offset: bigint, isFlushed = true) => ({ offset, isFlushed })

function follower(logEndOffset: bigint, leaderEndOffset: bigint, caughtUpMs = 0) {
  return new FollowerProgress({
    nodeId: 2,
    brokerEpoch: 1n,
    logStartOffset: 0n,
    offsets: offsets(logEndOffset),
    caughtUpMs,
    leaderEnd: end(leaderEndOffset),
    nowMs: 0,
  })
}

it('caughtUpMs is the time at which the leader had the end offset now reached (D12)', () => {
  const progress = follower(0n, 10n, -50)
  expect(progress.caughtUpMs).toBe(-50)
  progress.update(offsets(9n), end(20n), 30)
  expect(progress.caughtUpMs, 'has not reached the end offset sampled at 0 ms').toBe(-50)
  progress.update(offsets(10n), end(20n), 40)
  expect(progress.caughtUpMs, 'reached the end offset sampled at 0 ms').toBe(0)
  progress.update(offsets(20n), end(30n), 70)
  expect(progress.caughtUpMs, 'reached the end offset sampled at 40 ms').toBe(40)
  progress.update(offsets(30n), end(30n), 80)
  expect(progress.caughtUpMs, 'reached the current end offset').toBe(80)
})

it('a follower that is always a little behind does not lag (KAFKA testShouldNotShrinkIsrIfPreviousFetchIsCaughtUp)', () => {
  const progress = follower(0n, 10n)
  for (let round = 1n; round <= 100n; round++) {
    const nowMs = Number(round) * 60
    const leaderEnd = end((round + 1n) * 10n)
    progress.update(offsets(round * 10n), leaderEnd, nowMs)
    progress.observe(leaderEnd, nowMs)
    expect(progress.isLagging(leaderEnd, nowMs, maxLagMs)).toBe(false)
  }
})

it('a follower slower than the leader eventually lags, regardless of how often it is checked', () => {
  const progress = follower(0n, 10n)
  progress.update(offsets(5n), end(100n), 60)
  progress.observe(end(100n), 100)
  expect(progress.isLagging(end(100n), 100, maxLagMs)).toBe(false)
  progress.update(offsets(9n), end(200n), 101)
  progress.observe(end(200n), 101)
  expect(progress.isLagging(end(200n), 101, maxLagMs)).toBe(true)
})

it('idle time does not count as lag for a caught-up follower', () => {
  const progress = follower(10n, 10n)
  progress.observe(end(10n), 1_000_000)
  expect(progress.isLagging(end(10n), 1_000_000, maxLagMs)).toBe(false)
  progress.observe(end(11n), 2_000_000)
  expect(progress.isLagging(end(11n), 2_000_000, maxLagMs)).toBe(false)
  progress.observe(end(12n), 2_000_101)
  expect(progress.isLagging(end(12n), 2_000_101, maxLagMs)).toBe(true)
})

it('a follower with a stalled disk lags only if acknowledgements require a flush', () => {
  const progress = follower(10n, 10n)
  progress.update(offsets(20n, 10n), end(20n), 50)
  expect(progress.isLagging(end(20n), 101, maxLagMs)).toBe(true)
  expect(progress.isLagging(end(20n, false), 101, maxLagMs)).toBe(false)
})
