import { DecodeError } from '@naru/base'
import { isError, kafkaErrors, zeroTopicId } from '@naru/model'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { emptyImage } from '../image.ts'
import { replay } from '../records/replay.ts'
import { supportedFeatures } from '../settings/feature-levels.ts'
import { idOf, settingsWith, TestCluster } from '../testing/cluster.ts'
import { decodeCommand, decodeResult, encodeCommand, encodeResult } from './command-codec.ts'
import { type Command, decide } from './commands.ts'

const id = idOf(1)
const context = { index: 7n, nowMs: 1_000, settings: settingsWith(), features: supportedFeatures }

const commands: Command[] = [
  {
    type: 'createTopic',
    topic: {
      name: 'orders',
      partitions: -1,
      replicationFactor: -1,
      assignments: [{ partition: 0, replicas: [1, 2] }],
      configs: [{ name: 'retention.ms', value: null }],
    },
    topicId: id,
    validateOnly: true,
  },
  { type: 'deleteTopic', name: null, topicId: id },
  { type: 'deleteTopic', name: 'orders', topicId: zeroTopicId },
  { type: 'createPartitions', name: 'orders', count: 3, assignments: null, validateOnly: false },
  { type: 'createPartitions', name: 'orders', count: 3, assignments: [[1]], validateOnly: false },
  {
    type: 'alterTopicConfig',
    topic: 'orders',
    changes: [
      { name: 'a', operation: 'subtract', value: 'b' },
      { name: 'c', operation: 'delete', value: null },
    ],
    validateOnly: false,
  },
  {
    type: 'replaceTopicConfig',
    topic: 'orders',
    configs: [{ name: 'a', value: 'b' }],
    validateOnly: false,
  },
  {
    type: 'alterBrokerConfig',
    broker: '1',
    changes: [{ name: 'a', operation: 'set', value: 'b' }],
    validateOnly: true,
  },
  { type: 'allocateProducerIds' },
  { type: 'registerBroker', ...new TestCluster(1).registration(1, { rack: 'r' }) },
  { type: 'fenceBroker', nodeId: 1, brokerEpoch: 2n, cause: 'why' },
  { type: 'unfenceBroker', nodeId: 1, brokerEpoch: 2n },
  { type: 'controlledShutdown', nodeId: 1, brokerEpoch: 2n },
  { type: 'reportOfflineDirectories', nodeId: 1, brokerEpoch: 2n, directories: [id] },
  {
    type: 'reportLostReplicas',
    nodeId: 1,
    brokerEpoch: 2n,
    isStarting: true,
    replicas: [{ topicId: id, partition: 3, lost: 'end' }],
  },
  { type: 'unregisterBroker', nodeId: 1 },
  { type: 'confirmDeletion', nodeId: 1, deletions: [{ topicId: id, partition: -1 }] },
  {
    type: 'alterPartition',
    nodeId: 1,
    brokerEpoch: 2n,
    partitions: [
      {
        topicId: id,
        partition: 0,
        leaderEpoch: 3,
        partitionEpoch: 4,
        isr: [{ nodeId: 1, brokerEpoch: -1n }],
        isRecovering: true,
        hasFlushed: true,
        bump: true,
      },
    ],
  },
  {
    type: 'electLeaders',
    kind: 'unclean',
    isManual: true,
    partitions: [
      {
        topicId: id,
        partition: 0,
        candidates: [{ nodeId: 1, brokerEpoch: 2n, lastEpoch: 3, logEndOffset: 4n }],
      },
    ],
  },
  {
    type: 'reassignPartitions',
    allowReplicationFactorChange: true,
    partitions: [
      { topicId: id, partition: 0, replicas: [2, 1] },
      { topicId: id, partition: 1, replicas: null },
    ],
  },
  {
    type: 'updateFeatures',
    updates: [{ name: 'metadata.version', level: 30, upgradeType: 1 }],
    validateOnly: true,
  },
]

