import { expect, it } from 'vitest'
import { project } from './declared-schema.ts'

it('rounds a float32 cell only once', () => {
  const { value } = project(
    { type: 'struct', fields: [{ name: 'a', schema: { type: 'float32' } }] },
    { a: '7.038531e-26' },
  )
  expect(value).toEqual({ a: Math.fround(7.0385307e-26) })
})
