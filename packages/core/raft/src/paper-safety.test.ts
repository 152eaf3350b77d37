// Conformance to §5.4 and §6 of the Raft paper (extended version), and to §3.10, §4.1, §6.2, §6.4
// and §9.6 of Ongaro's thesis.
import { describe, expect, it } from 'vitest'
import {
  appendAccepted,
  appendRequest,
  electionBaseMs,
  exchange,
  heartbeatMs,
  ofType,
  TestReplica,
} from './testing/test-replica.ts'

describe('§5.4.1 election restriction', () => {
  it.each([
    [[], 0n, 0n],
    [[1n], 1n, 1n],
    [[1n, 2n], 2n, 2n],
    [[1n, 2n, 2n, 5n], 4n, 5n],
  ])('a vote request carries the last index and term (%o)', (log, lastIndex, lastTerm) => {
    const replica = new TestReplica({ term: 5n, log })
    const requests = ofType(replica.campaign(), 'vote')
    expect(requests.map((request) => [request.to, request.lastIndex, request.lastTerm])).toEqual([
      ['2', lastIndex, lastTerm],
      ['3', lastIndex, lastTerm],
    ])
  })

  // voter log, candidate's last index and term, granted
  it.each([
    [[1n], 1n, 1n, true],
    [[1n], 2n, 1n, true],
    [[1n, 1n], 1n, 1n, false],
    [[1n], 1n, 2n, true],
    [[1n], 2n, 2n, true],
    [[1n, 1n], 1n, 2n, true],
    [[2n], 1n, 1n, false],
    [[2n], 2n, 1n, false],
    [[2n, 1n].sort(), 1n, 1n, false],
    [[], 0n, 0n, true],
  ] as const)(
    'votes only for a log that is at least as up to date (%o against %s/%s: %s)',
    (log, lastIndex, lastTerm, granted) => {
      for (const type of ['preVote', 'vote'] as const) {
        const replica = new TestReplica({ term: 2n, log })
        replica.receive('2', { type, lastIndex, lastTerm }, 3n)
        const { messages } = replica.run()
        const replies = messages.map((message) => 'granted' in message && message.granted)
        expect(replies, type).toEqual([granted])
      }
    },
  )
})

describe('§5.4.2 committing entries from previous terms', () => {
  // follower's match index in the log [1, 2, no-op of term 3], expected commit index
  it.each([
    [1n, 0n],
    [2n, 0n],
    [3n, 3n],
  ])(
    'only current-term entries are committed by counting replicas (match %s: commit %s)',
    (matchIndex, commitIndex) => {
      const replica = new TestReplica({ term: 2n, log: [1n, 2n] })
      replica.becomeLeader()
      replica.receive('2', appendAccepted(matchIndex))
      replica.run()
      expect(replica.raft.log.commitIndex).toBe(commitIndex)
    },
  )

  it('figure 8: an entry of term 2 that a majority holds may still be overwritten', () => {
    const [one, two, three] = [
      new TestReplica({ self: '1', term: 3n, log: [1n, 2n] }),
      new TestReplica({ self: '2', term: 3n, log: [1n, 2n] }),
      new TestReplica({ self: '3', term: 3n, log: [1n, 3n] }),
    ] as const
    // c: the leader of term 4 replicates entry 2 to a majority, but not its no-op.
    one.becomeLeader()
    one.receive('2', appendAccepted(2n))
    one.run()
    expect(one.raft.log.commitIndex).toBe(0n)
    // d: replica 3, which has an entry of term 3, is elected and overwrites entry 2.
    three.receive('1', { type: 'heartbeat', commitIndex: 0n, round: 0 }, 4n)
    three.timeOut()
    exchange([two, three])
    expect(three.raft.role).toBe('leader')
    expect(two.terms()).toEqual([1n, 3n, 5n])
    expect(two.raft.log.commitIndex).toBe(3n)
  })

  it('a leader replicates earlier entries with their original terms', () => {
    const leader = new TestReplica({ self: '1', term: 5n, log: [1n, 2n, 4n] })
    const follower = new TestReplica({ self: '2', term: 5n })
    leader.campaign()
    leader.receive('3', { type: 'voteReply', granted: true })
    exchange([leader, follower])
    expect(follower.terms()).toEqual([1n, 2n, 4n, 6n])
  })
})

describe('§3.10 of the thesis: leadership transfer', () => {
  it('the leader catches up the target and sends timeoutNow, and the target skips the pre-vote', () => {
    const leader = new TestReplica({ self: '1' })
    const target = new TestReplica({ self: '2' })
    leader.campaign()
    leader.receive('3', { type: 'voteReply', granted: true })
    exchange([leader, target])
    leader.propose('x')
    leader.raft.transferLeadership('2')
    const delivered = exchange([leader, target], ({ to, from }) => to !== '3' && from !== '3')
    const timeoutNowIndex = delivered.findIndex(({ type }) => type === 'timeoutNow')
    const caughtUp = delivered.findIndex(
      (message) => message.type === 'appendReply' && message.matchIndex === 2n,
    )
    expect(caughtUp).toBeGreaterThanOrEqual(0)
    expect(timeoutNowIndex).toBeGreaterThan(caughtUp)
    expect(delivered.slice(timeoutNowIndex).some(({ type }) => type === 'preVote')).toBe(false)
    expect(target.raft.role).toBe('leader')
    expect(leader.raft.role).toBe('follower')
  })
})

