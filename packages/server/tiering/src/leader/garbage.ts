/** Deletes the objects that rule T7 proves to be garbage. */
import { type Extent, isGarbage, isPage, type Manifest, parseObjectName } from '@naru/remote-log'
import type { PartitionObjects } from '../partition-objects.ts'

/** Deletes the objects below the start offset, which are listed first. Reads no page. */
export async function deleteExpired(objects: PartitionObjects, manifest: Manifest): Promise<void> {
  const isRetained = (name: string) =>
    (parseObjectName(name)?.endOffset ?? -1n) > manifest.startOffset
  for await (const listing of objects.list()) {
    await deleteGarbage(objects, listing, (name) => isGarbage(manifest, { has: isRetained }, name))
    if (listing.some(({ name }) => isRetained(name))) return
  }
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
    await deleteGarbage(objects, listing, (name) => isGarbage(manifest, listed, name))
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

async function deleteGarbage(
  { store }: PartitionObjects,
  listing: readonly { key: string; name: string }[],
  isDeletable: (name: string) => boolean,
): Promise<void> {
  const keys = listing.filter(({ name }) => isDeletable(name)).map(({ key }) => key)
  if (keys.length > 0) await store.delete(keys)
}
