// Taking, transferring and installing snapshots (R9; Raft §7).
import { crc32c } from '@naru/base'
import { describe, expect, it } from 'vitest'
import type { Snapshot } from './entry.ts'
import {
  appendAccepted,
  appendRejected,
  appendRequest,
  exchange,
  heartbeatMs,
  ofType,
  TestReplica,
} from './testing/test-replica.ts'

const voters = ['1', '2', '3']
const data = Buffer.from('abcdefghij')

function snapshotOf(index: bigint, term = 1n): Snapshot {
  return { index, term, voters }
}

/** Bytes [offset, end) of a snapshot of ten bytes. */
function chunkMessage(snapshot: Snapshot, offset: number, end: number) {
  const bytes = data.subarray(offset, end)
  const isLast = end === data.length
  return { type: 'snapshot', snapshot, offset, data: bytes, crc: crc32c(bytes), isLast } as const
}

const singleChunk = (snapshot: Snapshot) => chunkMessage(snapshot, 0, data.length)

describe('a received snapshot', () => {
  it('replaces a shorter log', () => {
    const replica = new TestReplica({ term: 1n, log: [1n, 1n] })
    replica.receive('2', singleChunk(snapshotOf(4n)))
    expect(replica.run().received).toHaveLength(1)
    replica.raft.snapshotInstalled(snapshotOf(4n))
    expect(ofType(replica.run(), 'appendReply').map(({ matchIndex }) => matchIndex)).toEqual([4n])
    expect(replica.stored).toMatchObject({ snapshot: snapshotOf(4n), entries: [] })
    replica.receive('2', appendRequest([4n, 1n], [1n], 5n))
    expect(replica.run().committed.map(({ index }) => index)).toEqual([5n])
  })

  it('replaces a conflicting log', () => {
    const replica = new TestReplica({ term: 3n, log: [1n, 2n, 2n, 2n] })
    replica.receive('2', singleChunk(snapshotOf(3n, 3n)))
    replica.run()
    replica.raft.snapshotInstalled(snapshotOf(3n, 3n))
    replica.run()
    expect(replica.raft.log).toMatchObject({ baseIndex: 3n, lastIndex: 3n, durableIndex: 3n })
    expect(replica.stored.entries).toEqual([])
  })

  it('preserves acknowledged entries of a log that has come to match it', () => {
    const replica = new TestReplica({ term: 1n, log: [1n, 1n] })
    replica.receive('2', singleChunk(snapshotOf(4n)))
    replica.run()
    replica.receive('2', appendRequest([2n, 1n], [1n, 1n, 1n, 1n], 2n))
    const acknowledged = ofType(replica.run(), 'appendReply').at(-1)?.matchIndex
    expect(acknowledged).toBe(6n)
    replica.raft.snapshotInstalled(snapshotOf(4n))
    const { committed } = replica.run()
    expect(committed).toEqual([])
    expect(replica.raft.log).toMatchObject({ lastIndex: 6n, durableIndex: 6n, commitIndex: 4n })
    expect(replica.stored.entries.at(-1)?.index).toBe(6n)
    replica.receive('2', { type: 'heartbeat', commitIndex: 6n, round: 0 })
    expect(replica.run().committed.map(({ index }) => index)).toEqual([5n, 6n])
  })

  it('makes the entries it covers durable while their write is in flight', () => {
    const replica = new TestReplica({ term: 1n, log: [1n, 1n] })
    replica.receive('2', singleChunk(snapshotOf(4n)))
    replica.run()
    replica.receive('2', appendRequest([2n, 1n], [1n, 1n, 1n, 1n], 2n))
    replica.poll()
    replica.raft.snapshotInstalled(snapshotOf(4n))
    const early = replica.poll()
    expect(ofType(early, 'appendReply').at(-1)?.matchIndex).toBe(4n)
    replica.completeWrite()
    expect(ofType(replica.run(), 'appendReply').at(-1)?.matchIndex).toBe(6n)
  })

  it.each(['candidate', 'leader'] as const)(
    'is installed when the replica has become a %s',
    (role) => {
      const replica = new TestReplica({ term: 1n, log: [1n, 1n] })
      replica.receive('2', singleChunk(snapshotOf(4n)))
      replica.run()
      if (role === 'candidate') replica.campaign()
      else {
        replica.receive('2', appendRequest([2n, 1n], [1n, 1n, 1n], 2n))
        replica.becomeLeader()
      }
      expect(replica.raft.role).toBe(role)
      replica.raft.snapshotInstalled(snapshotOf(4n))
      replica.run()
      const term = replica.raft.term + 1n
      replica.receive('3', appendRequest([4n, 1n], [term], 5n), term)
      expect(replica.run().committed.map(({ index }) => index)).toEqual([5n])
    },
  )

  it('is ignored if the commit index has passed it', () => {
    const replica = new TestReplica({ term: 1n, log: [1n, 1n] })
    replica.receive('2', singleChunk(snapshotOf(4n)))
    replica.run()
    replica.receive('2', appendRequest([2n, 1n], [1n, 1n, 1n], 5n))
    expect(replica.run().committed).toHaveLength(5)
    replica.raft.snapshotInstalled(snapshotOf(4n))
    replica.run()
    expect(replica.raft.log).toMatchObject({ commitIndex: 5n, baseIndex: 0n })
    expect(replica.raft.snapshot?.index).toBe(0n)
  })

  it('fails an assertion on a leader whose log does not contain it', () => {
    const replica = new TestReplica({ term: 1n, log: [1n, 1n] })
    replica.becomeStableLeader()
    expect(() => replica.raft.snapshotInstalled(snapshotOf(9n))).toThrow(
      'does not contain snapshot index 9',
    )
  })
})

