// Election behavior beyond the paper: pre-vote, leader stickiness, vote durability and eligibility
// (R1, R2, R6).
import { describe, expect, it } from 'vitest'
import type { MessageBody } from './messages.ts'
import {
  appendRequest,
  electionBaseMs,
  entriesOf,
  exchange,
  heartbeatMs,
  ofType,
  TestReplica,
  type TestReplicaOptions,
} from './testing/test-replica.ts'

const roles = ['follower', 'candidate', 'leader'] as const
const emptyLog = { lastIndex: 0n, lastTerm: 0n }
const heartbeat: MessageBody = { type: 'heartbeat', commitIndex: 0n, round: 0 }

function inRole(role: (typeof roles)[number], options: TestReplicaOptions = {}): TestReplica {
  const replica = new TestReplica({ term: 1n, ...options })
  if (role === 'candidate') replica.campaign()
  if (role === 'leader') replica.becomeLeader()
  replica.run()
  return replica
}

function grantsOf(replica: TestReplica): boolean[] {
  return replica
    .run()
    .messages.flatMap((message) => ('granted' in message ? [message.granted] : []))
}

/** Replicas 1..size, all of them voters. */
function cluster(size: number, options: (position: number) => TestReplicaOptions): TestReplica[] {
  const voters = Array.from({ length: size }, (_, position) => `${position + 1}`)
  return voters.map((self, position) => new TestReplica({ self, voters, ...options(position) }))
}

