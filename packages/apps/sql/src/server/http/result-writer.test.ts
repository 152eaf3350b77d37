import { expect, it } from 'vitest'
import { TIME } from '../../types/sql-type.ts'
import { formatResult } from './result-writer.ts'

it.each([
  ['standard', '["00:00:01.250"]'],
  ['ksqldb', '["00:00:01"]'],
] as const)('with %s semantics, a row with a TIME is %s', (semantics, text) => {
  const columns = [{ name: 'T', type: TIME, role: 'value' }] as const
  const rows = [{ values: [1250], isTombstone: false }]
  expect(formatResult(columns, rows, { id: 'q', format: 'array' }, semantics)).toContain(text)
})
