/**
 * Compact partition record codecs, hand-written for speed: one broker failure can change tens of
 * thousands of partitions, and every broker must decode and replay those records.
 */
import { type ByteReader, type ByteWriter, DecodeError } from '@naru/base'
import { electionCauses, type NodeId, type TopicId } from '@naru/model'
import { type Codec, struct, type Type, type ValueOf } from '@naru/protocol'
import { noNodes, sharedNodes } from '../node-lists.ts'
import { type PartitionImage, type PartitionState, partitionWith } from '../partition-image.ts'
import { readUuid, writeUuid } from './uuid-cache.ts'

export interface PartitionStates {
  readonly topicId: TopicId
  readonly partitions: readonly PartitionState[]
}

/** New states for partitions of one topic. These are full states, not deltas. */
export const partitionStates: Type<PartitionStates> = {
  resolve: () => ({
    read(reader) {
      const topicId = readUuid(reader)
      const partitions: PartitionState[] = []
      const count = readCount(reader)
      for (let i = 0; i < count; i++) partitions.push(readState(reader))
      return { topicId, partitions }
    },
    write(writer, { topicId, partitions }) {
      writeUuid(writer, topicId)
      writer.unsignedVarint(partitions.length)
      for (const state of partitions) writeState(writer, state)
    },
  }),
}

/** A codec that uses the schema before version `from`, and the compact format since. */
export function compactPartition<F extends Record<keyof PartitionImage, Type<unknown>>>(
  from: number,
  fields: F,
): Type<{ -readonly [K in keyof F]: ValueOf<F[K]> }> {
  const legacy = struct(fields) as Type<{ -readonly [K in keyof F]: ValueOf<F[K]> }>
  return {
    resolve: (version) =>
      version.version < from
        ? legacy.resolve(version)
        : (partitionCodec as unknown as Codec<{ -readonly [K in keyof F]: ValueOf<F[K]> }>),
  }
}

const flushedFlag = 1
const recoveringFlag = 2
/** The next three bits hold the election cause of a recovery. */
const causeShift = 2
const causeMask = 0b111

const partitionCodec: Codec<PartitionImage> = {
  read(reader) {
    const topicId = readUuid(reader)
    const state = readState(reader)
    const replicas = readNodes(reader)
    const directories: string[] = []
    const count = readCount(reader)
    for (let i = 0; i < count; i++) directories.push(readUuid(reader))
    const minIsr = reader.varint()
    const flags = reader.unsignedVarint()
    const isFlushed = (flags & flushedFlag) !== 0
    const isRecovering = (flags & recoveringFlag) !== 0
    const electionCause = electionCauses[(flags >> causeShift) & causeMask] ?? 'unknown'
    const addingReplicas = readNodes(reader)
    const removingReplicas = readNodes(reader)
    const removedReplicas = readNodes(reader)
    const reassignment = { addingReplicas, removingReplicas, removedReplicas }
    const rest = {
      topicId,
      replicas,
      directories,
      minIsr,
      isFlushed,
      isRecovering,
      electionCause,
      ...reassignment,
    }
    return partitionWith(rest, state)
  },
  write(writer, partition) {
    const { topicId, replicas, directories, minIsr, isFlushed, isRecovering } = partition
    writeUuid(writer, topicId)
    writeState(writer, partition)
    writeNodes(writer, replicas)
    writer.unsignedVarint(directories.length)
    for (const directory of directories) writeUuid(writer, directory)
    writer.varint(minIsr)
    const cause = electionCauses.indexOf(partition.electionCause) << causeShift
    const recovering = isRecovering ? recoveringFlag | cause : 0
    writer.unsignedVarint((isFlushed ? flushedFlag : 0) | recovering)
    writeNodes(writer, partition.addingReplicas)
    writeNodes(writer, partition.removingReplicas)
    writeNodes(writer, partition.removedReplicas)
  },
}

function readState(reader: ByteReader): PartitionState {
  return {
    partition: reader.varint(),
    leader: reader.varint(),
    leaderEpoch: reader.varint(),
    partitionEpoch: reader.varint(),
    isr: readNodes(reader),
    elr: readNodes(reader),
    lastKnownElr: readNodes(reader),
  }
}

function writeState(writer: ByteWriter, state: PartitionState): void {
  writer.varint(state.partition)
  writer.varint(state.leader)
  writer.varint(state.leaderEpoch)
  writer.varint(state.partitionEpoch)
  writeNodes(writer, state.isr)
  writeNodes(writer, state.elr)
  writeNodes(writer, state.lastKnownElr)
}

function readNodes(reader: ByteReader): readonly NodeId[] {
  const count = readCount(reader)
  if (count === 0) return noNodes
  const nodes: NodeId[] = []
  for (let i = 0; i < count; i++) nodes.push(reader.varint())
  return sharedNodes(nodes)
}

function writeNodes(writer: ByteWriter, nodes: readonly NodeId[]): void {
  writer.unsignedVarint(nodes.length)
  for (const node of nodes) writer.varint(node)
}

/** Every element takes at least a byte, so a larger count is invalid. */
function readCount(reader: ByteReader): number {
  const count = reader.unsignedVarint()
  if (count > reader.remaining)
    throw new DecodeError(
      `List of ${count} elements exceeds the ${reader.remaining} remaining bytes`,
    )
  return count
}
