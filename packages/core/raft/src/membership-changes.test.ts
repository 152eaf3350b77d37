// Single-server membership changes (R10; Raft thesis §4).
import { describe, expect, it } from 'vitest'
import type { Entry } from './entry.ts'
import type { MessageBody } from './messages.ts'
import {
  appendAccepted,
  appendRejected,
  electionBaseMs,
  exchange,
  heartbeatMs,
  ofType,
  TestReplica,
  type TestReplicaOptions,
} from './testing/test-replica.ts'

/** A leader that has committed an entry in its term. */
function createLeader(options: TestReplicaOptions = {}): TestReplica {
  const replica = new TestReplica(options)
  replica.becomeStableLeader()
  return replica
}

/** Adds a caught-up observer. */
function observe(leader: TestReplica, key: string): void {
  leader.receive(key, { type: 'observe' })
  leader.run()
  leader.acknowledge(key)
  leader.run()
}

function votersEntry(index: bigint, term: bigint, voters: string[]): Entry {
  return { index, term, kind: 'voters', voters }
}

describe('adding a voter', () => {
  it('is rejected until the leader has committed an entry in its term', () => {
    const leader = new TestReplica({ term: 4n, log: [1n, 4n] })
    leader.becomeLeader()
    observe(leader, '4')
    expect(leader.raft.changeVoters({ add: '4' })).toBe('notReady')
    leader.acknowledge('2')
    expect(leader.raft.changeVoters({ add: '4' })).toMatchObject({ index: 4n })
  })

  it('is rejected while another change is uncommitted', () => {
    const leader = createLeader()
    observe(leader, '4')
    observe(leader, '5')
    leader.raft.changeVoters({ add: '4' })
    leader.run()
    expect(leader.raft.changeVoters({ add: '5' })).toBe('changeInProgress')
    expect(leader.raft.changeVoters({ remove: '2' })).toBe('changeInProgress')
    leader.acknowledge('2', '3')
    expect(leader.raft.changeVoters({ add: '5' })).toMatchObject({ index: 3n })
  })

  it('is rejected for an existing voter, and on a follower', () => {
    const leader = createLeader()
    expect(leader.raft.changeVoters({ add: '2' })).toBe('alreadyVoter')
    expect(leader.raft.changeVoters({ add: '1' })).toBe('alreadyVoter')
    expect(new TestReplica().raft.changeVoters({ add: '4' })).toBe('notLeader')
  })

  it.each([
    ['that the leader does not track', () => {}],
    ['whose log is not known to match', (leader) => leader.receive('4', { type: 'observe' })],
    [
      'that is recovering',
      (leader) => {
        observe(leader, '4')
        leader.receive('4', {
          type: 'appendReply',
          matchIndex: 1n,
          isRecovering: true,
          recoveryEpoch: 0,
        })
      },
    ],
    [
      'that has rejected an append',
      (leader) => {
        observe(leader, '4')
        leader.propose('a')
        leader.run()
        leader.receive('4', appendRejected(2n, 1n, 1n))
      },
    ],
    [
      'that is far behind',
      (leader) => {
        observe(leader, '4')
        for (let i = 0; i < 5; i++) leader.propose('a')
        leader.run()
        leader.acknowledge('2')
        leader.run()
      },
    ],
  ] as [string, (leader: TestReplica) => void][])('is rejected for a replica %s', (_, prepare) => {
    const leader = createLeader({ limits: { inflightMessages: 4 } })
    prepare(leader)
    expect(leader.raft.changeVoters({ add: '4' })).toBe('lagging')
    expect(leader.raft.voters).toEqual(['1', '2', '3'])
  })

  it('takes effect on append, so its commit needs a majority of the new voter set', () => {
    const leader = createLeader()
    observe(leader, '4')
    leader.raft.changeVoters({ add: '4' })
    leader.run()
    leader.acknowledge('2')
    expect(leader.raft.log.commitIndex).toBe(1n)
    leader.acknowledge('4')
    expect(leader.raft.log.commitIndex).toBe(2n)
  })

  it('observers do not count toward commits, reads or check-quorum', () => {
    const leader = createLeader()
    observe(leader, '4')
    observe(leader, '5')
    leader.propose('x')
    leader.raft.read(1)
    leader.run()
    leader.acknowledge('4', '5')
    for (const key of ['4', '5']) leader.receive(key, { type: 'heartbeatReply', round: 1 })
    expect(leader.raft.log.commitIndex).toBe(1n)
    expect(leader.run().reads).toEqual([])
    for (let elapsedMs = 0; elapsedMs <= 2 * electionBaseMs; elapsedMs += heartbeatMs) {
      leader.advance(heartbeatMs)
      for (const key of ['4', '5']) leader.receive(key, { type: 'heartbeatReply', round: 0 })
    }
    expect(leader.raft.role).toBe('follower')
  })
})

