/** Accesses one partition's objects in the store. Only the manifest is ever replaced. */
import { DecodeError, type ListedObject, max, min, type ObjectStore } from '@naru/base'
import {
  backupsRoot,
  clipExtents,
  type Extent,
  extentOf,
  findGap,
  findInconsistency,
  isPage,
  logsRoot,
  type Manifest,
  manifestCodec,
  manifestName,
  pageCodec,
  parseObjectName,
  partitionPrefix,
  type RemotePartition,
  type Root,
  type SealedCodec,
} from '@naru/remote-log'
import { RemoteLogError } from './errors.ts'
import { listObjects } from './list-objects.ts'

export interface StoredManifest {
  readonly manifest: Manifest
  readonly version: string
}

/** Methods throw ObjectStoreError and RemoteLogError. */
export class PartitionObjects {
  readonly store: ObjectStore
  readonly #prefix: string

  constructor(store: ObjectStore, remoteLogId: string, partition: number, root?: Root) {
    this.store = store
    this.#prefix = partitionPrefix(remoteLogId, partition, root)
  }

  static of(store: ObjectStore, { id, partition, isBackup }: RemotePartition): PartitionObjects {
    return new PartitionObjects(store, id, partition, isBackup ? backupsRoot : logsRoot)
  }

  keyOf(name: string): string {
    return this.#prefix + name
  }

  /** Resolves with undefined if there is none. */
  async readManifest(): Promise<StoredManifest | undefined> {
    const stored = await this.store.get(this.keyOf(manifestName))
    if (stored === undefined) return undefined
    const manifest = this.decode(manifestName, manifestCodec, stored.bytes)
    // Anyone who can write to the store can compute a valid checksum. The content is therefore
    // validated here, so that it cannot crash the broker at a later assertion.
    const inconsistency = findInconsistency(manifest)
    if (inconsistency !== undefined) throw this.corrupt(manifestName, inconsistency)
    return { manifest, version: stored.version }
  }

  /** Replaces the manifest of `version`, or creates the first if that is undefined. */
  async writeManifest(manifest: Manifest, version: string | undefined): Promise<StoredManifest> {
    const bytes = manifestCodec.encode(manifest)
    return { manifest, version: await this.store.replace(this.keyOf(manifestName), bytes, version) }
  }

  /** The segments that `extent` stands for: itself, or those in its page. */
  async segmentsOf(extent: Extent): Promise<readonly Extent[]> {
    if (!isPage(extent)) return [extent]
    const stored = await this.store.get(this.keyOf(extent.name))
    if (stored === undefined) throw this.missing(extent.name)
    const page = this.decode(extent.name, pageCodec, stored.bytes)
    if (page.name !== extent.name) throw this.corrupt(extent.name, `It holds page ${page.name}`)
    const segments = clipExtents(page.extents, extent.endOffset)
    const gap = findGap(segments, extent.baseOffset, extent.endOffset)
    if (gap !== undefined) throw this.corrupt(extent.name, gap)
    return segments
  }

  /** Whether the manifest that is now in the store still needs the object of `extent`. */
  async isListed({ name, endOffset }: Pick<Extent, 'name' | 'endOffset'>): Promise<boolean> {
    const stored = await this.readManifest()
    if (stored === undefined) throw this.missing(manifestName)
    const { manifest } = stored
    // A page still names the segments that end at or below the start offset.
    const lastOffset = min(endOffset, manifest.endOffset) - 1n
    if (manifest.isDeleted || lastOffset < manifest.startOffset) return false
    const extent = extentOf(manifest.extents, lastOffset)
    if (extent === undefined || extent.name === name) return extent !== undefined
    try {
      return (await this.segmentsOf(extent)).some((segment) => segment.name === name)
    } catch (error) {
      if (!(error instanceof RemoteLogError)) throw error
      // The page is unreadable. If the manifest no longer lists it, its segments have just moved
      // into the manifest, so the lookup is repeated.
      return !(await this.isListed(extent)) && this.isListed({ name, endOffset })
    }
  }

  /** The highest end offset of any object, even of one that the manifest lacks. 0 if none. */
  async highestEndOffset(): Promise<bigint> {
    let highest = 0n
    for await (const objects of this.list())
      for (const { name } of objects) highest = max(highest, parseObjectName(name)?.endOffset ?? 0n)
    // The offset in an object's name can exceed an int64.
    return min(highest, 2n ** 63n - 1n)
  }

  /** Yields all objects by name, one request at a time. */
  async *list(): AsyncGenerator<(ListedObject & { name: string })[]> {
    for await (const objects of listObjects(this.store, this.#prefix))
      yield objects.map((object) => ({ ...object, name: object.key.slice(this.#prefix.length) }))
  }

  decode<T>(name: string, codec: SealedCodec<T>, bytes: Buffer): T {
    try {
      return codec.decode(bytes)
    } catch (error) {
      throw error instanceof DecodeError ? this.corrupt(name, error.message) : error
    }
  }

  missing(name: string): RemoteLogError {
    const message = `Object ${this.#urlOf(name)} is missing`
    return new RemoteLogError('MISSING', message, { name, isMissing: true })
  }

  corrupt(name: string, reason?: string): RemoteLogError {
    const message = `Object ${this.#urlOf(name)} is corrupt${reason ? `. ${reason}` : ''}`
    return new RemoteLogError('CORRUPT', message, { name, isMissing: false })
  }

  #urlOf(name: string): string {
    return `${this.store.location}/${this.keyOf(name)}`
  }
}
