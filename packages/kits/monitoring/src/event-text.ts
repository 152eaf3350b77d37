import { type ClusterEvent, formatPartition } from '@naru/client'
import { describeElectionCause, formatDemotion } from '@naru/model'

/** Causes that are implied by the event type. */
const redundantCauses = [
  'registerBroker',
  'unfenceBroker',
  'createTopic',
  'deleteTopic',
  'alterPartition',
]

/** Empty if the cause adds nothing to the event's text. */
export function eventCause({ type, cause }: ClusterEvent): string {
  const isDemotion = type === 'brokerDemoted' || type === 'brokerReinstated'
  return isDemotion || redundantCauses.includes(cause) ? '' : cause
}

export function eventSubject(event: ClusterEvent): string {
  if ('partition' in event) return formatPartition(event)
  if ('topic' in event) return event.topic
  // The leader may be a dedicated controller.
  if (event.type === 'quorumLeaderElected') return `node ${event.nodeId}`
  if ('nodeId' in event) return `broker ${event.nodeId}`
  return 'name' in event ? event.name : 'timeline'
}

/** Describes the event without its subject. */
export function eventText(event: ClusterEvent): string {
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
      return `unclean election of ${event.leaderId}, ${describeElectionCause(event.isManual ? 'operator' : event.electionCause)}`
    case 'reassignmentStarted':
      return `reassignment started, replicas ${nodesText(event.replicaIds)}`
    case 'reassignmentEnded':
      return `reassignment ended, replicas ${nodesText(event.replicaIds)}`
    case 'brokerRegistered':
      return `registered, epoch ${event.brokerEpoch}`
    case 'directoriesFailed':
      return `directories failed: ${event.directoryIds.join(', ')}`
    case 'brokerDemoted':
      return `demoted: ${formatDemotion(event)}`
    case 'brokerReinstated':
      return `reinstated: ${formatDemotion(event)}`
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
