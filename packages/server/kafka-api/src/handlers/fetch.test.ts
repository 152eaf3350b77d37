// Tests the long polls of a fetch session. One real replica stands for all of its partitions.
import { MemoryPool } from '@naru/base'
import { SeededRandom, SimulatedClock } from '@naru/fakes'
import { type KafkaError, kafkaErrors, zeroTopicId } from '@naru/model'
import type { HandlerContext } from '@naru/network'
import type { apis, ResponseOf } from '@naru/protocol'
import { encodeBatch } from '@naru/records'
import { appendFromCoordinator, FetchSessions, FetchSlicers, leaderSelector } from '@naru/replicas'
import { assignment, startReplica } from '@naru/replicas/testing'
import { expect, it, vi } from 'vitest'
import type { Ports } from '../ports.ts'
import { fetch } from './fetch.ts'

const maxWaitMs = 500
const soleLeader = { ...assignment, leader: 1, replicas: [1], isr: [1] }

/** Opens a session, and polls until it is idle. */
async function startSession(partitionCount = 1) {
  const clock = new SimulatedClock()
  const { replica } = await clock.drive(startReplica(clock, soleLeader))
  const state = {
    lastIndex: 0n,
    denial: undefined as KafkaError | undefined,
    isClosed: false,
    onClose() {},
  }
  const fetchSessions = new FetchSessions({ clock, random: new SeededRandom(1), slots: 1 })
  const handler = fetch({
    clock,
    metadata: state,
    partitions: { getReplica: () => replica },
    access: { check: () => state.denial },
    fetchSessions,
    fetchSlicers: new FetchSlicers(clock),
    replicaSelector: leaderSelector,
    memory: new MemoryPool(256 << 20, clock),
    limits: { maxFetchBytes: 1 << 20 },
  } as unknown as Ports)
  const context = {
    apiVersion: 12,
    principal: 'User:alice',
    onClose(callback: () => void) {
      if (state.isClosed) callback()
      else state.onClose = callback
    },
    attachToResponse() {},
  } as unknown as HandlerContext
  const session = { sessionId: 0, sessionEpoch: 0 }
  /** Moves all partitions to `fetchOffset` if that is given, and runs `during` while parked. */
  const poll = async ({ fetchOffset = -1n, minBytes = 1, during = () => {} } = {}) => {
    const partitions = Array.from({ length: partitionCount }, (_, partition) => ({
      partition,
      fetchOffset,
      currentLeaderEpoch: -1,
      lastFetchedEpoch: -1,
      partitionMaxBytes: 1 << 20,
    }))
    const topics = fetchOffset < 0n ? [] : [{ topic: 'orders', topicId: zeroTopicId, partitions }]
    const limits = { maxWaitMs, minBytes, maxBytes: 1 << 20 }
    const request = { ...session, ...limits, replicaId: -1, topics, forgottenTopicsData: [] }
    const startMs = clock.monotonic()
    const timer = clock.setTimer(100, during)
    const result = Promise.resolve(handler.handle(request as never, context))
    const response = (await clock.drive(result)) as ResponseOf<typeof apis.fetch>
    timer.cancel()
    session.sessionId = response.sessionId
    session.sessionEpoch++
    return { first: response.responses[0]?.partitions[0], waitedMs: clock.monotonic() - startMs }
  }
  const settle = async (fetchOffset: bigint) => {
    await poll({ fetchOffset })
    await poll()
  }
  const append = () => {
    const record = { key: null, value: Buffer.from('v'), headers: [], timestamp: 0n }
    appendFromCoordinator(replica, encodeBatch([record]))
  }
  /** Overtakes a parked poll with a request from another connection. */
  const overtake = (change: Partial<Parameters<FetchSessions['plan']>[0]>) => {
    const { sessionId, sessionEpoch } = session
    const unchanged = { principal: context.principal, usesTopicIds: false, forgotten: [] }
    const next = { sessionId, sessionEpoch: sessionEpoch + 1, partitions: [] }
    fetchSessions.plan({ ...unchanged, ...next, ...change })
    session.sessionEpoch++
  }
  await settle(0n)
  return { clock, replica, state, poll, settle, append, overtake }
}

