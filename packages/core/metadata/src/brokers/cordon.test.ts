import { cordonKey, reassignmentThrottleKey } from '@naru/model'
import { describe, expect, it } from 'vitest'
import { directoryOf } from '../partitions/replicas.ts'
import { dynamicBrokerSetting } from '../settings/broker-settings.ts'
import type { ConfigOperation } from '../settings/setting-changes.ts'
import { idOf, TestCluster } from '../testing/cluster.ts'

function set(
  cluster: TestCluster,
  broker: string,
  name: string,
  value: string,
  operation: ConfigOperation = 'set',
) {
  const changes = [{ name, operation, value }]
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

describe('a cordoned log directory', () => {
  const ids = [idOf(101), idOf(102), idOf(103)]

  function withCordons(directories: readonly string[]): TestCluster {
    const cluster = new TestCluster(2)
    cluster.start(1, {
      directories: ids.map((directoryId) => cluster.directory(1, { directoryId })),
    })
    cluster.unfence(1)
    cluster.runOrThrow({ type: 'reportCordonedDirectories', ...cluster.key(1), directories })
    return cluster
  }

  it('receives no new partitions', () => {
    const cluster = withCordons([idOf(102)])
    cluster.topic([1, 2])
    const used = grow(cluster, 9).map((partition) => directoryOf(partition, 1))
    expect(new Set(used)).toEqual(new Set([idOf(101), idOf(103)]))
  })

  it('receives no replicas of a lost directory', () => {
    const cluster = withCordons([idOf(102)])
    cluster.topic([1, 2])
    grow(cluster, 9)
    const remaining = ids.slice(1).map((directoryId) => cluster.directory(1, { directoryId }))
    cluster.start(1, { directories: remaining })
    const partitions = cluster.image.topics.get('orders')?.partitions ?? []
    expect(new Set(partitions.map((it) => directoryOf(it, 1)))).toEqual(new Set([idOf(103)]))
  })

  it('cordons its broker once the other directories are cordoned or offline', () => {
    const cluster = withCordons(ids.slice(1))
    const directories = ids.slice(0, 1)
    cluster.runOrThrow({ type: 'reportOfflineDirectories', ...cluster.key(1), directories })
    expect(() => cluster.topic([1])).toThrow('Broker 1 is cordoned')
  })

  it('is forgotten when its broker is unregistered', () => {
    const cluster = withCordons(ids)
    cluster.fence(1)
    cluster.runOrThrow({ type: 'unregisterBroker', nodeId: 1 })
    expect(cluster.image.configs.size).toBe(0)
  })
})

describe('subtracting *', () => {
  const cordonOf = ({ image }: TestCluster) => dynamicBrokerSetting(image, 1, cordonKey)

  it.each([undefined, '', '/a', '/a,/b', '*'])('restores the replaced cordon %j', (before) => {
    const cluster = new TestCluster(1)
    if (before !== undefined) set(cluster, '1', cordonKey, before)
    const steps = [
      ['subtract', before === '*' ? [] : [before]],
      ['append', ['*', '*']],
      ['subtract', [before, before]],
    ] as const
    for (const [operation, outcomes] of steps) {
      for (const expected of outcomes) {
        expect(set(cluster, '1', cordonKey, '*', operation)).toBeUndefined()
        expect(cordonOf(cluster)).toBe(expected)
      }
    }
  })

  it('does not undo a later change of the cordon', () => {
    const cluster = new TestCluster(1)
    set(cluster, '1', cordonKey, '/a')
    set(cluster, '1', cordonKey, '*', 'append')
    set(cluster, '1', cordonKey, '/b')
    set(cluster, '1', cordonKey, '*', 'subtract')
    expect(cordonOf(cluster)).toBe('/b')
  })

  it('removes a * that was never appended', () => {
    const cluster = new TestCluster(1)
    set(cluster, '1', cordonKey, '*')
    set(cluster, '1', cordonKey, '*', 'subtract')
    expect(cluster.image.configs.size).toBe(0)
  })

  it('has nothing to restore after the broker was unregistered', () => {
    const cluster = new TestCluster(1)
    set(cluster, '1', cordonKey, '/a')
    set(cluster, '1', cordonKey, '*', 'append')
    cluster.fence(1)
    cluster.runOrThrow({ type: 'unregisterBroker', nodeId: 1 })
    expect(cluster.image.configs.size).toBe(0)
  })
})

it.each([
  ['', cordonKey, '*', 'INVALID_CONFIG'],
  ['1', cordonKey, '*,/data', 'INVALID_REQUEST'],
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
