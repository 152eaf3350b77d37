import { expect, it } from 'vitest'
import { checkPatternSize, expandedSize } from './pattern-size.ts'

it.each([
  ['orders-\\d{4}', 11],
  ['[a-z]{1,63}', 63],
  ['(ab){10}', 40],
  ['((ab){10}){10}', 420],
  ['[{9}]', 1],
  ['\\x{1000}', 1],
])('counts %s as %i characters', (pattern, size) => {
  expect(expandedSize(pattern)).toBe(size)
})

it('rejects a pattern only if it expands beyond the limit', () => {
  expect(() => checkPatternSize('a{100}', 100)).not.toThrow()
  expect(() => checkPatternSize('a{101}', 100)).toThrow('at most 100 characters, got 101')
})
