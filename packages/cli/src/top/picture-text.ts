/** `naru top` as text that fits on a screen, and as a document. */
import { healthChecks, healthSentence, isHealthy } from '../cluster/health-checks.ts'
import { jsonItem, table, type View } from '../output/output.ts'
import { styled } from '../output/style.ts'
import type {
  BrokerPicture,
  ClusterPicture,
  ClusterSample,
  TopicPicture,
} from './cluster-picture.ts'

const brokerView: View<BrokerPicture> = {
  kind: 'BrokerPictures',
  name: ({ nodeId }) => String(nodeId),
  fields: [
    { name: 'broker', type: 'int32', value: ({ nodeId }) => nodeId },
    { name: 'state', type: 'string', value: ({ state }) => state },
    { name: 'quorum', type: 'string', value: ({ quorum }) => quorum },
    { name: 'leads', type: 'int32', value: ({ leads }) => leads },
    { name: 'inSync', type: 'int32', value: ({ inSync }) => inSync },
    { name: 'replicas', type: 'int32', value: ({ replicas }) => replicas },
    { name: 'recordsPerS', type: 'int32', value: ({ rate }) => Math.round(rate.records) },
    { name: 'bytesPerS', type: 'int32', value: ({ rate }) => Math.round(rate.bytes) },
    { name: 'lag', type: 'int32', value: ({ lag }) => lag },
  ],
}

const topicView: View<TopicPicture> = {
  kind: 'TopicPictures',
  name: ({ topic }) => topic,
  fields: [
    { name: 'topic', type: 'string', value: ({ topic }) => topic },
    { name: 'partitions', type: 'int32', value: ({ partitions }) => partitions },
    { name: 'recordsPerS', type: 'int32', value: ({ rate }) => Math.round(rate.records) },
    { name: 'bytesPerS', type: 'int32', value: ({ rate }) => Math.round(rate.bytes) },
    { name: 'lag', type: 'int32', value: ({ lag }) => lag },
    { name: 'state', type: 'string', value: ({ state }) => state },
  ],
}

export const pictureView: View<ClusterPicture> = {
  kind: 'ClusterPicture',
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

/** `rows`: of the screen, the last one for the footer. `events`: the newest last. */
export interface Surroundings {
  readonly rows: number
  readonly columns: number
  readonly events: readonly string[]
}

const leastEvents = 5

export function pictureLines(
  sample: ClusterSample,
  { brokers, topics }: ClusterPicture,
  { rows, columns, events }: Surroundings,
): string[] {
  const checks = healthChecks(sample)
  const colour = isHealthy(checks) ? 'green' : 'yellow'
  const health = folded(healthSentence(checks), columns).map((line) => styled(colour, line))
  const head = [...health, '', ...linesOf(table(brokerView, brokers, 'table')), '']
  const left = Math.max(0, rows - head.length - 1)
  const eventRows = Math.min(events.length, left, Math.max(leastEvents, left - topics.length - 2))
  const topicRows = Math.max(0, left - eventRows - 2)
  const shown = topics.slice(0, topicRows)
  const ofTopics = shown.length === 0 ? [] : [...linesOf(table(topicView, shown, 'table')), '']
  return [...head, ...ofTopics, ...events.slice(events.length - eventRows)].slice(0, rows - 1)
}

/** A sentence in lines that are not longer than the screen is wide. It may be parted after each semicolon. */
function folded(sentence: string, columns: number): string[] {
  const lines: string[] = []
  for (const part of sentence.split(/(?<=;) /)) {
    const longer = `${lines.at(-1)} ${part}`
    if (lines.length > 0 && longer.length <= columns) lines[lines.length - 1] = longer
    else lines.push(part)
  }
  return lines
}

function linesOf(text: string): string[] {
  return text.trimEnd().split('\n')
}