describe('removing a voter', () => {
  it('is rejected for a non-voter, for the last voter, and without a live remaining majority', () => {
    expect(createLeader().raft.changeVoters({ remove: '9' })).toBe('unknownVoter')
    expect(createLeader({ voters: ['1'] }).raft.changeVoters({ remove: '1' })).toBe('lastVoter')
    const leader = createLeader({ voters: ['1', '2', '3', '4'] })
    leader.nowMs += electionBaseMs
    leader.receive('2', { type: 'heartbeatReply', round: 0 })
    expect(leader.raft.changeVoters({ remove: '2' })).toBe('noMajority')
    expect(leader.raft.changeVoters({ remove: '3' })).toMatchObject({ index: 2n })
  })

  it('is rejected until the leader has committed an entry in its term', () => {
    const leader = new TestReplica()
    leader.becomeLeader()
    expect(leader.raft.changeVoters({ remove: '3' })).toBe('notReady')
  })

  it('waits until a change inherited from the previous leader is committed', () => {
    const leader = new TestReplica({ term: 1n })
    const entries = [votersEntry(1n, 1n, ['1', '2', '3', '4'])]
    leader.receive('2', { type: 'append', prevIndex: 0n, prevTerm: 0n, entries, commitIndex: 0n })
    leader.run()
    leader.becomeLeader()
    expect(leader.raft.term).toBe(2n)
    leader.receive('2', appendAccepted(1n))
    expect(leader.raft.changeVoters({ remove: '4' })).toBe('notReady')
    leader.acknowledge('2')
    expect(leader.raft.changeVoters({ remove: '4' })).toBe('notReady')
    leader.acknowledge('3')
    expect(leader.raft.changeVoters({ remove: '4' })).toMatchObject({ index: 3n })
  })

  it('a removed leader leads without counting itself, then transfers to the most caught-up voter', () => {
    const leader = createLeader()
    leader.propose('x')
    leader.raft.changeVoters({ remove: '1' })
    expect(leader.raft.voters).toEqual(['2', '3'])
    leader.raft.read(1)
    leader.run()
    leader.acknowledge('3')
    leader.receive('3', { type: 'heartbeatReply', round: 1 })
    expect(leader.run().reads).toEqual([])
    expect(leader.raft.role).toBe('leader')
    expect(leader.raft.log.commitIndex).toBe(1n)
    leader.propose('y')
    leader.run()
    leader.acknowledge('3')
    leader.receive('2', appendAccepted(3n))
    const output = leader.run()
    expect(leader.raft.log.commitIndex).toBe(3n)
    expect(leader.raft.role).toBe('follower')
    expect(ofType(output, 'timeoutNow').map(({ to }) => to)).toEqual(['3'])
    expect(output.failedReads).toEqual([1])
  })

  it('a voter removed while offline learns of its removal from the log (KIP-853)', () => {
    const replicas = ['1', '2', '3'].map((self) => new TestReplica({ self }))
    const [one, two, three] = replicas as [TestReplica, TestReplica, TestReplica]
    one.timeOut()
    exchange(replicas)
    one.raft.changeVoters({ remove: '3' })
    exchange([one, two])
    // The leader evicts replica 3 as an inactive observer.
    for (let elapsedMs = 0; elapsedMs < 11 * electionBaseMs; elapsedMs += heartbeatMs) {
      for (const replica of [one, two]) {
        replica.nowMs += heartbeatMs
        if (replica.raft.deadlineMs <= replica.nowMs) replica.raft.tick(replica.nowMs)
      }
      exchange([one, two])
    }
    expect([...one.raft.progress.keys()]).toEqual(['2'])
    three.nowMs = one.nowMs
    three.timeOut()
    exchange(replicas)
    expect(three.raft.voters).toEqual(['1', '2'])
    expect(three.raft.log.commitIndex).toBe(2n)
    expect(three.raft.role).toBe('follower')
    expect(one.raft.role).toBe('leader')
  })

  it('a voter that was removed may be added again', () => {
    const leader = createLeader()
    leader.raft.changeVoters({ remove: '3' })
    leader.run()
    leader.acknowledge('2', '3')
    leader.run()
    expect(leader.raft.changeVoters({ add: '3' })).toMatchObject({ index: 3n })
    expect(leader.raft.voters).toEqual(['1', '2', '3'])
  })
})

