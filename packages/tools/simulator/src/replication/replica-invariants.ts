/** Checks all replicas against the committed log and the rules of docs/internals/REPLICATION.md. */
import type { Log } from '@naru/log'
import type { MetadataImage, PartitionImage } from '@naru/metadata'
import type { PartitionLeader } from '@naru/partition'
import type { LocalReplica } from '@naru/replicas'
import type { FollowerReplica, LeaderReplica } from '@naru/replication'
import { checkInvariant } from '../raft/raft-oracle.ts'
import { CommittedLog } from './committed-log.ts'
import type { DataDisk } from './data-disk.ts'
import { LogShadow } from './log-shadow.ts'
import { ReplicaTracker } from './replica-tracker.ts'
import type { SimulatedBroker } from './simulated-broker.ts'

interface ReplicaLocation {
  readonly nodeId: number
  readonly topicId: string
  /** The name of the partition directory. */
  readonly name: string
  readonly data: DataDisk
}

interface WatchedBroker {
  /** The process's event count at the last check. */
  eventCount: number
  /** Leaders at the last check, which may have committed more before resigning or deletion. */
  readonly leaders: Map<LocalReplica, LeaderReplica>
}

export interface InvariantsEnvironment {
  readonly committedMetadata: { readonly image: MetadataImage; readonly lastIndex: bigint }
  readonly dataOptions: { readonly revokesCommits?: boolean }
  readonly brokers: readonly SimulatedBroker[]
  brokerOf(nodeId: number): SimulatedBroker | undefined
}

export class ReplicaInvariants {
  readonly #cluster: InvariantsEnvironment
  /** By topic id and partition. */
  readonly #committed = new Map<string, CommittedLog[]>()
  /** Keyed by node, topic id and partition. */
  readonly #trackers = new Map<string, ReplicaTracker>()
  readonly #byLog = new WeakMap<Log, ReplicaTracker>()
  readonly #disks = new Map<ReplicaTracker, DataDisk>()
  /** The target of an unfinished move, which the metadata may assign at any time. */
  readonly #copyDisks = new Map<ReplicaTracker, DataDisk>()
  /** The last checked high watermarks. */
  readonly #checkedLeaders = new WeakMap<PartitionLeader, bigint>()
  readonly #watched = new Map<SimulatedBroker, WatchedBroker>()
  /** All incarnation ids by node: a registration may commit long after its process has died. */
  readonly #incarnations = new Map<number, string[]>()
  readonly #checkedFollowers = new WeakMap<FollowerReplica, bigint>()
  readonly #accepted = new WeakMap<FollowerReplica, number>()
  /** The confirmed offset of each log when its directory failed. */
  readonly #failed = new WeakMap<Log, bigint>()
  #checkedIndex = 0n

  constructor(cluster: InvariantsEnvironment) {
    this.#cluster = cluster
  }

