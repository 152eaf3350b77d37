import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { type Definition, matches, selectsTopic, withoutTopics, withTopics } from './definition.ts'

const all: Definition = {
  id: '1',
  name: 'eu',
  source: 'eu:9092',
  mode: 'preserve',
  topics: ['*'],
  excludedTopics: [],
  groups: [],
}

it('matches patterns like the equivalent regular expression', async () => {
  const text = (...units: string[]) => fc.string({ unit: fc.constantFrom(...units), maxLength: 6 })
  await fc.assert(
    fc.property(text('a', 'b', '*'), text('a', 'b'), (pattern, name) => {
      const expected = new RegExp(`^${pattern.replaceAll('*', '.*')}$`).test(name)
      expect(matches(pattern, name)).toBe(expected)
    }),
    { numRuns: 2000 },
  )
})

it('selects the topic of the schema registry only by name', () => {
  expect(selectsTopic(all, '_schemas')).toBe(false)
  expect(selectsTopic(withTopics(all, ['_schemas']), '_schemas')).toBe(true)
})

it('excludes a removed topic from wildcards until it is added again', () => {
  const removed = withoutTopics(all, ['orders-*'])
  const added = withTopics(removed, ['orders-1'])
  const selected = (definition: Definition) =>
    ['orders-1', 'orders-2', 'users'].filter((topic) => selectsTopic(definition, topic))
  expect(selected(removed)).toEqual(['users'])
  expect(selected(added)).toEqual(['orders-1', 'users'])
  expect(selected(withoutTopics(added, ['*']))).toEqual([])
})

it('selects a pattern that is added after a wider one was removed', () => {
  const definition = withTopics(withoutTopics(all, ['*', 'orders-test']), ['orders-*'])
  const topics = ['orders-1', 'orders-test', 'users']
  expect(topics.filter((topic) => selectsTopic(definition, topic))).toEqual(['orders-1'])
})
