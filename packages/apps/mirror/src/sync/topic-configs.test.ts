import type { TopicConfigEntry } from '@naru/client'
import { expect, it } from 'vitest'
import { configChanges } from './topic-configs.ts'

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

it('deletes overrides that the source has dropped, and keeps local ones', () => {
  const kept = { 'retention.ms': '1', 'min.insync.replicas': '1', 'naru.mirror.state': 'mirroring' }
  const target = entries('topic', { ...kept, 'segment.ms': '5' })
  const source = entries('default', { 'retention.ms': '1' })
  expect(configChanges(source, target, toNaru)).toStrictEqual({ 'segment.ms': undefined })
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
