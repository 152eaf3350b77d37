import {
  type BrokerImage,
  type Demotion,
  emptyImage,
  type MetadataImage,
  type PartitionImage,
  replay,
  wholeBroker,
} from '@naru/metadata'
import { type ImpairedVoter, isError, kafkaErrors, type Result } from '@naru/model'
import { beforeEach, describe, expect, it } from 'vitest'
import { BrokerHealth } from './broker-health.ts'
import type { QuorumStatus } from './cluster-admin.ts'

const topicId = 'AAAAAAAAAAAAAAAAAAAAAA'
const nowMs = 1_000_000

let clockMs: number
let image: MetadataImage
let isRegistered: boolean
let impairedVoters: ImpairedVoter[]
let rivals: number[]
let membership: { hasValidLease: boolean }
let health: BrokerHealth

const clock = {
  now: () => clockMs,
  monotonic: () => clockMs,
  setTimer: () => ({ cancel() {} }),
  setImmediate() {},
}

beforeEach(() => {
  clockMs = 0
  isRegistered = true
  impairedVoters = []
  rivals = []
  membership = { hasValidLease: true }
  image = emptyImage()
  health = new BrokerHealth({ nodeId: 1, clock, symptomsOf: async () => health.symptoms })
})

/** Adds a partition to the topic `orders`. */
function addPartition(partition: number, replicas: number[], isr: number[], minIsr = 2): void {
  if (partition === 0) replay(image, { type: 'topic', topicId, name: 'orders' })
  replay(image, {
    type: 'partition',
    topicId,
    partition,
    replicas,
    isr,
    minIsr,
    directories: replicas.map(() => topicId),
    leader: isr[0] ?? -1,
    leaderEpoch: 0,
    partitionEpoch: 0,
    elr: [],
    lastKnownElr: [],
    isFlushed: true,
    isRecovering: false,
    electionCause: 'clean',
    addingReplicas: [],
    removingReplicas: [],
    removedReplicas: [],
  })
}

/**
 * `agesMs` gives each voter's time since it was last caught up. `silent` is an unresponsive voter.
 */
function quorumOf(agesMs: Readonly<Record<number, number>>, silent?: number): QuorumStatus {
  const voters = Object.entries(agesMs).map(([id, ageMs]) => ({
    nodeId: Number(id),
    directoryId: topicId,
    logEndOffset: 9n,
    lastFetchMs: Number(id) === silent ? nowMs - 1_000 : nowMs,
    lastCaughtUpMs: nowMs - ageMs,
  }))
  return {
    leaderId: 2,
    leaderEpoch: 1,
    highWatermark: 9n,
    voters,
    observers: [],
    impairedVoters: [],
    soleRoles: [],
    nodes: [],
  }
}

function join(quorum: Result<QuorumStatus> = quorumOf({ 1: 0, 2: 0, 3: 0 })) {
  const cluster = {
    quorum: async () => quorum,
    health: async () => ({
      leaderId: isError(quorum) ? -1 : quorum.leaderId,
      aliveBrokerIds: [],
      fencedBrokerIds: [],
      offlinePartitions: 0,
      underReplicatedPartitions: 9,
    }),
  }
  const metadata = {
    image,
    impairedVoters,
    membership,
    get isRegistered() {
      return isRegistered
    },
  }
  health.onJoined({ metadata, cluster, isolation: { rivals } })
}

function register(isFenced: boolean): void {
  replay(image, {
    type: 'broker',
    nodeId: 1,
    brokerEpoch: 5n,
    incarnationId: topicId,
    rack: null,
    hostId: null,
    shardId: 0,
    metadataDirectory: topicId,
    endpoints: [],
    directories: [topicId],
    features: [],
  })
  replay(image, {
    type: 'brokerState',
    nodeId: 1,
    brokerEpoch: 5n,
    isFenced,
    isShuttingDown: false,
    offlineDirectories: [],
  })
}

