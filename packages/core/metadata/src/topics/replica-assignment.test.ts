import { isError } from '@naru/model'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { idOf, TestCluster } from '../testing/cluster.ts'

const defaults = { partitions: 6, replicationFactor: 3, isReplicationFactorSet: false }

function clusterOf(racks: readonly (string | null)[]): TestCluster {
  const cluster = new TestCluster()
  cluster.settings = { ...cluster.settings, defaults }
  for (const [index, rack] of racks.entries()) {
    cluster.start(index + 1, { rack })
    cluster.unfence(index + 1)
  }
  return cluster
}

function create(cluster: TestCluster, replicationFactor = -1) {
  const topic = { name: 'orders', partitions: -1, replicationFactor, assignments: [], configs: [] }
  const result = cluster.run({ type: 'createTopic', topic, topicId: idOf(1), validateOnly: false })
  return isError(result) ? result.name : result.replicationFactor
}

it('new partitions get the same factor, racks and min ISR whichever brokers are down', async () => {
  const broker = fc.record({ rack: fc.constantFrom('a', 'b', 'c', null), isDown: fc.boolean() })
  const layout = fc
    .array(broker, { minLength: 1, maxLength: 7 })
    .filter((brokers) => brokers.some(({ isDown }) => !isDown))
  await fc.assert(
    fc.property(layout, fc.nat({ max: 7 }), (brokers, requested) => {
      const racks = brokers.map(({ rack }) => rack)
      const cluster = clusterOf(racks)
      const down = brokers.flatMap(({ isDown }, index) => (isDown ? index + 1 : []))
      cluster.fence(...down)
      const factor = Math.min(requested || 3, brokers.length)
      expect(create(cluster, requested === 0 ? -1 : factor)).toBe(factor)
      const growth = { name: 'orders', count: 13, assignments: null, validateOnly: false }
      cluster.runOrThrow({ type: 'createPartitions', ...growth })
      const partitions = cluster.image.topics.get('orders')?.partitions ?? []
      expect(partitions).toHaveLength(13)
      for (const { replicas, isr, leader, minIsr } of partitions) {
        expect(new Set(replicas).size).toBe(factor)
        const spanned = new Set(replicas.map((nodeId) => racks[nodeId - 1]))
        expect(spanned.size).toBe(Math.min(factor, new Set(racks).size))
        expect(isr).toEqual(replicas.filter((nodeId) => !down.includes(nodeId)))
        expect(isr).toContain(leader)
        expect(minIsr).toBe(
          Math.min(Number(cluster.settings.configDefault('min.insync.replicas')), factor),
        )
      }
    }),
  )
})

it('places no replica on a fenced broker if the others suffice', () => {
  const cluster = clusterOf([null, null, null, null])
  cluster.fence(2)
  create(cluster)
  const placed = cluster.image.topics.get('orders')?.partitions.flatMap(({ replicas }) => replicas)
  expect(new Set(placed)).toEqual(new Set([1, 3, 4]))
})

it('returns a retriable error until the voters of a new cluster have registered', () => {
  const cluster = clusterOf([null, null])
  cluster.voterIds = [1, 2, 3]
  expect(create(cluster)).toBe('REPLICA_NOT_AVAILABLE')
  expect(create(cluster, 3)).toBe('REPLICA_NOT_AVAILABLE')
  expect(create(cluster, 4)).toBe('INVALID_REPLICATION_FACTOR')
  cluster.start(3)
  expect(create(cluster)).toBe(3)
})

it('returns a retriable error while all brokers are fenced', () => {
  const cluster = clusterOf([null, null, null])
  cluster.fence(1, 2, 3)
  expect(create(cluster)).toBe('REPLICA_NOT_AVAILABLE')
})

it('does not lower the default for a cordoned broker', () => {
  const cluster = clusterOf([null, null, null])
  const changes = [{ name: 'cordoned.log.dirs', operation: 'set', value: '*' }] as const
  cluster.runOrThrow({ type: 'alterBrokerConfig', broker: '3', changes, validateOnly: false })
  expect(create(cluster)).toBe('REPLICA_NOT_AVAILABLE')
})
