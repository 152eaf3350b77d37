import type { Clock } from '@naru/base'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { Backoff, retry } from './backoff.ts'

const policy = { initialMs: 10, maxMs: 50 }
const schedule = [10, 20, 40, 50, 50, 50]

/** Records the delays of its timers, which fire at once unless the clock is frozen. */
function recordingClock({ isFrozen = false } = {}) {
  const delays: number[] = []
  const pending = new Set<() => void>()
  const clock: Clock = {
    now: () => 0,
    monotonic: () => 0,
    setImmediate: queueMicrotask,
    setTimer(delayMs, callback) {
      delays.push(delayMs)
      pending.add(callback)
      if (!isFrozen) queueMicrotask(callback)
      return { cancel: () => void pending.delete(callback) }
    },
  }
  return { clock, delays, pending }
}

describe('Backoff', () => {
  it('lengthens the delay with each wait or timer until it is reset', async () => {
    const { clock, delays } = recordingClock()
    const backoff = new Backoff(clock, policy)
    await backoff.wait()
    await new Promise<void>((resolve) => backoff.schedule(resolve))
    await backoff.wait()
    await backoff.wait()
    backoff.reset()
    await backoff.wait()
    expect(delays).toEqual([10, 20, 40, 50, 10])
  })

  it('cancels its timer when the signal aborts', async () => {
    const { clock, pending } = recordingClock({ isFrozen: true })
    const abort = new AbortController()
    const waiting = new Backoff(clock, policy).wait(abort.signal)
    abort.abort()
    await waiting
    expect(pending.size).toBe(0)
  })
})

describe('retry', () => {
  it('ends with the first outcome that is final or exceeds the retries', async () => {
    const scripts = fc.array(fc.constantFrom('transient', 'transient', 'transient', 'fatal'))
    await fc.assert(
      fc.property(scripts, fc.nat(6), async (failures, maxRetries) => {
        const { clock, delays } = recordingClock()
        let attempts = 0
        const attempt = async () => {
          const failure = failures[attempts++]
          if (failure !== undefined) throw new Error(failure)
          return 'done'
        }
        const isRetriable = (error: unknown) => (error as Error).message === 'transient'
        const outcome = await retry(attempt, {
          clock,
          backoff: policy,
          maxRetries,
          isRetriable,
        }).catch((error: Error) => error.message)
        const outcomes = [...failures, 'done']
        const last = outcomes.findIndex((name, at) => name !== 'transient' || at === maxRetries)
        expect([outcome, attempts]).toEqual([outcomes[last], last + 1])
        expect(delays).toEqual(schedule.slice(0, last))
      }),
    )
  })

  it('prefers the delay that the failure asks for, and reports each delay', async () => {
    const { clock, delays } = recordingClock()
    const requested = [undefined, 700, undefined]
    const reported: number[] = []
    const result = retry(() => Promise.reject(new Error('busy')), {
      clock,
      backoff: policy,
      maxRetries: 3,
      isRetriable: () => true,
      retryAfterMs: () => requested.shift(),
      onRetry: (_, delayMs) => reported.push(delayMs),
    })
    await expect(result).rejects.toThrow('busy')
    expect(delays).toEqual([10, 700, 40])
    expect(reported).toEqual(delays)
  })

  it('makes one last attempt when the signal aborts during a delay', async () => {
    const abort = new AbortController()
    let attempts = 0
    const result = retry(() => Promise.reject(new Error(`attempt ${++attempts}`)), {
      clock: recordingClock({ isFrozen: true }).clock,
      backoff: policy,
      maxRetries: Infinity,
      signal: abort.signal,
      isRetriable: () => true,
      onRetry: () => queueMicrotask(() => abort.abort()),
    })
    await expect(result).rejects.toThrow('attempt 2')
  })
})
