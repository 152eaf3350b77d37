import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { decideClaim } from './claims.ts'
import { compareLog, sharedEndOffset } from './lineage.ts'
import { type Extent, extentOf, isPage, type Manifest, manifestCodec } from './manifest.ts'
import { isGarbage, newObjectName } from './object-names.ts'
import {
  addPage,
  advanceStart,
  append,
  claim,
  clipExtents,
  emptyManifest,
  inlineFirstPage,
  markDeleted,
  segmentsToPage,
  truncateEnd,
} from './transitions.ts'

const pageSize = 2
const random = { bytes: (length: number) => Buffer.alloc(length) }
const first = claim(emptyManifest({ startOffset: 0n, endOffset: 0n }), {
  ownerEpoch: 1,
  leaderEpoch: 5,
})

function upload(manifest: Manifest, count: number, epoch: number): Manifest {
  const { endOffset: baseOffset } = manifest
  const endOffset = baseOffset + BigInt(count)
  const name = newObjectName(manifest, { kind: 'segment', endOffset }, random)
  const times = { maxTimestamp: endOffset, retainedFromMs: endOffset, uploadedMs: endOffset }
  const extent = { name, baseOffset, endOffset, sizeBytes: BigInt(count), indexBytes: 1, ...times }
  return append(manifest, [
    { extent, epochs: [{ epoch, startOffset: baseOffset }], lastFingerprint: 7n },
  ])
}

/** A remote log beside a model that stores the object and the epoch of every offset. */
class ModelledLog {
  manifest = first
  readonly records = new Map<bigint, { name: string; epoch: number }>()
  readonly #pages = new Map<string, readonly Extent[]>()
  #epoch = 0

