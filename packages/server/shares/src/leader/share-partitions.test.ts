import { kafkaErrors } from '@naru/model'
import { describe, expect, it } from 'vitest'
import { ack, TestLeader, topicId, writeMs } from '../testing/test-leader.ts'
import { idleCheckIntervalMs } from './share-leader.ts'

async function leaderWith(count: number, settings: Parameters<typeof TestLeader.start>[0] = {}) {
  const leader = await TestLeader.start(settings)
  if (count > 0) await leader.append(count)
  return { leader, a: leader.member('a'), b: leader.member('b') }
}

describe('sessions', () => {
  it('rejects requests that do not continue a session', async () => {
    const { a } = await leaderWith(1)
    expect(await a.acknowledge()).toEqual(['INVALID_SHARE_SESSION_EPOCH'])
    expect((await a.fetch()).errors).toEqual(['SHARE_SESSION_NOT_FOUND'])
    a.epoch = 0
    expect((await a.fetch({ acks: [ack('accept', 0)] })).errors).toEqual(['INVALID_REQUEST'])
    a.epoch = 0
    await a.fetch()
    a.epoch = 2
    expect((await a.fetch()).errors).toEqual(['INVALID_SHARE_SESSION_EPOCH'])
    a.epoch = 1
    expect(await a.acknowledge(ack('accept', 0))).toEqual([])
    expect(await a.close()).toEqual([])
    expect(await a.close()).toEqual(['SHARE_SESSION_NOT_FOUND'])
  })

  it('applies the last acknowledgements on close, and releases the other records', async () => {
    const { a, b } = await leaderWith(4)
    await a.fetch()
    expect(await a.close(ack('accept', 0, 1))).toEqual([])
    expect((await b.fetch()).acquired).toEqual(['0:2-3#2'])
  })

  it('releases the records of a forgotten partition on disconnect', async () => {
    const { a, b } = await leaderWith(2)
    await a.fetch()
    await a.fetch({ overrides: { partitions: [], forgotten: [{ topicId, partition: 0 }] } })
    expect((await b.fetch()).acquired).toEqual([])
    a.disconnect()
    expect((await b.fetch()).acquired).toEqual(['0:0-1#2'])
  })

  it("does not release a successor's records when a replaced session disconnects", async () => {
    const { leader, a, b } = await leaderWith(2)
    await a.fetch({ maxRecords: 1 })
    const successor = leader.member('a')
    await successor.fetch()
    a.disconnect()
    expect((await b.fetch()).acquired).toEqual([])
    expect(await successor.acknowledge(ack('accept', 0, 1))).toEqual([])
  })

  it('keeps the members of two users apart, although their ids are equal', async () => {
    const { leader, a } = await leaderWith(1)
    await a.fetch()
    const impostor = leader.member('a', 'User:mallory')
    impostor.epoch = 1
    expect(await impostor.acknowledge(ack('accept', 0))).toEqual(['SHARE_SESSION_NOT_FOUND'])
    impostor.epoch = 0
    await impostor.fetch()
    expect(await impostor.close(ack('accept', 0))).toEqual(['INVALID_RECORD_STATE'])
    expect(await a.acknowledge(ack('renew', 0))).toEqual([])
  })

  it('gives a principal only its share of the sessions and of their partitions', async () => {
    const { leader, a } = await leaderWith(0)
    const members = Array.from({ length: 10 }, (_, id) => leader.member(`${id}`))
    for (const member of members) expect((await member.fetch()).errors).toEqual([])
    expect((await a.fetch()).errors).toEqual(['SHARE_SESSION_LIMIT_REACHED'])
    const partitions = Array.from({ length: 100_000 }, (_, partition) => ({
      topicId,
      partition,
      acknowledgements: [],
    }))
    const greedy = await leader.member('c', 'User:bob').fetch({ overrides: { partitions } })
    expect(greedy.errors).toEqual(['SHARE_SESSION_LIMIT_REACHED'])
    expect((await leader.member('c', 'User:bob').fetch()).errors).toEqual([])
    for (const member of members) member.disconnect()
    expect(leader.shares.sessionCount).toBe(1)
  })

  it('rejects renewals that the group has disabled', async () => {
    const { a } = await leaderWith(1, { isRenewEnabled: false })
    await a.fetch()
    expect(await a.acknowledge(ack('renew', 0))).toEqual(['INVALID_RECORD_STATE'])
  })
})

