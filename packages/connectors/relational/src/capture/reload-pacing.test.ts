import { expect, it } from 'vitest'
import { ReloadPacing } from './reload-pacing.ts'

it('reloads a table that keeps failing four times a day, and delays no other table', () => {
  const dayMs = 86_400_000
  const pacing = new ReloadPacing()
  const starts: number[] = []
  for (let nowMs = 0; nowMs < 2 * dayMs; nowMs += 10_000) {
    if (!pacing.allows('a', nowMs)) continue
    pacing.onStarted('a', nowMs)
    starts.push(nowMs)
  }
  expect(starts.slice(0, 3)).toEqual([0, 10_000, 50_000])
  expect(starts.filter((ms) => ms >= dayMs)).toHaveLength(4)
  expect(pacing.allows('b', 2 * dayMs)).toBe(true)
  pacing.onStarted('a', 4 * dayMs)
  expect(pacing.allows('a', 4 * dayMs + 10_000)).toBe(true)
})
