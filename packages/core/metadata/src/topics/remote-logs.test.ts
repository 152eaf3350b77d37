import { isError, parseTopicConfig, resourceTypes, topicConfigKey } from '@naru/model'
import { beforeEach, describe, expect, it } from 'vitest'
import type { Command } from '../commands/commands.ts'
import { cloneImage, configKey, emptyImage } from '../image.ts'
import { imageRecords, restoreImage } from '../records/image-records.ts'
import { decodeMetadataRecords, encodeMetadataRecords } from '../records/records.ts'
import { remoteStorageKey } from '../settings/static-configs.ts'
import { idOf, settingsWith, TestCluster } from '../testing/cluster.ts'
import { remoteLogIdOf } from './remote-logs.ts'

type Configs = Record<string, string | null>

const tiered = { 'remote.storage.enable': 'true' }
const disabled = { 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' }
let cluster: TestCluster

beforeEach(() => {
  cluster = new TestCluster(1, 2)
  cluster.settings = { ...settingsWith(), hasRemoteStorage: true }
})

/** Returns the message of a rejection. */
function run(command: Command): string | undefined {
  const response = cluster.run(command)
  return isError(response) ? response.message : undefined
}

const changesOf = (configs: Configs) =>
  Object.entries(configs).map(
    ([name, value]) => ({ name, operation: value === null ? 'delete' : 'set', value }) as const,
  )
const alter = (configs: Configs) =>
  run({
    type: 'alterTopicConfig',
    topic: 'orders',
    changes: changesOf(configs),
    validateOnly: false,
  })
const alterBroker = (broker: string, configs: Configs) =>
  run({ type: 'alterBrokerConfig', broker, changes: changesOf(configs), validateOnly: false })
const currentId = () => remoteLogIdOf(cluster.image, idOf(1)) as string
const recordManifest = (remoteLogId: string, partition: number) =>
  run({ type: 'recordManifest', remoteLogId, topicId: idOf(1), partition })
const deleteTopic = () => run({ type: 'deleteTopic', name: 'orders', topicId: idOf(0) })

describe('a remote log id', () => {
  it('is new each time that tiering is enabled, and a tombstone until it is confirmed', () => {
    cluster.topic([1], tiered)
    const first = currentId()
    expect(first).toMatch(/^[\w-]+$/)
    expect(alter({ ...tiered, 'retention.ms': '5' })).toBeUndefined()
    run({ type: 'confirmRemoteLogDeletion', remoteLogId: first })
    expect(currentId()).toBe(first)
    expect(alter(disabled)).toBeUndefined()
    expect(currentId()).toBeUndefined()
    expect(alter(tiered)).toBeUndefined()
    const second = currentId()
    deleteTopic()
    expect(currentId()).toBeUndefined()
    expect([...cluster.image.deletedRemoteLogs.keys()]).toEqual([first, second])
    run({ type: 'confirmRemoteLogDeletion', remoteLogId: first })
    expect([...cluster.image.deletedRemoteLogs.keys()]).toEqual([second])
  })

  it('has the partitions whose manifests were recorded, until it is deleted', () => {
    cluster.topic([1], tiered)
    const remoteLogId = currentId()
    for (const partition of [0, 3, 0]) recordManifest(remoteLogId, partition)
    expect(cluster.records).toEqual([])
    expect(cluster.image.remoteManifests).toEqual(new Map([[remoteLogId, new Set([0, 3])]]))
    alter(disabled)
    alter(tiered)
    recordManifest(remoteLogId, 1)
    expect(currentId()).not.toBe(remoteLogId)
    expect(cluster.image.remoteManifests.size).toBe(0)
  })

  it('survives a snapshot, with the tombstones and the store id', () => {
    cluster.topic([1], tiered)
    alter(disabled)
    alter(tiered)
    recordManifest(currentId(), 0)
    run({ type: 'bindRemoteStore', storeId: 'a', backupStamp: 7n })
    const restored = emptyImage()
    restoreImage(
      restored,
      decodeMetadataRecords(encodeMetadataRecords(imageRecords(cluster.image))),
    )
    expect(restored).toEqual(cluster.image)
    expect(cloneImage(restored)).toEqual(cluster.image)
    restoreImage(restored, [])
    expect(restored).toEqual(emptyImage())
  })
})

it('binds the cluster to the first store', () => {
  for (const storeId of ['a', 'b', 'a'])
    expect(cluster.run({ type: 'bindRemoteStore', storeId, backupStamp: 0n })).toEqual({
      storeId: 'a',
    })
})

it('records the highest generation that is announced for a backup in its store', () => {
  const announce = (storeId: string, backupStamp: bigint) => {
    cluster.run({ type: 'bindRemoteStore', storeId, backupStamp })
    return cluster.image.backupStamp
  }
  const results = [announce('a', 0n), announce('a', 5n), announce('a', 3n), announce('b', 9n)]
  expect(results).toEqual([0n, 5n, 5n, 5n])
})

describe('tiering', () => {
  it.each<[Record<string, string>, string]>([
    [{ 'cleanup.policy': 'compact,delete' }, 'must not include compact'],
    [{ 'remote.copy.lag.ms': '5' }, 'remote.copy.lag.ms must be 0, got 5'],
    [{ 'remote.copy.lag.bytes': '5' }, 'remote.copy.lag.bytes must be -1, got 5'],
    [{ 'retention.ms': '5', 'local.retention.ms': '6' }, 'must not exceed retention.ms (5)'],
    [{ 'retention.bytes': '5', 'local.retention.bytes': '-1' }, 'must not exceed retention.bytes'],
    [{ 'remote.log.copy.disable': 'true', 'local.retention.ms': '6' }, 'must be -2 or equal'],
  ])('is rejected with %o, in either order', (configs, message) => {
    expect(() => cluster.topic([1], { ...tiered, ...configs })).toThrow(message)
    cluster.topic([1], configs)
    expect(alter(tiered)).toContain(message)
    deleteTopic()
    cluster.topic([1], tiered, idOf(2))
    expect(alter(configs)).toContain(message)
  })

  it('is disabled only together with the deletion of the remote records', () => {
    cluster.topic([1], tiered)
    const hint = 'remote.log.delete.on.disable=true'
    expect(alter({ 'remote.storage.enable': 'false' })).toContain(hint)
    expect(alter({ 'remote.storage.enable': null })).toContain(hint)
    expect(
      run({ type: 'replaceTopicConfig', topic: 'orders', configs: [], validateOnly: false }),
    ).toContain(hint)
    expect(alter({ ...disabled, 'cleanup.policy': 'compact' })).toBeUndefined()
  })

  it.each(['', '2'])('excludes compaction by the default of broker "%s"', (broker) => {
    cluster.topic([1])
    expect(alterBroker(broker, { 'log.cleanup.policy': 'compact' })).toBeUndefined()
    expect(alter(tiered)).toContain('compact')
    expect(alter({ ...tiered, 'cleanup.policy': 'delete' })).toBeUndefined()
    expect(alter({ 'cleanup.policy': null })).toContain('compact')
    expect(alterBroker(broker, { 'log.cleanup.policy': null })).toBeUndefined()
    expect(alter({ 'cleanup.policy': null })).toBeUndefined()
    expect(alterBroker(broker, { 'log.cleanup.policy': 'compact' })).toContain('Topic orders')
  })

  it('neither compacts nor deletes if a static default later asks for compaction', () => {
    const values: Configs = { ...tiered, 'cleanup.policy': 'compact' }
    const config = parseTopicConfig((name) => values[name] ?? topicConfigKey(name)?.default ?? '')
    expect(config).toMatchObject({ compaction: undefined, retentionMs: -1 })
  })

  it('requires a store, of which a dedicated controller learns from the brokers', () => {
    cluster.topic([1])
    cluster.settings = settingsWith()
    expect(alter(tiered)).toContain(`${remoteStorageKey}=true, and broker 1 does not have it`)
    cluster.settings = { ...settingsWith(), isDedicated: true, hasRemoteStorage: true }
    expect(alter(tiered)).toContain('none has it')
    cluster.image.staticConfigs.set(1, [{ name: remoteStorageKey, value: 'true' }])
    expect(alter(tiered)).toBeUndefined()
  })

  it('is rejected for internal topics', () => {
    const configs = [{ name: 'remote.storage.enable', value: 'true' }]
    const sizes = { partitions: 1, replicationFactor: 1, assignments: [] }
    const topic = { name: '__consumer_offsets', ...sizes, configs }
    expect(run({ type: 'createTopic', topic, topicId: idOf(1), validateOnly: false })).toContain(
      'internal topic',
    )
  })
})

describe('naru.remote.storage.default.enable', () => {
  const isTiered = (name: string) =>
    remoteLogIdOf(cluster.image, cluster.image.topics.get(name)?.topicId ?? '') !== undefined
  const ownConfigs = (name: string) =>
    Object.fromEntries(cluster.image.configs.get(configKey(resourceTypes.topic, name)) ?? [])

  /** Returns whether the new topic is tiered, or the message of a rejection. */
  function create(name: string, values: Configs = {}): boolean | string {
    const configs = Object.entries(values).map(([key, value]) => ({ name: key, value }))
    const topic = { name, partitions: 1, replicationFactor: 1, assignments: [], configs }
    const topicId = idOf(cluster.image.topics.size + 1)
    return run({ type: 'createTopic', topic, topicId, validateOnly: false }) ?? isTiered(name)
  }

  beforeEach(() => {
    cluster.settings = { ...cluster.settings, isTieredByDefault: true }
  })

  it.each<[string, Configs, boolean]>([
    ['orders', {}, true],
    ['orders', { 'naru.mirror.state': 'mirroring' }, true],
    ['orders', { 'remote.storage.enable': 'false' }, false],
    ['orders', { 'cleanup.policy': 'compact,delete' }, false],
    ['__consumer_offsets', {}, false],
  ])('creates %s with %j, and tiers it: %s', (name, configs, expected) => {
    expect(create(name, configs)).toBe(expected)
  })

  it('accepts a topic that inherits compaction, or a longer local retention', () => {
    alterBroker('2', { 'log.cleanup.policy': 'compact', 'log.local.retention.ms': '-2' })
    alterBroker('', { 'log.local.retention.ms': '5000' })
    expect(create('prices')).toBe(false)
    const short = { 'cleanup.policy': 'delete', 'retention.ms': '1000' }
    expect(create('short', short)).toBe(true)
    expect(ownConfigs('short')).toEqual({ ...short, ...tiered, 'local.retention.ms': '-2' })
    expect(create('wrong', { ...short, 'local.retention.ms': '2000' })).toContain('must not exceed')
  })

  it('never changes an existing topic', () => {
    cluster.settings = { ...cluster.settings, isTieredByDefault: false }
    expect(create('orders')).toBe(false)
    cluster.settings = { ...cluster.settings, isTieredByDefault: true }
    expect(alter({ 'retention.ms': '1000', 'remote.storage.enable': null })).toBeUndefined()
    expect([isTiered('orders'), create('later')]).toEqual([false, true])
  })

  it('keeps a topic tiered when its config is reverted, or the default is turned off', () => {
    create('orders')
    const id = currentId()
    expect(alter({ ...disabled, 'remote.storage.enable': null })).toBeUndefined()
    cluster.settings = { ...cluster.settings, isTieredByDefault: false }
    expect(alter({ 'retention.ms': '1000' })).toBeUndefined()
    expect([currentId(), ownConfigs('orders')]).toMatchObject([id, tiered])
  })

  it('is inherited by a dedicated controller', () => {
    cluster.settings = { ...settingsWith(), isDedicated: true }
    const keys = [remoteStorageKey, 'naru.remote.storage.default.enable']
    cluster.image.staticConfigs.set(
      1,
      keys.map((name) => ({ name, value: 'true' })),
    )
    expect(create('orders')).toBe(true)
  })
})
