// Conformance to §5.3, §5.5, §7 and §8 of the Raft paper (extended version).
import { describe, expect, it } from 'vitest'
import {
  appendAccepted,
  appendRejected,
  appendRequest,
  dataOf,
  exchange,
  heartbeatMs,
  ofType,
  TestReplica,
} from './testing/test-replica.ts'

const voters = (count: number) => Array.from({ length: count }, (_, position) => `${position + 1}`)

describe('§5.3 the leader', () => {
  it('appends a proposal and replicates it to all followers in parallel', () => {
    const replica = new TestReplica()
    replica.becomeStableLeader()
    expect(replica.propose('x')).toEqual({ index: 2n, term: 1n })
    const { messages } = replica.poll()
    const entry = { index: 2n, term: 1n, ...dataOf('x') }
    const sent = ofType({ messages }, 'append')
    expect(
      sent.map(({ to, prevIndex, prevTerm, entries }) => ({ to, prevIndex, prevTerm, entries })),
    ).toEqual([
      { to: '2', prevIndex: 1n, prevTerm: 1n, entries: [entry] },
      { to: '3', prevIndex: 1n, prevTerm: 1n, entries: [entry] },
    ])
    expect(replica.raft.log.durableIndex).toBe(1n)
    replica.completeWrite()
    expect(replica.stored.entries.at(-1)).toEqual(entry)
  })

  it('commits and applies an entry replicated on a majority, and notifies the followers', () => {
    const replica = new TestReplica()
    replica.becomeStableLeader()
    replica.propose('x')
    replica.run()
    expect(replica.raft.log.commitIndex).toBe(1n)
    replica.receive('2', appendAccepted(2n))
    const { committed, messages } = replica.run()
    expect(committed).toEqual([{ index: 2n, term: 1n, ...dataOf('x') }])
    const notified = ofType({ messages }, 'append').map(({ to, commitIndex }) => [to, commitIndex])
    expect(notified).toEqual([
      ['2', 2n],
      ['3', 2n],
    ])
  })

  // cluster size, acknowledging followers, committed
  it.each([
    [1, [], true],
    [3, [], false],
    [3, ['2'], true],
    [3, ['2', '3'], true],
    [4, ['2'], false],
    [4, ['2', '3'], true],
    [5, [], false],
    [5, ['2'], false],
    [5, ['2', '3'], true],
    [5, ['2', '3', '4'], true],
    [5, ['2', '3', '4', '5'], true],
  ] as const)('of %i replicas the leader and %o are a majority: %s', (size, acks, isCommitted) => {
    const replica = new TestReplica({ voters: voters(size) })
    replica.becomeStableLeader()
    replica.propose('x')
    replica.run()
    replica.acknowledge(...acks)
    expect(replica.raft.log.commitIndex).toBe(isCommitted ? 2n : 1n)
  })

  it.each([[[]], [[2n]], [[1n, 2n]], [[1n]]])(
    'commits preceding entries together with an entry of its own term (log %o)',
    (log) => {
      const replica = new TestReplica({ term: 2n, log })
      replica.becomeLeader()
      replica.propose('x')
      replica.run()
      replica.acknowledge('2')
      const { committed } = replica.run()
      expect(committed.map(({ term }) => term)).toEqual([...log, 3n, 3n])
      expect(committed.map(({ index }) => index)).toEqual(
        committed.map((_, position) => BigInt(position + 1)),
      )
    },
  )

  it('retries an unacknowledged append indefinitely', () => {
    const replica = new TestReplica()
    replica.becomeStableLeader()
    replica.propose('x')
    replica.run()
    for (let round = 0; round < 5; round++) {
      replica.timeOut()
      replica.receive('3', { type: 'heartbeatReply', round: 0 })
      replica.receive('3', appendRejected(2n, 1n, 1n))
      const retries = ofType(replica.run(), 'append').filter(({ to }) => to === '3')
      expect(retries.map(({ entries }) => entries.length)).toEqual([1])
    }
  })

  it('never overwrites or removes an entry of its own log', () => {
    const replica = new TestReplica({ term: 4n, log: [1n, 3n] })
    replica.becomeLeader()
    replica.receive('2', appendRejected(2n, 2n, 9n))
    replica.receive('3', appendRequest([0n, 0n], [2n]), 4n)
    replica.run()
    expect(replica.terms()).toEqual([1n, 3n, 5n])
  })
})

