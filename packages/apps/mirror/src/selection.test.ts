import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { matches, selectsTopic } from './definition.ts'
import { rejectRegularExpressions, selectionWarnings } from './selection.ts'

const sourceTopics = [
  'orders-eu',
  'shop.carts',
  'shopping',
  '_audit',
  '_schemas',
  '_mirror-state',
  '__consumer_offsets',
]

it.each([
  ['.*', '*'],
  ['.*-eu', '*-eu'],
  ['orders.*', 'orders*'],
])('rejects the regular expression %s', (pattern, intended) => {
  expect(() => rejectRegularExpressions([pattern], sourceTopics)).toThrow(`use ${intended}`)
})

it.each(['shop.*', 'future.*'])('accepts the literal dot of %s', (pattern) => {
  expect(() => rejectRegularExpressions([pattern], sourceTopics)).not.toThrow()
})

it('selects with _* the topics that start with an underscore, except the state of the cluster', () => {
  const definition = { topics: ['_*'], excludedTopics: [] }
  expect(sourceTopics.filter((topic) => selectsTopic(definition, topic))).toEqual(['_audit'])
})

it('warns about a wildcard that matches nothing', () => {
  expect(
    selectionWarnings({ topics: ['oders-*', 'shop*'], excludedTopics: [] }, sourceTopics),
  ).toEqual([expect.stringContaining('Pattern oders-* matches no source topic')])
})

it('either selects a topic that a pattern matches, or names it in a warning', async () => {
  const text = (...units: string[]) =>
    fc.string({ unit: fc.constantFrom(...units), minLength: 1, maxLength: 3 })
  const patterns = fc.array(text('a', '_', '*'), { maxLength: 3 })
  await fc.assert(
    fc.property(patterns, patterns, text('a', '_'), (topics, excludedTopics, topic) => {
      fc.pre(topics.some((pattern) => matches(pattern, topic)))
      const definition = { topics, excludedTopics }
      const isNamed = selectionWarnings(definition, [topic]).some((w) => w.endsWith(`: ${topic}`))
      expect(isNamed).toBe(!selectsTopic(definition, topic))
    }),
    { numRuns: 1000 },
  )
})
