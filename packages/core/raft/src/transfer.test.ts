// Leadership transfer (R7; Raft thesis §3.10).
import { describe, expect, it } from 'vitest'
import {
  appendAccepted,
  appendRejected,
  appendRequest,
  electionBaseMs,
  exchange,
  heartbeatMs,
  ofType,
  TestReplica,
} from './testing/test-replica.ts'

const voters = ['1', '2', '3']

function createLeader(options = {}): TestReplica {
  const replica = new TestReplica(options)
  replica.becomeStableLeader()
  return replica
}

function timeoutNowTargets(replica: TestReplica): string[] {
  return ofType(replica.run(), 'timeoutNow').map(({ to }) => to)
}

describe('a transfer', () => {
  it('to a caught-up target starts immediately', () => {
    const leader = createLeader()
    expect(leader.raft.transferLeadership('2')).toBeUndefined()
    expect(timeoutNowTargets(leader)).toEqual(['2'])
  })

  it('to a lagging target waits until it has caught up', () => {
    const leader = createLeader()
    leader.propose('a', 'b')
    leader.raft.transferLeadership('3')
    expect(timeoutNowTargets(leader)).toEqual([])
    leader.receive('3', appendAccepted(2n))
    leader.receive('2', appendAccepted(3n))
    expect(timeoutNowTargets(leader)).toEqual([])
    leader.receive('3', appendAccepted(3n))
    expect(timeoutNowTargets(leader)).toEqual(['3'])
  })

  it('to the leader itself is a no-op', () => {
    const leader = createLeader()
    expect(leader.raft.transferLeadership('1')).toBeUndefined()
    expect(timeoutNowTargets(leader)).toEqual([])
    expect(leader.propose('x')).toMatchObject({ index: 2n })
  })

  it('is rejected for an observer, an unknown replica or a removed voter', () => {
    const leader = createLeader()
    leader.receive('4', { type: 'observe' })
    leader.acknowledge('4')
    expect(leader.raft.transferLeadership('4')).toBe('unknownVoter')
    expect(leader.raft.transferLeadership('9')).toBe('unknownVoter')
    leader.raft.changeVoters({ remove: '3' })
    expect(leader.raft.transferLeadership('3')).toBe('unknownVoter')
  })

  it('is rejected for a target that is recovering or receiving a snapshot', () => {
    const leader = createLeader()
    leader.receive('2', {
      type: 'appendReply',
      matchIndex: 1n,
      isRecovering: true,
      recoveryEpoch: 0,
    })
    expect(leader.raft.transferLeadership('2')).toBe('lagging')
    leader.propose('a')
    leader.run()
    leader.acknowledge('2')
    leader.receive('2', appendAccepted(2n))
    leader.run()
    leader.raft.snapshotTaken({ index: 2n, term: 1n, voters })
    leader.receive('3', appendRejected(1n, 0n, 0n))
    leader.propose('b')
    leader.run()
    leader.receive('3', appendRejected(2n, 0n, 0n))
    leader.receive('3', appendRejected(1n, 0n, 0n))
    leader.run()
    expect(leader.raft.progress.get('3')?.state).toBe('snapshot')
    expect(leader.raft.transferLeadership('3')).toBe('lagging')
  })

  it('is rejected by a follower', () => {
    expect(new TestReplica().raft.transferLeadership('2')).toBe('notLeader')
  })

  it('blocks proposals and voter changes, but not reads', () => {
    const leader = createLeader()
    leader.raft.transferLeadership('2')
    expect(leader.propose('x')).toBe('transferInProgress')
    expect(leader.raft.changeVoters({ remove: '3' })).toBe('transferInProgress')
    expect(leader.raft.read(1)).toBeUndefined()
    leader.run()
    leader.receive('2', { type: 'heartbeatReply', round: 1 })
    expect(leader.run().reads.map(({ id }) => id)).toEqual([1])
  })

  it('resends timeoutNow at each heartbeat interval', () => {
    const leader = createLeader()
    leader.raft.transferLeadership('2')
    expect(timeoutNowTargets(leader)).toEqual(['2'])
    expect(timeoutNowTargets(leader)).toEqual([])
    leader.advance(heartbeatMs)
    expect(timeoutNowTargets(leader)).toEqual(['2'])
  })

  it('aborts after the election timeout, allowing another transfer', () => {
    const leader = createLeader()
    leader.raft.transferLeadership('2')
    leader.run()
    for (let elapsedMs = 0; elapsedMs < electionBaseMs; elapsedMs += heartbeatMs) {
      expect(leader.propose('x')).toBe('transferInProgress')
      leader.advance(heartbeatMs)
      leader.receive('3', { type: 'heartbeatReply', round: 0 })
      leader.run()
    }
    expect(leader.propose('x')).toMatchObject({ index: 2n })
    leader.run()
    leader.acknowledge('3')
    expect(leader.raft.transferLeadership('3')).toBeUndefined()
    expect(timeoutNowTargets(leader)).toEqual(['3'])
  })

  it('to another target replaces the one in progress', () => {
    const leader = createLeader()
    leader.propose('a')
    leader.raft.transferLeadership('2')
    leader.run()
    expect(leader.raft.transferLeadership('3')).toBeUndefined()
    leader.acknowledge('2')
    expect(timeoutNowTargets(leader)).toEqual([])
    leader.acknowledge('3')
    expect(timeoutNowTargets(leader)).toEqual(['3'])
  })

  it('is cleared when the leader steps down', () => {
    const leader = createLeader()
    leader.raft.transferLeadership('2')
    leader.run()
    leader.receive('3', appendRequest([1n, 1n], [2n]), 2n)
    leader.run()
    leader.becomeLeader()
    expect(leader.raft.role).toBe('leader')
    expect(leader.propose('x')).toMatchObject({ term: 3n })
  })
})

describe('the transfer target', () => {
  it('campaigns at once, in a new term, without a pre-vote', () => {
    const replica = new TestReplica({ term: 1n })
    replica.receive('2', { type: 'heartbeat', commitIndex: 0n, round: 0 })
    replica.receive('2', { type: 'timeoutNow' })
    const { messages } = replica.run()
    expect(messages.filter(({ type }) => type === 'vote')).toHaveLength(2)
    expect(ofType({ messages }, 'preVote')).toEqual([])
    expect(replica.stored.hardState).toEqual({ term: 2n, vote: '1' })
  })

  it('wins even though the other voters have a live leader', () => {
    const replicas = voters.map((self) => new TestReplica({ self }))
    const [one, , three] = replicas as [TestReplica, TestReplica, TestReplica]
    one.timeOut()
    exchange(replicas)
    one.raft.transferLeadership('3')
    exchange(replicas)
    expect(three.raft.role).toBe('leader')
    expect(replicas.map(({ raft }) => [raft.leader, raft.term])).toEqual(Array(3).fill(['3', 2n]))
  })

  it.each(['candidate', 'leader'] as const)('ignores timeoutNow if it is already a %s', (role) => {
    const replica = new TestReplica({ term: 1n })
    if (role === 'candidate') replica.campaign()
    else replica.becomeStableLeader()
    const { term } = replica.raft
    replica.receive('2', { type: 'timeoutNow' })
    expect(replica.raft.role).toBe(role)
    expect(replica.raft.term).toBe(term)
  })

  it('ignores timeoutNow from an older term', () => {
    const replica = new TestReplica({ term: 5n })
    replica.receive('2', { type: 'timeoutNow' }, 4n)
    expect(replica.raft.role).toBe('follower')
    expect(replica.raft.term).toBe(5n)
  })
})