describe('votes', () => {
  it.each(roles)('a %s grants a vote in a higher term and becomes a follower', (role) => {
    const replica = inRole(role)
    replica.receive('2', { type: 'vote', lastIndex: 9n, lastTerm: 9n }, 7n)
    expect(grantsOf(replica)).toEqual([true])
    expect(replica.raft.role).toBe('follower')
    expect(replica.stored.hardState).toEqual({ term: 7n, vote: '2' })
  })

  it('adopts the higher term of a rejected candidate', () => {
    const replica = new TestReplica({ term: 1n, log: [1n] })
    replica.receive('2', { type: 'vote', ...emptyLog }, 7n)
    expect(grantsOf(replica)).toEqual([false])
    expect(replica.stored.hardState).toEqual({ term: 7n, vote: undefined })
  })

  it('rejects a vote request in a term with a known leader', () => {
    const replica = new TestReplica({ term: 3n })
    replica.receive('2', heartbeat)
    replica.run()
    replica.receive('3', { type: 'vote', ...emptyLog })
    expect(grantsOf(replica)).toEqual([false])
  })

  it('backs off the election timeout until a leader is found', () => {
    const replica = new TestReplica({ term: 1n })
    const multipliers: number[] = []
    for (let election = 0; election < 5; election++) {
      replica.timeOut()
      replica.run()
      replica.receive('2', { type: 'preVoteReply', granted: true }, replica.raft.term + 1n)
      multipliers.push(Math.floor((replica.raft.deadlineMs - replica.nowMs) / electionBaseMs))
    }
    const [first, second, third, ...more] = multipliers
    expect(first).toBe(1)
    expect([2, 3]).toContain(second)
    for (const multiplier of [third, ...more]) expect([4, 5, 6, 7]).toContain(multiplier)
    replica.receive('2', heartbeat, replica.raft.term)
    expect(replica.raft.deadlineMs - replica.nowMs).toBeLessThan(2 * electionBaseMs)
  })

  it('resets the election timeout after granting a vote', () => {
    const voter = new TestReplica({ term: 2n })
    voter.nowMs = voter.raft.deadlineMs - 1
    voter.receive('2', { type: 'vote', ...emptyLog })
    expect(voter.raft.deadlineMs - voter.nowMs).toBeGreaterThanOrEqual(electionBaseMs)
    voter.receive('3', { type: 'vote', ...emptyLog })
    expect(grantsOf(voter)).toEqual([true, false])
  })

  it('withholds the response until the vote is durable (R1)', () => {
    const replica = new TestReplica({ term: 1n })
    replica.receive('2', { type: 'vote', ...emptyLog }, 2n)
    expect(replica.poll().messages).toEqual([])
    expect(replica.isWriting).toBe(true)
    replica.completeWrite()
    expect(grantsOf(replica)).toEqual([true])
  })

  it('withholds the response when only an earlier write has completed (R1)', () => {
    const replica = new TestReplica({ term: 1n })
    replica.receive('2', heartbeat, 2n)
    replica.poll()
    replica.receive('3', { type: 'vote', ...emptyLog }, 3n)
    replica.completeWrite()
    expect(replica.poll().messages).toEqual([])
    replica.completeWrite()
    expect(grantsOf(replica)).toEqual([true])
  })

  it('withholds the response to a duplicate request while the vote is being written (R1)', () => {
    const replica = new TestReplica({ term: 1n })
    replica.receive('2', { type: 'vote', ...emptyLog }, 2n)
    replica.poll()
    replica.receive('2', { type: 'vote', ...emptyLog }, 2n)
    expect(replica.poll().messages).toEqual([])
    replica.completeWrite()
    expect(grantsOf(replica)).toEqual([true, true])
  })

  it('requests no votes until its own vote is durable (R1)', () => {
    const replica = new TestReplica({ term: 1n })
    replica.timeOut()
    replica.receive('2', { type: 'preVoteReply', granted: true }, 2n)
    expect(ofType(replica.poll(), 'vote')).toEqual([])
    replica.completeWrite()
    expect(ofType(replica.poll(), 'vote')).toHaveLength(2)
  })

  it('a single voter becomes leader only once its vote is durable', () => {
    const replica = new TestReplica({ voters: ['1'] })
    replica.timeOut()
    replica.poll()
    expect(replica.raft.role).toBe('candidate')
    replica.completeWrite()
    expect(replica.raft.role).toBe('leader')
    expect(replica.run().messages).toEqual([])
  })

  it('a single voter does not become leader when an earlier hard state write completes', () => {
    const replica = new TestReplica({ voters: ['1'] })
    replica.receive('9', heartbeat, 5n)
    replica.poll()
    replica.timeOut()
    expect(replica.raft.term).toBe(6n)
    replica.completeWrite()
    expect(replica.stored.hardState.term).toBe(5n)
    expect(replica.raft.role).toBe('candidate')
    replica.run()
    expect(replica.raft.role).toBe('leader')
  })

  it('ignores its own vote if it lost the election before the vote was durable', () => {
    const replica = new TestReplica({ term: 1n })
    replica.timeOut()
    replica.receive('2', { type: 'preVoteReply', granted: true }, 2n)
    replica.poll()
    replica.receive('3', heartbeat, 2n)
    replica.completeWrite()
    replica.run()
    expect(replica.raft.role).toBe('follower')
    expect(replica.raft.leader).toBe('3')
    expect(replica.stored.hardState).toEqual({ term: 2n, vote: '1' })
  })

  it('ignores votes from an older term or a finished election', () => {
    const late = inRole('candidate')
    late.receive('2', { type: 'voteReply', granted: true }, 1n)
    expect(late.raft.role).toBe('candidate')
    late.receive('2', { type: 'voteReply', granted: false })
    late.receive('3', { type: 'voteReply', granted: false })
    expect(late.raft.role).toBe('follower')
    late.receive('2', { type: 'voteReply', granted: true })
    late.receive('3', { type: 'voteReply', granted: true })
    expect(late.raft.role).toBe('follower')
  })
})

