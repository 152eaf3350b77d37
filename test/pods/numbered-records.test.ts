import { expect, it } from 'vitest'
import { violationsOf } from './numbered-records.ts'

const log = (...sequences: number[]) =>
  sequences.map((sequence, offset) => ({ partition: 0, offset, sequence }))

it.for([
  ['nothing for an unacknowledged record', log(0, 1, 2), []],
  ['a lost record', log(0), ['record 1 at 0@1 is lost']],
  ['a replaced record', log(0, 2), ['record 1 at 0@1 is lost']],
  ['a duplicate', log(0, 1, 1), ['record 1 at 0@2 follows 1']],
  ['a record out of order', log(0, 1, 3, 2), ['record 2 at 0@3 follows 3']],
] as const)('the check of the workload reports %s', ([, stored, violations]) => {
  expect(violationsOf(log(0, 1), stored)).toEqual(violations)
})