describe('writes', () => {
  it('commits acknowledgements and the acquisition of one fetch in one write', async () => {
    const { leader, a } = await leaderWith(4)
    await a.fetch({ maxRecords: 2 })
    const { writes } = leader.store
    expect((await a.fetch({ acks: [ack('accept', 0, 1)] })).acquired).toEqual(['0:2-3#1'])
    expect(leader.store.writes).toBe(writes + 1)
    expect(leader.store.states.get(0)?.snapshot).toMatchObject({
      endOffset: 4n,
      ranges: [{ firstOffset: 2n, lastOffset: 3n }],
    })
  })

  it('commits the acknowledgements of a long poll while it is parked', async () => {
    const { leader, a } = await leaderWith(2)
    await a.fetch()
    void a.startFetch({ acks: [ack('accept', 0, 1)], maxWaitMs: 20_000 })
    await leader.advance(2 * writeMs)
    expect(leader.store.states.get(0)?.snapshot).toEqual({ endOffset: 2n, ranges: [] })
  })

  it('confirms an acknowledgement only once a retried write has succeeded', async () => {
    const { leader, a } = await leaderWith(2)
    await a.fetch()
    leader.store.writeError = kafkaErrors.NOT_COORDINATOR
    expect(await a.acknowledge(ack('accept', 0))).toEqual(['COORDINATOR_NOT_AVAILABLE'])
    leader.clock.setTimer(1_000, () => {
      leader.store.writeError = undefined
    })
    expect(await a.acknowledge(ack('accept', 0, 1))).toEqual([])
    expect(leader.store.states.get(0)?.snapshot).toEqual({ endOffset: 2n, ranges: [] })
    expect(leader.warnings).toEqual(['share-state-write-failed'])
  })

  it('uses up no delivery attempts during a long outage of the store', async () => {
    const { leader, a } = await leaderWith(0, { lockDurationMs: 1_000, deliveryCountLimit: 2 })
    await a.fetch()
    leader.store.writeError = kafkaErrors.COORDINATOR_NOT_AVAILABLE
    await leader.append(3)
    for (let i = 0; i < 30; i++) expect(await a.fetch()).toMatchObject({ acquired: [], errors: [] })
    leader.store.writeError = undefined
    expect((await a.fetch({ maxWaitMs: 5_000 })).acquired).toEqual(['0:0-2#1'])
  })

  it('keeps records and their attempts while writes outlast half the lock duration', async () => {
    const settings = { lockDurationMs: 1.5 * writeMs, deliveryCountLimit: 2 }
    const { leader, a } = await leaderWith(0, settings)
    await a.fetch()
    await leader.append(3)
    for (let i = 0; i < 5; i++) expect(await a.fetch()).toMatchObject({ acquired: [], errors: [] })
    leader.settings = { ...leader.settings, lockDurationMs: 1_000 }
    expect((await a.fetch()).acquired).toEqual(['0:0-2#1'])
  })

  it.each([
    [1.5, ['share-state-write-slow']],
    [10, []],
  ])('with locks that last %d writes, logs the warnings %j', async (writes, warnings) => {
    const { leader, a } = await leaderWith(0, { lockDurationMs: writes * writeMs })
    await a.fetch()
    await leader.append(3)
    for (let i = 0; i < 5; i++) await a.fetch()
    expect(leader.warnings).toEqual(warnings)
  })

  it('admits no waiting records while the state exceeds its limit', async () => {
    const { leader, a } = await leaderWith(10, { maxRecordLocks: 2, retryBackoffMs: 60_000 })
    leader.store.isOverLimit = true
    await a.fetch()
    expect((await a.fetch({ acks: [ack('release', 0, 1)] })).acquired).toEqual([])
  })

  it('does not count an attempt whose connection closes before the commit', async () => {
    const { leader, a, b } = await leaderWith(0)
    await a.fetch()
    await leader.append(1)
    const fetched = a.startFetch()
    await leader.advance(writeMs / 2)
    expect([...leader.shares.statuses()]).toMatchObject([{ acquiredCount: 1 }])
    a.disconnect()
    expect((await leader.clock.drive(fetched)).acquired).toEqual([])
    expect((await b.fetch()).acquired).toEqual(['0:0-0#1'])
  })

  it('uses no attempt of an unsent record if the process pauses beyond its lock', async () => {
    const { leader, a, b } = await leaderWith(1, { lockDurationMs: 1_000 })
    await b.fetch()
    await a.fetch()
    await leader.append(1)
    const fetched = a.startFetch()
    await leader.advance(writeMs / 2)
    // After a pause, requests are served before the timers that have become due.
    const monotonic = leader.clock.monotonic.bind(leader.clock)
    leader.clock.monotonic = () => monotonic() + 2_000
    await b.acknowledge(ack('accept', 0))
    expect((await leader.clock.drive(fetched)).acquired).toEqual(['0:0-0#2', '0:1-1#1'])
  })

  it('delivers nothing to a caller whose permission ends during the commit', async () => {
    const { leader, a } = await leaderWith(0)
    await a.fetch()
    await leader.append(1)
    const fetched = a.startFetch()
    await leader.advance(writeMs / 2)
    leader.denial = kafkaErrors.TOPIC_AUTHORIZATION_FAILED
    expect(await leader.clock.drive(fetched)).toMatchObject({
      acquired: [],
      errors: ['TOPIC_AUTHORIZATION_FAILED'],
    })
    leader.denial = undefined
    expect((await a.fetch()).acquired).toEqual(['0:0-0#1'])
  })
})

