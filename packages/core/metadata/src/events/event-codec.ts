/**
 * Encodes the events of one log entry in the protocol's flexible encoding: the timestamp and cause
 * once, then each event with its type and version. New fields must be tagged.
 */
import { assert, ByteReader, ByteWriter, DecodeError } from '@naru/base'
import { electionCauses } from '@naru/model'
import {
  array,
  boolean,
  type Codec,
  int16,
  int32,
  int64,
  string,
  struct,
  type Type,
  tagged,
  uuid,
} from '@naru/protocol'
import { enumeration } from '../enumeration.ts'
import { demotionFields } from '../records/demotion-codec.ts'
import type { TimelineEvent } from './events.ts'

/** All events are still at version 0. */
const version = 0

const partition = { topic: string, topicId: uuid, partition: int32 }
const isr = struct({ ...partition, isr: array(int32), nodes: array(int32) })
const reassignment = struct({ ...partition, replicas: array(int32) })
const broker = struct({ nodeId: int32 })
const demotion = struct({ nodeId: int32, ...demotionFields })
const topic = struct({ topic: string, topicId: uuid })

const schemas: Readonly<Record<TimelineEvent['type'], object>> = {
  leaderElected: struct({ ...partition, leader: int32, previous: int32, leaderEpoch: int32 }),
  isrShrunk: isr,
  isrExpanded: isr,
  uncleanElection: struct({
    ...partition,
    leader: int32,
    isManual: boolean,
    electionCause: tagged(0, 0, enumeration(electionCauses), 'unknown'),
  }),
  reassignmentStarted: reassignment,
  reassignmentEnded: reassignment,
  brokerRegistered: struct({ nodeId: int32, brokerEpoch: int64 }),
  brokerFenced: broker,
  brokerUnfenced: broker,
  brokerShuttingDown: broker,
  brokerUnregistered: broker,
  directoriesFailed: struct({ nodeId: int32, directories: array(uuid) }),
  topicCreated: topic,
  topicDeleted: topic,
  featureChanged: struct({ name: string, level: int16, previous: int16 }),
  quorumLeaderElected: struct({ nodeId: int32, leaderEpoch: int32 }),
  brokerDemoted: demotion,
  brokerReinstated: demotion,
}

/** The index is the type id on disk: never reorder. */
const types = Object.keys(schemas) as TimelineEvent['type'][]
const codecs = types.map((type) => resolve(schemas[type] as Type<object>))
const typeIds = new Map(types.map((type, index) => [type, index]))
const headerCodec = resolve(struct({ timestampMs: int64, cause: string }))

function resolve<T>(type: Type<T>): Codec<T> {
  const codec = type.resolve({ version, isFlexible: true })
  if ('absent' in codec) throw new TypeError(`Event schema must be present in version ${version}`)
  return codec
}

/** Encodes at least one event. All must have the same time and cause. */
export function encodeTimelineEvents(events: readonly TimelineEvent[]): Buffer {
  const [first] = events
  assert(first !== undefined, 'An event batch must not be empty')
  const { timestampMs, cause } = first
  const writer = new ByteWriter(64 * events.length)
  headerCodec.write(writer, { timestampMs: BigInt(timestampMs), cause })
  writer.unsignedVarint(events.length)
  for (const event of events) {
    assert(
      event.timestampMs === timestampMs && event.cause === cause,
      'Events in a batch must have the same timestamp and cause',
    )
    const index = typeIds.get(event.type) as number
    writer.unsignedVarint(index)
    writer.unsignedVarint(version)
    ;(codecs[index] as Codec<object>).write(writer, event)
  }
  return Buffer.concat(writer.finishChunks())
}

/** Throws DecodeError if the bytes are corrupt or have a newer version. */
export function decodeTimelineEvents(bytes: Buffer): TimelineEvent[] {
  const reader = new ByteReader(bytes)
  const { timestampMs, cause } = headerCodec.read(reader)
  const change = { timestampMs: Number(timestampMs), cause }
  const count = reader.unsignedVarint()
  const events: TimelineEvent[] = []
  for (let i = 0; i < count; i++) {
    const index = reader.unsignedVarint()
    const eventVersion = reader.unsignedVarint()
    const codec = codecs[index]
    if (codec === undefined || eventVersion !== version) {
      throw new DecodeError(
        `Event ${types[index] ?? 'of unknown type'} has version ${eventVersion}`,
      )
    }
    events.push({ type: types[index], ...codec.read(reader), ...change } as TimelineEvent)
  }
  if (reader.remaining > 0)
    throw new DecodeError(`Event batch has ${reader.remaining} trailing bytes`)
  return events
}
