import { describe, expect, it } from 'vitest'
import { stallAfter, stallsUntil } from './failover-times.ts'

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

it('stallsUntil() reports stalls above the threshold, including an ongoing one', () => {
  const acks = acksAt([0, 10], [10, 20], [20, 400], [30, 410])
  expect(stallsUntil(415, acks, 100)).toEqual([380])
  expect(stallsUntil(1_000, acks, 100)).toEqual([380, 590])
  expect(stallsUntil(1_000, [], 100)).toEqual([])
})
