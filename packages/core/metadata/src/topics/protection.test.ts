import { isError, offsetsTopic, parseTopicConfig, resourceTypes } from '@naru/model'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { Command } from '../commands/commands.ts'
import { configKey } from '../image.ts'
import { dynamicTopicDefault } from '../settings/broker-settings.ts'
import { idOf, settingsWith, TestCluster } from '../testing/cluster.ts'

type Changes = Record<string, string | null>

const validateOnly = false
const compact = { 'cleanup.policy': 'compact' }
const tiered = { 'remote.storage.enable': 'true' }
const off = { 'naru.protected': 'false' }
const deletion: Command = { type: 'deleteTopic', name: 'orders', topicId: idOf(1) }

function changesOf(changes: Changes) {
  return Object.entries(changes).map(
    ([name, value]) => ({ name, operation: value === null ? 'delete' : 'set', value }) as const,
  )
}

function alter(changes: Changes, topic = 'orders'): Command {
  return { type: 'alterTopicConfig', topic, changes: changesOf(changes), validateOnly }
}

function replace(changes: Changes): Command {
  return { type: 'replaceTopicConfig', topic: 'orders', configs: changesOf(changes), validateOnly }
}

function alterBroker(broker: string, changes: Changes): Command {
  return { type: 'alterBrokerConfig', broker, changes: changesOf(changes), validateOnly }
}

function clusterWith(configs: Record<string, string> = {}): TestCluster {
  const cluster = new TestCluster(1, 2)
  cluster.settings = { ...settingsWith(), hasRemoteStorage: true }
  cluster.topic([1, 2], { 'naru.protected': 'true', ...configs })
  return cluster
}

function messageOf(cluster: TestCluster, command: Command): string | undefined {
  const response = cluster.run(command)
  return isError(response) ? `${response.name}: ${response.message}` : undefined
}

