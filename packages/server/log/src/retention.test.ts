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
