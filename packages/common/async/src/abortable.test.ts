import { getEventListeners } from 'node:events'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { abortable, unlessAborted } from './abortable.ts'

const settle = () => new Promise((resolve) => setImmediate(resolve))
const outcomeOf = (promise: Promise<unknown>) => promise.catch((error) => `threw ${error}`)

it('settles with whichever of the work and the signal comes first', async () => {
  const orders = fc.shuffledSubarray(['resolve', 'reject', 'abort'] as const, { minLength: 3 })
  await fc.assert(
    fc.property(orders, async (order) => {
      const work = Promise.withResolvers<string>()
      const controller = new AbortController()
      const { signal } = controller
      const outcomes = [abortable, unlessAborted].map((wait) =>
        outcomeOf(wait(work.promise, signal)),
      )
      const events = {
        resolve: () => work.resolve('value'),
        reject: () => work.reject('error'),
        abort: () => controller.abort('reason'),
      }
      for (const name of order) {
        events[name]()
        await settle()
      }
      const expected = {
        resolve: ['value', 'value'],
        reject: ['threw error', 'threw error'],
        abort: ['threw reason', undefined],
      }
      expect(await Promise.all(outcomes)).toEqual(expected[order[0] as keyof typeof events])
      expect(getEventListeners(signal, 'abort')).toEqual([])
    }),
  )
})

it('ignores finished work if the signal has already aborted', async () => {
  const signal = AbortSignal.abort('reason')
  await expect(abortable(Promise.resolve(1), signal)).rejects.toBe('reason')
  await expect(unlessAborted(Promise.reject(new Error()), signal)).resolves.toBeUndefined()
})