describe('loading', () => {
  it('stores the latest offset at once, and skips nothing produced during the load', async () => {
    const { leader, a } = await leaderWith(3, { offsetReset: 'latest' })
    leader.store.loadError = kafkaErrors.COORDINATOR_LOAD_IN_PROGRESS
    expect(await a.fetch()).toMatchObject({ acquired: [], errors: [] })
    await leader.append(1)
    leader.store.loadError = undefined
    await leader.advance(1_000)
    expect(leader.store.states.get(0)?.snapshot).toEqual({ endOffset: 3n, ranges: [] })
    expect((await a.fetch()).acquired).toEqual(['0:3-3#1'])
  })

  it('starts an added partition at its first record', async () => {
    const { leader, a } = await leaderWith(3, { offsetReset: 'latest' })
    leader.store.isAddedPartition = true
    expect((await a.fetch()).acquired).toEqual(['0:0-2#1'])
  })

  it('starts at the first record within the duration', async () => {
    const { leader, a } = await leaderWith(3, { offsetReset: { byDurationMs: 5_000 } })
    await leader.advance(10_000)
    await leader.append(2)
    expect((await a.fetch()).acquired).toEqual(['0:3-4#1'])
  })

  it('reports a load that is refused, and gives it up with the session', async () => {
    const { leader, a } = await leaderWith(1)
    leader.store.loadError = kafkaErrors.GROUP_ID_NOT_FOUND
    expect((await a.fetch()).errors).toEqual(['UNKNOWN_TOPIC_OR_PARTITION'])
    a.disconnect()
    const { loads } = leader.store
    await leader.advance(10_000)
    expect(leader.store.loads).toBe(loads)
  })

  it('stops repeating a rejected load for an idle session, until it fetches again', async () => {
    const { leader, a } = await leaderWith(1)
    leader.store.loadError = kafkaErrors.GROUP_ID_NOT_FOUND
    await a.fetch()
    await leader.advance(10_000)
    const { loads } = leader.store
    await leader.advance(60_000)
    expect(leader.store.loads).toBe(loads)
    leader.store.loadError = undefined
    expect((await a.fetch()).acquired).toEqual(['0:0-0#1'])
  })

  it('notices an offset reset when a session opens', async () => {
    const { leader, a, b } = await leaderWith(3)
    await a.fetch()
    await a.close(ack('accept', 0, 2))
    await leader.reset(1n)
    expect((await b.fetch()).acquired).toEqual(['0:1-2#1'])
  })

  it('notices an offset reset under a session that stays open', async () => {
    const { leader, a } = await leaderWith(3)
    await a.fetch()
    await a.acknowledge(ack('accept', 0, 2))
    await leader.reset(1n)
    expect((await a.fetch({ maxWaitMs: 2 * idleCheckIntervalMs })).acquired).toEqual(['0:1-2#1'])
  })

  it('does not confirm an acknowledgement whose write is fenced', async () => {
    const { leader, a } = await leaderWith(1)
    await a.fetch()
    await leader.reset(0n)
    expect(await a.acknowledge(ack('accept', 0))).toEqual(['NOT_LEADER_OR_FOLLOWER'])
  })

  it('ends a parked fetch and unloads when leadership ends', async () => {
    const { leader, a } = await leaderWith(0)
    const fetched = a.startFetch({ maxWaitMs: 20_000 })
    await leader.advance(100)
    leader.elect(-1)
    await leader.clock.settle()
    expect((await fetched).errors).toEqual(['NOT_LEADER_OR_FOLLOWER'])
    expect([...leader.shares.statuses()]).toEqual([])
  })

  it('delivers the records that replace those lost in an unclean election', async () => {
    const { leader, a } = await leaderWith(2)
    await leader.append(3)
    await a.fetch()
    await a.acknowledge(ack('accept', 0, 4))
    await leader.electUncleanly(2n)
    await leader.append(5)
    expect((await a.fetch()).acquired).toEqual(['0:2-6#1'])
  })

  it('unloads a share-partition that no session needs', async () => {
    const { leader, a } = await leaderWith(3)
    await a.fetch({ maxRecords: 2 })
    await leader.append(2)
    await leader.advance(2 * idleCheckIntervalMs)
    await a.close()
    expect([...leader.shares.statuses()]).toMatchObject([
      { groupId: 'workers', topic: 'orders', startOffset: 0n, lag: 5, unfinishedCount: 3 },
    ])
    await leader.advance(idleCheckIntervalMs)
    expect([...leader.shares.statuses()]).toEqual([])
  })
})