describe('§4.1 of the thesis: membership changes', () => {
  it('a replica uses the newest voters in its log, committed or not', () => {
    const replica = new TestReplica({ voters: ['1', '2', '3'] })
    replica.becomeStableLeader()
    replica.raft.changeVoters({ remove: '3' })
    expect(replica.raft.voters).toEqual(['1', '2'])
    replica.run()
    replica.receive('3', appendAccepted(2n))
    expect(replica.raft.log.commitIndex).toBe(1n)
    replica.receive('2', appendAccepted(2n))
    expect(replica.raft.log.commitIndex).toBe(2n)
  })

  it('a replica votes for a candidate outside its voter set', () => {
    const replica = new TestReplica({ term: 1n, voters: ['1', '2', '3'] })
    replica.receive('9', { type: 'vote', lastIndex: 0n, lastTerm: 0n }, 2n)
    expect(ofType(replica.run(), 'voteReply').map(({ granted }) => granted)).toEqual([true])
  })

  it('a replica accepts entries from a leader outside its voter set', () => {
    const replica = new TestReplica({ term: 1n, voters: ['1', '2', '3'] })
    replica.receive('9', appendRequest([0n, 0n], [2n], 1n), 2n)
    expect(replica.run().committed).toHaveLength(1)
  })
})

describe('§6.2 of the thesis: leaders without a majority', () => {
  it.each([
    [3, ['2'], 'leader'],
    [3, [], 'follower'],
    [5, ['2', '3'], 'leader'],
    [5, ['2'], 'follower'],
  ] as const)(
    'with %i voters and responses from %o, the leader ends up as %s',
    (size, alive, outcome) => {
      const voters = Array.from({ length: size }, (_, position) => `${position + 1}`)
      const replica = new TestReplica({ voters })
      replica.becomeStableLeader()
      for (let elapsedMs = 0; elapsedMs <= 2 * electionBaseMs; elapsedMs += heartbeatMs) {
        replica.advance(heartbeatMs)
        for (const voter of alive) replica.receive(voter, { type: 'heartbeatReply', round: 0 })
      }
      expect(replica.raft.role).toBe(outcome)
    },
  )
})

describe('§6.4 of the thesis: reads', () => {
  it('a leader defers reads until an entry of its term is committed', () => {
    const replica = new TestReplica()
    replica.becomeLeader()
    replica.raft.read(1)
    const rounds = ofType(replica.run(), 'heartbeat')
    expect(rounds).toEqual([])
    replica.acknowledge('2')
    expect(ofType(replica.run(), 'heartbeat').map(({ round }) => round)).toEqual([1, 1])
  })

  it('the round that confirms a read begins after the read', () => {
    const replica = new TestReplica()
    replica.becomeStableLeader()
    replica.raft.read(1)
    replica.run()
    replica.raft.read(2)
    replica.receive('2', { type: 'heartbeatReply', round: 1 })
    expect(replica.run().reads.map(({ id }) => id)).toEqual([1])
    replica.receive('2', { type: 'heartbeatReply', round: 2 })
    expect(replica.run().reads.map(({ id }) => id)).toEqual([2])
  })
})

describe('§9.6 of the thesis: pre-votes', () => {
  it('a candidate raises its term only when a majority would vote for it', () => {
    const replica = new TestReplica({ term: 4n })
    replica.timeOut()
    const requests = ofType(replica.run(), 'preVote')
    expect(requests.map(({ to, term }) => [to, term])).toEqual([
      ['2', 5n],
      ['3', 5n],
    ])
    expect(replica.raft.term).toBe(4n)
    expect(replica.isWriting).toBe(false)
    replica.receive('2', { type: 'preVoteReply', granted: true }, 5n)
    expect(replica.raft.term).toBe(5n)
  })

  it('granting a pre-vote changes neither term nor vote', () => {
    const replica = new TestReplica({ term: 4n })
    for (const from of ['2', '3'])
      replica.receive(from, { type: 'preVote', lastIndex: 0n, lastTerm: 0n }, 9n)
    const replies = ofType(replica.poll(), 'preVoteReply')
    expect(replies.map(({ to, granted, term }) => [to, granted, term])).toEqual([
      ['2', true, 9n],
      ['3', true, 9n],
    ])
    expect(replica.raft.term).toBe(4n)
    expect(replica.isWriting).toBe(false)
  })

  // time since the last heartbeat, granted
  it.each([
    [0, false],
    [electionBaseMs - 1, false],
    [electionBaseMs, true],
  ])(
    'leader stickiness: a pre-vote %i ms after the last heartbeat is granted: %s',
    (agoMs, granted) => {
      const replica = new TestReplica({ term: 4n })
      replica.receive('2', { type: 'heartbeat', commitIndex: 0n, round: 0 })
      replica.run()
      replica.nowMs += agoMs
      replica.receive('3', { type: 'preVote', lastIndex: 9n, lastTerm: 4n }, 5n)
      expect(ofType(replica.run(), 'preVoteReply').map((reply) => reply.granted)).toEqual([granted])
    },
  )
})
