/** Reads what the bucket has of each topic, and fences the cluster that wrote it (rule B3). */
import { mapConcurrently, Semaphore } from '@naru/async'
import { type BackupTopic, type ClusterRestore, recordSourceOf, retentionOf } from '@naru/metadata'
import {
  countHosts,
  mirrorTruncationConfig,
  parseMirrorTruncations,
  topicPartitionKey,
} from '@naru/model'
import {
  backupsRoot,
  claim,
  emptyManifest,
  logsRoot,
  type Manifest,
  manifestName,
  type Root,
  truncateEnd,
} from '@naru/remote-log'
import type { StoredMetadata } from '../backup/stored-metadata.ts'
import { RemoteLogError, retryOnRace, withRemedy } from '../errors.ts'
import { assertManifestNotLost } from '../leader/manifest-writer.ts'
import { listDirectories, listPartitions } from '../listing.ts'
import { PartitionObjects } from '../partition-objects.ts'
import type { ClusterPorts } from '../ports.ts'
import { readBackupSegment } from './backup-reader.ts'
import { clampBackup, holdsPositions, indexEnds } from './clamp-positions.ts'
import { damagedRanges, intactPrefix } from './intact-prefix.ts'
import {
  compareSettings,
  describePartition,
  type RestoredPartition,
  type RestoredTopic,
  type RestoreReport,
} from './restore-report.ts'

const maxConcurrentTopics = 4
const maxConcurrentPartitions = 8
const maxConcurrentSegments = 4
const noRecords: RestoredPartition = {
  startOffset: 0n,
  endOffset: 0n,
  lastTimestampMs: -1n,
  expiredCount: 0n,
  isMissing: false,
  unlistedEndOffset: 0n,
  lostEndOffset: 0n,
  damagedRanges: [],
}

/** Returns a manifest with the sequence of the given one, and with more segments. */
type Amendment = (objects: PartitionObjects, manifest: Manifest) => Promise<Manifest>

export class Takeover {
  /** The highest leader epoch in the backup and in the manifests that were read. */
  leaderEpoch: number
  readonly #ports: ClusterPorts
  readonly #stored: StoredMetadata
  readonly #writer: ClusterRestore | undefined
  readonly #segmentSlots = new Semaphore(maxConcurrentSegments)

  /** Writes nothing without a `writer`. */
  constructor(ports: ClusterPorts, stored: StoredMetadata, writer?: ClusterRestore) {
    this.#ports = ports
    this.#stored = stored
    this.#writer = writer
    this.leaderEpoch = stored.backup.leaderEpoch
  }

