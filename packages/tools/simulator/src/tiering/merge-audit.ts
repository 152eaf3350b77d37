/**
 * Rules T7 and T12, checked against the objects of the store. The numbered rules are in
 * docs/internals/TIERED-STORAGE.md.
 */
import { isDeepStrictEqual } from 'node:util'
import type { ObjectChange, SimulatedObjectStore } from '@naru/fakes'
import type { MetadataImage } from '@naru/metadata'
import { batchesOf, readBatchHeader } from '@naru/records'
import {
  type Extent,
  isPage,
  logsRoot,
  type Manifest,
  manifestCodec,
  manifestName,
  pageCodec,
  parseObjectName,
  partitionPrefix,
  segmentIndexCodec,
} from '@naru/remote-log'
import { checkInvariant } from '../raft/raft-oracle.ts'

/** Checks that a merge has changed no batch and no aborted transaction. Returns the cases seen. */
export function checkMerge(store: SimulatedObjectStore, change: ObjectChange): string[] {
  const { key, before, after, process } = change
  const isManifest = key.startsWith(logsRoot) && key.endsWith(`/${manifestName}`)
  if (!isManifest || !before || !after || process === undefined) return []
  const prefix = key.slice(0, -manifestName.length)
  const [previous, manifest] = [manifestCodec.decode(before), manifestCodec.decode(after)]
  const isAdded = ({ name, baseOffset }: Extent) =>
    parseObjectName(name)?.sequence === manifest.sequence && baseOffset < previous.endOffset
  const merged = manifest.extents.find((extent) => !isPage(extent) && isAdded(extent))
  if (merged === undefined) return []
  const sources = segmentsOf(store, prefix, previous).filter(
    ({ baseOffset, endOffset }) => baseOffset >= merged.baseOffset && endOffset <= merged.endOffset,
  )
  const cases = new Set(['merge'])
  for (const source of sources) {
    const expected = contentsOf(store.read(prefix + source.name), source, source)
    // The source may have been lost since its download.
    if (expected === undefined) continue
    const actual = contentsOf(store.read(prefix + merged.name), merged, source)
    checkInvariant(
      isDeepStrictEqual(actual ?? expected, expected),
      'a merge keeps the batches and the aborted transactions',
      () => `${source.name} in ${prefix}${merged.name}`,
    )
    if (expected.aborted.length > 0) cases.add('merge: with an aborted transaction')
    if (parseObjectName(source.name)?.endOffset !== source.endOffset)
      cases.add('merge: after a cut')
    if (!previous.extents.some(({ name }) => name === source.name)) cases.add('merge: in a page')
  }
  return [...cases]
}

/** The segments and pages below `prefix` that its manifest does not list. */
function unreferencedKeys(store: SimulatedObjectStore, prefix: string): string[] {
  const bytes = store.read(prefix + manifestName)
  const manifest = bytes && manifestCodec.decode(bytes)
  const listed = manifest ? [...manifest.extents, ...segmentsOf(store, prefix, manifest)] : []
  const names = new Set(listed.map(({ name }) => name))
  const isUnlisted = (name: string) => parseObjectName(name) !== undefined && !names.has(name)
  return store.keys(prefix).filter((key) => isUnlisted(key.slice(prefix.length)))
}

/**
 * Returns a function that names those of the now unreferenced objects that remain so, in the remote
 * logs of `image`.
 */
export function watchGarbage(store: SimulatedObjectStore, image: MetadataImage): () => string[] {
  const prefixes = [...image.remoteLogIds].flatMap(([topicId, id]) =>
    (image.topicsById.get(topicId)?.partitions ?? []).map((it) =>
      partitionPrefix(id, it.partition),
    ),
  )
  const unreferenced = () => prefixes.flatMap((prefix) => unreferencedKeys(store, prefix))
  const initial = new Set(unreferenced())
  return () => unreferenced().filter((key) => initial.has(key))
}

function segmentsOf(store: SimulatedObjectStore, prefix: string, manifest: Manifest): Extent[] {
  const segments = manifest.extents.flatMap((extent) => {
    const page = isPage(extent) ? store.read(prefix + extent.name) : undefined
    return (page ? pageCodec.decode(page).extents : [extent])
      .filter(({ baseOffset }) => baseOffset < extent.endOffset)
      .map((it) => (it.endOffset > extent.endOffset ? { ...it, endOffset: extent.endOffset } : it))
  })
  return segments.filter(({ endOffset }) => endOffset > manifest.startOffset)
}

/** What the object of a segment has at the offsets of `range`. */
function contentsOf(object: Buffer | undefined, { sizeBytes }: Extent, range: Extent) {
  if (object === undefined) return undefined
  const overlaps = (first: bigint, last: bigint) =>
    first < range.endOffset && last >= range.baseOffset
  const batches = [...batchesOf(object.subarray(0, Number(sizeBytes)))].filter((batch) => {
    const { baseOffset, lastOffset } = readBatchHeader(batch)
    return overlaps(baseOffset, lastOffset)
  })
  const { aborted } = segmentIndexCodec.decode(object.subarray(Number(sizeBytes)))
  return { batches, aborted: aborted.filter((it) => overlaps(it.firstOffset, it.lastOffset)) }
}