describe('a protected topic', () => {
  it('is deleted only after its protection is switched off', () => {
    const cluster = clusterWith()
    expect(messageOf(cluster, deletion)).toBe(
      'POLICY_VIOLATION: Topic orders is protected. To allow this, first run naru topic set orders naru.protected=false',
    )
    expect(cluster.errorOf({ ...deletion, name: null })).toBe('POLICY_VIOLATION')
    cluster.runOrThrow(alter(off))
    expect(cluster.errorOf(deletion)).toBeUndefined()
  })

  it.each<[Record<string, string>, Changes, string]>([
    [{}, { 'retention.ms': '1' }, 'retention.ms would shrink from 604800000 to 1'],
    [{ 'retention.ms': '-1' }, { 'retention.ms': null }, 'from -1 to 604800000'],
    [{}, { 'retention.bytes': '1000' }, 'retention.bytes would shrink'],
    [{}, compact, 'would gain compact'],
    [compact, { 'cleanup.policy': 'compact,delete' }, 'would gain delete'],
    [compact, { 'cleanup.policy': null }, 'would gain delete'],
    [compact, { 'delete.retention.ms': '0' }, 'delete.retention.ms would shrink'],
    [{ ...compact, 'min.compaction.lag.ms': '9' }, { 'min.compaction.lag.ms': '8' }, 'from 9 to 8'],
    [tiered, { 'remote.storage.enable': null, 'remote.log.delete.on.disable': 'true' }, 'remote'],
    [{}, { 'naru.mirror.state': 'demoting' }, 'would truncate it'],
  ])('with %j refuses %j until an earlier request has ended that', (configs, changes, effect) => {
    const cluster = clusterWith(configs)
    expect(messageOf(cluster, alter(changes))).toMatch(new RegExp(`^POLICY_VIOLATION.*${effect}`))
    expect(cluster.errorOf(alter({ ...off, ...changes }))).toBe('POLICY_VIOLATION')
    cluster.runOrThrow(alter(off))
    expect(cluster.errorOf(alter(changes))).toBeUndefined()
  })

  it.each<[Record<string, string>, Changes]>([
    [{}, { 'retention.ms': '-1', 'segment.ms': '1', 'delete.retention.ms': '0' }],
    [{ 'retention.ms': '1' }, { 'retention.ms': null }],
    [{}, { 'cleanup.policy': '' }],
    [{ 'cleanup.policy': 'compact,delete' }, compact],
    [compact, { 'retention.ms': '1', 'min.cleanable.dirty.ratio': '0' }],
    [{}, { ...tiered, 'local.retention.ms': '1' }],
  ])('with %j accepts %j', (configs, changes) => {
    expect(clusterWith(configs).errorOf(alter(changes))).toBeUndefined()
  })

  it('keeps its protection and its records when AlterConfigs omits them', () => {
    const cluster = clusterWith(compact)
    expect(cluster.errorOf(replace({ 'segment.ms': '1' }))).toBe('POLICY_VIOLATION')
    cluster.runOrThrow(replace(compact))
    expect(cluster.errorOf(deletion)).toBe('POLICY_VIOLATION')
    cluster.runOrThrow(replace({ ...compact, ...off }))
    expect(cluster.errorOf(deletion)).toBeUndefined()
  })

  it.each(['', '2'])('refuses a shorter default of broker "%s" while it inherits it', (broker) => {
    const cluster = clusterWith()
    const shorter = alterBroker(broker, { 'log.retention.ms': '1000' })
    expect(messageOf(cluster, shorter)).toMatch(/^POLICY_VIOLATION: Topic orders .* to 1000/)
    cluster.runOrThrow(alter({ 'retention.ms': '604800000' }))
    expect(cluster.errorOf(shorter)).toBeUndefined()
    expect(cluster.errorOf(alter({ 'retention.ms': null }))).toBe('POLICY_VIOLATION')
  })

  it('keeps at least as much on every broker after any accepted changes', async () => {
    const limits = ['0', '1000', '900000000', null]
    const values: Record<string, (string | null)[]> = {
      'cleanup.policy': ['', 'delete', 'compact', 'compact,delete', null],
      'retention.ms': ['-1', ...limits],
      'retention.bytes': ['-1', ...limits],
      'min.compaction.lag.ms': limits,
      'delete.retention.ms': limits,
    }
    const change = fc.constantFrom(
      ...Object.entries(values).flatMap(([name, all]) => all.map((value) => ({ name, value }))),
    )
    const command = fc.tuple(change, fc.nat(4)).map(([{ name, value }, kind]) => {
      const synonym = `log.${/^(min|delete)/.test(name) ? 'cleaner.' : ''}${name}`
      if (kind > 1) return alterBroker(['', '1', '2'][kind - 2]!, { [synonym]: value })
      return kind === 0
        ? alter({ [name]: value })
        : replace(value === null ? {} : { [name]: value })
    })
    // What the brokers' own parser makes of the configs. Larger numbers keep more.
    const keptBy = ({ image, settings }: TestCluster) =>
      [1, 2].flatMap((nodeId) => {
        const own = image.configs.get(configKey(resourceTypes.topic, 'orders'))
        const { retentionMs, retentionBytes, compaction } = parseTopicConfig(
          (name) =>
            own?.get(name) ??
            dynamicTopicDefault(image, nodeId, name) ??
            settings.configDefault(name),
        )
        const { minLagMs = -1, deleteRetentionMs = -1 } = compaction ?? {}
        const kept = [retentionMs, retentionBytes, minLagMs, deleteRetentionMs]
        return kept.map((limit) => (limit < 0 ? Infinity : limit))
      })
    const commands = fc.array(command, { maxLength: 12 })
    await fc.assert(
      fc.property(commands, commands, (setUp, attempts) => {
        const cluster = clusterWith(off)
        for (const each of setUp) cluster.run(each)
        cluster.runOrThrow(alter({ 'naru.protected': 'true' }))
        for (const each of attempts) {
          const before = keptBy(cluster)
          cluster.run(each)
          expect(keptBy(cluster).filter((limit, index) => limit < before[index]!)).toEqual([])
        }
      }),
    )
  })
})

it('protects a mirror topic only from its promotion on', () => {
  const mirroring = { 'naru.mirror.state': 'mirroring' }
  expect(() => clusterWith(mirroring)).toThrow('until it is promoted')
  const cluster = clusterWith({ ...mirroring, ...off })
  expect(cluster.errorOf(alter({ 'naru.protected': 'true' }))).toBe('INVALID_CONFIG')
  cluster.runOrThrow(alter({ 'naru.mirror.state': 'promoting' }))
  cluster.runOrThrow(alter({ 'naru.mirror.state': null, 'naru.protected': 'true' }))
  expect(cluster.errorOf(deletion)).toBe('POLICY_VIOLATION')
})

it('leaves the compaction of an internal topic adjustable', () => {
  const cluster = new TestCluster(1)
  const size = { partitions: 1, replicationFactor: 1, assignments: [] }
  const topic = { name: offsetsTopic, ...size, configs: [] }
  cluster.runOrThrow({ type: 'createTopic', topic, topicId: idOf(1), validateOnly })
  const tombstones = alterBroker('', { 'log.cleaner.delete.retention.ms': '9' })
  expect(cluster.errorOf(tombstones)).toBeUndefined()
  expect(cluster.errorOf(alter({ 'delete.retention.ms': '1' }, offsetsTopic))).toBeUndefined()
})
