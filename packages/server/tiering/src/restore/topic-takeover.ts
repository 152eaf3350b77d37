/**
 * One topic's part in a cluster restore (cluster-restorer.ts).
 *
 * The store has a remote log of a tiered topic, a backup of a compacted one, and nothing of others.
 * Each partition's manifest is compared with the leader's log, *amended* to fit the operator's
 * choice of disks or store, and *fenced*: written with the new owner epoch, so that the old cluster
 * can no longer change it. A *replaced* topic is later deleted from the disks and recreated from
 * the store. See rule B3 in docs/internals/CLUSTER-RESTORE.md.
 */
import { mapConcurrently, type Semaphore } from '@naru/async'
import { min, ObjectStoreError } from '@naru/base'
import {
  awaitsAllReplicas,
  type BackupTopic,
  type ClusterRestore,
  isActive,
  isHeld,
  leavesRetentionUnset,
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
  applyStartOffset,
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
  type RecordedDeletion,
  type Root,
  truncateEnd,
} from '@naru/remote-log'
import type { StoredMetadata } from '../backup/stored-metadata.ts'
import { RemoteLogError, retryOnRace, supersededError, withRemedy } from '../errors.ts'
import { assertManifestNotLost } from '../leader/manifest-writer.ts'
import { listPartitions } from '../listing.ts'
import { PartitionObjects, type StoredManifest } from '../partition-objects.ts'
import type { RestorePorts } from '../ports.ts'
import type { SharedRecords } from '../shared/shared-records.ts'
import { readBackupSegment } from './backup-reader.ts'
import { clampBackup, holdsPositions, type RestoredEnds } from './clamp-positions.ts'
import {
  deletionConflicts,
  extraPartitionConflicts,
  hasDeletedRecords,
  isStoreAhead,
  type LocalState,
  recordConflicts,
  replacementRisks,
} from './conflicts.ts'
import { damagedRanges, intactPrefix } from './intact-prefix.ts'
import {
  type Conflict,
  describePartition,
  type RestoredPartition,
  type RestoredTopic,
} from './restore-report.ts'

const maxConcurrentPartitions = 8
/** Clamping the positions of a partition holds a segment in memory. */
const maxConcurrentClamps = 4
const noLog = { startOffset: 0n, endOffset: 0n }

export interface TakeoverPlan {
  /** The metadata that the cluster is to have. */
  readonly stored: StoredMetadata
  readonly choice: ClusterRestore['choice']
  /** Without a writer, the takeover is a survey: it reports what choosing the store yields. */
  readonly writer?: ClusterRestore
}

interface TopicPlan extends TakeoverPlan {
  /** Set for a topic that stores the positions of groups: the ends of all other topics. */
  readonly ends: ReadonlyMap<string, RestoredEnds> | undefined
  readonly shared: SharedRecords
  readonly queueTopics: ReadonlySet<string>
  /** Bounds the segments that all topics hold in memory. */
  readonly segmentSlots: Semaphore
}

interface Partition {
  readonly manifest: Manifest
  readonly local: LocalState
  /** The highest end offset of its objects, if the disks have no log of it. */
  readonly storedEndOffset: bigint
  /**
   * The disks have other records where the manifest ends. Disks that went back in time unnoticed
   * reuse leader epochs, so followers might not truncate those records. Restoring from the store
   * therefore replaces the whole topic.
   */
  readonly isOverwritten: boolean
}

export class TopicTakeover {
  /** The highest leader epoch in the manifests that were read. */
  leaderEpoch = 0
  readonly conflicts: Conflict[] = []
  readonly #ports: RestorePorts
  readonly #plan: TopicPlan
  readonly #topic: BackupTopic
  readonly #source: RecordSource
  readonly #id: string
  readonly #root: Root
  /** By partition, the deletions that an outage has left in the metadata but not the manifest. */
  readonly #startOffsets: ReadonlyMap<number, RecordedDeletion>

  constructor(ports: RestorePorts, plan: TopicPlan, topic: BackupTopic) {
    this.#ports = ports
    this.#plan = plan
    this.#topic = topic
    this.#source = recordSourceOf(plan.stored.backup, topic)
    this.#id = topic.remoteLogId ?? topic.topicId
    this.#root = topic.remoteLogId === null ? backupsRoot : logsRoot
    const recorded = plan.stored.backup.remoteStartOffsets.filter(
      (it) => it.remoteLogId === this.#id,
    )
    this.#startOffsets = new Map(recorded.map((it) => [it.partition, it]))
  }

