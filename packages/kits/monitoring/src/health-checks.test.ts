import type { QuorumReplica, QuorumView, TopicView } from '@naru/client'
import { describe, expect, it } from 'vitest'
import { type ClusterState, healthChecks, healthSummary, overallStatus } from './health-checks.ts'

const nowMs = 1_000_000

function replica(nodeId: number, fields: Partial<QuorumReplica> = {}): QuorumReplica {
  const defaults = { logEnd: 100n, lastContactMs: nowMs, caughtUpMs: nowMs }
  return { nodeId, directoryId: 'd', ...defaults, ...fields }
}

function quorum(voters: readonly QuorumReplica[], fields: Partial<QuorumView> = {}): QuorumView {
  return {
    leader: 1,
    leaderEpoch: 4,
    highWatermark: 99n,
    voters,
    observers: [],
    impairedVoters: [],
    soleRoles: [],
    nodes: [],
    ...fields,
  }
}

function broker(nodeId: number, isFenced = false) {
  return { nodeId, host: 'h', port: 9092, rack: null, hostId: null, shardId: 0, isFenced }
}

function topic(name: string, partitions: readonly { leader: number; isr: number[] }[]): TopicView {
  const replicas = [1, 2]
  return {
    name,
    topicId: 'id',
    partitions: partitions.map((entry, partition) => {
      return { ...entry, partition, replicas, leaderEpoch: 0 }
    }),
  }
}

const healthy: ClusterState = {
  nowMs,
  cluster: { clusterId: 'c', controller: 1, brokers: [broker(1), broker(2)] },
  quorum: quorum([replica(1), replica(2)]),
  topics: [topic('t', [{ leader: 1, isr: [1, 2] }])],
}

/** Returns the detail of each failing check. */
function failing(fields: Partial<ClusterState>): { [check: string]: string } {
  const checks = healthChecks({ ...healthy, ...fields }).filter(
    ({ status }) => status === 'failing',
  )
  expect(overallStatus(checks)).toBe(checks.length === 0 ? 'ok' : 'failing')
  return Object.fromEntries(checks.map(({ check, detail }) => [check, detail]))
}

