/**
 * Fetches the batches that a damaged log has lost from another replica, leader or follower.
 *
 * That replica may have diverged, so a batch is accepted only if it has the leader epoch that the
 * local log expects at its offset. If the damage has made that epoch unknown, both replicas compare
 * the epoch of the nearest known offset instead, the *witness*.
 */
import { max, min } from '@naru/base'
import { firstRetainedOffset, type Log, type OffsetRange, segmentOf } from '@naru/log'
import type { NodeId, TopicId } from '@naru/model'
import { bytes, int32, int64, struct, uuid } from '@naru/protocol'
import {
  batchesOf,
  batchHeaderBytes,
  fillerBatch,
  isCrcValid,
  magicAt,
  readBatchHeader,
} from '@naru/records'
import { type BrokerOperations, defineOperation } from '@naru/rpc/operations'
import type { LocalReplica } from '../partitions/local-replica.ts'
import { storageError } from '../storage-error.ts'

/** Small, because Raft shares the connection. A larger batch is sent alone. */
export const maxPieceBytes = 256 << 10
const empty: Buffer = Buffer.alloc(0)

const intactBatches = defineOperation({
  name: 'intactBatches',
  request: struct({
    topicId: uuid,
    partition: int32,
    baseOffset: int64,
    endOffset: int64,
    witnessOffset: int64,
    /** Asks the replica to compact its log up to here, whatever its dirty ratio. */
    compactionTarget: int64,
  }),
  response: struct({
    /** From the batch with `baseOffset` on. Empty if that one is damaged or absent. */
    batches: bytes,
    /** Above `baseOffset` if that is damaged or deleted: where the replica's batches resume. */
    gapEndOffset: int64,
    /** The original size of the batches from `baseOffset` up to there, or -1 if unknown. */
    gapBytes: int32,
    /** The leader epoch of `witnessOffset`, or -1 if unknown. */
    witnessEpoch: int32,
    /** -1 if the replica is unavailable. */
    logEndOffset: int64,
    /** The first offset that is known to be damaged, or else the log end offset. */
    intactEndOffset: int64,
    cleanOffset: int64,
    compactedOffset: int64,
  }),
  timeoutMs: 5_000,
})

type Request = ReturnType<typeof intactBatches.request.decode>
/** A peer's batches, and the state of its log. */
export type Piece = ReturnType<typeof intactBatches.response.decode>

const unavailable: Piece = {
  batches: empty,
  gapEndOffset: -1n,
  gapBytes: -1,
  witnessEpoch: -1,
  logEndOffset: -1n,
  intactEndOffset: -1n,
  cleanOffset: -1n,
  compactedOffset: -1n,
}

export function serveIntactBatches(
  operations: BrokerOperations,
  replicaOf: (topicId: TopicId, partition: number) => LocalReplica | undefined,
): void {
  operations.register(intactBatches, async (request) => {
    const replica = replicaOf(request.topicId, request.partition)
    return replica !== undefined && isReadable(replica) ? readPiece(replica, request) : unavailable
  })
}

export function isReadable({ log, isOnline, isRemoved }: LocalReplica): boolean {
  return isOnline && !isRemoved && log.isLoaded && !log.isTruncating
}

/** Compaction may have removed records below the result, which is 0 if it has removed none. */
export function compactedOffsetOf({ compactedOffset, logStartOffset }: Log): bigint {
  return compactedOffset > logStartOffset ? compactedOffset : 0n
}

async function readPiece(replica: LocalReplica, request: Request): Promise<Piece> {
  const { log } = replica
  const { baseOffset: offset, witnessOffset } = request
  const { uniqueOffset: cleanOffset, logEndOffset } = log
  log.compactionTarget = max(log.compactionTarget, min(request.compactionTarget, logEndOffset))
  const witnessEpoch = witnessOffset < logEndOffset ? replica.epochOf(witnessOffset) : -1
  const upTo = min(request.endOffset, log.confirmedOffset)
  const read = { offset, upTo, maxBytes: maxPieceBytes, minOneBatch: true, ignoreStartOffset: true }
  let batches = empty
  try {
    if (offset < upTo && offset >= (log.segments[0]?.baseOffset ?? upTo))
      batches = await log.read(read)
  } catch (error) {
    storageError(error)
  }
  const intactEndOffset = log.damage.ranges[0]?.baseOffset ?? logEndOffset
  const compactedOffset = compactedOffsetOf(log)
  const offsets = { logEndOffset, intactEndOffset, cleanOffset, compactedOffset }
  return { batches, witnessEpoch, ...offsets, ...gapAt(log, offset) }
}

