import { expect, it } from 'vitest'
import { type Eager, runEagerly, wait } from './run-eagerly.ts'

function* collect(inputs: readonly unknown[], outputs: unknown[]): Eager<void> {
  try {
    for (const input of inputs) outputs.push(yield* wait(input))
  } finally {
    outputs.push('end')
  }
}

it('finishes synchronously if nothing is a promise', () => {
  const outputs: unknown[] = []
  expect(runEagerly(collect([1, 2], outputs))).toBeUndefined()
  expect(outputs).toEqual([1, 2, 'end'])
})

it('runs up to the first promise, and continues with its value', async () => {
  const outputs: unknown[] = []
  const waiting = runEagerly(collect([1, Promise.resolve(2), Promise.resolve(3)], outputs))
  expect(outputs).toEqual([1])
  await waiting
  expect(outputs).toEqual([1, 2, 3, 'end'])
})

it('throws a rejection at the place of the wait', async () => {
  const outputs: unknown[] = []
  const waiting = runEagerly(collect([Promise.reject(new Error('failed')), 1], outputs))
  await expect(waiting).rejects.toThrow('failed')
  expect(outputs).toEqual(['end'])
})
