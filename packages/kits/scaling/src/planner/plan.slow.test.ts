import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { BrokerLoad, ClusterLoad, PartitionLoad } from './layout.ts'
import { type BrokerTotals, type Plan, planMoves, risksOf } from './plan.ts'

const gib = 2 ** 30
const rebalance = { kind: 'rebalance' } as const
const decommission = (...nodeIds: number[]) => ({ kind: 'decommission', nodeIds }) as const
const replicate = (factor: number) => ({ kind: 'replicationFactor', topic: 't', factor }) as const
const range = (count: number) => Array.from({ length: count }, (_, index) => index)
const sum = (values: readonly number[]) => values.reduce((a, b) => a + b, 0)
const spread = (values: readonly number[]) => Math.max(...values) - Math.min(...values)
const copiesOf = ({ moves }: Plan) => sum(moves.map(({ copies }) => copies))
const totals = ({ brokers }: Plan, key: keyof BrokerTotals) =>
  brokers.map(({ after }) => after[key])

/** Brokers 0 to `count - 1`, which alternate between `racks` racks. */
function brokersOf(
  count: number,
  racks = 1,
  changes: Record<number, Partial<BrokerLoad>> = {},
): BrokerLoad[] {
  return range(count).map((nodeId) => {
    const broker = { nodeId, rack: `rack-${nodeId % racks}`, isEligible: true, freeBytes: Infinity }
    return { ...broker, hostId: null, shardId: 0, ...changes[nodeId] }
  })
}

function partitionOf(partition: number, replicas: readonly number[], sizeBytes = 0): PartitionLoad {
  return { topic: 't', partition, replicas, isr: replicas, sizeBytes }
}

/** Three replicas each, placed round-robin on the first `brokers` brokers. */
function roundRobin(count: number, brokers: number, sizeOf = (_: number) => 0): PartitionLoad[] {
  return range(count).map((index) =>
    partitionOf(
      index,
      range(3).map((step) => (index + step) % brokers),
      sizeOf(index),
    ),
  )
}

function apply({ brokers, partitions }: ClusterLoad, { moves }: Plan): ClusterLoad {
  const targets = new Map(
    moves.map(({ topic, partition, after }) => [`${topic}:${partition}`, after]),
  )
  return {
    brokers,
    partitions: partitions.map((load) => {
      const replicas = targets.get(`${load.topic}:${load.partition}`) ?? load.replicas
      return { ...load, replicas, isr: replicas }
    }),
  }
}

function rackCount({ brokers }: ClusterLoad, nodeIds: readonly number[]): number {
  return new Set(nodeIds.map((nodeId) => brokers[nodeId]?.rack)).size
}

/** Arbitrary assignments with one replication factor, which leaves at least one broker spare. */
function clusters({ maxRacks = 1, maxGib = 0 } = {}): fc.Arbitrary<ClusterLoad> {
  const shapes = fc.record({
    factor: fc.integer({ min: 1, max: 4 }),
    unused: fc.nat(4),
    spare: fc.integer({ min: 1, max: 4 }),
    racks: fc.integer({ min: 1, max: maxRacks }),
  })
  return shapes.chain(({ factor, unused, spare, racks }) => {
    const replicas = fc.shuffledSubarray(range(factor + spare), {
      minLength: factor,
      maxLength: factor,
    })
    return fc
      .array(fc.tuple(replicas, fc.nat(maxGib)), { maxLength: 80, size: 'max' })
      .map((loads) => ({
        brokers: brokersOf(factor + spare + unused, racks),
        partitions: loads.map(([ids, size], index) => partitionOf(index, ids, size * gib)),
      }))
  })
}

async function forAll(
  arbitrary: fc.Arbitrary<ClusterLoad>,
  check: (cluster: ClusterLoad) => void,
): Promise<void> {
  await fc.assert(fc.property(arbitrary, check), { seed: 1, numRuns: 200 })
}

