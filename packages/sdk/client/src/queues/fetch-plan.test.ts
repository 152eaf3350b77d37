import { expect, it } from 'vitest'
import { type FetchSource, planFetches } from './fetch-plan.ts'

const nowMs = 10_000

/** Returns each fetch as `[index of its source, maxRecords, maxWaitMs]`. */
function plan(credit: number, ...overrides: Partial<FetchSource>[]) {
  const sources = overrides.map((override, index) => ({
    index,
    isReady: true,
    canWait: false,
    hasBacklog: false,
    fetchedAtMs: 0,
    acquiredAtMs: 0,
    heldCount: 0,
    reservedCount: 0,
    hasAcknowledgements: false,
    ...override,
  }))
  return planFetches(sources, { credit, nowMs, maxWaitMs: 500 }).map((fetch) => [
    fetch.source.index,
    fetch.maxRecords,
    fetch.maxWaitMs,
  ])
}

it('spends credit only at those brokers that report records, if they can', () => {
  const idle = { canWait: true }
  const acknowledging = { ...idle, hasAcknowledgements: true }
  expect(plan(16, idle, idle)).toEqual([])
  expect(plan(16, acknowledging, { ...idle, hasBacklog: true })).toEqual([[1, 16, 0]])
  expect(plan(16, idle, acknowledging)).toEqual([[1, 8, 0]])
  expect(plan(16, idle, { canWait: false })).toEqual([[1, 1, 500]])
})

it('adds a fetch to acknowledgements until another backlog has waited for 50 ms', () => {
  const current = { hasBacklog: true, hasAcknowledgements: true, fetchedAtMs: nowMs }
  expect(plan(1, current, { hasBacklog: true, fetchedAtMs: nowMs - 49 })).toEqual([[0, 1, 0]])
  expect(plan(1, current, { hasBacklog: true, fetchedAtMs: nowMs - 51 })).toEqual([[1, 1, 0]])
})

it('waits at every idle broker with one credit each, or at the only one with all', () => {
  expect(plan(16, {}, {})).toEqual([
    [0, 1, 500],
    [1, 1, 500],
  ])
  expect(plan(16, {})).toEqual([[0, 16, 500]])
})

it('passes a single credit to the broker that has waited longest, for a short turn', () => {
  expect(plan(1, { fetchedAtMs: 3 }, { fetchedAtMs: 1 }, { fetchedAtMs: 2 })).toEqual([[1, 1, 50]])
})

it('ties up no credit at an idle broker while another has a backlog', () => {
  const backlog = { hasBacklog: true, fetchedAtMs: nowMs }
  expect(plan(4, backlog, { fetchedAtMs: nowMs - 1 })).toEqual([[0, 4, 0]])
  expect(plan(4, backlog, { fetchedAtMs: nowMs - 50 })).toEqual([
    [1, 1, 0],
    [0, 3, 0],
  ])
})

it('divides the credit among the brokers with a backlog', () => {
  expect(plan(8, { hasBacklog: true }, { hasBacklog: true, isReady: false })).toEqual([[0, 4, 0]])
})

it('waits only briefly at a broker that has acknowledgements to come', () => {
  expect(plan(1, { hasAcknowledgements: true })).toEqual([[0, 1, 0]])
  expect(plan(1, { heldCount: 1, acquiredAtMs: nowMs - 40 })).toEqual([[0, 1, 10]])
  expect(plan(1, { heldCount: 1, acquiredAtMs: 0 })).toEqual([[0, 1, 100]])
})
