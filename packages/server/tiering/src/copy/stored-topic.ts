/**
 * Reads one topic from an object store, as the configs and batches from which `naru topic restore`
 * creates a new topic. See rule B8 in docs/internals/CLUSTER-RESTORE.md.
 *
 * A partition's manifest lists its segments, but its newest records may be only in shared objects.
 * A fold (shared/fold.ts) turns those into segments. The source must not be changed, so the fold
 * writes to a scratch store.
 */
import { mapConcurrently } from '@naru/async'
import { type Clock, crc32c, type ObjectStore, type Random } from '@naru/base'
import { type BackupTopic, recordSourceOf, retentionOf } from '@naru/metadata'
import {
  expandUnit,
  mirrorTruncationConfig,
  parseMirrorTruncations,
  retainedOriginSuffix,
} from '@naru/model'
import {
  applyStartOffset,
  applyTruncation,
  emptyManifest,
  isLeftover,
  type Manifest,
  manifestName,
  markUnreached,
} from '@naru/remote-log'
import { assertManifestNotLost } from '../leader/manifest-writer.ts'
import { retainedRemoteOffset } from '../leader/retention.ts'
import { listPartitions } from '../listing.ts'
import { PartitionObjects } from '../partition-objects.ts'
import { foldSharedObjects } from '../shared/fold.ts'
import { listSharedObjects } from '../shared/shared-objects.ts'
import { placeOf, readOnly, rejection, type SourceState } from './source-store.ts'
import { type PartitionSource, readCommitted } from './stored-batches.ts'
import { type SourceTopic, selectTopic, type TopicSelector } from './topic-selection.ts'

const maxConcurrentPartitions = 8
const maxFolds = 3
const foldSettings = { segmentBytes: 16 << 20, chunkBytes: 1 << 20 }

export interface StoredTopicPorts {
  readonly source: ObjectStore
  /** An empty store, for the records that only shared objects have. It must outlive the topic. */
  readonly scratch: ObjectStore
  readonly clock: Clock
  readonly random: Random
}

export interface StoredTopic {
  /** Identifies the source's records. An interrupted restore may resume only if it is unchanged. */
  readonly origin: string
  /** Undefined unless the source is a deleted topic. */
  readonly deletedAtMs: number | undefined
  readonly replicationFactor: number
  /** The topic's own, and the defaults of its cluster that decide which records it keeps. */
  readonly configs: Readonly<Record<string, string>>
  readonly partitions: readonly StoredPartition[]
}

export interface StoredPartition {
  readonly startOffset: bigint
  readonly endOffset: bigint
  /** At least this many offsets from the start on are past the topic's retention. */
  readonly expiredCount: bigint
  /** The store has no object of the partition, or has lost some of its last records. */
  readonly isIncomplete: boolean
  /** Yields whole batches from `offset` on, one chunk at a time. See {@link readCommitted}. */
  read(offset: bigint): AsyncIterable<Buffer>
}

/**
 * Reads the manifests and the shared objects. `overrides` are the configs that the restored topic
 * gets instead of its own. Rejects with ObjectStoreError or RemoteLogError.
 */
export async function openStoredTopic(
  ports: StoredTopicPorts,
  selector: TopicSelector,
  overrides: StoredTopic['configs'] = {},
): Promise<StoredTopic> {
  const source = readOnly(ports.source, ports.clock)
  const { state, topic } = await selectTopic(source, ports.clock, selector)
  const { backup } = state
  const { name, deletedAtMs } = topic
  if (recordSourceOf(backup, topic) === 'none')
    throw rejection(
      `Topic ${name} is neither tiered nor compacted, so the store has no records of it`,
    )
  const configs = Object.fromEntries(
    [...backup.topicDefaults, ...topic.configs].map((it) => [it.name, it.value]),
  )
  const truncations = configs[mirrorTruncationConfig] ?? ''
  const sources = await foldedSources({ ...ports, source }, state, topic)
  // Metadata from restored disks may still list a deleted topic whose objects were erased since.
  if (deletedAtMs !== undefined && sources.every(({ manifest }) => manifest.sequence === 0n))
    throw rejection(`The store has no objects of the deleted topic ${name}`)
  const changes = Object.entries(overrides).map(([name, text]) => {
    return { name, value: expandUnit({ name }, text.trim()) }
  })
  const retention = retentionOf(backup, { ...topic, configs: [...changes, ...topic.configs] })
  const partitions = sources.map((it, partition) => {
    const truncated = applyTruncation(it.folded, parseMirrorTruncations(truncations)[partition])
    const deletion = topic.startOffsets.findLast((entry) => entry.partition === partition)
    const folded = applyStartOffset(truncated, deletion)
    const { startOffset, endOffset, lostEndOffset } = folded
    const retained = retainedRemoteOffset(folded, retention, ports.clock.now())
    return {
      startOffset,
      endOffset,
      expiredCount: retained - startOffset,
      isIncomplete: it.manifest.sequence === 0n || lostEndOffset > endOffset,
      read: (offset: bigint) => readCommitted({ ...it, folded }, offset),
    }
  })
  // The origin changes when the backup of a compacted topic is rewritten. The new backup may lack
  // the tombstones for records that an interrupted restore has already copied.
  const starts = sources.map(({ isBackup, manifest }) =>
    isBackup ? `${manifest.startOffset}/${manifest.extents[0]?.name}` : '',
  )
  const lineage = crc32c(Buffer.from([state.marker.ownerEpoch, truncations, ...starts].join()))
  const own = Object.entries(configs).filter(([key]) => !key.startsWith('naru.mirror.'))
  const tiering = topic.remoteLogId === null ? {} : { 'remote.storage.enable': 'true' }
  return {
    origin: `${placeOf(topic).id}/${lineage.toString(16)}${selector.isDeleted ? retainedOriginSuffix : ''}`,
    deletedAtMs,
    replicationFactor: topic.replicationFactor,
    configs: { ...Object.fromEntries(own), ...tiering, ...overrides },
    partitions,
  }
}