describe('rebalance', () => {
  it('keeps the replication factor and spreads each partition over as many racks as possible', async () => {
    await forAll(clusters({ maxRacks: 4, maxGib: 100 }), (cluster) => {
      const racks = rackCount(cluster, range(cluster.brokers.length))
      for (const { partition, replicas } of apply(cluster, planMoves(cluster, rebalance))
        .partitions) {
        const factor = cluster.partitions[partition]?.replicas.length as number
        expect([replicas.length, new Set(replicas).size]).toEqual([factor, factor])
        expect(rackCount(cluster, replicas)).toBe(Math.min(racks, factor))
      }
    })
  })

  it('balances replicas to within one with the fewest possible copies', async () => {
    await forAll(clusters(), (cluster) => {
      const plan = planMoves(cluster, rebalance)
      expect(spread(totals(plan, 'replicas'))).toBeLessThanOrEqual(1)
      const descending = (counts: number[]) => counts.sort((a, b) => b - a)
      const before = descending(plan.brokers.map((broker) => broker.before.replicas))
      const excess = descending(totals(plan, 'replicas')).map((count, index) =>
        Math.max(0, (before[index] as number) - count),
      )
      expect(copiesOf(plan)).toBe(sum(excess))
    })
  })

  it('balances leaders to within one', async () => {
    await forAll(clusters({ maxGib: 100 }), (cluster) => {
      expect(spread(totals(planMoves(cluster, rebalance), 'leaders'))).toBeLessThanOrEqual(1)
    })
  })

  it('balances replicas to within one inside each rack', async () => {
    await forAll(clusters({ maxRacks: 4, maxGib: 100 }), (cluster) => {
      for (const rack of Map.groupBy(
        planMoves(cluster, rebalance).brokers,
        ({ rack }) => rack,
      ).values()) {
        expect(spread(rack.map(({ after }) => after.replicas))).toBeLessThanOrEqual(1)
      }
    })
  })

  it('plans nothing after its own plan', async () => {
    await forAll(clusters({ maxRacks: 4, maxGib: 100 }), (cluster) => {
      expect(planMoves(apply(cluster, planMoves(cluster, rebalance)), rebalance).moves).toEqual([])
    })
  })

  it('balances skewed bytes to within 10% without extra copies when brokers are added', () => {
    const partitions = roundRobin(300, 3, (index) => (index < 30 ? 50 * gib : gib))
    const plan = planMoves({ brokers: brokersOf(5), partitions }, rebalance)
    const bytes = totals(plan, 'bytes')
    expect(Math.max(...bytes) / Math.min(...bytes)).toBeLessThanOrEqual(1.1)
    expect(copiesOf(plan)).toBe(360)
  })

  it('swaps replicas if only the bytes are imbalanced', () => {
    const partitions = range(4).map((index) =>
      partitionOf(index, [index % 2], index % 2 === 0 ? 10 * gib : gib),
    )
    expect(totals(planMoves({ brokers: brokersOf(2), partitions }, rebalance), 'bytes')).toEqual([
      11 * gib,
      11 * gib,
    ])
  })

  it('gives new brokers their share of every topic', () => {
    const small = roundRobin(10, 3).map((load) => ({ ...load, topic: 'small' }))
    const cluster = { brokers: brokersOf(5), partitions: [...roundRobin(100, 3), ...small] }
    const after = apply(cluster, planMoves(cluster, rebalance)).partitions.slice(100)
    const counts = range(5).map(
      (nodeId) => after.filter(({ replicas }) => replicas.includes(nodeId)).length,
    )
    expect(spread(counts)).toBeLessThanOrEqual(2)
  })

  it('leaves ineligible brokers and offline partitions alone', () => {
    const brokers = brokersOf(5, 1, { 0: { isEligible: false }, 4: { isEligible: false } })
    const partitions = roundRobin(12, 3).map((load) =>
      load.partition === 0 ? { ...load, isr: [] } : load,
    )
    const plan = planMoves({ brokers, partitions }, rebalance)
    expect(totals(plan, 'replicas')).toEqual([12, 8, 8, 8, 0])
    expect(plan.moves.map(({ partition }) => partition)).not.toContain(0)
  })

  it('replaces the replicas of an unregistered broker', () => {
    const plan = planMoves(
      { brokers: brokersOf(2), partitions: [partitionOf(0, [0, 9])] },
      rebalance,
    )
    expect(plan.moves).toMatchObject([{ after: [0, 1] }])
  })

  it('rejects a plan that does not fit a disk', () => {
    const cluster = {
      brokers: brokersOf(4, 1, { 3: { freeBytes: 2 * gib } }),
      partitions: roundRobin(4, 3, () => gib),
    }
    expect(() => planMoves(cluster, rebalance)).toThrow(
      'Broker 3 would receive 3.0 GiB, but has room for 2.0 GiB',
    )
  })

  it('plans 20,000 partitions for 30 brokers in three racks', () => {
    const partitions = roundRobin(20_000, 18, (index) => ((index * 7_919) % 1_000) ** 3)
    const plan = planMoves({ brokers: brokersOf(30, 3), partitions }, rebalance)
    expect(spread(totals(plan, 'replicas'))).toBe(0)
    expect(spread(totals(plan, 'leaders'))).toBeLessThanOrEqual(1)
    expect(copiesOf(plan)).toBe(24_000)
  })
})

