import { min } from '@naru/base'
import type { CommittedOffset, GroupOffsets } from '@naru/group-coordinator'
import type { MetadataImage } from '@naru/metadata'
import {
  isError,
  type KafkaError,
  kafkaErrors,
  type TopicPartition,
  zeroTopicId,
} from '@naru/model'
import { defineHandler, type HandlerContext } from '@naru/network'
import { onGroup, onTopic } from '@naru/pipeline'
import { apis, type RequestOf, type ResponseOf } from '@naru/protocol'
import type { Ports } from '../ports.ts'

type RequestedGroup = RequestOf<typeof apis.offsetFetch>['groups'][number]
type RequestedTopic = NonNullable<RequestedGroup['topics']>[number]
type FetchedGroup = ResponseOf<typeof apis.offsetFetch>['groups'][number]
type FetchedTopic = FetchedGroup['topics'][number]

type FetchPorts = Pick<Ports, 'executor' | 'groups' | 'metadata' | 'access' | 'restoredEnds'>

export function offsetFetch(ports: FetchPorts) {
  return defineHandler(apis.offsetFetch, async (request, context) => {
    const success = { errorCode: kafkaErrors.NONE.code }
    const fetchAll = (all: RequestedGroup[]) =>
      ports.executor.query(all, (group) =>
        fetchGroup(group, { context, requireStable: request.requireStable }, ports),
      )
    if (context.apiVersion < 8) {
      const { groupId } = request
      const topics = request.topics?.map((topic) => ({ ...topic, topicId: zeroTopicId })) ?? null
      const requested = { groupId, memberId: null, memberEpoch: -1, topics }
      const { errorCode, topics: fetched } = (await fetchAll([requested]))[0] as FetchedGroup
      return { ...success, errorCode, topics: fetched, groups: [] }
    }
    const groups = await fetchAll(request.groups)
    return { ...success, topics: [], groups }
  })
}

async function fetchGroup(
  { groupId, memberId, memberEpoch: generationId, topics }: RequestedGroup,
  { context, requireStable }: { context: HandlerContext; requireStable: boolean },
  ports: FetchPorts,
): Promise<FetchedGroup> {
  const { groups, metadata, access } = ports
  const member = memberId === null ? undefined : { memberId, generationId, groupInstanceId: null }
  let unstable: readonly TopicPartition[] = []
  const offsets =
    access?.check(context, onGroup('DESCRIBE', groupId)) ??
    (await groups.execute<GroupOffsets>(groupId, (coordinator, respond) => {
      if (requireStable) unstable = coordinator.unstablePartitions(groupId)
      coordinator.fetchOffsets(groupId, respond, member)
    }))
  const groupError = (error: KafkaError) => {
    const repeated = isRepeatedPerPartition(error, context.apiVersion) ? (topics ?? []) : []
    const errorTopics = repeated.map((topic) => errorTopic(topic, error))
    return { groupId, errorCode: error.code, topics: errorTopics }
  }
  // Like Kafka, for clients that look for the coordinator again only after NOT_COORDINATOR.
  if (isError(offsets, kafkaErrors.COORDINATOR_NOT_AVAILABLE))
    return groupError(kafkaErrors.NOT_COORDINATOR)
  if (isError(offsets)) return groupError(offsets)
  const fetched =
    topics?.map((topic) => fetchedTopic(topic, offsets, context, ports)) ??
    allTopics(offsets, metadata.image).filter(
      ({ name }) => access?.mayDescribe(context, name) ?? true,
    )
  // A request for all offsets must not fail because one partition is offline.
  if (!(await clampToRestoredEnds(fetched, { groupId, offsets }, ports)) && topics !== null)
    return groupError(kafkaErrors.COORDINATOR_LOAD_IN_PROGRESS)
  return {
    groupId,
    errorCode: kafkaErrors.NONE.code,
    topics: withoutUnstable(fetched, unstable),
  }
}

/**
 * Whether each requested partition carries the error of its group. Version 1 has no other field.
 *
 * Later versions have a top-level error, with which Kafka sends no partitions. But aiokafka 0.14
 * reads only the partitions, and takes a missing one to have no committed offset. If the
 * coordinator moved just after a rebalance, the consumer would skip to the end of the log.
 * Versions from 8 on have another layout, which such clients do not read.
 */
function isRepeatedPerPartition(error: KafkaError, apiVersion: number): boolean {
  return apiVersion < 2 || (apiVersion < 8 && error.retriable)
}

/**
 * Corrects offsets that were committed before a restore. If a group had committed 120 and the
 * partition was restored to 100, it gets 100, or it would skip the new records that reuse those
 * offsets. Resolves with false if one of the restored ends is unknown.
 */