  committedOf(topicId: string, partition: number): CommittedLog {
    if (!this.#committed.has(topicId)) this.#committed.set(topicId, [])
    const logs = this.#committed.get(topicId) as CommittedLog[]
    logs[partition] ??= new CommittedLog(`${topicId}-${partition}`)
    return logs[partition]
  }

  /**
   * Whether this is a stray copy: its disk was offline when it should have been deleted, and the
   * replica has since been assigned to another disk.
   */
  isStray(location: ReplicaLocation): boolean {
    const { data, assignedId } = this.#placementOf(location)
    return data !== undefined && data !== location.data && assignedId !== location.data.id
  }

  /** Whether a slow disk has completed the creation of a log after that of its successor. */
  isSuperseded(location: ReplicaLocation): boolean {
    const { log, data, assignedId } = this.#placementOf(location)
    return log !== undefined && data !== location.data && data?.id === assignedId
  }

  /** The tracked log of a replica, its disk, and the directory that the metadata assigns. */
  #placementOf({ nodeId, topicId, name }: ReplicaLocation) {
    const partition = Number(name.slice(name.lastIndexOf('-') + 1))
    const tracker = this.#trackers.get(keyOf(nodeId, topicId, partition))
    const state =
      this.#cluster.committedMetadata.image.topicsById.get(topicId)?.partitions[partition]
    const assignedId = state?.directories[state.replicas.indexOf(nodeId)]
    return { log: tracker?.log, data: tracker && this.#disks.get(tracker), assignedId }
  }

  trackerOf(
    { nodeId, topicId, name, data: dataDisk }: ReplicaLocation,
    shadow: LogShadow,
  ): ReplicaTracker {
    const key = keyOf(nodeId, topicId, Number(name.slice(name.lastIndexOf('-') + 1)))
    let tracker = this.#trackers.get(key)
    if (tracker === undefined) {
      tracker = new ReplicaTracker(`${name} (${topicId}) on broker ${nodeId}`, shadow)
      this.#trackers.set(key, tracker)
    }
    this.#disks.set(tracker, dataDisk)
    return tracker
  }

  onLogCopied(source: Log, data: DataDisk): void {
    const tracker = this.#byLog.get(source)
    if (tracker !== undefined) this.#copyDisks.set(tracker, data)
  }

  /** Stops tracking the log that `log` replaces. Returns false if there is nothing to replace. */
  releaseSource(location: ReplicaLocation, log: Log): boolean {
    const { nodeId, topicId, name } = location
    const partition = Number(name.slice(name.lastIndexOf('-') + 1))
    const tracker = this.#trackers.get(keyOf(nodeId, topicId, partition))
    if (tracker === undefined || tracker.log === log) return false
    if (tracker.log !== undefined) tracker.onProcessExited({ isPowerLost: false })
    return true
  }

  #mayUse(tracker: ReplicaTracker, data: DataDisk): boolean {
    return this.#disks.get(tracker) === data || this.#copyDisks.get(tracker) === data
  }

  onProcessStarted(nodeId: number, incarnationId: string): void {
    this.#incarnationsOf(nodeId).push(incarnationId)
  }

  onLogOpened(log: Log, tracker: ReplicaTracker): void {
    this.#byLog.set(log, tracker)
  }

