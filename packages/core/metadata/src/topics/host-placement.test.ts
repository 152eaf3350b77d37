import { isError } from '@naru/model'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { idOf, TestCluster } from '../testing/cluster.ts'
import { placeReplicas } from './placement.ts'

/** Broker 23 is shard 3 of host 2. The checks derive hosts from ids, not from the metadata. */
const hostOf = (nodeId: number) => Math.floor(nodeId / 10)
const shardOf = (nodeId: number) => nodeId % 10
const idsOf = (host: number, shards: number) =>
  Array.from({ length: shards }, (_, shard) => 10 * host + shard)
const distinct = (values: readonly unknown[]) => new Set(values).size
const countsOf = (values: readonly unknown[]) =>
  [...Map.groupBy(values, (value) => value).values()].map(({ length }) => length)

function place(sizes: readonly number[], replicationFactor: number, rounds: number, racks = 1) {
  const brokers = sizes.flatMap((size, host) =>
    idsOf(host, size).map((nodeId) => {
      return { nodeId, rack: `r${host % racks}`, hostId: `h${host}`, shardId: shardOf(nodeId) }
    }),
  )
  const count = rounds * brokers.length
  return placeReplicas(brokers, { firstPartition: 0, count, replicationFactor, start: 0 })
}

function clusterOf(hosts: readonly { shards: number; rack?: string | null }[]): TestCluster {
  const cluster = new TestCluster()
  const defaults = { partitions: 12, replicationFactor: 3, isReplicationFactorSet: false }
  cluster.settings = { ...cluster.settings, defaults }
  for (const [host, { shards, rack }] of hosts.entries())
    cluster.startHost(`h${host}`, idsOf(host, shards), rack)
  return cluster
}

function create(cluster: TestCluster, replicationFactor = -1) {
  const topic = { name: 'orders', partitions: -1, replicationFactor, assignments: [], configs: [] }
  const result = cluster.run({ type: 'createTopic', topic, topicId: idOf(1), validateOnly: false })
  return isError(result) ? result.message : result.replicationFactor
}

const partitionsOf = ({ image }: TestCluster) => image.topics.get('orders')?.partitions ?? []

