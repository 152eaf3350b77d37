import { unlimitedBudget } from '@naru/client/internal'
import { SimulatedClock } from '@naru/fakes'
import { expect, it } from 'vitest'
import { RefetchPacer } from './refetch-pacer.ts'

function setup() {
  const clock = new SimulatedClock()
  const pacer = new RefetchPacer(clock)
  const started: string[] = []
  /** Starts a fetch that never ends. */
  const startFetch = (name: string, hasDropped: boolean) => {
    const budget = pacer.pace(unlimitedBudget)
    if (hasDropped) budget.onDropped()
    void budget.fetch(() => new Promise(() => started.push(name)), Number)
  }
  return { clock, pacer, started, startFetch }
}

it('lets a healthy stream pass those that have dropped records', async () => {
  const { started, startFetch } = setup()
  for (let count = 0; count < 300; count++) startFetch('stalled', true)
  startFetch('healthy', false)
  await new Promise(setImmediate)
  expect(started.toSorted()).toEqual(['healthy', 'stalled', 'stalled'])
})

it('does not let long polls hold the slots', async () => {
  const { clock, started, startFetch } = setup()
  for (let count = 0; count < 10; count++) startFetch('stalled', true)
  await clock.drive(clock.sleep(100))
  expect(started).toHaveLength(10)
})

it('paces only the first fetch after a drop', async () => {
  const { pacer, startFetch } = setup()
  const budget = pacer.pace(unlimitedBudget)
  budget.onDropped()
  await budget.fetch(async () => 1, Number)
  for (let count = 0; count < 10; count++) startFetch('stalled', true)
  expect((await budget.fetch(async () => 2, Number)).value).toBe(2)
})