it('names the obstacle of a broker that starts, is fenced, has no quorum or stops', () => {
  health.stage = 'joining'
  expect(health.obstacle).toMatch(/waiting to be registered/)
  register(true)
  join()
  expect(health.obstacle).toMatch(/is fenced/)
  register(false)
  expect(health.obstacle).toBeUndefined()
  membership.hasValidLease = false
  expect(health.obstacle).toMatch(/no contact with a leader of the metadata quorum/)
  expect(health.readiness().isHealthy).toBe(true)
  health.stage = 'stopping'
  expect(health.obstacle).toMatch(/shutting down/)
})

describe('readiness()', () => {
  it('fails on an isolated broker, although its image has it unfenced', () => {
    register(false)
    join()
    expect(health.readiness().status).toBe('ready')
    rivals.push(2, 3)
    const reasons = [expect.stringContaining('may have taken over its partitions: 2, 3')]
    expect(health.readiness()).toEqual({ isHealthy: false, status: 'isolated', reasons })
    expect(health.catchUp().status).toBe('isolated')
  })

  it('fails with a wrong clock, but only warns if the clocks have no majority', () => {
    register(false)
    join()
    const measure = (hasMajority: boolean, ...aheadMs: number[]) => {
      const clocks = aheadMs.map((aheadMs, index) => ({ nodeId: index + 1, aheadMs }))
      const clock = { dispute: { hasMajority, clocks }, isOutvoted: hasMajority, skewMs: 0 }
      health.measurements = { disks: [], unreachablePeers: [], clock }
      return health.readiness()
    }
    expect(measure(true, -8 * 86_400_000)).toEqual({
      isHealthy: false,
      status: 'wrong-clock',
      reasons: [
        expect.stringContaining("Broker 1 has a clock that is 8 days behind the majority's"),
      ],
    })
    expect(measure(false, 0, 7_200_000)).toEqual({
      isHealthy: true,
      status: 'degraded',
      reasons: [expect.stringContaining('compared with broker 1, broker 2 is 2 hours ahead')],
    })
  })

  it('reports recovery progress and the estimated remaining time', () => {
    expect(health.readiness()).toMatchObject({ isHealthy: false, status: 'starting' })
    health.stage = 'recovering'
    clockMs = 1_000
    health.onRecoveryProgress({ total: 90, recovered: 0 })
    expect(health.readiness().recovery).toEqual({ total: 90, recovered: 0 })
    clockMs = 4_000
    health.onRecoveryProgress({ total: 90, recovered: 30 })
    const recovery = { total: 90, recovered: 30, remainingMs: 6_000 }
    expect(health.readiness()).toMatchObject({ isHealthy: false, status: 'recovering', recovery })
    health.onRecoveryProgress({ total: 90, recovered: 90 })
    const { recovery: last, reasons } = health.readiness()
    expect(last).toEqual({ total: 90, recovered: 90 })
    expect(reasons).toEqual(['Recovery is complete; the broker is opening its logs'])
    health.stage = 'joining'
    expect(health.readiness().recovery).toBeUndefined()
  })

  it('depends only on the registration and fencing of this broker', () => {
    join(kafkaErrors.REQUEST_TIMED_OUT.withMessage('No leader'))
    expect(health.readiness()).toMatchObject({ isHealthy: false, status: 'fenced' })
    register(false)
    expect(health.readiness()).toEqual({ isHealthy: true, status: 'ready', reasons: [] })
    isRegistered = false
    expect(health.readiness().status).toBe('fenced')
    isRegistered = true
    register(true)
    expect(health.readiness().status).toBe('fenced')
    health.stage = 'stopping'
    expect(health.readiness()).toMatchObject({ isHealthy: false, status: 'stopping' })
  })
})

