import type { TopicImage } from '@naru/metadata'
import { TestCluster } from '@naru/metadata/testing'
import { type KafkaError, kafkaErrorByCode, kafkaErrors } from '@naru/model'
import type { Handler, HandlerContext } from '@naru/network'
import { type Action, onTopic } from '@naru/pipeline'
import type { ShareProgress, ShareStateStore } from '@naru/shares'
import { expect, it, vi } from 'vitest'
import { BatchExecutor } from '../batch-executor.ts'
import type { Ports } from '../ports.ts'
import { LocalGroups } from '../testing/local-groups.ts'
import { alterShareGroupOffsets } from './alter-share-group-offsets.ts'
import { deleteGroups } from './delete-groups.ts'
import { deleteShareGroupOffsets } from './delete-share-group-offsets.ts'
import { describeShareGroupOffsets } from './describe-share-group-offsets.ts'
import { shareGroupHeartbeat } from './share-group-heartbeat.ts'

const { TOPIC_AUTHORIZATION_FAILED, UNKNOWN_TOPIC_OR_PARTITION } = kafkaErrors
const context = { principal: 'User:a', clientId: 'c', clientAddress: '::1' } as HandlerContext

function setUp({ isTopicDenied = false, highWatermark = 20n as bigint | null } = {}) {
  const cluster = new TestCluster(1)
  cluster.topic([1])
  const { name: topicName, topicId } = cluster.image.topics.values().next().value as TopicImage
  const position = { startOffset: 3n, endOffset: 12n, unfinishedCount: 2, leaderEpoch: 4 }
  const progress: ShareProgress[] = [{ topicId, partition: 0, deletedCount: 0n, ...position }]
  const shareState = {
    describe: async () => progress,
    locate: vi.fn<ShareStateStore['locate']>(async (offset) =>
      offset.startOffset > 20n ? kafkaErrors.OFFSET_OUT_OF_RANGE : { ...offset, lineage: [] },
    ),
    reset: vi.fn<ShareStateStore['reset']>(async () => undefined),
    delete: vi.fn<ShareStateStore['delete']>(async () => undefined),
  }
  const topicActions = [onTopic('READ', topicName), onTopic('DESCRIBE', topicName)]
  const isDenied = (action: Action) =>
    isTopicDenied &&
    topicActions.some((denied) => JSON.stringify(denied) === JSON.stringify(action))
  const ports = {
    executor: new BatchExecutor({ monotonic: () => 0, setImmediate() {} }),
    groups: new LocalGroups(cluster),
    metadata: { image: cluster.image },
    shareState,
    queueTopics: { add: vi.fn(async () => {}), remove: async () => undefined },
    groupConfigs: { overrideOf: () => 'queue' },
    highWatermarks: async () => [highWatermark ?? undefined],
    access: {
      check: (_: unknown, action: Action) =>
        isDenied(action) ? TOPIC_AUTHORIZATION_FAILED : undefined,
      allows: (_: unknown, action: Action) => !isDenied(action),
      mayDescribe: () => !isTopicDenied,
    },
  } as unknown as Ports
  const call = async (handler: (ports: Ports) => Handler, request: object) =>
    (await handler(ports).handle(request, context)) as Record<string, unknown>
  const nameOf = (response: unknown) =>
    kafkaErrorByCode((response as { errorCode: number }).errorCode).name
  return {
    topicName,
    topicId,
    shareState,
    queueTopics: ports.queueTopics,
    failOver: () => Object.assign(ports.groups, { execute: bindExecute(new LocalGroups(cluster)) }),
    describe: (topics: object[] | null) =>
      call(describeShareGroupOffsets, { groups: [{ groupId: 'g', topics }] }),
    alter: (...offsets: [partitionIndex: number, startOffset: bigint][]) => {
      const partitions = offsets.map(([partitionIndex, startOffset]) => ({
        partitionIndex,
        startOffset,
      }))
      return call(alterShareGroupOffsets, { groupId: 'g', topics: [{ topicName, partitions }] })
    },
    deleteOffsets: () =>
      call(deleteShareGroupOffsets, {
        groupId: 'g',
        topics: [{ topicName }, { topicName: 'unknown' }],
      }),
    deleteGroup: async () =>
      nameOf(((await call(deleteGroups, { groupsNames: ['g'] }))['results'] as object[])[0]),
    join: async () => {
      const member = { groupId: 'g', memberId: 'm', memberEpoch: 0, rackId: null }
      return nameOf(
        await call(shareGroupHeartbeat, { ...member, subscribedTopicNames: [topicName] }),
      )
    },
  }
}

