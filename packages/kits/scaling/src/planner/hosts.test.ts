import type { LogDirectoryView } from '@naru/client'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { freeSpace } from '../cluster-load.ts'
import type { BrokerLoad, ClusterLoad } from './layout.ts'
import { type Goal, planMoves } from './plan.ts'

/** Broker 23 is shard 3 of host 2. The checks derive hosts from ids, not from the layout. */
const hostOf = (nodeId: number) => Math.floor(nodeId / 10)
const range = (count: number) => Array.from({ length: count }, (_, index) => index)
const distinct = (values: readonly unknown[]) => new Set(values).size

function clusterOf(sizes: readonly number[], assignment: readonly number[][], racks = 1) {
  const brokers = sizes.flatMap((size, host) =>
    range(size).map((shardId): BrokerLoad => {
      const location = { rack: `r${host % racks}`, hostId: `h${host}`, shardId }
      return { nodeId: 10 * host + shardId, ...location, isEligible: true, freeBytes: Infinity }
    }),
  )
  const partitions = assignment.map((replicas, partition) => {
    return { topic: 't', partition, replicas, isr: replicas, sizeBytes: (partition % 7) * 2 ** 30 }
  })
  return { brokers, partitions }
}

function assignmentAfter(cluster: ClusterLoad, goal: Goal): (readonly number[])[] {
  const { moves } = planMoves(cluster, goal)
  return cluster.partitions.map(
    ({ partition, replicas }) =>
      moves.find((move) => move.partition === partition)?.after ?? replicas,
  )
}

/** 48 partitions on the first three hosts, each on four shards with one number. */
const aligned = range(48).map((index) =>
  range(3).map((step) => ((index + step) % 3) * 10 + (index % 4)),
)

it('no plan puts two replicas on a host, and a rebalance evens out the shards of each', async () => {
  const sizes = fc.array(fc.integer({ min: 1, max: 4 }), { minLength: 4, maxLength: 6 })
  const clusters = fc.tuple(sizes, fc.integer({ min: 1, max: 3 })).chain(([sizes, racks]) => {
    const hosts = fc.shuffledSubarray(range(sizes.length), { minLength: 3, maxLength: 3 })
    const replicas = fc
      .tuple(hosts, fc.nat())
      .map(([hosts, shard]) => hosts.map((host) => 10 * host + (shard % (sizes[host] as number))))
    return fc
      .array(replicas, { maxLength: 50, size: 'max' })
      .map((assignment) => ({ sizes, racks, cluster: clusterOf(sizes, assignment, racks) }))
  })
  await fc.assert(
    fc.property(clusters, ({ sizes, racks, cluster }) => {
      const check = (goal: Goal, factor: number) => {
        const assignment = assignmentAfter(cluster, goal)
        for (const replicas of assignment)
          expect([replicas.length, distinct(replicas.map(hostOf))]).toEqual([factor, factor])
        return assignment
      }
      check({ kind: 'replicationFactor', topic: 't', factor: 4 }, 4)
      expect(check({ kind: 'decommission', nodeIds: [0] }, 3).flat()).not.toContain(0)
      const hostZero = { kind: 'decommission', nodeIds: range(sizes[0] as number) } as const
      expect(check(hostZero, 3).flat().map(hostOf)).not.toContain(0)
      const balanced = check({ kind: 'rebalance' }, 3)
      for (const replicas of balanced)
        expect(distinct(replicas.map((id) => hostOf(id) % racks))).toBe(racks)
      for (const [host, size] of sizes.entries()) {
        const countOf = (shard: number) => balanced.filter((ids) => ids.includes(10 * host + shard))
        const counts = range(size).map((shard) => countOf(shard).length)
        expect(Math.max(...counts) - Math.min(...counts)).toBeLessThanOrEqual(1)
      }
    }),
    { seed: 1 },
  )
})

it.each<Goal>([
  { kind: 'rebalance' },
  { kind: 'decommission', nodeIds: range(4) },
  { kind: 'replicationFactor', topic: 't', factor: 4 },
])('$kind keeps the shard numbers of a partition equal', (goal) => {
  const { brokers, partitions } = clusterOf([4, 4, 4, 4], aligned)
  const cluster = { brokers, partitions: partitions.map((load) => ({ ...load, sizeBytes: 1 })) }
  const assignment = assignmentAfter(cluster, goal)
  expect(assignment.filter((ids) => distinct(ids.map((id) => id % 10)) > 1)).toEqual([])
  const counts = Map.groupBy(assignment.flat(), (id) => id).values()
  expect(distinct([...counts].map(({ length }) => length))).toBe(1)
})

it('moves the replicas of one shard to its siblings if there is no other host', () => {
  const goal = { kind: 'decommission', nodeIds: [3] } as const
  const assignment = assignmentAfter(clusterOf([4, 4, 4], aligned), goal)
  expect(new Set(assignment.flat().filter((id) => hostOf(id) === 0))).toEqual(new Set([0, 1, 2]))
})

it('rejects a goal that needs more hosts than there are', () => {
  const cluster = clusterOf([4, 4, 4], aligned)
  expect(() => planMoves(cluster, { kind: 'decommission', nodeIds: range(4) })).toThrow(
    'needs 3 replicas, but only 2 hosts can receive replicas',
  )
})

it('divides the free space of a volume among the shards that use it', () => {
  const on = (totalBytes: bigint, usableBytes: bigint) =>
    [{ failure: undefined, isCordoned: false, totalBytes, usableBytes }] as LogDirectoryView[]
  const own = on(10_000n, 6_000n)
  expect(freeSpace(own, [on(10_000n, 5_999n), on(10_000n, 6_000n)])).toBe(2_000)
  expect(freeSpace(own, [on(10_000n, 3_000n), on(20_000n, 6_000n)])).toBe(6_000)
})
