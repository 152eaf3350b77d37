import { expect, it } from 'vitest'
import { primitiveTypes } from './column-types.ts'

it.each([
  ['0.1', 0.1],
  ['-0', -0],
  ['NaN', Number.NaN],
  ['7.038531e-26', 7.0385307e-26],
])('reads the float %s as a number that narrows to the same float', (text, expected) => {
  expect(primitiveTypes.float32.convert(text)).toBe(expected)
})