describe('pre-votes (R2)', () => {
  it.each([
    ['follower', true],
    ['candidate', true],
    ['leader', false],
  ] as const)('a %s responds without changing its state (granted: %s)', (role, granted) => {
    const replica = inRole(role)
    const { term, vote } = replica.raft
    replica.receive('2', { type: 'preVote', lastIndex: 9n, lastTerm: 9n }, 7n)
    expect(grantsOf(replica)).toEqual([granted])
    expect({ role: replica.raft.role, term, vote }).toEqual({
      role,
      term: replica.raft.term,
      vote: replica.raft.vote,
    })
  })

  it('are granted only for a higher term', () => {
    const replica = new TestReplica({ term: 5n })
    for (const term of [4n, 5n, 6n]) replica.receive('2', { type: 'preVote', ...emptyLog }, term)
    expect(grantsOf(replica)).toEqual([false, false, true])
  })

  it('a rejection with a higher term updates the term and ends the campaign', () => {
    const replica = new TestReplica({ term: 1n })
    replica.timeOut()
    replica.receive('2', { type: 'preVoteReply', granted: false }, 8n)
    expect(replica.raft.role).toBe('follower')
    expect(replica.raft.term).toBe(8n)
  })

  it('a pre-vote granted for a previous election is ignored', () => {
    const replica = new TestReplica({ term: 1n })
    replica.campaign()
    replica.timeOut()
    expect(ofType(replica.run(), 'preVote').map(({ term }) => term)).toEqual([3n, 3n])
    replica.receive('2', { type: 'preVoteReply', granted: true }, 2n)
    expect(replica.raft.term).toBe(2n)
    replica.receive('2', { type: 'preVoteReply', granted: true }, 3n)
    expect(replica.raft.term).toBe(3n)
  })

  it('are retried after a short timeout without increasing the term', () => {
    const replica = new TestReplica({ term: 1n })
    for (let attempt = 0; attempt < 20; attempt++) {
      replica.timeOut()
      expect(ofType(replica.run(), 'preVote')).toHaveLength(2)
      expect(replica.raft.deadlineMs - replica.nowMs).toBeLessThan(electionBaseMs / 2)
      expect(replica.raft.deadlineMs - replica.nowMs).toBeGreaterThanOrEqual(electionBaseMs / 4)
    }
    expect(replica.raft.term).toBe(1n)
  })

  it('of two concurrent candidates, the one with the longer log wins the next term', () => {
    const replicas = cluster(3, (position) => ({ term: 1n, log: position === 2 ? [1n] : [1n, 1n] }))
    const [one, , three] = replicas as [TestReplica, TestReplica, TestReplica]
    one.timeOut()
    three.timeOut()
    const delivered = exchange(
      replicas,
      ({ from, to }) => `${from}${to}` !== '13' && `${from}${to}` !== '31',
    )
    expect(one.raft.role).toBe('leader')
    expect(three.raft.role).toBe('candidate')
    expect(delivered.filter(({ type, from }) => type === 'vote' && from === '3')).toEqual([])
    exchange(replicas)
    one.advance(heartbeatMs)
    exchange(replicas)
    expect(replicas.map(({ raft }) => [raft.term, raft.leader])).toEqual(Array(3).fill([2n, '1']))
    expect(three.terms()).toEqual([1n, 1n, 2n])
  })

  it('a partitioned replica keeps its term and rejoins without an election', () => {
    const replicas = cluster(3, () => ({}))
    const [one, , three] = replicas as [TestReplica, TestReplica, TestReplica]
    one.timeOut()
    exchange(replicas)
    for (let elapsedMs = 0; elapsedMs < 10 * electionBaseMs; elapsedMs += heartbeatMs) {
      for (const replica of replicas) {
        replica.nowMs += heartbeatMs
        if (replica.raft.deadlineMs <= replica.nowMs) replica.raft.tick(replica.nowMs)
      }
      exchange(replicas, ({ from, to }) => from !== '3' && to !== '3')
    }
    expect(three.raft.role).toBe('candidate')
    expect(three.raft.term).toBe(1n)
    one.advance(heartbeatMs)
    exchange(replicas)
    expect(replicas.map(({ raft }) => [raft.term, raft.leader])).toEqual(Array(3).fill([1n, '1']))
  })

  it('a replica with a higher term makes the leader step down and rejoins after one election', () => {
    const replicas = cluster(3, () => ({}))
    const [one, two, three] = replicas as [TestReplica, TestReplica, TestReplica]
    one.timeOut()
    exchange([one, two])
    three.raft.step(
      { type: 'voteReply', granted: false, from: '2', to: '3', term: 6n },
      three.nowMs,
    )
    three.run()
    one.advance(heartbeatMs)
    exchange(replicas)
    expect(one.raft.role).toBe('follower')
    expect(one.raft.term).toBe(6n)
    two.nowMs += electionBaseMs
    one.timeOut()
    exchange(replicas)
    expect(replicas.map(({ raft }) => [raft.term, raft.leader])).toEqual(Array(3).fill([7n, '1']))
  })
})

