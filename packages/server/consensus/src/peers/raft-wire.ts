/** Raft messages in the shape of `naru.internal.v1.RaftMessage`: 64-bit integers as strings. */
import { DecodeError } from '@naru/base'
import type * as proto from '@naru/proto/internal'
import type { Entry, Message, MessageBody, MessageType, Snapshot } from '@naru/raft'

type MessageBodies = { [T in MessageType]: Omit<Extract<MessageBody, { type: T }>, 'type'> }
type Codec<T extends MessageType> = Converter<MessageBodies[T], NonNullable<proto.RaftMessage[T]>>
interface Converter<Body, Wire> {
  toWire(body: Body): Wire
  fromWire(wire: Wire): Body
}

const empty = { toWire: () => ({}), fromWire: () => ({}) }

const lastEntry: Converter<MessageBodies['vote'], proto.LastEntry> = {
  toWire: ({ lastIndex, lastTerm }) => ({ lastIndex: `${lastIndex}`, lastTerm: `${lastTerm}` }),
  fromWire: (wire) => ({ lastIndex: BigInt(wire.lastIndex), lastTerm: BigInt(wire.lastTerm) }),
}

const vote: Converter<MessageBodies['voteReply'], proto.Vote> = {
  toWire: ({ granted, restoredEpoch = 0 }) => ({ granted, restoredEpoch }),
  fromWire: ({ granted, restoredEpoch }) => ({
    granted,
    ...(restoredEpoch > 0 && { restoredEpoch }),
  }),
}

const append: Codec<'append'> = {
  toWire: ({ prevIndex, prevTerm, entries, commitIndex }) => ({
    prevIndex: `${prevIndex}`,
    prevTerm: `${prevTerm}`,
    entries: entries.map(entryToWire),
    commitIndex: `${commitIndex}`,
  }),
  fromWire: (wire) => ({
    prevIndex: BigInt(wire.prevIndex),
    prevTerm: BigInt(wire.prevTerm),
    entries: wire.entries.map(entryFromWire),
    commitIndex: BigInt(wire.commitIndex),
  }),
}

const appendReply: Codec<'appendReply'> = {
  toWire: ({ matchIndex, rejected, isRecovering, isRestored = false, recoveryEpoch }) => ({
    matchIndex: `${matchIndex}`,
    ...(rejected && { rejected: rejectionToWire(rejected) }),
    isRecovering,
    isRestored,
    recoveryEpoch,
  }),
  fromWire(wire) {
    const rejected = wire.rejected
    return {
      matchIndex: BigInt(wire.matchIndex),
      ...(rejected && { rejected: rejectionFromWire(rejected) }),
      isRecovering: wire.isRecovering,
      ...(wire.isRestored && { isRestored: true }),
      recoveryEpoch: wire.recoveryEpoch,
    }
  },
}

const heartbeat: Codec<'heartbeat'> = {
  toWire: ({ commitIndex, round, recoveryTarget }) => ({
    commitIndex: `${commitIndex}`,
    round: `${round}`,
    ...(recoveryTarget && {
      recoveryTarget: {
        recoveryEpoch: recoveryTarget.recoveryEpoch,
        index: `${recoveryTarget.index}`,
      },
    }),
  }),
  fromWire(wire) {
    const to = wire.recoveryTarget
    return {
      commitIndex: BigInt(wire.commitIndex),
      round: safeInteger(wire.round, 'round'),
      ...(to && { recoveryTarget: { recoveryEpoch: to.recoveryEpoch, index: BigInt(to.index) } }),
    }
  },
}

const snapshot: Codec<'snapshot'> = {
  toWire: ({ snapshot: position, offset, data, crc, isLast }) => ({
    snapshot: positionToWire(position),
    offset: `${offset}`,
    data,
    crc,
    isLast,
  }),
  fromWire: (wire) => ({
    snapshot: positionFromWire(required(wire.snapshot, 'snapshot')),
    offset: safeInteger(wire.offset, 'offset'),
    data: wire.data,
    crc: wire.crc,
    isLast: wire.isLast,
  }),
}

