import { expect, it } from 'vitest'
import { StreamsBuilder } from '../dsl/streams-builder.ts'
import { SilentSources } from './silent-sources.ts'

/** The event time of a source at each second of a run. All times are in seconds. */
type Timeline = (second: number) => number

const live: Timeline = (second) => second
const pausing =
  (from: number, until = Infinity): Timeline =>
  (second) =>
    second > from && second < until ? from : second

/** The seconds of three hours at which the payments are reported. */
async function reportsOf(orders: Timeline, payments: Timeline, hasBacklog = false) {
  let second = 0
  const sources = new SilentSources({
    timeOf: (topic) => 1000 * (topic === 'orders' ? orders : payments)(second),
    hasBacklog: async () => hasBacklog,
  })
  const timing = { followedTopics: ['payments'], heldTopics: ['orders'] }
  const reports: number[] = []
  for (; second < 10_800; second++)
    if (await sources.check('payments', timing, 1000 * second)) reports.push(second)
  return reports
}

it('reports a source once, when it has trailed by over a minute for over a minute', async () => {
  expect(await reportsOf(live, pausing(1000))).toEqual([1127])
})

it('reports a later silence again', async () => {
  const twice: Timeline = (second) => pausing(9000)(pausing(1000, 2000)(second))
  expect(await reportsOf(live, twice)).toEqual([1127, 9127])
})

it('reports a sparse source at most once per hour', async () => {
  expect(await reportsOf(live, (second) => second - (second % 300))).toHaveLength(3)
})

it.each<[string, Timeline, Timeline, boolean?]>([
  ['a short pause', live, pausing(1000, 1115)],
  ['a source with a backlog', live, pausing(1000), true],
  ['a source that is behind but advancing', live, (second) => second / 2],
  ['sources that are all quiet', pausing(1100), pausing(1000)],
  ['a source that resumes just after the others', pausing(1100, 5000), pausing(1000, 5003)],
  ['the source that leads', pausing(1000), live],
])('does not report %s', async (...[, orders, payments, hasBacklog]) => {
  expect(await reportsOf(orders, payments, hasBacklog)).toEqual([])
})

it('only a stream that is combined with another can hold it back', () => {
  const builder = new StreamsBuilder()
  const window = { type: 'tumbling', sizeMs: 1000 } as const
  const priced = builder.stream('web').join(builder.table('prices'), (order) => order)
  priced.merge(builder.stream('shop')).groupByKey().windowedBy(window).count()
  builder.stream('clicks').groupByKey().windowedBy(window).count()
  const sources =
    builder.build().plan('app', { watermarks: true }).subtopologies[0]?.time?.sources ?? []
  const held = Object.fromEntries([...sources].map(([topic, it]) => [topic, it.heldTopics]))
  expect(held).toEqual({ web: ['shop'], shop: ['web'], prices: [], clicks: [] })
})