describe('§5.3 followers', () => {
  // terms of the appended entries, commit index
  it.each([
    [[1n], 1n],
    [[1n, 1n], 2n],
    [[1n, 1n, 1n], 2n],
    [[1n, 1n, 1n], 3n],
  ])('a follower that learns of a commit applies it (%o up to %s)', (terms, commitIndex) => {
    const replica = new TestReplica({ term: 1n })
    replica.receive('2', appendRequest([0n, 0n], terms, commitIndex))
    const { committed } = replica.run()
    const expected = terms.map((_, position) => BigInt(position + 1))
    expect(committed.map(({ index }) => index)).toEqual(
      expected.filter((index) => index <= commitIndex),
    )
    expect(replica.run().committed).toEqual([])
  })

  it('caps the commit index at the last entry of the append', () => {
    const replica = new TestReplica({ term: 1n, log: [1n, 1n, 1n] })
    replica.receive('2', appendRequest([0n, 0n], [1n], 3n))
    expect(replica.raft.log.commitIndex).toBe(1n)
  })

  // follower log, [prevIndex, prevTerm], rejection hint
  it.each([
    [[1n, 2n], [0n, 0n], undefined],
    [[1n, 2n], [1n, 1n], undefined],
    [[1n, 2n], [2n, 2n], undefined],
    [
      [1n, 2n],
      [1n, 2n],
      [1n, 1n],
    ],
    [
      [1n, 2n],
      [2n, 1n],
      [1n, 1n],
    ],
    [
      [1n, 2n],
      [3n, 3n],
      [2n, 2n],
    ],
    [
      [1n, 2n],
      [3n, 1n],
      [1n, 1n],
    ],
    [[], [1n, 1n], [0n, 0n]],
    [
      [2n, 2n, 2n],
      [3n, 1n],
      [0n, 0n],
    ],
  ] as const)(
    'accepts an append only if the previous entry matches (log %o, prev %o)',
    (log, prev, hint) => {
      const replica = new TestReplica({ term: 3n, log })
      replica.receive('2', appendRequest(prev, []))
      const [reply] = ofType(replica.run(), 'appendReply')
      if (hint === undefined) expect(reply).toMatchObject({ matchIndex: prev[0] })
      else {
        const [hintIndex, hintTerm] = hint
        expect(reply?.rejected).toEqual({ prevIndex: prev[0], hintIndex, hintTerm })
        expect(reply?.matchIndex).toBe(0n)
      }
      expect(replica.terms()).toEqual(log)
    },
  )

  // follower log, [prevIndex, prevTerm], appended terms, expected log
  it.each([
    [[1n, 2n], [2n, 2n], [3n], [1n, 2n, 3n]],
    [
      [1n, 2n],
      [1n, 1n],
      [3n, 4n],
      [1n, 3n, 4n],
    ],
    [[1n, 2n], [0n, 0n], [1n], [1n, 2n]],
    [[1n, 2n], [0n, 0n], [3n], [3n]],
    [[1n, 2n], [1n, 1n], [2n], [1n, 2n]],
    [
      [1n, 2n, 2n],
      [0n, 0n],
      [1n, 2n],
      [1n, 2n, 2n],
    ],
    [[1n, 1n, 1n], [1n, 1n], [2n], [1n, 2n]],
    [[1n, 2n], [1n, 1n], [], [1n, 2n]],
    [[], [0n, 0n], [1n, 1n], [1n, 1n]],
  ] as const)(
    'overwrites only conflicting entries (log %o, prev %o, entries %o)',
    (log, prev, terms, after) => {
      const replica = new TestReplica({ term: 4n, log })
      replica.receive('2', appendRequest(prev, terms))
      const output = replica.run()
      expect(replica.terms()).toEqual(after)
      expect(replica.stored.entries.map(({ term }) => term)).toEqual(after)
      expect(ofType(output, 'appendReply').at(-1)?.matchIndex).toBe(prev[0] + BigInt(terms.length))
    },
  )
})

