// Conformance to §5.1 and §5.2 of "In Search of an Understandable Consensus Algorithm (Extended
// Version)" by Ongaro and Ousterhout. Every campaign starts with a pre-vote (thesis §9.6), which
// the `campaign` helper grants.
import { describe, expect, it } from 'vitest'
import {
  appendRequest,
  electionBaseMs,
  heartbeatMs,
  ofType,
  TestReplica,
  type TestReplicaOptions,
} from './testing/test-replica.ts'

const roles = {
  follower: (options: TestReplicaOptions) => new TestReplica(options),
  candidate: (options: TestReplicaOptions) => {
    const replica = new TestReplica(options)
    replica.campaign()
    return replica
  },
  leader: (options: TestReplicaOptions) => {
    const replica = new TestReplica(options)
    replica.becomeLeader()
    return replica
  },
} as const
const everyRole = Object.entries(roles)

const emptyLog = { lastIndex: 0n, lastTerm: 0n }
const voters = (count: number) => Array.from({ length: count }, (_, position) => `${position + 1}`)

describe('§5.1 terms', () => {
  it.each(everyRole)('a %s adopts a higher term and becomes a follower', (_, make) => {
    const replica = make({ term: 1n })
    replica.receive('2', appendRequest([0n, 0n], []), 9n)
    replica.run()
    expect(replica.raft.role).toBe('follower')
    expect(replica.raft.term).toBe(9n)
    expect(replica.raft.leader).toBe('2')
    expect(replica.stored.hardState).toEqual({ term: 9n, vote: undefined })
  })

  it.each(everyRole)(
    'a %s rejects messages from an older term and responds with its own',
    (role, make) => {
      const replica = make({ term: 7n, log: [1n] })
      const { term } = replica.raft
      replica.run()
      replica.receive('2', appendRequest([0n, 0n], [3n, 3n]), term - 1n)
      replica.receive('3', { type: 'vote', lastIndex: 9n, lastTerm: 9n }, term - 1n)
      const { messages } = replica.run()
      expect(messages.map(({ type, to }) => `${type} ${to}`)).toEqual([
        'heartbeatReply 2',
        'voteReply 3',
      ])
      expect(ofType({ messages }, 'voteReply')[0]?.granted).toBe(false)
      for (const message of messages) expect(message.term).toBe(term)
      expect(replica.raft.role).toBe(role)
      expect(replica.raft.log.termAt(1n)).toBe(1n)
    },
  )

  it('the term survives a crash', () => {
    const replica = new TestReplica({ term: 1n })
    replica.receive('2', { type: 'heartbeat', commitIndex: 0n, round: 0 }, 5n)
    replica.run()
    replica.restart()
    expect(replica.raft.term).toBe(5n)
  })
})

describe('§5.2 followers and heartbeats', () => {
  it.each([0n, 1n, 8n])('a replica starts as a follower (stored term %s)', (term) => {
    const { raft } = new TestReplica({ term, log: [1n], vote: '1' })
    expect(raft.role).toBe('follower')
    expect(raft.leader).toBeUndefined()
    expect(raft.term).toBe(term)
  })

  it('a follower remains a follower while it receives heartbeats', () => {
    const replica = new TestReplica({ term: 1n })
    for (let elapsedMs = 0; elapsedMs < 20 * electionBaseMs; elapsedMs += heartbeatMs) {
      replica.receive('2', { type: 'heartbeat', commitIndex: 0n, round: 0 })
      replica.advance(heartbeatMs)
    }
    expect(replica.raft.role).toBe('follower')
    expect(replica.raft.term).toBe(1n)
  })

  it('a follower issues no requests of its own', () => {
    const replica = new TestReplica({ term: 1n })
    replica.receive('2', { type: 'heartbeat', commitIndex: 0n, round: 0 })
    replica.run()
    replica.advance(electionBaseMs - 1)
    expect(replica.run().messages).toEqual([])
  })

  it('a leader broadcasts heartbeats on election and at each interval', () => {
    const replica = new TestReplica({ voters: voters(5) })
    replica.campaign()
    for (const voter of ['2', '3']) replica.receive(voter, { type: 'voteReply', granted: true })
    for (let round = 0; round < 3; round++) {
      const heartbeats = ofType(replica.run(), 'heartbeat')
      expect(heartbeats.map(({ to }) => to)).toEqual(['2', '3', '4', '5'])
      replica.advance(heartbeatMs - 1)
      expect(ofType(replica.run(), 'heartbeat')).toEqual([])
      replica.advance(1)
    }
  })
})