describe('parked fetches', () => {
  it('are served one at a time, in order of arrival', async () => {
    const { leader } = await leaderWith(0)
    const served: string[] = []
    for (const id of ['a', 'b', 'c', 'd']) {
      const fetched = leader.member(id).startFetch({ maxWaitMs: 20_000, maxRecords: 1 })
      void fetched.then(({ acquired }) => served.push(`${id} ${acquired}`))
      await leader.advance(100)
    }
    await leader.append(1)
    await leader.advance(100)
    expect(served).toEqual(['a 0:0-0#1'])
    await leader.append(2)
    await leader.advance(100)
    expect(served).toEqual(['a 0:0-0#1', 'b 0:1-1#1', 'c 0:2-2#1'])
    expect(leader.memory.usedBytes).toBe(0)
  })

  it('go before the member whose acknowledgement makes room', async () => {
    const { leader, a, b } = await leaderWith(10, { maxRecordLocks: 2 })
    await a.fetch()
    const waiting = b.startFetch({ maxWaitMs: 20_000 })
    await leader.advance(100)
    expect((await a.fetch({ acks: [ack('accept', 0, 1)] })).acquired).toEqual([])
    expect((await waiting).acquired).toEqual(['0:2-3#1'])
  })

  it('wake when a lock has expired and the backoff has ended', async () => {
    const { leader, a, b } = await leaderWith(1, { lockDurationMs: 1_000, retryBackoffMs: 2_000 })
    await a.fetch()
    const startMs = leader.clock.monotonic()
    expect((await b.fetch({ maxWaitMs: 20_000 })).acquired).toEqual(['0:0-0#2'])
    expect(Math.round((leader.clock.monotonic() - startMs) / 500) * 500).toBe(3_000)
  })

  it('wait for minBytes, but not beyond maxWaitMs', async () => {
    const { leader, a } = await leaderWith(1)
    await a.fetch()
    await leader.append(1)
    const fetched = a.startFetch({ minBytes: 5_000, maxWaitMs: 20_000 })
    await leader.advance(1_000)
    await leader.append(100)
    expect((await leader.clock.drive(fetched)).acquired).toEqual(['0:1-101#1'])
    await leader.append(1)
    expect((await a.fetch({ minBytes: 5_000 })).acquired).toEqual(['0:102-102#1'])
  })

  it('rotate over the partitions of a backlog', async () => {
    const leader = await TestLeader.start({}, 4)
    for (let partition = 0; partition < 4; partition++) await leader.append(100, { partition })
    const member = leader.member('a')
    await member.fetch({ maxWaitMs: 0 })
    await leader.advance(100)
    const partitions: string[] = []
    for (let i = 0; i < 8; i++)
      partitions.push(...(await member.fetch({ maxRecords: 5 })).acquired.map((r) => r.charAt(0)))
    expect(partitions.join('')).toBe('01230123')
  })
})

