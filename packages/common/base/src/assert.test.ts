import { AssertionError as NodeAssertionError } from 'node:assert'
import { expect, it } from 'vitest'
import { AssertionError, isAssertionFailure } from './assert.ts'

it('finds a failed assertion among causes and suppressed errors', () => {
  const [cause, other] = [new AssertionError('broken'), new Error('other')]
  const wrapped = new Error('wrapped', { cause })
  const errors = [
    cause,
    wrapped,
    new SuppressedError(other, wrapped),
    new SuppressedError(wrapped, other),
  ]
  expect(errors.map(isAssertionFailure)).toEqual([true, true, true, true])
})

it('ignores other errors, including circular ones and those of node:assert', () => {
  const circular = new Error('circular')
  circular.cause = circular
  const errors = [undefined, 'text', circular, new NodeAssertionError({ message: 'plugin' })]
  expect(errors.filter(isAssertionFailure)).toEqual([])
})
