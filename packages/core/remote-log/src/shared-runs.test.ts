import { DecodeError } from '@naru/base'
import { encodeBatch, type TransactionRange } from '@naru/records'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { applyTruncation, decideClaim } from './claims.ts'
import type { Manifest } from './manifest.ts'
import { SegmentBuilder } from './segment-format.ts'
import {
  buildSharedObject,
  findIndexFault,
  type LoadedRun,
  parseSharedKey,
  sharedIndexCodec,
} from './shared-format.ts'
import {
  addSpan,
  continuing,
  foldRuns,
  isNeeded,
  periodAt,
  previewFold,
  type Span,
  segmentPeriodMs,
} from './shared-runs.ts'
import { append, claim, emptyManifest, markDeleted } from './transitions.ts'

const random = { bytes: (length: number) => Buffer.alloc(length) }
const record = { key: null, value: null, headers: [], timestamp: 7n }
const sizes = { segmentBytes: 300, chunkBytes: 150 }
const empty = claim(emptyManifest({ startOffset: 0n, endOffset: 0n }), {
  ownerEpoch: 0,
  leaderEpoch: 1,
})

/** A log with one record in each batch, and the leader epoch of each. */
class Log {
  readonly epochs: readonly number[]
  readonly aborted: readonly TransactionRange[]

  constructor(epochs: readonly number[], aborted: readonly TransactionRange[] = []) {
    this.epochs = epochs
    this.aborted = aborted
  }

  batches(from: number, upTo: number): Buffer {
    const batchAt = (leaderEpoch: number, index: number) =>
      encodeBatch([record], { baseOffset: BigInt(from + index), leaderEpoch })
    return Buffer.concat(this.epochs.slice(from, upTo).map(batchAt))
  }

  abortedIn(from: number, upTo: number): TransactionRange[] {
    return this.aborted.filter((it) => it.lastOffset >= from && it.firstOffset < upTo)
  }

  run(from: number, upTo: number, leaderEpoch: number): Span & LoadedRun {
    const builder = new SegmentBuilder(BigInt(from))
    builder.addChunk(this.batches(from, upTo))
    const { batches, ...contents } = builder.toRun()
    const run = {
      ...contents,
      id: 'id',
      isBackup: false,
      partition: 0,
      leaderEpoch,
      previousEpoch: this.epochs[from - 1] ?? -1,
      baseOffset: BigInt(from),
      aborted: this.abortedIn(from, upTo),
    }
    return { ...run, ownerEpoch: 0, run, batches }
  }
}

function fold(manifest: Manifest, runs: readonly (Span & LoadedRun)[]) {
  const folded = foldRuns(manifest.endOffset, continuing(manifest, runs), sizes)
  const segments = folded.map(({ builder, aborted }) => {
    return { ...builder.build('name', aborted, 0), aborted }
  })
  return { segments, manifest: append(manifest, segments) }
}

const length = 40
const offset = fc.nat(length - 1)
const scenario = fc.record({
  epochStarts: fc.array(offset, { maxLength: 4 }),
  markers: fc.uniqueArray(fc.tuple(offset, fc.nat(15)), { selector: ([marker]) => marker }),
  stored: offset,
  /** Each leader starts somewhere. A step of its own is a run, and how much of it is repeated. */
  leaders: fc.array(
    fc.tuple(offset, fc.array(fc.tuple(fc.integer({ min: 1, max: 6 }), fc.nat(3)))),
  ),
  order: fc.iterator(fc.nat(), { minLength: Infinity }),
})

it('a fold has each batch once, as far as the runs of any leader reach', async () => {
  const property = fc.property(scenario, ({ epochStarts, markers, stored, leaders, order }) => {
    const epochAt = (_: unknown, at: number) => epochStarts.filter((start) => start <= at).length
    const aborted = markers
      .sort(([a], [b]) => a - b)
      .map(([marker, age]) => ({ firstOffset: BigInt(marker - age), lastOffset: BigInt(marker) }))
      .map((range) => ({ ...range, producerId: range.lastOffset }))
    const log = new Log(Array.from({ length }, epochAt), aborted)
    const base = stored === 0 ? empty : fold(empty, [log.run(0, stored, 1)]).manifest
    let expectedEnd = stored
    const queues = leaders.map(([start, steps], leader) => {
      const first = Math.min(start, stored)
      let end = first
      return steps.flatMap(([count, repeated]) => {
        const from = Math.max(first, end - repeated)
        if (end === length) return []
        end = Math.min(length, end + count)
        expectedEnd = Math.max(expectedEnd, end)
        return log.run(from, end, 10 + leader)
      })
    })
    const runs: (Span & LoadedRun)[] = []
    while (queues.some((queue) => queue.length > 0))
      runs.push(...(queues[order.next().value! % queues.length]?.splice(0, 1) ?? []))

    const { segments, manifest } = fold(base, runs)
    const batches = segments.flatMap(({ parts }) => parts.slice(0, -1))
    expect(Buffer.concat(batches).equals(log.batches(stored, expectedEnd))).toBe(true)
    for (const { extent, aborted } of segments)
      expect(aborted).toEqual(log.abortedIn(Number(extent.baseOffset), Number(extent.endOffset)))

    const spans: Span[] = []
    for (const run of runs) addSpan(spans, run)
    expect(spans.length).toBeLessThanOrEqual(leaders.length)
    const { endOffset, epochs, lastFingerprint } = manifest
    const expected = { endOffset, epochs, lastFingerprint, sequence: base.sequence }
    expect(previewFold(base, spans, 0)).toMatchObject({ ...expected, lostEndOffset: 0n })
  })
  await fc.assert(property)
})

