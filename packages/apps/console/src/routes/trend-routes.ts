/** The trends have been sampled as the console, so each route checks what its caller may see. */
import { type Caller, HttpError, Type } from '@naru/service-kit'
import { type ConsoleContext, requires } from '../context.ts'
import { isUserTopic } from '../internal-names.ts'
import {
  type ClusterTrends,
  type LagTrend,
  type Line,
  type Throughput,
  type TrendRange,
  trendRanges,
} from '../trend-types.ts'
import { maxGroups } from '../trends/cluster-source.ts'
import { maxSeries, parseLagName } from '../trends/frame.ts'
import { hasValues, TrendView } from '../trends/trend-view.ts'
import { groupParams } from './group-routes.ts'
import { topicParams } from './topic-routes.ts'

const ranges = Object.keys(trendRanges) as TrendRange[]
const querystring = Type.Object({
  range: Type.Optional(Type.Union(ranges.map((range) => Type.Literal(range)))),
})
const maxLagLines = 6
const count = (value: number) => value.toLocaleString('en')
const topicLimit = `the trends keep up to ${count(maxSeries)} topics`
const groupLimit = `the trends keep up to ${count(maxGroups)} groups, and ${count(maxSeries)} pairs of a group and a topic`

export function addTrendRoutes({ app, clock, trends }: ConsoleContext): void {
  const { brokers, topics, lags } = trends.store
  const viewOf = ({ range = '15m' }: { range?: TrendRange }) =>
    new TrendView(trends.store, range, clock.now())
  const periodOf = (view: TrendView, ...notes: (string | false)[]) => ({
    ...view.period,
    notes: [...trends.notes, ...notes.filter((note) => note !== false)],
  })

  app.get(
    '/api/trends/cluster',
    { config: requires.user, schema: { querystring } },
    async ({ caller, query }): Promise<ClusterTrends> => {
      const names = [...topics.names(), ...trends.omitted.topics]
      const [allowed, seesCluster] = await Promise.all([
        caller.allowedTopics('DESCRIBE', names),
        mayDescribeCluster(caller),
      ])
      const view = viewOf(query)
      const health = seesCluster && { health: view.health() }
      // The series of a broker covers all user topics.
      if (seesCluster && names.every((name) => allowed.has(name))) {
        const nodeIds = brokers.names().sort((a, b) => Number(a) - Number(b))
        const records = nodeIds.map((id) => view.line(`Broker ${id}`, brokers, id))
        const bytes = [view.total('All topics', brokers, nodeIds, 1)]
        return { ...periodOf(view), ...health, records: records.filter(hasValues), bytes }
      }
      const total = (column: number) => [view.total('Your topics', topics, allowed, column)]
      const partial = view.isPartial && `The totals may be too low, because ${topicLimit}.`
      return { ...periodOf(view, partial), ...health, records: total(0), bytes: total(1) }
    },
  )

  app.get(
    '/api/trends/topics/:topic',
    { config: requires.topic('describe'), schema: { params: topicParams, querystring } },
    ({ params: { topic }, query }): Throughput => {
      const view = viewOf(query)
      return {
        ...periodOf(
          view,
          trends.omitted.topics.has(topic) && `This topic is not recorded, because ${topicLimit}.`,
          !isUserTopic(topic) && 'The throughput of internal topics is not recorded.',
        ),
        records: [view.line(topic, topics, topic, 0)],
        bytes: [view.line(topic, topics, topic, 1)],
      }
    },
  )

  app.get(
    '/api/trends/groups/:group',
    { config: requires.user, schema: { params: groupParams, querystring } },
    async ({ caller, params: { group }, query }): Promise<LagTrend> => {
      // The coordinator checks the caller's permission.
      if (caller.isAuthenticated) await caller.client.admin.groups.describe(group)
      const own = lags
        .names()
        .map((name) => ({ name, ...parseLagName(name) }))
        .filter(({ groupId }) => groupId === group)
      const allowed = await caller.allowedTopics(
        'DESCRIBE',
        own.map(({ topic }) => topic),
      )
      const view = viewOf(query)
      const lines = own
        .filter(({ topic }) => allowed.has(topic))
        .map(({ topic, name }) => view.line(topic, lags, name))
        .filter(hasValues)
      const period = periodOf(
        view,
        trends.omitted.groups.has(group) && `Some lag is not recorded, because ${groupLimit}.`,
        trends.deniedGroups.has(group) &&
          "This group is not recorded, because the console's own user may not describe it.",
        lines.length > maxLagLines &&
          `These are the ${maxLagLines} of ${count(lines.length)} topics with the highest peaks.`,
      )
      return { ...period, lags: highest(lines) }
    },
  )
}

function highest(lines: readonly Line[]): Line[] {
  return lines
    .map((line) => ({ line, peak: Math.max(...line.values.map((value) => value ?? 0)) }))
    .sort((a, b) => b.peak - a.peak)
    .slice(0, maxLagLines)
    .map(({ line }) => line)
    .sort((a, b) => a.label.localeCompare(b.label))
}

async function mayDescribeCluster(caller: Caller): Promise<boolean> {
  try {
    await caller.requireCluster('DESCRIBE')
    return true
  } catch (error) {
    if (error instanceof HttpError && error.statusCode === 403) return false
    throw error
  }
}
