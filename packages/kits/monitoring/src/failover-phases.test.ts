import type { ClusterEvent } from '@naru/client'
import { describe, expect, it } from 'vitest'
import { failoverTimeline, findEvent, recoveryTime } from './failover-phases.ts'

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
