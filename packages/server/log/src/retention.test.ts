import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import {
  expiredOffset,
  isActiveSegmentExpired,
  isRetentionLowered,
  type RetainedSegment,
} from './retention.ts'

const segment = (baseOffset: number, largestTimestampMs: number): RetainedSegment => ({
  baseOffset: BigInt(baseOffset),
  sizeBytes: 100,
  largestTimestampMs,
})
const segments = [segment(0, 1_000), segment(10, 2_000), segment(20, 3_000), segment(30, 4_000)]
const unlimited = { retentionMs: -1, retentionBytes: -1 }

it.each([
  {
    title: 'retains all segments without a limit',
    policy: unlimited,
    nowMs: 1e9,
    highWatermark: 40n,
    offset: 0n,
  },
  {
    title: 'expires segments older than retention.ms',
    policy: { ...unlimited, retentionMs: 5_000 },
    nowMs: 7_500,
    highWatermark: 40n,
    offset: 20n,
  },
  {
    title: 'never expires the active segment',
    policy: { ...unlimited, retentionMs: 0 },
    nowMs: 1e9,
    highWatermark: 40n,
    offset: 30n,
  },
  {
    title: 'expires segments beyond retention.bytes',
    policy: { ...unlimited, retentionBytes: 200 },
    nowMs: 0,
    highWatermark: 40n,
    offset: 20n,
  },
  {
    title: 'never shrinks the log below retention.bytes',
    policy: { ...unlimited, retentionBytes: 350 },
    nowMs: 0,
    highWatermark: 40n,
    offset: 0n,
  },
  {
    title: 'stops at a high watermark inside an expired segment',
    policy: { ...unlimited, retentionMs: 0 },
    nowMs: 1e9,
    highWatermark: 15n,
    offset: 15n,
  },
])('expiredOffset() $title', ({ policy, nowMs, highWatermark, offset }) => {
  expect(expiredOffset(segments, policy, { nowMs, highWatermark })).toBe(offset)
})

it('isActiveSegmentExpired() is true for an old active segment unless it is empty', () => {
  const policy = { retentionMs: 100, retentionBytes: -1 }
  expect(isActiveSegmentExpired(segment(0, 1_000), policy, 1_101)).toBe(true)
  expect(isActiveSegmentExpired(segment(0, 1_000), policy, 1_100)).toBe(false)
  expect(isActiveSegmentExpired({ ...segment(0, 0), sizeBytes: 0 }, policy, 1e9)).toBe(false)
})

it.each([
  [-1, 5, true],
  [5, 0, true],
  [5, 5, false],
  [5, 6, false],
  [5, -1, false],
])('isRetentionLowered() from %d to %d is %s', (from, to, isLowered) => {
  for (const limit of ['retentionMs', 'retentionBytes']) {
    const policyOf = (value: number) => ({ ...unlimited, [limit]: value })
    expect(isRetentionLowered(policyOf(from), policyOf(to))).toBe(isLowered)
  }
})

it.each([
  { unfinishedOffset: 0n, retentionBytes: -1, offset: 0n },
  { unfinishedOffset: 19n, retentionBytes: -1, offset: 10n },
  { unfinishedOffset: 20n, retentionBytes: -1, offset: 20n },
  { unfinishedOffset: 0n, retentionBytes: 200, offset: 20n },
  { unfinishedOffset: 20n, retentionBytes: 300, offset: 20n },
])(
  'expires up to $offset with a job at $unfinishedOffset and retention.bytes $retentionBytes',
  ({ unfinishedOffset, retentionBytes, offset }) => {
    const context = { nowMs: 1e9, highWatermark: 40n, unfinishedOffset }
    expect(expiredOffset(segments, { retentionMs: 0, retentionBytes }, context)).toBe(offset)
  },
)

it('expires by age exactly the leading segments whose every counted time is old', async () => {
  const time = fc.nat(100)
  const times = fc.array(fc.tuple(time, time), { minLength: 1, maxLength: 6 })
  const clock = fc.oneof(fc.nat(200), fc.constant(-Infinity))
  await fc.assert(
    fc.asyncProperty(times, time, clock, fc.boolean(), async (all, retentionMs, nowMs, flag) => {
      const log = all.map(([stampMs, appendedMs], at) => ({ ...segment(at, stampMs), appendedMs }))
      const policy = { retentionMs, retentionBytes: -1, countsFromAppend: flag }
      const isOld = all.map((pair) =>
        pair.slice(0, flag ? 2 : 1).every((ms) => ms + retentionMs < nowMs),
      )
      const expected = [...isOld.slice(0, -1), false].indexOf(false)
      expect(expiredOffset(log, policy, { nowMs, highWatermark: 9n })).toBe(BigInt(expected))
      expect(isActiveSegmentExpired(log.at(-1) as RetainedSegment, policy, nowMs)).toBe(
        isOld.at(-1),
      )
    }),
    { numRuns: 1_000 },
  )
})

it('applies retention.bytes to new segments, and without a confirmed clock', () => {
  const log = segments.map((it) => ({ ...it, appendedMs: 1e9 }))
  const policy = { retentionMs: 1, retentionBytes: 200, countsFromAppend: true }
  expect(expiredOffset(log, policy, { nowMs: -Infinity, highWatermark: 40n })).toBe(20n)
})
