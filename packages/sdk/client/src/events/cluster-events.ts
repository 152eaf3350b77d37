/** The events of a cluster, as in `naru.admin.v1`. */

interface TopicIdPartition {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
}

type EventPayload =
  /** The events of the entries from `fromIndex` to the event's index are lost. */
  | { readonly type: 'eventsMissing'; readonly fromIndex: bigint; readonly reason: string }
  | (TopicIdPartition & {
      readonly type: 'leaderElected'
      /** Absent if the partition has no leader. */
      readonly leaderId?: number
      readonly previousLeaderId?: number
      readonly leaderEpoch: number
    })
  | (TopicIdPartition & {
      readonly type: 'isrShrunk'
      readonly isrIds: readonly number[]
      readonly leftIds: readonly number[]
    })
  | (TopicIdPartition & {
      readonly type: 'isrGrown'
      readonly isrIds: readonly number[]
      readonly joinedIds: readonly number[]
    })
  | (TopicIdPartition & {
      readonly type: 'uncleanElection'
      readonly leaderId: number
      readonly commanded: boolean
    })
  | (TopicIdPartition & {
      readonly type: 'reassignmentStarted' | 'reassignmentEnded'
      readonly replicaIds: readonly number[]
    })
  | { readonly type: 'brokerRegistered'; readonly nodeId: number; readonly brokerEpoch: bigint }
  | {
      readonly type: 'brokerFenced' | 'brokerUnfenced' | 'brokerShuttingDown' | 'brokerUnregistered'
      readonly nodeId: number
    }
  | {
      readonly type: 'directoriesFailed'
      readonly nodeId: number
      readonly directoryIds: readonly string[]
    }
  | {
      readonly type: 'topicCreated' | 'topicDeleted'
      readonly topic: string
      readonly topicId: string
    }
  | {
      readonly type: 'featureChanged'
      readonly name: string
      readonly level: number
      readonly previousLevel: number
    }
  | {
      readonly type: 'quorumLeaderElected'
      readonly nodeId: number
      readonly leaderEpoch: number
    }

export type ClusterEvent = EventPayload & {
  /** Index of the metadata log entry. */
  readonly index: bigint
  /** Epoch milliseconds on the controller's clock; undefined if unknown. */
  readonly timestampMs: number | undefined
  readonly cause: string
}

/** A decoded `WatchEventsResponse`. */
export interface EventsMessage {
  readonly events: readonly EventMessage[]
  readonly nextIndex: string
}

interface EventMessage {
  readonly index: string
  readonly time: { readonly seconds: string; readonly nanos: number } | null
  readonly cause: string
  /** The `oneof` case; absent for an event type unknown to this client. */
  readonly event?: ClusterEvent['type']
}

export function eventsOf({ events }: EventsMessage): ClusterEvent[] {
  return events.flatMap((message) => {
    const { index, time, cause, event: type } = message
    if (type === undefined) return []
    const { partition, ...details } = (message as unknown as Details)[type] ?? {}
    // The name of the `oneof` member is the type of the event.
    const event = {
      type,
      index: BigInt(index),
      timestampMs: time === null ? undefined : Number(time.seconds) * 1000 + time.nanos / 1e6,
      cause,
      ...partition,
      ...normalizeFields(details),
    }
    return [event as unknown as ClusterEvent]
  })
}

type Details = Readonly<
  Record<string, { readonly partition?: TopicIdPartition; readonly [field: string]: unknown }>
>

/** Parses int64 strings, strips enum prefixes and drops the decoder's presence markers. */
function normalizeFields(details: Readonly<Record<string, unknown>>): object {
  const { fromIndex, brokerEpoch, reason, _leaderId, _previousLeaderId, ...others } = details
  return {
    ...others,
    ...(typeof fromIndex === 'string' && { fromIndex: BigInt(fromIndex) }),
    ...(typeof brokerEpoch === 'string' && { brokerEpoch: BigInt(brokerEpoch) }),
    ...(typeof reason === 'string' && { reason: reason.replace('REASON_', '').toLowerCase() }),
  }
}
