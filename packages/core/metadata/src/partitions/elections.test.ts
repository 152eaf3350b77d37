import { kafkaErrors } from '@naru/model'
import { beforeEach, describe, expect, it } from 'vitest'
import { replay } from '../records/replay.ts'
import { idOf, TestCluster } from '../testing/cluster.ts'
import { recoverFromStore } from './elections.ts'
import type { Candidate } from './unclean-elections.ts'

let cluster: TestCluster
beforeEach(() => {
  cluster = new TestCluster(1, 2, 3, 4)
})

const code = (name: keyof typeof kafkaErrors) => kafkaErrors[name].code

function elect(
  kind: 'preferred' | 'unclean',
  candidates: readonly Candidate[] = [],
  isManual = true,
): number | undefined {
  const partitions = [{ topicId: idOf(1), partition: 0, candidates }]
  const response = cluster.runOrThrow({ type: 'electLeaders', kind, isManual, partitions })
  return response.partitions[0]?.errorCode
}

const candidate = (nodeId: number, lastEpoch: number, logEndOffset: bigint): Candidate => ({
  ...cluster.key(nodeId),
  lastEpoch,
  logEndOffset,
})

describe('the preferred leader', () => {
  it('is the first replica, once it is in sync', () => {
    expect(elect('preferred')).toBe(code('UNKNOWN_TOPIC_OR_PARTITION'))
    cluster.topic([1, 2, 3])
    expect(elect('preferred')).toBe(code('ELECTION_NOT_NEEDED'))
    cluster.fence(1)
    cluster.unfence(1)
    expect(elect('preferred')).toBe(code('PREFERRED_LEADER_NOT_AVAILABLE'))
    cluster.propose([2, 3, 1])
    expect(elect('preferred')).toBe(0)
    expect(cluster.partition).toMatchObject({ leader: 1, leaderEpoch: 2 })
  })

  it('is recorded as a change of state, which brokers apply to active partitions first', () => {
    cluster.topic([1, 2, 3])
    cluster.fence(1)
    cluster.unfence(1)
    cluster.propose([2, 3, 1])
    elect('preferred')
    expect(cluster.records.at(-1)).toMatchObject({
      type: 'partitionStates',
      partitions: [{ partition: 0, leader: 1 }],
    })
  })
})

