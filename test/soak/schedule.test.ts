import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { Schedule, type Target, type Turn } from './schedule.ts'

interface FakeTarget extends Target {
  readonly minSeconds?: number
  readonly isBroken?: boolean
}

function runAll(targets: readonly FakeTarget[], budgetSeconds: number) {
  const schedule = new Schedule(targets, budgetSeconds)
  const turns: Turn<FakeTarget>[] = []
  for (let turn = schedule.next(); turn !== undefined; turn = schedule.next()) {
    const { target, index } = turn
    const seconds = Math.max(turn.seconds, target.minSeconds ?? 0)
    schedule.record(target, seconds, target.isBroken ? [`repeat ${target.name} ${index}`] : [])
    turns.push({ target, index, seconds })
  }
  return { schedule, turns }
}

const totalOf = (turns: readonly Turn<Target>[]) =>
  turns.reduce((sum, { seconds }) => sum + seconds, 0)

it('uses the budget, and shares it equally, to within one run', async () => {
  const costs = fc.array(fc.integer({ min: 1, max: 300 }), { minLength: 1, maxLength: 50 })
  const property = fc.property(costs, fc.integer({ min: 1, max: 30_000 }), (costs, budget) => {
    const targets = costs.map((minSeconds, index) => ({ name: String(index), minSeconds }))
    const { turns } = runAll(targets, budget)
    expect(totalOf(turns)).toBeGreaterThanOrEqual(budget)
    expect(totalOf(turns.slice(0, -1))).toBeLessThan(budget)
    const byTarget = targets.map((target) => turns.filter((turn) => turn.target === target))
    const beforeLastRun = byTarget.map((runs) => totalOf(runs.slice(0, -1)))
    expect(Math.max(...beforeLastRun)).toBeLessThanOrEqual(Math.min(...byTarget.map(totalOf)))
  })
  await fc.assert(property)
})

it('runs every target once, in order, before it repeats one', () => {
  const { turns } = runAll([{ name: 'a' }, { name: 'b', minSeconds: 25 }, { name: 'c' }], 60)
  expect(turns.map(({ target }) => target.name).join('')).toBe('abcac')
})

it('gives the time of an exhausted target to the others', () => {
  const { turns } = runAll([{ name: 'a', maxRuns: 2 }, { name: 'b' }], 600)
  const runsOfA = turns.filter(({ target }) => target.name === 'a')
  expect(runsOfA.map(({ index }) => index)).toEqual([0, 1])
  expect(totalOf(turns)).toBe(600)
})

it('continues after a failure, and stops a target after its third', () => {
  const { schedule } = runAll([{ name: 'a', isBroken: true }, { name: 'b' }], 600)
  expect(schedule.hasFailures).toBe(true)
  expect(schedule.summary('out of time')).toEqual([
    'a  3 runs in 180 s, 3 FAILED, then stopped',
    'b  7 runs in 420 s',
    '',
    'To reproduce:',
    '  repeat a 0',
    '  repeat a 1',
    '  repeat a 2',
    '',
    '2 of 2 targets ran in 600 s, 3 failures',
  ])
})

it('reports the targets that it skipped or did not reach', () => {
  const targets = [
    { name: 'a', skipReason: 'needs java' },
    { name: 'b', minSeconds: 70 },
  ]
  const { schedule } = runAll([...targets, { name: 'c' }], 60)
  expect(schedule.hasFailures).toBe(false)
  expect(schedule.summary('out of time')).toEqual([
    'a  skipped: needs java',
    'b  1 run in 70 s',
    'c  not reached: out of time',
    '',
    '1 of 3 targets ran in 70 s, 0 failures',
  ])
})
