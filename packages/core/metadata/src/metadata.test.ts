import { isError, kafkaErrors } from '@naru/model'
import * as fc from 'fast-check'
import { describe, expect, it, vi } from 'vitest'
import { emptyImage, type MetadataImage } from './image.ts'
import { imageRecords } from './records/image-records.ts'
import {
  decodeMetadataRecords,
  encodeMetadataRecords,
  type MetadataRecord,
} from './records/records.ts'
import { replay } from './records/replay.ts'
import { decideTopicConfig } from './settings/configs.ts'
import { idOf, settingsWith, TestCluster } from './testing/cluster.ts'
import { decideCreatePartitions, decideCreateTopic, type NewTopic } from './topics/topics.ts'

const options = { topicId: idOf(2), settings: settingsWith(), index: 1n, nowMs: 0, features: [] }

function imageWith(...nodeIds: number[]): MetadataImage {
  return new TestCluster(...nodeIds).image
}

const topic = (changes: Partial<NewTopic> = {}): NewTopic => ({
  name: 'orders',
  partitions: 3,
  replicationFactor: 1,
  assignments: [],
  configs: [],
  ...changes,
})

function createTopic(image: MetadataImage, changes: Partial<NewTopic> = {}) {
  const result = decideCreateTopic(image, topic(changes), options)
  if (!isError(result)) for (const record of result.records) replay(image, record)
  return result
}

const errorOf = (result: object) => (isError(result) ? result.name : undefined)

describe('decideCreateTopic()', () => {
  it('uses the defaults for -1', () => {
    const image = imageWith(1)
    expect(createTopic(image, { partitions: -1, replicationFactor: -1 })).toMatchObject({
      partitions: 2,
    })
    expect(image.topics.get('orders')?.partitions).toHaveLength(2)
  })

  it.each<[string, Partial<NewTopic>]>([
    ['INVALID_TOPIC_EXCEPTION', { name: 'no spaces' }],
    ['INVALID_TOPIC_EXCEPTION', { name: '..' }],
    ['INVALID_REQUEST', { name: '__cluster_metadata' }],
    ['INVALID_PARTITIONS', { partitions: 0 }],
    ['INVALID_REPLICATION_FACTOR', { partitions: 0, replicationFactor: 0 }],
    ['INVALID_CONFIG', { configs: [{ name: 'retention.ms', value: null }] }],
    ['POLICY_VIOLATION', { partitions: 10_001 }],
    ['INVALID_REPLICATION_FACTOR', { replicationFactor: 0 }],
    ['INVALID_REPLICATION_FACTOR', { replicationFactor: 2 }],
    ['INVALID_CONFIG', { configs: [{ name: 'retention.mss', value: '1' }] }],
    ['INVALID_CONFIG', { configs: [{ name: 'remote.storage.enable', value: 'true' }] }],
    ['INVALID_CONFIG', { configs: [{ name: 'segment.bytes', value: 'big' }] }],
    ['INVALID_REQUEST', { assignments: [{ partition: 0, replicas: [1] }] }],
  ])('rejects with %s: %j', (name, changes) => {
    expect(errorOf(createTopic(imageWith(1), changes))).toBe(name)
  })

  it('rejects an existing or colliding name', () => {
    const image = imageWith(1)
    createTopic(image, { name: 'a.b' })
    expect(errorOf(createTopic(image, { name: 'a.b' }))).toBe('TOPIC_ALREADY_EXISTS')
    expect(errorOf(createTopic(image, { name: 'a_b' }))).toBe('INVALID_TOPIC_EXCEPTION')
  })

  it('finds a colliding name without visiting the topics, until that topic is deleted', () => {
    const image = imageWith(1)
    createTopic(image, { name: 'a.b' })
    const visits = (['keys', 'values', 'entries'] as const).map((it) => vi.spyOn(image.topics, it))
    expect(errorOf(createTopic(image, { name: 'a_b' }))).toBe('INVALID_TOPIC_EXCEPTION')
    for (const visit of visits) expect(visit).not.toHaveBeenCalled()
    const topicId = image.topics.get('a.b')?.topicId as string
    replay(image, { type: 'removeTopic', topicId, pendingBrokers: null })
    expect(createTopic(image, { name: 'a_b' })).toMatchObject({ replicationFactor: 1 })
  })

  it('rejects assignments with gaps, duplicates or unknown brokers', () => {
    const errorFor = (...assignments: NewTopic['assignments']) =>
      errorOf(createTopic(imageWith(1, 2), { partitions: -1, replicationFactor: -1, assignments }))
    expect(errorFor({ partition: 1, replicas: [1] })).toBe('INVALID_REPLICA_ASSIGNMENT')
    expect(errorFor({ partition: 0, replicas: [1, 1] })).toBe('INVALID_REPLICA_ASSIGNMENT')
    expect(errorFor({ partition: 0, replicas: [9] })).toBe('INVALID_REPLICA_ASSIGNMENT')
    expect(errorFor({ partition: 0, replicas: [2, 1] })).toBeUndefined()
  })
})

