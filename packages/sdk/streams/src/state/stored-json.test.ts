import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { StreamsBuilder } from '../dsl/streams-builder.ts'
import { TopologyTestDriver } from '../test-driver.ts'
import { storedJson } from './stored-json.ts'

it('stores other values as JSON.stringify does', async () => {
  await fc.assert(
    fc.property(fc.oneof(fc.jsonValue(), fc.constant(['7e7777', null])), (value) => {
      const text = storedJson.format(value)
      expect(text).toBe(JSON.stringify(value))
      expect(storedJson.parse(text)).toEqual(JSON.parse(text))
    }),
  )
})

it('an aggregate that is not finite does not start again', async () => {
  const builder = new StreamsBuilder()
  const grouped = builder.stream<string, { amount: number }>('in').groupByKey()
  grouped.aggregate(
    () => 0,
    (_, { amount }, sum) => sum + amount,
    { store: 'sum' },
  )
  grouped.aggregate(
    () => ({ sum: 0, lowest: Infinity, highest: -Infinity }),
    (_, { amount }, stats) => ({ ...stats, sum: stats.sum + amount }),
    { store: 'stats' },
  )
  using driver = new TopologyTestDriver(builder.build())
  for (const value of [{ amount: 100 }, {}, { amount: 1 }])
    await driver.input('in').pipe({ key: 'a', value })
  expect(await driver.store('sum').get('a')).toBeNaN()
  const stats = { sum: Number.NaN, lowest: Infinity, highest: -Infinity }
  expect(await driver.store('stats').get('a')).toEqual(stats)
})
