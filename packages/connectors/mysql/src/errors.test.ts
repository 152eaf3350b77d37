import { RetriableError } from '@naru/connect-api'
import { expect, it } from 'vitest'
import { explainError } from './errors.ts'

it.each([1412, 1684])('retries error %i, which concurrent DDL causes', (errno) => {
  const error = Object.assign(new Error('concurrent DDL'), { errno, sqlState: 'HY000' })
  expect(explainError(error, 'database.user')).toBeInstanceOf(RetriableError)
})