describe('healthChecks()', () => {
  it('reports other checks as unknown while the quorum has no leader', () => {
    const reason = 'no leader'
    const leaderless = [{ reason, isFailure: true }, quorum([replica(1)], { leader: -1 })]
    for (const entry of leaderless) {
      const [, ...others] = healthChecks({ ...healthy, quorum: entry })
      expect(others.map(({ status }) => status)).toEqual(['unknown', 'unknown', 'unknown'])
      expect(others[0]?.detail).toBe('2 of 2 brokers alive (last known state)')
    }
    const unsupported = healthChecks({ ...healthy, quorum: { reason, isFailure: false } })
    expect(unsupported.map(({ status }) => status)).toEqual(['unknown', 'ok', 'ok', 'ok'])
  })

  it('names a demoted directory, its remedy, and the under-replication that it causes', () => {
    const demoted = { ...broker(2), demotions: [{ reason: 'disk-full', directory: '/data' }] }
    const cluster = { ...healthy.cluster, brokers: [broker(1), demoted] }
    expect(failing({ cluster, topics: [topic('t', [{ leader: 1, isr: [1] }])] })).toEqual({
      brokers:
        '2 of 2 brokers alive; broker 2 is demoted (disk-full): /data is full, so free space or enlarge the volume',
      'under-replicated-partitions':
        '1 of 1 partition under-replicated (t:0), without demoted broker 2',
    })
  })

  it('fails for a fault that has demoted no broker', () => {
    const cluster = { ...healthy.cluster, symptoms: ['broker 1 cannot write'] }
    expect(failing({ cluster })).toEqual({ brokers: '2 of 2 brokers alive; broker 1 cannot write' })
  })

  it('reports a healthy cluster with counts', () => {
    expect(failing({})).toEqual({})
    expect(healthSummary(healthChecks(healthy))).toBe(
      'Healthy: leader 1, 2/2 voters caught up; 2 of 2 brokers alive; ' +
        '0 of 1 partition offline; 0 of 1 partition under-replicated',
    )
  })

  describe('with single-replica topics', () => {
    const partitions = [{ partition: 0, leader: 1, leaderEpoch: 0, replicas: [1], isr: [1] }]
    const singles = [...'edcba'].map((name) => ({ name, topicId: name, partitions }))
    const checksWith = (brokers: ClusterState['cluster']['brokers'], topics: TopicView[]) =>
      healthChecks({ ...healthy, cluster: { ...healthy.cluster, brokers }, topics })

    it('names some of them in a larger cluster, which stays healthy', () => {
      const checks = checksWith([broker(1), broker(2)], [...healthy.topics, ...singles])
      expect(checks.at(-1)).toMatchObject({ check: 'replication-factor', status: 'warning' })
      expect(healthSummary(checks)).toMatch(
        /^Healthy: .*; 5 topics with a single replica \(a, b, c and 2 more\)$/,
      )
    })

    it('does not warn on one machine', () => {
      const shards = [broker(1), broker(2)].map((shard) => ({ ...shard, hostId: 'host' }))
      for (const brokers of [[broker(1)], shards])
        expect(checksWith(brokers, singles).filter(({ status }) => status !== 'ok')).toEqual([])
    })
  })

  it('fails when the quorum is leaderless or unresponsive', () => {
    expect(failing({ quorum: quorum([replica(1)], { leader: -1 }) })).toEqual({
      quorum: 'no leader in term 4',
    })
    expect(failing({ quorum: { reason: 'no response', isFailure: true } })).toEqual({
      quorum: 'no response',
    })
    const unknown = healthChecks({
      ...healthy,
      quorum: { reason: 'unsupported', isFailure: false },
    })
    expect(unknown[0]).toMatchObject({ check: 'quorum', status: 'unknown' })
  })

  it('reports a check that a user may not run as neither failing nor healthy', () => {
    const denied = { reason: 'denied', isFailure: false, isDenied: true }
    const checks = healthChecks({ ...healthy, quorum: denied, storage: denied })
    expect(overallStatus(checks)).toBe('unknown')
    expect(healthSummary(checks)).toBe('Unknown (no fault found): denied; denied')

    const topics = [topic('t', [{ leader: 1, isr: [1] }])]
    expect(healthChecks({ ...healthy, quorum: denied, topics }).at(-1)).toMatchObject({
      status: 'unknown',
      detail: '1 of 1 partition under-replicated (t:0), or being reassigned',
    })
    const cluster = { ...healthy.cluster, brokers: [broker(1), broker(2, true)] }
    expect(Object.keys(failing({ quorum: denied, topics, cluster }))).toEqual([
      'brokers',
      'under-replicated-partitions',
    ])
  })

  it('does not take a reassignment for lag while the controller does not respond', () => {
    const topics = [topic('t', [{ leader: 1, isr: [1] }])]
    const quorum = { reason: 'no leader', isFailure: true }
    expect(failing({ quorum, topics })).toEqual({ quorum: 'no leader' })
  })

  it.each([
    ['was caught up 5 s ago', { caughtUpMs: nowMs - 5_000 }, {}],
    [
      'was caught up more than 5 s ago',
      { caughtUpMs: nowMs - 5_001 },
      { quorum: 'leader 1, 1/2 voters caught up' },
    ],
    ['responded 600 ms ago', { lastContactMs: nowMs - 600 }, {}],
    [
      'was caught up 1 s ago but has not responded since',
      { lastContactMs: nowMs - 1_000, caughtUpMs: nowMs - 1_000 },
      { quorum: 'leader 1, 1/2 voters caught up' },
    ],
    [
      'has never responded',
      { logEnd: undefined, lastContactMs: undefined, caughtUpMs: undefined },
      { quorum: 'leader 1, 1/2 voters caught up' },
    ],
  ])('evaluates a voter that %s', (_, fields, expected) => {
    expect(failing({ quorum: quorum([replica(1), replica(2, fields)]) })).toEqual(expected)
  })

  it('does not count a fenced voter as caught up', () => {
    const brokers = [broker(1), broker(2, true)]
    expect(failing({ cluster: { ...healthy.cluster, brokers } })).toEqual({
      quorum: 'leader 1, 1/2 voters caught up',
      brokers: '1 of 2 brokers alive (down: 2)',
    })
  })

  it("uses the leader's clock and ignores observers", () => {
    const early = { lastContactMs: 60_000, caughtUpMs: 60_000 }
    const voters = [replica(1, early), replica(2, early)]
    const observers = [replica(3, { caughtUpMs: 0 })]
    expect(failing({ quorum: quorum(voters, { observers }) })).toEqual({})
  })

  it('reports reduced fault tolerance while a node is owed a vote', () => {
    const impairedVoters = [{ nodeId: 3, directoryId: 'd', reason: 'pending' }]
    expect(failing({ quorum: quorum([replica(1), replica(2)], { impairedVoters }) })).toEqual({
      quorum:
        'leader 1, 2/2 voters caught up, fault tolerance is reduced (voter 3 has not regained its vote yet)',
    })
  })

  it('reports fenced brokers and brokers known only from replica assignments', () => {
    const brokers = [broker(1), broker(3, true)]
    expect(failing({ cluster: { ...healthy.cluster, brokers } })).toEqual({
      brokers: '1 of 3 brokers alive (down: 2, 3)',
    })
  })

  it('reports offline and under-replicated partitions, listing at most three', () => {
    const underReplicated = { leader: 1, isr: [1] }
    const topics = [
      topic('a', [underReplicated, { leader: -1, isr: [2] }, underReplicated]),
      topic('b', [underReplicated]),
    ]
    expect(failing({ topics })).toEqual({
      'offline-partitions': '1 of 4 partitions offline (a:1)',
      'under-replicated-partitions':
        '4 of 4 partitions under-replicated (a:0, a:1, a:2 and 1 more)',
    })
  })
})

