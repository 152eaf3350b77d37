// Recovery of the commit index after a restart in an idle cluster.
import { expect, it } from 'vitest'
import { exchange, heartbeatMs, TestReplica } from './testing/test-replica.ts'

function runHeartbeats(replicas: readonly TestReplica[], count: number): void {
  for (let i = 0; i < count; i++) {
    for (const replica of replicas) {
      replica.nowMs += heartbeatMs
      if (replica.raft.deadlineMs <= replica.nowMs) replica.raft.tick(replica.nowMs)
    }
    exchange(replicas)
  }
}

it('a restarted follower learns the commit index from heartbeats', () => {
  const leader = new TestReplica({ self: '1' })
  const follower = new TestReplica({ self: '2' })
  leader.campaign()
  leader.receive('3', { type: 'voteReply', granted: true })
  exchange([leader, follower])
  leader.propose('x')
  exchange([leader, follower])
  follower.restart()
  expect(follower.raft.log.commitIndex).toBe(0n)
  runHeartbeats([leader, follower], 2)
  expect(leader.raft.role).toBe('leader')
  expect(follower.raft.log.commitIndex).toBe(2n)
})

it('a restarted observer learns the commit index from heartbeats', () => {
  const leader = new TestReplica({ self: '1', voters: ['1'] })
  const observer = new TestReplica({ self: '9', voters: [], contacts: ['1'] })
  leader.becomeLeader()
  observer.timeOut()
  exchange([leader, observer])
  observer.restart()
  runHeartbeats([leader, observer], 2)
  expect(observer.raft.log.commitIndex).toBe(1n)
})

it('a recovering follower does not commit based on a heartbeat alone', () => {
  const follower = new TestReplica({ self: '2', term: 1n, log: [1n, 1n], isRecovering: true })
  follower.receive('1', { type: 'heartbeat', commitIndex: 2n, round: 0 })
  expect(follower.run().committed).toEqual([])
  expect(follower.raft.log.commitIndex).toBe(0n)
})

it('a heartbeat sent before a data loss commits at most the last index', () => {
  const follower = new TestReplica({ self: '2', term: 1n, log: [1n, 1n] })
  follower.receive('1', { type: 'heartbeat', commitIndex: 5n, round: 0 })
  expect(follower.run().committed).toHaveLength(2)
})
