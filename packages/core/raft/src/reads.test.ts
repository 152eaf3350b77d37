// ReadIndex: a majority confirms leadership in a heartbeat round that starts after the read (R8;
// Raft thesis §6.4).
import { describe, expect, it } from 'vitest'
import {
  appendRequest,
  electionBaseMs,
  ofType,
  TestReplica,
  type TestReplicaOptions,
} from './testing/test-replica.ts'

function createLeader(options: TestReplicaOptions = {}): TestReplica {
  const replica = new TestReplica(options)
  replica.becomeStableLeader()
  return replica
}

const voters = (count: number) => Array.from({ length: count }, (_, position) => `${position + 1}`)

function confirm(leader: TestReplica, round: number, ...replicas: string[]): number[] {
  for (const replica of replicas) leader.receive(replica, { type: 'heartbeatReply', round })
  return leader.run().reads.map(({ id }) => id)
}

describe('a read', () => {
  // cluster size, responding replicas, confirmed
  it.each([
    [1, [], true],
    [2, [], false],
    [2, ['2'], true],
    [3, [], false],
    [3, ['3'], true],
    [4, ['2'], false],
    [4, ['2', '4'], true],
    [5, ['2'], false],
    [5, ['2', '2', '2'], false],
    [5, ['2', '8', '9'], false],
    [5, ['2', '5'], true],
  ] as const)(
    'with %i voters and responses from %o is confirmed: %s',
    (size, responses, isConfirmed) => {
      const leader = createLeader({ voters: voters(size) })
      leader.receive('8', { type: 'observe' })
      leader.receive('9', { type: 'observe' })
      leader.run()
      leader.raft.read(7)
      const output = leader.run()
      const { reads } = output
      expect(reads.map(({ id }) => id)).toEqual(size === 1 ? [7] : [])
      expect([...reads.map(({ id }) => id), ...confirm(leader, 1, ...responses)]).toEqual(
        isConfirmed ? [7] : [],
      )
    },
  )

  it('is confirmed once', () => {
    const leader = createLeader()
    leader.raft.read(7)
    leader.run()
    expect(confirm(leader, 1, '2')).toEqual([7])
    expect(confirm(leader, 1, '3')).toEqual([])
  })

  it('uses the commit index at the start of its round', () => {
    const leader = createLeader()
    leader.raft.read(7)
    leader.run()
    leader.propose('x')
    leader.run()
    leader.acknowledge('2')
    leader.run()
    expect(leader.raft.log.commitIndex).toBe(2n)
    leader.receive('2', { type: 'heartbeatReply', round: 1 })
    expect(leader.run().reads).toEqual([{ id: 7, index: 1n }])
  })

  it('shares one round with concurrent reads', () => {
    const leader = createLeader()
    for (const id of [1, 2, 3]) leader.raft.read(id)
    expect(ofType(leader.run(), 'heartbeat').map(({ to, round }) => [to, round])).toEqual([
      ['2', 1],
      ['3', 1],
    ])
    expect(confirm(leader, 1, '3')).toEqual([1, 2, 3])
  })

  it('is not confirmed by responses to an earlier round', () => {
    const leader = createLeader()
    leader.raft.read(1)
    leader.run()
    leader.raft.read(2)
    leader.run()
    expect(confirm(leader, 1, '2', '3')).toEqual([1])
    expect(confirm(leader, 1, '2', '3')).toEqual([])
    expect(confirm(leader, 2, '3')).toEqual([2])
  })

  it('is confirmed by responses to a later round', () => {
    const leader = createLeader({ voters: voters(5) })
    for (const id of [1, 2, 3]) {
      leader.raft.read(id)
      leader.run()
    }
    expect(confirm(leader, 2, '2')).toEqual([])
    expect(confirm(leader, 3, '3')).toEqual([1, 2])
    expect(confirm(leader, 3, '4')).toEqual([3])
  })

  it('is unaffected by reordered responses', () => {
    const leader = createLeader({ voters: voters(5) })
    for (const id of [1, 2]) {
      leader.raft.read(id)
      leader.run()
    }
    expect(confirm(leader, 2, '2')).toEqual([])
    expect(confirm(leader, 1, '2')).toEqual([])
    expect(confirm(leader, 2, '3')).toEqual([1, 2])
  })

  it('has its round repeated by periodic heartbeats until it is confirmed', () => {
    const leader = createLeader()
    leader.raft.read(1)
    leader.run()
    leader.timeOut()
    const rounds = ofType(leader.run(), 'heartbeat').map(({ round }) => round)
    expect(rounds).toEqual([1, 1])
  })

  it('waits for and observes the first committed entry of the term', () => {
    const leader = new TestReplica({ term: 4n, log: [1n, 4n] })
    leader.becomeLeader()
    leader.raft.read(1)
    expect(leader.run().reads).toEqual([])
    expect(confirm(leader, 0, '2', '3')).toEqual([])
    leader.acknowledge('2')
    leader.run()
    leader.receive('2', { type: 'heartbeatReply', round: 1 })
    expect(leader.run().reads).toEqual([{ id: 1, index: 3n }])
  })

  it('is rejected by a follower', () => {
    expect(new TestReplica().raft.read(1)).toBe('notLeader')
  })

  it('is rejected once queued and pending reads reach the limit', () => {
    const leader = createLeader({ limits: { reads: 2 } })
    expect(leader.raft.read(1)).toBeUndefined()
    leader.run()
    expect(leader.raft.read(2)).toBeUndefined()
    expect(leader.raft.read(3)).toBe('busy')
    leader.run()
    expect(leader.raft.read(3)).toBe('busy')
    expect(confirm(leader, 1, '2')).toEqual([1])
    expect(leader.raft.read(3)).toBeUndefined()
  })
})

describe('reads on a deposed leader', () => {
  it.each([
    [
      'a higher-term leader appears',
      (leader: TestReplica) => leader.receive('2', appendRequest([1n, 1n], []), 5n),
    ],
    [
      'check-quorum fails',
      (leader: TestReplica) => {
        leader.nowMs += 2 * electionBaseMs
        leader.raft.tick(leader.nowMs)
      },
    ],
  ])('fail when %s', (_, depose) => {
    const leader = createLeader()
    leader.raft.read(1)
    leader.run()
    leader.raft.read(2)
    depose(leader)
    const { reads, failedReads } = leader.run()
    expect(leader.raft.role).toBe('follower')
    expect(reads).toEqual([])
    expect(failedReads).toEqual([1, 2])
    leader.receive('2', { type: 'heartbeatReply', round: 9 })
    expect(leader.run().reads).toEqual([])
  })

  it('are not confirmed by responses from an earlier term after re-election', () => {
    const leader = createLeader()
    leader.raft.read(1)
    leader.run()
    leader.receive('2', appendRequest([1n, 1n], []), 5n)
    leader.run()
    leader.becomeStableLeader()
    leader.raft.read(2)
    leader.run()
    leader.receive('2', { type: 'heartbeatReply', round: 1 }, 1n)
    leader.receive('3', { type: 'heartbeatReply', round: 1 }, 1n)
    expect(leader.run().reads).toEqual([])
    expect(confirm(leader, 1, '2')).toEqual([2])
  })
})