  async run(): Promise<RestoredTopic> {
    const { topicId, name, replicationFactor } = this.#topic
    const count = await this.#countPartitions()
    const found = await this.#forEach(count, (partition) => this.#takeOver(partition))
    // A backup lacks the tombstones that compaction has removed, so it cannot be appended to an
    // older log, and replaces the whole topic. Choosing the store always replaces the positions of
    // groups, because they must match the restored ends.
    const isReplaced =
      this.#source === 'backup'
        ? holdsPositions(name) || found.some((it) => isStoreAhead(it.manifest, it.local))
        : found.some(({ isOverwritten }) => isOverwritten)
    const partitions = await this.#forEach(count, (partition) =>
      this.#report(partition, found[partition] as Partition, isReplaced),
    )
    if (this.#source === 'remote-log' && !isReplaced)
      this.conflicts.push(...replacementRisks(name, found))
    const localCount = this.#ports.metadata.image.topicsById.get(topicId)?.partitions.length ?? 0
    if (isReplaced) this.conflicts.push(...extraPartitionConflicts(name, count, localCount))
    const hosts = countHosts(this.#ports.metadata.image.brokers.values())
    return {
      topicId,
      name,
      source: this.#source,
      replicationFactor: Math.min(replicationFactor, hosts),
      previousReplicationFactor: replicationFactor,
      isCopyDisabled: this.#isCopyDisabled,
      isReplaced: isReplaced && partitions.every(({ isKept }) => !isKept),
      partitions,
    }
  }

  get #isCopyDisabled(): boolean {
    return this.#source !== 'none' && this.#config('remote.log.copy.disable') === 'true'
  }

