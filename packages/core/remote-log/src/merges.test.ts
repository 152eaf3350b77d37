import { fillerBatch, type TransactionRange } from '@naru/records'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { type Extent, sizeOf } from './manifest.ts'
import { canJoin, clipContents, joinContents, type MergePolicy, planMerge } from './merges.ts'

const unlimited: MergePolicy = {
  fanIn: 8,
  maxBytes: 2 ** 24,
  maxSpanMs: Infinity,
  retainedSinceMs: ({ retainedFromMs }) => Number(retainedFromMs),
  minOffset: 0n,
  barriers: new Set(),
}

function extentOf(baseOffset: bigint, endOffset: bigint, sizeBytes = 1n, timeMs = 0n): Extent {
  const times = { maxTimestamp: timeMs, retainedFromMs: timeMs, uploadedMs: timeMs }
  return {
    name: `${baseOffset}-${endOffset}`,
    baseOffset,
    endOffset,
    sizeBytes,
    indexBytes: 1,
    ...times,
  }
}

/** Uploads segments of one offset each, and performs the merges that are due after each. */
function simulate(uploads: readonly { size: number; timeMs: number }[], policy: MergePolicy) {
  const extents: Extent[] = []
  const rewrites = uploads.map(() => 0)
  for (const [index, { size, timeMs }] of uploads.entries()) {
    extents.push(extentOf(BigInt(index), BigInt(index + 1), BigInt(size), BigInt(timeMs)))
    for (let run = planMerge(extents, policy); run; run = planMerge(extents, policy)) {
      const [first, last] = [run[0] as Extent, run.at(-1) as Extent]
      const latestMs = BigInt(Math.max(...run.map((it) => Number(it.retainedFromMs))))
      const merged = extentOf(first.baseOffset, last.endOffset, sizeOf(run), latestMs)
      extents.splice(extents.indexOf(first), run.length, merged)
      for (let offset = Number(first.baseOffset); offset < last.endOffset; offset++)
        rewrites[offset] = (rewrites[offset] as number) + 1
    }
  }
  return { extents, rewrites }
}

const size = fc.tuple(fc.nat(20), fc.nat(99)).map(([log, n]) => Math.ceil(2 ** (log - n / 100)))

it('rewrites each byte, and leaves small segments, a logarithmic number of times', async () => {
  const sizes = fc.array(size, { maxLength: 400, size: 'max' })
  const property = fc.property(sizes, fc.integer({ min: 2, max: 16 }), (all, fanIn) => {
    const uploads = all.map((size) => ({ size, timeMs: 0 }))
    const { extents, rewrites } = simulate(uploads, { ...unlimited, fanIn })
    const log = Math.log2(unlimited.maxBytes)
    expect(Math.max(0, ...rewrites)).toBeLessThanOrEqual(2 * log + fanIn)
    for (let first = 1; first + fanIn + log < extents.length; first++)
      expect(sizeOf(extents.slice(first, first + fanIn + log + 1))).toBeGreaterThan(2 ** log)
  })
  await fc.assert(property, { numRuns: 40 })
})

it.each([1_000, 10_000])('keeps few of %i equal segments, and rewrites them rarely', (count) => {
  const { extents, rewrites } = simulate(Array(count).fill({ size: 600, timeMs: 0 }), unlimited)
  expect(extents.length).toBeLessThan(8 + Math.log2(count))
  expect(rewrites.reduce((a, b) => a + b) / count).toBeLessThan(Math.log2(count) / 2 + 1)
})

it('exceeds no limit, and postpones the retention of no record by more than the span', async () => {
  const steps = fc.array(
    fc.tuple(fc.integer({ min: 1, max: 50 }), fc.integer({ min: -9, max: 20 })),
    {
      maxLength: 200,
      size: 'max',
    },
  )
  const offset = fc.bigInt(0n, 200n)
  const property = fc.property(
    steps,
    fc.array(offset),
    fc.bigInt(0n, 30n),
    (all, barriers, minOffset) => {
      let timeMs = 10_000
      const uploads = all.map(([size, delayMs]) => {
        timeMs += delayMs
        return { size, timeMs }
      })
      const limits = { maxBytes: 600, maxSpanMs: 100, minOffset, barriers: new Set(barriers) }
      const { extents } = simulate(uploads, { ...unlimited, ...limits, fanIn: 2 })
      for (const { baseOffset, endOffset, sizeBytes, retainedFromMs } of extents) {
        if (endOffset === baseOffset + 1n) continue
        // Retention deletes a prefix, so a record outlasts all that precede it.
        const dueMs = Math.max(...uploads.slice(0, Number(baseOffset) + 1).map((it) => it.timeMs))
        expect(Number(retainedFromMs) - dueMs).toBeLessThanOrEqual(limits.maxSpanMs)
        expect(sizeBytes).toBeLessThanOrEqual(limits.maxBytes)
        expect(baseOffset).toBeGreaterThanOrEqual(minOffset)
        expect(barriers.filter((it) => baseOffset < it && it < endOffset)).toEqual([])
      }
    },
  )
  await fc.assert(property, { numRuns: 40 })
})

const batch = (baseOffset: bigint, count: number) =>
  fillerBatch({ baseOffset, lastOffsetDelta: count - 1, leaderEpoch: 0 })
const abort = (firstOffset: bigint, lastOffset: bigint) => ({
  producerId: 1n,
  firstOffset,
  lastOffset,
})
const aborting = (...aborted: TransactionRange[]) => ({ chunks: [], aborted })

it('takes from a segment only what its extent has, unless that splits a batch', () => {
  const chunks = [Buffer.concat([batch(2n, 2), batch(4n, 2)]), batch(6n, 2)]
  const stored = { chunks, aborted: [abort(0n, 3n), abort(4n, 7n)] }
  expect(clipContents(extentOf(2n, 8n), stored)).toEqual(stored)
  const cut = { chunks: [batch(2n, 2)], aborted: [abort(0n, 3n)] }
  expect(clipContents(extentOf(2n, 4n), stored)).toEqual(cut)
  expect(clipContents(extentOf(2n, 5n), stored)).toBeUndefined()
  expect(clipContents(extentOf(3n, 8n), stored)).toBeUndefined()
  expect(() => clipContents(extentOf(2n, 9n), stored)).toThrow('must reach offset 9, got 8')
})

it('joins segments only if they agree on the aborted transactions between them', () => {
  const [ended, spanning, later] = [abort(1n, 4n), abort(3n, 7n), abort(5n, 6n)]
  const [before, after] = [aborting(ended, spanning), aborting(later, spanning)]
  expect(canJoin(before, 5n, after)).toBe(true)
  expect(joinContents([before, after]).aborted).toEqual([ended, later, spanning])
  expect(canJoin(before, 5n, aborting(later))).toBe(false)
  expect(canJoin(aborting(ended), 5n, after)).toBe(false)
})
