/** Deletes the objects that rule T7 proves to be garbage. */
import { isGarbage, type Manifest, parseObjectName } from '@naru/remote-log'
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

/** Deletes all garbage, including the objects of failed uploads and of deposed leaders. */
export async function sweep(objects: PartitionObjects, manifest: Manifest): Promise<void> {
  const listed = await listedNames(objects, manifest)
  for await (const listing of objects.list())
    await deleteGarbage(objects, listing, (name) => isGarbage(manifest, listed, name))
}

/** The names of the pages and segments that `manifest` needs. */
export async function listedNames(
  objects: PartitionObjects,
  { extents, startOffset }: Manifest,
): Promise<Set<string>> {
  const names = new Set<string>()
  for (const extent of extents) {
    names.add(extent.name)
    for (const { name, endOffset } of await objects.segmentsOf(extent))
      if (endOffset > startOffset) names.add(name)
  }
  return names
}

async function deleteGarbage(
  { store }: PartitionObjects,
  listing: readonly { key: string; name: string }[],
  isDeletable: (name: string) => boolean,
): Promise<void> {
  const keys = listing.filter(({ name }) => isDeletable(name)).map(({ key }) => key)
  if (keys.length > 0) await store.delete(keys)
}
