import { cordonKey, reassignmentThrottleKey } from '@naru/model'
import { describe, expect, it } from 'vitest'
import { idOf, TestCluster } from '../testing/cluster.ts'

function set(cluster: TestCluster, broker: string, name: string, value: string) {
  const changes = [{ name, operation: 'set', value }] as const
  return cluster.errorOf({ type: 'alterBrokerConfig', broker, changes, validateOnly: false })
}

function reassign(cluster: TestCluster, replicas: readonly number[] | null) {
  const partitions = [{ topicId: idOf(1), partition: 0, replicas }]
  const request = { allowReplicationFactorChange: true, partitions }
  return cluster.runOrThrow({ type: 'reassignPartitions', ...request }).partitions[0]?.message
}

function grow(cluster: TestCluster, count: number) {
  const request = { name: 'orders', count, assignments: null, validateOnly: false }
  cluster.runOrThrow({ type: 'createPartitions', ...request })
  return cluster.image.topics.get('orders')?.partitions.slice(1) ?? []
}

describe('a cordoned broker', () => {
  it('receives no new partitions', () => {
    const cluster = new TestCluster(1, 2, 3)
    cluster.topic([1, 3])
    set(cluster, '3', cordonKey, '*')
    const brokers = grow(cluster, 7).flatMap(({ replicas }) => replicas)
    expect(new Set(brokers)).toEqual(new Set([1, 2]))
  })

  it('is rejected in a manual assignment', () => {
    const cluster = new TestCluster(1, 2)
    set(cluster, '2', cordonKey, '*')
    expect(() => cluster.topic([1, 2])).toThrow('Broker 2 is cordoned')
  })

  it('keeps its replicas in a reassignment, but gains none', () => {
    const cluster = new TestCluster(1, 2, 3, 4)
    cluster.topic([1, 2])
    set(cluster, '2', cordonKey, '*')
    set(cluster, '3', cordonKey, '*')
    expect(reassign(cluster, [3, 2])).toContain('Broker 3 is cordoned')
    expect(reassign(cluster, [4, 2])).toBe('')
  })

  it('is uncordoned when it is unregistered, so that its id can be reused', () => {
    const cluster = new TestCluster(1, 2)
    set(cluster, '2', cordonKey, '*')
    cluster.fence(2)
    cluster.runOrThrow({ type: 'unregisterBroker', nodeId: 2 })
    expect(cluster.image.configs.size).toBe(0)
  })
})

it.each([
  ['', cordonKey, '*', 'INVALID_CONFIG'],
  ['1', cordonKey, '/data', 'INVALID_REQUEST'],
  ['1', reassignmentThrottleKey, '100', 'INVALID_CONFIG'],
])('broker "%s" rejects %s=%s', (broker, name, value, error) => {
  expect(set(new TestCluster(1), broker, name, value)).toBe(error)
})

it('partitions added during a reassignment have its target replication factor', () => {
  const cluster = new TestCluster(1, 2, 3)
  cluster.topic([1, 2])
  reassign(cluster, [1, 3])
  expect(grow(cluster, 2)[0]?.replicas).toHaveLength(2)
})

it('rejects cordons and throttles while older brokers may be running', () => {
  const cluster = new TestCluster(1)
  cluster.image.features.set('naru.version', 4)
  expect(set(cluster, '1', cordonKey, '*')).toBe('UNSUPPORTED_VERSION')
  expect(set(cluster, '', reassignmentThrottleKey, '100')).toBe('UNSUPPORTED_VERSION')
})