/**
 * Folds the shared objects into copies of the manifests. A running cluster may delete one before
 * it is read. It has then extended the manifest, so the fold is repeated from there.
 */
async function foldedSources(
  ports: StoredTopicPorts,
  state: SourceState,
  topic: SourceTopic,
): Promise<PartitionSource[]> {
  const { source, scratch } = ports
  const { id, root } = placeOf(topic)
  const objects = await listSharedObjects(source)
  const count =
    topic.deletedAtMs !== undefined ? topic.partitions : await countPartitions(source, state, topic)
  const sources: PartitionSource[] = []
  let pending = Array.from({ length: count }, (_, partition) => partition)
  for (let folds = 0; folds < maxFolds && pending.length > 0; folds++) {
    const targets = new Map<number, PartitionObjects>()
    await mapConcurrently(pending, maxConcurrentPartitions, async (partition) => {
      const original = new PartitionObjects(source, id, partition, root)
      const copy = new PartitionObjects(scratch, id, partition, root)
      const manifest = await readUsableManifest(original, state, topic)
      await copy.writeManifest(manifest, (await copy.readManifest())?.version)
      targets.set(partition, copy)
      const isBackup = topic.remoteLogId === null
      sources[partition] = { original, manifest, copy, folded: manifest, isBackup }
    })
    const remainders = await foldSharedObjects(
      { ...ports, settings: foldSettings, signal: new AbortController().signal },
      {
        source,
        objects,
        targetOf: (run) => (run.id === id ? targets.get(run.partition) : undefined),
      },
    )
    const byPartition = new Map(remainders.values().map((it) => [it.partition, it]))
    const outdated = await mapConcurrently(pending, maxConcurrentPartitions, async (partition) => {
      const { original, copy, manifest } = sources[partition] as PartitionSource
      const { failure, spans = [] } = byPartition.get(partition) ?? {}
      if (failure !== undefined) throw failure
      const folded = markUnreached((await copy.readManifest())?.manifest ?? manifest, spans)
      sources[partition] = { ...(sources[partition] as PartitionSource), folded }
      const current = (await original.readManifest())?.manifest ?? manifest
      return current.endOffset > folded.endOffset ? [partition] : []
    })
    pending = outdated.flat()
  }
  return sources
}

/** Partitions may have been added since the metadata was backed up. */
async function countPartitions(source: ObjectStore, state: SourceState, topic: BackupTopic) {
  const { id, root } = placeOf(topic)
  const owner = { ownerEpoch: state.authorEpoch, hadManifest: false }
  let count = topic.partitions
  for (const partition of await listPartitions(source, id, root)) {
    if (partition < count) continue
    const stored = await new PartitionObjects(source, id, partition, root).readManifest()
    if (stored !== undefined && !isLeftover(stored.manifest, owner)) count = partition + 1
  }
  return count
}

async function readUsableManifest(
  objects: PartitionObjects,
  { authorEpoch }: SourceState,
  { name, remoteLogId }: BackupTopic,
): Promise<Manifest> {
  const { manifest } = (await objects.readManifest()) ?? {}
  if (manifest === undefined) {
    await assertManifestNotLost(objects)
    return emptyManifest({ startOffset: 0n, endOffset: 0n })
  }
  if (manifest.isDeleted) throw rejection(`The objects of topic ${name} are being deleted`)
  // A manifest that the last cluster restore did not take over has records of the replaced cluster.
  if (isLeftover(manifest, { ownerEpoch: authorEpoch, hadManifest: remoteLogId !== null }))
    throw objects.corrupt(manifestName, 'A fenced cluster has written it')
  return manifest
}