describe('catchUp()', () => {
  const change = (partition: number, changes: Partial<PartitionImage>) => {
    const before = image.topics.get('orders')?.partitions[partition] as PartitionImage
    replay(image, { type: 'partition', ...before, ...changes })
  }

  it('fails until a started broker has rejoined its ISRs, and ignores later lag', () => {
    addPartition(0, [1, 2, 3], [2, 3])
    expect(health.catchUp().status).toBe('starting')
    join()
    register(false)
    expect(health.catchUp()).toMatchObject({ isHealthy: false, status: 'catching-up' })
    change(0, { isr: [1, 2, 3] })
    expect(health.catchUp().isHealthy).toBe(true)
    change(0, { isr: [2, 3] })
    expect(health.catchUp().isHealthy).toBe(true)
    register(true)
    expect(health.catchUp().status).toBe('fenced')
  })

  it.each(['replaced', 'pending', 'recovering'])('fails while its own vote is %s', (reason) => {
    impairedVoters.push({ nodeId: 1, directoryId: topicId, reason })
    impairedVoters.push({ nodeId: 2, directoryId: topicId, reason })
    join()
    register(false)
    const reasons = [expect.stringContaining('Fault tolerance is reduced: voter 1 ')]
    expect(health.catchUp()).toEqual({ isHealthy: false, status: 'catching-up', reasons })
    impairedVoters.shift()
    expect(health.catchUp().isHealthy).toBe(true)
  })

  it('does not wait for offline, moving or foreign replicas', () => {
    addPartition(0, [1, 2], [])
    addPartition(1, [2, 3], [2])
    for (const partition of [2, 3, 4]) addPartition(partition, [1, 2], [2])
    change(2, { addingReplicas: [1] })
    change(3, { removingReplicas: [1] })
    change(4, { directories: ['failed', topicId] })
    join()
    register(false)
    expect(health.catchUp().isHealthy).toBe(true)
  })
})

it('the cluster is healthy while the quorum and all partitions have leaders', async () => {
  expect(await health.clusterHealth()).toMatchObject({ isHealthy: false, status: 'starting' })
  join()
  expect(await health.clusterHealth()).toEqual({ isHealthy: true, status: 'healthy', reasons: [] })
  join(kafkaErrors.REQUEST_TIMED_OUT.withMessage('No leader'))
  expect(await health.clusterHealth()).toMatchObject({ isHealthy: false, status: 'unhealthy' })
})

it('the cluster is degraded while the leader or this broker knows of an impaired voter', async () => {
  const voter = { nodeId: 3, directoryId: topicId, reason: 'recovering' }
  const reasons = [expect.stringContaining('reduced: voter 3 is recovering')]
  join({ ...quorumOf({ 1: 0, 2: 0, 3: 0 }), impairedVoters: [voter] })
  expect(await health.clusterHealth()).toEqual({ isHealthy: false, status: 'degraded', reasons })
  impairedVoters.push(voter)
  join()
  expect(await health.clusterHealth()).toEqual({ isHealthy: false, status: 'degraded', reasons })
})

