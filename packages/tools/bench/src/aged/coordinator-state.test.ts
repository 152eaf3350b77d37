import { expect, it } from 'vitest'
import { checkSample } from './coordinator-state.ts'

const acknowledged = new Map(Object.entries({ a: '1,2', b: '3,4' }))

it.each([
  [{ a: '1,2', b: '3,5' }, 'Group b must be 3,4, got 3,5'],
  [{ a: '1,2', b: '' }, 'Group b must be 3,4, got none'],
  [{ b: '3,4' }, 'Group a must be 1,2, got none'],
])('verification fails if the coordinators return %j', (found, message) => {
  expect(() => checkSample('Group', acknowledged, new Map(Object.entries(found)))).toThrow(message)
})
