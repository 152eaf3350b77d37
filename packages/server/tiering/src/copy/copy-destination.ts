import { type ObjectStore, ObjectStoreError, type Random, randomId } from '@naru/base'
import { listObjects } from '../list-objects.ts'
import {
  encodeMarker,
  type Marker,
  markerKey,
  unfinishedCopyMarker,
  unfinishedCopyOf,
} from '../marker.ts'
import { rejection } from './source-store.ts'

/**
 * The store that one attempt of `naru storage copy` writes. Until `commit`, the marker names that
 * attempt instead of a cluster. No cluster then uses the unfinished copy, and a later attempt knows
 * that it may replace the objects.
 */
export class CopyDestination {
  readonly store: ObjectStore
  readonly #version: string

  private constructor(store: ObjectStore, version: string) {
    this.store = store
    this.#version = version
  }

  /** Rejects unless `store` is empty, or an unfinished copy of store `sourceId`. */
  static async claim(
    store: ObjectStore,
    sourceId: string,
    random: Random,
  ): Promise<CopyDestination> {
    const found = await store.get(markerKey)
    if (found === undefined || unfinishedCopyOf(found.bytes) !== sourceId) {
      const key = found ? markerKey : (await store.list('')).objects[0]?.key
      if (key !== undefined)
        throw rejection(
          `${store.location} must be empty or an unfinished copy of the same store, but has object '${key}'`,
        )
    }
    const marker = unfinishedCopyMarker(sourceId, randomId(random))
    return new CopyDestination(store, await settle(store, markerKey, marker, found?.version))
  }

  /**
   * Runs between reading objects and changing them. A superseded attempt would otherwise overwrite
   * what a later one has copied, or what a restored cluster has written since.
   */
  async requireClaim(): Promise<void> {
    if ((await this.store.get(markerKey))?.version !== this.#version)
      throw rejection(`Another copy to ${this.store.location} has started`)
  }

  /** Creates or replaces an object that is not immutable. */
  async overwrite(key: string, bytes: Buffer): Promise<void> {
    const found = await this.store.get(key)
    await this.requireClaim()
    if (!found?.bytes.equals(bytes)) await settle(this.store, key, bytes, found?.version)
  }

  /** The keys below `prefix`. */
  async keys(prefix: string): Promise<Set<string>> {
    const keys = new Set<string>()
    for await (const objects of listObjects(this.store, prefix))
      for (const { key } of objects) keys.add(key)
    return keys
  }

  /** Deletes what an earlier pass or attempt has left below `prefix`. */
  async prune(prefix: string, isNeeded: (key: string) => boolean): Promise<void> {
    for await (const objects of listObjects(this.store, prefix)) {
      const keys = objects.map(({ key }) => key).filter((key) => !isNeeded(key))
      if (keys.length === 0) continue
      await this.requireClaim()
      await this.store.delete(keys)
    }
  }

  /** Makes the copy a store that can be restored. */
  async commit(marker: Marker): Promise<void> {
    await settle(this.store, markerKey, encodeMarker(marker), this.#version)
  }
}

/**
 * A conditional write. If its response is lost, its retry conflicts with the first attempt, so a
 * CONFLICT counts as success if the object has the intended bytes.
 */
async function settle(store: ObjectStore, key: string, bytes: Buffer, version: string | undefined) {
  try {
    return await store.replace(key, bytes, version)
  } catch (error) {
    if (!(error instanceof ObjectStoreError && error.code === 'CONFLICT')) throw error
    const found = await store.get(key)
    if (found?.bytes.equals(bytes)) return found.version
    throw error
  }
}