describe('§5.2 campaigns', () => {
  it.each([
    ['follower', roles.follower],
    ['candidate', roles.candidate],
  ] as const)(
    'a %s starts an election in the next term when its election timeout expires',
    (_, make) => {
      const replica = make({ term: 2n })
      const { term } = replica.raft
      const output = replica.campaign()
      expect(replica.raft.role).toBe('candidate')
      expect(replica.raft.term).toBe(term + 1n)
      expect(replica.stored.hardState).toEqual({ term: term + 1n, vote: '1' })
      const requests = ofType(output, 'vote').map(({ to, term }) => ({ to, term }))
      expect(requests).toEqual([
        { to: '2', term: term + 1n },
        { to: '3', term: term + 1n },
      ])
    },
  )

  // cluster size, vote responses, expected role
  it.each([
    [1, {}, 'leader'],
    [3, { 2: true, 3: true }, 'leader'],
    [3, { 2: true }, 'leader'],
    [5, { 2: true, 3: true, 4: true, 5: true }, 'leader'],
    [5, { 2: true, 3: true, 4: true }, 'leader'],
    [5, { 2: true, 3: true }, 'leader'],
    [3, { 2: false, 3: false }, 'follower'],
    [5, { 2: false, 3: false, 4: false, 5: false }, 'follower'],
    [5, { 2: true, 3: false, 4: false, 5: false }, 'follower'],
    [3, {}, 'candidate'],
    [3, { 2: false }, 'candidate'],
    [5, { 2: true }, 'candidate'],
    [5, { 2: false, 3: false }, 'candidate'],
    [5, { 2: true, 3: false, 4: false }, 'candidate'],
    [5, {}, 'candidate'],
  ] as const)('wins with a majority of %i voters: %o makes it a %s', (size, responses, outcome) => {
    const replica = new TestReplica({ voters: voters(size) })
    replica.campaign()
    for (const [voter, granted] of Object.entries(responses)) {
      replica.receive(voter, { type: 'voteReply', granted }, 1n)
      replica.run()
    }
    expect(replica.raft.role).toBe(outcome)
    expect(replica.raft.term).toBe(1n)
  })

  it('ignores duplicate votes and votes from non-voters', () => {
    const replica = new TestReplica({ voters: voters(5) })
    replica.campaign()
    for (const from of ['2', '2', '2', '8', '9'])
      replica.receive(from, { type: 'voteReply', granted: true })
    expect(replica.raft.role).toBe('candidate')
  })

  // previous vote, candidate, granted
  it.each([
    [undefined, '2', true],
    [undefined, '3', true],
    ['2', '2', true],
    ['3', '3', true],
    ['2', '3', false],
    ['3', '2', false],
  ] as const)(
    'votes once per term, first come first served (voted for %s, candidate %s: %s)',
    (vote, from, granted) => {
      const replica = new TestReplica({ term: 1n, ...(vote === undefined ? {} : { vote }) })
      replica.receive(from, { type: 'vote', ...emptyLog })
      const replies = ofType(replica.run(), 'voteReply')
      expect(replies.map(({ to, granted }) => [to, granted])).toEqual([[from, granted]])
      expect(replica.stored.hardState.vote).toBe(granted ? from : vote)
    },
  )

  it('the vote survives a crash', () => {
    const replica = new TestReplica({ term: 1n })
    replica.receive('2', { type: 'vote', ...emptyLog })
    replica.run()
    replica.restart()
    replica.receive('3', { type: 'vote', ...emptyLog })
    expect(ofType(replica.run(), 'voteReply').map(({ granted }) => granted)).toEqual([false])
  })

  it.each([0n, 3n])('a candidate follows a leader of the same or a higher term (+%s)', (ahead) => {
    for (const body of [
      appendRequest([0n, 0n], []),
      { type: 'heartbeat', commitIndex: 0n, round: 0 } as const,
    ]) {
      const replica = roles.candidate({ term: 1n })
      replica.receive('3', body, replica.raft.term + ahead)
      expect(replica.raft.role).toBe('follower')
      expect(replica.raft.leader).toBe('3')
      expect(replica.raft.term).toBe(2n + ahead)
    }
  })

  it('a candidate ignores a leader of an older term', () => {
    const replica = roles.candidate({ term: 5n })
    replica.receive('3', appendRequest([0n, 0n], []), 5n)
    expect(replica.raft.role).toBe('candidate')
    expect(replica.raft.term).toBe(6n)
  })
})

describe('§5.2 randomized timeouts', () => {
  /** Samples election timeouts over many seeds. */
  function sampleTimeouts(role: 'follower' | 'candidate'): number[] {
    return Array.from({ length: 500 }, (_, seed) => {
      const replica = roles[role]({ term: 1n, seed })
      if (role === 'follower')
        replica.receive('2', { type: 'heartbeat', commitIndex: 0n, round: 0 })
      return replica.raft.deadlineMs - replica.nowMs
    })
  }

  it.each(['follower', 'candidate'] as const)(
    'the election timeout of a %s is spread over a fixed interval',
    (role) => {
      const times = sampleTimeouts(role)
      expect(Math.min(...times)).toBeGreaterThanOrEqual(electionBaseMs)
      expect(Math.max(...times)).toBeLessThan(2 * electionBaseMs)
      const buckets = new Set(times.map((ms) => Math.floor((ms - electionBaseMs) / 100)))
      expect([...buckets].sort()).toEqual([0, 1, 2, 3, 4, 5])
    },
  )

  it.each(['follower', 'candidate'] as const)(
    'among five %ss, one usually times out well before the others',
    (role) => {
      const times = sampleTimeouts(role)
      let contested = 0
      for (let from = 0; from < times.length; from += 5) {
        const [first = 0, second = 0] = times.slice(from, from + 5).sort((a, b) => a - b)
        if (second - first < 10) contested++
      }
      expect(contested).toBeLessThan(30)
    },
  )

  it('the election timeout is randomized on every reset', () => {
    const replica = new TestReplica({ term: 1n })
    const times = new Set<number>()
    for (let round = 0; round < 20; round++) {
      replica.receive('2', { type: 'heartbeat', commitIndex: 0n, round: 0 })
      times.add(replica.raft.deadlineMs - replica.nowMs)
    }
    expect(times.size).toBeGreaterThan(10)
  })

  it('a split vote is followed by an election in a newer term', () => {
    const replica = new TestReplica({ voters: voters(4), term: 1n })
    replica.campaign()
    replica.receive('2', { type: 'voteReply', granted: true })
    replica.receive('3', { type: 'voteReply', granted: false })
    expect(replica.raft.role).toBe('candidate')
    replica.campaign()
    expect(replica.raft.term).toBe(3n)
    for (const from of ['2', '3']) replica.receive(from, { type: 'voteReply', granted: true })
    expect(replica.raft.role).toBe('leader')
  })
})
