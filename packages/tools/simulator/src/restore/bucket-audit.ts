/**
 * Checks every change of a bucket that several clusters use. Rule T4 is in
 * docs/internals/TIERED-STORAGE.md.
 */
import { max } from '@naru/base'
import type { ObjectChange, SimulatedObjectStore } from '@naru/fakes'
import type { MetadataBackup } from '@naru/metadata'
import {
  backupsRoot,
  isPage,
  logsRoot,
  type Manifest,
  manifestCodec,
  pageCodec,
  partitionPrefix,
  sharedRoot,
} from '@naru/remote-log'
import { markerKey, metadataKey, storedMetadataCodec } from '@naru/tiering'
import { checkInvariant } from '../raft/raft-oracle.ts'
import { checkMerge } from '../tiering/merge-audit.ts'
import { runsIn, storedEndOffset } from '../tiering/stored-runs.ts'
import type { RestoreCluster } from './restore-cluster.ts'

const keyPattern = /^((?:logs|backups\/topics)\/([^/]+)\/\d+\/)(.+)$/
const foreignName = 'notes.txt'

export class BucketAudit {
  readonly coverage: string[] = []
  /** The last backup of the metadata that the first cluster wrote. */
  backup: MetadataBackup | undefined
  /** By prefix, the end of the records that the first cluster has uploaded. */
  readonly confirmedEnds = new Map<string, bigint>()
  readonly #store: SimulatedObjectStore
  readonly #clusters: readonly RestoreCluster[]
  /** By key, the index of the cluster that last wrote the object. */
  readonly #writers = new Map<string, number>()
  /** The topic ids and remote log ids that any backup of the metadata has listed as deleted. */
  readonly #deletedIds = new Set<string>()
  /** The remote logs that any backup has retained. Until their release, they count as in use. */
  readonly #retainedIds = new Set<string>()
  /** By remote log id. */
  readonly #topicIds = new Map<string, string>()
  #violation: unknown

  /** `clusters` grows, oldest first. */
  constructor(store: SimulatedObjectStore, clusters: readonly RestoreCluster[]) {
    this.#store = store
    this.#clusters = clusters
    store.onChange = (change) => {
      try {
        if (change.process !== undefined) this.#onChange(change)
        this.coverage.push(...checkMerge(store, change))
      } catch (error) {
        this.#violation ??= error
      }
    }
  }

