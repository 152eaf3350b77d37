import type { Clock } from '@naru/base'
import type { ClusterState } from '@naru/monitoring'
import { expect, it } from 'vitest'
import { HealthTracker, healthOf, startupGraceMs } from './health.ts'

const leading = { leader: 1, voters: [], observers: [], impairedVoters: [] }

/** Each list is the replicas of a partition on a cluster of three brokers. 4 is being added. */
function health(down: number[], assignments: number[][], quorum: object = leading) {
  const brokers = [1, 2, 3].map((nodeId) => {
    const isFenced = down.includes(nodeId)
    return { nodeId, isFenced, state: isFenced ? 'fenced' : 'alive' } as const
  })
  const partitions = assignments.map((replicas, partition) => {
    const adding = replicas.filter((nodeId) => nodeId === 4)
    const isr = replicas.filter((nodeId) => ![...down, ...adding].includes(nodeId))
    return { partition, replicas, isr, adding, leader: isr[0] ?? -1 }
  })
  const state = { cluster: { brokers }, topics: [{ name: 'orders', partitions }], quorum, nowMs: 0 }
  return Object.values(healthOf(state as unknown as ClusterState, brokers)).join(': ')
}

it('summarizes the health in one sentence', () => {
  expect(health([], [[1, 2]])).toBe('healthy: 3 brokers alive, 1 partition, every replica in sync.')
  expect(
    health(
      [2],
      [
        [1, 2],
        [2, 3],
      ],
    ),
  ).toBe('degraded: Broker 2 is down; 2 of 2 partitions are under-replicated.')
  expect(health([2, 3], [[1], [2, 3]])).toBe(
    'critical: Brokers 2 and 3 are down; 1 of 2 partitions is offline.',
  )
  expect(health([], [[1]], { reason: 'no response', isFailure: true })).toMatch(
    'critical: The quorum is unavailable (no response)',
  )
})

it('is unknown if a check is denied, unless another one fails', () => {
  const denied = { reason: 'cannot check the quorum', isFailure: false, isDenied: true }
  expect(health([], [[1]], denied)).toBe(
    'unknown: No fault found: 3 brokers alive, 1 partition online. Cannot check the quorum.',
  )
  expect(health([2], [[1]], denied)).toBe('degraded: Broker 2 is down.')
})

it('does not count a replica that a reassignment is adding', () => {
  expect(
    health(
      [2],
      [
        [1, 4],
        [1, 2],
      ],
    ),
  ).toContain('1 of 2 partitions is under-replicated')
})

/** Assesses two brokers with one internal partition, at a time since the start of the console. */
function tracking() {
  let nowMs = 0
  const tracker = new HealthTracker({ monotonic: () => nowMs } as Clock)
  return (atMs: number, partition: object, broker: object = {}, quorum: object = leading) => {
    nowMs = atMs
    const brokers = [
      { nodeId: 1, state: 'alive' },
      { nodeId: 2, state: 'alive', ...broker },
    ] as const
    const partitions = [{ leader: 1, leaderEpoch: 0, replicas: [1, 2], isr: [1, 2], ...partition }]
    const topics = [{ name: '_schemas', topicId: 'id', partitions }]
    const state = { cluster: { brokers }, topics, quorum, nowMs } as unknown as ClusterState
    return Object.values(tracker.assess(state, brokers)).join(': ')
  }
}

it('gives a new partition a limited time to get its leader, whenever it is created', () => {
  const assess = tracking()
  expect(assess(1e6, { leader: -1 })).toBe('starting: 1 internal partition is being created.')
  expect(assess(1e6 + startupGraceMs, { leader: -1 })).toBe(
    'critical: 1 internal partition is offline.',
  )
})

it('gives replicas and voters a limited time to catch up after the start', () => {
  const assess = tracking()
  const lagging = { ...leading, voters: [{ nodeId: 1 }, { nodeId: 2 }] }
  expect(assess(0, { isr: [1] })).toBe('starting: 1 internal partition is under-replicated.')
  expect(assess(0, {}, {}, lagging)).toMatch(/^starting: A voter/)
  expect(assess(startupGraceMs, { isr: [1] })).toMatch(/^degraded/)
  expect(assess(startupGraceMs, {}, {}, lagging)).toMatch(/^degraded/)
})

it('reports an outage during the start at once', () => {
  const assess = tracking()
  expect(assess(0, { leader: -1, leaderEpoch: 1 })).toMatch(/^critical/)
  expect(assess(0, {}, {}, { ...leading, leader: -1 })).toMatch(/^critical/)
  expect(assess(0, {}, {}, { reason: 'no leader', isFailure: true })).toMatch(/^critical/)
  for (const broker of [{ state: 'fenced', isFenced: true }, { state: 'unreachable' }])
    expect(assess(0, { isr: [1] }, broker)).toMatch(/^degraded: Broker 2 is down/)
})

it('does not take the return of a failed broker for a start', () => {
  const assess = tracking()
  assess(0, { isr: [1] }, { state: 'fenced' })
  expect(assess(1, { isr: [1] })).toMatch(/^degraded/)
})
