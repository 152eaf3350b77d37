import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { CallLimiter, maxCallsPerBroker } from './call-limiter.ts'

const address = { host: 'a', port: 1 }
const maxWaitMs = 1_000

/** A limiter whose calls to `address` all hang, until `respond` is called. */
async function busyLimiter() {
  const clock = { nowMs: 0, monotonic: () => clock.nowMs }
  const closing = new AbortController()
  const limiter = new CallLimiter({ clock, maxWaitMs, closed: closing.signal })
  const { promise, resolve } = Promise.withResolvers<void>()
  for (let i = 0; i < maxCallsPerBroker; i++) void limiter.run(address, () => promise)
  await nextTurn()
  return { limiter, clock, closing, respond: resolve }
}

it('starts further calls in order, once earlier ones have succeeded or failed', async () => {
  const { limiter, respond } = await busyLimiter()
  const ids = Array.from({ length: 100 }, (_, id) => id)
  const started: number[] = []
  const calls = ids.map((id) =>
    limiter.run(address, async () => {
      started.push(id)
      if (id % 2 === 0) throw new Error('failed')
    }),
  )
  await nextTurn()
  expect(started).toEqual([])
  respond()
  await Promise.allSettled(calls)
  expect(started).toEqual(ids)
})

it('does not delay the calls to another broker', async () => {
  const { limiter } = await busyLimiter()
  expect(await limiter.run({ host: 'a', port: 2 }, async () => 'done')).toBe('done')
})

it('fails a call that has waited too long, without sending it', async () => {
  const { limiter, clock, respond } = await busyLimiter()
  const call = limiter.run(address, () => expect.unreachable())
  clock.nowMs += maxWaitMs
  respond()
  await expect(call).rejects.toMatchObject({ code: 'NARU_TIMEOUT', outcome: 'not-applied' })
})

it('sends no waiting call after the client has been closed', async () => {
  const { limiter, closing, respond } = await busyLimiter()
  const call = limiter.run(address, () => expect.unreachable())
  closing.abort()
  respond()
  await expect(call).rejects.toMatchObject({ code: 'NARU_CLOSED', outcome: 'not-applied' })
})