const codecs: { readonly [T in MessageType]: Codec<T> } = {
  preVote: lastEntry,
  preVoteReply: vote,
  vote: lastEntry,
  voteReply: vote,
  append,
  appendReply,
  heartbeat,
  heartbeatReply: {
    toWire: ({ round }) => ({ round: `${round}` }),
    fromWire: (wire) => ({ round: safeInteger(wire.round, 'round') }),
  },
  snapshot,
  snapshotReply: {
    toWire: ({ index, nextOffset }) => ({ index: `${index}`, nextOffset: `${nextOffset}` }),
    fromWire: (wire) => ({
      index: BigInt(wire.index),
      nextOffset: safeInteger(wire.nextOffset, 'nextOffset'),
    }),
  },
  timeoutNow: empty,
  observe: empty,
  redirect: {
    toWire: ({ leader }) => ({ leader }),
    fromWire: (wire) => ({ leader: wire.leader }),
  },
}
const types = Object.keys(codecs) as MessageType[]

/** A Raft message with the latest storage stamp of `to` that the sender knows of. */
export type PeerMessage = Message & { readonly toStamp?: bigint }

export function raftToWire(message: PeerMessage): proto.RaftMessage {
  const { from, to, term, type, toStamp = 0n } = message
  const codec = codecs[type] as Codec<MessageType>
  const envelope = { from, to, term: `${term}`, toStamp: `${toStamp}` }
  return { ...envelope, [type]: codec.toWire(message) }
}

/** Throws DecodeError if the message is malformed. */
export function raftFromWire(wire: proto.RaftMessage): PeerMessage {
  const type = types.find((candidate) => wire[candidate] !== undefined)
  if (type === undefined)
    throw new DecodeError(`Raft message from ${wire.from} has no body of a known type`)
  const { from, to } = wire
  const toStamp = BigInt(wire.toStamp)
  const envelope = { from, to, term: BigInt(wire.term), ...(toStamp > 0n && { toStamp }) }
  const codec = codecs[type] as Codec<MessageType>
  return { ...envelope, type, ...codec.fromWire(required(wire[type], type)) } as Message
}

function entryToWire(entry: Entry): proto.Entry {
  const position = { index: `${entry.index}`, term: `${entry.term}` }
  if (entry.kind === 'data') return { ...position, data: entry.payload }
  return entry.kind === 'noop'
    ? { ...position, noop: {} }
    : { ...position, voters: { keys: [...entry.voters] } }
}

function entryFromWire(wire: proto.Entry): Entry {
  const position = { index: BigInt(wire.index), term: BigInt(wire.term) }
  if (wire.noop !== undefined) return { ...position, kind: 'noop' }
  const voters = wire.voters
  if (voters !== undefined) return { ...position, kind: 'voters', voters: voters.keys }
  return { ...position, kind: 'data', payload: required(wire.data, 'data') }
}

function positionToWire({ index, term, voters }: Snapshot): proto.SnapshotPosition {
  return { index: `${index}`, term: `${term}`, voters: { keys: [...voters] } }
}

function positionFromWire(wire: proto.SnapshotPosition): Snapshot {
  const voters = required(wire.voters, 'voters').keys
  return { index: BigInt(wire.index), term: BigInt(wire.term), voters }
}

type Rejection = NonNullable<MessageBodies['appendReply']['rejected']>

function rejectionToWire({ prevIndex, hintIndex, hintTerm }: Rejection): proto.Rejection {
  return { prevIndex: `${prevIndex}`, hintIndex: `${hintIndex}`, hintTerm: `${hintTerm}` }
}

function rejectionFromWire(wire: proto.Rejection): Rejection {
  return {
    prevIndex: BigInt(wire.prevIndex),
    hintIndex: BigInt(wire.hintIndex),
    hintTerm: BigInt(wire.hintTerm),
  }
}

function required<T>(value: T | null | undefined, field: string): T {
  if (value == null) throw new DecodeError(`Raft message lacks the required field ${field}`)
  return value
}

function safeInteger(value: string, field: string): number {
  if (Number.isSafeInteger(Number(value))) return Number(value)
  throw new DecodeError(`Raft message field ${field} must be a safe integer, got ${value}`)
}
