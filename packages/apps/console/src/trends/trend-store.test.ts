import { expect, it } from 'vitest'
import {
  coarse,
  decodeFrame,
  encodeFrame,
  type Frame,
  fine,
  maxSeries,
  outageFrame,
  type Row,
} from './frame.ts'
import { TrendStore } from './trend-store.ts'
import { TrendView } from './trend-view.ts'

const startMs = 1_000_000 * coarse.stepMs

function record(store: TrendStore, step: number, fields: Partial<Frame>) {
  const atMs = startMs + step * fine.stepMs
  return store.record({ ...outageFrame(atMs), responses: 1, health: 'healthy', ...fields }, atMs)
}

const rows = (count: number, row: (index: number) => Row) =>
  Array.from({ length: count }, (_, index) => row(index))

it('summarizes a coarse step by the mean rate, the highest lag and the worst health', () => {
  const store = new TrendStore()
  record(store, 0, { topics: [['a', 10, 0]], lags: [['a g', 3]] })
  record(store, 1, { topics: [['a', null, 0]], health: 'degraded', summary: 'Broker 2 is down.' })
  record(store, 2, {
    topics: [
      ['a', 20, 0],
      ['b', 6, 0],
    ],
    lags: [['a g', 1]],
  })
  const view = new TrendView(store, '24h', startMs)
  expect(view.total('', store.topics, ['a', 'b'], 0).values.at(-1)).toBe(15 + 2)
  expect(view.line('', store.lags, 'a g').values.at(-1)).toBe(3)
  expect(view.health()).toMatchObject([{ health: 'degraded', summary: 'Broker 2 is down.' }])
  const details = new TrendView(store, '15m', startMs + 2 * fine.stepMs)
  expect(details.total('', store.topics, ['a', 'b'], 0).values.slice(-4)).toEqual([
    null,
    10,
    null,
    26,
  ])
})

it('names the series beyond its limit, and replaces only those that are idle', () => {
  const store = new TrendStore()
  const old = rows(maxSeries, (index) => [`old-${index}`, 1, 1])
  record(store, 0, { topics: old })
  const added: Row[] = [
    ['busy', 1, 1],
    ['idle', 0, 0],
  ]
  expect(record(store, 1, { topics: [...added, ...old] })?.topics).toEqual(
    new Set(['busy', 'idle']),
  )
  expect(new TrendView(store, '1h', startMs + fine.stepMs).isPartial).toBe(true)

  const later = record(store, 100, { topics: [...added, ['old-0', 0, 0], ...old.slice(1)] })
  expect(later?.topics).toEqual(new Set(['idle']))
  expect(store.topics.names()).toHaveLength(maxSeries)
  expect(store.topics.names()).not.toContain('old-0')
  expect(store.header({ stepMs: fine.stepMs, atMs: startMs })?.isPartial).toBe(true)
})

it.each([10, 120, 249])(
  'keeps a frame in one record, with ever new names of length %i',
  (length) => {
    const store = new TrendStore()
    for (const step of [0, 100, 101]) {
      const name = (index: number) => `${step}-${index}`.padEnd(length, 'x')
      const value = 123_456_789e9
      record(store, step, {
        topics: rows(3000, (index) => [name(index), value, value]),
        lags: rows(3000, (index) => [`${name(index)} ${'\0'.repeat(length % 100)}`, value]),
      })
    }
    for (const table of [store.topics, store.lags])
      expect(table.names().length).toBeLessThanOrEqual(maxSeries)
    for (const header of store.unsaved(Number.POSITIVE_INFINITY)) {
      const { value } = encodeFrame(store.frame(header)!)
      expect(value.length).toBeLessThan(1_000_000)
      expect(decodeFrame(Buffer.from(value))).toBeDefined()
    }
  },
)

it('keeps the rates of a step in which another console takes its first sample', () => {
  const store = new TrendStore()
  record(store, 0, { topics: [['a', 10, 100]] })
  store.load({ ...outageFrame(startMs), responses: 1, topics: [['a', null, null]] }, startMs)
  expect(new TrendView(store, '15m', startMs).line('', store.topics, 'a').values.at(-1)).toBe(10)
})

it('does not summarize a topic as idle if its only records were not counted', () => {
  const store = new TrendStore()
  const latest = () =>
    new TrendView(store, '24h', startMs).line('', store.topics, 'a').values.at(-1)
  record(store, 0, { topics: [['a', null, null]] })
  record(store, 1, { topics: [['a', 0, 0]] })
  expect(latest()).toBe(0)
  record(store, 2, { topics: [['a', null, 500]] })
  expect(latest()).toBeNull()
})
