/** Compares what the store has of each topic with the disks, and fences its writer (rule B3). */
import { mapConcurrently, Semaphore } from '@naru/async'
import { min } from '@naru/base'
import {
  type BackupTopic,
  type ClusterRestore,
  isHeld,
  type RecordSource,
  recordSourceOf,
  retentionOf,
} from '@naru/metadata'
import {
  countHosts,
  mirrorTruncationConfig,
  parseMirrorTruncations,
  topicPartitionKey,
} from '@naru/model'
import {
  applyTruncation,
  backupsRoot,
  claim,
  discard,
  emptyManifest,
  isLeftover,
  logsRoot,
  type Manifest,
  manifestCodec,
  manifestName,
  type Root,
  truncateEnd,
} from '@naru/remote-log'
import type { StoredMetadata } from '../backup/stored-metadata.ts'
import { RemoteLogError, retryOnRace, withRemedy } from '../errors.ts'
import { assertManifestNotLost } from '../leader/manifest-writer.ts'
import { listDirectories, listPartitions } from '../listing.ts'
import { PartitionObjects, type StoredManifest } from '../partition-objects.ts'
import type { ClusterPorts } from '../ports.ts'
import { readBackupSegment } from './backup-reader.ts'
import { clampBackup, holdsPositions, indexEnds, type RestoredEnds } from './clamp-positions.ts'
import { conflictOver, isStoreAhead, type LocalState, recordConflicts } from './conflicts.ts'
import { damagedRanges, intactPrefix } from './intact-prefix.ts'
import {
  type Conflict,
  compareSettings,
  describePartition,
  type RestoredTopic,
  type RestoreReport,
} from './restore-report.ts'

const maxConcurrentTopics = 4
const maxConcurrentPartitions = 8
const maxConcurrentSegments = 4
const noLog = { startOffset: 0n, endOffset: 0n }

export interface TakeoverPlan {
  /** The metadata that the cluster is to have. */
  readonly stored: StoredMetadata
  readonly choice: ClusterRestore['choice']
  /** Nothing is written without it. */
  readonly writer?: ClusterRestore
}

/** A topic, and where the store has its records. */
interface StoredTopic extends BackupTopic {
  readonly source: RecordSource
  readonly objectsOf: (partition: number) => PartitionObjects
}

interface Partition {
  readonly manifest: Manifest
  readonly local: LocalState
  /** The highest end offset of its objects, if the disks have no log of it. */
  readonly storedEndOffset: bigint
}

export class Takeover {
  /** The highest leader epoch in the backup and in the manifests that were read. */
  leaderEpoch: number
  readonly #ports: ClusterPorts
  readonly #plan: TakeoverPlan
  readonly #conflicts: Conflict[] = []
  readonly #segmentSlots = new Semaphore(maxConcurrentSegments)
  /** Set once the topics without positions are done. */
  #ends: ReadonlyMap<string, RestoredEnds> | undefined

  constructor(ports: ClusterPorts, plan: TakeoverPlan) {
    this.#ports = ports
    this.#plan = plan
    this.leaderEpoch = plan.stored.backup.leaderEpoch
  }

