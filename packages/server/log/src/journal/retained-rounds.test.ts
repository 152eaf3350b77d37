import { expect, it } from 'vitest'
import { RetainedRounds } from './retained-rounds.ts'

const [first, second] = [Buffer.alloc(16, 1), Buffer.alloc(16, 2)]

/** Rounds 5-7 and 8-9 from two previous runs and round 10 from the current run, one per file. */
function threeRuns(): RetainedRounds {
  const retained = new RetainedRounds(5n)
  for (let lsn = 5n; lsn <= 10n; lsn++) {
    if (lsn === 8n) retained.endRun(first)
    if (lsn === 10n) retained.endRun(second)
    retained.add({ lsn, fileNumber: Number(lsn), position: 0 })
  }
  return retained
}

const locationOf = (lsn: bigint) => ({ lsn, fileNumber: Number(lsn), position: 0 })

it('returns the replay range of each previous run', () => {
  const retained = threeRuns()
  expect(retained.previousRunsFrom(5n)).toEqual([
    { runId: first, first: locationOf(5n), endLsn: 8n },
    { runId: second, first: locationOf(8n), endLsn: 10n },
  ])
  expect(retained.previousRunsFrom(9n)).toEqual([
    { runId: second, first: locationOf(9n), endLsn: 10n },
  ])
  expect(retained.previousRunsFrom(10n)).toEqual([])
})

it('drops released rounds', () => {
  const retained = threeRuns()
  expect(retained.release(8n)).toBe(true)
  expect(retained.release(8n)).toBe(false)
  expect([7, 8].map((number) => retained.usesFile(number))).toEqual([false, true])
  expect([retained.runCount, retained.startLsn, retained.nextLsn]).toEqual([1, 10n, 11n])
})

it('omits runs that wrote no rounds', () => {
  const retained = new RetainedRounds()
  retained.endRun(first)
  retained.add(locationOf(1n))
  retained.endRun(second)
  expect(retained.previousRunsFrom(1n)).toEqual([
    { runId: second, first: locationOf(1n), endLsn: 2n },
  ])
})