  /** Partitions may have been added since the metadata was backed up. */
  async #countPartitions(): Promise<number> {
    let count = this.#topic.partitions
    if (this.#source === 'none' || this.#plan.choice === 'disks') return count
    for (const partition of await listPartitions(this.#ports.store, this.#id, this.#root)) {
      if (partition < count) continue
      const objects = this.#objectsOf(partition)
      // A foreign object must not change the partition count, by which keys are assigned.
      const stored = await objects.readManifest()
      if (stored === undefined) await assertManifestNotLost(objects)
      else if (!this.#isLeftover(stored.manifest, false)) count = partition + 1
    }
    return count
  }

  /** Reads, compares, amends and fences a manifest. A rerun reaches the same result. */
  async #takeOver(partition: number): Promise<Partition> {
    const { metadata, signal } = this.#ports
    const { topicId } = this.#topic
    if (signal.aborted) throw new RemoteLogError('FENCED', 'The broker is stopping')
    const isAbsent = metadata.image.topicsById.get(topicId)?.partitions[partition] === undefined
    const compare = async (manifest: Manifest) =>
      isAbsent ? ('absent' as const) : this.#compare(partition, manifest)
    if (this.#source === 'none') {
      const manifest = emptyManifest(noLog)
      return { manifest, local: await compare(manifest), storedEndOffset: 0n, isOverwritten: false }
    }
    const objects = this.#objectsOf(partition)
    // The listing precedes the read of the manifest. Otherwise an upload that a running cluster
    // completes in between would look like records that the manifest has lost.
    const storedEndOffset = isAbsent ? await objects.highestEndOffset() : 0n
    const stored = await objects.readManifest()
    this.leaderEpoch = Math.max(this.leaderEpoch, stored?.manifest.leaderEpoch ?? 0)
    const hadManifest = metadata.image.remoteManifests.get(this.#id)?.has(partition) ?? false
    const isVoid = await this.#isVoid(objects, stored?.manifest, { isAbsent, hadManifest })
    const current = stored
      ? this.#plan.shared.complete(objects, stored.manifest)
      : emptyManifest(noLog)
    const truncation = parseMirrorTruncations(this.#config(mirrorTruncationConfig) ?? '')[partition]
    let manifest = isVoid ? discard(current, noLog) : applyTruncation(current, truncation)
    if (!isVoid) manifest = applyStartOffset(manifest, this.#startOffsets.get(partition))
    let local = await compare(manifest)
    if (isVoid && this.#source === 'remote-log' && typeof local === 'object')
      manifest = discard(manifest, local)
    const amended = await this.#amend(objects, manifest, local)
    if (this.#plan.choice === 'disks' && amended !== manifest) local = await compare(amended)
    const isOverwritten =
      typeof local === 'object' && local.isBehind && local.endOffset >= manifest.endOffset
    // A leader writes the first manifest of its log, and reports one that is lost.
    const isLeftToLeader = stored === undefined && !isAbsent && !(isVoid && hadManifest)
    const found = { manifest: amended, local, storedEndOffset, isOverwritten }
    return isLeftToLeader
      ? found
      : { ...found, manifest: await this.#fence(objects, found, stored) }
  }

  /**
   * The store counts as ahead of a log that was not compared, and may replace records that only the
   * disks have. A choice is therefore not carried out while a leader is about to be elected.
   */
  async #compare(partition: number, manifest: Manifest): Promise<LocalState> {
    const { topicId, name } = this.#topic
    const { choice, writer } = this.#plan
    const local = await this.#ports.compareLog({ topicId, partition }, manifest)
    const isChosen = writer !== undefined && choice !== 'none' && this.#source !== 'none'
    if (local !== undefined || !isChosen || !this.#expectsLeader(partition)) return local
    const message = `Cannot compare ${topicPartitionKey(name, partition)} with the store until it has a leader that responds. Start its brokers, on empty disks if they have lost their own`
    throw new ObjectStoreError('UNAVAILABLE', message)
  }

  #expectsLeader(partition: number): boolean {
    const { topicsById, brokers } = this.#ports.metadata.image
    const state = topicsById.get(this.#topic.topicId)?.partitions[partition]
    if (state === undefined) return false
    const { leader, replicas, isr, elr } = state
    const isElectable = isr.length + elr.length > 0 || awaitsAllReplicas(state)
    const areRunning = replicas.flatMap((id) => brokers.get(id) ?? []).every(isActive)
    // Stopped brokers are awaited in two cases. Choosing the store needs every broker anyway. And
    // if the disks were chosen, a remote log must be cut back to the leader's log, or it would
    // later replace that log.
    const awaitsBrokers = this.#plan.choice === 'store' || this.#source === 'remote-log'
    return leader >= 0 || (isElectable && (areRunning || awaitsBrokers))
  }

  /** Whether the partition starts afresh in the store. Rejects if that would hide a loss. */
  async #isVoid(
    objects: PartitionObjects,
    manifest: Manifest | undefined,
    { isAbsent, hadManifest }: { isAbsent: boolean; hadManifest: boolean },
  ): Promise<boolean> {
    // The disks bring back a topic that was deleted since, together with its remote log.
    if (this.#plan.choice === 'disks' && (manifest?.isDeleted ?? true)) return true
    if (manifest === undefined) return assertManifestNotLost(objects).then(() => false)
    if (manifest.isDeleted)
      throw objects.corrupt(manifestName, `Topic ${this.#topic.name} needs it, but it is deleted`)
    const isKnown = this.#source === 'remote-log' && (isAbsent || hadManifest)
    if (!this.#isLeftover(manifest, isKnown)) return false
    if (isAbsent) throw objects.corrupt(manifestName, 'A fenced cluster has written it')
    return true
  }

  /** Returns a manifest with the same sequence, and the records that the choice keeps. */
  async #amend(
    objects: PartitionObjects,
    manifest: Manifest,
    local: LocalState,
  ): Promise<Manifest> {
    const source = this.#source
    const { choice, writer } = this.#plan
    if (choice === 'none' && writer !== undefined) return manifest
    if (choice !== 'disks') {
      if (source === 'remote-log' && isStoreAhead(manifest, local))
        return intactPrefix(objects, manifest, this.#ports.signal)
      const { ends } = this.#plan
      if (writer === undefined || ends === undefined) return manifest
      const backup = { objects, manifest, topic: this.#topic.name, ends }
      return clampBackup(this.#ports, { ...backup, firstLeaderEpoch: writer.leaderEpoch })
    }
    // The store has deleted records that the chosen disks still have. The leader would repeat that
    // deletion, so the remote log starts afresh.
    if (source === 'remote-log' && hasDeletedRecords(manifest, local) && !local.isPrefixExpired)
      return discard(manifest, local)
    if (!isStoreAhead(manifest, local)) return manifest
    // A backup cannot be cut back, because it lacks the records that later ones have superseded. It
    // stays until the leader has rewritten it.
    if (source === 'backup') return { ...manifest, isReplaceable: true }
    if (typeof local !== 'object') return manifest
    if (local.sharedEndOffset < local.startOffset) return discard(manifest, local)
    // A segment would keep the old outcome of a transaction that is open on the disks.
    const endOffset = min(local.sharedEndOffset, local.stableEndOffset)
    return { ...truncateEnd(manifest, endOffset), sequence: manifest.sequence, hasDiverged: false }
  }

  /**
   * Writes the manifest with the new owner epoch. Its leader epoch stays, so that a slow concurrent
   * restore can tell from a higher one that the partition is in use again.
   */
  async #fence(
    objects: PartitionObjects,
    { manifest: amended, isOverwritten }: Partition,
    stored: StoredManifest | undefined,
  ) {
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
    // `claim` drops the checksum that has revealed the divergence, so a flag keeps it for a rerun.
    const marked = isOverwritten ? { ...claimed, hasDiverged: true } : claimed
    return (await objects.writeManifest(marked, stored?.version)).manifest
  }

  async #report(
    partition: number,
    { manifest, local, storedEndOffset }: Partition,
    isTopicReplaced: boolean,
  ): Promise<RestoredPartition> {
    const { clock, signal } = this.#ports
    const { stored, choice, writer } = this.#plan
    const source = this.#source
    const objects = this.#objectsOf(partition)
    const isReplaced = isTopicReplaced || isStoreAhead(manifest, local)
    // A remote log that is still ahead could not be cut back, because its partition is offline.
    const prefersStore = choice === 'store' || writer === undefined || source === 'remote-log'
    const isKept = local !== 'absent' && !(isReplaced && prefersStore)
    if (!isKept && source === 'backup' && choice === 'store') await this.#verifyBackup(objects)
    const isChecked = !isKept && source === 'remote-log'
    const nowMs = clock.now()
    const countsFromAppend =
      this.#ports.hasBuiltInRetention() && leavesRetentionUnset(stored.backup, this.#topic)
    const retention = { ...retentionOf(stored.backup, this.#topic), countsFromAppend }
    // A queue keeps unfinished jobs at any age, and its progress is not restored yet. The records
    // of a backup are appended again.
    if (this.#plan.queueTopics.has(this.#topic.name) || (countsFromAppend && source === 'backup'))
      retention.retentionMs = -1
    const described = describePartition(manifest, {
      retention,
      authorEpoch: stored.authorEpoch,
      nowMs,
      storedEndOffset,
      damagedRanges: isChecked ? await damagedRanges(objects, manifest, signal) : [],
    })
    const subject = { topic: this.#topic.name, partition }
    this.conflicts.push(...recordConflicts(subject, { manifest, local, isReplaced }))
    if (source === 'remote-log') this.conflicts.push(...deletionConflicts(subject, manifest, local))
    const isExpected = source === 'remote-log' || (source === 'backup' && !this.#isCopyDisabled)
    return {
      ...described,
      endOffset: isKept && typeof local === 'object' ? local.endOffset : manifest.endOffset,
      lostEndOffset: isKept ? 0n : described.lostEndOffset,
      isMissing: described.isMissing && isExpected && !isKept,
      isKept,
    }
  }

  /**
   * Rejects if the backup is damaged. Its leader would otherwise get stuck loading it, after the
   * logs that it replaces are deleted. A survey checks only that the segments exist.
   */
  async #verifyBackup(objects: PartitionObjects): Promise<void> {
    const { manifest } = (await objects.readManifest()) ?? {}
    if (manifest === undefined || manifest.extents.length === 0) return
    const { writer, segmentSlots } = this.#plan
    if (writer === undefined) {
      const missing = new Set(manifest.extents.map(({ name }) => name))
      for await (const listed of objects.list()) for (const { name } of listed) missing.delete(name)
      const [name] = missing
      if (name !== undefined) throw objects.missing(name)
      return
    }
    for (const extent of manifest.extents) {
      await segmentSlots.acquire()
      await readBackupSegment(objects, manifest, extent).finally(() => segmentSlots.release())
    }
  }

  #forEach<T>(count: number, task: (partition: number) => Promise<T>): Promise<T[]> {
    const partitions = Array.from({ length: count }, (_, partition) => partition)
    const concurrency = this.#plan.ends ? maxConcurrentClamps : maxConcurrentPartitions
    return mapConcurrently(partitions, concurrency, (partition) =>
      retryOnRace(() => task(partition)).catch((error: unknown) => {
        // Keys have ids in place of topic names, so the remedy names the partition.
        const prefix = `${this.#ports.store.location}/${this.#objectsOf(partition).keyOf('')}`
        const remedy = `Put back an intact copy, or move all objects out of ${prefix} to restore ${topicPartitionKey(this.#topic.name, partition)} without records`
        throw withRemedy(error, remedy)
      }),
    )
  }

  #objectsOf(partition: number): PartitionObjects {
    return new PartitionObjects(this.#ports.store, this.#id, partition, this.#root)
  }

  #config(key: string): string | undefined {
    return this.#topic.configs.find(({ name }) => name === key)?.value
  }

  #isLeftover(manifest: Manifest, hadManifest: boolean): boolean {
    return isLeftover(manifest, { ownerEpoch: this.#plan.stored.authorEpoch, hadManifest })
  }
}
