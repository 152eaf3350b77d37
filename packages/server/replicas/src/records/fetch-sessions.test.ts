import { SeededRandom, SimulatedClock } from '@naru/fakes'
import { kafkaErrors } from '@naru/model'
import { describe, expect, it } from 'vitest'
import { FetchSessions, type SessionPartition, type SessionRequest } from './fetch-sessions.ts'

function partition(number: number): SessionPartition {
  const epochs = { currentLeaderEpoch: -1, lastFetchedEpoch: -1 }
  return { topic: 't', topicId: '', partition: number, fetchOffset: 0n, maxBytes: 1, ...epochs }
}

function sessions(slots = 10) {
  const clock = new SimulatedClock()
  const cache = new FetchSessions({ clock, random: new SeededRandom(1), slots })
  const plan = (sessionId: number, sessionEpoch: number, overrides: Partial<SessionRequest> = {}) =>
    cache.plan({
      sessionId,
      sessionEpoch,
      usesTopicIds: false,
      partitions: [],
      forgotten: [],
      ...overrides,
    })
  const open = (...numbers: number[]) => plan(0, 0, { partitions: numbers.map(partition) })
  return { cache, clock, plan, open }
}

const offsets = { highWatermark: 5n, lastStableOffset: 5n, logStartOffset: 0n }
const withRecords = { offsets, hasRecords: true, isForced: false }
const unchanged = { offsets, hasRecords: false, isForced: false }
const numbersOf = (plan: { partitions: readonly SessionPartition[] }) =>
  plan.partitions.map((entry) => entry.partition)

describe('FetchSessions', () => {
  it('bounds the memory of all sessions together', () => {
    const { plan, open } = sessions()
    const topic = 't'.repeat(10_000)
    const partitions = Array.from({ length: 2_000 }, (_, index) => ({ ...partition(index), topic }))
    const first = plan(0, 0, { partitions })
    expect(plan(0, 0, { partitions }).sessionId).toBe(0)
    const grown = plan(open(0).sessionId, 1, { partitions })
    expect(grown.error).toBe(kafkaErrors.FETCH_SESSION_ID_NOT_FOUND)
    plan(first.sessionId, -1)
    expect(plan(0, 0, { partitions }).sessionId).not.toBe(0)
  })

  it('rotates a partition that returned records to the end', () => {
    const { plan, open } = sessions()
    const opened = open(0, 1, 2)
    for (const entry of opened.partitions) opened.mustRespond?.(entry, unchanged)
    const first = plan(opened.sessionId, 1)
    expect(first.mustRespond?.(partition(0), withRecords)).toBe(true)
    expect(first.mustRespond?.(partition(1), unchanged)).toBe(false)
    const second = plan(opened.sessionId, 2)
    expect(numbersOf(second)).toEqual([1, 2, 0])
    second.mustRespond?.(partition(1), withRecords)
    expect(numbersOf(plan(opened.sessionId, 3, { partitions: [partition(0)] }))).toEqual([2, 0, 1])
  })

  it('closes a session when its last partition is removed', () => {
    const { cache, plan, open } = sessions()
    const { sessionId } = open(0, 1)
    const forgotten = [0, 1].map((entry) => ({ topic: 't', topicId: '', partition: entry }))
    expect(plan(sessionId, 1, { forgotten })).toMatchObject({ sessionId: 0, partitions: [] })
    expect(cache.size).toBe(0)
    expect(plan(sessionId, 2).error).toBe(kafkaErrors.FETCH_SESSION_ID_NOT_FOUND)
  })

  it('validates the session epoch before topic id usage', () => {
    const { plan, open } = sessions()
    const { sessionId } = open(0)
    const usesTopicIds = true
    expect(plan(sessionId, 7, { usesTopicIds }).error).toBe(kafkaErrors.INVALID_FETCH_SESSION_EPOCH)
    expect(plan(sessionId, 1, { usesTopicIds }).error).toBe(
      kafkaErrors.FETCH_SESSION_TOPIC_ID_ERROR,
    )
    expect(plan(sessionId, 1).error).toBe(kafkaErrors.NONE)
  })

  it('evicts only idle sessions when the cache is full', async () => {
    const { clock, plan, open } = sessions(2)
    const older = open(0)
    const newer = open(0)
    expect(open(0).sessionId).toBe(0)
    await clock.drive(clock.sleep(120_000))
    expect(plan(older.sessionId, 1).error).toBe(kafkaErrors.NONE)
    expect(open(0).sessionId).not.toBe(0)
    expect(plan(newer.sessionId, 1).error).toBe(kafkaErrors.FETCH_SESSION_ID_NOT_FOUND)
    expect(plan(older.sessionId, 2).error).toBe(kafkaErrors.NONE)
    expect(open(0).sessionId).toBe(0)
  })
})
