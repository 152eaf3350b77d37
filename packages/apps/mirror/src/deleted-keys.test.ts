import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { findDeletedKeys, type KeyedRecord, type ReadLog } from './deleted-keys.ts'

/** Records such as `a`, and tombstones such as `-a`. An underscore is a gap. */
function logOf(text: () => string): ReadLog {
  return async function* (from = 0n): AsyncGenerator<KeyedRecord> {
    for (const [index, word] of text().split(' ').entries()) {
      if (index < from || word === '_' || word === '') continue
      const value = word.startsWith('-') ? null : Buffer.of()
      yield { offset: BigInt(index), key: Buffer.from(word.replace('-', '')), value }
    }
  }
}

/** Each read of a log sees the next of its versions. */
function find(source: string[], copy: string[], { retainedFrom = 0n, maxKeys = 100 } = {}) {
  const versions = (texts: string[]) =>
    logOf(() => (texts.length > 1 ? texts.shift() : texts[0]) ?? '')
  const logs = { source: versions(source), copy: versions(copy) }
  return findDeletedKeys({ ...logs, retainedFrom: async () => retainedFrom, maxKeys })
}

it('finds the keys whose tombstones the copy has missed', async () => {
  expect(await find(['a _ _ _ _ d'], ['a b c _ _ d'])).toEqual({ count: 2, firstOffset: 1 })
})

it.each([
  ['a tombstone that is yet to be copied', ['a _ -b'], ['a b']],
  ['a tombstone that only the copy still has', ['a'], ['a b -b']],
  [
    'a key that is rewritten and compacted while the source is read',
    ['a _ c', 'a _ c b'],
    ['a b c'],
  ],
  ['a tombstone that is copied and removed meanwhile', ['a'], ['a b', 'a b -b']],
])('does not report %s', async (_, source, copy) => {
  expect(await find(source, copy)).toBeUndefined()
})

it('does not report the records that retention has deleted', async () => {
  expect(await find(['_ _ c'], ['a b c'], { retainedFrom: 2n })).toBeUndefined()
})

it('finds the same keys however few fit in memory', async () => {
  const words = fc.array(fc.stringMatching(/^-?[a-p]$/), { size: 'medium' })
  const property = fc.property(
    words,
    words,
    fc.integer({ min: 1, max: 20 }),
    async (source, copy, maxKeys) => {
      const keyOf = (word: string) => word.replace('-', '')
      const latest = new Map(copy.map((word) => [keyOf(word), word]))
      const live = new Set(latest.values().filter((word) => !word.startsWith('-')))
      const found = await find([source.join(' ')], [copy.join(' ')], { maxKeys })
      expect(found?.count ?? 0).toBe(live.difference(new Set(source.map(keyOf))).size)
    },
  )
  await fc.assert(property)
})
