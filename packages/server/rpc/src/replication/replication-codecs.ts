/**
 * Hand-written codec for `replication.proto`. It handles hundreds of MB/s, so records are copied
 * once on send and never on receive, and 64-bit integers are never converted to strings.
 */
import { type Allocate, type Message, message } from '../wire/message-codec.ts'
import { bool, bytes, int32, int32s, int64, optional, repeated, text } from '../wire/wire-fields.ts'
import { int64Kind } from '../wire/wire-kinds.ts'
import type {
  Accepted,
  Acknowledgement,
  Batches,
  Credit,
  Divergence,
  FollowerFrame,
  Handshake,
  LeaderFrame,
  LinkProbe,
  OutgoingBatches,
  OutgoingFollowerFrame,
  OutgoingLeaderFrame,
  OutgoingLinkProbe,
  Rejection,
  Subscription,
} from './frames.ts'

/** Codec for a frame in its envelope. An undefined frame marks the end of the stream. */
export interface FrameCodec<In, Out> {
  encode(frame: In | undefined, allocate?: Allocate): Buffer
  /** Throws DecodeError on malformed input. */
  decode(bytes: Buffer): Out | undefined
}

const handshake = message<Handshake, Handshake>({
  clusterId: text(1),
  nodeId: int32(2),
  expectedNodeId: int32(3),
  brokerEpoch: int64(4),
  incarnationId: text(5),
})

const subscription = message<Subscription, Subscription>({
  id: int32(1),
  topicId: text(2),
  partition: int32(3),
  leaderEpoch: int32(4),
  logEndOffset: int64(5),
  flushedOffset: int64(6),
  lastEpoch: int32(7),
  logStartOffset: optional(8, int64Kind),
})

const acknowledgement = message<Acknowledgement, Acknowledgement>({
  id: int32(1),
  logEndOffset: int64(2),
  flushedOffset: int64(3),
  durableStartOffset: optional(4, int64Kind),
})

const credit = message<Credit, Credit>({
  id: int32(1),
  bytes: int32(2),
})

const accepted = message<Accepted, Accepted>({
  id: int32(1),
  logStartOffset: int64(2),
  highWatermark: int64(3),
})

const divergence = message<Divergence, Divergence>({
  id: int32(1),
  epoch: int32(2),
  endOffset: int64(3),
})

const rejection = message<Rejection, Rejection>({
  id: int32(1),
  errorCode: int32(2),
  logStartOffset: int64(3),
})

const batches = message<OutgoingBatches, Batches>({
  id: int32(1),
  logStartOffset: int64(2),
  highWatermark: int64(3),
  records: bytes(4),
  isFragment: bool(5),
})

const probe = message<OutgoingLinkProbe, LinkProbe>({
  nodeId: int32(1),
  padding: bytes(2),
})

const followerFrame = message<OutgoingFollowerFrame, FollowerFrame>({
  handshake: optional(1, handshake),
  subscriptions: repeated(2, subscription),
  acknowledgements: repeated(3, acknowledgement),
  cancelled: int32s(4),
  credits: repeated(5, credit),
  probe: optional(6, probe),
  supportsReceipts: bool(7),
  receipts: int32s(8),
})

const leaderFrame = message<OutgoingLeaderFrame, LeaderFrame>({
  handshake: optional(1, handshake),
  accepted: repeated(2, accepted),
  diverging: repeated(3, divergence),
  rejected: repeated(4, rejection),
  batches: repeated(5, batches),
  nextFrameBytes: int32(6),
  probe: optional(7, probe),
  wantsReceipt: bool(8),
})

export const replicationCodecs = {
  /** Follower to leader. */
  request: wrapped(followerFrame),
  /** Leader to follower. */
  response: wrapped(leaderFrame),
} as const

function wrapped<In extends object, Out extends object>(
  frame: Message<In, Out>,
): FrameCodec<In, Out> {
  const wrapper = message<{ frame: In | undefined }, { frame: Out | undefined }>({
    frame: optional(1, frame),
  })
  return {
    encode: (value, allocate = Buffer.allocUnsafe) => wrapper.encode({ frame: value }, allocate),
    decode: (bytes) => wrapper.decode(bytes).frame,
  }
}