describe('decommission', () => {
  it('copies exactly the replicas of the broker, and keeps racks and replication factor', async () => {
    await forAll(clusters({ maxRacks: 4, maxGib: 100 }), (cluster) => {
      const plan = planMoves(cluster, decommission(0))
      expect(copiesOf(plan)).toBe(plan.brokers[0]?.before.replicas)
      expect(plan.brokers[0]?.after).toEqual({ replicas: 0, leaders: 0, bytes: 0 })
      const racks = rackCount(cluster, range(cluster.brokers.length).slice(1))
      for (const { before, after } of plan.moves) {
        expect(new Set(after).size).toBe(before.length)
        expect(rackCount(cluster, after)).toBeGreaterThanOrEqual(
          Math.min(racks, rackCount(cluster, before)),
        )
      }
    })
  })

  it('leaves a balanced cluster balanced', () => {
    const plan = planMoves(
      { brokers: brokersOf(6), partitions: roundRobin(60, 6) },
      decommission(4, 5),
    )
    expect(totals(plan, 'replicas')).toEqual([45, 45, 45, 45, 0, 0])
    expect(totals(plan, 'leaders')).toEqual([15, 15, 15, 15, 0, 0])
  })

  it('avoids a full disk while another has room', () => {
    const partitions = range(4).map((index) => partitionOf(index, [0], gib))
    const plan = planMoves(
      { brokers: brokersOf(3, 1, { 1: { freeBytes: gib } }), partitions },
      decommission(0),
    )
    expect(totals(plan, 'replicas')).toEqual([0, 1, 3])
  })

  it.each([
    ['t:0 needs 3 replicas, but only 2 brokers', brokersOf(3), partitionOf(0, [0, 1, 2])],
    [
      't:0 needs 2 replicas, but only 1 broker',
      brokersOf(3, 1, { 2: { isEligible: false } }),
      partitionOf(0, [0, 1]),
    ],
    ['has room for 1.0 KiB', brokersOf(2, 1, { 1: { freeBytes: 1024 } }), partitionOf(0, [0], gib)],
    ['while it has no leader', brokersOf(2), { ...partitionOf(0, [0]), isr: [] }],
  ])('is rejected with "%s"', (message, brokers, partition) => {
    expect(() => planMoves({ brokers, partitions: [partition] }, decommission(0))).toThrow(message)
  })
})

describe('a new replication factor', () => {
  it('only adds or only removes replicas, and keeps the leaders', async () => {
    await forAll(clusters({ maxRacks: 3, maxGib: 100 }), (cluster) => {
      for (const factor of [1, 2, cluster.brokers.length]) {
        const plan = planMoves(cluster, replicate(factor))
        for (const { replicas } of apply(cluster, plan).partitions)
          expect(new Set(replicas).size).toBe(factor)
        for (const { before, after, copies } of plan.moves) {
          expect([after[0], copies]).toEqual([before[0], Math.max(0, factor - before.length)])
        }
      }
    })
  })

  it('drops an out-of-sync replica first, then one that shares a rack', () => {
    const partitions = [{ ...partitionOf(0, [0, 1, 2]), isr: [1, 2] }, partitionOf(1, [0, 1, 2])]
    const { moves } = planMoves({ brokers: brokersOf(3, 2), partitions }, replicate(2))
    expect(moves.map(({ after }) => after)).toEqual([
      [1, 2],
      [0, 1],
    ])
  })

  it('is rejected if it exceeds the brokers', () => {
    const cluster = { brokers: brokersOf(3), partitions: roundRobin(1, 3) }
    expect(() => planMoves(cluster, replicate(4))).toThrow('needs 4 replicas, but only 3 brokers')
  })
})

it('reports a plan that gives up a rack or the last redundant replica', () => {
  const cluster = { brokers: brokersOf(5, 3), partitions: roundRobin(2, 3) }
  const risks = (goal: Parameters<typeof planMoves>[1]) => risksOf(planMoves(cluster, goal))
  expect(risks(decommission(2))).toEqual(['2 partitions will span fewer racks'])
  expect(risks(replicate(1))).toEqual([expect.stringContaining('no redundancy')])
  expect([rebalance, decommission(0), replicate(2)].flatMap(risks)).toEqual([])
})

it('rejects a plan that would use a rack twice because another rack is down', () => {
  const brokers = brokersOf(5, 3, { 2: { isEligible: false, outage: 'fenced' } })
  const plan = (replicas: readonly number[], goal: Parameters<typeof planMoves>[1]) =>
    planMoves({ brokers, partitions: [partitionOf(0, replicas)] }, goal)
  const message = 'needs a replica in the rack of broker 2, which is fenced'
  expect(() => plan([0, 1], replicate(3))).toThrow(message)
  expect(() => plan([0, 1, 3], decommission(3))).toThrow(message)
  expect(copiesOf(plan([0], replicate(2)))).toBe(1)
  expect(copiesOf(plan([0, 1, 2], decommission(2)))).toBe(1)
})
