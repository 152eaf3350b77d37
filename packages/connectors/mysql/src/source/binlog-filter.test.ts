import { expect, it } from 'vitest'
import { BinlogFilter } from './binlog-filter.ts'

it.each([
  ['', '', false, []],
  ['', 'a,b', false, ['a', 'b']],
  ['', 'a', true, ['a', 'A']],
  ['a', '', false, ['A', 'b']],
  ['a,b', 'b', false, ['A']],
])('with binlog-do-db=%j and binlog-ignore-db=%j', (included, ignored, foldsNames, omitted) => {
  const filter = new BinlogFilter(included, ignored, foldsNames)
  expect(['a', 'A', 'b'].filter((db) => filter.problemOf(db))).toEqual(omitted)
})
