import type { ClusterEvent } from '@naru/client'
import { describe, expect, it } from 'vitest'
import {
  failoverTimeline,
  findEvent,
  recoveryTime,
  stallAfter,
  stallsUntil,
} from './failover-times.ts'

const killedAtMs = 1_000

/** Builds acknowledgements from [send time, ack time] pairs. */
const acksAt = (...times: readonly [number, number][]) =>
  times.map(([sentMs, atMs], number) => ({ number, sentMs, atMs }))

describe('stallAfter()', () => {
  it('is undefined until a record sent after the kill is acknowledged', () => {
    expect(stallAfter(killedAtMs, acksAt([980, 985], [990, 1_300]))).toBeUndefined()
  })

  it('spans from the last ack before the kill to the first ack after it', () => {
    const acks = acksAt([980, 985], [990, 995], [999, 1_300], [1_010, 1_301], [1_020, 1_900])
    expect(stallAfter(killedAtMs, acks)).toEqual({ endMs: 1_300, durationMs: 305 })
  })

  it('is not shortened by an ack that was in flight during the kill', () => {
    const acks = acksAt([980, 985], [990, 1_002], [999, 1_300], [1_010, 1_300])
    expect(stallAfter(killedAtMs, acks)).toEqual({ endMs: 1_300, durationMs: 298 })
  })

  it('equals the send interval when writes are unaffected', () => {
    const acks = acksAt([980, 985], [990, 995], [1_000, 1_005], [1_010, 1_015])
    expect(stallAfter(killedAtMs, acks)).toEqual({ endMs: 1_005, durationMs: 10 })
  })
})

const event = (timestampMs: number, fields: object) =>
  ({ index: 1n, cause: '', timestampMs, ...fields }) as ClusterEvent
const isr = (timestampMs: number, type: string, isrIds: number[], topic = 't') =>
  event(timestampMs, { type, topic, partition: 0, isrIds })
const broker = (timestampMs: number, type: string, nodeId = 2) =>
  event(timestampMs, { type, nodeId })

it('findEvent() skips events that do not match the predicate', () => {
  const events = [broker(1_010, 'brokerFenced', 3), broker(1_020, 'brokerFenced')]
  const result = findEvent('brokerFenced', events, ({ nodeId }) => nodeId === 2)
  expect(result?.timestampMs).toBe(1_020)
})

describe('failoverTimeline()', () => {
  const kill = { atMs: 1_000, topic: 't', leader: 1, controller: 1 }
  const elected = [1, 3].map((id) => broker(1_000 + id, 'quorumLeaderElected', id))

  it('ignores the election of the killed controller', () => {
    const result = failoverTimeline(elected, { ...kill, killed: [1] })
    expect(result).toMatchObject({ controller: 3, controllerMs: 3 })
  })

  it('accepts the election of any broker after a full outage', () => {
    const result = failoverTimeline(elected, { ...kill, killed: [1, 2, 3] })
    expect(result).toMatchObject({ controller: 1, controllerMs: 1 })
  })
})

describe('recoveryTime()', () => {
  const expected = { nodeIds: [2], topic: 't', replicas: 3 }
  const before = [
    broker(1_010, 'brokerFenced'),
    isr(1_010, 'isrShrunk', [1, 3]),
    isr(1_011, 'isrShrunk', [1, 3], 'other'),
  ]

  it('requires an unfenced broker and a full ISR', () => {
    expect(recoveryTime(before, expected)).toBeUndefined()
    const unfenced = [...before, broker(1_500, 'brokerUnfenced')]
    expect(recoveryTime(unfenced, expected)).toBeUndefined()
    const other = [...unfenced, isr(1_600, 'isrExpanded', [1, 2, 3], 'other')]
    expect(recoveryTime(other, expected)).toBeUndefined()
    expect(recoveryTime([...other, isr(1_700, 'isrExpanded', [1, 2, 3])], expected)).toBe(1_700)
  })

  it('requires only unfencing if the ISR never shrank', () => {
    expect(recoveryTime([broker(1_500, 'brokerUnfenced')], expected)).toBe(1_500)
  })
})

it('stallsUntil() reports stalls above the threshold, including an ongoing one', () => {
  const acks = acksAt([0, 10], [10, 20], [20, 400], [30, 410])
  expect(stallsUntil(415, acks, 100)).toEqual([380])
  expect(stallsUntil(1_000, acks, 100)).toEqual([380, 590])
  expect(stallsUntil(1_000, [], 100)).toEqual([])
})
