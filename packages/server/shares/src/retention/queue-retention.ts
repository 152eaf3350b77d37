/**
 * Keeps `retention.ms` from deleting records that a queue (a share group that is configured as one)
 * has not finished, and finds such records for DeleteRecords.
 *
 * Before a leader deletes expired segments, it asks for the *position* of each queue that reads the
 * topic, which is the committed offset of its first unfinished record. A position that is missing,
 * unavailable or does not match the log counts as 0, so nothing expires until it is known.
 */
import { mapConcurrently } from '@naru/async'
import type { MetadataRuntime } from '@naru/consensus'
import { firstReleaseLevel, naruLevelOf, queuesOf } from '@naru/metadata'
import { isError, type Result, type TopicId } from '@naru/model'
import {
  endOfLeaderEpoch,
  type LocalReplica,
  logStartOffsetOf,
  type Partitions,
  type QueuePositions,
} from '@naru/replicas'
import type { SharePartitions } from '../leader/share-partitions.ts'
import { partitionKey } from '../leader/share-sessions.ts'
import type { SharePartitionId, ShareProgress } from '../ports.ts'
import { maxConcurrentQueues, type QueueTopics } from './queue-topics.ts'

export interface QueueRetentionOptions {
  readonly metadata: Pick<MetadataRuntime, 'image' | 'isCurrent'>
  readonly partitions: Pick<Partitions, 'get' | 'topicName'>
  readonly queueTopics: QueueTopics
  readonly sharePartitions: Pick<SharePartitions, 'resume'>
  /** Asks the group's coordinator. */
  isShareGroup(groupId: string): Promise<Result<boolean>>
}

interface Position {
  readonly groupId: string
  /** The queue has finished all earlier records. */
  readonly offset: bigint
  /** `outdated` until the leader has brought the stored state in line with its log. */
  readonly status: 'current' | 'outdated' | 'unavailable'
}

/** The queue that was furthest behind when a partition last kept expired records. */
interface Overrun extends Position {
  readonly expiredOffset: bigint
  readonly retentionMs: number
}

/** The principal whose limits apply when retention, and not a member, loads a share-partition. */
const principal = 'Naru:retention'
const maxWarnings = 20
const maxShownIdLength = 255

export class QueueRetention implements QueuePositions {
  readonly #options: QueueRetentionOptions
  readonly #overruns = new Map<LocalReplica, Overrun>()
  /**
   * The log start offset and the number of queues at which all positions of a partition were last
   * found to be current. `review` does nothing until either changes.
   */
  readonly #reviewed = new WeakMap<LocalReplica, string>()
  readonly #reviewing = new Set<LocalReplica>()

  constructor(options: QueueRetentionOptions) {
    this.#options = options
  }

  /** Names the queues that keep topics beyond their retention, as of the last checks. */
  get warnings(): string[] {
    const warnings = new Set<string>()
    for (const [replica, overrun] of this.#overruns) {
      if (warnings.size === maxWarnings) break
      if (hasEnded(replica, overrun)) this.#overruns.delete(replica)
      else warnings.add(describeOverrun(replica.topic, overrun))
    }
    return [...warnings]
  }

  mayHaveQueues(topicId: TopicId): boolean {
    const { partitions, queueTopics } = this.#options
    return queueTopics.maxQueueCount(partitions.topicName(topicId) ?? '') > 0
  }

