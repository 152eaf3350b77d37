import { max } from '@naru/base'
import { isError, kafkaErrors, type Result, topicPartitionKey, zeroTopicId } from '@naru/model'
import { defineHandler, type HandlerContext } from '@naru/network'
import { onGroup, onTopic } from '@naru/pipeline'
import { apis, type RequestOf, type ResponseOf } from '@naru/protocol'
import type { ShareProgress } from '@naru/shares'
import { errorFields } from '../error-fields.ts'
import type { Ports } from '../ports.ts'

type DescribePorts = Pick<
  Ports,
  'executor' | 'metadata' | 'shareState' | 'highWatermarks' | 'access' | 'groupConfigs'
>
type GroupRequest = RequestOf<typeof apis.describeShareGroupOffsets>['groups'][number]
type TopicRequest = NonNullable<GroupRequest['topics']>[number]
type DescribedTopic = ResponseOf<
  typeof apis.describeShareGroupOffsets
>['groups'][number]['topics'][number]

/** As in Kafka, an unknown group or partition has no start offset, which is not an error. */
const noPosition = { startOffset: -1n, leaderEpoch: 0, lag: -1n }

export function describeShareGroupOffsets(ports: DescribePorts) {
  return defineHandler(apis.describeShareGroupOffsets, async (request, context) => {
    const groups = await ports.executor.query(request.groups, async (group) => {
      const topics = await describeGroup(ports, group, context)
      return isError(topics)
        ? { groupId: group.groupId, topics: [], ...errorFields(topics) }
        : { groupId: group.groupId, topics, ...errorFields(undefined) }
    })
    return { groups }
  })
}

async function describeGroup(
  ports: DescribePorts,
  { groupId, topics, details }: GroupRequest,
  context: HandlerContext,
): Promise<Result<DescribedTopic[]>> {
  const { metadata, shareState, access } = ports
  const countsDelayed = details?.countsDelayed
  const progress =
    access?.check(context, onGroup('DESCRIBE', groupId)) ??
    (groupId === ''
      ? kafkaErrors.INVALID_GROUP_ID
      : await shareState.describe(groupId, { countsDelayed }))
  if (isError(progress)) return progress
  const positions = await positionsOf(ports, progress, { hasDetails: details !== undefined })
  const delayed = countsDelayed ? delayedOf(ports, groupId, progress, positions) : undefined
  const requested = topics ?? visibleTopics(ports, progress, context)
  return requested.map(({ topicName, partitions }) => {
    const denial = access?.check(context, onTopic('DESCRIBE', topicName))
    const topicId =
      (denial ? undefined : metadata.image.topics.get(topicName)?.topicId) ?? zeroTopicId
    return {
      topicName,
      topicId,
      delayed:
        delayed &&
        partitions.flatMap((index) => delayed.get(topicPartitionKey(topicId, index)) ?? []),
      partitions: partitions.map((partitionIndex) => ({
        partitionIndex,
        ...(positions.get(topicPartitionKey(topicId, partitionIndex)) ?? noPosition),
        ...errorFields(denial),
      })),
    }
  })
}

/** The lag (KIP-1226) is -1 while the partition's leader is unreachable. */
async function positionsOf(
  { highWatermarks }: DescribePorts,
  progress: readonly ShareProgress[],
  { hasDetails }: { hasDetails: boolean },
) {
  const ends = await highWatermarks(progress)
  return new Map(
    progress.map((entry, index) => {
      const { topicId, partition, startOffset, endOffset, unfinishedCount } = entry
      const deletedCount = (hasDetails && entry.deletedCount) || undefined
      // After an offset reset, no leader has written the state. Kafka reports epoch 0.
      const leaderEpoch = Math.max(0, entry.leaderEpoch)
      const end = ends[index]
      const lag = end === undefined ? -1n : max(0n, end - endOffset) + BigInt(unfinishedCount)
      return [
        topicPartitionKey(topicId, partition),
        { startOffset, leaderEpoch, lag, deletedCount },
      ]
    }),
  )
}

function delayedOf(
  { groupConfigs }: DescribePorts,
  groupId: string,
  progress: readonly ShareProgress[],
  positions: ReadonlyMap<string, { readonly lag: bigint }>,
) {
  const ignoresDelays =
    Number(groupConfigs.overrideOf(groupId, 'naru.share.delivery.delay.max.ms')) === 0
  return new Map(
    progress.flatMap(({ topicId, partition, endOffset, unfinishedCount, delayedCount: count }) => {
      const key = topicPartitionKey(topicId, partition)
      const { lag } = positions.get(key) ?? noPosition
      if (count === undefined || lag < 0n) return []
      const unreadCount = ignoresDelays ? 0n : lag - BigInt(unfinishedCount)
      return [[key, { partitionIndex: partition, count, unreadOffset: endOffset, unreadCount }]]
    }),
  )
}

function visibleTopics(
  { metadata, access }: DescribePorts,
  progress: readonly ShareProgress[],
  context: HandlerContext,
): TopicRequest[] {
  return [...Map.groupBy(progress, ({ topicId }) => topicId)].flatMap(([topicId, entries]) => {
    const topicName = metadata.image.topicsById.get(topicId)?.name
    if (topicName === undefined || access?.mayDescribe(context, topicName) === false) return []
    return {
      topicName,
      partitions: entries.map(({ partition }) => partition).sort((a, b) => a - b),
    }
  })
}
