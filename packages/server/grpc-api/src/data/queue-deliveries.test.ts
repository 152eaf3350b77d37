import { SimulatedClock } from '@naru/fakes'
import { expect, it } from 'vitest'
import { QueueDeliveries } from './queue-deliveries.ts'

it('releases a record that hangs, but not those that wait in the queue of a steady worker', async () => {
  const clock = new SimulatedClock()
  const deliveries = new QueueDeliveries({ clock, processingTimeoutMs: 1_000, report() {} })
  const outcomes: string[] = []
  const [, ...queued] = ['hung', 'a', 'b', 'c'].map((name) =>
    deliveries.add({ acknowledge: async ({ type }) => void outcomes.push(`${type} ${name}`) }),
  )
  for (const id of queued) {
    await clock.drive(clock.sleep(900))
    deliveries.acknowledge(`${id}`, { type: 'accept' })
    deliveries.restartTimeoutsAfter(id)
  }
  expect(outcomes).toEqual(['accept a', 'release hung', 'accept b', 'accept c'])
})