function gapAt(log: Log, offset: bigint): Pick<Piece, 'gapEndOffset' | 'gapBytes'> {
  const range = log.damage.at(offset)
  const segment = segmentOf(log, offset)
  if (range === undefined) return { gapEndOffset: segment.baseOffset, gapBytes: -1 }
  // A file that ends with damage may have been longer.
  const isExact = range.baseOffset === offset && range.to < segment.sizeBytes
  return { gapEndOffset: range.endOffset, gapBytes: isExact ? range.to - range.from : -1 }
}

export interface Peer {
  readonly nodeId: NodeId
  /** Whether it is known to have all committed records, as a member of the ISR or the ELR. */
  readonly isComplete: boolean
}

/** Fetches batches from another replica, and verifies that they belong into the local log. */
export class RepairSource {
  readonly peer: Peer
  /** The latest response. Undefined if the peer is down, has no log, or runs an older release. */
  state: Omit<Piece, 'batches'> | undefined
  readonly #operations: BrokerOperations
  readonly #replica: LocalReplica
  #hasFailed = false

  constructor(operations: BrokerOperations, replica: LocalReplica, peer: Peer) {
    this.#operations = operations
    this.#replica = replica
    this.peer = peer
  }

  /** Resolves with consecutive batches that begin `range` and stay within it, possibly none. */
  async fetch({ baseOffset, endOffset }: OffsetRange, compactionTarget = 0n): Promise<Buffer> {
    const replica = this.#replica
    const { topicId, partition, log } = replica
    if (this.#hasFailed || !isReadable(replica)) return empty
    const { truncationCount } = log
    const witnessOffset = witnessOf(log, baseOffset)
    const request = { topicId, partition, baseOffset, endOffset, witnessOffset, compactionTarget }
    const piece = await this.#operations.call(this.peer.nodeId, intactBatches, request)
    this.#hasFailed = piece === undefined || piece.logEndOffset < 0n
    this.state = this.#hasFailed ? undefined : piece
    if (piece === undefined || !isReadable(replica) || log.truncationCount !== truncationCount)
      return empty
    return verifiedPrefix(piece.batches, { baseOffset, endOffset }, (first, last, leaderEpoch) => {
      const offset = firstRetainedOffset(log, first, last)
      // Records with the same offset and epoch are equal, and so are all before them (KIP-101).
      if (!log.damage.isSkipped(offset))
        return offset < log.logStartOffset || leaderEpoch === replica.epochOf(offset)
      if (witnessOf(log, offset) !== witnessOffset) return false
      const epoch = replica.epochOf(witnessOffset)
      if (witnessOffset > offset) return epoch === piece.witnessEpoch || epoch === leaderEpoch
      // The damage reaches the end of the log, so the witness precedes it. If the lost records were
      // committed, a complete replica has the same ones. If not, any records may replace them,
      // provided that both logs agree up to the witness.
      const hasSamePrefix = witnessOffset < log.logStartOffset || epoch === piece.witnessEpoch
      return this.peer.isComplete && hasSamePrefix
    })
  }
}

/** The nearest offset whose epoch is known: at or after `offset` if possible, or else before it. */
function witnessOf({ damage, logEndOffset }: Log, offset: bigint): bigint {
  const { baseOffset, endOffset } = damage.skippedAround(offset)
  return endOffset < logEndOffset ? endOffset : baseOffset - 1n
}

/**
 * Returns the leading batches that are valid and fit `range`. An empty batch (a filler), which
 * compaction leaves in place of removed ones, may reach beyond the range and is cut to fit.
 */
function verifiedPrefix(
  batches: Buffer,
  range: OffsetRange,
  matchesEpochs: (baseOffset: bigint, lastOffset: bigint, leaderEpoch: number) => boolean,
): Buffer {
  const verified: Buffer[] = []
  let offset = range.baseOffset
  for (const batch of batchesOf(batches)) {
    if (batch.length < batchHeaderBytes || magicAt(batch, 0) !== 2) break
    const { baseOffset, lastOffset, leaderEpoch, recordCount } = readBatchHeader(batch)
    const last = min(lastOffset, range.endOffset - 1n)
    if (baseOffset > offset || last < offset || !isCrcValid(batch, 0, batch.length)) break
    const isWhole = baseOffset === offset && lastOffset === last
    if ((!isWhole && recordCount > 0) || !matchesEpochs(offset, last, leaderEpoch)) break
    const lastOffsetDelta = Number(last - offset)
    verified.push(
      isWhole ? batch : fillerBatch({ baseOffset: offset, lastOffsetDelta, leaderEpoch }),
    )
    offset = last + 1n
  }
  return Buffer.concat(verified)
}
