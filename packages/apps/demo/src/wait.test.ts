import type { Clock } from '@naru/base'
import { NaruError } from '@naru/client'
import { systemClock } from '@naru/platform'
import { expect, it } from 'vitest'
import { NotYet, retry, waitFor } from './wait.ts'

/** A minute passes between two probes. */
function fastClock(): Clock {
  let nowMs = 0
  return {
    ...systemClock,
    monotonic: () => nowMs,
    setTimer(_, callback) {
      nowMs += 60_000
      return systemClock.setTimer(0, callback)
    },
  }
}

it('waits for as long as there is progress', async () => {
  let count = 0
  const waiting = waitFor(
    'records',
    (reportProgress) => {
      reportProgress(++count)
      return count === 30 && count
    },
    { clock: fastClock() },
  )
  expect(await waiting).toBe(30)
})

it('times out if the state only flaps, and says what it waited for', async () => {
  let count = 0
  const waiting = waitFor(
    'the ISR',
    (reportProgress) => {
      reportProgress(++count % 2)
      throw new NotYet('broker 2 is down')
    },
    { clock: fastClock() },
  )
  await expect(waiting).rejects.toMatchObject({
    exitCode: 4,
    message: 'Timed out waiting for the ISR: no progress in 120 s; last seen: broker 2 is down',
  })
})

it('repeats a request only after a retriable error', async () => {
  const errors = [new NaruError('NARU_TIMEOUT', 'late'), new NaruError('NARU_INVALID', 'wrong')]
  const request = () => Promise.reject(errors.shift())
  await expect(retry('a topic', request, { clock: fastClock() })).rejects.toThrow(/^wrong$/)
})
