import { beforeEach, expect, it } from 'vitest'
import { directoryOfBroker, TestCluster } from '../testing/cluster.ts'
import { planRecovery, type RecoveryRequest } from './quorum-recovery.ts'

const recoveryEpochGap = 1_000_000
const keyOf = (nodeId: number) => ({ nodeId, directoryId: directoryOfBroker(nodeId) })
const nowMs = 1_800_000_000_000n
const minIsr = { 'min.insync.replicas': '2' }

/** Brokers 1 to 3 are voters, and broker 4 is an observer. */
let cluster: TestCluster

beforeEach(() => {
  cluster = new TestCluster(1, 2, 3, 4)
})

function plan(changes: Partial<RecoveryRequest> = {}) {
  return planRecovery(cluster.image, {
    survivor: keyOf(1),
    voters: [1, 2, 3].map(keyOf),
    intactIds: [],
    term: 5n,
    lastIndex: cluster.index,
    nowMs,
    hasRemoteStorage: false,
    lastEpochOf: () => 0,
    ...changes,
  })
}

/** Returns the outcome for the only partition. */
function recover(changes: Partial<RecoveryRequest> = {}) {
  const { image, index, partitions } = plan(changes)
  cluster.image = image
  cluster.index = index
  return partitions[0]?.outcome
}

function restart(nodeId: number, changes = {}): void {
  cluster.start(nodeId, { directories: [cluster.directory(nodeId, changes)] })
  cluster.unfence(nodeId)
}

it.each([
  ['in-sync', [2, 1, 4], [], []],
  ['behind', [1, 2, 3], [1], []],
  ['waiting', [1, 2, 3], [1], [3]],
  ['waiting', [1, 2, 4], [1], []],
  ['waiting', [2, 4], [], []],
  ['lost', [2, 3], [], []],
])(
  'a partition is %s on %j, with %j fenced and %j intact',
  (outcome, replicas, fenced, intactIds) => {
    cluster.topic(replicas, minIsr)
    cluster.fence(...fenced)
    expect(recover({ intactIds })).toBe(outcome)
    restart(1)
    const isLed = outcome === 'in-sync' || outcome === 'behind'
    expect(cluster.partition.leader).toBe(isLed ? 1 : -1)
    // Broker 2 has registered with the lost majority since.
    restart(2, { brokerEpoch: 999n })
    expect(cluster.partition.leader).toBe(isLed ? 1 : 2)
  },
)

it('the shards of a voter are as lost or as intact as the voter', () => {
  cluster = new TestCluster()
  for (const nodeId of [1, 2, 3]) cluster.startHost(`host-${nodeId}`, [nodeId, nodeId + 10])
  const outcome = (intactIds: number[]) => plan({ intactIds }).partitions[0]?.outcome
  cluster.topic([12, 13])
  expect([[], [2], [13]].map(outcome)).toEqual(['lost', 'waiting', 'waiting'])
})

it('does not elect a survivor whose log is missing', () => {
  cluster.topic([1, 2, 3], minIsr)
  expect(recover({ lastEpochOf: () => undefined })).toBe('lost')
  restart(1)
  expect(cluster.partition.leader).toBe(-1)
})

it('trusts the logs of the survivor however it stopped, but only at its first start', () => {
  cluster.topic([1, 2, 3], minIsr)
  recover()
  restart(1, { shutdownKind: 'unknown' })
  expect(cluster.partition.leader).toBe(1)
  restart(1, { shutdownKind: 'unknown' })
  expect(cluster.partition.leader).toBe(-1)
})

it('owes the other voters their votes, also when it is repeated from an observer', () => {
  recover({ survivor: keyOf(4) })
  recover({ survivor: keyOf(4), voters: [keyOf(4)] })
  expect([...cluster.image.pendingVoters.keys()]).toEqual([1, 2, 3])
  expect(cluster.image.recovery?.timestampMs).toBe(nowMs + 1n)
})

it('skips ahead of every counter in the metadata and the logs, even with a wrong clock', () => {
  cluster.topic([1, 2, 3], minIsr)
  const { firstProducerId } = cluster.runOrThrow({ type: 'allocateProducerIds' })
  const { index } = cluster
  const request = { nowMs: 0n, lastEpochOf: () => 70_000_000 }
  expect(plan(request).term).toBeGreaterThanOrEqual(5 + recoveryEpochGap)
  recover(request)
  restart(1)
  expect(cluster.key(1).brokerEpoch).toBeGreaterThan(index + 10n ** 12n)
  expect(cluster.partition.leaderEpoch).toBeGreaterThan(70_000_000 + recoveryEpochGap)
  expect(cluster.partition.partitionEpoch).toBeGreaterThan(70_000_000 + recoveryEpochGap)
  const block = cluster.runOrThrow({ type: 'allocateProducerIds' })
  expect(block.firstProducerId).toBeGreaterThan(firstProducerId + 10n ** 12n)
})

it('a later recovery from another copy of the log starts ahead of the earlier one', () => {
  const [first, second] = [plan(), plan({ nowMs: nowMs + 600_000n })]
  expect(second.term - first.term).toBe(600n)
  expect(second.index - first.index).toBe(600_000_000n)
  expect(second.image.nextProducerId - first.image.nextProducerId).toBe(600_000_000n)
})

it('leaves the original image unchanged', () => {
  cluster.topic([1, 2, 3], minIsr)
  const { image } = cluster
  const before = structuredClone(image)
  recover({ voters: [keyOf(1)] })
  expect(structuredClone(image)).toEqual(before)
})
