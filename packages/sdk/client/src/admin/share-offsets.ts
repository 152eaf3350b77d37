/** The requests that read, move and delete the start offsets of a share group (KIP-932). */
import { max, min } from '@naru/base'
import { kafkaErrors } from '@naru/model'
import { apis, type ResponseOf } from '@naru/protocol'
import type { Cluster } from '../cluster.ts'
import type { Connection } from '../connection/connection.ts'
import { checkErrorCode } from '../errors.ts'
import type { OffsetBounds } from '../offsets.ts'
import { byTopic, formatPartition, type TopicPartition } from '../partition-views.ts'
import { withCoordinator } from './describe-group.ts'

export interface StartOffset extends TopicPartition {
  readonly offset: bigint
}

export interface ShareCounts {
  readonly lag?: bigint | undefined
  /** The offsets that the brokers have counted as deleted unfinished. */
  readonly deleted?: bigint | undefined
}

/** Omits partitions without a start offset. `lag` is undefined before Kafka 4.2 (KIP-1226). */
export function fetchStartOffsets(
  cluster: Cluster,
  groupId: string,
): Promise<(StartOffset & ShareCounts)[]> {
  return withCoordinator(cluster, groupId, (connection) => startOffsetsOn(connection, groupId))
}

export async function startOffsetsOn(connection: Connection, groupId: string) {
  const request = { groups: [{ groupId, topics: null, details: { countsDelayed: false } }] }
  const [group] = (await connection.request(apis.describeShareGroupOffsets, request)).groups
  return startOffsetsIn(group, groupId, connection)
}

export function startOffsetsIn(
  group: ResponseOf<typeof apis.describeShareGroupOffsets>['groups'][number] | undefined,
  groupId: string,
  { address }: Connection,
) {
  const operation = `describe the offsets of share group ${groupId}`
  checkErrorCode(group?.errorCode ?? -1, operation, { message: group?.errorMessage, address })
  return (group?.topics ?? []).flatMap(({ topicName: topic, partitions }) =>
    partitions.flatMap(({ partitionIndex: partition, startOffset: offset, lag, ...result }) => {
      const { errorCode, errorMessage: message, deletedCount: deleted } = result
      // The state of a deleted topic is removed asynchronously.
      if (errorCode === kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION.code) return []
      const subject = `${operation} in ${formatPartition({ topic, partition })}`
      checkErrorCode(errorCode, subject, { message, address })
      return offset < 0n
        ? []
        : { topic, partition, offset, lag: lag < 0n ? undefined : lag, deleted }
    }),
  )
}

/**
 * The lag of a share group in one partition. While a group has no members, its stored start offset
 * and lag still include records that retention has deleted, so both are clamped to the log.
 */
export function shareLagOf(
  startOffset: bigint | undefined,
  { lag, deleted }: ShareCounts,
  { start, end }: OffsetBounds,
) {
  if (startOffset === undefined) return { end, lag: undefined }
  const committed = max(startOffset, start)
  const retained = max(0n, end - committed)
  // A lower bound on the unfinished records that were deleted: the lag that does not fit in the
  // log, and at least the record at the start offset, which is always unfinished.
  const uncounted = startOffset < start ? max(1n, (lag ?? 0n) - retained) : 0n
  const total = (deleted ?? 0n) + uncounted
  return { committed, end, lag: lag && min(lag, retained), ...(total > 0n && { deleted: total }) }
}

/** Creates the group if it is unknown. */
export async function alterStartOffsets(
  cluster: Cluster,
  groupId: string,
  offsets: readonly StartOffset[],
): Promise<void> {
  if (offsets.length === 0) return
  await withCoordinator(cluster, groupId, (connection) =>
    alterStartOffsetsOn(connection, groupId, offsets),
  )
}

export async function alterStartOffsetsOn(
  connection: Connection,
  groupId: string,
  offsets: readonly StartOffset[],
): Promise<void> {
  const topics = byTopic(offsets).map(([topicName, entries]) => ({
    topicName,
    partitions: entries.map(({ partition, offset }) => {
      return { partitionIndex: partition, startOffset: offset }
    }),
  }))
  const response = await connection.request(apis.alterShareGroupOffsets, { groupId, topics })
  const operation = `reset offsets of share group ${groupId}`
  const { address } = connection
  checkErrorCode(response.errorCode, operation, { message: response.errorMessage, address })
  for (const { topicName: topic, partitions } of response.responses) {
    for (const { partitionIndex: partition, errorCode, errorMessage: message } of partitions) {
      const subject = `${operation} in ${formatPartition({ topic, partition })}`
      checkErrorCode(errorCode, subject, { message, address })
    }
  }
}

export function deleteStartOffsets(
  cluster: Cluster,
  groupId: string,
  topicNames: readonly string[],
): Promise<void> {
  return withCoordinator(cluster, groupId, async (connection) => {
    const topics = topicNames.map((topicName) => ({ topicName }))
    const response = await connection.request(apis.deleteShareGroupOffsets, { groupId, topics })
    const operation = `delete offsets of share group ${groupId}`
    const { address } = connection
    checkErrorCode(response.errorCode, operation, { message: response.errorMessage, address })
    for (const { topicName, errorCode, errorMessage: message } of response.responses)
      checkErrorCode(errorCode, `${operation} in ${topicName}`, { message, address })
  })
}
