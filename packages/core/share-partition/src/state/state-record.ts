/** The records of `__share_group_state`: one for each share-partition. The format is Naru's own. */
import { ByteReader, ByteWriter, DecodeError } from '@naru/base'
import type { TopicId } from '@naru/model'
import { summarizeSnapshot } from './snapshot-codec.ts'

export interface ShareStateKey {
  readonly groupId: string
  readonly topicId: TopicId
  readonly partition: number
}

export interface ShareState {
  /** Identifies the load that may write, or is -1 if none may. */
  readonly stateEpoch: bigint
  /** The number of the last write under `stateEpoch`. */
  readonly sequence: bigint
  /** The highest leader epoch that has loaded the state, or -1. */
  readonly leaderEpoch: number
  /** The leader epoch in which `snapshot` was written, or -1. */
  readonly snapshotLeaderEpoch: number
  /** The topic's number of partitions when the group first read it, or 0 if the topic was new. */
  readonly initialPartitionCount: number
  /** The principal that is charged for the state. */
  readonly owner: string
  /** Encoded, or empty while the group has no position. */
  readonly snapshot: Buffer
}

export interface ShareStateRecord {
  readonly key: ShareStateKey
  /** Null deletes the share-partition. */
  readonly state: ShareState | null
}

/** Beyond Kafka's record types, so that its tools skip these records. */
const recordType = 1000
const version = 0

export const shareStateRecordCodec = {
  encode({ key, state }: ShareStateRecord): { key: Buffer; value: Buffer | null } {
    const writer = new ByteWriter(64)
    writer.int16(recordType)
    writeString(writer, key.groupId)
    writeString(writer, key.topicId)
    writer.varint(key.partition)
    return { key: writer.finish(), value: state && encodeState(state) }
  },

  /** Returns undefined for an unknown record type. Throws DecodeError. */
  decode(bytes: Buffer, value: Buffer | null): ShareStateRecord | undefined {
    const reader = new ByteReader(bytes)
    if (reader.int16() !== recordType) return undefined
    const groupId = readString(reader)
    const topicId = readString(reader) as TopicId
    const key = { groupId, topicId, partition: reader.varint() }
    return { key, state: value && decodeState(value) }
  },

  idOf: ({ key }: ShareStateRecord) => key.groupId,

  /** Describes a group by the ids of its topics. */
  summarize(records: readonly ShareStateRecord[], lastWriteMs: number) {
    const isInUse = records.some(({ state }) => state !== null && isArchiving(state))
    const summary: readonly TopicId[] = [...new Set(records.map(({ key }) => key.topicId))]
    return { idleSinceMs: isInUse ? undefined : lastWriteMs, summary }
  },
}

/** Whether records of the share-partition await their dead letters. */
export function isArchiving({ snapshot }: ShareState): boolean {
  return snapshot.length > 0 && summarizeSnapshot(snapshot).archivingCount > 0
}

function encodeState(state: ShareState): Buffer {
  const writer = new ByteWriter(96 + state.snapshot.length)
  writer.int16(version)
  writer.varlong(state.stateEpoch)
  writer.varlong(state.sequence)
  writer.varint(state.leaderEpoch)
  writer.varint(state.snapshotLeaderEpoch)
  writer.varint(state.initialPartitionCount)
  writeString(writer, state.owner)
  writer.bytes(state.snapshot)
  return writer.finish()
}

function decodeState(bytes: Buffer): ShareState {
  const reader = new ByteReader(bytes)
  const stored = reader.int16()
  // Skipping the record would silently restore an earlier state.
  if (stored !== version)
    throw new DecodeError(`A share state's version must be ${version}, got ${stored}`)
  return {
    stateEpoch: reader.varlong(),
    sequence: reader.varlong(),
    leaderEpoch: reader.varint(),
    snapshotLeaderEpoch: reader.varint(),
    initialPartitionCount: reader.varint(),
    owner: readString(reader),
    snapshot: reader.bytes(reader.remaining),
  }
}

function writeString(writer: ByteWriter, value: string): void {
  writer.unsignedVarint(Buffer.byteLength(value))
  writer.utf8(value)
}

function readString(reader: ByteReader): string {
  return reader.utf8(reader.unsignedVarint())
}