async function clampToRestoredEnds(
  topics: FetchedTopic[],
  { groupId, offsets }: { groupId: string; offsets: GroupOffsets },
  { metadata: { image }, groups, restoredEnds }: FetchPorts,
): Promise<boolean> {
  const { history } = image
  if (history === undefined) return true
  const outdated = topics.flatMap(({ name: topic, partitions }) =>
    partitions.flatMap((fetched, index) => {
      const { partitionIndex: partition, committedOffset } = fetched
      const committed = committedOffset > 0n ? offsets.get(topic)?.get(partition) : undefined
      const isOutdated = committed && committed.commitTimestamp < history.id && isBare(committed)
      const exists = image.topics.get(topic)?.partitions[partition] !== undefined
      if (!isOutdated || !exists) return []
      return { topic, partition, timestamp: committed.commitTimestamp, fetched, partitions, index }
    }),
  )
  // Several restores may have followed a commit. Its record's leader epoch shows which came first.
  const epochs = new Map<bigint, number>()
  for (const timestamp of new Set(outdated.map((it) => it.timestamp))) {
    const epoch = await groups.leaderEpochAt(groupId, timestamp)
    if (isError(epoch)) return false
    epochs.set(timestamp, epoch)
  }
  const ends = await restoredEnds(
    outdated.map((it) => ({ ...it, leaderEpoch: epochs.get(it.timestamp) ?? -1 })),
  )
  for (const [position, { fetched, partitions, index }] of outdated.entries()) {
    const end = ends[position] ?? fetched.committedOffset
    partitions[index] = { ...fetched, committedOffset: min(fetched.committedOffset, end) }
  }
  return !ends.includes(undefined)
}

/**
 * Whether the broker must correct the offset. With a leader epoch, the client finds a truncation
 * itself (KIP-320). Metadata belongs to exactly the committed offset, and Streams and Connect use
 * it to detect a restore themselves.
 */
function isBare({ leaderEpoch, metadata }: CommittedOffset): boolean {
  return leaderEpoch < 0 && metadata === ''
}

/** Makes the consumer retry the partitions whose offsets a transaction may yet change (KIP-447). */
function withoutUnstable(
  topics: FetchedTopic[],
  unstable: readonly TopicPartition[],
): FetchedTopic[] {
  if (unstable.length === 0) return topics
  const names = new Set(unstable.map(({ topic, partition }) => `${topic}-${partition}`))
  const errorCode = kafkaErrors.UNSTABLE_OFFSET_COMMIT.code
  return topics.map((topic) => ({
    ...topic,
    partitions: topic.partitions.map((fetched) =>
      fetched.errorCode === kafkaErrors.NONE.code &&
      names.has(`${topic.name}-${fetched.partitionIndex}`)
        ? { ...fetchedPartition(fetched.partitionIndex, undefined), errorCode }
        : fetched,
    ),
  }))
}

function fetchedTopic(
  topic: RequestedTopic,
  offsets: GroupOffsets,
  context: HandlerContext,
  { metadata, access }: FetchPorts,
): FetchedTopic {
  const { topicId, partitionIndexes } = topic
  const byId = context.apiVersion >= 10
  const name = byId ? metadata.image.topicsById.get(topicId)?.name : topic.name
  if (name === undefined) return errorTopic(topic, kafkaErrors.UNKNOWN_TOPIC_ID)
  const denial = access?.check(context, onTopic('DESCRIBE', name))
  if (denial !== undefined) return errorTopic(topic, denial)
  const committed = offsets.get(name)
  const partitions = partitionIndexes.map((index) =>
    fetchedPartition(index, unlessOrphaned(committed?.get(index), metadata.image)),
  )
  return { name, topicId, partitions }
}

function allTopics(offsets: GroupOffsets, image: MetadataImage): FetchedTopic[] {
  return [...offsets].map(([name, partitions]) => ({
    name,
    topicId: image.topics.get(name)?.topicId ?? zeroTopicId,
    partitions: [...partitions].map(([index, committed]) =>
      fetchedPartition(index, unlessOrphaned(committed, image)),
    ),
  }))
}

/** The offsets of a deleted topic are removed gradually, and must not apply to its successor. */
function unlessOrphaned(committed: CommittedOffset | undefined, { topicsById }: MetadataImage) {
  const topicId = committed?.topicId ?? zeroTopicId
  return topicId === zeroTopicId || topicsById.has(topicId) ? committed : undefined
}

function errorTopic({ name, topicId, partitionIndexes }: RequestedTopic, { code }: KafkaError) {
  const partitions = partitionIndexes.map((index) => {
    return { ...fetchedPartition(index, undefined), errorCode: code }
  })
  return { name, topicId, partitions }
}

function fetchedPartition(partitionIndex: number, committed: CommittedOffset | undefined) {
  return {
    partitionIndex,
    committedOffset: committed?.offset ?? -1n,
    committedLeaderEpoch: committed?.leaderEpoch ?? -1,
    metadata: committed?.metadata ?? '',
    errorCode: kafkaErrors.NONE.code,
  }
}
