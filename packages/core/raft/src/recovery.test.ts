// A replica that has lost acknowledged entries is excluded from commits and elections until it has
// recovered them (R12).
import { describe, expect, it } from 'vitest'
import type { MessageBody, MessageOf } from './messages.ts'
import {
  appendAccepted,
  appendRequest,
  exchange,
  heartbeatMs,
  ofType,
  TestReplica,
} from './testing/test-replica.ts'

/** The append response of a recovering replica. */
function recovering(matchIndex: bigint, recoveryEpoch = 1): MessageBody {
  return { type: 'appendReply', matchIndex, isRecovering: true, recoveryEpoch }
}

function heartbeat(
  commitIndex: bigint,
  recoveryTarget?: { recoveryEpoch: number; index: bigint },
): MessageBody {
  return {
    type: 'heartbeat',
    commitIndex,
    round: 0,
    ...(recoveryTarget === undefined ? {} : { recoveryTarget }),
  }
}

function recoveryTargetOf(messages: readonly MessageOf<'heartbeat'>[], to: string) {
  return messages.find((message) => message.to === to)?.recoveryTarget
}

describe('a leader', () => {
  it('does not count acknowledgements from a recovering replica', () => {
    const leader = new TestReplica()
    leader.becomeStableLeader()
    leader.propose('x')
    leader.run()
    leader.receive('2', recovering(2n))
    leader.receive('2', recovering(2n))
    expect(leader.raft.log.commitIndex).toBe(1n)
    leader.receive('2', appendAccepted(2n, 1))
    expect(leader.raft.log.commitIndex).toBe(2n)
  })

  it('discards acknowledgements received before the data loss', () => {
    const leader = new TestReplica()
    leader.becomeStableLeader()
    leader.propose('a', 'b')
    leader.poll()
    leader.receive('2', appendAccepted(3n))
    leader.receive('2', recovering(0n))
    leader.receive('2', appendAccepted(2n, 1))
    leader.completeWrite()
    expect(leader.raft.log.commitIndex).toBe(2n)
  })

  it('ignores delayed acknowledgements sent before the data loss', () => {
    const leader = new TestReplica()
    leader.becomeStableLeader()
    leader.propose('a', 'b')
    leader.run()
    leader.receive('2', recovering(0n))
    leader.receive('2', appendAccepted(2n, 1))
    leader.receive('2', appendAccepted(3n))
    expect(leader.raft.log.commitIndex).toBe(2n)
  })

  it('sends the recovery index only after committing an entry in its term', () => {
    const leader = new TestReplica()
    leader.becomeLeader()
    leader.receive('2', recovering(0n, 4))
    leader.timeOut()
    expect(recoveryTargetOf(ofType(leader.run(), 'heartbeat'), '2')).toBeUndefined()
    leader.acknowledge('3')
    leader.run()
    leader.advance(heartbeatMs)
    const heartbeats = ofType(leader.run(), 'heartbeat')
    expect(recoveryTargetOf(heartbeats, '2')).toEqual({ recoveryEpoch: 4, index: 1n })
    expect(recoveryTargetOf(heartbeats, '3')).toBeUndefined()
  })

  it('replicates to a recovering replica without new proposals', () => {
    const leader = new TestReplica()
    leader.becomeStableLeader()
    leader.receive('2', recovering(0n))
    expect(ofType(leader.run(), 'append').filter(({ to }) => to === '2')).toHaveLength(1)
  })
})