describe('checkSafeToStop()', () => {
  const reasons = async () => (await health.checkSafeToStop()).reasons

  it('is safe while enough replicas and voters remain', async () => {
    addPartition(0, [1, 2, 3], [1, 2, 3])
    join()
    expect(await health.checkSafeToStop()).toEqual({ isHealthy: true, status: 'safe', reasons: [] })
  })

  it('lists partitions that would be under min ISR, even if this broker is out of sync', async () => {
    addPartition(0, [1, 2, 3], [1, 2])
    addPartition(1, [1, 2, 3], [2])
    addPartition(2, [1], [1], 1)
    addPartition(3, [2, 3], [2])
    addPartition(4, [1, 2, 3], [1, 3])
    join()
    expect(await reasons()).toEqual([
      'Too few replicas would be in sync (min.insync.replicas): orders:0, orders:1, orders:2 and 1 more',
    ])
  })

  it('includes the replicas and the vote of the other shards for a whole host', async () => {
    register(false)
    const broker = image.brokers.get(1) as BrokerImage
    for (const nodeId of [1, 3]) image.brokers.set(nodeId, { ...broker, nodeId, hostId: 'a' })
    addPartition(0, [2, 3, 4], [2, 3])
    join(quorumOf({ 2: 0, 3: 0, 4: 60_000 }))
    expect(await reasons()).toEqual([])
    expect((await health.checkSafeToStop({ wholeHost: true })).reasons).toEqual([
      'The quorum would be 1 caught-up voter(s) short of a majority',
      'Too few replicas would be in sync (min.insync.replicas): orders:0',
    ])
  })

  it('counts only caught-up voters', async () => {
    join(quorumOf({ 1: 0, 2: 0, 3: 60_000 }))
    expect(await reasons()).toEqual([
      'The quorum would be 1 caught-up voter(s) short of a majority',
    ])
    join(quorumOf({ 1: 0, 2: 0, 3: 0, 4: 0, 5: 60_000 }))
    expect(await reasons()).toEqual([])
    join(quorumOf({ 1: 0, 2: 0, 3: 1_000 }))
    expect(await reasons()).toEqual([])
    join(quorumOf({ 1: 0, 2: 0, 3: 1_000 }, 3))
    expect(await reasons()).toEqual([
      'The quorum would be 1 caught-up voter(s) short of a majority',
    ])
    join(quorumOf({ 2: 0, 3: 60_000, 4: 0 }))
    expect(await reasons()).toEqual([])
    join(kafkaErrors.REQUEST_TIMED_OUT.withMessage('no response'))
    expect(await reasons()).toEqual([expect.stringContaining('no response')])
  })
})

describe('mayStop()', () => {
  const reasons = async () => (await health.mayStop()).reasons

  beforeEach(() => register(false))

  it('waits for the replicas without which partitions would reject writes', async () => {
    addPartition(0, [1, 2, 3], [1, 2, 3])
    join()
    expect(await health.mayStop()).toEqual({ isHealthy: true, status: 'may-stop', reasons: [] })
    addPartition(1, [1, 2, 3], [1, 2])
    addPartition(2, [1, 4], [1])
    expect(await health.mayStop()).toEqual({
      isHealthy: false,
      status: 'needed',
      reasons: ['Partitions that would be below min.insync.replicas: 2', 'Waiting for nodes 3, 4'],
    })
  })

  it('waits for the voters without which the quorum would have no majority', async () => {
    join(quorumOf({ 1: 0, 2: 0, 3: 0 }, 3))
    expect(await reasons()).toEqual(['The quorum would have no majority', 'Waiting for nodes 3'])
    join(quorumOf({ 1: 0, 2: 0, 3: 0, 4: 0, 5: 0 }, 3))
    expect(await reasons()).toEqual([])
  })

  it('waits while the quorum has no leader', async () => {
    join(kafkaErrors.REQUEST_TIMED_OUT)
    expect(await reasons()).toEqual(['The quorum has no reachable leader'])
  })

  it('does not wait for what every stop makes unavailable', async () => {
    addPartition(0, [1], [1], 1)
    addPartition(1, [1, 2], [1, 2])
    join(quorumOf({ 1: 0, 2: 0 }))
    expect(await reasons()).toEqual([])
  })

  it('lets a broker stop that is behind or not ready, so that it can be repaired', async () => {
    expect(await reasons()).toEqual([])
    addPartition(0, [1, 2, 3], [2])
    join(quorumOf({ 1: 0, 2: 0, 3: 0 }, 1))
    expect(await reasons()).toEqual([])
    join(kafkaErrors.REQUEST_TIMED_OUT)
    register(true)
    expect(await reasons()).toEqual([])
  })
})

