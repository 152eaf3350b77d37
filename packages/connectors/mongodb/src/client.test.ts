import { expect, it } from 'vitest'
import { validateUri } from './client.ts'

it('ignores the whitespace around a URI', () => {
  expect(validateUri(' mongodb://db/ \n')).toEqual([])
  expect(validateUri('mongodb://db/?w=0 ')[0]?.message).toContain('must not have w=0')
})
