import { expect, it } from 'vitest'
import { CommitSchedule } from './commit-schedule.ts'

/** A schedule whose last commit ended at 0. */
function after(durationMs: number, commitIntervalMs = 100) {
  const schedule = new CommitSchedule({ commitIntervalMs, transactionTimeoutMs: 10_000 })
  schedule.onCommitted(0, durationMs)
  return schedule
}

/** When the next commit begins if the tasks keep processing a backlog. */
function busyUntil(schedule: CommitSchedule): number {
  let now = 0
  for (; now < schedule.dueAt(true); now++) schedule.onProgress(now)
  return now
}

it.each([
  [10, 100],
  [200, 600],
  [1000, 3000],
  [2000, 3000],
  [4500, 500],
  [60_000, 100],
])('after a commit of %i ms, a backlog is processed for %i ms', (durationMs, intervalMs) => {
  expect(busyUntil(after(durationMs))).toBe(intervalMs)
})

it('keeps the configured interval without a backlog', () => {
  expect(after(1000).dueAt(false)).toBe(100)
})

it('never shortens the configured interval', () => {
  expect(busyUntil(after(1000, 4000))).toBe(4000)
})

it('commits when a backlog has been stuck for the duration of a commit', () => {
  const schedule = after(1000)
  schedule.onProgress(200)
  expect(schedule.dueAt(true)).toBe(1200)
})

it('learns nothing from a commit without work', () => {
  const schedule = after(1000)
  schedule.onCommitted(0, undefined)
  expect(busyUntil(schedule)).toBe(3000)
})