describe('dead letters', () => {
  const deadLetters = { topic: 'dlq.orders', copiesRecord: false }
  const settings = { hasDeadLetterQueue: true, deadLetters }

  it('are written once each, including those rejected during a write', async () => {
    const { leader, a } = await leaderWith(5, settings)
    await a.fetch()
    await a.acknowledge(ack('reject', 1), ack('reject', 3, 4))
    await a.acknowledge(ack('reject', 0), ack('reject', 2))
    await leader.advance(2_000)
    expect(leader.deadLetters.toSorted()).toEqual([0, 1, 2, 3, 4])
    expect(leader.store.states.get(0)?.snapshot).toEqual({ endOffset: 5n, ranges: [] })
  })

  it('are not written before the rejection is committed', async () => {
    const { leader, a } = await leaderWith(1, settings)
    await a.fetch()
    leader.store.writeError = kafkaErrors.NOT_COORDINATOR
    await a.acknowledge(ack('reject', 0))
    expect(leader.deadLetters).toEqual([])
  })

  it('are retried without any session, with few warnings', async () => {
    const { leader, a } = await leaderWith(2, settings)
    leader.deadLetterError = kafkaErrors.NOT_ENOUGH_REPLICAS
    await a.fetch()
    await a.close(ack('reject', 0, 1))
    await leader.advance(200_000)
    expect([...leader.shares.statuses()]).toMatchObject([{ startOffset: 0n, archivingCount: 2 }])
    expect(new Set(leader.warnings)).toEqual(new Set(['dead-letter-failed']))
    expect(leader.warnings.length).toBeLessThanOrEqual(20)
    leader.deadLetterError = undefined
    await leader.advance(10_000)
    expect(leader.deadLetters).toEqual([0, 1])
  })

  it('resume after a failover', async () => {
    const { leader, a } = await leaderWith(1, settings)
    leader.deadLetterError = kafkaErrors.NOT_ENOUGH_REPLICAS
    await a.fetch()
    await a.acknowledge(ack('reject', 0))
    leader.elect(1)
    await leader.advance(1_000)
    leader.deadLetterError = undefined
    expect((await a.fetch()).acquired).toEqual([])
    expect(leader.deadLetters).toEqual([0])
  })
})