  async run(): Promise<RestoreReport> {
    const { backup, timestampMs, isFromDisks } = this.#plan.stored
    const others = backup.topics.filter(({ name }) => !holdsPositions(name))
    const topics = await mapConcurrently(others, maxConcurrentTopics, (it) => this.#topic(it))
    this.#ends = indexEnds(topics)
    for (const topic of backup.topics.filter(({ name }) => holdsPositions(name)))
      topics.push(await this.#topic(topic))
    const remoteLogIds = [...backup.topics, ...backup.deletedRemoteLogs].map((it) => it.remoteLogId)
    const topicIds = [...topics.map(({ topicId }) => topicId), ...backup.deletedTopicIds]
    return {
      previousClusterId: backup.clusterId,
      metadataTimestampMs: timestampMs,
      topics,
      unknownRemoteLogIds: await this.#unknownLogs(logsRoot, new Set(remoteLogIds)),
      unknownBackupIds: await this.#unknownLogs(backupsRoot, new Set(topicIds)),
      conflicts: this.#conflicts,
      keepsMetadata: isFromDisks,
      ...compareSettings(backup, this.#ports),
    }
  }

  async #topic(backedUp: BackupTopic): Promise<RestoredTopic> {
    const { bucket, metadata, clock, signal } = this.#ports
    const { stored, choice, writer } = this.#plan
    const { topicId, name, remoteLogId, replicationFactor, configs } = backedUp
    const source = recordSourceOf(stored.backup, backedUp)
    const root = remoteLogId === null ? backupsRoot : logsRoot
    const objectsOf = (partition: number) =>
      new PartitionObjects(bucket.store, remoteLogId ?? topicId, partition, root)
    const topic = { ...backedUp, source, objectsOf }
    const numbers = Array.from({ length: await this.#countPartitions(topic, root) }, (_, i) => i)
    // Clamping holds a segment in memory.
    const concurrency = holdsPositions(name) ? maxConcurrentTopics : maxConcurrentPartitions
    const forEach = <T>(task: (partition: number) => Promise<T>) =>
      mapConcurrently(numbers, concurrency, (partition) =>
        retryOnRace(() => task(partition)).catch((error: unknown) => {
          // Keys have ids in place of topic names, so the remedy names the partition.
          const prefix = `${bucket.store.location}/${objectsOf(partition).keyOf('')}`
          const remedy = `Put back an intact copy, or move all objects out of ${prefix} to restore ${topicPartitionKey(name, partition)} without records`
          throw withRemedy(error, remedy)
        }),
      )
    const found = await forEach((partition) => this.#partition(topic, partition))
    // A backup lacks the tombstones that compaction has removed, so it cannot continue a log, and
    // the topic is restored as a whole. Positions must match the ends that the store supplies.
    const isReplaced =
      source === 'backup' &&
      (holdsPositions(name) || found.some((it) => isStoreAhead(it.manifest, it.local)))
    const isCopyDisabled =
      source !== 'none' &&
      configs.some((it) => it.name === 'remote.log.copy.disable' && it.value === 'true')
    const context = {
      retention: retentionOf(stored.backup, topic),
      authorEpoch: stored.authorEpoch,
    }
    const partitions = await forEach(async (partition) => {
      const { manifest, local, storedEndOffset } = found[partition] as Partition
      const isAhead = isStoreAhead(manifest, local)
      const subject = { topic: name, partition }
      const state = { manifest, local, isReplaced: isReplaced || isAhead }
      const isLoaded =
        local === 'absent' || (source === 'backup' ? isReplaced && choice !== 'disks' : isAhead)
      const objects = objectsOf(partition)
      if (isLoaded && source === 'backup' && choice === 'store') await this.#verifyBackup(objects)
      const isChecked = isLoaded && source === 'remote-log'
      const described = describePartition(manifest, {
        ...context,
        nowMs: clock.now(),
        storedEndOffset,
        damagedRanges: isChecked ? await damagedRanges(objects, manifest, signal) : [],
      })
      this.#conflicts.push(...recordConflicts(subject, state))
      const isExpected = source === 'remote-log' || (source === 'backup' && !isCopyDisabled)
      const isKept =
        !isLoaded ||
        (source === 'backup' && local !== 'absent' && choice === 'none' && writer !== undefined)
      const endOffset = isKept && typeof local === 'object' ? local.endOffset : manifest.endOffset
      const isMissing = described.isMissing && isExpected && !isKept
      return { ...described, endOffset, isMissing, isKept }
    })
    return {
      topicId,
      name,
      source,
      replicationFactor: Math.min(replicationFactor, countHosts(metadata.image.brokers.values())),
      previousReplicationFactor: replicationFactor,
      isCopyDisabled,
      partitions,
    }
  }

  /** Partitions may have been added since the metadata was backed up. */
  async #countPartitions(topic: StoredTopic, root: Root): Promise<number> {
    const { topicId, remoteLogId, source, partitions, objectsOf } = topic
    if (source === 'none' || this.#plan.choice === 'disks') return partitions
    let count = partitions
    const { store } = this.#ports.bucket
    for (const partition of await listPartitions(store, remoteLogId ?? topicId, root)) {
      if (partition < partitions) continue
      // A foreign object must not change the partition count, by which keys are assigned.
      const stored = await objectsOf(partition).readManifest()
      if (stored === undefined) await assertManifestNotLost(objectsOf(partition))
      else if (!this.#isLeftover(stored.manifest)) count = Math.max(count, partition + 1)
    }
    return count
  }

  /** Reads, compares, amends and fences the manifest. A rerun reaches the same result. */
  async #partition(topic: StoredTopic, partition: number): Promise<Partition> {
    const { metadata, compareLog, signal } = this.#ports
    const { topicId, name, source, remoteLogId, configs } = topic
    if (signal.aborted) throw new RemoteLogError('FENCED', 'The broker is stopping')
    const objects = topic.objectsOf(partition)
    const isAbsent = metadata.image.topicsById.get(topicId)?.partitions[partition] === undefined
    const compare = async (manifest: Manifest) =>
      isAbsent ? ('absent' as const) : compareLog({ topicId, partition }, manifest)
    let manifest = emptyManifest(noLog)
    if (source === 'none') return { manifest, local: await compare(manifest), storedEndOffset: 0n }
    // Listed first, so that the manifest has whatever a running cluster has completed.
    const storedEndOffset = isAbsent ? await objects.highestEndOffset() : 0n
    const stored = await objects.readManifest()
    const hadManifest = metadata.image.remoteManifests.get(remoteLogId ?? '')?.has(partition)
    // The disks bring back a topic that was deleted since, together with its remote log.
    const isGone = stored === undefined || stored.manifest.isDeleted
    const isRevived = isGone && this.#plan.choice === 'disks'
    if (stored === undefined && !isRevived) await assertManifestNotLost(objects)
    manifest = stored?.manifest ?? manifest
    this.leaderEpoch = Math.max(this.leaderEpoch, manifest.leaderEpoch)
    if (manifest.isDeleted && !isRevived)
      throw objects.corrupt(manifestName, `Topic ${name} needs it, but it is deleted`)
    const isForeign = this.#isLeftover(
      manifest,
      source === 'remote-log' && (isAbsent || hadManifest),
    )
    if (isForeign && isAbsent)
      throw objects.corrupt(manifestName, 'A fenced cluster has written it')
    if (isRevived || isForeign) manifest = discard(manifest, noLog)
    const truncations = configs.find((it) => it.name === mirrorTruncationConfig)?.value ?? ''
    manifest = applyTruncation(manifest, parseMirrorTruncations(truncations)[partition])
    let local = await compare(manifest)
    if ((isRevived || isForeign) && source === 'remote-log' && typeof local === 'object')
      manifest = discard(manifest, local)
    const amended = await this.#amend(topic, objects, { manifest, local, storedEndOffset })
    if (this.#plan.choice === 'disks' && amended !== manifest) local = await compare(amended)
    // A leader reports a lost manifest, and writes a first one.
    const isLeftToLeader = stored === undefined && !isAbsent && !(isRevived && hadManifest)
    const fenced = isLeftToLeader ? amended : await this.#fence(objects, amended, stored)
    return { manifest: fenced, local, storedEndOffset }
  }

  /** Returns a manifest with the same sequence, and the records that the choice keeps. */
  async #amend(
    { name: topic, source }: StoredTopic,
    objects: PartitionObjects,
    { manifest, local }: Partition,
  ): Promise<Manifest> {
    const { choice, writer } = this.#plan
    if (choice === 'none' && writer !== undefined) return manifest
    if (choice !== 'disks') {
      if (source === 'remote-log' && isStoreAhead(manifest, local))
        return intactPrefix(objects, manifest, this.#ports.signal)
      const ends = writer && this.#ends
      return ends ? clampBackup(this.#ports, { objects, manifest, topic, ends }) : manifest
    }
    if (!isStoreAhead(manifest, local)) return manifest
    // A backup has no consistent prefix: it lacks the records that later ones have superseded.
    if (source === 'backup') return { ...manifest, isReplaceable: true }
    if (typeof local !== 'object') return manifest
    if (local.sharedEndOffset < local.startOffset) return discard(manifest, local)
    // A segment would keep the old outcome of a transaction that is open on the disks.
    const endOffset = min(local.sharedEndOffset, local.stableEndOffset)
    return { ...truncateEnd(manifest, endOffset), sequence: manifest.sequence, hasDiverged: false }
  }

  /** Keeps the leader epoch, by which a slow run can tell that the partition is in use again. */
  async #fence(objects: PartitionObjects, amended: Manifest, stored: StoredManifest | undefined) {
    const { writer } = this.#plan
    if (writer === undefined) return amended
    const { ownerEpoch = -1, leaderEpoch = -1 } = stored?.manifest ?? {}
    if (ownerEpoch > writer.ownerEpoch) throw supersededError()
    if (stored !== undefined && ownerEpoch === writer.ownerEpoch) {
      const isInUse = leaderEpoch >= writer.leaderEpoch || !isHeld(this.#ports.metadata.image)
      const isDone = manifestCodec.encode(amended).equals(manifestCodec.encode(stored.manifest))
      if (isInUse || isDone) return stored.manifest
    }
    const claimed = claim(amended, { ownerEpoch: writer.ownerEpoch, leaderEpoch })
    return (await objects.writeManifest(claimed, stored?.version)).manifest
  }

  #isLeftover(manifest: Manifest, hadManifest = false): boolean {
    return isLeftover(manifest, { ownerEpoch: this.#plan.stored.authorEpoch, hadManifest })
  }

  /**
   * A leader that cannot load its backup would stall the restore, after the logs that it replaces
   * are gone. Only a writer downloads the segments.
   */
  async #verifyBackup(objects: PartitionObjects): Promise<void> {
    const { manifest } = (await objects.readManifest()) ?? {}
    if (manifest === undefined || manifest.extents.length === 0) return
    if (this.#plan.writer === undefined) {
      const missing = new Set(manifest.extents.map(({ name }) => name))
      for await (const listed of objects.list()) for (const { name } of listed) missing.delete(name)
      const [name] = missing
      if (name !== undefined) throw objects.missing(name)
      return
    }
    for (const extent of manifest.extents) {
      await this.#segmentSlots.acquire()
      await readBackupSegment(objects, manifest, extent).finally(() => this.#segmentSlots.release())
    }
  }

  /** The logs that are newer than the metadata. They stay in the store, and nothing reads them. */
  async #unknownLogs(root: Root, known: ReadonlySet<string | null>): Promise<string[]> {
    const { store } = this.#ports.bucket
    const unknown = (await listDirectories(store, root)).filter((id) => !known.has(id))
    for (const id of this.#plan.choice === 'disks' ? [] : unknown) {
      for (const partition of await listPartitions(store, id, root)) {
        const objects = new PartitionObjects(store, id, partition, root)
        const { manifest } = (await objects.readManifest().catch(ignoreCorrupt)) ?? {}
        if (!manifest?.extents.length || manifest.isDeleted || this.#isLeftover(manifest)) continue
        const description = `the records in ${root}${id}, whose topic no metadata has`
        this.#conflicts.push(
          ...(['disks', 'store'] as const).map((it) => conflictOver(it, '', description)),
        )
        break
      }
    }
    return unknown
  }
}

function ignoreCorrupt(error: unknown): undefined {
  if (error instanceof RemoteLogError && error.code === 'CORRUPT') return undefined
  throw error
}

export function supersededError(): RemoteLogError {
  return new RemoteLogError('FENCED', 'Another cluster has taken the store over in the meantime')
}