it('a new leader overwrites uncommitted entries of a higher term than its last entry', () => {
  // Replicas 1, 2 and 4 have an entry of term 1. Replica 3 won term 2 with votes from 4 and 5, but
  // replicated nothing.
  const logs = [[1n], [1n], [2n], [1n], []]
  const replicas = cluster(5, (position) => ({
    term: position > 1 ? 2n : 1n,
    log: logs[position] as bigint[],
    ...(position > 1 ? { vote: '3' } : {}),
  }))
  const one = replicas[0] as TestReplica
  one.timeOut()
  exchange(replicas)
  // Rejected: the majority is in term 2, which replica 1 now adopts.
  expect(one.raft.role).toBe('follower')
  expect(one.raft.term).toBe(2n)
  one.timeOut()
  exchange(replicas)
  expect(one.raft.role).toBe('leader')
  for (const replica of replicas) expect(replica.terms()).toEqual([1n, 3n])
})

describe('election eligibility', () => {
  it('an observer searches for the leader instead of campaigning', () => {
    const replica = new TestReplica({ self: '9', term: 1n })
    for (let attempt = 0; attempt < 4; attempt++) {
      replica.timeOut()
      const { messages } = replica.run()
      expect(messages.map(({ type, to }) => `${type} ${to}`)).toEqual([
        `observe ${(attempt % 3) + 1}`,
      ])
    }
    expect(replica.raft.role).toBe('follower')
  })

  it.each([
    ['an observer', { self: '9' }],
    ['recovering', { isRecovering: true }],
  ] as const)('a replica that is %s clears an unresponsive leader', (_, options) => {
    const replica = new TestReplica({ term: 1n, ...options })
    const leaderCleared = { type: 'role', role: 'follower', term: 1n, leader: undefined }
    const lastHeartbeat = { type: 'heartbeat', round: 1, commitIndex: 0n } as const
    replica.receive('2', lastHeartbeat)
    replica.advance(electionBaseMs - 1)
    expect(replica.run().events).not.toContainEqual(leaderCleared)
    expect(replica.raft.leader).toBe('2')
    replica.advance(1)
    expect(replica.run().events).toEqual([leaderCleared])
    expect(replica.raft.leader).toBeUndefined()
    // The event is emitted once, and the next heartbeat restores the leader.
    replica.timeOut()
    expect(replica.run().events).toEqual([])
    replica.receive('2', lastHeartbeat)
    expect(replica.raft.leader).toBe('2')
    replica.raft.forgetLeader('2', replica.nowMs)
    expect(replica.run().events).toEqual([leaderCleared])
  })

  it('a replica with no known voters polls its contacts', () => {
    const replica = new TestReplica({ self: '9', voters: [], contacts: ['1', '9', '2'] })
    const targets = Array.from({ length: 3 }, () => {
      replica.timeOut()
      return replica.run().messages.map(({ to }) => to)
    })
    expect(targets).toEqual([['1'], ['2'], ['1']])
  })

  it.each([
    ['an observer', { self: '9' }],
    ['recovering', { isRecovering: true }],
  ] as const)('a replica that is %s ignores a leadership transfer', (_, options) => {
    const replica = new TestReplica({ term: 1n, ...options })
    replica.receive('2', { type: 'timeoutNow' })
    expect(replica.raft.role).toBe('follower')
    expect(replica.run().messages).toEqual([])
  })

  it('a recovering replica grants neither votes nor pre-votes (R12)', () => {
    const replica = new TestReplica({ term: 1n, isRecovering: true })
    replica.receive('2', { type: 'preVote', lastIndex: 9n, lastTerm: 9n }, 2n)
    replica.receive('2', { type: 'vote', lastIndex: 9n, lastTerm: 9n }, 2n)
    expect(grantsOf(replica)).toEqual([false, false])
    expect(replica.stored.hardState.vote).toBeUndefined()
  })

  it('a removed voter campaigns only until it knows that its removal is committed', () => {
    const replica = new TestReplica({ term: 1n })
    const removal = { index: 1n, term: 1n, kind: 'voters', voters: ['2', '3'] } as const
    const append = { type: 'append', prevIndex: 0n, prevTerm: 0n, entries: [removal] } as const
    replica.receive('2', { ...append, commitIndex: 0n })
    replica.run()
    replica.timeOut()
    expect(ofType(replica.run(), 'preVote').map(({ to }) => to)).toEqual(['2', '3'])
    replica.receive('2', { ...append, commitIndex: 1n })
    replica.run()
    replica.timeOut()
    expect(replica.raft.role).toBe('follower')
    expect(replica.run().messages.map(({ type }) => type)).toEqual(['observe'])
  })

  it('a candidate steps down when a snapshot removes it from the voters', () => {
    const replica = inRole('candidate')
    replica.raft.snapshotInstalled({ index: 3n, term: 1n, voters: ['2', '3'] })
    replica.timeOut()
    expect(replica.raft.role).toBe('follower')
    replica.timeOut()
    expect(replica.run().messages.map(({ type }) => type)).toEqual(['observe'])
  })

  it('ignores messages addressed to a previous directory ID of its node (R11)', () => {
    const replica = new TestReplica({ self: '1/b', voters: ['1/a', '2/a', '3/a'], term: 1n })
    const vote = { type: 'vote', ...emptyLog, from: '2/a', to: '1/a', term: 2n } as const
    replica.raft.step(vote, replica.nowMs)
    expect(replica.run().messages).toEqual([])
    expect(replica.raft.term).toBe(1n)
  })

  it('ignores a stale redirect to itself (R11)', () => {
    const replica = new TestReplica({ self: '9', term: 1n })
    replica.receive('2', { type: 'redirect', leader: '9' })
    expect(replica.run().messages).toEqual([])
    replica.receive('2', { type: 'redirect', leader: '3' })
    expect(replica.run().messages.map(({ type, to }) => `${type} ${to}`)).toEqual(['observe 3'])
  })
})

