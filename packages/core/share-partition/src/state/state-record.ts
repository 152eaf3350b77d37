/**
 * The records of `__share_group_state`, in Naru's own format. Each share-partition (a group's state
 * for one partition) has one record for its snapshot, and one for each page of its unfinished
 * records. See `../snapshot.ts` for these terms, and `share-coordinator.ts` for the epochs.
 */
import { ByteReader, ByteWriter, DecodeError } from '@naru/base'
import type { TopicId } from '@naru/model'
import { type EncodedPage, isContinuedInPages } from '../snapshot.ts'
import { decodeSnapshot, readString, summarizeSnapshot, writeString } from './snapshot-codec.ts'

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

export interface SnapshotRecord {
  readonly key: ShareStateKey
  /** Null deletes the share-partition. */
  readonly state: ShareState | null
}

/** Always followed by a `SnapshotRecord` of its key, in the same batch. */
export interface PageRecord {
  readonly key: ShareStateKey
  readonly offset: bigint
  /** Null deletes the page. */
  readonly page: EncodedPage | null
}

export type ShareStateRecord = SnapshotRecord | PageRecord

/** Beyond Kafka's record types, so that its tools skip these records. */
const snapshotType = 1000
const pageType = 1001
const version = 0
/** A chunk has the pages of 32,768 offsets, which take up to about 350 KB. */
const chunkBits = 15n

export const shareStateRecordCodec = {
  encode(record: ShareStateRecord) {
    const { key } = record
    const writer = new ByteWriter(64)
    writer.int16('page' in record ? pageType : snapshotType)
    writeString(writer, key.groupId)
    writeString(writer, key.topicId)
    writer.varint(key.partition)
    if ('state' in record)
      return { key: writer.finish(), value: record.state && encodeState(record.state) }
    writer.varlong(record.offset)
    const value = record.page === null ? null : Buffer.from(record.page, 'latin1')
    return { key: writer.finish(), value, isContinued: true }
  },

  /** Returns undefined for an unknown record type. Throws DecodeError. */
  decode(bytes: Buffer, value: Buffer | null): ShareStateRecord | undefined {
    const reader = new ByteReader(bytes)
    const type = reader.int16()
    if (type !== snapshotType && type !== pageType) return undefined
    const groupId = readString(reader)
    const topicId = readString(reader) as TopicId
    const key = { groupId, topicId, partition: reader.varint() }
    if (type === snapshotType) return { key, state: value && decodeState(value) }
    return { key, offset: reader.varlong(), page: value?.toString('latin1') ?? null }
  },

  idOf: (record: ShareStateRecord) => ('page' in record ? chunkOf(record) : record.key.groupId),

  /**
   * Describes a group for the coordinator's on-disk checkpoint, by the ids of its topics. A chunk
   * of pages always counts as in use, so that a new coordinator loads it: no request would.
   */
  summarize(records: readonly ShareStateRecord[], lastWriteMs: number) {
    const states = records.filter((record) => 'state' in record)
    const isInUse =
      states.length < records.length ||
      states.some(({ state }) => state !== null && (isArchiving(state) || hasPages(state)))
    const summary: readonly TopicId[] = [...new Set(states.map(({ key }) => key.topicId))]
    return { idleSinceMs: isInUse ? undefined : lastWriteMs, summary }
  },
}

/**
 * The id of a page's *chunk*: the neighboring pages that the coordinator's checkpoint stores
 * together. A checkpoint writes all records of an id as one value. Under the group id, the pages
 * could form a value of 10 MB, which costs every replica 15 times as much memory.
 */
export function chunkOf({ key, offset }: Omit<PageRecord, 'page'>): string {
  return `${key.groupId}\0${key.topicId}:${key.partition}:${offset >> chunkBits}`
}

function hasPages({ snapshot }: ShareState): boolean {
  return snapshot.length > 0 && isContinuedInPages(decodeSnapshot(snapshot))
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