describe('placement on hosts', () => {
  it('uses distinct hosts and as many racks as possible, whichever brokers are down', async () => {
    const host = fc.record({
      shards: fc.integer({ min: 1, max: 4 }),
      rack: fc.constantFrom('a', 'b', 'c', null),
    })
    const layout = fc.array(host, { minLength: 1, maxLength: 6 })
    await fc.assert(
      fc.property(layout, fc.nat(), fc.array(fc.nat()), (hosts, factor, down) => {
        const cluster = clusterOf(hosts)
        const [, ...others] = cluster.image.brokers.keys()
        cluster.fence(...down.flatMap((index) => others[index % others.length] ?? []))
        const replicationFactor = 1 + (factor % hosts.length)
        expect(create(cluster, replicationFactor)).toBe(replicationFactor)
        const growth = { name: 'orders', count: 20, assignments: null, validateOnly: false }
        cluster.runOrThrow({ type: 'createPartitions', ...growth })
        const racks = Math.min(replicationFactor, distinct(hosts.map(({ rack }) => rack)))
        for (const { replicas, leader } of partitionsOf(cluster)) {
          expect(countsOf(replicas.map(hostOf))).toEqual(Array(replicationFactor).fill(1))
          expect(distinct(replicas.map((id) => hosts[hostOf(id)]?.rack))).toBe(racks)
          expect(replicas).toContain(leader)
        }
      }),
    )
  })

  it('is exactly even and never mixes shard numbers if the hosts are equal', async () => {
    const size = fc.integer({ min: 1, max: 4 })
    const rackCount = fc.integer({ min: 1, max: 3 })
    await fc.assert(
      fc.property(
        rackCount,
        size,
        size,
        size,
        fc.nat(),
        (racks, perRack, shards, rounds, factor) => {
          const hosts = racks * perRack
          const replicationFactor = 1 + (factor % Math.min(hosts, 5))
          const placed = place(Array(hosts).fill(shards), replicationFactor, rounds, racks)
          const total = hosts * shards
          expect(countsOf(placed.map(([leader]) => leader))).toEqual(Array(total).fill(rounds))
          expect(countsOf(placed.flat())).toEqual(Array(total).fill(rounds * replicationFactor))
          expect(placed.filter((replicas) => distinct(replicas.map(shardOf)) > 1)).toEqual([])
        },
      ),
      { seed: 1 },
    )
  })

  it('is as even as the hosts allow if their sizes differ', async () => {
    const layout = fc.array(fc.integer({ min: 1, max: 6 }), { minLength: 3, maxLength: 5 })
    await fc.assert(
      fc.property(layout, fc.integer({ min: 2, max: 3 }), (sizes, factor) => {
        const placed = place(sizes, factor, 60)
        // A host holds at most one replica per partition, and the smaller hosts share the rest.
        const lowerBounds = sizes.toSorted().map((_, index, sorted) => {
          const smallest = sorted.slice(0, index + 1)
          const replicas = placed.length * (factor - (sizes.length - smallest.length))
          return replicas / smallest.reduce((sum, size) => sum + size)
        })
        expect(Math.max(...countsOf(placed.flat()))).toBeLessThan(1.03 * Math.max(...lowerBounds))
        expect(new Set(countsOf(placed.map(([leader]) => leader)))).toEqual(new Set([60]))
      }),
      { seed: 1, numRuns: 40 },
    )
  })

  it('spreads a small topic over the hosts before it uses a second shard of any', () => {
    const leaders = place([4, 4, 4], 1, 1).flat()
    expect(leaders.slice(0, 3).map(hostOf)).toEqual([0, 1, 2])
  })

  it('uses all shards of a host that is down', () => {
    const cluster = clusterOf(Array(3).fill({ shards: 4 }))
    cluster.fence(...idsOf(2, 4))
    create(cluster)
    expect(countsOf(partitionsOf(cluster).flatMap(({ replicas }) => replicas))).toEqual(
      Array(12).fill(3),
    )
  })

  it('limits the replication factor to the number of hosts', () => {
    const cluster = clusterOf([{ shards: 4 }])
    expect(create(cluster, 2)).toBe('Replication factor 2 exceeds the 1 available hosts')
    expect(create(cluster)).toBe(1)
    expect(distinct(partitionsOf(cluster).map(({ leader }) => leader))).toBe(4)
  })

  it('rejects a manual assignment with two replicas on a host', () => {
    const cluster = clusterOf(Array(2).fill({ shards: 2 }))
    const reason = 'Replicas must be on different hosts, but brokers 10 and 11 are both on host h1'
    expect(() => cluster.topic([10, 11])).toThrow(reason)
    cluster.topic([10, 1])
    const growth = { name: 'orders', count: 2, assignments: [[10, 11]], validateOnly: false }
    expect(() => cluster.runOrThrow({ type: 'createPartitions', ...growth })).toThrow(reason)
    expect(reassign(cluster, [10, 11])).toMatchObject({ message: reason })
  })
})

function reassign(cluster: TestCluster, replicas: readonly number[] | null) {
  const partitions = [{ topicId: idOf(1), partition: 0, replicas }]
  const allowReplicationFactorChange = false
  return cluster.runOrThrow({
    type: 'reassignPartitions',
    allowReplicationFactorChange,
    partitions,
  }).partitions[0]
}

describe('a move between two shards of a host', () => {
  function moving(target: readonly number[]): TestCluster {
    const cluster = clusterOf(Array(4).fill({ shards: 2 }))
    cluster.topic([0, 10, 20], { 'min.insync.replicas': '2' })
    expect(reassign(cluster, target)).toMatchObject({ errorCode: 0 })
    return cluster
  }

  it('never lets one host satisfy min.insync.replicas', () => {
    const cluster = moving([1, 10, 20])
    cluster.fence(10, 20)
    cluster.propose([0, 1])
    expect(cluster.partition).toMatchObject({
      replicas: [1, 10, 20],
      isr: [1],
      minIsr: 2,
      leader: 1,
      leaderEpoch: 1,
      removedReplicas: [0],
    })
  })

  it('finishes ahead of the rest of its reassignment, and outlasts a cancellation', () => {
    const cluster = moving([1, 10, 30])
    cluster.propose([0, 10, 20, 1])
    expect(cluster.partition).toMatchObject({
      replicas: [1, 10, 30, 20],
      isr: [10, 20, 1],
      addingReplicas: [30],
      removingReplicas: [20],
    })
    reassign(cluster, null)
    expect(cluster.partition).toMatchObject({ replicas: [1, 10, 20], minIsr: 2 })
  })
})
