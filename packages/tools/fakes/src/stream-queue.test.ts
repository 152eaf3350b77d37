import { expect, it } from 'vitest'
import { SimulatedClock } from './simulated-clock.ts'
import { SimulatedLinks } from './simulated-links.ts'
import { StreamQueue } from './stream-queue.ts'

it('delivers after a stall shorter than the floating-point resolution of the clock', async () => {
  const clock = new SimulatedClock()
  await clock.drive(clock.sleep(1e6))
  const untilMs = 1e6 + 1e-10
  const delivered: string[] = []
  const links = new SimulatedLinks(clock)
  const queue = new StreamQueue({
    clock,
    links,
    flow: links.createFlow('a', 'b'),
    onSent() {},
    delayMs: () => 0,
    // The remaining delay is rounded away when added to the current time.
    blockReason: () => (clock.monotonic() < untilMs + 1e-9 ? 1e-11 : undefined),
    deliver: ({ kind }) => delivered.push(kind),
  })
  queue.push({ kind: 'close', reason: 'ended' })
  for (let step = 0; step < 10; step++) await clock.step()
  expect(delivered).toEqual(['close'])
})
