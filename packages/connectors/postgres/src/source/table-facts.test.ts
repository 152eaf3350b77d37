import { expect, it } from 'vitest'
import { compareFacts, type TableFacts } from './table-facts.ts'

const before: TableFacts = { oid: 1, columns: [], columnCount: 0, parts: [] }
const logged = { hidesTruncations: false, truncatedBy: undefined, emptyParts: new Set<number>() }

it.each([
  [true, ['mood']],
  [false, []],
])('with altered labels %s, an added enum column rewrites %j', (hasAlteredLabels, rewritten) => {
  const column = { number: 1, name: 'mood', type: 16_400, modifier: -1, revision: '7' }
  const after = { ...before, columns: [{ ...column, hasAlteredLabels }], columnCount: 1 }
  expect(compareFacts(before, after, logged)).toEqual({ rewritten })
})