describe('an unclean election', () => {
  /** Every replica restarts after an OS crash and may have lost its log tail. */
  const crashAll = (configs: Record<string, string> = {}) => {
    cluster.topic([1, 2, 3], { 'naru.flush': 'async', ...configs })
    cluster.fence(1, 2, 3)
    for (const nodeId of [1, 2, 3]) {
      cluster.startAfter('os-crash', nodeId)
      cluster.unfence(nodeId)
    }
    expect(cluster.partition).toMatchObject({ leader: -1, isr: [], elr: [], lastKnownElr: [2, 3] })
  }

  it('prefers the last known ELR, then the latest epoch', () => {
    crashAll()
    expect(elect('unclean', [candidate(1, 9, 9n), candidate(2, 3, 8n), candidate(3, 4, 1n)])).toBe(
      0,
    )
    expect(cluster.partition).toMatchObject({ leader: 3, isr: [3], isRecovering: true })
    expect(cluster.records).toContainEqual({
      type: 'uncleanElection',
      electionCause: 'operator',
      topicId: idOf(1),
      partition: 0,
      leader: 3,
      leaderEpoch: cluster.partition.leaderEpoch,
      isManual: true,
    })
  })

  it.each([
    ['the later epoch', 3, 1n, 2, 9n, 1],
    ['the longer log', 3, 1n, 3, 9n, 2],
    ['the first replica', 3, 9n, 3, 9n, 1],
  ])('elects %s of two candidates', (_, epochA, endA, epochB, endB, leader) => {
    cluster.topic([1, 2], { 'min.insync.replicas': '1' })
    cluster.fence(1, 2)
    cluster.startAfter('unknown', 1)
    cluster.startAfter('unknown', 2)
    cluster.unfence(1, 2)
    expect(elect('unclean', [candidate(2, epochB, endB), candidate(1, epochA, endA)])).toBe(0)
    expect(cluster.partition).toMatchObject({ leader, isr: [leader] })
  })

  it('requires unclean.leader.election.enable or an operator request', () => {
    crashAll()
    const candidates = [candidate(2, 1, 1n)]
    expect(elect('unclean', candidates, false)).toBe(code('ELIGIBLE_LEADERS_NOT_AVAILABLE'))
    cluster.runOrThrow({
      type: 'alterTopicConfig',
      topic: 'orders',
      changes: [{ name: 'unclean.leader.election.enable', operation: 'set', value: 'true' }],
      validateOnly: false,
    })
    expect(elect('unclean', candidates, false)).toBe(0)
  })

  it('ignores a candidate that restarted or was fenced after reporting its log end', () => {
    crashAll()
    const candidates = [candidate(2, 1, 1n), candidate(3, 1, 1n), candidate(4, 9, 9n)]
    cluster.start(2)
    cluster.unfence(2)
    cluster.fence(3)
    expect(elect('unclean', candidates)).toBe(code('ELIGIBLE_LEADERS_NOT_AVAILABLE'))
  })

  it('is skipped if there is a leader, and is clean if an ELR member is available', () => {
    cluster.topic([1, 2, 3])
    expect(elect('unclean', [candidate(2, 1, 1n)])).toBe(code('ELECTION_NOT_NEEDED'))
    const leaderless = { ...cluster.partition, leader: -1, isr: [], elr: [3] }
    replay(cluster.image, { type: 'partition', ...leaderless })
    expect(elect('unclean', [candidate(2, 9, 9n)])).toBe(0)
    expect(cluster.partition).toMatchObject({ leader: 3, isr: [3], isRecovering: false })
  })

  it('clears the ELR, whose logs may now diverge', () => {
    cluster.topic([1, 2, 3])
    cluster.fence(1)
    cluster.fence(2, 3)
    cluster.unfence(1)
    expect(cluster.partition).toMatchObject({ leader: -1, isr: [], elr: [2, 3] })
    expect(elect('unclean', [candidate(1, 1, 1n)])).toBe(0)
    expect(cluster.partition).toMatchObject({ leader: 1, isr: [1], elr: [], lastKnownElr: [] })
    cluster.fence(1)
    cluster.unfence(2)
    expect(cluster.partition).toMatchObject({ leader: -1, elr: [1] })
  })

  it('keeps its cause across a change of leader, until a follower joins the ISR', () => {
    crashAll()
    elect('unclean', [candidate(2, 1, 1n)])
    cluster.fence(2)
    cluster.unfence(2)
    expect(cluster.partition).toMatchObject({ leader: 2, electionCause: 'operator' })
    cluster.propose([2, 3])
    cluster.fence(2)
    expect(cluster.partition).toMatchObject({
      isr: [3],
      isRecovering: true,
      electionCause: 'clean',
    })
  })

  it('leaves a leaderless partition that recovers from the store with that cause', () => {
    crashAll()
    replay(cluster.image, { ...recoverFromStore(cluster.partition), type: 'partition' })
    elect('unclean', [candidate(2, 1, 1n)])
    expect(cluster.partition).toMatchObject({ leader: 2, electionCause: 'store' })
  })

  it('is replaced by a new epoch of the leader if a partition recovers from the store', () => {
    cluster.topic([1, 2, 3])
    const { leader, leaderEpoch } = cluster.partition
    replay(cluster.image, { ...recoverFromStore(cluster.partition), type: 'partition' })
    const state = { isr: [leader], elr: [], leaderEpoch: leaderEpoch + 1 }
    expect(cluster.partition).toMatchObject({
      ...state,
      isRecovering: true,
      electionCause: 'store',
    })
  })

  it('allows ISR expansion during recovery, which the leader ends with AlterPartition', () => {
    crashAll()
    elect('unclean', [candidate(2, 1, 1n)])
    expect(cluster.propose([2, 3], { isRecovering: true })).toBe('0')
    expect(cluster.partition).toMatchObject({ isRecovering: true, isr: [2, 3] })
    expect(cluster.propose([2, 3], { isRecovering: false })).toBe('0')
    expect(cluster.partition).toMatchObject({ isRecovering: false, isr: [2, 3] })
    expect(cluster.propose([2, 3], { isRecovering: true })).toBe(String(code('INVALID_REQUEST')))
  })
})
