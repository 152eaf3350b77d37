import { Semaphore } from '@naru/async'
import { ObjectStoreError, silentLogger } from '@naru/base'
import { isError } from '@naru/model'
import { batchesOf, encodeBatch, readBatchHeader } from '@naru/records'
import { type Extent, isPage, SegmentBuilder } from '@naru/remote-log'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { listedExtents, sweep } from '../leader/garbage.ts'
import { type OffsetRange, readSpans } from '../status/damage.ts'
import { verifyRemoteLog } from '../status/verification.ts'
import { readSegmentIndex } from '../status/verify-segment.ts'
import { batchAt, epochAt, harms, offsetsOf, StoredLog } from '../testing/stored-log.ts'
import { type RepairOptions, repairRemoteLog } from './repair.ts'

const { signal } = new AbortController()
const everything = [{ startOffset: 0n, endOffset: 1n << 62n }]

function repair(
  log: StoredLog,
  { logStartOffset = 1n << 62n, skip = everything as OffsetRange[], validateOnly = false } = {},
) {
  const { clock, objects, manifest, random } = log
  const options: RepairOptions = {
    objects,
    manifest,
    random,
    signal,
    logger: silentLogger,
    uploads: new Semaphore(1),
    replica: { log: { name: 'orders-0', logStartOffset } },
    readLocal: async (from) => {
      const builder = new SegmentBuilder(from)
      builder.addChunk(batchAt(from))
      return builder.build(nameOf(from + 1n, manifest.sequence + 1n), abortedAround(from), 0)
    },
    commit: async (repaired) => log.write(repaired),
  }
  return clock.drive(repairRemoteLog(options, { skip, validateOnly }))
}

function nameOf(endOffset: bigint, sequence: bigint): string {
  return `${String(endOffset).padStart(20, '0')}-${sequence}-${'f'.repeat(16)}.segment`
}

/** `StoredLog` aborts the last record of each segment. */
function abortedAround(offset: bigint) {
  return offset % 3n === 2n
    ? [{ producerId: 1n, firstOffset: offset, lastOffset: offset + 1n }]
    : []
}

/** Requires an intact log. Returns its offsets that have no record. */
async function findGaps({ objects, manifest }: StoredLog): Promise<bigint[]> {
  await sweep(objects, manifest)
  expect(await verifyRemoteLog(objects, { isDeep: true, signal })).toMatchObject({ findings: [] })
  const [covered, gaps]: [bigint[], bigint[]] = [[], []]
  for (const segment of (await listedExtents(objects, manifest)).values()) {
    if (isPage(segment)) continue
    const index = await readSegmentIndex(objects, segment)
    const spans = await Array.fromAsync(readSpans(objects, segment, index))
    for (const batch of spans.flatMap(({ bytes }) => [...batchesOf(bytes as Buffer)])) {
      const { baseOffset, lastOffset, leaderEpoch, recordCount } = readBatchHeader(batch)
      const offsets = offsetsOf([{ startOffset: baseOffset, endOffset: lastOffset + 1n }])
      expect(new Set(offsets.map(epochAt))).toEqual(new Set([leaderEpoch]))
      covered.push(...offsets)
      if (recordCount === 0) gaps.push(...offsets)
      else
        expect([batch, index.aborted]).toEqual([
          batchAt(baseOffset),
          expect.arrayContaining(abortedAround(baseOffset)),
        ])
    }
  }
  expect(covered.filter((it) => it >= manifest.startOffset)).toEqual(offsetsOf([manifest]))
  return gaps
}

