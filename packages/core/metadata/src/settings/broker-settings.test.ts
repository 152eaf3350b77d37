import { describe, expect, it } from 'vitest'
import { settingsWith, TestCluster } from '../testing/cluster.ts'
import { brokerSetting } from './broker-settings.ts'
import type { ConfigChange } from './setting-changes.ts'

const name = 'leader.replication.throttled.rate'

function alter(cluster: TestCluster, broker: string, ...changes: ConfigChange[]) {
  return cluster.errorOf({ type: 'alterBrokerConfig', broker, changes, validateOnly: false })
}

describe('dynamic broker configs', () => {
  it('per-broker overrides cluster-wide, which overrides the default', () => {
    const cluster = new TestCluster(1, 2)
    const rates = () => [1, 2].map((id) => brokerSetting(cluster.image, id, name))
    const unlimited = '9223372036854775807'
    expect(rates()).toEqual([unlimited, unlimited])
    expect(alter(cluster, '1', { name, operation: 'set', value: ' 0700' })).toBeUndefined()
    expect(rates()).toEqual(['700', unlimited])
    expect(alter(cluster, '', { name, operation: 'set', value: '900' })).toBeUndefined()
    expect(rates()).toEqual(['700', '900'])
    expect(alter(cluster, '1', { name, operation: 'delete', value: null })).toBeUndefined()
    expect(rates()).toEqual(['900', '900'])
  })

  it.each<[string, ConfigChange[]]>([
    ['INVALID_REQUEST', [{ name, operation: 'set', value: 'fast' }]],
    ['INVALID_CONFIG', [{ name, operation: 'append', value: '1' }]],
    ['INVALID_REQUEST', [{ name, operation: 'set', value: null }]],
    ['INVALID_REQUEST', [{ name: 'log.dirs', operation: 'set', value: '/x' }]],
    ['INVALID_REQUEST', [1, 2].map(() => ({ name, operation: 'set', value: '1' }))],
  ])('rejects with %s: %j', (error, changes) => {
    const cluster = new TestCluster(1)
    expect(alter(cluster, '1', ...changes)).toBe(error)
    expect(cluster.image.configs.size).toBe(0)
  })

  it('ignores deletion of an unknown key', () => {
    const cluster = new TestCluster(1)
    expect(alter(cluster, '1', { name: 'x', operation: 'delete', value: null })).toBeUndefined()
    expect(cluster.records).toEqual([])
  })
})

describe('cluster-wide topic defaults', () => {
  const minIsr = (value: string | null): ConfigChange => ({
    name: 'min.insync.replicas',
    operation: value === null ? 'delete' : 'set',
    value,
  })
  const minIsrs = (cluster: TestCluster) =>
    cluster.image.topics.get('orders')?.partitions.map((partition) => partition.minIsr)

  it('min.insync.replicas reaches existing partitions in bounded batches before it is visible', () => {
    const cluster = new TestCluster(1, 2, 3)
    cluster.topic([1, 2, 3])
    cluster.runOrThrow({
      type: 'createPartitions',
      name: 'orders',
      count: 3,
      assignments: null,
      validateOnly: false,
    })
    cluster.settings = { ...cluster.settings, changesPerBatch: 1 }
    const visible: number[] = []
    cluster.onPartialBatch = () => visible.push(cluster.image.configs.size)
    alter(cluster, '', minIsr('3'))
    expect(visible).toEqual([0, 0])
    expect(minIsrs(cluster)).toEqual([3, 3, 3])
    alter(cluster, '', minIsr(null))
    expect(minIsrs(cluster)).toEqual([2, 2, 2])
  })

  it('min.insync.replicas applies to new topics', () => {
    const cluster = new TestCluster(1, 2, 3)
    alter(cluster, '', minIsr('3'))
    cluster.topic([1, 2, 3])
    expect(minIsrs(cluster)).toEqual([3])
  })

  it('a topic override wins until it is deleted', () => {
    const cluster = new TestCluster(1, 2, 3)
    cluster.topic([1, 2, 3], { 'min.insync.replicas': '1' })
    alter(cluster, '', minIsr('3'))
    expect(minIsrs(cluster)).toEqual([1])
    cluster.runOrThrow({
      type: 'alterTopicConfig',
      topic: 'orders',
      changes: [minIsr(null)],
      validateOnly: false,
    })
    expect(minIsrs(cluster)).toEqual([3])
  })

  it('an empty alteration applies a changed static min.insync.replicas', () => {
    const cluster = new TestCluster(1, 2, 3)
    cluster.topic([1, 2, 3])
    cluster.settings = settingsWith({ 'min.insync.replicas': '3' })
    alter(cluster, '')
    expect(minIsrs(cluster)).toEqual([3])
  })

  it('min.insync.replicas is rejected per broker', () => {
    expect(alter(new TestCluster(1), '1', minIsr('1'))).toBe('INVALID_CONFIG')
  })

  it('appends to a list', () => {
    const cluster = new TestCluster(1)
    alter(cluster, '', { name: 'log.cleanup.policy', operation: 'append', value: 'compact' })
    expect(brokerSetting(cluster.image, 1, 'log.cleanup.policy')).toBe('delete,compact')
  })
})
