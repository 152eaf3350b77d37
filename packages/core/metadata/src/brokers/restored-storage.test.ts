import { beforeEach, describe, expect, it } from 'vitest'
import { uncleanElectionCandidates } from '../partitions/unclean-elections.ts'
import { directoryOfBroker, idOf, TestCluster } from '../testing/cluster.ts'
import { reportedStamp } from './storage-stamps.ts'

let cluster: TestCluster

beforeEach(() => {
  cluster = new TestCluster(1, 2, 3)
  cluster.topic([3, 1, 2], { 'min.insync.replicas': '2' })
})

/** Requests an unclean election. `ends` holds the last epoch and end offset of each candidate. */
function elect(ends: Record<number, [number, bigint]>, isManual = false): number {
  const candidates = Object.entries(ends).map(([id, [lastEpoch, logEndOffset]]) => ({
    ...cluster.key(Number(id)),
    lastEpoch,
    logEndOffset,
  }))
  const partitions = [{ topicId: idOf(1), partition: 0, candidates }]
  cluster.run({ type: 'electLeaders', kind: 'unclean', isManual, partitions })
  return cluster.partition.leader
}

function restore(...nodeIds: number[]): void {
  for (const nodeId of nodeIds) cluster.startAfter('restored', nodeId)
  cluster.unfence(...nodeIds)
}

const automaticElections = () => [...uncleanElectionCandidates(cluster.image, cluster.settings)]

describe('a restored replica (rule D19)', () => {
  it('leaves the election to the other eligible replica', () => {
    cluster.fence(1, 2, 3)
    restore(3)
    cluster.unfence(1)
    expect(cluster.partition).toMatchObject({ leader: -1, elr: [2], lastKnownElr: [] })
    expect(automaticElections()).toEqual([])
    cluster.unfence(2)
    expect(cluster.partition).toMatchObject({ leader: 2, isRecovering: false })
  })

  it('waits for all replicas if it was the last eligible one, and yields to the latest log', () => {
    cluster.fence(1)
    restore(2, 3)
    expect(automaticElections()).toEqual([])
    expect(elect({ 2: [0, 5n], 3: [0, 9n] })).toBe(-1)
    cluster.unfence(1)
    expect(automaticElections()).toHaveLength(1)
    expect(elect({ 1: [40, 7n], 2: [0, 5n], 3: [0, 9n] })).toBe(1)
    expect(cluster.partition.leaderEpoch).toBe(41)
    const cause = { electionCause: 'restored-replicas' }
    expect(cluster.partition).toMatchObject(cause)
    expect(cluster.records.find(({ type }) => type === 'uncleanElection')).toMatchObject(cause)
  })

  it('still awaits the election after another restart', () => {
    restore(1, 2, 3)
    restore(3)
    expect(automaticElections()).toHaveLength(1)
  })
})

describe('a follower that has committed records beyond its leader (rule D5)', () => {
  const report = (leaderEpoch: number) => {
    const replicas = [{ topicId: idOf(1), partition: 0, leaderEpoch }]
    cluster.runOrThrow({ type: 'reportDivergedReplicas', ...cluster.key(1), replicas })
  }

  it('takes the partition offline until an operator elects its log or a longer one', () => {
    report(cluster.partition.leaderEpoch)
    expect(cluster.partition).toMatchObject({ leader: -1, isr: [], elr: [], lastKnownElr: [1] })
    expect(automaticElections()).toEqual([])
    expect(elect({ 1: [0, 600n], 2: [0, 610n], 3: [1, 900n] }, true)).toBe(2)
  })

  it('is ignored once the leader has changed', () => {
    const { leaderEpoch } = cluster.partition
    cluster.fence(3)
    report(leaderEpoch)
    expect(cluster.partition.leader).not.toBe(-1)
  })
})

describe('a storage stamp', () => {
  const storageId = directoryOfBroker(1)
  const report = (stamp: bigint) => {
    const stamps = [{ storageId, stamp }]
    cluster.runOrThrow({ type: 'reportStorageGenerations', ...cluster.key(1), stamps })
    return reportedStamp(cluster.image, 1, storageId)
  }

  it('only rises, and outlives the registration', () => {
    expect(report(8n)).toBe(8n)
    cluster.start(1)
    expect(report(5n)).toBe(8n)
  })
})