const log = new Log([1, 1, 1, 1, 1, 1])

it('a fold ends before a lost run, and the preview reports what it leaves behind', () => {
  const runs = [log.run(0, 2, 1), log.run(4, 6, 1)]
  expect(fold(empty, runs).manifest.endOffset).toBe(2n)
  expect(previewFold(empty, runs, 0)).toMatchObject({ endOffset: 2n, lostEndOffset: 6n })
})

it('a preview takes the run that replaces a lost one', () => {
  const spans: Span[] = []
  for (const run of [log.run(2, 4, 1), log.run(0, 6, 1)]) addSpan(spans, run)
  expect(previewFold(empty, spans, 0)).toMatchObject({ endOffset: 6n, lostEndOffset: 0n })
})

it('a fold does not mix two histories of a partition', () => {
  const other = new Log([1, 1, 2, 2, 2, 2])
  const { manifest } = fold(empty, [log.run(0, 3, 1)])
  expect(continuing(manifest, [other.run(0, 5, 2), other.run(3, 5, 2)])).toEqual([])
})

it('an unclean leader, a reversal, a takeover and a deletion each void the earlier runs', () => {
  const claimant = {
    ownerEpoch: 0,
    leaderEpoch: 2,
    local: { startOffset: 0n, endOffset: 0n },
    hadManifest: true,
    forgetsDivergence: false,
    truncation: undefined,
  }
  const manifests = [
    decideClaim(empty, claimant) as Manifest,
    decideClaim(empty, { ...claimant, voidsRuns: true }) as Manifest,
    applyTruncation(empty, { offset: 0n, leaderEpoch: 2 }),
    claim(empty, { ownerEpoch: 1, leaderEpoch: 1 }),
    markDeleted(empty),
  ]
  const needs = (leaderEpoch: number) =>
    manifests.map((manifest) => isNeeded(manifest, log.run(0, 2, leaderEpoch)))
  expect(needs(1)).toEqual([true, false, false, false, false])
  expect(needs(2)).toEqual([true, true, true, false, false])
})

it('a fold rejects a run whose batches contradict its index', () => {
  const run = { ...log.run(0, 3, 1), batches: log.batches(0, 2) }
  expect(() => fold(empty, [run])).toThrow(DecodeError)
})

it.each([
  [{}, undefined],
  [{ id: '../backups' }, 'Its run 0 is inconsistent'],
  [{ id: '..' }, 'Its run 0 is inconsistent'],
  [{ endOffset: 0n }, 'Its run 0 is inconsistent'],
  [
    { epochs: [5, 1].map((epoch, at) => ({ epoch, startOffset: BigInt(at) })) },
    'Its run 0 is inconsistent',
  ],
  [{ epochs: [] }, 'Its run 0 is inconsistent'],
  [{ partition: -1 }, 'Its run 0 is inconsistent'],
])('checks an index whose run has %o', (change, fault) => {
  const { run, batches } = log.run(0, 2, 1)
  const header = { uploadedMs: 5, lifetimeMs: 9, ownerEpoch: 0, stamp: 3n }
  const { object, bytes } = buildSharedObject(
    header,
    [{ run: { ...run, ...change }, batches }],
    random,
  )
  expect(parseSharedKey(object.key)).toEqual(object)
  const index = sharedIndexCodec.decode(bytes.subarray(0, object.indexBytes))
  expect(findIndexFault(object, index)).toBe(fault)
  expect(findIndexFault({ ...object, stamp: 4n }, index)).toMatch(/stamp 3/)
})

it('the periods of 1,000 partitions end throughout 12 hours', () => {
  const hourMs = 3_600_000
  const periods = [1_000, 60_000, hourMs, 24 * hourMs].map((ms) => segmentPeriodMs(ms, 720))
  expect(periods).toEqual([720_000, 12 * hourMs, 12 * hourMs, 24 * hourMs])
  const keys = Array.from({ length: 1_000 }, (_, partition) => ({
    id: 'id',
    partition,
    isBackup: false,
  }))
  const at = (hour: number) => keys.map((key) => periodAt(hour * hourMs, 12 * hourMs, key))
  for (let hour = 0; hour < 12; hour++) {
    const before = at(hour)
    expect(at(hour + 1).filter((period, i) => period !== before[i]).length).toBeLessThan(130)
  }
})