describe('competing pre-candidates', () => {
  const preVote = { ...emptyLog, type: 'preVote' } as const

  it('a follower briefly delays its own campaign after granting a pre-vote', () => {
    const follower = new TestReplica({ term: 1n })
    follower.nowMs = follower.raft.deadlineMs - 1
    follower.receive('2', preVote, 2n)
    expect(follower.raft.deadlineMs - follower.nowMs).toBeGreaterThanOrEqual(electionBaseMs / 4)
    expect(follower.raft.deadlineMs - follower.nowMs).toBeLessThan(electionBaseMs / 2)
  })

  it('with equal logs, the voter that sorts first continues', () => {
    const candidates = cluster(3, () => ({ term: 1n }))
    for (const candidate of candidates) candidate.timeOut()
    for (const candidate of candidates) candidate.run()
    candidates[0]?.receive('2', preVote, 2n)
    candidates[1]?.receive('1', preVote, 2n)
    expect(candidates.map(({ raft }) => raft.role)).toEqual(['candidate', 'follower', 'candidate'])
    // Responses to the abandoned pre-vote are ignored.
    candidates[1]?.run()
    candidates[1]?.receive('1', { type: 'preVoteReply', granted: true }, 2n)
    candidates[1]?.receive('3', { type: 'preVoteReply', granted: true }, 2n)
    expect(candidates[1]?.run().messages).toEqual([])
  })

  it('the more up-to-date log takes precedence over voter order', () => {
    const first = new TestReplica({ term: 1n, log: [1n] })
    first.timeOut()
    first.run()
    first.receive('3', { type: 'preVote', lastIndex: 2n, lastTerm: 1n }, 2n)
    expect(first.raft.role).toBe('follower')
    const last = new TestReplica({ self: '3', term: 1n, log: [1n] })
    last.timeOut()
    last.run()
    last.receive('1', preVote, 2n)
    expect(last.raft.role).toBe('candidate')
    expect(grantsOf(last)).toEqual([false])
  })

  it('a pre-candidate does not yield to an observer', () => {
    const candidate = new TestReplica({ self: '2', term: 1n })
    candidate.timeOut()
    candidate.run()
    candidate.receive('0', preVote, 2n)
    expect(candidate.raft.role).toBe('candidate')
    expect(grantsOf(candidate)).toEqual([true])
  })

  it('a candidate past the pre-vote phase does not yield', () => {
    const candidate = inRole('candidate', { self: '3' })
    candidate.receive('1', preVote, candidate.raft.term + 1n)
    expect(candidate.raft.role).toBe('candidate')
  })
})

