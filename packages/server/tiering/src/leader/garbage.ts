/**
 * Deletes the objects that a partition's manifest no longer lists (see partition-objects.ts).
 *
 * An unlisted object may also be an upload that is about to be added. Its name therefore has the
 * sequence number of the only manifest write that may add it. It is *garbage* once the manifest has
 * reached that number without listing it. See rule T7 in docs/internals/TIERED-STORAGE.md.
 */
import { maxKeysPerRequest } from '@naru/base'
import { type Extent, isGarbage, isPage, type Manifest } from '@naru/remote-log'
import type { PartitionObjects } from '../partition-objects.ts'
import { ignoreLoss } from '../status/damage.ts'

/**
 * Deletes the `candidates`, and the segments in their pages, that `manifest` no longer needs. Does
 * not list the store, so the segments of an unreadable page remain until the next {@link sweep}.
 */
export async function deleteDropped(
  objects: PartitionObjects,
  manifest: Manifest,
  candidates: readonly Extent[],
): Promise<void> {
  const extents = manifest.extents.filter(({ baseOffset, endOffset }) =>
    candidates.some((it) => it.baseOffset < endOffset && baseOffset < it.endOffset),
  )
  const listed = await listedExtents(objects, { ...manifest, extents }).catch(ignoreLoss)
  if (listed === undefined) return
  const names = new Set<string>()
  for (const extent of candidates) {
    const segments = (await objects.segmentsOf(extent).catch(ignoreLoss)) ?? []
    for (const { name } of [...segments, extent]) names.add(name)
  }
  const keys = [...names]
    .filter((name) => isGarbage(manifest, listed, name))
    .map((name) => objects.keyOf(name))
  for (let from = 0; from < keys.length; from += maxKeysPerRequest)
    await objects.store.delete(keys.slice(from, from + maxKeysPerRequest))
}

/** The objects that a manifest needs, by name. */
export interface Inventory {
  readonly listed: ReadonlyMap<string, Extent>
  /** The segments that the store's listing has omitted, or has shown with another size. */
  readonly suspects: ReadonlyMap<string, Extent>
}

/** Deletes all garbage, including the objects of failed uploads and of deposed leaders. */
export async function sweep(objects: PartitionObjects, manifest: Manifest): Promise<Inventory> {
  const listed = await listedExtents(objects, manifest)
  const suspects = new Map(listed.entries().filter(([, extent]) => !isPage(extent)))
  for await (const listing of objects.list()) {
    const garbage = listing.filter(({ name }) => isGarbage(manifest, listed, name))
    if (garbage.length > 0) await objects.store.delete(garbage.map(({ key }) => key))
    for (const { name, sizeBytes } of listing) {
      const segment = suspects.get(name)
      if (segment && sizeBytes === Number(segment.sizeBytes) + segment.indexBytes)
        suspects.delete(name)
    }
  }
  return { listed, suspects }
}

/** The pages and segments that `manifest` needs, by name. */
export async function listedExtents(
  objects: PartitionObjects,
  { extents, startOffset }: Manifest,
): Promise<Map<string, Extent>> {
  const listed = new Map<string, Extent>()
  for (const extent of extents) {
    listed.set(extent.name, extent)
    for (const segment of await objects.segmentsOf(extent))
      if (segment.endOffset > startOffset) listed.set(segment.name, segment)
  }
  return listed
}