it('gives up exactly the offsets that neither the store nor the leader has', async () => {
  const damage = fc.record({
    segments: fc.array(fc.option(fc.constantFrom(...harms), { freq: 2 }), {
      minLength: 1,
      maxLength: 10,
      size: 'max',
    }),
    pages: fc.array(fc.boolean(), { minLength: 3, maxLength: 3 }),
    startOffset: fc.bigInt(0n, 10n),
    logStartOffset: fc.bigInt(0n, 40n),
  })
  await fc.assert(
    fc.property(damage, async ({ segments, pages, startOffset, logStartOffset }) => {
      const log = new StoredLog(segments.length, startOffset % BigInt(3 * segments.length))
      const lostPages = log.pages.filter((_, index) => pages[index])
      for (const { name } of lostPages) log.store.remove(log.objects.keyOf(name))
      const harmed = log.segments.filter((segment, index) => {
        const harm = segments[index] ?? null
        // Without its page, the index of an extended segment cannot be found.
        const isInLostPage = lostPages.some(
          (it) => it.baseOffset <= segment.baseOffset && segment.baseOffset < it.endOffset,
        )
        if (harm === null || (harm === 'extend' && isInLostPage)) return false
        log.harm(segment, harm)
        return segment.endOffset > log.manifest.startOffset
      })
      log.write({ ...log.manifest, losses: harmed.map(({ name }) => ({ name, isMissing: false })) })
      const lost = offsetsOf([log.manifest]).filter((it) => log.destroyed.has(it))
      const planned = await repair(log, { logStartOffset, validateOnly: true })
      expect(isError(planned)).toBe(harmed.length + lostPages.length === 0)
      if (isError(planned)) return
      expect(await repair(log, { logStartOffset, skip: planned.skipped })).toEqual(planned)
      expect(offsetsOf(planned.skipped)).toEqual(lost.filter((it) => it < logStartOffset))
      expect(offsetsOf(planned.reuploaded)).toEqual(lost.filter((it) => it >= logStartOffset))
      expect(await log.clock.drive(findGaps(log))).toEqual(offsetsOf(planned.skipped))
    }),
  )
})

it('writes nothing in a dry run, or if more is lost than the request gives up', async () => {
  const log = new StoredLog(3)
  log.harm(log.segments[1] as Extent, 'remove')
  log.store.onChange = ({ key }) => expect.unreachable(key)
  await repair(log, { validateOnly: true })
  expect(await repair(log, { skip: [{ startOffset: 3n, endOffset: 5n }] })).toMatchObject({
    message: 'Offsets 3 to 5 are lost, but the request does not give them up',
  })
})

it('keeps the manifest if any request fails, and succeeds when repeated', async () => {
  for (let failing = 1, hasFailed = true; hasFailed; failing++) {
    const log = new StoredLog(6)
    log.store.remove(log.objects.keyOf((log.pages[0] as Extent).name))
    log.harm(log.segments[2] as Extent, 2)
    let requests = 0
    log.store.fault = () =>
      ++requests === failing ? new ObjectStoreError('UNAVAILABLE', 'down') : undefined
    hasFailed = (await repair(log).catch(() => undefined)) === undefined
    log.store.fault = undefined
    if (hasFailed) await repair(log)
    expect(await log.clock.drive(findGaps(log))).toEqual([8n])
  }
})

it.each([
  { upload: 'a failed upload', leaderEpoch: undefined, gaps: [] },
  { upload: 'a truncated history', leaderEpoch: 0, gaps: [9n, 10n, 11n] },
])('fills a lost page only with its own records, given $upload', async ({ leaderEpoch, gaps }) => {
  const log = new StoredLog(6)
  log.store.remove(log.objects.keyOf((log.pages[0] as Extent).name))
  log.harm(log.segments[3] as Extent, 'remove')
  const builder = new SegmentBuilder(9n)
  const other = { key: null, value: null, headers: [], timestamp: 0n }
  for (const baseOffset of [9n, 10n, 11n]) {
    const isOurs = leaderEpoch === undefined
    builder.addChunk(
      isOurs ? batchAt(baseOffset) : encodeBatch([other], { baseOffset, leaderEpoch }),
    )
  }
  const { extent, parts } = builder.build(nameOf(12n, 1n), abortedAround(11n), 0)
  log.store.write(log.objects.keyOf(extent.name), Buffer.concat(parts))
  await repair(log)
  expect(await log.clock.drive(findGaps(log))).toEqual(gaps)
})

it('lets a gap expire with the records that it replaces', async () => {
  const log = new StoredLog(4)
  for (const segment of log.segments.slice(1, 3)) log.harm(segment, 'remove')
  await repair(log)
  const gap = { baseOffset: 3n, endOffset: 9n, maxTimestamp: -1n, retainedFromMs: 8n }
  expect(log.manifest.extents).toMatchObject([{}, gap, {}])
})