it('names a host instead of its brokers if all of them are down', () => {
  const shard = (nodeId: number, hostId: string, isFenced: boolean) => {
    return { ...broker(nodeId, isFenced), hostId }
  }
  const shards = [
    shard(3, 'a', true),
    shard(4, 'a', true),
    shard(5, 'b', true),
    shard(6, 'b', false),
  ]
  const brokers = [...healthy.cluster.brokers, ...shards]
  expect(failing({ cluster: { ...healthy.cluster, brokers } })).toEqual({
    brokers: '3 of 6 brokers alive (down: host a, 5)',
  })
})

it('names a hold before its consequences, also if the state of the store is unknown', () => {
  const cluster = { ...healthy.cluster, isHeld: true } as const
  const storage = { reason: 'no gRPC listener', isFailure: false }
  expect(healthChecks({ ...healthy, cluster, storage })[1]).toMatchObject({
    check: 'tiered-storage',
    status: 'failing',
    detail: expect.stringMatching(/serves no records.*no gRPC listener/),
  })
})

it('warns of producers that wait for a catch-up', () => {
  const checks = healthChecks({
    ...healthy,
    cluster: { ...healthy.cluster, pacingWarnings: ['a'] },
  })
  expect(checks.at(-1)).toMatchObject({ check: 'paced-producers', status: 'warning', detail: 'a' })
})

it('names one queue that holds back retention in the summary, and all in the check', () => {
  const cluster = { ...healthy.cluster, retentionWarnings: ['queue a', 'queue b', 'queue c'] }
  const checks = healthChecks({ ...healthy, cluster })
  expect(healthSummary(checks)).toMatch(/; queue a \(and 2 similar warnings\)$/)
  expect(checks.at(-1)?.detail).toBe('queue a; queue b; queue c')
})
