/**
 * Codecs for quorum administration requests and responses.
 *
 * `tagged(tag, firstVersion, type, default)` declares an optional field. A node that does not know
 * the tag skips the field, so such a field can be added without breaking a rolling upgrade.
 */
import {
  array,
  boolean,
  bufferCodec,
  int32,
  int64,
  string,
  struct,
  tagged,
  type ValueOf,
} from '@naru/protocol'
import type { RejectionReason } from '@naru/raft'

const status = struct({
  leaderId: int32,
  leaderEpoch: int32,
  /** The offset after the last committed entry. */
  highWatermark: int64,
  replicas: array(
    struct({
      nodeId: int32,
      directoryId: string,
      isVoter: boolean,
      /** The offset after the replica's last durable entry; -1 if unknown. */
      logEndOffset: int64,
      /** Epoch milliseconds on the leader's clock; -1 if unknown. */
      lastFetchMs: int64,
      lastCaughtUpMs: int64,
    }),
  ),
  /**
   * The nodes that should have a vote but cannot use it, for example because their disk was
   * replaced. `ImpairedVoter` in `@naru/model` lists the reasons.
   */
  impairedVoters: tagged(
    0,
    0,
    array(struct({ nodeId: int32, directoryId: string, reason: string })),
    [],
  ),
})
export type QuorumView = ValueOf<typeof status>

const change = struct({
  /** `add`, `remove` or `transfer`. */
  kind: string,
  nodeId: int32,
  /** Empty for a transfer. */
  directoryId: string,
  /** How long the leader may wait for a pending change to commit or for a replica to catch up. */
  maxWaitMs: tagged(0, 0, int32, 3_000),
})
export type QuorumChangeRequest = ValueOf<typeof change> & {
  readonly kind: 'add' | 'remove' | 'transfer'
}
export type QuorumChange = Omit<QuorumChangeRequest, 'maxWaitMs'>

export const quorumCodecs = {
  status: bufferCodec(status),
  change: bufferCodec(change),
}

/**
 * - `brokerOnly`: the node to add runs with `process.roles=broker`.
 * - `sharedHost`: another broker on the host of the node to add is a voter.
 */
export type QuorumRejection = RejectionReason | 'brokerOnly' | 'sharedHost'

/** The rejection reason; empty on success. */
const response = bufferCodec(struct({ reason: string }))
/** The former name of `transferInProgress`, kept on the wire for compatibility with older nodes. */
const transferWireName = 'handingOver'

export function encodeRejection(reason: QuorumRejection | undefined): Buffer {
  return response.encode({
    reason: reason === 'transferInProgress' ? transferWireName : (reason ?? ''),
  })
}

export function decodeRejection(payload: Buffer): QuorumRejection | undefined {
  const { reason } = response.decode(payload)
  if (reason === '') return undefined
  return reason === transferWireName ? 'transferInProgress' : (reason as QuorumRejection)
}