  onProcessExited(nodeId: number, exit: { isPowerLost: boolean }): void {
    for (const [key, tracker] of this.#trackers)
      if (key.startsWith(`${nodeId}/`)) tracker.onProcessExited(exit)
  }

  /** After a power loss, exempts unflushed partitions from checks until the broker re-registers. */
  onPowerLoss(nodeId: number): void {
    const { length } = this.#incarnationsOf(nodeId)
    for (const { topicId, partitions } of this.#cluster.committedMetadata.image.topics.values()) {
      for (const { partition, isFlushed } of partitions) {
        const tracker = this.#trackers.get(keyOf(nodeId, topicId, partition))
        if (!isFlushed) tracker?.onDataLost(length, { isReportedLater: false })
      }
    }
  }

  onDiskLost(nodeId: number, dataDisk: DataDisk): void {
    const { length } = this.#incarnationsOf(nodeId)
    for (const [key, tracker] of this.#trackers) {
      const isOnDisk = key.startsWith(`${nodeId}/`) && this.#mayUse(tracker, dataDisk)
      if (isOnDisk) tracker.onDataLost(length, { isReportedLater: false })
    }
  }

  /** Records the loss of one partition directory. */
  onLogLost(nodeId: number, { data: dataDisk, name }: { data: DataDisk; name: string }): void {
    const { length } = this.#incarnationsOf(nodeId)
    for (const [key, tracker] of this.#trackers) {
      const isOnDisk = key.startsWith(`${nodeId}/`) && this.#mayUse(tracker, dataDisk)
      if (isOnDisk && tracker.name.startsWith(`${name} (`)) {
        tracker.onDataLost(length, { isReportedLater: true })
      }
    }
  }

  onTruncating({ incarnation }: SimulatedBroker, log: Log, endOffset: bigint): void {
    const tracker = this.#byLog.get(log)
    if (tracker === undefined) return
    tracker.onTruncating(endOffset)
    const { topicId, partition } = this.#partitionOf(tracker)
    const { id } = incarnation.node
    const state =
      this.#cluster.committedMetadata.image.topicsById.get(topicId)?.partitions[partition]
    const isElectable = state !== undefined && [...state.isr, ...state.elr].includes(id)
    if (!isElectable || this.#isLost(id, tracker) || this.#isUnclean(topicId, partition)) return
    const { endOffset: committed } = this.committedOf(topicId, partition)
    checkInvariant(
      endOffset >= committed || endOffset >= tracker.shadow.endOffset,
      'ISR and ELR members never truncate committed records',
      () => `${tracker.name} truncated to ${endOffset}, committed ${committed}`,
    )
  }

  /** An untiered replica may delete records if those that it keeps reach `retention.bytes`. */
  onAdvancingStartOffset({ partitions }: SimulatedBroker, log: Log, startOffset: bigint): void {
    if (partitions?.all().some((replica) => replica.log === log && replica.isTiered)) return
    const tracker = this.#byLog.get(log)
    const { retentionBytes } = log.config
    const kept = log.segments.filter(({ baseOffset }) => baseOffset >= startOffset)
    const keptBytes = kept.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
    if (tracker === undefined || retentionBytes < 0 || keptBytes < retentionBytes) return
    const { topicId, partition } = this.#partitionOf(tracker)
    const committed = this.committedOf(topicId, partition)
    if (startOffset > committed.deletedBefore) committed.deletedBefore = startOffset
  }

  /** Rule D16: an electable replica never resets its log, since a crash could leave it empty. */
  onResetting(broker: SimulatedBroker, log: Log, startOffset: bigint): void {
    const tracker = this.#byLog.get(log)
    if (tracker === undefined) return
    const { topicId, partition } = this.#partitionOf(tracker)
    this.committedOf(topicId, partition).checkLocalStartOffset(tracker.name, startOffset)
    this.onTruncating(broker, log, 0n)
  }

  /** Replaces the shadow, since the discarded records may have differed from the committed ones. */
  onReset(log: Log): void {
    const tracker = this.#byLog.get(log)
    if (tracker === undefined) return
    const { topicId, partition } = this.#partitionOf(tracker)
    const { logEndOffset } = log
    const prefixHash = this.committedOf(topicId, partition).prefixHashAt(logEndOffset)
    tracker.onReset(new LogShadow(log.path, logEndOffset, prefixHash))
  }

  /** Records a log start offset that was returned to a client. */
  onRecordsDeleted(log: Log, logStartOffset: bigint): void {
    this.#byLog.get(log)?.onRecordsDeleted(logStartOffset)
  }

  /** Drops the durability expectations for a replica that was reassigned or deleted. */
  onDeleting(log: Log): void {
    const tracker = this.#byLog.get(log)
    if (tracker?.log === log) tracker.onDeleting()
  }

  onTruncated(log: Log, endOffset: bigint): void {
    this.#byLog.get(log)?.onTruncated(endOffset)
  }

  /** Called after every event. Skips brokers that have processed no event since the last check. */
  check(): void {
    if (this.#cluster.dataOptions.revokesCommits) return
    for (const broker of this.#cluster.brokers) this.#watch(broker)
    for (const [broker, watched] of this.#watched) {
      const { eventCount } = broker.incarnation.process
      if (watched.eventCount !== eventCount) this.#checkBroker(broker, watched)
      watched.eventCount = eventCount
      if (broker.incarnation.process.state === 'dead') this.#watched.delete(broker)
    }
    const { lastIndex, image } = this.#cluster.committedMetadata
    // A controller can apply entries before it writes them, and before `image` has them.
    const isAhead = (it: SimulatedBroker) => (it.incarnation.runtime?.lastIndex ?? 0n) > lastIndex
    if (lastIndex === this.#checkedIndex || this.#cluster.brokers.some(isAhead)) return
    this.#checkedIndex = lastIndex
    for (const { partitions } of image.topics.values())
      for (const state of partitions) this.#checkState(state)
  }

  /** Yields each tracked replica of the partition with its node id. */
  *replicasOf(topicId: string, partition: number): Generator<readonly [number, ReplicaTracker]> {
    for (const [key, tracker] of this.#trackers) {
      if (key.endsWith(`/${topicId}-${partition}`)) yield [Number(key.split('/')[0]), tracker]
    }
  }

  #watch(broker: SimulatedBroker): void {
    if (this.#watched.has(broker)) return
    this.#watched.set(broker, { eventCount: -1, leaders: new Map() })
  }

  #checkBroker(broker: SimulatedBroker, { leaders }: WatchedBroker): void {
    for (const [replica, existing] of leaders) {
      if (replica.leaderReplica !== existing) leaders.delete(replica)
      this.#checkLeading(broker, replica, existing)
    }
    const { partitions, incarnation } = broker
    if (partitions === undefined || incarnation.process.state === 'dead') return
    const followers: FollowerReplica[] = []
    for (const replica of partitions.all()) {
      if (replica.followerReplica !== undefined) followers.push(replica.followerReplica)
      if (!replica.isOnline) this.#checkFailed(replica.log)
      this.#checkStart(broker, replica)
      if (replica.leaderReplica === undefined || leaders.has(replica)) continue
      leaders.set(replica, replica.leaderReplica)
      this.#checkLeading(broker, replica, replica.leaderReplica)
    }
    for (const follower of followers) this.#checkFollower(broker, follower)
  }

  #checkStart({ incarnation }: SimulatedBroker, { topicId, partition, log }: LocalReplica): void {
    if (log.logStartOffset === 0n) return
    this.committedOf(topicId, partition).checkLocalStartOffset(
      `node ${incarnation.node.id}`,
      log.logStartOffset,
    )
  }

  #checkLeading(
    broker: SimulatedBroker,
    replica: LocalReplica,
    leaderReplica: LeaderReplica,
  ): void {
    const { core, log } = leaderReplica
    const checked = this.#checkedLeaders.get(core)
    const { highWatermark } = core
    if (highWatermark === checked) return
    const committed = this.committedOf(replica.topicId, replica.partition)
    if (checked === undefined && committed.uncleanEpoch >= 0)
      committed.onLeader(core.leaderEpoch, this.#shadowOf(log))
    const source = `leader ${broker.incarnation.node.id} of epoch ${core.leaderEpoch}`
    checkInvariant(
      highWatermark > (checked ?? -1n),
      'high watermark is monotonic within an epoch',
      () => `${source} of ${replica.topic}-${replica.partition}: ${checked}, ${highWatermark}`,
    )
    this.#checkedLeaders.set(core, highWatermark)
    // Such a high watermark may be inside a batch, and commits no retained records.
    if (highWatermark <= log.logStartOffset) return
    if (core.leaderEpoch < committed.uncleanEpoch) {
      committed.recordDeposedCommit(this.#shadowOf(log), highWatermark)
      return
    }
    const isNew = highWatermark > committed.endOffset
    committed.recordCommit(source, this.#shadowOf(log), highWatermark)
    if (isNew) this.#checkMembers(source, replica, leaderReplica)
  }

  /** Checks that every member of the maximal ISR has the committed prefix. */
  #checkMembers(
    source: string,
    { topicId, partition }: LocalReplica,
    { core, log }: LeaderReplica,
  ) {
    const { highWatermark } = core
    const expected = this.#shadowOf(log).prefixHashAt(highWatermark)
    const state =
      this.#cluster.committedMetadata.image.topicsById.get(topicId)?.partitions[partition]
    // The leader has not seen the topic's deletion yet; no further election can happen.
    if (state === undefined) return
    const isStale = state.partitionEpoch > core.isr.partitionEpoch
    for (const id of core.isr.maximal) {
      // A stale leader may count an acknowledgement from a replica that was since reassigned or
      // lost its data. This is safe because that replica is no longer electable.
      if (isStale && ![...state.isr, ...state.elr].includes(id)) continue
      const tracker = this.#trackers.get(keyOf(id, topicId, partition))
      if (tracker !== undefined && this.#isLost(id, tracker)) continue
      checkInvariant(
        tracker !== undefined &&
          tracker.confirmedOffset >= highWatermark &&
          tracker.shadow.prefixHashAt(highWatermark) === expected,
        'committed records are on all in-sync replicas',
        () =>
          `${source} of ${topicId}-${partition}: ${highWatermark}, but ${id} has confirmed ${tracker?.confirmedOffset} of ${tracker?.shadow.endOffset}`,
      )
    }
  }

  #checkFollower({ incarnation, hasFailed }: SimulatedBroker, replica: FollowerReplica): void {
    const isExiting = hasFailed || incarnation.isStopping
    const { core, topicId, partition, id } = replica
    const { highWatermark } = core
    const hasAdvanced = highWatermark > (this.#checkedFollowers.get(replica) ?? 0n)
    const isNew = id !== undefined && core.isAccepted && this.#accepted.get(replica) !== id
    // During a reset the log disagrees with the follower's state, permanently if the disk fails or
    // the process shuts down. The log serves no reads in that state.
    if (replica.isClosed || replica.pendingChange !== undefined || (!hasAdvanced && !isNew)) return
    const tracker = this.#trackers.get(keyOf(incarnation.node.id, topicId, partition))
    if (tracker === undefined || (replica.readableEnd === undefined && isExiting)) return
    const source = `follower ${incarnation.node.id} in epoch ${core.leaderEpoch}`
    if (hasAdvanced) {
      this.#checkedFollowers.set(replica, highWatermark)
      if (highWatermark > replica.logStartOffset && !this.#isUnclean(topicId, partition))
        this.committedOf(topicId, partition).checkFollower(source, tracker.shadow, highWatermark)
    }
    if (!isNew) return
    this.#accepted.set(replica, id)
    this.#checkAccepted(source, replica, tracker)
  }

  /** Checks that an accepted follower's log is a prefix of the leader's. */
  #checkAccepted(
    source: string,
    { core, topicId, partition }: FollowerReplica,
    follower: ReplicaTracker,
  ) {
    const { leader, leaderEpoch } = core
    const leaderReplica = this.#cluster
      .brokerOf(leader)
      ?.partitions?.leaderReplica(topicId, partition)
    if (leaderReplica?.core.leaderEpoch !== leaderEpoch) return
    const { endOffset } = follower.shadow
    const shadow = this.#shadowOf(leaderReplica.log)
    // The leader may have deleted this committed range in the meantime.
    const isDeleted = endOffset < shadow.startOffset
    const reference = isDeleted ? this.committedOf(topicId, partition) : shadow
    checkInvariant(
      reference.prefixHashAt(endOffset) === follower.shadow.prefixHashAt(endOffset),
      'follower log is a prefix of the leader log',
      () => `${source} of ${topicId}-${partition}, which ends at ${endOffset}`,
    )
  }

  /** Called after each metadata change. */
  #checkState(state: PartitionImage): void {
    const { topicId, partition, isr, elr, leader } = state
    const committed = this.committedOf(topicId, partition)
    const detail = () => `${topicId}-${partition} ${JSON.stringify({ leader, isr, elr })}`
    // Every ISR and ELR member must hold the committed records, even while its process is down.
    for (const id of this.#isUnclean(topicId, partition) ? [] : [...isr, ...elr]) {
      const tracker = this.#trackers.get(keyOf(id, topicId, partition))
      if (committed.endOffset === 0n || (tracker !== undefined && this.#isLost(id, tracker)))
        continue
      checkInvariant(
        tracker !== undefined &&
          tracker.confirmedOffset >= committed.endOffset &&
          committed.isPrefixOf(tracker.shadow),
        'ISR and ELR members have all committed records',
        () =>
          `${detail()}: ${id} has ${tracker?.confirmedOffset} of ${tracker?.shadow.endOffset}, committed ${committed.endOffset}`,
      )
    }
    this.#checkMaximal(state, detail)
  }

  /** A leader with current metadata must wait for every electable replica. */
  #checkMaximal({ topicId, partition, ...state }: PartitionImage, detail: () => string): void {
    const { leader, leaderEpoch, partitionEpoch, isr, elr, minIsr } = state
    const leaderReplica = this.#cluster
      .brokerOf(leader)
      ?.partitions?.leaderReplica(topicId, partition)
    if (leaderReplica?.core.leaderEpoch !== leaderEpoch || isr.length < minIsr) return
    const { isr: inSync } = leaderReplica.core
    const isCovered = [...isr, ...elr].every((id) => inSync.maximal.includes(id))
    const isAhead = inSync.partitionEpoch > partitionEpoch
    checkInvariant(
      isCovered || isAhead || inSync.partitionEpoch < partitionEpoch,
      'maximal ISR includes the ISR and ELR',
      () => `${detail()}, maximal ISR ${inSync.maximal}`,
    )
  }

  /** Whether replicas may lack committed records, or have revoked ones. */
  #isUnclean(topicId: string, partition: number): boolean {
    return this.committedOf(topicId, partition).uncleanEpoch >= 0
  }

  #checkFailed(log: Log): void {
    const confirmed = this.#failed.get(log) ?? log.confirmedOffset
    this.#failed.set(log, confirmed)
    checkInvariant(
      log.confirmedOffset === confirmed,
      'no writes are confirmed after a disk error',
      () => `${log.path}: ${confirmed}, ${log.confirmedOffset}`,
    )
  }

  /** Whether any replica has lost data that the controller may not know about. */
  get hasUnreportedLoss(): boolean {
    for (const [key, tracker] of this.#trackers) {
      if (this.#isLost(Number(key.slice(0, key.indexOf('/'))), tracker)) return true
    }
    return false
  }

  /** Whether the replica has lost data that the controller may not know about. */
  #isLost(nodeId: number, tracker: ReplicaTracker): boolean {
    const { lostBeforeIncarnation, isInDoubt } = tracker
    if (isInDoubt) return true
    if (lostBeforeIncarnation === undefined) return false
    const existing = this.#cluster.committedMetadata.image.brokers.get(nodeId)
    const processes = this.#incarnationsOf(nodeId)
    if (existing === undefined || processes.indexOf(existing.incarnationId) < lostBeforeIncarnation)
      return true
    if (tracker.isReportedLater && existing.isFenced) return true
    tracker.lostBeforeIncarnation = undefined
    return false
  }

  #incarnationsOf(nodeId: number): string[] {
    const existing = this.#incarnations.get(nodeId) ?? []
    this.#incarnations.set(nodeId, existing)
    return existing
  }

  #shadowOf(log: Log): LogShadow {
    return (this.#byLog.get(log) as ReplicaTracker).shadow
  }

  #partitionOf(tracker: ReplicaTracker): { topicId: string; partition: number } {
    const [key] = [...this.#trackers].find(([, candidate]) => candidate === tracker) as [
      string,
      ReplicaTracker,
    ]
    const partitionKey = key.slice(key.indexOf('/') + 1)
    const separator = partitionKey.lastIndexOf('-')
    return {
      topicId: partitionKey.slice(0, separator),
      partition: Number(partitionKey.slice(separator + 1)),
    }
  }
}

function keyOf(nodeId: number, topicId: string, partition: number): string {
  return `${nodeId}/${topicId}-${partition}`
}