describe('snapshot chunks', () => {
  const requestedOffsets = (replica: TestReplica) =>
    ofType(replica.run(), 'snapshotReply').map(({ index, nextOffset }) => [index, nextOffset])
  const offsets = (output: { received: readonly { offset: number }[] }) =>
    output.received.map(({ offset }) => offset)

  /** Delivers and stores a chunk. Returns the offsets that the replica requests next. */
  function store(replica: TestReplica, message: ReturnType<typeof chunkMessage>, isValid = true) {
    replica.receive('2', message)
    const { received } = replica.run()
    for (const chunk of received) replica.raft.chunkStored(chunk, isValid)
    return requestedOffsets(replica)
  }

  it('are stored sequentially, and each response requests the next offset', () => {
    const replica = new TestReplica({ term: 1n })
    expect(store(replica, chunkMessage(snapshotOf(4n), 0, 4))).toEqual([[4n, 4]])
    expect(store(replica, chunkMessage(snapshotOf(4n), 4, 8))).toEqual([[4n, 8]])
    replica.receive('2', chunkMessage(snapshotOf(4n), 8, 10))
    expect(replica.run().received).toMatchObject([{ offset: 8, isLast: true }])
  })

  it('with a CRC mismatch are dropped', () => {
    const replica = new TestReplica({ term: 1n })
    const valid = chunkMessage(snapshotOf(4n), 0, 4)
    replica.receive('2', { ...valid, data: Buffer.from('abcX') })
    replica.receive('2', { ...valid, crc: valid.crc ^ 1 })
    expect(replica.run()).toMatchObject({ received: [], messages: [] })
    expect(store(replica, valid)).toEqual([[4n, 4]])
  })

  it('that are duplicated are dropped during the write and acknowledged after it', () => {
    const replica = new TestReplica({ term: 1n })
    const first = chunkMessage(snapshotOf(4n), 0, 4)
    replica.receive('2', first)
    replica.receive('2', first)
    const { received } = replica.run()
    expect(offsets({ received })).toEqual([0])
    for (const chunk of received) replica.raft.chunkStored(chunk, true)
    replica.receive('2', first)
    expect(requestedOffsets(replica)).toEqual([
      [4n, 4],
      [4n, 4],
    ])
  })

  it('reported as stored twice are acknowledged once', () => {
    const replica = new TestReplica({ term: 1n })
    replica.receive('2', chunkMessage(snapshotOf(4n), 0, 4))
    const [chunk] = replica.run().received
    if (chunk === undefined) throw new Error('Expected a received chunk')
    for (let i = 0; i < 2; i++) replica.raft.chunkStored(chunk, true)
    expect(requestedOffsets(replica)).toEqual([[4n, 4]])
    expect(store(replica, chunkMessage(snapshotOf(4n), 4, 8))).toEqual([[4n, 8]])
    replica.raft.chunkStored(chunk, true)
    replica.receive('2', chunkMessage(snapshotOf(4n), 8, 10))
    expect(replica.run().received).toMatchObject([{ offset: 8 }])
  })

  it('after a gap get a response with the missing offset', () => {
    const replica = new TestReplica({ term: 1n })
    store(replica, chunkMessage(snapshotOf(4n), 0, 4))
    replica.receive('2', chunkMessage(snapshotOf(4n), 8, 10))
    expect(requestedOffsets(replica)).toEqual([[4n, 4]])
  })

  it('restart from offset 0 after failed verification, a restart or a newer snapshot', () => {
    const replica = new TestReplica({ term: 1n })
    expect(store(replica, chunkMessage(snapshotOf(4n), 0, 4))).toEqual([[4n, 4]])
    expect(store(replica, chunkMessage(snapshotOf(4n), 4, 8), false)).toEqual([[4n, 0]])
    store(replica, chunkMessage(snapshotOf(4n), 0, 4))
    replica.receive('2', chunkMessage(snapshotOf(6n), 4, 8))
    expect(requestedOffsets(replica)).toEqual([[6n, 0]])
    store(replica, chunkMessage(snapshotOf(6n), 0, 4))
    replica.restart()
    replica.receive('2', chunkMessage(snapshotOf(6n), 4, 8))
    expect(requestedOffsets(replica)).toEqual([[6n, 0]])
  })

  it('below the commit index are acknowledged without being stored', () => {
    const replica = new TestReplica({ term: 1n, log: [1n, 1n, 1n] })
    replica.receive('2', appendRequest([3n, 1n], [], 3n))
    replica.run()
    replica.receive('2', singleChunk(snapshotOf(2n)))
    const { received, messages } = replica.run()
    expect(received).toEqual([])
    expect(ofType({ messages }, 'appendReply').map(({ matchIndex }) => matchIndex)).toEqual([3n])
  })

  it('older than the local snapshot are not stored', () => {
    const replica = new TestReplica({ term: 1n, snapshot: snapshotOf(5n) })
    replica.receive('2', singleChunk(snapshotOf(3n)))
    const { received, messages } = replica.run()
    expect(received).toEqual([])
    expect(ofType({ messages }, 'appendReply').map(({ matchIndex }) => matchIndex)).toEqual([5n])
  })

  it('that match the log advance the commit index without being stored', () => {
    const replica = new TestReplica({ term: 1n, log: [1n, 1n, 1n] })
    replica.receive('2', singleChunk(snapshotOf(2n)))
    const { received, committed, messages } = replica.run()
    expect(received).toEqual([])
    expect(committed.map(({ index }) => index)).toEqual([1n, 2n])
    expect(ofType({ messages }, 'appendReply').map(({ matchIndex }) => matchIndex)).toEqual([2n])
  })
})