  async unfinishedOffset(id: SharePartitionId, expiredOffset: bigint): Promise<bigint> {
    const replica = this.#replicaOf(id)
    if (replica === undefined) return 0n
    let oldest: Position | undefined
    for (const position of await this.#positionsIn(replica))
      if (position.offset < (oldest?.offset ?? expiredOffset)) oldest = position
    const { retentionMs } = replica.config
    this.#overruns.delete(replica)
    // Each check moves its entry to the end, so the entries of partitions that this broker no
    // longer leads collect at the start.
    for (const [other, overrun] of this.#overruns) {
      if (!hasEnded(other, overrun)) break
      this.#overruns.delete(other)
    }
    if (oldest !== undefined) this.#overruns.set(replica, { ...oldest, expiredOffset, retentionMs })
    return oldest?.offset ?? expiredOffset
  }

  /**
   * The oldest unfinished job that a deletion of the records before `offset` would remove, or
   * undefined if there is none. `unknown` while a position that matters is not current.
   */
  async oldestJobBefore(
    replica: LocalReplica,
    offset: bigint,
  ): Promise<Pick<Position, 'groupId' | 'offset'> | 'unknown' | undefined> {
    if (offset <= 0n || offset <= logStartOffsetOf(replica)) return undefined
    const behind = (await this.#positionsIn(replica)).filter((it) => it.offset < offset)
    if (behind.length === 0) return undefined
    const known = behind.filter(({ status }) => status === 'current')
    return known.sort((a, b) => Number(a.offset - b.offset))[0] ?? 'unknown'
  }

  async review(id: SharePartitionId): Promise<void> {
    const { metadata, queueTopics } = this.#options
    const replica = this.mayHaveQueues(id.topicId) ? this.#replicaOf(id) : undefined
    if (replica === undefined || this.#reviewing.has(replica)) return
    // A review moves positions past deleted records, and counts those records. Below this feature
    // level the count cannot be stored, so the loss would vanish from the metrics.
    if (naruLevelOf(metadata.image) < firstReleaseLevel) return
    const circumstances = `${logStartOffsetOf(replica)} ${queueTopics.maxQueueCount(replica.topic)}`
    if (this.#reviewed.get(replica) === circumstances) return
    this.#reviewing.add(replica)
    const all = await this.#positionsIn(replica).finally(() => this.#reviewing.delete(replica))
    if (all.every(({ status }) => status === 'current')) this.#reviewed.set(replica, circumstances)
  }

  #replicaOf({ topicId, partition }: SharePartitionId): LocalReplica | undefined {
    const { partitions } = this.#options
    const replica = partitions.get(partitions.topicName(topicId) ?? '', partition)
    return replica?.topicId === topicId && replica.isLeading ? replica : undefined
  }

  /** Ends at the first queue that is unavailable, because each would take a timeout. */
  async #positionsIn(replica: LocalReplica): Promise<Position[]> {
    const queues = await this.#options.queueTopics.queuesOf(replica)
    const positions: Position[] = []
    let { unavailable } = queues
    await mapConcurrently(queues.groupIds, maxConcurrentQueues, async (groupId) => {
      if (unavailable !== undefined) return
      const position = await this.#positionOf(groupId, replica)
      if (isError(position)) unavailable = groupId
      else if (position !== undefined) positions.push(position)
    })
    if (unavailable === undefined) return positions
    return [{ groupId: unavailable, offset: 0n, status: 'unavailable' }]
  }

  /** Undefined if the queue has been deleted. Starts to update a position that is outdated. */
  async #positionOf(groupId: string, replica: LocalReplica): Promise<Result<Position | undefined>> {
    const { queueTopics, sharePartitions, isShareGroup } = this.#options
    const positions = await queueTopics.positionsOf(groupId)
    if (isError(positions)) return positions
    const exists = positions.size > 0 || (await isShareGroup(groupId))
    if (exists !== true) return exists || undefined
    const stored = positions.get(partitionKey(replica))
    if (stored !== undefined && isWithinLog(stored, replica))
      return { groupId, offset: stored.startOffset, status: 'current' }
    const { topicId, partition } = replica
    if (stored !== undefined || (await this.#isStillListed(groupId, replica.topic)))
      sharePartitions.resume({ groupId, topicId, partition, principal })
    return { groupId, offset: 0n, status: 'outdated' }
  }

  /**
   * Whether the queue still reads the topic. Its position may be missing because it has just been
   * deleted on purpose, and loading the share-partition would create it again.
   */
  async #isStillListed(groupId: string, topic: string): Promise<boolean> {
    const { metadata } = this.#options
    return (await metadata.isCurrent()) && queuesOf(metadata.image, topic).has(groupId)
  }
}

/**
 * Whether a stored start offset refers to this log. For example, a queue has finished offsets 0
 * to 99, and an unclean election truncates the log to 60. The next 40 jobs are then below the
 * stored offset, although they have never run.
 */
function isWithinLog({ startOffset, leaderEpoch }: ShareProgress, replica: LocalReplica): boolean {
  if (startOffset < logStartOffsetOf(replica)) return false
  // The epochs cannot be compared if an offset reset wrote the position, or if the log is not open
  // yet. The latter is safe, because retention opens a log before it deletes anything.
  if (leaderEpoch < 0 || replica.leader === undefined) return true
  const end = endOfLeaderEpoch(replica, leaderEpoch)
  return !isError(end) && startOffset <= end.endOffset
}

function hasEnded(replica: LocalReplica, { expiredOffset, retentionMs }: Overrun): boolean {
  if (replica.isRemoved || !replica.isLeading) return true
  return replica.config.retentionMs !== retentionMs || logStartOffsetOf(replica) >= expiredOffset
}

function describeOverrun(topic: string, { groupId, status }: Overrun): string {
  const cause = status === 'unavailable' ? 'its state is unavailable' : 'it has unfinished jobs'
  return `queue ${groupId.slice(0, maxShownIdLength)} keeps topic ${topic} beyond retention.ms: ${cause}`
}
