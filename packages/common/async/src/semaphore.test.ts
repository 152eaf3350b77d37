import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { Semaphore } from './semaphore.ts'

const settle = () => new Promise((resolve) => setImmediate(resolve))
const sum = (weights: readonly number[]) => weights.reduce((total, weight) => total + weight, 0)

it('grants in FIFO order, as soon as a request fits or nothing is held', async () => {
  const steps = fc.array(
    fc.oneof(fc.record({ acquire: fc.nat(14) }), fc.record({ release: fc.nat() })),
    { maxLength: 40, size: 'max' },
  )
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 10 }), steps, async (capacity, steps) => {
      const semaphore = new Semaphore(capacity)
      const waiting: { readonly weight: number }[] = []
      const held: number[] = []
      const fits = (weight: number) => sum(held) === 0 || sum(held) + weight <= capacity
      for (const step of steps) {
        if ('acquire' in step) {
          const request = { weight: step.acquire }
          waiting.push(request)
          void semaphore.acquire(request.weight).then(() => {
            expect(waiting.shift()).toBe(request)
            expect(fits(request.weight)).toBe(true)
            held.push(request.weight)
          })
        } else semaphore.release(sum(held.splice(step.release % (held.length + 1), 2)))
        await settle()
        expect(semaphore.waiterCount).toBe(waiting.length)
        expect(waiting.slice(0, 1).filter(({ weight }) => fits(weight))).toEqual([])
      }
    }),
  )
})

it('is idle only when the waiters have also released', async () => {
  const semaphore = new Semaphore(1)
  await semaphore.idle()
  void semaphore.acquire()
  void semaphore.acquire()
  const idle = semaphore.idle().then(() => 'idle')
  semaphore.release()
  expect(await Promise.race([idle, settle()])).toBeUndefined()
  semaphore.release()
  expect(await idle).toBe('idle')
})

it('ends all waits when the signal aborts', async () => {
  const abort = new AbortController()
  const semaphore = new Semaphore(1, abort.signal)
  await semaphore.acquire()
  const waiting = [semaphore.acquire(), semaphore.acquire(), semaphore.idle()]
  abort.abort()
  await Promise.all([...waiting, semaphore.acquire(5), semaphore.idle()])
  expect(semaphore.waiterCount).toBe(0)
})