describe('a leader that has compacted entries needed by a follower', () => {
  const newest = { index: 3n, term: 1n, voters }

  function leaderSendingSnapshot(): TestReplica {
    const leader = new TestReplica()
    leader.becomeStableLeader()
    leader.propose('a', 'b')
    leader.run()
    leader.receive('2', appendAccepted(3n))
    leader.run()
    leader.raft.snapshotTaken(newest)
    leader.receive('3', appendRejected(3n, 1n, 1n))
    leader.receive('3', appendRejected(1n, 0n, 0n))
    return leader
  }

  const chunk = (offset: number, end: number) => {
    const { data: bytes, isLast } = chunkMessage(newest, offset, end)
    return { snapshot: newest, offset, data: bytes, isLast }
  }

  it('sends the snapshot in checksummed chunks on request', () => {
    const leader = leaderSendingSnapshot()
    expect(leader.run().chunks).toEqual([{ to: '3', snapshot: newest, offset: 0 }])
    leader.raft.sendChunk('3', chunk(0, 4))
    expect(ofType(leader.run(), 'snapshot')).toMatchObject([
      { to: '3', offset: 0, isLast: false, crc: crc32c(data.subarray(0, 4)) },
    ])
    leader.receive('3', { type: 'snapshotReply', index: 3n, nextOffset: 4 })
    expect(leader.run().chunks).toEqual([{ to: '3', snapshot: newest, offset: 4 }])
  })

  it('pauses appends until the snapshot is installed', () => {
    const leader = leaderSendingSnapshot()
    leader.run()
    leader.propose('c')
    expect(ofType(leader.run(), 'append').map(({ to }) => to)).toEqual(['2'])
    expect(leader.raft.progress.get('3')?.state).toBe('snapshot')
    leader.receive('3', appendAccepted(2n))
    expect(leader.raft.progress.get('3')?.state).toBe('snapshot')
    leader.receive('3', appendAccepted(3n))
    expect(leader.raft.progress.get('3')?.state).toBe('replicate')
    const next = ofType(leader.run(), 'append').filter(({ to }) => to === '3')
    expect(next.map(({ prevIndex, entries }) => [prevIndex, entries.length])).toEqual([[3n, 1]])
  })

  it('aborts the transfer if the follower acknowledges a later index', () => {
    const leader = leaderSendingSnapshot()
    leader.propose('c')
    leader.run()
    leader.receive('3', appendAccepted(4n))
    expect(leader.raft.progress.get('3')).toMatchObject({ state: 'replicate', nextIndex: 5n })
  })

  it('resends an unacknowledged chunk on a later heartbeat response', () => {
    const leader = leaderSendingSnapshot()
    leader.run()
    leader.advance(2 * heartbeatMs)
    leader.receive('3', { type: 'heartbeatReply', round: 0 })
    expect(leader.run().chunks).toEqual([])
    leader.advance(1)
    leader.receive('3', { type: 'heartbeatReply', round: 0 })
    expect(leader.run().chunks).toEqual([{ to: '3', snapshot: newest, offset: 0 }])
  })

  it('restarts with the newer snapshot if the file was deleted', () => {
    const leader = leaderSendingSnapshot()
    leader.run()
    leader.receive('3', { type: 'snapshotReply', index: 3n, nextOffset: 4 })
    leader.propose('c')
    leader.run()
    leader.receive('2', appendAccepted(4n))
    leader.run()
    const newer = { index: 4n, term: 1n, voters }
    leader.raft.snapshotTaken(newer)
    leader.raft.chunkUnavailable('3')
    expect(leader.run().chunks).toEqual([{ to: '3', snapshot: newer, offset: 0 }])
    leader.receive('3', { type: 'snapshotReply', index: 3n, nextOffset: 8 })
    leader.raft.sendChunk('3', chunk(4, 8))
    expect(leader.run()).toMatchObject({ chunks: [], messages: [] })
  })
})

