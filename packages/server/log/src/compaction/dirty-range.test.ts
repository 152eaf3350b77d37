import { expect, it } from 'vitest'
import { type CompactedLog, type CompactionPolicy, dirtyRange } from './dirty-range.ts'

/** Four 100-byte segments: offsets 0-9, 10-19, 20-29, and the active segment from 30. */
const segments = [0n, 10n, 20n, 30n].map((baseOffset, index) => ({
  baseOffset,
  sizeBytes: 100,
  largestTimestampMs: 1_000 * (index + 1),
}))
const policy = { minLagMs: 0, maxLagMs: 1e15, minDirtyRatio: 0.5 }
const log = { cleanOffset: 0n, committedOffset: 35n, oldestDirtyMs: undefined, nowMs: 5_000 }

it.each<[string, Partial<CompactionPolicy>, Partial<CompactedLog>, unknown]>([
  ['includes all closed segments', {}, {}, { endOffset: 30n, dirtyRatio: 1, isDue: true }],
  ['excludes uncommitted offsets', {}, { committedOffset: 29n }, { endOffset: 20n }],
  ['is undefined for a fully compacted log', {}, { cleanOffset: 30n }, undefined],
  [
    'includes a partially compacted segment',
    {},
    { cleanOffset: 25n },
    { endOffset: 30n, dirtyRatio: 1 / 3 },
  ],
  [
    'is not due below min.cleanable.dirty.ratio',
    {},
    { cleanOffset: 20n },
    { dirtyRatio: 1 / 3, isDue: false },
  ],
  [
    'is due above min.cleanable.dirty.ratio',
    { minDirtyRatio: 0.3 },
    { cleanOffset: 20n },
    { isDue: true },
  ],
  [
    'is due after max.compaction.lag.ms',
    { maxLagMs: 9 },
    { cleanOffset: 20n, oldestDirtyMs: 1 },
    { isDue: true },
  ],
  ['respects min.compaction.lag.ms', { minLagMs: 2_500 }, {}, { endOffset: 20n }],
  ['is undefined when all segments are too recent', { minLagMs: 5_000 }, {}, undefined],
])('dirty range %s', (_, overrides, state, expected) => {
  const range = dirtyRange(segments, { ...policy, ...overrides }, { ...log, ...state })
  if (expected === undefined) expect(range).toBeUndefined()
  else expect(range).toMatchObject(expected as object)
})
