import type { TopicConfigEntry } from '@naru/client'
import { expect, it } from 'vitest'
import { changesToAccept, configChanges, omittedConfigs } from './topic-configs.ts'

const entries = (source: TopicConfigEntry['source'], values: Record<string, string>) =>
  Object.entries(values).map(([name, value]) => ({ name, value, source }))
const toNaru = { mode: 'preserve', isNaruTarget: true } as const

it("copies overrides and inherited retention, but not the source cluster's own settings", () => {
  const source = [
    ...entries('broker', { 'retention.ms': '-1', 'segment.ms': '5' }),
    ...entries('topic', {
      'compression.type': 'zstd',
      'min.insync.replicas': '3',
      'remote.storage.enable': 'true',
      'local.retention.ms': '1000',
      'naru.remote.upload.interval.ms': '1000',
      'message.format.version': '2.8',
      'segment.bytes': '100',
      'naru.mirror.state': 'mirroring',
    }),
  ]
  expect(configChanges(source, [], toNaru)).toStrictEqual({
    'retention.ms': '-1',
    'compression.type': 'zstd',
  })
})

it('leaves the built-in retention unset if both topics have it', () => {
  const week = { 'retention.ms': '604800000' }
  const source = entries('default', week)
  expect(configChanges(source, [], toNaru)).toStrictEqual({})
  expect(configChanges(source, entries('default', week), toNaru)).toStrictEqual({})
  expect(configChanges(source, entries('topic', week), toNaru)).toStrictEqual({})
  const shorter = entries('broker', { 'retention.ms': '1' })
  expect(configChanges(source, shorter, toNaru)).toStrictEqual(week)
  expect(configChanges(entries('broker', week), [], toNaru)).toStrictEqual(week)
  expect(configChanges(source, [], { ...toNaru, isNaruTarget: false })).toStrictEqual(week)
})

it('copies an inherited compaction deadline only if the target would have another one', () => {
  const deadline = { 'max.compaction.lag.ms': '86400000' }
  const source = entries('broker', deadline)
  expect(configChanges(source, [], toNaru)).toStrictEqual(deadline)
  for (const level of ['broker', 'topic'] as const)
    expect(configChanges(source, entries(level, deadline), toNaru)).toStrictEqual({})
  const none = { 'max.compaction.lag.ms': '9223372036854775807' }
  expect(configChanges(entries('default', none), [], toNaru)).toStrictEqual({})
  expect(configChanges(entries('default', none), source, toNaru)).toStrictEqual(none)
})

it('keeps the timestamp limit of a source older than Kafka 4.0', () => {
  const source = [
    ...entries('topic', { 'message.timestamp.difference.max.ms': '5' }),
    ...entries('broker', { 'message.timestamp.after.max.ms': '7' }),
  ]
  expect(configChanges(source, [], toNaru)).toStrictEqual({
    'message.timestamp.before.max.ms': '5',
    'message.timestamp.after.max.ms': '7',
  })
  expect(omittedConfigs(source, [], toNaru)).toEqual([])
})

it('names the overrides that a copy lacks, until the target has the same values', () => {
  const local = { 'min.insync.replicas': '3' }
  const source = entries('topic', {
    ...local,
    'segment.bytes': '100',
    'retention.ms': '1',
    'leader.replication.throttled.replicas': '*',
  })
  expect(omittedConfigs(source, [], toNaru)).toEqual(['min.insync.replicas', 'segment.bytes'])
  expect(omittedConfigs(source, entries('broker', local), toNaru)).toEqual(['segment.bytes'])
})

it('deletes overrides that the source has dropped, and keeps local ones', () => {
  const kept = { 'retention.ms': '1', 'min.insync.replicas': '1', 'naru.mirror.state': 'mirroring' }
  const target = entries('topic', { ...kept, 'segment.ms': '5' })
  const source = entries('default', { 'retention.ms': '1' })
  expect(configChanges(source, target, toNaru)).toStrictEqual({ 'segment.ms': undefined })
})

it.each([
  ['100', '50', 'false', '50'],
  ['-1', '50', 'false', '50'],
  ['10', '50', 'false', undefined],
  ['100', '-1', 'false', undefined],
  ['-2', '50', 'false', undefined],
  ['100', '200', 'true', '-2'],
])('fits a local retention of %s into %s (copy disabled: %s)', (local, total, isPaused, fitted) => {
  for (const name of ['retention.ms', 'retention.bytes']) {
    const tiering = { 'remote.storage.enable': 'true', 'remote.log.copy.disable': isPaused }
    const target = [
      ...entries('topic', tiering),
      ...entries('broker', { [`local.${name}`]: local }),
    ]
    const changes = configChanges(entries('topic', { [name]: total }), target, toNaru)
    expect(changes).toEqual({ [name]: total, [`local.${name}`]: fitted })
  }
})

it('neither copies nor removes a protection', () => {
  const configs = entries('topic', { 'naru.protected': 'true' })
  expect(configChanges(configs, [], toNaru)).toEqual({})
  expect(configChanges([], configs, toNaru)).toEqual({})
})

it('keeps timestamps in a prefixed copy, and omits naru.* configs on Kafka', () => {
  const source = entries('topic', {
    'naru.flush': 'async',
    'message.timestamp.type': 'LogAppendTime',
  })
  const changes = (isNaruTarget: boolean) =>
    configChanges(source, [], { mode: 'prefixed', isNaruTarget })
  expect(changes(true)).toMatchObject({
    'naru.flush': 'async',
    'message.timestamp.type': 'CreateTime',
  })
  expect(Object.keys(changes(false))).not.toContain('naru.flush')
})

it('raises the limits of a prefixed copy for a batch, and does not lower its message size', () => {
  const limits = { 'max.message.bytes': '2000000', 'segment.bytes': '3000000' }
  const accept = (bytes: number) =>
    changesToAccept(entries('topic', limits), { bytes, hasAllKeys: false })
  expect(accept(2_000_000)).toEqual({})
  expect(accept(2_000_001)).toEqual({ 'max.message.bytes': '2000001' })
  expect(Object.values(accept(4_000_000))).toEqual(['4000000', '4000000'])
  const source = entries('topic', { 'max.message.bytes': '100', 'retention.bytes': '5' })
  const changes = configChanges(source, entries('topic', limits), { ...toNaru, mode: 'prefixed' })
  expect(changes).not.toHaveProperty(['max.message.bytes'])
  expect(changes['retention.bytes']).toBe('-1')
})

it('suspends compaction for records without a key, without enabling retention', () => {
  const accept = (policy: string) => {
    const target = { 'cleanup.policy': policy, 'max.message.bytes': '9', 'segment.bytes': '9' }
    return changesToAccept(entries('topic', target), { bytes: 1, hasAllKeys: false })
  }
  expect(accept('compact')).toEqual({ 'cleanup.policy': 'delete', 'retention.ms': '-1' })
  expect(accept('compact,delete')).toEqual({ 'cleanup.policy': 'delete' })
})