describe('a local snapshot', () => {
  it('compacts the log except for the trailing entries', () => {
    const replica = new TestReplica({ term: 1n, trailingEntries: 2 })
    replica.receive('2', appendRequest([0n, 0n], [1n, 1n, 1n, 1n, 1n], 5n))
    replica.run()
    replica.raft.snapshotTaken(snapshotOf(4n))
    expect(replica.raft.log).toMatchObject({ baseIndex: 2n, lastIndex: 5n, commitIndex: 5n })
    expect(replica.raft.snapshot).toEqual(snapshotOf(4n))
    expect(replica.run().committed).toEqual([])
  })

  it('retains the voter sets of the trailing entries', () => {
    const replica = new TestReplica({ trailingEntries: 3 })
    replica.becomeStableLeader()
    replica.raft.changeVoters({ remove: '3' })
    replica.run()
    replica.acknowledge('2')
    replica.propose('a', 'b')
    replica.run()
    replica.acknowledge('2')
    replica.run()
    replica.raft.snapshotTaken({ index: 4n, term: 1n, voters: ['1', '2'] })
    expect(replica.raft.log.baseIndex).toBe(1n)
    expect([1n, 2n].map((index) => replica.raft.votersAt(index).join())).toEqual(['1,2,3', '1,2'])
  })

  it('is ignored if older than the current one', () => {
    const replica = new TestReplica({ term: 1n })
    replica.receive('2', appendRequest([0n, 0n], [1n, 1n, 1n, 1n], 4n))
    replica.run()
    replica.raft.snapshotTaken(snapshotOf(3n))
    replica.raft.snapshotTaken(snapshotOf(2n))
    expect(replica.raft.snapshot).toEqual(snapshotOf(3n))
    expect(replica.raft.log.baseIndex).toBe(3n)
  })

  it('fails an assertion if its index is not applied', () => {
    const replica = new TestReplica({ term: 1n, log: [1n, 1n] })
    expect(() => replica.raft.snapshotTaken(snapshotOf(1n))).toThrow('not applied')
  })

  it('is the initial state after a restart', () => {
    const replica = new TestReplica({ term: 3n, snapshot: snapshotOf(7n, 2n), log: [2n, 3n] })
    expect(replica.raft.log).toMatchObject({ baseIndex: 7n, commitIndex: 7n, lastIndex: 9n })
    expect(replica.raft.log.termAt(7n)).toBe(2n)
    expect(replica.raft.votersAt(8n)).toEqual(voters)
    replica.receive('2', appendRequest([9n, 3n], [], 9n))
    expect(replica.run().committed.map(({ index }) => index)).toEqual([8n, 9n])
  })
})