describe('a sick broker', () => {
  const disk = { directoryId: topicId, path: '/data', isFull: false, latencyMs: 1, stalledMs: 0 }
  const byOperator: Demotion = { ...wholeBroker, reason: 'operator' }
  const demote = (nodeId: number, ...demotions: Demotion[]) =>
    replay(image, { type: 'demotions', nodeId, demotions })

  beforeEach(() => {
    join()
    register(false)
  })

  it('stays ready, names its demotion once, and fails the health of the cluster', async () => {
    demote(1, { directoryId: topicId, path: '/data', reason: 'disk-full' })
    health.measurements = { disks: [{ ...disk, isFull: true }], unreachablePeers: [] }
    const reasons = [
      'Broker 1 is demoted (disk-full): /data is full, so free space or enlarge the volume',
    ]
    expect(health.readiness()).toEqual({ isHealthy: true, status: 'degraded', reasons })
    expect(await health.clusterHealth()).toEqual({ isHealthy: false, status: 'degraded', reasons })
  })

  it.each([
    ['cannot write (disk-full): /data', { isFull: true }, []],
    ['cannot write (disk-hung): writes to /data', { stalledMs: 4_000 }, []],
    ['cannot reach broker 2 (network)', {}, [2]],
  ])('reports without a demotion that it %s', async (text, fault, unreachablePeers) => {
    health.measurements = { disks: [{ ...disk, ...fault }], unreachablePeers }
    const reasons = [expect.stringContaining(`Broker 1 ${text}`)]
    expect(health.readiness()).toEqual({ isHealthy: true, status: 'degraded', reasons })
    expect(await health.clusterHealth()).toEqual({ isHealthy: false, status: 'degraded', reasons })
  })

  it('names each diagnosis once while automatic demotion is disabled', async () => {
    const warnings = ['disk-full', 'disk-slow'].map((reason) => ({ reason, directory: '/data' }))
    health.measurements = { disks: [{ ...disk, isFull: true }], unreachablePeers: [], warnings }
    const reasons = warnings.map(({ reason }) =>
      expect.stringContaining(`Broker 1 would be demoted (${reason}): /data`),
    )
    expect(await health.clusterHealth()).toEqual({ isHealthy: false, status: 'degraded', reasons })
  })

  it('is not mistaken for a broker with a short stall or a demoted peer', () => {
    demote(2, { ...wholeBroker, reason: 'network' })
    health.measurements = { disks: [{ ...disk, stalledMs: 3_750 }], unreachablePeers: [2] }
    expect(health.readiness().status).toBe('ready')
  })

  it('names its hung disk once it is isolated, and marks its view as stale', async () => {
    health.measurements = { disks: [{ ...disk, stalledMs: 9_000 }], unreachablePeers: [] }
    rivals.push(2, 3)
    expect(health.readiness()).toMatchObject({
      status: 'isolated',
      reasons: [expect.stringContaining('controller'), expect.stringContaining('(disk-hung)')],
    })
    expect(await health.clusterSymptoms()).toContain(
      'broker 1 is isolated, and this report is its last known state',
    )
  })

  it('catches up without the ISRs that can spare it, but not without the others', () => {
    demote(1, byOperator)
    addPartition(0, [1, 2, 3], [2, 3])
    addPartition(1, [1, 2], [2])
    expect(health.catchUp().reasons[0]).toBe('Replicas that are not in sync yet: 1')
    addPartition(1, [1, 2], [2, 1])
    expect(health.catchUp()).toMatchObject({ isHealthy: true, status: 'degraded' })
  })

  it('is safe to stop, and is named as the reason why another broker is not', async () => {
    demote(1, byOperator)
    addPartition(0, [1, 2, 3], [2, 3])
    expect((await health.checkSafeToStop()).status).toBe('safe')
    expect((await health.checkSafeToStop({ nodeId: 2 })).reasons).toEqual([
      expect.stringContaining('orders:0'),
      'Broker 1 is demoted (operator): `naru broker reinstate 1` ends the demotion',
    ])
  })
})

it('has a symptom if only the checkpoints of a coordinator fail', () => {
  const coordinators = {
    group: { partitionCounts: { failed: 0 }, failedCheckpoints: 2 },
    share: { partitionCounts: { failed: 0 }, failedCheckpoints: 0 },
  }
  health.onJoined({ metadata: { image }, coordinators } as never)
  expect(health.symptoms).toEqual([
    'broker 1 cannot checkpoint 2 partitions of the group coordinator: see coordinator-checkpoint-failed in its log',
  ])
})