it.each(commands)('$type round-trips through the codec', (command) => {
  expect(decodeCommand(encodeCommand(command))).toEqual(command)
})

it('responses and rejections round-trip through the codec', () => {
  const created = { topicId: id, partitions: 3, replicationFactor: 2 }
  expect(decodeResult('createTopic', encodeResult('createTopic', created))).toEqual(created)
  const block = { firstProducerId: 2n ** 62n, count: 1000 }
  const bytes = encodeResult('allocateProducerIds', block)
  expect(decodeResult('allocateProducerIds', bytes)).toEqual(block)
  const rejected = kafkaErrors.TOPIC_ALREADY_EXISTS.withMessage('Topic exists')
  expect(decodeResult('createTopic', encodeResult('createTopic', rejected))).toEqual(rejected)
})

it('corrupt or truncated commands fail with DecodeError', async () => {
  const tryDecode = (bytes: Buffer) => {
    try {
      return decodeCommand(bytes)
    } catch (error) {
      expect(error).toBeInstanceOf(DecodeError)
      return undefined
    }
  }
  const corrupted = fc
    .record({ command: fc.constantFrom(...commands), index: fc.nat(), byte: fc.nat(255) })
    .map(({ command, index, byte }) => {
      const bytes = encodeCommand(command)
      bytes[index % bytes.length] = byte
      return bytes
    })
  await fc.assert(
    fc.property(
      fc.oneof(fc.uint8Array(), corrupted),
      (bytes) => void tryDecode(Buffer.from(bytes)),
    ),
  )
  for (const command of commands) {
    const bytes = encodeCommand(command)
    expect(tryDecode(Buffer.concat([bytes, Buffer.from([0])]))).toBeUndefined()
    for (let size = 0; size < bytes.length; size++) {
      expect(tryDecode(bytes.subarray(0, size))).toBeUndefined()
    }
  }
})

it('producer id blocks never overlap or overflow', () => {
  const image = emptyImage()
  const seen: bigint[] = []
  for (let i = 0; i < 3; i++) {
    const { records, response } = decide(image, { type: 'allocateProducerIds' }, context)
    if (!isError(response)) seen.push(response.firstProducerId)
    for (const record of records) replay(image, record)
  }
  expect(seen).toEqual([0n, 1000n, 2000n])
  image.nextProducerId = 2n ** 63n - 999n
  const { records, response } = decide(image, { type: 'allocateProducerIds' }, context)
  expect(isError(response)).toBe(true)
  expect(records).toEqual([])
})

it('validateOnly responds without writing records', () => {
  const { image } = new TestCluster(1)
  const topic = {
    name: 'orders',
    partitions: -1,
    replicationFactor: -1,
    assignments: [],
    configs: [],
  }
  const create = (validateOnly: boolean) =>
    decide(image, { type: 'createTopic', topic, topicId: id, validateOnly }, context)
  const response = { topicId: id, partitions: 2, replicationFactor: 1 }
  expect(create(true)).toEqual({ records: [], response })
  expect(create(false)).toMatchObject({ records: { length: 4 }, response })
})

it('a batch starts with its timestamp and cause', () => {
  const cluster = new TestCluster(1)
  cluster.nowMs = 5_000
  cluster.topic([1])
  const changeRecord = (cause: string) => ({ type: 'change', timestampMs: 5_000n, cause })
  expect(cluster.records[0]).toEqual(changeRecord('createTopic'))
  cluster.fence(1)
  expect(cluster.records[0]).toEqual(changeRecord('session timeout'))
})