  segmentsOf(extent: Extent): readonly Extent[] {
    return clipExtents(this.#pages.get(extent.name) ?? [extent], extent.endOffset)
  }

  upload(size: number): void {
    const from = this.manifest.endOffset
    this.#epoch += size % 2
    this.manifest = upload(this.manifest, 1 + (size % 5), this.#epoch)
    const { name, endOffset } = this.manifest.extents.at(-1) as Extent
    for (let offset = from; offset < endOffset; offset++)
      this.records.set(offset, { name, epoch: this.#epoch })
  }

  advanceStart(distance: number): void {
    const start = this.manifest.startOffset + BigInt(distance)
    this.manifest = advanceStart(this.manifest, start)
    for (const offset of this.records.keys()) if (offset < start) this.records.delete(offset)
  }

  truncateEnd(distance: number): void {
    const end = BigInt(Math.max(0, Number(this.manifest.endOffset) - distance))
    this.manifest = truncateEnd(this.manifest, end)
    for (const offset of this.records.keys()) if (offset >= end) this.records.delete(offset)
  }

  addPage(): void {
    const segments = segmentsToPage(this.manifest, pageSize)
    const endOffset = segments?.at(-1)?.endOffset
    if (segments === undefined || endOffset === undefined) return
    const name = newObjectName(this.manifest, { kind: 'page', endOffset }, random)
    this.#pages.set(name, segments)
    this.manifest = addPage(this.manifest, name, segments)
  }

  inlineFirstPage(): void {
    const [page] = this.manifest.extents
    if (page !== undefined && isPage(page))
      this.manifest = inlineFirstPage(this.manifest, this.segmentsOf(page))
  }
}

const operation = fc.oneof(
  { weight: 12, arbitrary: fc.constant('upload' as const) },
  { weight: 6, arbitrary: fc.constant('addPage' as const) },
  { weight: 4, arbitrary: fc.constantFrom('advanceStart' as const, 'inlineFirstPage' as const) },
  { weight: 1, arbitrary: fc.constant('truncateEnd' as const) },
)

it('locates every retained offset, and its epoch, after any sequence of changes', async () => {
  const steps = fc.array(fc.tuple(operation, fc.nat(12)), { maxLength: 80, size: 'max' })
  await fc.assert(
    fc.property(steps, (changes) => {
      const log = new ModelledLog()
      for (const [name, argument] of changes) log[name](argument)
      const manifest = manifestCodec.decode(manifestCodec.encode(log.manifest))
      const found = new Map<bigint, object>()
      for (let offset = manifest.startOffset; offset < manifest.endOffset; offset++) {
        const segments = log.segmentsOf(extentOf(manifest.extents, offset) as Extent)
        const start = manifest.epochs.findLast(({ startOffset }) => startOffset <= offset)
        found.set(offset, { name: extentOf(segments, offset)?.name, epoch: start?.epoch })
      }
      expect(found).toEqual(log.records)
      expect(extentOf(manifest.extents, manifest.endOffset)).toBeUndefined()
    }),
  )
})

it('writes each page once while retention removes segments as fast as they are added', () => {
  const log = new ModelledLog()
  const pages = new Set<string>()
  for (let count = 1; count <= 100; count++) {
    log.upload(0)
    if (count > 6) log.advanceStart(1)
    log.inlineFirstPage()
    log.addPage()
    for (const { name } of log.manifest.extents.filter(isPage)) pages.add(name)
  }
  expect(pages.size).toBeLessThanOrEqual(100 / pageSize)
})

const claimant = {
  local: { startOffset: 0n, endOffset: 0n },
  hadManifest: true,
  forgetsDivergence: false,
  truncation: undefined,
}

it.each([
  ['an earlier leader', { ownerEpoch: 1, leaderEpoch: 4 }, 'later-leader'],
  ['any leader of an earlier cluster', { ownerEpoch: 0, leaderEpoch: 9 }, 'later-history'],
  ['the same leader', { ownerEpoch: 1, leaderEpoch: 5 }, undefined],
  ['any leader of a restored cluster', { ownerEpoch: 2, leaderEpoch: 0 }, undefined],
])('a claim decides whether %s is fenced', (_, writer, expected) => {
  expect(decideClaim(first, { ...claimant, ...writer })).toEqual(expected ?? claim(first, writer))
  expect(decideClaim(markDeleted(first), { ...claimant, ...writer })).toBe('deletion')
})

it.each([
  { hadManifest: true, endOffset: 10n },
  { hadManifest: false, endOffset: 0n },
])('a claim keeps the records of an earlier history only if it knows the manifest: %o', (it) => {
  const writer = { ...claimant, ownerEpoch: 2, leaderEpoch: 0, hadManifest: it.hadManifest }
  expect(decideClaim(upload(first, 10, 3), writer)).toMatchObject({ endOffset: it.endOffset })
})

it.each([
  { startOffset: 2n, endOffset: 7n, epochs: [3, 3], expected: 7n },
  { startOffset: 2n, endOffset: 7n, epochs: [3, 4], expected: 2n },
  { startOffset: 2n, endOffset: 30n, epochs: [3, 4], expected: 2n },
  { startOffset: 2n, endOffset: 7n, epochs: [2, 4], expected: 0n },
  { startOffset: 20n, endOffset: 30n, epochs: [-1, 4], expected: 0n },
])('a log from $startOffset to $endOffset in epochs $epochs shares $expected', (local) => {
  const epochOf = (offset: bigint) => local.epochs[offset < local.startOffset ? 0 : 1] as number
  expect(sharedEndOffset(upload(first, 10, 3), { ...local, epochOf })).toBe(local.expected)
})

it('an object is garbage only after the write that could add it has happened or failed', () => {
  const name = newObjectName(first, { kind: 'segment', endOffset: 1n }, random)
  const successor = claim(first, first)
  expect(isGarbage(first, new Set(), name)).toBe(false)
  expect(isGarbage(successor, new Set([name]), name)).toBe(false)
  expect(isGarbage(successor, new Set(), name)).toBe(true)
})

it.each(['manifest', 'notes.txt', `old/${'0'.repeat(20)}-1-${'0'.repeat(16)}.segment`])(
  'the object %s is never garbage',
  (name) => expect(isGarbage(first, new Set(), name)).toBe(false),
)

it.each([
  { startOffset: 0n, endOffset: 10n, epoch: 3, expected: 'continues' },
  { startOffset: 10n, endOffset: 12n, epoch: -1, expected: 'continues' },
  { startOffset: 0n, endOffset: 9n, epoch: 3, expected: 'diverged' },
  { startOffset: 0n, endOffset: 30n, epoch: 2, expected: 'diverged' },
  { startOffset: 20n, endOffset: 30n, epoch: -1, expected: 'expired' },
  { startOffset: 21n, endOffset: 30n, epoch: -1, expected: 'gap' },
])('compares a local log from $startOffset to $endOffset in epoch $epoch', (local) => {
  const manifest = upload({ ...first, initialEndOffset: 20n }, 10, 3)
  expect(compareLog(manifest, { ...local, epochOf: () => local.epoch })).toBe(local.expected)
})

it('rejects a manifest with any changed or missing byte', () => {
  const bytes = manifestCodec.encode(upload(first, 10, 3))
  for (const [position, byte] of bytes.entries()) {
    const changed = Buffer.from(bytes).fill(byte ^ 1, position, position + 1)
    expect(() => manifestCodec.decode(changed)).toThrow('checksum')
    expect(() => manifestCodec.decode(bytes.subarray(0, position))).toThrow('checksum')
  }
})

it('reads a manifest that was written without losses', () => {
  const stored = Buffer.from(
    'uORJVgAAAAAAAAAAAAD//////////wAAAAAAAAAAAwAAAAAAAAADAAAAAAAAAAcBAQA=',
    'base64',
  )
  expect(manifestCodec.decode(stored)).toEqual(emptyManifest({ startOffset: 3n, endOffset: 7n }))
})