it('a follower retains entries that it acknowledged during a snapshot transfer', () => {
  const [leader, follower] = [
    new TestReplica({ self: '1' }),
    new TestReplica({ self: '3' }),
  ] as const
  leader.campaign()
  leader.receive('3', { type: 'voteReply', granted: true })
  exchange([leader, follower])
  // This append is delayed. Meanwhile the leader commits and compacts, so the follower needs a
  // snapshot.
  leader.propose('a', 'b', 'c')
  const delayed = ofType(leader.run(), 'append').filter(({ to }) => to === '3')
  leader.receive('2', appendAccepted(4n))
  leader.run()
  leader.raft.snapshotTaken(snapshotOf(3n))
  leader.advance(heartbeatMs)
  exchange([leader, follower])
  leader.raft.sendChunk('3', { snapshot: snapshotOf(3n), offset: 0, data, isLast: true })
  for (const message of leader.run().messages) follower.raft.step(message, follower.nowMs)
  expect(follower.run().received).toHaveLength(1)
  // The delayed append arrives and is acknowledged while the last chunk is being stored.
  for (const message of delayed) follower.raft.step(message, follower.nowMs)
  exchange([leader, follower])
  expect(leader.raft.progress.get('3')?.matchIndex).toBe(4n)
  follower.raft.snapshotInstalled(snapshotOf(3n))
  follower.run()
  follower.restart({ snapshot: snapshotOf(3n), entries: follower.stored.entries.slice(3) })
  expect(follower.raft.log.lastIndex).toBe(4n)
})