  /** Throws the first violation. */
  check(): void {
    if (this.#violation !== undefined) throw this.#violation
  }

  manifestAt(prefix: string): Manifest | undefined {
    const bytes = this.#store.read(`${prefix}manifest`)
    return bytes && manifestCodec.decode(bytes)
  }

  /** Includes the records in shared objects. */
  endOffsetAt(prefix: string): bigint {
    const manifest = this.manifestAt(prefix)
    return manifest ? storedEndOffset(this.#store, prefix, manifest) : 0n
  }

  /** The objects of deleted topics, and of topics that a backup had but `liveTopicIds` lacks. */
  leftovers(liveTopicIds: { has(topicId: string): boolean }): string[] {
    const gone = this.backup?.topics.filter(({ topicId }) => !liveTopicIds.has(topicId)) ?? []
    const ids = new Set([
      ...this.#deletedIds,
      ...this.#retainedIds,
      ...gone.map((it) => it.remoteLogId ?? it.topicId),
    ])
    return this.#store.keys().filter((key) => {
      const [, , id = '', name] = keyPattern.exec(key) ?? []
      const runs = runsIn(key, this.#store.read(key))
      return (ids.has(id) && name !== foreignName) || runs.some((run) => ids.has(run.id))
    })
  }

  #onChange(change: ObjectChange): void {
    const { key, before, after, process } = change
    if (after !== undefined && before?.equals(after)) return
    const writer = this.#clusters.findIndex(({ processes }) => processes.has(process))
    const detail = () => `${key} by cluster ${writer}`
    // The takeover of the marker precedes its search for runs.
    if (writer === 0 && !this.#writers.get(markerKey))
      for (const { prefix } of runsIn(key, after)) this.#confirm(prefix)
    if (key.startsWith(sharedRoot)) return
    const [, prefix = '', id = '', name] = keyPattern.exec(key) ?? []
    checkInvariant(name !== foreignName, 'foreign objects are left alone', detail)
    // An operator's file appears in every partition's directory.
    if (name === 'manifest') this.#store.write(prefix + foreignName, Buffer.from('foreign'))
    if (name === 'manifest' && writer === 0 && after) this.#onConfirmed(prefix, id, after)
    if (this.#deletedIds.has(id)) return
    // Anyone may sweep a segment that no manifest lists, as after a takeover that lost a race.
    if (name !== undefined && name !== 'manifest') {
      const isListed = before !== undefined && this.#listedAt(prefix).includes(name)
      checkInvariant(!isListed, 'listed objects do not change', detail)
      return
    }
    checkInvariant(
      writer >= (this.#writers.get(key) ?? 0),
      'a previous cluster changes nothing that a later one has written',
      detail,
    )
    // A fold completes the uploads of the manifest's owner, whichever cluster runs it.
    if (!isFold(name, change)) this.#writers.set(key, writer)
    else if (after !== undefined) this.#onFolded(prefix, manifestCodec.decode(after))
    if (key === metadataKey && after !== undefined) this.#onMetadata(after, writer)
    else if (name === 'manifest') this.#onManifest(prefix, change, writer)
  }

  #onMetadata(bytes: Buffer, writer: number): void {
    const { backup } = storedMetadataCodec.decode(bytes)
    if (writer === 0) this.backup = backup
    for (const topicId of backup.deletedTopicIds) this.#deletedIds.add(topicId)
    for (const { remoteLogId, retained } of backup.deletedRemoteLogs) {
      if (retained === null) this.#deletedIds.add(remoteLogId)
      else this.#retainedIds.add(remoteLogId)
    }
  }

  #onManifest(prefix: string, { after }: ObjectChange, writer: number): void {
    const manifest = after && manifestCodec.decode(after)
    checkInvariant(
      manifest?.isDeleted === false,
      'only what the backup of the metadata lists as deleted is deleted',
      () => `${prefix} by cluster ${writer}`,
    )
    const missing = this.#listedAt(prefix).find((name) => !this.#store.read(prefix + name))
    checkInvariant(missing === undefined, 'every listed object exists', () => prefix + missing)
  }

  #onConfirmed(prefix: string, id: string, bytes: Buffer): void {
    this.#confirm(prefix)
    const { endOffset } = manifestCodec.decode(bytes)
    // The replica invariants permit local deletions up to here (T4).
    const { committedMetadata, invariants } = this.#clusters[0] as RestoreCluster
    for (const [topicId, logId] of committedMetadata.image.remoteLogIds)
      this.#topicIds.set(logId, topicId)
    const topicId = this.#topicIds.get(id)
    if (topicId !== undefined)
      invariants.committedOf(topicId, Number(prefix.split('/').at(-2))).uploadedBefore = endOffset
  }

  /** The fold may have found an object that was in flight when the marker was taken. */
  #onFolded(prefix: string, { ownerEpoch, endOffset }: Manifest): void {
    if (ownerEpoch > 0) return
    this.confirmedEnds.set(prefix, max(this.confirmedEnds.get(prefix) ?? 0n, endOffset))
  }

  #confirm(prefix: string): void {
    const endOffset = max(this.confirmedEnds.get(prefix) ?? 0n, this.endOffsetAt(prefix))
    this.confirmedEnds.set(prefix, endOffset)
  }

  #listedAt(prefix: string): string[] {
    return (this.manifestAt(prefix)?.extents ?? []).flatMap((extent) => {
      const page = isPage(extent) ? this.#store.read(prefix + extent.name) : undefined
      return [extent, ...(page ? pageCodec.decode(page).extents : [])].map(({ name }) => name)
    })
  }
}

/** Whether the change extends a manifest, and leaves its owner epoch as it is. */
function isFold(name: string | undefined, { before, after }: ObjectChange): boolean {
  if (name !== 'manifest' || before === undefined || after === undefined) return false
  const [old, next] = [manifestCodec.decode(before), manifestCodec.decode(after)]
  return next.ownerEpoch === old.ownerEpoch && next.endOffset > old.endOffset
}

export function prefixOf(topicId: string, remoteLogId: string | null, partition: number): string {
  const root = remoteLogId === null ? backupsRoot : logsRoot
  return partitionPrefix(remoteLogId ?? topicId, partition, root)
}
