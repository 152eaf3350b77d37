// A replica that was restored from an older copy may have forgotten terms and votes (R15).
import { describe, expect, it } from 'vitest'
import type { MessageBody } from './messages.ts'
import { exchange, heartbeatMs, ofType, TestReplica } from './testing/test-replica.ts'

function restored(self: string, log: readonly bigint[]): TestReplica {
  const replica = new TestReplica({ self, term: 1n, log })
  replica.restart({ isRecovering: true, isRestored: true, recoveryEpoch: 7 })
  return replica
}

/** Lets every replica campaign, and runs a few heartbeats. Returns the leaders. */
function elect(replicas: readonly TestReplica[]): string[] {
  for (const candidate of replicas) {
    if (replicas.some(({ raft }) => raft.role === 'leader')) break
    candidate.timeOut()
    exchange(replicas)
  }
  const leaders = replicas.filter(({ raft }) => raft.role === 'leader')
  for (let round = 0; round < 4; round++) {
    leaders[0]?.advance(heartbeatMs)
    exchange(replicas)
  }
  return leaders.map(({ self }) => self)
}

function acknowledgement(matchIndex: bigint): MessageBody {
  return { type: 'appendReply', matchIndex, isRecovering: true, isRestored: true, recoveryEpoch: 7 }
}

describe('an election', () => {
  it('is not won by a majority that includes a restored replica', () => {
    const intact = new TestReplica({ self: '1', term: 1n, log: [1n] })
    expect(elect([intact, restored('3', [1n])])).toEqual([])
  })

  it('is won by the intact majority, from which the restored replica recovers', () => {
    const replicas = [
      restored('3', [1n]),
      new TestReplica({ self: '1', term: 1n, log: [1n] }),
      new TestReplica({ self: '2', term: 1n, log: [1n, 1n] }),
    ]
    expect(elect(replicas)).toEqual(['2'])
    expect(replicas.map(({ raft }) => raft.isRecovering)).toEqual([false, false, false])
  })

  it('is won unanimously by the latest log if all replicas were restored', () => {
    const replicas = [restored('1', [1n]), restored('2', [1n, 1n]), restored('3', [1n, 1n, 1n])]
    expect(elect(replicas)).toEqual(['3'])
  })

  it.each([
    { restoredCount: 1, isAfterRollback: false },
    { restoredCount: 2, isAfterRollback: true },
    { restoredCount: 3, isAfterRollback: true },
  ])('keeps a restored majority recovering until a proposal is committed: %o', (expected) => {
    const replicas = ['1', '2', '3'].map((self, index) =>
      index < expected.restoredCount
        ? restored(self, [1n])
        : new TestReplica({ self, term: 1n, log: [1n] }),
    )
    const recovering = () => replicas.filter(({ raft }) => raft.isRecovering).length
    const [leaderId] = elect(replicas)
    const { raft } = replicas.find(({ self }) => self === leaderId) as TestReplica
    expect(raft.isAfterRollback).toBe(expected.isAfterRollback)
    expect(recovering()).toBe(expected.isAfterRollback ? expected.restoredCount : 0)
    raft.propose([{ kind: 'data', payload: Buffer.alloc(1) }])
    elect(replicas)
    expect([raft.isAfterRollback, recovering()]).toEqual([false, 0])
  })
})

describe('a leader', () => {
  it('ends the recovery of a restored replica only after a new commit', () => {
    const leader = new TestReplica()
    leader.becomeStableLeader()
    const recoveryTargets = () => {
      leader.advance(heartbeatMs)
      return ofType(leader.run(), 'heartbeat').flatMap(({ recoveryTarget }) => recoveryTarget ?? [])
    }
    leader.receive('2', acknowledgement(0n))
    leader.run()
    leader.receive('2', acknowledgement(2n))
    expect(recoveryTargets()).toEqual([])
    leader.acknowledge('3')
    expect(recoveryTargets()).toEqual([{ recoveryEpoch: 7, index: 2n }])
  })

  it('steps down if only a restored replica responds', () => {
    const leader = new TestReplica()
    leader.becomeStableLeader()
    for (let round = 0; round < 20; round++) {
      leader.receive('2', acknowledgement(0n))
      leader.advance(heartbeatMs)
      leader.run()
    }
    expect(leader.raft.role).not.toBe('leader')
  })
})

it('a restored voter finds the leader after all voters that it knows were replaced', () => {
  const leader = new TestReplica({ self: '4', voters: ['4'], term: 1n, log: [1n] })
  leader.becomeStableLeader()
  const replica = new TestReplica({ self: '1', term: 1n, log: [1n], contacts: ['4'] })
  replica.restart({ isRecovering: true, isRestored: true, recoveryEpoch: 7 })
  for (let round = 0; round < 20; round++) {
    for (const each of [leader, replica]) each.advance(heartbeatMs)
    exchange([leader, replica])
  }
  expect(replica.raft).toMatchObject({ leader: '4', isRecovering: false })
})

it('a restored replica confirms no read', () => {
  const replica = restored('2', [1n])
  replica.receive('1', { type: 'heartbeat', commitIndex: 0n, round: 5 })
  expect(ofType(replica.run(), 'heartbeatReply')).toMatchObject([{ round: 0 }])
})
