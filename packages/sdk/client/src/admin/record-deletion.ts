/** Resolves a position to the records that DeleteRecords would remove, and removes those. */
import { clamp, max } from '@naru/base'
import type { Cluster } from '../cluster.ts'
import { NaruError } from '../errors.ts'
import { isPosition, knownOffsets, type Position, resolvePosition } from '../offsets.ts'
import { requirePartition } from '../topic-view.ts'
import { checkOptions, invalidValue, is } from '../validation.ts'
import { ConfigAdmin } from './config-admin.ts'
import { checkDeletable, checkJobs, deleteRecords } from './delete-records.ts'
import { visibleConfigs } from './protection.ts'

/** Selects the records for `Admin.planRecordDeletion`. */
export interface RecordDeletionRequest {
  /** The first record to keep in each partition. `latest` deletes all records. */
  readonly before: Position
  /** Default: all partitions of the topic. */
  readonly partitions?: readonly number[] | undefined
  /** Deletes even the jobs that a queue has not finished. Default: false. */
  readonly force?: boolean | undefined
}

/** The offsets to delete from one partition. */
export interface PartitionDeletion {
  readonly partition: number
  /**
   * The log start offset at the time of the plan. Undefined while the leader of a tiered partition
   * cannot reach the object store.
   */
  readonly start: bigint | undefined
  /** The new log start offset. Equals `start` if nothing is deleted. */
  readonly before: bigint
}

/** The result of `Admin.planRecordDeletion`. */
export interface RecordDeletion {
  readonly topic: string
  /** Distinguishes the topic from a later one with the same name. */
  readonly topicId: string
  /** Sorted by partition. */
  readonly partitions: readonly PartitionDeletion[]
  /** That of the request. */
  readonly force?: boolean | undefined
}

export const isRecordDeletion = is.shape({
  topic: is.string,
  topicId: is.string,
  partitions: is.arrayOf(
    is.shape({ partition: is.int32, start: is.optional(is.int64), before: is.int64 }),
  ),
  force: is.optional(is.boolean),
})

const rules = {
  before: is.required(isPosition),
  partitions: is.arrayOf(is.integer(0)),
  force: is.boolean,
}

export async function planRecordDeletion(
  cluster: Cluster,
  topic: string,
  request: RecordDeletionRequest,
): Promise<RecordDeletion> {
  const { before, partitions, force } = checkOptions('planRecordDeletion', request, rules)
  // ListOffsets reads -1 as the end of the log.
  if (typeof before === 'object' && 'timestamp' in before && before.timestamp < 0n)
    throw invalidValue('timestamp', '>= 0', before.timestamp)
  const call = cluster.startCall()
  const view = await call.topic(topic, { forceRefresh: true })
  const ids = new Set(partitions ?? view.partitions.map(({ partition }) => partition))
  for (const id of ids) requirePartition(view, id)
  checkDeletable(topic, await visibleConfigs(new ConfigAdmin(call), topic))
  const target = { topic, partitions: [...ids] }
  const offsets = await resolvePosition(call, target, before)
  const bounds = [...(await knownOffsets(call, target))]
  // A typing error, or a time in milliseconds, would otherwise delete every record.
  const highest = bounds.reduce((result, [, { end }]) => max(result, end), 0n)
  if (typeof before === 'bigint' && before > highest)
    throw invalidValue('The offset', `<= ${highest}, the highest end offset`, before)
  const planned = bounds.map(([partition, { start, end }]) => {
    return { partition, start, before: clamp(offsets.get(partition) ?? 0n, start ?? 0n, end) }
  })
  planned.sort((a, b) => a.partition - b.partition)
  await checkJobs(cluster, topic, changedOffsets(planned), { force })
  return { topic, topicId: view.topicId, partitions: planned, ...(force && { force }) }
}

function changedOffsets(partitions: readonly PartitionDeletion[]): Map<number, bigint> {
  const changed = partitions.filter(({ start = 0n, before }) => before > start)
  return new Map(changed.map(({ partition, before }) => [partition, before]))
}

export async function applyRecordDeletion(
  cluster: Cluster,
  { topic, topicId, partitions, force }: RecordDeletion,
): Promise<void> {
  if ((await cluster.topic(topic, { forceRefresh: true })).topicId !== topicId) {
    const message = 'the topic was deleted and created again after the deletion was planned'
    throw new NaruError('NARU_INVALID', `Cannot delete records of ${topic}: ${message}`)
  }
  const offsets = changedOffsets(partitions)
  if (offsets.size === 0) return
  // A negative offset would stand for the high watermark.
  for (const before of offsets.values())
    if (before < 0n) throw invalidValue('before', '>= 0', before)
  await deleteRecords(cluster, topic, offsets, { force }).catch((error: unknown) => {
    const mayBePartial = NaruError.is(error) && error.isRetriable && offsets.size > 1
    throw mayBePartial ? error.withUnknownOutcome() : error
  })
}
