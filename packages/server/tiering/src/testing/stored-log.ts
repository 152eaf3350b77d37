import { SeededRandom, SimulatedClock, SimulatedObjectStore } from '@naru/fakes'
import { encodeBatch } from '@naru/records'
import {
  addPage,
  advanceStart,
  append,
  claim,
  type Extent,
  emptyManifest,
  isPage,
  type Manifest,
  manifestCodec,
  manifestName,
  newObjectName,
  pageCodec,
  SegmentBuilder,
  segmentsToPage,
} from '@naru/remote-log'
import { PartitionObjects } from '../partition-objects.ts'
import type { OffsetRange } from '../status/damage.ts'

const chunksPerSegment = 3
const pageSize = 2

/** A number damages that chunk of a segment. */
export const harms = ['remove', 'truncate', 'extend', 'index', 0, 1, 2] as const

export const epochAt = (offset: bigint) => Number(offset / 4n)

/** The only batch of the chunk at `offset`, which has one record. */
export function batchAt(offset: bigint): Buffer {
  const record = { key: null, value: Buffer.from(`${offset}`), headers: [], timestamp: offset }
  return encodeBatch([record], { baseOffset: offset, leaderEpoch: epochAt(offset) })
}

export function offsetsOf(ranges: readonly OffsetRange[]): bigint[] {
  return ranges.flatMap(({ startOffset, endOffset }) =>
    Array.from({ length: Number(endOffset - startOffset) }, (_, i) => startOffset + BigInt(i)),
  )
}

/** A remote log with pages, beside a model of the offsets that its damage has destroyed. */
export class StoredLog {
  readonly clock = new SimulatedClock()
  readonly random = new SeededRandom(2)
  readonly store = new SimulatedObjectStore(this.clock, new SeededRandom(1))
  readonly objects = new PartitionObjects(this.store.connect(), 'id', 0)
  readonly segments: Extent[] = []
  readonly destroyed = new Set<bigint>()
  manifest = claim(emptyManifest({ startOffset: 0n, endOffset: 0n }), {
    ownerEpoch: 0,
    leaderEpoch: 99,
  })

  constructor(segmentCount: number, startOffset = 0n) {
    for (let count = 0; count < segmentCount; count++) this.#upload()
    this.write(advanceStart(this.manifest, startOffset))
  }

  get pages(): Extent[] {
    return this.manifest.extents.filter(isPage)
  }

  write(manifest: Manifest): void {
    this.manifest = manifest
    this.store.write(this.objects.keyOf(manifestName), manifestCodec.encode(manifest))
  }

  harm(segment: Extent, harm: (typeof harms)[number]): void {
    const key = this.objects.keyOf(segment.name)
    const bytes = Buffer.from(this.store.read(key) as Buffer)
    const flip = (at: number) => bytes.fill(~(bytes[at] as number), at, at + 1)
    const offsets = offsetsOf([{ ...segment, startOffset: segment.baseOffset }])
    if (typeof harm === 'number') {
      const before = offsets.slice(0, harm).map(batchAt)
      this.store.write(key, flip(Buffer.concat(before).length))
      this.destroyed.add(offsets[harm] as bigint)
    } else if (harm === 'extend') this.store.write(key, Buffer.concat([bytes, Buffer.of(0)]))
    else {
      if (harm === 'remove') this.store.remove(key)
      else this.store.write(key, harm === 'index' ? flip(bytes.length - 1) : bytes.subarray(0, -1))
      for (const offset of offsets) this.destroyed.add(offset)
    }
  }

  #upload(): void {
    const builder = new SegmentBuilder(this.manifest.endOffset)
    for (let count = 0; count < chunksPerSegment; count++)
      builder.addChunk(batchAt(builder.endOffset))
    const { endOffset } = builder
    const aborted = [{ producerId: 1n, firstOffset: endOffset - 1n, lastOffset: endOffset }]
    const { parts, ...segment } = builder.build(this.#name('segment', endOffset), aborted, 0)
    this.store.write(this.objects.keyOf(segment.extent.name), Buffer.concat(parts))
    this.segments.push(segment.extent)
    this.manifest = append(this.manifest, [segment])
    const extents = segmentsToPage(this.manifest, pageSize)
    if (extents === undefined) return
    const name = this.#name('page', (extents.at(-1) as Extent).endOffset)
    this.store.write(this.objects.keyOf(name), pageCodec.encode({ name, extents }))
    this.manifest = addPage(this.manifest, name, extents)
  }

  #name(kind: 'segment' | 'page', endOffset: bigint): string {
    return newObjectName(this.manifest, { kind, endOffset }, this.random)
  }
}