describe('§5.3 figure 7', () => {
  const leaderLog = [1n, 1n, 1n, 4n, 4n, 5n, 5n, 6n, 6n, 6n]

  it.each([
    ['a: one missing entry', [1n, 1n, 1n, 4n, 4n, 5n, 5n, 6n, 6n]],
    ['b: many missing entries', [1n, 1n, 1n, 4n]],
    ['c: one extra entry', [1n, 1n, 1n, 4n, 4n, 5n, 5n, 6n, 6n, 6n, 6n]],
    ['d: two extra entries of a higher term', [1n, 1n, 1n, 4n, 4n, 5n, 5n, 6n, 6n, 6n, 7n, 7n]],
    ['e: conflicting entries', [1n, 1n, 1n, 4n, 4n, 4n, 4n]],
    ['f: conflicting entries of older terms', [1n, 1n, 1n, 2n, 2n, 2n, 3n, 3n, 3n, 3n, 3n]],
  ])('a new leader brings a follower log into agreement with its own (%s)', (_, log) => {
    const leader = new TestReplica({ self: '1', term: 7n, log: leaderLog })
    const follower = new TestReplica({ self: '2', term: 7n, log })
    leader.campaign()
    leader.receive('3', { type: 'voteReply', granted: true })
    exchange([leader, follower])
    expect(follower.terms()).toEqual([...leaderLog, 8n])
    expect(follower.stored.entries).toEqual(leader.stored.entries)
    expect(follower.raft.log.commitIndex).toBe(11n)
  })
})

describe('§5.5 follower crashes', () => {
  it('a duplicate append is idempotent', () => {
    const replica = new TestReplica({ term: 1n })
    const request = appendRequest([0n, 0n], [1n, 1n], 2n)
    replica.receive('2', request)
    const first = replica.run()
    replica.receive('2', request)
    const second = replica.run()
    expect(first.committed).toHaveLength(2)
    expect(second.committed).toEqual([])
    expect(ofType(second, 'appendReply').map(({ matchIndex }) => matchIndex)).toEqual([2n])
  })

  it('an append is retried if the follower crashes before responding', () => {
    const leader = new TestReplica({ self: '1', voters: ['1', '2'] })
    const follower = new TestReplica({ self: '2', voters: ['1', '2'] })
    leader.timeOut()
    exchange([leader, follower])
    leader.propose('x')
    leader.run()
    follower.restart()
    for (let round = 0; round < 3; round++) {
      leader.advance(heartbeatMs)
      exchange([leader, follower])
    }
    expect(follower.stored.entries).toEqual(leader.stored.entries)
    expect(leader.raft.log.commitIndex).toBe(2n)
  })
})

describe('§8 clients', () => {
  it('a new leader appends a no-op to establish the commit index', () => {
    const replica = new TestReplica({ term: 2n, log: [1n, 2n] })
    replica.becomeLeader()
    expect(replica.stored.entries.at(-1)).toEqual({ index: 3n, term: 3n, kind: 'noop' })
  })

  it('a leader confirms its leadership with a majority before serving a read', () => {
    const replica = new TestReplica()
    replica.becomeStableLeader()
    replica.raft.read(5)
    const output = replica.run()
    expect(output.reads).toEqual([])
    const round = ofType(output, 'heartbeat')[0]?.round as number
    replica.receive('2', { type: 'heartbeatReply', round })
    expect(replica.run().reads).toEqual([{ id: 5, index: 1n }])
  })
})