const bindExecute = (groups: LocalGroups) => groups.execute.bind(groups)
const failed = ({ code }: KafkaError) => ({ errorCode: code })

it.each([
  [20n, 10n],
  [11n, 2n],
  [null, -1n],
])('reports a high watermark of %s as a lag of %s', async (highWatermark, lag) => {
  const partitions = [{ partitionIndex: 0, startOffset: 3n, leaderEpoch: 4, lag }]
  expect(await setUp({ highWatermark }).describe(null)).toMatchObject({
    groups: [{ topics: [{ partitions }] }],
  })
})

it('resets the valid partitions of a request, and rejects the others', async () => {
  const { alter, shareState, topicId } = setUp()
  const partitions = [
    { errorCode: 0 },
    failed(UNKNOWN_TOPIC_OR_PARTITION),
    failed(kafkaErrors.INVALID_REQUEST),
    failed(kafkaErrors.OFFSET_OUT_OF_RANGE),
  ]
  expect(await alter([0, 5n], [9, 5n], [0, -1n], [0, 21n])).toMatchObject({
    responses: [{ partitions }],
  })
  const offsets = [{ topicId, partition: 0, startOffset: 5n, lineage: [] }]
  expect(shareState.reset.mock.calls).toEqual([
    [{ groupId: 'g', principal: 'User:a', offsets }, expect.any(Function)],
  ])
})

it('gives up a reset once another coordinator can admit members', async () => {
  const { alter, failOver, shareState } = setUp()
  shareState.reset.mockImplementationOnce(async (_, check) => {
    expect(await check()).toBeUndefined()
    failOver()
    return check()
  })
  expect(await alter([0, 5n])).toMatchObject(failed(kafkaErrors.NOT_COORDINATOR))
})

it('neither shows nor changes the state of a topic that the caller may not access', async () => {
  const { alter, describe, deleteOffsets, shareState, topicName } = setUp({ isTopicDenied: true })
  const denied = failed(TOPIC_AUTHORIZATION_FAILED)
  expect(await describe(null)).toMatchObject({ groups: [{ topics: [] }] })
  expect(await describe([{ topicName, partitions: [0] }])).toMatchObject({
    groups: [{ topics: [{ partitions: [{ ...denied, startOffset: -1n, lag: -1n }] }] }],
  })
  expect(await alter([0, 5n])).toMatchObject({ responses: [{ partitions: [denied] }] })
  expect(await deleteOffsets()).toMatchObject({
    responses: [denied, failed(UNKNOWN_TOPIC_OR_PARTITION)],
  })
  expect(shareState.reset).not.toHaveBeenCalled()
  expect(shareState.delete).not.toHaveBeenCalled()
})

it('leaves the state of a group with members unchanged', async () => {
  const { alter, deleteGroup, deleteOffsets, join, shareState } = setUp()
  await join()
  expect(await alter([0, 5n])).toMatchObject(failed(kafkaErrors.NON_EMPTY_GROUP))
  expect(await deleteOffsets()).toMatchObject(failed(kafkaErrors.NON_EMPTY_GROUP))
  expect(await deleteGroup()).toBe('NON_EMPTY_GROUP')
  expect(shareState.reset).not.toHaveBeenCalled()
  expect(shareState.delete).not.toHaveBeenCalled()
})

it('deletes a group only after its state, and admits no member in between', async () => {
  const { alter, deleteGroup, join, shareState } = setUp()
  await alter([0, 5n])
  shareState.delete.mockImplementationOnce(async () => {
    expect(await join()).toBe('COORDINATOR_LOAD_IN_PROGRESS')
    return kafkaErrors.COORDINATOR_NOT_AVAILABLE
  })
  expect(await deleteGroup()).toBe('COORDINATOR_NOT_AVAILABLE')
  expect(await deleteGroup()).toBe('NONE')
  expect(await deleteGroup()).toBe('GROUP_ID_NOT_FOUND')
  expect(shareState.delete.mock.calls.map(([request]) => request)).toEqual([
    { groupId: 'g' },
    { groupId: 'g' },
  ])
  expect(await join()).toBe('NONE')
})

it.each([false, true])(
  'a queue keeps a topic only with READ (denied: %s)',
  async (isTopicDenied) => {
    const { join, queueTopics, topicName } = setUp({ isTopicDenied })
    await join()
    expect(queueTopics.add).toHaveBeenCalledWith('g', isTopicDenied ? [] : [topicName])
  },
)