describe('a recovering replica', () => {
  const recoveringReplica = () =>
    new TestReplica({ self: '2', term: 1n, log: [1n, 1n], isRecovering: true })

  it('reports its state and recovery count in every append response', () => {
    const replica = new TestReplica({ self: '2', term: 1n, isRecovering: true, recoveryEpoch: 3 })
    replica.receive('1', appendRequest([0n, 0n], [1n]))
    for (const reply of ofType(replica.run(), 'appendReply')) {
      expect(reply).toMatchObject({ isRecovering: true, recoveryEpoch: 3 })
    }
  })

  it('requests the recovery index on each heartbeat until it is received', () => {
    const replica = recoveringReplica()
    for (let round = 0; round < 3; round++) {
      replica.receive('1', heartbeat(0n))
      expect(ofType(replica.run(), 'appendReply')).toHaveLength(1)
    }
    replica.receive('1', heartbeat(0n, { recoveryEpoch: 1, index: 9n }))
    expect(ofType(replica.run(), 'appendReply')).toEqual([])
  })

  it.each([
    ['is committed and durable', 3n, true, true],
    ['is not committed', 2n, true, false],
    ['is not durable', 3n, false, false],
  ] as const)(
    'checks for completion when the recovery index %s',
    (_, commitIndex, isWritten, isRecovered) => {
      const replica = recoveringReplica()
      replica.receive('1', heartbeat(0n, { recoveryEpoch: 1, index: 3n }))
      replica.run()
      replica.receive('1', appendRequest([2n, 1n], [1n], commitIndex))
      const { events } = isWritten ? replica.run() : replica.poll()
      expect(events.map(({ type }) => type)).toEqual(isRecovered ? ['recovered'] : [])
      expect(replica.raft.isRecovering).toBe(!isRecovered)
    },
  )

  it('ignores the recovery index of an earlier data loss', () => {
    const replica = new TestReplica({
      self: '2',
      term: 1n,
      log: [1n],
      isRecovering: true,
      recoveryEpoch: 2,
    })
    replica.receive('1', appendRequest([1n, 1n], [], 1n))
    replica.receive('1', heartbeat(1n, { recoveryEpoch: 1, index: 1n }))
    replica.run()
    expect(replica.raft.isRecovering).toBe(true)
    replica.receive('1', heartbeat(1n, { recoveryEpoch: 2, index: 1n }))
    replica.run()
    expect(replica.raft.isRecovering).toBe(false)
  })

  it('notifies the leader as soon as it has recovered', () => {
    const replica = recoveringReplica()
    replica.receive('1', appendRequest([2n, 1n], [], 2n))
    replica.run()
    replica.receive('1', heartbeat(2n, { recoveryEpoch: 1, index: 2n }))
    const replies = ofType(replica.run(), 'appendReply')
    expect(replies.at(-1)).toMatchObject({ matchIndex: 2n, isRecovering: false, recoveryEpoch: 1 })
  })

  it('may campaign and vote after recovery', () => {
    const replica = recoveringReplica()
    replica.receive('1', appendRequest([2n, 1n], [], 2n))
    replica.receive('1', heartbeat(2n, { recoveryEpoch: 1, index: 2n }))
    replica.run()
    replica.receive('3', { type: 'vote', lastIndex: 2n, lastTerm: 1n }, 2n)
    expect(ofType(replica.run(), 'voteReply').map(({ granted }) => granted)).toEqual([true])
    replica.timeOut()
    expect(replica.raft.role).toBe('candidate')
  })
})

it('a replica recovers lost entries in an idle cluster', () => {
  const [leader, replica] = [
    new TestReplica({ self: '1' }),
    new TestReplica({ self: '2' }),
  ] as const
  leader.campaign()
  leader.receive('3', { type: 'voteReply', granted: true })
  exchange([leader, replica])
  leader.propose('a', 'b')
  exchange([leader, replica])
  replica.restart({
    entries: replica.stored.entries.slice(0, 1),
    isRecovering: true,
    recoveryEpoch: 1,
  })
  for (let round = 0; round < 4; round++) {
    leader.advance(heartbeatMs)
    exchange([leader, replica])
  }
  expect(replica.raft.isRecovering).toBe(false)
  expect(replica.stored.entries).toEqual(leader.stored.entries)
  expect(replica.raft.log.commitIndex).toBe(3n)
})
