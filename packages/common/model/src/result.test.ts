import { expect, it } from 'vitest'
import { kafkaErrors } from './errors.ts'
import { errorOf, isError } from './result.ts'

const { INVALID_REQUEST, NOT_CONTROLLER } = kafkaErrors

it.each([undefined, null, 0n, 'text', { error: INVALID_REQUEST }, { ...INVALID_REQUEST }])(
  'treats %o as a success',
  (value) => {
    expect(isError(value)).toBe(false)
    expect(errorOf(value)).toBeUndefined()
  },
)

it('matches a derived error by its code and leaves the original unchanged', () => {
  const error = INVALID_REQUEST.withDetails({ field: 'topic' }).withMessage('topic is required')
  expect(error).toMatchObject({ message: 'topic is required', details: { field: 'topic' } })
  expect(errorOf(error)).toBe(error)
  expect(isError(error, INVALID_REQUEST)).toBe(true)
  expect(isError(error, NOT_CONTROLLER)).toBe(false)
  expect(INVALID_REQUEST.details).toEqual({})
})