describe('forgetLeader after the leader process exits (R6)', () => {
  function afterLeaderExit(self: string): TestReplica {
    const replica = new TestReplica({ self, term: 1n, voters: ['1', '2', '3', '4'] })
    replica.receive('1', heartbeat)
    replica.run()
    replica.raft.forgetLeader('1', replica.nowMs)
    return replica
  }

  it('voters campaign in rank order without waiting for the election timeout', () => {
    const delays = ['2', '3', '4'].map((self) => {
      const replica = afterLeaderExit(self)
      return replica.raft.deadlineMs - replica.nowMs
    })
    delays.forEach((ms, rank) => {
      expect(ms).toBeGreaterThanOrEqual(15 * rank)
      expect(ms).toBeLessThan(15 * rank + 10)
    })
  })

  it('the follower grants pre-votes immediately', () => {
    const replica = afterLeaderExit('2')
    expect(replica.raft.leader).toBeUndefined()
    replica.receive('3', { type: 'preVote', ...emptyLog }, 2n)
    expect(grantsOf(replica)).toEqual([true])
  })

  it('a heartbeat restores the leader', () => {
    const replica = afterLeaderExit('2')
    replica.receive('1', heartbeat)
    replica.run()
    expect(replica.raft.leader).toBe('1')
    expect(replica.raft.deadlineMs - replica.nowMs).toBeGreaterThanOrEqual(electionBaseMs)
    replica.receive('3', { type: 'preVote', ...emptyLog }, 2n)
    expect(grantsOf(replica)).toEqual([false])
  })

  it('has no effect for a non-leader, or on the leader itself', () => {
    const follower = new TestReplica({ self: '2', term: 1n })
    follower.receive('1', heartbeat)
    follower.raft.forgetLeader('3', follower.nowMs)
    expect(follower.raft.leader).toBe('1')
    const leader = inRole('leader')
    leader.raft.forgetLeader('1', leader.nowMs)
    expect(leader.raft.role).toBe('leader')
  })
})

describe('the first election', () => {
  it('voters wait one heartbeat interval for an existing leader, then campaign in rank order', () => {
    const delays = cluster(3, () => ({ term: 4n })).map(
      ({ raft, nowMs }) => raft.deadlineMs - nowMs,
    )
    delays.forEach((ms, rank) => {
      expect(ms).toBeGreaterThanOrEqual(heartbeatMs + 15 * rank)
      expect(ms).toBeLessThan(heartbeatMs + 15 * rank + 10)
    })
  })

  it('a single voter campaigns immediately', () => {
    const replica = new TestReplica({ voters: ['1'], log: [1n] })
    expect(replica.raft.deadlineMs).toBe(replica.nowMs)
  })
})

it('responds to a stale append with the current term and leaves the log unchanged', () => {
  const replica = new TestReplica({ term: 3n, log: [1n, 3n] })
  replica.receive(
    '2',
    { ...appendRequest([1n, 1n], []), entries: entriesOf([2n], 1n) } as MessageBody,
    2n,
  )
  expect(replica.run().messages.map(({ type, term }) => [type, term])).toEqual([
    ['heartbeatReply', 3n],
  ])
  expect(replica.terms()).toEqual([1n, 3n])
})
