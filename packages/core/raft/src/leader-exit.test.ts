// Replicas notice the exit of their leader at different times (R6).

import { expect, it } from 'vitest'
import { electionBaseMs, TestReplica } from './testing/test-replica.ts'

const heartbeat = { type: 'heartbeat', round: 1, commitIndex: 0n } as const
const preVote = { type: 'preVote', lastIndex: 0n, lastTerm: 0n } as const

function followerOf1(self: string, log: bigint[] = []): TestReplica {
  const replica = new TestReplica({ self, term: 1n, log })
  replica.receive('1', heartbeat)
  replica.run()
  return replica
}

function grantsAfterExit(replica: TestReplica): string[] {
  replica.run()
  replica.raft.forgetLeader('1', replica.nowMs)
  const { messages } = replica.run()
  return messages.flatMap((message) => ('granted' in message && message.granted ? message.to : []))
}

it('the first voter campaigns without delay', () => {
  const replica = followerOf1('2')
  replica.raft.forgetLeader('1', replica.nowMs)
  expect(replica.raft.deadlineMs).toBe(replica.nowMs)
})

it('a voter grants the pre-vote that it has just rejected, and lets that candidate go first', () => {
  const replica = followerOf1('2')
  replica.receive('3', preVote, 2n)
  expect(grantsAfterExit(replica)).toEqual(['3'])
  expect(replica.raft.deadlineMs).toBeGreaterThan(replica.nowMs)
})

it('a voter does not grant it to a shorter log, or after a later message of the leader', () => {
  const longer = followerOf1('2', [1n])
  longer.receive('3', preVote, 2n)
  expect(grantsAfterExit(longer)).toEqual([])

  const contacted = followerOf1('2')
  contacted.receive('3', preVote, 2n)
  contacted.receive('1', heartbeat)
  expect(grantsAfterExit(contacted)).toEqual([])
})

it('an observer asks all other voters for the leader', () => {
  const observer = followerOf1('9')
  observer.raft.forgetLeader('1', observer.nowMs)
  const { messages } = observer.run()
  expect(messages.map(({ type, to }) => `${type} ${to}`)).toEqual(['observe 2', 'observe 3'])
})

it('the winner replicates to the observers that have asked it recently', () => {
  const replica = new TestReplica({ self: '2', term: 1n })
  replica.receive('8', { type: 'observe' })
  replica.nowMs = replica.raft.deadlineMs + electionBaseMs
  replica.receive('9', { type: 'observe' })
  replica.becomeLeader()
  expect([...replica.raft.progress.keys()]).toEqual(['1', '3', '9'])
})
