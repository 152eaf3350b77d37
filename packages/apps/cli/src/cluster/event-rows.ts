/** Formats cluster events. */
import { type ClusterEvent, formatPartition } from '@naru/client'
import { escapeText, type Format, jsonItem, tsvLine, type View } from '../output/output.ts'
import { styled } from '../output/style.ts'

export const eventView: View<ClusterEvent> = {
  kind: 'EventList',
  name: ({ index, type }) => `${index}/${type}`,
  fields: [
    { name: 'index', type: 'int64', in: 'wide', value: ({ index }) => index },
    { name: 'time', type: 'string or null, RFC 3339', value: timeOf },
    { name: 'event', type: 'string', value: ({ type }) => type },
    { name: 'subject', type: 'string', value: subjectOf },
    { name: 'text', type: 'string', value: formatText },
    { name: 'cause', type: 'string', value: ({ cause }) => cause },
    {
      name: 'details',
      type: 'object: event fields as defined in naru.admin.v1',
      in: 'json',
      value: detailsOf,
    },
  ],
}

const timeWidth = 24
const subjectWidth = 12
/** Causes that are implied by the event type. */
const redundantCauses = [
  'registerBroker',
  'unfenceBroker',
  'createTopic',
  'deleteTopic',
  'alterPartition',
]

export function eventLine(format: Format): (event: ClusterEvent) => string {
  switch (format) {
    case 'table':
      return (event) => `${formatHumanLine(event)}\n`
    case 'wide':
      return (event) =>
        `${styled('dim', String(event.index).padStart(8))}  ${formatHumanLine(event)}\n`
    case 'json':
      return (event) => JSON.stringify(jsonItem(eventView, event))
    case 'ndjson':
      return (event) => `${JSON.stringify(jsonItem(eventView, event))}\n`
    case 'tsv':
      return (event) => `${tsvLine(eventView, event)}\n`
    case 'name':
      return (event) => `${eventView.name(event)}\n`
  }
}

function formatHumanLine(event: ClusterEvent): string {
  const time = (timeOf(event) ?? '-').padEnd(timeWidth)
  const subject = subjectOf(event).padEnd(subjectWidth)
  const showsCause = event.cause !== '' && !redundantCauses.includes(event.cause)
  const cause = showsCause ? styled('dim', ` (${escapeText(event.cause)})`) : ''
  return `${styled('dim', time)}  ${subject}  ${formatText(event)}${cause}`
}

function timeOf({ timestampMs }: ClusterEvent): string | undefined {
  return timestampMs === undefined ? undefined : new Date(timestampMs).toISOString()
}

function subjectOf(event: ClusterEvent): string {
  if ('partition' in event) return formatPartition(event)
  if ('topic' in event) return event.topic
  if ('nodeId' in event) return `broker ${event.nodeId}`
  return 'name' in event ? event.name : 'timeline'
}

/** Describes the event without its subject. */
function formatText(event: ClusterEvent): string {
  switch (event.type) {
    case 'eventsMissing':
      return `entries ${event.fromIndex} to ${event.index} are missing: ${gapReasons[event.reason] ?? event.reason}`
    case 'leaderElected': {
      const { leaderId, previousLeaderId, leaderEpoch } = event
      return `leader ${nodeText(leaderId)}, previously ${nodeText(previousLeaderId)}, epoch ${leaderEpoch}`
    }
    case 'isrShrunk':
      return `ISR shrank to ${nodesText(event.isrIds)}, removed ${nodesText(event.leftIds)}`
    case 'isrExpanded':
      return `ISR expanded to ${nodesText(event.isrIds)}, added ${nodesText(event.joinedIds)}`
    case 'uncleanElection':
      return `unclean election of ${event.leaderId}, ${event.isManual ? 'requested by an operator' : 'enabled by the topic config'}`
    case 'reassignmentStarted':
      return `reassignment started, replicas ${nodesText(event.replicaIds)}`
    case 'reassignmentEnded':
      return `reassignment ended, replicas ${nodesText(event.replicaIds)}`
    case 'brokerRegistered':
      return `registered, epoch ${event.brokerEpoch}`
    case 'directoriesFailed':
      return `directories failed: ${event.directoryIds.join(', ')}`
    case 'quorumLeaderElected':
      return `elected quorum leader, epoch ${event.leaderEpoch}`
    case 'featureChanged':
      return `level ${event.level}, previously ${event.previousLevel}`
    default:
      return fixedDescriptions[event.type]
  }
}

const fixedDescriptions = {
  brokerFenced: 'fenced',
  brokerUnfenced: 'unfenced',
  brokerShuttingDown: 'shutting down',
  brokerUnregistered: 'unregistered',
  topicCreated: 'topic created',
  topicDeleted: 'topic deleted',
} as const

const gapReasons: Readonly<Record<string, string>> = {
  snapshot: 'replaced by a snapshot',
  observer: 'the broker was an observer',
  overload: 'dropped due to overload',
  disk: 'disk failure',
  unreadable: 'unreadable',
  retention: 'deleted by retention',
}

function nodeText(nodeId: number | undefined): string {
  return nodeId === undefined ? 'none' : String(nodeId)
}

function nodesText(nodeIds: readonly number[]): string {
  return nodeIds.length === 0 ? 'none' : nodeIds.join(',')
}

/** Serializes 64-bit integers as strings, like all other JSON output. */
function detailsOf({ type: _, index, timestampMs, cause, ...details }: ClusterEvent): object {
  const entries = Object.entries(details)
  return Object.fromEntries(
    entries.map(([name, value]) => [name, typeof value === 'bigint' ? String(value) : value]),
  )
}
