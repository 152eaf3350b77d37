/** Administers share groups (KIP-932). */

import { kafkaErrors } from '@naru/model'
import type { Cluster } from '../cluster.ts'
import { logSourceOf } from '../consumer/log-source.ts'
import { readPages } from '../consumer/range-reader.ts'
import type { ClientPort } from '../dead-letters/client-port.ts'
import {
  type FailedJobs,
  type FailedJobsOptions,
  failedJobsRules,
  type RedriveOptions,
  type RedriveResult,
  redriveRules,
} from '../dead-letters/options.ts'
import { brokerError, NaruError } from '../errors.ts'
import { isOffsetList } from '../groups/committed-offsets.ts'
import type { Position } from '../offsets.ts'
import { formatPartition, type TopicPartition } from '../partition-views.ts'
import { checkArguments, checkOptions, is } from '../validation.ts'
import { findGroup } from './describe-group.ts'
import { GroupAdmin, type PartitionLag } from './group-admin.ts'
import type { GroupListing, GroupView } from './group-views.ts'
import {
  asCommitted,
  checkReset,
  type OffsetReset,
  planReset,
  requireEmpty,
  type TopicSelection,
} from './offset-reset.ts'
import { type DepthLimits, depthOf, fetchDelayedCounts, type QueueDepth } from './queue-depth.ts'
import { alterStartOffsets, deleteStartOffsets, fetchStartOffsets } from './share-offsets.ts'

/** The backlog of a share group in one partition. */
export interface QueuePartition extends TopicPartition, QueueDepth {
  /** All earlier records are finished or deleted. Undefined until the group first fetches. */
  readonly startOffset: bigint | undefined
  /** The high watermark. Undefined if the partition has no leader. */
  readonly endOffset: bigint | undefined
  /**
   * All unfinished offsets, including the delayed ones, as of a moment before `depth`. The count
   * may include transaction markers. Undefined if one of the offsets is, and before Kafka 4.2.
   */
  readonly lag: bigint | undefined
  /**
   * The age of the oldest unfinished record, by its timestamp; 0 if there is none. Undefined if
   * that record cannot be read, as without READ on the topic, or has no timestamp.
   */
  readonly ageMs: number | undefined
  /**
   * The offsets that were deleted unfinished since the last `seek`, as by `retention.bytes`. It may
   * include transaction markers. Apache Kafka forgets them when the group next fetches.
   */
  readonly deleted: bigint
}

/** A share group, with its members and its backlog. */
export interface QueueView extends GroupView {
  /** The partitions that have a start offset or are assigned to a member, sorted. */
  readonly partitions: readonly QueuePartition[]
}

/** A fetch may return only transaction markers. */
const maxAgeFetches = 5
/** Bounds the memory of the fetches, each of which returns at least one batch. */
const concurrentAges = 16

/**
 * Manages share groups, the queues of Naru and Apache Kafka. Their configs are those of the
 * resource `{ kind: 'group', name }` in `admin.configs`. Every method but `list` and `failed`
 * rejects with GROUP_ID_NOT_FOUND if the id belongs to another type of group.
 *
 * @example
 * ```ts
 * import { connect } from '@naru/client'
 *
 * await using client = await connect('localhost:9092,localhost:9093,localhost:9094')
 * const { partitions } = await client.admin.queues.describe('mailers')
 * for (const { topic, partition, depth, delayed, ageMs } of partitions) {
 *   console.log(topic, partition, depth, delayed, ageMs)
 * }
 * ```
 */
export class QueueAdmin {
  readonly #cluster: Cluster
  readonly #client: ClientPort

  /** @internal */
  constructor(cluster: Cluster, client: ClientPort) {
    this.#client = client
    this.#cluster = cluster
  }

