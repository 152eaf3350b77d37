import { expect, it } from 'vitest'
import { formatAge } from './format-age.ts'

it.each([
  [undefined, ''],
  [0, '0 ms ago'],
  [999.4, '999 ms ago'],
  [1_000, '1 s ago'],
  [119_999, '120 s ago'],
  [120_000, '2 min ago'],
  [7_200_000, '2 h ago'],
  [172_800_000, '2 d ago'],
])('formatAge(%j) is %j', (ms, text) => {
  expect(formatAge(ms)).toBe(text)
})
