/**
 * The messages of `replication.proto`. Lists are always present in received frames; outgoing frames
 * may omit empty fields.
 */

/** All messages from a broker's follower replicas in one event-loop tick. */
export interface FollowerFrame {
  readonly handshake: Handshake | undefined
  readonly subscriptions: readonly Subscription[]
  readonly acknowledgements: readonly Acknowledgement[]
  /** Ids of cancelled subscriptions. */
  readonly cancelled: readonly number[]
  readonly credits: readonly Credit[]
  /** Set with the handshake, except by older followers. It also implies support for fragments. */
  readonly supportsReceipts: boolean
  /** When each frame with `wantsReceipt` arrived, in monotonic milliseconds that wrap around. */
  readonly receipts: readonly number[]
  readonly probe: LinkProbe | undefined
}

/** All messages from a broker's leader replicas in one event-loop tick. */
export interface LeaderFrame {
  readonly handshake: Handshake | undefined
  readonly accepted: readonly Accepted[]
  readonly diverging: readonly Divergence[]
  readonly rejected: readonly Rejection[]
  readonly batches: readonly Batches[]
  /** For older followers: the record bytes of the next frame if it is unusually large. */
  readonly nextFrameBytes: number
  readonly wantsReceipt: boolean
  readonly probe: LinkProbe | undefined
}

export type OutgoingFollowerFrame = Partial<
  Omit<FollowerFrame, 'probe'> & { readonly probe: OutgoingLinkProbe }
>
export type OutgoingLeaderFrame = Partial<
  Omit<LeaderFrame, 'batches' | 'probe'> & {
    readonly batches: readonly OutgoingBatches[]
    readonly probe: OutgoingLinkProbe
  }
>

export interface Handshake {
  readonly clusterId: string
  readonly nodeId: number
  readonly expectedNodeId: number
  readonly brokerEpoch: bigint
  readonly incarnationId: string
}

export interface LinkProbe {
  /** The broker that probes. */
  readonly nodeId: number
  readonly padding: Buffer
}

export interface OutgoingLinkProbe extends Omit<LinkProbe, 'padding'> {
  readonly padding: readonly Buffer[]
}

export interface Subscription {
  readonly id: number
  readonly topicId: string
  readonly partition: number
  readonly leaderEpoch: number
  readonly logEndOffset: bigint
  readonly flushedOffset: bigint
  /** -1 for an empty log. */
  readonly lastEpoch: number
  /** Undefined for older followers, which do not serve consumer fetches. */
  readonly logStartOffset: bigint | undefined
}

export interface Acknowledgement {
  readonly id: number
  readonly logEndOffset: bigint
  readonly flushedOffset: bigint
  /** Undefined for older followers. */
  readonly durableStartOffset: bigint | undefined
}

export interface Credit {
  readonly id: number
  /** -1 means unlimited. */
  readonly bytes: number
}

export interface Accepted {
  readonly id: number
  readonly logStartOffset: bigint
  readonly highWatermark: bigint
}

export interface Divergence {
  readonly id: number
  readonly epoch: number
  readonly endOffset: bigint
}

export interface Rejection {
  readonly id: number
  readonly errorCode: number
  readonly logStartOffset: bigint
}

interface BatchesHeader {
  readonly id: number
  readonly logStartOffset: bigint
  readonly highWatermark: bigint
  /** Whether the records continue in a later message. */
  readonly isFragment?: boolean
}

export interface Batches extends BatchesHeader {
  /** A zero-copy view of the received frame. */
  readonly records: Buffer
}

export interface OutgoingBatches extends BatchesHeader {
  /** Concatenated on the wire. */
  readonly records: readonly Buffer[]
}
