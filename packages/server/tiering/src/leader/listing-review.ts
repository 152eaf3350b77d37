import { createHash } from 'node:crypto'
import type { ListedObject } from '@naru/base'
import { isPage, type Manifest, manifestName, parseObjectName } from '@naru/remote-log'
import { toTieringError } from '../errors.ts'
import type { PartitionObjects } from '../partition-objects.ts'
import { listedExtents } from './garbage.ts'
import type { Losses } from './losses.ts'
import type { SweepTarget } from './sweeper.ts'

/**
 * Compares a partition's manifest with its part of the broker's listing of the store (sweeper.ts).
 * If they differ, it requests a sweep of that partition. An unchanged partition thus causes no
 * requests of its own.
 *
 * A review itself deletes nothing. The store may have been rolled back, so the manifest in memory
 * can be trusted only after the leader has written it again, which precedes the sweep.
 */
export class ListingReview {
  readonly #objects: PartitionObjects
  readonly #losses: Losses
  readonly #currentManifest: () => Manifest | undefined
  /** Identifies the last manifest and listing that were found to agree. */
  #verifiedDigest: string | undefined

  constructor(objects: PartitionObjects, losses: Losses, manifest: () => Manifest | undefined) {
    this.#objects = objects
    this.#losses = losses
    this.#currentManifest = manifest
  }

  /** Must be called before the listing begins. Undefined while the manifest is unknown. */
  begin(): SweepTarget | undefined {
    const sequence = this.#currentManifest()?.sequence
    if (sequence === undefined) return undefined
    const review = async (listing: readonly ListedObject[]) => {
      const isClean = await this.#isClean(listing, sequence).catch(toTieringError)
      if (isClean !== true) this.#losses.schedule.request()
    }
    return { prefix: this.#objects.keyOf(''), review }
  }

  /** The listing may lack the objects that were added after the manifest of `listedSequence`. */
  async #isClean(listing: readonly ListedObject[], listedSequence: bigint): Promise<boolean> {
    const objects = this.#objects
    const manifest = this.#currentManifest()
    if (manifest === undefined) return true
    if (this.#losses.known.length > 0) return false
    const digest = digestOf(listing, listedSequence, manifest)
    if (digest === this.#verifiedDigest) return true
    const prefixLength = objects.keyOf('').length
    const sizes = new Map(listing.map(({ key, sizeBytes }) => [key.slice(prefixLength), sizeBytes]))
    const listed = await listedExtents(objects, manifest)
    if (sizes.keys().some((name) => parseObjectName(name) && !listed.has(name))) return false
    for (const extent of listed.values()) {
      const isNew = (parseObjectName(extent.name)?.sequence ?? 0n) > listedSequence
      const isPresent = sizes.get(extent.name) === Number(extent.sizeBytes) + extent.indexBytes
      if (!isPresent && !isNew && !isPage(extent)) return false
    }
    // The store may have another manifest, since a former leader can write until this one does.
    const stored = sizes.has(manifestName) ? await objects.readManifest() : undefined
    const sequences = [manifest.sequence, this.#currentManifest()?.sequence]
    if (stored === undefined || !sequences.includes(stored.manifest.sequence)) return false
    this.#verifiedDigest = digest
    return true
  }
}

function digestOf(listing: readonly ListedObject[], listedSequence: bigint, manifest: Manifest) {
  const hash = createHash('sha256').update(`${listedSequence} ${manifest.sequence}`)
  for (const { key, sizeBytes } of listing) hash.update(`\n${key} ${sizeBytes}`)
  return hash.digest('base64')
}
