import { SimulatedClock } from '@naru/fakes'
import { expect, it } from 'vitest'
import { serviceExitFailure } from '../services/local-service.ts'
import { startupTimeout } from './startup-timeout.ts'

it.each([
  ['times out an idle server', 0, 1e6, 60_000],
  ['waits for a server that is busy for longer than the timeout', 200_000, 250_000, undefined],
  ['times out a server that has stopped working', 200_000, 1e6, 260_000],
  ['times out an endless loop', 1e6, 1e6, 600_000],
])('%s', async (_, busyUntilMs, readyAtMs, expected) => {
  const clock = new SimulatedClock()
  const starting = new AbortController()
  clock.setTimer(readyAtMs, () => starting.abort())
  const isBusy = async () => clock.monotonic() <= busyUntilMs
  expect(await clock.drive(startupTimeout(clock, 60_000, isBusy, starting.signal))).toBe(expected)
})

it('reports the timeout of a service as a timeout', () => {
  const exit = { code: null, signal: 'SIGKILL', lastLines: [''], timedOutAfterMs: 60_000 } as const
  expect(serviceExitFailure({ description: 'schema registry' }, exit)).toMatchObject({
    message: 'The schema registry timed out: it was not ready after 60000 ms, and was killed',
    hint: 'The process wrote no output',
  })
})
