import fc from 'fast-check'
import { expect, it } from 'vitest'
import { type GroupTopic, GroupTopics } from './group-topics.ts'
import { PatternUnion } from './pattern-union.ts'

/** The topics that are created or deleted, and the patterns that are added or dropped. */
const round = fc.record({
  names: fc.array(
    fc.nat(40).map((number) => `t${number}`),
    { maxLength: 3 },
  ),
  texts: fc.array(
    fc.nat(4).map((digit) => `t.*${digit}.*`),
    { maxLength: 2 },
  ),
  /** More changes follow than `GroupTopics` remembers. */
  isForgotten: fc.nat(9).map((number) => number === 9),
})
const unrelated = Array.from({ length: 1_001 }, (_, index) => `u${index}`)

it('has the matches of the current patterns among the current topics', () => {
  const property = fc.property(fc.array(round, { minLength: 20 }), (rounds) => {
    const existing = new Map<string, GroupTopic>()
    const topics = new GroupTopics(() => existing)
    const patterns = new Map<string, RegExp>()
    const union = new PatternUnion()
    for (const { names, texts, isForgotten } of rounds) {
      for (const name of names) {
        if (existing.delete(name)) topics.onTopicDeleted(name)
        else {
          existing.set(name, { topicId: name, partitions: { length: 1 } })
          topics.onTopicsChanged([name])
        }
      }
      if (isForgotten) topics.onTopicsChanged(unrelated)
      for (const text of texts) if (!patterns.delete(text)) patterns.set(text, RegExp(`^${text}$`))
      const isMatch = (name: string) => patterns.values().some((pattern) => pattern.test(name))
      const expected = [...existing.keys()].filter(isMatch)
      expect([...union.update(patterns, topics)].sort()).toEqual(expected.sort())
    }
  })
  fc.assert(property, { numRuns: 30 })
})
