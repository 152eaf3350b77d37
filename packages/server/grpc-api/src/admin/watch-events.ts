/** `WatchEvents`: converts cluster events to protobuf messages. */

import type { EventsPage, EventWatcher } from '@naru/admin'
import { formatCause } from '@naru/metadata'
import { isError, type Result } from '@naru/model'
import type {
  ClusterEvent as EventMessage,
  EventPartition,
  EventsMissing,
  WatchEventsRequest,
  WatchEventsResponse,
} from '@naru/proto/admin'
import type { TopicVisibility } from '../calls/local-metadata.ts'
import { millisecondsOf, timestampOf } from '../calls/proto-time.ts'
import { nodeIdOf } from '../data/topic-message.ts'

type Item = EventsPage['items'][number]
type Gap = Item & { kind: 'gap' }
type ClusterEvent = (Item & { kind: 'events' })['events'][number]

interface Watcher {
  readonly signal: AbortSignal
  readonly principal: string
  readonly isVisible: TopicVisibility
}

export async function* watchEvents(
  events: EventWatcher,
  { fromIndex, maxAge, follow }: WatchEventsRequest,
  { signal, principal, isVisible }: Watcher,
): AsyncGenerator<Result<WatchEventsResponse>> {
  const maxAgeMs = maxAge == null ? Number.POSITIVE_INFINITY : millisecondsOf(maxAge)
  const request = { fromIndex: BigInt(fromIndex), maxAgeMs, follow }
  for await (const page of events.watch(request, signal, principal)) {
    if (isError(page)) yield page
    else {
      const visible = page.items.flatMap((item) => eventsOf(item, isVisible))
      yield { events: visible, nextIndex: String(page.nextIndex) }
    }
  }
}

function eventsOf(item: Item, isVisible: TopicVisibility): EventMessage[] {
  const index = String(item.index)
  if (item.kind === 'gap') return [{ index, cause: '', eventsMissing: gapMessage(item) }]
  const visible = item.events.filter((event) => !('topic' in event) || isVisible(event.topic))
  return visible.map((event) => {
    const { timestampMs, cause } = event
    return { index, time: timestampOf(timestampMs), cause: formatCause(cause), ...detailsOf(event) }
  })
}

function gapMessage({ fromIndex, reason }: Gap): EventsMissing {
  return {
    fromIndex: String(fromIndex),
    reason: `REASON_${reason.toUpperCase() as Uppercase<typeof reason>}`,
  }
}

/** Returns the member of the `event` oneof. */
function detailsOf(event: ClusterEvent): Partial<EventMessage> {
  switch (event.type) {
    case 'leaderElected': {
      const { leader, previous, leaderEpoch } = event
      const partition = partitionOf(event)
      return {
        leaderElected: {
          partition,
          leaderEpoch,
          leaderId: nodeIdOf(leader),
          previousLeaderId: nodeIdOf(previous),
        },
      }
    }
    case 'isrShrunk':
      return {
        isrShrunk: { partition: partitionOf(event), isrIds: event.isr, leftIds: event.nodes },
      }
    case 'isrExpanded':
      return {
        isrExpanded: { partition: partitionOf(event), isrIds: event.isr, joinedIds: event.nodes },
      }
    case 'uncleanElection': {
      const { leader: leaderId, isManual, electionCause } = event
      return {
        uncleanElection: { partition: partitionOf(event), leaderId, isManual, electionCause },
      }
    }
    case 'reassignmentStarted':
      return { reassignmentStarted: { partition: partitionOf(event), replicaIds: event.replicas } }
    case 'reassignmentEnded':
      return { reassignmentEnded: { partition: partitionOf(event), replicaIds: event.replicas } }
    case 'brokerRegistered':
      return { brokerRegistered: { nodeId: event.nodeId, brokerEpoch: String(event.brokerEpoch) } }
    case 'brokerFenced':
      return { brokerFenced: { nodeId: event.nodeId } }
    case 'brokerUnfenced':
      return { brokerUnfenced: { nodeId: event.nodeId } }
    case 'brokerShuttingDown':
      return { brokerShuttingDown: { nodeId: event.nodeId } }
    case 'brokerUnregistered':
      return { brokerUnregistered: { nodeId: event.nodeId } }
    case 'directoriesFailed':
      return { directoriesFailed: { nodeId: event.nodeId, directoryIds: event.directories } }
    case 'brokerDemoted':
    case 'brokerReinstated':
      return { [event.type]: { nodeId: event.nodeId, reason: event.reason, directory: event.path } }
    case 'topicCreated':
      return { topicCreated: { topic: event.topic, topicId: event.topicId } }
    case 'topicDeleted':
      return { topicDeleted: { topic: event.topic, topicId: event.topicId } }
    case 'featureChanged':
      return {
        featureChanged: { name: event.name, level: event.level, previousLevel: event.previous },
      }
    case 'quorumLeaderElected':
      return { quorumLeaderElected: { nodeId: event.nodeId, leaderEpoch: event.leaderEpoch } }
  }
}

/** Drops the event's other properties. */
function partitionOf({ topic, topicId, partition }: EventPartition): EventPartition {
  return { topic, topicId, partition }
}
