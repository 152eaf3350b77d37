/** The history has been sampled as the console, so each route checks what its caller may see. */
import { type Caller, HttpError, Type } from '@naru/service-kit'
import { type ConsoleContext, requires } from '../context.ts'
import { maxGroups } from '../history/cluster-source.ts'
import { maxSeries, parseLagName } from '../history/frame.ts'
import { HistoryView, hasValues } from '../history/history-view.ts'
import {
  type ClusterHistory,
  type HistoryRange,
  historyRanges,
  type LagHistory,
  type Line,
  type Throughput,
} from '../history-types.ts'
import { isUserTopic } from '../internal-names.ts'
import { groupParams } from './group-routes.ts'
import { topicParams } from './topic-routes.ts'

const ranges = Object.keys(historyRanges) as HistoryRange[]
const querystring = Type.Object({
  range: Type.Optional(Type.Union(ranges.map((range) => Type.Literal(range)))),
})
const maxLagLines = 6
const count = (value: number) => value.toLocaleString('en')
const topicLimit = `the history keeps up to ${count(maxSeries)} topics`
const groupLimit = `the history keeps up to ${count(maxGroups)} groups, and ${count(maxSeries)} pairs of a group and a topic`

export function addHistoryRoutes({ app, clock, history }: ConsoleContext): void {
  const { brokers, topics, lags } = history.store
  const viewOf = ({ range = '15m' }: { range?: HistoryRange }) =>
    new HistoryView(history.store, range, clock.now())
  const periodOf = (view: HistoryView, ...notes: (string | false)[]) => ({
    ...view.period,
    notes: [...history.notes, ...notes.filter((note) => note !== false)],
  })

  app.get(
    '/api/history/cluster',
    { config: requires.user, schema: { querystring } },
    async ({ caller, query }): Promise<ClusterHistory> => {
      const names = [...topics.names(), ...history.omitted.topics]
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
    '/api/history/topics/:topic',
    { config: requires.topic('describe'), schema: { params: topicParams, querystring } },
    ({ params: { topic }, query }): Throughput => {
      const view = viewOf(query)
      return {
        ...periodOf(
          view,
          history.omitted.topics.has(topic) && `This topic is not recorded, because ${topicLimit}.`,
          !isUserTopic(topic) && 'The throughput of internal topics is not recorded.',
        ),
        records: [view.line(topic, topics, topic, 0)],
        bytes: [view.line(topic, topics, topic, 1)],
      }
    },
  )

  app.get(
    '/api/history/groups/:group',
    { config: requires.user, schema: { params: groupParams, querystring } },
    async ({ caller, params: { group }, query }): Promise<LagHistory> => {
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
        history.omitted.groups.has(group) && `Some lag is not recorded, because ${groupLimit}.`,
        history.deniedGroups.has(group) &&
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
