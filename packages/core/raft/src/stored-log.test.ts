import { expect, it } from 'vitest'
import { entriesAfter } from './stored-log.ts'
import { entriesOf } from './testing/test-replica.ts'

const snapshot = { index: 3n, term: 2n, voters: [] }

// With a snapshot at index 3, term 2: stored terms, index before the first entry, retained terms
it.each([
  ['a matching log that extends past it', [1n, 2n, 2n, 2n, 3n], 0n, [2n, 3n]],
  ['a matching log that ends at it', [1n, 2n, 2n], 0n, []],
  ['a log that starts right after it', [2n, 3n], 3n, [2n, 3n]],
  ['a log with trailing entries before it', [2n, 2n, 3n], 1n, [3n]],
  ['a longer divergent log', [1n, 1n, 1n, 1n], 0n, []],
  ['a log that ends before it', [1n, 2n], 0n, []],
  ['an empty log', [], 0n, []],
])('retains only the entries that continue the snapshot, given %s', (_, terms, after, retained) => {
  const rest = entriesAfter(snapshot, entriesOf(terms, after))
  expect(rest.map(({ term }) => term)).toEqual(retained)
  if (rest.length > 0) expect(rest[0]?.index).toBe(4n)
})