it('createTopic retries are deduplicated by topic id', () => {
  const cluster = new TestCluster(1)
  cluster.topic([1])
  const topic = { partitions: 1, replicationFactor: 1, assignments: [], configs: [] }
  const create = { type: 'createTopic', topicId: id, validateOnly: false } as const
  const retried = cluster.run({ ...create, topic: { ...topic, name: 'orders' } })
  expect(retried).toEqual({ topicId: id, partitions: 1, replicationFactor: 1 })
  expect(cluster.records).toEqual([])
  // The same name with another id is a separate request; reusing an id is invalid.
  const other = { ...create, topicId: idOf(9), topic: { ...topic, name: 'orders' } }
  expect(cluster.errorOf(other)).toBe(kafkaErrors.TOPIC_ALREADY_EXISTS.name)
  const reusedId = { ...create, topic: { ...topic, name: 'others' } }
  expect(cluster.errorOf(reusedId)).toBe(kafkaErrors.INVALID_REQUEST.name)
})

it('the default replication factor is capped at the broker count unless configured', () => {
  const cluster = new TestCluster(1, 2)
  const create = {
    type: 'createTopic',
    topicId: id,
    validateOnly: true,
    topic: { name: 'orders', partitions: 1, replicationFactor: -1, assignments: [], configs: [] },
  } as const
  const defaults = { partitions: 1, replicationFactor: 3 }
  cluster.settings = {
    ...cluster.settings,
    defaults: { ...defaults, isReplicationFactorSet: true },
  }
  expect(cluster.errorOf(create)).toBe(kafkaErrors.INVALID_REPLICATION_FACTOR.name)
  cluster.settings = {
    ...cluster.settings,
    defaults: { ...defaults, isReplicationFactorSet: false },
  }
  expect(cluster.run(create)).toMatchObject({ replicationFactor: 2 })
})

it('deletes a topic by name or id unless deletion is disabled', () => {
  const byName = { type: 'deleteTopic', name: 'orders', topicId: zeroTopicId } as const
  const byId = { type: 'deleteTopic', name: null, topicId: id } as const
  for (const command of [byName, byId]) {
    const cluster = new TestCluster(1)
    cluster.topic([1])
    expect(cluster.run(command)).toEqual({ topicId: id, name: 'orders' })
    expect(cluster.image.topics.size).toBe(0)
  }
  const cluster = new TestCluster(1)
  cluster.topic([1])
  cluster.settings = { ...cluster.settings, isDeletionEnabled: false }
  expect(cluster.errorOf(byName)).toBe(kafkaErrors.TOPIC_DELETION_DISABLED.name)
})

it('a retried createTopic returns the original response', () => {
  const cluster = new TestCluster(1, 2)
  const create = {
    type: 'createTopic',
    topic: { name: 'a', partitions: 3, replicationFactor: 2, assignments: [], configs: [] },
    topicId: idOf(9),
    validateOnly: false,
  } as const
  const first = cluster.runOrThrow(create)
  expect(cluster.runOrThrow(create)).toEqual(first)
  expect(cluster.records).toEqual([])
})

it('a createTopic retried after deletion does not recreate the topic', () => {
  const cluster = new TestCluster(1, 2)
  const create = {
    type: 'createTopic',
    topic: { name: 'a', partitions: 3, replicationFactor: 2, assignments: [], configs: [] },
    topicId: idOf(9),
    validateOnly: false,
  } as const
  cluster.runOrThrow(create)
  cluster.runOrThrow({ type: 'deleteTopic', name: 'a', topicId: idOf(0) })
  const expected = { topicId: idOf(9), partitions: 3, replicationFactor: 2 }
  expect(cluster.runOrThrow(create)).toEqual(expected)
  expect(cluster.image.topics.has('a')).toBe(false)
  // The same holds after all replicas have been deleted.
  const deletions = [{ topicId: idOf(9), partition: -1 }]
  for (const nodeId of [1, 2]) cluster.runOrThrow({ type: 'confirmDeletion', nodeId, deletions })
  expect(cluster.image.deletedTopics.size).toBe(0)
  expect(cluster.runOrThrow(create)).toEqual(expected)
  expect(cluster.image.topics.has('a')).toBe(false)
})