it('decideCreatePartitions() only increases the partition count', () => {
  const image = imageWith(1)
  createTopic(image)
  const grow = (count: number) =>
    decideCreatePartitions(image, { name: 'orders', count, assignments: null }, options)
  expect(errorOf(grow(3))).toBe('INVALID_PARTITIONS')
  expect(grow(5)).toHaveLength(2)
})

it('decideTopicConfig() allows append and subtract only on lists', () => {
  const image = imageWith(1)
  createTopic(image)
  const change = (name: string, operation: 'append' | 'subtract' | 'set', value: string) =>
    decideTopicConfig(image, { topic: 'orders', changes: [{ name, operation, value }] }, options)
  expect(change('cleanup.policy', 'subtract', 'delete')).toMatchObject([{ value: '' }])
  expect(errorOf(change('retention.ms', 'append', '1'))).toBe(kafkaErrors.INVALID_CONFIG.name)
  expect(change('retention.ms', 'set', '1')).toMatchObject([{ value: '1' }])
})

it('decideTopicConfig() canonicalizes values and ignores deletion of unknown keys', () => {
  const image = imageWith(1)
  createTopic(image, { configs: [{ name: 'retention.ms', value: ' +7' }] })
  expect(image.configs.get('2:orders')?.get('retention.ms')).toBe('7')
  const change = (topicName: string, name: string, value: string | null) =>
    decideTopicConfig(
      image,
      {
        topic: topicName,
        changes: [{ name, operation: value === null ? 'delete' : 'set', value }],
      },
      options,
    )
  expect(change('orders', 'preallocate', 'TRUE')).toMatchObject([{ value: 'true' }])
  expect(change('orders', 'no.such.key', null)).toEqual([])
  expect(errorOf(change('orders', 'no.such.key', '1'))).toBe('INVALID_CONFIG')
  expect(errorOf(change('others', 'retention.ms', '1'))).toBe('UNKNOWN_TOPIC_OR_PARTITION')
  expect(errorOf(change('not good', 'retention.ms', '1'))).toBe('INVALID_TOPIC_EXCEPTION')
  expect(errorOf(change('', 'retention.ms', '1'))).toBe('INVALID_REQUEST')
})

it('replaying encoded records reproduces the image for any command sequence', async () => {
  const names = fc.constantFrom('a', 'b', 'c')
  const command = fc.record({
    name: names,
    kind: fc.constantFrom('create', 'grow', 'set', 'remove'),
  })
  await fc.assert(
    fc.property(fc.array(command, { maxLength: 30 }), (commands) => {
      const live = imageWith(1)
      const log: Buffer[] = [encodeMetadataRecords(imageRecords(live))]
      for (const [index, { name, kind }] of commands.entries()) {
        const records = recordsFor(live, name, kind, index)
        log.push(encodeMetadataRecords(records))
        for (const record of records) replay(live, record)
      }
      const replayed = emptyImage()
      for (const bytes of log)
        for (const record of decodeMetadataRecords(bytes)) replay(replayed, record)
      expect(replayed).toEqual(live)
    }),
  )
})

function recordsFor(
  image: MetadataImage,
  name: string,
  kind: string,
  index: number,
): readonly MetadataRecord[] {
  const existing = image.topics.get(name)
  if (kind === 'create') {
    const topicId = Buffer.alloc(16, index + 1).toString('base64url')
    const result = decideCreateTopic(image, topic({ name }), { ...options, topicId })
    return isError(result) ? [] : result.records
  }
  if (existing === undefined) return []
  if (kind === 'remove')
    return [{ type: 'removeTopic', topicId: existing.topicId, pendingBrokers: null }]
  if (kind === 'grow') {
    const count = existing.partitions.length + 1
    const result = decideCreatePartitions(image, { name, count, assignments: null }, options)
    return isError(result) ? [] : result
  }
  const changes = [{ name: 'retention.ms', operation: 'set', value: String(index) }] as const
  const result = decideTopicConfig(image, { topic: name, changes }, options)
  return isError(result) ? [] : result
}
