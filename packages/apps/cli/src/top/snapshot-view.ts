/** Renders `naru top` for the screen and as JSON. */

import { jsonItem, table, type View } from '@naru/cli-kit'
import {
  type BrokerStats,
  type ClusterSample,
  type ClusterSnapshot,
  exactValue,
  healthChecks,
  healthSummary,
  type Measure,
  type TopicStats,
} from '@naru/monitoring'
import { styledByHealth } from '../cluster/health-style.ts'

/** A sum with an unknown part is left empty. */
function cellOf(measure: Measure): number | undefined {
  const value = exactValue(measure)
  return value && Math.round(value)
}

const brokerView: View<BrokerStats> = {
  kind: 'BrokerStats',
  name: ({ nodeId }) => String(nodeId),
  fields: [
    { name: 'broker', type: 'int32', value: ({ nodeId }) => nodeId },
    { name: 'state', type: 'string', value: ({ state }) => state },
    { name: 'quorum', type: 'string', value: ({ quorum }) => quorum },
    { name: 'leaders', type: 'int32', value: ({ leaders }) => leaders },
    { name: 'inSync', type: 'int32', value: ({ inSync }) => inSync },
    { name: 'replicas', type: 'int32', value: ({ replicas }) => replicas },
    { name: 'recordsPerS', type: 'int32', value: ({ rate }) => cellOf(rate.records) },
    { name: 'bytesPerS', type: 'int32', value: ({ rate }) => cellOf(rate.bytes) },
    { name: 'lag', type: 'int32', value: ({ lag }) => cellOf(lag) },
  ],
}

const topicView: View<TopicStats> = {
  kind: 'TopicStats',
  name: ({ topic }) => topic,
  fields: [
    { name: 'topic', type: 'string', value: ({ topic }) => topic },
    { name: 'partitions', type: 'int32', value: ({ partitions }) => partitions },
    { name: 'recordsPerS', type: 'int32', value: ({ rate }) => cellOf(rate.records) },
    { name: 'bytesPerS', type: 'int32', value: ({ rate }) => cellOf(rate.bytes) },
    { name: 'lag', type: 'int32', value: ({ lag }) => cellOf(lag) },
    { name: 'state', type: 'string', value: ({ state }) => state },
  ],
}

export const snapshotView: View<ClusterSnapshot> = {
  kind: 'ClusterSnapshot',
  name: () => 'cluster',
  fields: [
    {
      name: 'brokers',
      type: 'object[]: broker, state, quorum, leads, inSync, replicas, recordsPerS, bytesPerS, lag',
      in: 'json',
      value: ({ brokers }) => brokers.map((broker) => jsonItem(brokerView, broker)),
    },
    {
      name: 'topics',
      type: 'object[]: topic, partitions, recordsPerS, bytesPerS, lag, state',
      in: 'json',
      value: ({ topics }) => topics.map((topic) => jsonItem(topicView, topic)),
    },
  ],
}

/** `rows` includes the footer row. `events` are ordered oldest first. */
export interface Viewport {
  readonly rows: number
  readonly columns: number
  readonly events: readonly string[]
}

const minEventRows = 5

export function renderSnapshot(
  sample: ClusterSample,
  { brokers, topics }: ClusterSnapshot,
  { rows, columns, events }: Viewport,
): string[] {
  const checks = healthChecks(sample)
  const health = wrap(healthSummary(checks), columns).map((line) => styledByHealth(checks, line))
  const head = [...health, '', ...linesOf(table(brokerView, brokers, 'table')), '']
  const remainingRows = Math.max(0, rows - head.length - 1)
  const eventRows = Math.min(
    events.length,
    remainingRows,
    Math.max(minEventRows, remainingRows - topics.length - 2),
  )
  const topicRows = Math.max(0, remainingRows - eventRows - 2)
  const visibleTopics = topics.slice(0, topicRows)
  const topicLines =
    visibleTopics.length === 0 ? [] : [...linesOf(table(topicView, visibleTopics, 'table')), '']
  return [...head, ...topicLines, ...events.slice(events.length - eventRows)].slice(0, rows - 1)
}

/** Wraps the summary to the screen width, breaking only after semicolons. */
function wrap(summary: string, columns: number): string[] {
  const lines: string[] = []
  for (const part of summary.split(/(?<=;) /)) {
    const joined = `${lines.at(-1)} ${part}`
    if (lines.length > 0 && joined.length <= columns) lines[lines.length - 1] = joined
    else lines.push(part)
  }
  return lines
}

function linesOf(text: string): string[] {
  return text.trimEnd().split('\n')
}
