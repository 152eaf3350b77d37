import { expect, it } from 'vitest'
import { faultNames, faultSchedule } from './fault-schedule.ts'

const partitions = 4

it('schedule is determined by the seed', () => {
  const firstSteps = (seed: number) =>
    faultSchedule(seed, partitions, faultNames).take(50).toArray()
  expect(firstSteps(1)).toEqual(firstSteps(1))
  expect(firstSteps(1)).not.toEqual(firstSteps(2))
})

it('schedule includes every fault once per round', () => {
  const steps = faultSchedule(7, partitions, faultNames)
  for (let round = 0; round < 20; round++) {
    const faults = faultNames.map(() => steps.next().value.fault)
    expect(new Set(faults)).toEqual(new Set(faultNames))
  }
})