  /** Lists the share groups of all brokers, sorted by id. */
  async list(): Promise<GroupListing[]> {
    checkArguments('list', arguments)
    return (await new GroupAdmin(this.#cluster).list()).filter(({ type }) => type === 'share')
  }

  /**
   * Describes the members and the backlog. Reads one batch of each partition that has a backlog,
   * for its age, and up to 4 MiB for its delayed jobs. Rejects with GROUP_ID_NOT_FOUND if the group
   * is unknown.
   */
  async describe(groupId: string): Promise<QueueView> {
    checkArguments('describe', arguments, { groupId: is.name })
    const call = this.#cluster.startCall()
    const group = await requireQueue(call, groupId, `describe share group ${groupId}`)
    const lags = await new GroupAdmin(call).lagOf(group)
    const counts = await fetchDelayedCounts(call, groupId, lags)
    const partitions: QueuePartition[] = []
    for (let from = 0; from < lags.length; from += concurrentAges) {
      const described = lags.slice(from, from + concurrentAges).map(async (entry) => {
        const { topic, partition, committed: startOffset, end: endOffset, lag } = entry
        const deleted = entry.deleted ?? 0n
        const depth = await depthOf(call, entry, counts.get(formatPartition(entry)))
        const ageMs = await ageOf(call, entry)
        return { topic, partition, startOffset, endOffset, lag, ...depth, ageMs, deleted }
      })
      partitions.push(...(await Promise.all(described)))
    }
    return { ...group, partitions }
  }

  /**
   * The depths that `describe` reports, in the order of `lags`. Reads one partition at a time,
   * because a budget accounts for one fetch.
   *
   * @internal
   */
  async depthsOf(
    groupId: string,
    lags: readonly PartitionLag[],
    limits: DepthLimits,
  ): Promise<QueueDepth[]> {
    const call = this.#cluster.startCall()
    const counts = await fetchDelayedCounts(call, groupId, lags)
    const depths: QueueDepth[] = []
    for (const entry of lags)
      depths.push(await depthOf(call, entry, counts.get(formatPartition(entry)), limits))
    return depths
  }

  /**
   * Lists the oldest failed jobs that have not been redriven. They outlive their group. Needs READ
   * on the dead-letter topic and on `TOPIC.redriven`, and waits for an open transaction of a
   * redrive. Rejects with NARU_INVALID if the group has no dead-letter topic.
   */
  async failed(groupId: string, options: FailedJobsOptions = {}): Promise<FailedJobs> {
    checkArguments('failed', arguments, { groupId: is.name, options: is.options })
    const checked = checkOptions('failed', options, failedJobsRules)
    const { DeadLetterLog, listFailedJobs } = await import('../dead-letters/index.ts')
    return listFailedJobs(await DeadLetterLog.open(this.#client, groupId, checked), checked)
  }

  /**
   * Appends the failed jobs that exist now to their source partitions, where all other groups
   * receive them again too. Each is the original record, or else its letter's copy, and keeps its
   * delivery time. Progress is committed with the records, in the topic `TOPIC.redriven`: a later
   * call continues there, and fences one that is still running. With `job`, sends only that one,
   * which later calls omit, and rejects with NARU_INVALID unless `failed` would list it.
   *
   * Rejects with NARU_INVALID if the group has no dead-letter topic. At a letter whose record is
   * gone or whose topic the group does not read, it commits the earlier ones and rejects with
   * NARU_INVALID and the `kafka` error OFFSET_OUT_OF_RANGE.
   */
  async redrive(groupId: string, options: RedriveOptions = {}): Promise<RedriveResult> {
    checkArguments('redrive', arguments, { groupId: is.name, options: is.options })
    const checked = checkOptions('redrive', options, redriveRules)
    const call = this.#cluster.startCall()
    const { members } = await requireQueue(call, groupId, `redrive share group ${groupId}`)
    const partitions = [
      ...members.flatMap(({ assigned }) => assigned),
      ...(await fetchStartOffsets(call, groupId)),
    ]
    const topics = new Set(partitions.map(({ topic }) => topic))
    const { DeadLetterLog, Redrive } = await import('../dead-letters/index.ts')
    const log = await DeadLetterLog.open(this.#client, groupId, checked)
    return new Redrive(this.#client, log, topics, checked).run()
  }

  /**
   * Moves the start offsets of an empty group in `topics` (default: all that it has), clamped to
   * each log. All records from there on are delivered again, with new delivery counts. Resolves
   * with the old and new offsets, sorted by partition; `dryRun` does not apply them. An unknown
   * group is created. Rejects with NON_EMPTY_GROUP if the group has members.
   */
  async seek(
    groupId: string,
    reset: { to: Position; topics?: readonly TopicSelection[] },
    options: { readonly dryRun?: boolean } = {},
  ): Promise<OffsetReset[]> {
    checkArguments('seek', arguments, { groupId: is.name, reset: is.object, options: is.options })
    checkReset(reset)
    const { dryRun } = checkOptions('seek', options, { dryRun: is.boolean })
    const call = this.#cluster.startCall()
    const operation = `reset offsets of share group ${groupId}`
    const group = await findQueue(call, groupId, operation)
    requireEmpty(operation, group)
    const plan = await planReset(call, reset, group ? await fetchStartOffsets(call, groupId) : [])
    if (!dryRun) await alterStartOffsets(call, groupId, plan.map(asCommitted))
    return plan
  }

  /** Like `seek`, to the given offsets, without checking that they are within the log. */
  async setOffsets(
    groupId: string,
    offsets: readonly (TopicPartition & { readonly offset: bigint })[],
  ): Promise<void> {
    checkArguments('setOffsets', arguments, { groupId: is.name, offsets: isOffsetList })
    await alterStartOffsets(this.#cluster, groupId, offsets)
  }

  /**
   * Deletes the state of an empty group in these topics, where it then starts as a new group does.
   * Rejects with NON_EMPTY_GROUP, GROUP_ID_NOT_FOUND, or UNKNOWN_TOPIC_OR_PARTITION for a topic in
   * which the group has no start offset. Nothing is deleted in those cases.
   */
  async deleteOffsets(groupId: string, topics: readonly string[]): Promise<void> {
    checkArguments('deleteOffsets', arguments, { groupId: is.name, topics: is.arrayOf(is.string) })
    const call = this.#cluster.startCall()
    const operation = `delete offsets of share group ${groupId}`
    requireEmpty(operation, await requireQueue(call, groupId, operation))
    const known = new Set((await fetchStartOffsets(call, groupId)).map(({ topic }) => topic))
    const unknown = topics.find((topic) => !known.has(topic))
    if (unknown !== undefined) {
      const message = `the group has no offsets in topic ${unknown}`
      throw brokerError(kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION, operation, { message })
    }
    if (topics.length > 0) await deleteStartOffsets(call, groupId, topics)
  }

  /**
   * Deletes an empty group and its state, but not its configs. `dryRun` only validates the request.
   * The jobs remain in their topics, so the next worker of a queue runs the finished ones again.
   * Rejects with NON_EMPTY_GROUP if it has members, and with GROUP_ID_NOT_FOUND if it is unknown.
   */
  async delete(groupId: string, options: { readonly dryRun?: boolean } = {}): Promise<void> {
    checkArguments('delete', arguments, { groupId: is.name, options: is.options })
    checkOptions('delete', options, { dryRun: is.boolean })
    const call = this.#cluster.startCall()
    await requireQueue(call, groupId, `delete share group ${groupId}`)
    await new GroupAdmin(call).delete(groupId, options)
  }
}

async function findQueue(cluster: Cluster, groupId: string, operation: string) {
  const group = await findGroup(cluster, groupId)
  if (group === undefined || group.type === 'share') return group
  const message = `${groupId} is a ${group.type} group, not a share group`
  throw brokerError(kafkaErrors.GROUP_ID_NOT_FOUND, operation, { message })
}

async function requireQueue(cluster: Cluster, groupId: string, operation: string) {
  const group = await findQueue(cluster, groupId, operation)
  if (group === undefined) throw brokerError(kafkaErrors.GROUP_ID_NOT_FOUND, operation)
  return group
}

async function ageOf(
  cluster: Cluster,
  { topic, partition, committed, end, lag }: PartitionLag,
): Promise<number | undefined> {
  if (lag === 0n) return 0
  if (committed === undefined || end === undefined) return undefined
  const range = { topic, partition, from: committed, to: end }
  const limits = { maxBytes: 1024, isolationLevel: 'read_uncommitted', isBestEffort: true } as const
  let fetches = 0
  try {
    for await (const { records, nextOffset } of readPages(logSourceOf(cluster), range, limits)) {
      const timestamp = records[0]?.timestamp
      if (timestamp !== undefined)
        return timestamp < 0n ? undefined : Math.max(0, cluster.clock.now() - Number(timestamp))
      if (++fetches === maxAgeFetches && nextOffset < end) return undefined
    }
    return 0
  } catch (error) {
    if (!NaruError.is(error) || error.code === 'NARU_CLOSED') throw error
    return undefined
  }
}
