/** The events of a cluster, as in `naru.admin.v1`. */
import type {
  ClusterEvent as EventMessage,
  EventPartition,
  WatchEventsResponse,
} from '@naru/proto/admin'

/** The members of the `event` oneof. */
type EventType = Exclude<keyof EventMessage, 'index' | 'time' | 'cause'>

/** The fields whose types differ from the protobuf message. */
interface ParsedFields {
  readonly fromIndex: bigint
  readonly brokerEpoch: bigint
  readonly reason: string
}

/** The fields of an event's message, with `partition` flattened to topic, topic id and index. */
type Details<Message> = {
  [K in keyof Message as Exclude<K, 'partition'>]: K extends keyof ParsedFields
    ? ParsedFields[K]
    : Exclude<Message[K], undefined>
} & ('partition' extends keyof Message ? EventPartition : unknown)

type EventPayload = {
  [Type in EventType]: { readonly type: Type } & Details<NonNullable<EventMessage[Type]>>
}[EventType]

/**
 * A change of the cluster, such as a fenced broker or an elected leader. Its `type` selects the
 * other fields.
 */
export type ClusterEvent = EventPayload & {
  /** Index of the metadata log entry. */
  readonly index: bigint
  /** Epoch milliseconds on the controller's clock; undefined if unknown. */
  readonly timestampMs: number | undefined
  readonly cause: string
}

export function eventsOf({ events }: WatchEventsResponse): ClusterEvent[] {
  return events.flatMap((message) => {
    const { index, time, cause, ...oneof } = message
    const [type, payload] = Object.entries(oneof)[0] ?? []
    // The event type is unknown to this client.
    if (type === undefined) return []
    const { partition, ...details } = payload as { partition?: EventPartition }
    // The name of the `oneof` member is the type of the event.
    const event = {
      type,
      index: BigInt(index),
      timestampMs: time == null ? undefined : Number(time.seconds) * 1000 + time.nanos / 1e6,
      cause,
      ...partition,
      ...normalizeFields(details),
    }
    return [event as unknown as ClusterEvent]
  })
}

/** Parses int64 strings and strips enum prefixes. */
function normalizeFields(details: Readonly<Record<string, unknown>>): object {
  const { fromIndex, brokerEpoch, reason, ...others } = details
  return {
    ...others,
    ...(typeof fromIndex === 'string' && { fromIndex: BigInt(fromIndex) }),
    ...(typeof brokerEpoch === 'string' && { brokerEpoch: BigInt(brokerEpoch) }),
    ...(typeof reason === 'string' && { reason: reason.replace('REASON_', '').toLowerCase() }),
  }
}
