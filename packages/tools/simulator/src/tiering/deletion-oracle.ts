/**
 * Checks the deletions of tiered records, including those during an outage, against rule T4 in
 * docs/internals/TIERED-STORAGE.md.
 */
import { max, min } from '@naru/base'
import type { Log } from '@naru/log'
import { remoteLogIdOf, remoteStartOffsetOf, type StartOffsetUpdate } from '@naru/metadata'
import { partitionPrefix } from '@naru/remote-log'
import { type LocalReplica, logStartOffsetOf, unknownOffset } from '@naru/replicas'
import { checkInvariant } from '../raft/raft-oracle.ts'
import type { CommittedLog } from '../replication/committed-log.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import type { DeletionObserver, SimulatedBroker } from '../replication/simulated-broker.ts'
import type { BucketOracle } from './bucket-oracle.ts'

interface Deletion {
  readonly remoteLogId: string
  readonly topicId: string
  readonly partition: number
  readonly startOffset: bigint
}

export class DeletionOracle implements DeletionObserver {
  readonly #cluster: ReplicationCluster
  readonly #bucket: BucketOracle
  /** By prefix, the highest offset that DeleteRecords has acknowledged. */
  readonly #acknowledged = new Map<string, Deletion>()
  /**
   * The lowest `retention.bytes` of each log since its last recorded deletion. A deletion waits for
   * the broker's previous command, and the limit that caused it may be raised meanwhile.
   */
  readonly #lowestLimits = new WeakMap<Log, number>()

  constructor(cluster: ReplicationCluster, bucket: BucketOracle) {
    this.#cluster = cluster
    this.#bucket = bucket
  }

  onAcknowledged({ topicId, partition }: LocalReplica, remoteLogId: string, offset: bigint): void {
    const prefix = partitionPrefix(remoteLogId, partition)
    const startOffset = max(offset, this.#acknowledged.get(prefix)?.startOffset ?? 0n)
    this.#acknowledged.set(prefix, { remoteLogId, topicId, partition, startOffset })
  }

  /**
   * Allows a deletion that no client has requested if the log keeps `retention.bytes`. Any other
   * then violates the invariant that records are deleted only on request.
   */
  onRecording({ partitions }: SimulatedBroker, update: StartOffsetUpdate): void {
    const { topicId, partition, leaderEpoch, startOffset, isInManifest } = update
    const leader = partitions?.leaderReplica(topicId, partition)
    const committed = this.#cluster.invariants.committedOf(topicId, partition)
    if (isInManifest || startOffset <= committed.deletedBefore) return
    // A deposed leader may have truncated the records that it had counted.
    if (leader?.core.leaderEpoch === leaderEpoch) {
      if (keptBytes(leader.log, committed, startOffset) < this.#lowestLimitOf(leader.log)) return
      this.#lowestLimits.delete(leader.log)
    }
    committed.deletedBefore = startOffset
  }

  #lowestLimitOf(log: Log): number {
    const { retentionBytes } = log.config
    const earlier = this.#lowestLimits.get(log) ?? Infinity
    return retentionBytes < 0 ? earlier : Math.min(earlier, retentionBytes)
  }

  check(): void {
    for (const { id } of this.#cluster.nodes) {
      for (const { log } of this.#cluster.brokerOf(id)?.partitions?.all() ?? [])
        this.#lowestLimits.set(log, this.#lowestLimitOf(log))
    }
    const { image } = this.#cluster.committedMetadata
    for (const [prefix, deletion] of this.#acknowledged) {
      const { remoteLogId, topicId, partition, startOffset } = deletion
      if (remoteLogIdOf(image, topicId) !== remoteLogId) continue
      const recorded = remoteStartOffsetOf(image, deletion)
      const durable = max(recorded, this.#bucket.manifestAt(prefix)?.startOffset ?? 0n)
      checkInvariant(
        durable >= startOffset,
        'an acknowledged deletion is in the manifest or in the metadata',
        () => `${prefix} starts at ${durable}, expected >= ${startOffset}`,
      )
      const { name = '', partitions } = image.topicsById.get(topicId) ?? {}
      const { leader = -1, leaderEpoch } = partitions?.[partition] ?? {}
      const replica = this.#cluster.brokerOf(leader)?.partitions?.get(name, partition)
      if (replica?.leader === undefined || replica.leader.leaderEpoch !== leaderEpoch) continue
      const visible = logStartOffsetOf(replica)
      // A leader learns of its own update only after that is committed.
      const isOwn =
        image.remoteStartOffsets.get(remoteLogId)?.get(partition)?.leaderEpoch === leaderEpoch
      const known = isOwn ? (replica.remoteLog?.recordedStartOffset ?? 0n) : recorded
      const expected = min(min(known, startOffset), replica.leader.highWatermark)
      checkInvariant(
        visible === unknownOffset || visible >= expected || replica.remoteLog === undefined,
        'a leader serves no records below the recorded start offset',
        () => `${prefix} starts at ${visible}, expected >= ${expected}`,
      )
    }
  }

  /** Once the store is available, the manifests must take over every recorded offset. */
  *problems(): Generator<string> {
    const { image } = this.#cluster.committedMetadata
    for (const [topicId, remoteLogId] of image.remoteLogIds) {
      for (const partition of image.remoteStartOffsets.get(remoteLogId)?.keys() ?? []) {
        const state = image.topicsById.get(topicId)?.partitions[partition]
        if (state !== undefined && !this.#cluster.isOffline(state))
          yield `the metadata has the start offset of ${partitionPrefix(remoteLogId, partition)}`
      }
    }
  }
}

/**
 * The size of a partition from `startOffset` on, in both tiers. The local log may begin later:
 * while a deletion below offset 80 waits for the broker's previous command, the store may recover,
 * so that the records below 110 are uploaded and leave the disk. Offsets 80-109 are still retained.
 */
function keptBytes(log: Log, { batches }: CommittedLog, startOffset: bigint): number {
  const bytesBelow = (offset: bigint) =>
    batches
      .filter(({ nextOffset }) => nextOffset <= offset)
      .reduce((sum, { bytes }) => sum + bytes.length, 0)
  return bytesBelow(log.segments[0]?.baseOffset ?? 0n) + log.sizeBytes - bytesBelow(startOffset)
}
