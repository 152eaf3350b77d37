import { SimulatedClock } from '@naru/fakes'
import { expect, it } from 'vitest'
import { timeLeft } from './time-left.ts'

it('counts down from the request timeout', async () => {
  const clock = new SimulatedClock()
  const remainingMs = timeLeft(clock, 5_000)
  expect(remainingMs()).toBe(5_000)
  clock.setTimer(6_000, () => {})
  await clock.step()
  expect(remainingMs()).toBe(-1_000)
})

it('raises a non-positive timeout to the minimum', () => {
  expect(timeLeft(new SimulatedClock(), 0)()).toBe(1_000)
  expect(timeLeft(new SimulatedClock(), -1)()).toBe(1_000)
})