  async run(): Promise<RestoreReport> {
    const { backup, timestampMs } = this.#stored
    const others = backup.topics.filter(({ name }) => !holdsPositions(name))
    const topics = await mapConcurrently(others, maxConcurrentTopics, (it) => this.#topic(it))
    const backupIds = new Set(await listDirectories(this.#ports.bucket.store, backupsRoot))
    await this.#emptyStaleBackups(backupIds)
    const ends = indexEnds(topics)
    for (const topic of backup.topics.filter(({ name }) => holdsPositions(name))) {
      const clamp: Amendment = (objects, manifest) =>
        clampBackup(this.#ports, { objects, manifest, topic: topic.name, ends })
      topics.push(await this.#topic(topic, clamp))
    }
    const known = new Set([...topics.map(({ topicId }) => topicId), ...backup.deletedTopicIds])
    return {
      previousClusterId: backup.clusterId,
      metadataTimestampMs: timestampMs,
      topics,
      unknownRemoteLogIds: await this.#unknownLogs(),
      unknownBackupIds: [...backupIds.difference(known)],
      ...compareSettings(backup, this.#ports),
    }
  }

  async #topic(topic: BackupTopic, amend?: Amendment): Promise<RestoredTopic> {
    const { bucket, metadata, clock, signal } = this.#ports
    const { topicId, name, remoteLogId, replicationFactor, configs } = topic
    const { backup, authorEpoch } = this.#stored
    const source = recordSourceOf(backup, topic)
    const summary = {
      topicId,
      name,
      source,
      replicationFactor: Math.min(replicationFactor, countHosts(metadata.image.brokers.values())),
      previousReplicationFactor: replicationFactor,
      isCopyDisabled:
        source !== 'none' &&
        configs.some((it) => it.name === 'remote.log.copy.disable' && it.value === 'true'),
    }
    if (source === 'none')
      return { ...summary, partitions: Array.from({ length: topic.partitions }, () => noRecords) }
    const [id, root]: [string, Root] =
      remoteLogId === null ? [topicId, backupsRoot] : [remoteLogId, logsRoot]
    // Partitions may have been added since the metadata was backed up.
    let length = topic.partitions
    for (const partition of await listPartitions(bucket.store, id, root)) {
      if (partition < topic.partitions) continue
      const objects = new PartitionObjects(bucket.store, id, partition, root)
      // A foreign object must not change the partition count, by which keys are assigned.
      const stored = await objects.readManifest()
      if (stored === undefined) await assertManifestNotLost(objects)
      else if (!this.#isLeftover(stored.manifest)) length = Math.max(length, partition + 1)
    }
    const config = configs.find((it) => it.name === mirrorTruncationConfig)
    const truncations = parseMirrorTruncations(config?.value ?? '')
    const retention = retentionOf(backup, topic)
    const numbers = Array.from({ length }, (_, partition) => partition)
    // An amendment holds a segment in memory.
    const concurrency = amend === undefined ? maxConcurrentPartitions : maxConcurrentTopics
    const partitions = await mapConcurrently(numbers, concurrency, async (partition) => {
      const objects = new PartitionObjects(bucket.store, id, partition, root)
      const truncation = truncations[partition]
      // Listed first, so that the manifest has whatever a running cluster has completed.
      const storedEndOffset = await objects.highestEndOffset()
      const check = (it: Manifest) => (root === logsRoot ? intactPrefix(objects, it, signal) : it)
      const manifest = await this.#partition(objects, async (current) => {
        if (root === backupsRoot && this.#isLeftover(current))
          throw objects.corrupt(
            manifestName,
            `Its owner epoch must be >= ${authorEpoch}, got ${current.ownerEpoch}: a fenced cluster has written it`,
          )
        if (
          truncation !== undefined &&
          current.sequence > 0n &&
          current.leaderEpoch < truncation.leaderEpoch
        )
          return check(truncateEnd(current, truncation.offset))
        if (amend && this.#writer) return amend(objects, current)
        if (root === backupsRoot) await this.#verifyBackup(objects, current)
        return check(current)
      }).catch((error: unknown) => {
        // Keys have ids in place of topic names, so the remedy names the partition.
        const prefix = `${bucket.store.location}/${objects.keyOf('')}`
        const remedy = `Put back an intact copy, or move all objects out of ${prefix} to restore ${topicPartitionKey(name, partition)} without records`
        throw withRemedy(error, remedy)
      })
      if (manifest.isDeleted)
        throw objects.corrupt('manifest', `Topic ${name} needs it, but it is deleted`)
      const restored = describePartition(manifest, {
        retention,
        nowMs: clock.now(),
        authorEpoch,
        storedEndOffset,
        damagedRanges: root === logsRoot ? await damagedRanges(objects, manifest, signal) : [],
      })
      const isExpected = root === logsRoot || !summary.isCopyDisabled
      return { ...restored, isMissing: restored.isMissing && isExpected }
    })
    return { ...summary, partitions }
  }

  /** Rule B5: whether a cluster that was already fenced wrote `manifest`. */
  #isLeftover({ ownerEpoch, sequence }: Manifest): boolean {
    return sequence > 0n && ownerEpoch < this.#stored.authorEpoch
  }

  /** One write fences and amends a manifest, so that a rerun finds it either untouched or done. */
  #partition(objects: PartitionObjects, amend: (manifest: Manifest) => Promise<Manifest>) {
    const writer = this.#writer
    return retryOnRace(async () => {
      if (this.#ports.signal.aborted) throw new RemoteLogError('FENCED', 'The broker is stopping')
      const stored = await objects.readManifest()
      if (stored === undefined) await assertManifestNotLost(objects)
      const current = stored?.manifest ?? emptyManifest({ startOffset: 0n, endOffset: 0n })
      this.leaderEpoch = Math.max(this.leaderEpoch, current.leaderEpoch)
      if (current.isDeleted || current.ownerEpoch === writer?.ownerEpoch) return current
      if (writer === undefined) return amend(current)
      if (current.ownerEpoch > writer.ownerEpoch) throw supersededError()
      const claimed = claim(await amend(current), writer)
      return (await objects.writeManifest(claimed, stored?.version)).manifest
    })
  }

  /**
   * A leader that cannot load its backup would stall the restore, after the report is written and
   * the positions are clamped. Only a writer downloads the segments, so that happens once.
   */
  async #verifyBackup(objects: PartitionObjects, manifest: Manifest): Promise<void> {
    const { extents } = manifest
    if (extents.length === 0) return
    if (this.#writer === undefined) {
      const missing = new Set(extents.map(({ name }) => name))
      for await (const listed of objects.list()) for (const { name } of listed) missing.delete(name)
      const [name] = missing
      if (name !== undefined) throw objects.missing(name)
      return
    }
    for (const extent of extents) {
      await this.#segmentSlots.acquire()
      await readBackupSegment(objects, manifest, extent).finally(() => this.#segmentSlots.release())
    }
  }

  async #unknownLogs(): Promise<string[]> {
    const { store } = this.#ports.bucket
    const { topics, deletedRemoteLogs } = this.#stored.backup
    const known = new Set([...topics, ...deletedRemoteLogs].map(({ remoteLogId }) => remoteLogId))
    const unknown = (await listDirectories(store, logsRoot)).filter((id) => !known.has(id))
    for (const id of unknown) await this.#fence(id, logsRoot, (it) => it)
    return unknown
  }

  /** A topic that is no longer compacted restarts without its backup, whose offsets it reuses. */
  async #emptyStaleBackups(ids: ReadonlySet<string>): Promise<void> {
    const { backup } = this.#stored
    const empty = emptyManifest({ startOffset: 0n, endOffset: 0n })
    for (const topic of backup.topics) {
      if (ids.has(topic.topicId) && recordSourceOf(backup, topic) !== 'backup')
        await this.#fence(topic.topicId, backupsRoot, ({ sequence }) => ({ ...empty, sequence }))
    }
  }

  /** Takes over the manifests of a log that is not restored. */
  async #fence(id: string, root: Root, amend: (manifest: Manifest) => Manifest): Promise<void> {
    if (this.#writer === undefined) return
    const { store } = this.#ports.bucket
    for (const partition of await listPartitions(store, id, root)) {
      const objects = new PartitionObjects(store, id, partition, root)
      // Without a manifest, it is the late upload of a deleted log, or not ours.
      if (await objects.readManifest().catch(ignoreCorrupt))
        await this.#partition(objects, async (it) => amend(it))
    }
  }
}

function ignoreCorrupt(error: unknown): undefined {
  if (error instanceof RemoteLogError && error.code === 'CORRUPT') return undefined
  throw error
}

export function supersededError(): RemoteLogError {
  return new RemoteLogError('FENCED', 'Another cluster has taken the store over in the meantime')
}
