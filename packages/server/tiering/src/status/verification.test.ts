import { SeededRandom, SimulatedClock, SimulatedObjectStore } from '@naru/fakes'
import { encodeBatch } from '@naru/records'
import {
  addPage,
  advanceStart,
  append,
  type Extent,
  emptyManifest,
  inlineFirstPage,
  type Manifest,
  manifestCodec,
  newObjectName,
  pageCodec,
  SegmentBuilder,
} from '@naru/remote-log'
import { expect, it } from 'vitest'
import { PartitionObjects } from '../partition-objects.ts'
import { verifyRemoteLog } from './verification.ts'

const prefix = 'logs/id/0/'

/** Six segments of two chunks, each with one record. The third and the fourth are in a page. */
function setUp() {
  const clock = new SimulatedClock()
  const random = new SeededRandom(1)
  const store = new SimulatedObjectStore(clock, random)
  let manifest = emptyManifest({ startOffset: 0n, endOffset: 0n })
  for (let count = 0; count < 6; count++) {
    const builder = new SegmentBuilder(manifest.endOffset)
    for (const _ of [0, 1]) {
      const batch = encodeBatch([{ key: null, value: null, headers: [], timestamp: 1n }])
      batch.writeBigInt64BE(builder.endOffset)
      builder.addChunk(batch)
    }
    const name = newObjectName(manifest, { kind: 'segment', endOffset: builder.endOffset }, random)
    const segment = builder.build(name, [], 0)
    store.write(prefix + name, Buffer.concat(segment.parts))
    manifest = append(manifest, [segment])
  }
  const segments = manifest.extents
  const paged = segments.slice(2, 4)
  const page = newObjectName(manifest, { kind: 'page', endOffset: 8n }, random)
  store.write(prefix + page, pageCodec.encode({ name: page, extents: paged }))
  manifest = addPage(manifest, page, paged)
  const commit = (next: Manifest) => store.write(`${prefix}manifest`, manifestCodec.encode(next))
  commit(manifest)
  const objects = new PartitionObjects(store.connect(), 'id', 0)
  const verify = (isDeep = false) =>
    clock.drive(verifyRemoteLog(objects, { isDeep, signal: new AbortController().signal }))
  const keyOf = (index: number) => prefix + (segments[index] as Extent).name
  return { store, manifest, paged, pageKey: prefix + page, keyOf, commit, verify }
}

it('finds no fault in an intact remote log, and changes nothing', async () => {
  const { store, verify } = setUp()
  store.onChange = () => expect.unreachable()
  expect(await verify(true)).toMatchObject({ segments: 6, findings: [] })
})

it('reports exactly the object that is deleted, shortened, extended or changed', async () => {
  const { store, verify } = setUp()
  for (const key of store.keys(prefix)) {
    const bytes = store.read(key) as Buffer
    store.remove(key)
    expect((await verify()).findings, key).toMatchObject([{ kind: 'missing', key }])
    const flipped = (position: number) =>
      Buffer.from(bytes.map((b, i) => (i === position ? ~b : b)))
    const damaged = [
      bytes.subarray(0, -1),
      Buffer.concat([bytes, bytes]),
      flipped(bytes.length - 1),
    ]
    for (const [index, content] of [...damaged, flipped(0), flipped(80)].entries()) {
      store.write(key, content)
      const { findings } = await verify(index >= damaged.length)
      expect(findings, `${key}, case ${index}`).toMatchObject([{ kind: 'corrupt', key }])
    }
    store.write(key, bytes)
  }
})

it('reports a gap in the manifest, and takes none of its segments for garbage', async () => {
  const { manifest, commit, verify } = setUp()
  commit({ ...manifest, extents: manifest.extents.toSpliced(1, 1) })
  expect((await verify()).findings).toMatchObject([
    { kind: 'corrupt', reason: expect.stringContaining('must start at offset 2, got 4') },
  ])
})

it('does not report an upload in progress', async () => {
  const { store, manifest, verify } = setUp()
  const name = newObjectName(manifest, { kind: 'segment', endOffset: 14n }, new SeededRandom(2))
  store.write(prefix + name, Buffer.alloc(1))
  expect((await verify()).findings).toEqual([])
})

it('reports a lost segment, but none that retention deletes during the verification', async () => {
  for (let delay = 0; delay < 24; delay++) {
    const { store, manifest, paged, pageKey, keyOf, commit, verify } = setUp()
    store.remove(keyOf(3))
    let requests = 0
    store.fault = () => {
      if (requests++ !== delay) return undefined
      commit(advanceStart(inlineFirstPage(advanceStart(manifest, 4n), paged), 6n))
      for (const key of [keyOf(0), keyOf(1), keyOf(2), pageKey]) store.remove(key)
      return undefined
    }
    const { findings } = await verify(true)
    expect(findings, `after ${delay} requests`).toMatchObject([{ kind: 'missing', key: keyOf(3) }])
  }
})

it('fails during an outage instead of reporting a result', async () => {
  const { store, verify } = setUp()
  store.isDown = true
  await expect(verify()).rejects.toMatchObject({ code: 'UNAVAILABLE' })
})
