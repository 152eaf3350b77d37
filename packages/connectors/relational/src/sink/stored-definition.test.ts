import { expect, it } from 'vitest'
import { requireOwnDefinition } from './stored-definition.ts'

const check = (type: string, initial?: string) => () =>
  requireOwnDefinition(
    { columnType: ({ kind }) => kind },
    { name: 'c', type, isKey: false, initial },
  )

it.each([
  ['json[][]', "'it''s'"],
  ['numeric(5, -2)', '-1.5e-7'],
  ['bytes', "E'\\\\x''00'"],
  ['string', "(CONVERT(UNHEX('c3a9') USING utf8mb4))"],
])('accepts the type %s with the default %s', (type, initial) => {
  expect(check(type, initial)).not.toThrow()
})

it.each([
  ['json; DROP TABLE t', undefined],
  ['numeric(1, 0), RENAME TO t', undefined],
  ['json', 'f()'],
  ['json', "'' || f() || ''"],
  ['json', "E'\\''; DROP TABLE t; --'"],
  ['json', '1\n; DROP TABLE t'],
])('rejects the type %s with the default %j', (type, initial) => {
  expect(check(type, initial)).toThrow('did not write')
})