describe('voter sets in the log', () => {
  const append = (entries: Entry[], prevIndex: bigint, prevTerm: bigint): MessageBody => {
    return { type: 'append', prevIndex, prevTerm, entries, commitIndex: 0n }
  }
  const voterEvents = (replica: TestReplica) =>
    replica.run().events.flatMap((event) => (event.type === 'voters' ? [event.voters.join()] : []))

  it('revert and emit an event when a change is truncated', () => {
    const replica = new TestReplica({ term: 1n })
    replica.receive('2', append([votersEntry(1n, 1n, ['1', '2', '3', '4'])], 0n, 0n))
    replica.receive('2', append([votersEntry(2n, 1n, ['1', '2', '3'])], 1n, 1n))
    expect(voterEvents(replica)).toEqual(['1,2,3,4', '1,2,3'])
    replica.receive('3', append([{ index: 2n, term: 2n, kind: 'noop' }], 1n, 1n), 2n)
    expect(voterEvents(replica)).toEqual(['1,2,3,4'])
    replica.receive('2', append([votersEntry(1n, 3n, ['1', '2'])], 0n, 0n), 3n)
    expect(voterEvents(replica)).toEqual(['1,2,3', '1,2'])
    expect(replica.raft.voters).toEqual(['1', '2'])
  })

  it('emit no event when other entries are truncated', () => {
    const replica = new TestReplica({ term: 1n, log: [1n, 1n] })
    replica.receive('3', append([{ index: 2n, term: 2n, kind: 'noop' }], 1n, 1n), 2n)
    expect(voterEvents(replica)).toEqual([])
  })

  it('are restored from a snapshot', () => {
    const replica = new TestReplica({ term: 1n })
    replica.raft.snapshotInstalled({ index: 4n, term: 1n, voters: ['1', '5'] })
    expect(voterEvents(replica)).toEqual(['1,5'])
    expect(replica.raft.votersAt(4n)).toEqual(['1', '5'])
  })

  it('can be looked up by index for snapshots', () => {
    const leader = createLeader()
    leader.raft.changeVoters({ remove: '3' })
    leader.propose('x')
    leader.run()
    leader.acknowledge('2')
    leader.run()
    expect([1n, 2n, 3n].map((index) => leader.raft.votersAt(index).join())).toEqual([
      '1,2,3',
      '1,2',
      '1,2',
    ])
  })

  it('survive a crash', () => {
    const leader = createLeader()
    leader.raft.changeVoters({ remove: '3' })
    leader.run()
    leader.restart()
    expect(leader.raft.voters).toEqual(['1', '2'])
  })
})

describe('observers', () => {
  it('are limited in number', () => {
    const leader = createLeader({ limits: { observers: 2 } })
    for (const key of ['4', '5', '6', '4']) leader.receive(key, { type: 'observe' })
    expect([...leader.raft.progress.keys()]).toEqual(['2', '3', '4', '5'])
  })

  it('are evicted when inactive, unlike voters', () => {
    const leader = createLeader({ limits: { observers: 1 } })
    leader.receive('4', { type: 'observe' })
    for (let elapsedMs = 0; elapsedMs < 10 * electionBaseMs; elapsedMs += heartbeatMs) {
      leader.advance(heartbeatMs)
      leader.receive('2', { type: 'heartbeatReply', round: 0 })
    }
    expect([...leader.raft.progress.keys()]).toEqual(['2', '3', '4'])
    leader.advance(heartbeatMs)
    expect([...leader.raft.progress.keys()]).toEqual(['2', '3'])
    leader.receive('5', { type: 'observe' })
    expect([...leader.raft.progress.keys()]).toEqual(['2', '3', '5'])
  })

  it('are redirected by a follower that knows the leader', () => {
    const replica = new TestReplica({ term: 1n })
    replica.receive('9', { type: 'observe' })
    expect(replica.run().messages).toEqual([])
    replica.receive('2', { type: 'heartbeat', commitIndex: 0n, round: 0 })
    replica.run()
    replica.receive('9', { type: 'observe' }, 0n)
    expect(replica.run().messages).toMatchObject([{ type: 'redirect', to: '9', leader: '2' }])
  })

  it('replicate existing and new entries', () => {
    const leader = new TestReplica({ self: '1', voters: ['1'], log: [1n, 1n], term: 1n })
    const observer = new TestReplica({ self: '9', voters: [], contacts: ['1'] })
    leader.becomeLeader()
    observer.timeOut()
    exchange([leader, observer])
    leader.propose('x')
    exchange([leader, observer])
    expect(observer.stored.entries).toEqual(leader.stored.entries)
    expect(observer.raft.log.commitIndex).toBe(4n)
    expect(observer.raft.role).toBe('follower')
  })
})