it.each([1, 1_000])('polls an idle session without visiting its %i partitions', async (count) => {
  const { replica, poll } = await startSession(count)
  const visits = [vi.spyOn(replica, 'readable'), vi.spyOn(replica, 'watch')]
  for (let i = 0; i < 3; i++) expect(await poll()).toEqual({ waitedMs: maxWaitMs })
  expect(await poll({ minBytes: 0 })).toEqual({ waitedMs: 0 })
  for (const spy of visits) expect(spy).not.toHaveBeenCalled()
})

it('ends the poll of an idle session when a record arrives', async () => {
  const { poll, append } = await startSession()
  const { first, waitedMs } = await poll({ during: append })
  expect(first?.records?.length).toBeGreaterThan(0)
  expect(waitedMs).toBeLessThan(maxWaitMs)
})

it('returns a record that arrived between two polls, until the position passes it', async () => {
  const { clock, poll, append } = await startSession()
  append()
  await clock.drive(clock.sleep(1_000))
  for (let i = 0; i < 3; i++) expect((await poll()).first?.records?.length).toBeGreaterThan(0)
})

it('reads again when an idle session seeks back', async () => {
  const { poll, settle, append } = await startSession()
  await poll({ during: append })
  await settle(1n)
  expect((await poll({ fetchOffset: 0n })).first?.records?.length).toBeGreaterThan(0)
  expect((await poll()).first?.records?.length).toBeGreaterThan(0)
})

it('reports a new log start offset to an idle session', async () => {
  const { clock, replica, poll, settle, append } = await startSession()
  await poll({ during: append })
  await settle(1n)
  await clock.drive(replica.deleteRecords(1n))
  expect((await poll()).first?.logStartOffset).toBe(1n)
})

it('reports the loss of a replica to an idle session at once', async () => {
  const { replica, poll } = await startSession()
  const during = () => replica.applyAssignment({ ...soleLeader, leader: -1, leaderEpoch: 5 })
  const first = { errorCode: kafkaErrors.NOT_LEADER_OR_FOLLOWER.code }
  expect(await poll({ during })).toMatchObject({ first, waitedMs: 100 })
})

it('authorizes an idle session again after a metadata change, and within 30 s', async () => {
  const denial = kafkaErrors.TOPIC_AUTHORIZATION_FAILED
  for (const hasChanged of [true, false]) {
    const { clock, state, poll } = await startSession()
    state.denial = denial
    if (hasChanged) state.lastIndex++
    else await clock.drive(clock.sleep(30_000))
    expect((await poll()).first?.errorCode).toBe(denial.code)
  }
})

it('ends the poll of an idle session when its connection closes', async () => {
  const { state, poll } = await startSession()
  const during = () => {
    state.isClosed = true
    state.onClose()
  }
  expect(await poll({ during })).toEqual({ waitedMs: 100 })
})

it('stops watching the replicas of a session that is closed during a poll', async () => {
  const { replica, poll, overtake } = await startSession()
  const watchers = new Set<() => void>()
  vi.spyOn(replica, 'watch').mockImplementation((callback) => {
    watchers.add(callback)
    return () => watchers.delete(callback)
  })
  await poll({ during: () => overtake({ sessionEpoch: -1 }) })
  expect(watchers.size).toBe(0)
})

it('reads from a position that was set during an earlier poll', async () => {
  const { poll, settle, append, overtake } = await startSession()
  await poll({ during: append })
  await settle(1n)
  const position = {
    fetchOffset: 0n,
    maxBytes: 1 << 20,
    currentLeaderEpoch: -1,
    lastFetchedEpoch: -1,
  }
  const partitions = [{ topic: 'orders', topicId: zeroTopicId, partition: 0, ...position }]
  await poll({ during: () => overtake({ partitions }) })
  expect((await poll()).first?.records?.length).toBeGreaterThan(0)
})
