/**
 * The leader epoch cache: the start offset of each epoch, used to detect log divergence (KIP-101).
 * The numbered rules are in docs/internals/REPLICATION.md.
 */
import { assert, firstIndexWhere, min } from '@naru/base'
import { type KafkaError, kafkaErrors } from '@naru/model'

export interface EpochStart {
  readonly epoch: number
  readonly startOffset: bigint
}

export class LeaderEpochs {
  /** Strictly increasing in both epoch and offset. */
  #entries: EpochStart[] = []

  get entries(): readonly EpochStart[] {
    return this.#entries
  }

  get latest(): number | undefined {
    return this.#entries.at(-1)?.epoch
  }

  /** Records from `startOffset` on belong to `epoch`. */
  assign(epoch: number, startOffset: bigint): void {
    const last = this.#entries.at(-1)
    if (last?.epoch === epoch) return
    if (last !== undefined && epoch < last.epoch && last.startOffset < startOffset) return
    assert(
      startOffset >= 0n,
      () => `Start offset of leader epoch ${epoch} must be >= 0, got ${startOffset}`,
    )
    // Drop epochs without records. A follower may have led such an epoch and only now receive the
    // rest of an earlier one.
    this.#entries = this.#entries.filter((entry) => entry.startOffset < startOffset)
    if (epoch > (this.latest ?? -1)) this.#entries.push({ epoch, startOffset })
  }

  /**
   * The largest known epoch at or below `epoch`, with its exclusive end offset (KIP-279). An epoch
   * older than the cache ends at the first cached start offset. Undefined for an epoch newer than
   * the cache.
   */
  endOffsetOf(
    epoch: number,
    logEndOffset: bigint,
  ): { epoch: number; endOffset: bigint } | undefined {
    const { latest } = this
    if (epoch === -1 || latest === undefined || epoch > latest) return undefined
    const index = this.#entries.findLastIndex((entry) => entry.epoch <= epoch)
    const endOffset = this.#entries[index + 1]?.startOffset ?? logEndOffset
    return { epoch: this.#entries[index]?.epoch ?? epoch, endOffset }
  }

  /** The epoch in which the record at `offset` was written. */
  epochOf(offset: bigint): number | undefined {
    const entries = this.#entries
    const isLater = (index: number) => (entries[index] as EpochStart).startOffset > offset
    return entries[firstIndexWhere(entries.length, isLater) - 1]?.epoch
  }

  clear(): void {
    this.#entries = []
  }

  /** Drops the epochs that begin at or after the new end of the log. */
  truncateEnd(endOffset: bigint): void {
    this.#entries = this.#entries.filter((entry) => entry.startOffset < endOffset)
  }

  /**
   * Drops the epochs that end at or before the new start of the log. A tiered log keeps that of the
   * preceding record, to validate a consumer at its start without the remote log (KIP-320).
   */
  truncateStart(logStartOffset: bigint, { isTiered = false } = {}): void {
    const startOffset = isTiered ? logStartOffset - 1n : logStartOffset
    const retained = this.#entries.filter((entry) => entry.startOffset > startOffset)
    const containing = this.#entries.findLast((entry) => entry.startOffset <= startOffset)
    this.#entries =
      containing === undefined ? retained : [{ ...containing, startOffset }, ...retained]
  }
}

/**
 * The diverging epoch: the largest epoch that both logs may share, with its end offset on the
 * leader. Undefined if the follower's log is a prefix of the leader's (rule D3). Equal end offsets
 * alone do not imply matching logs.
 */
export function divergence(
  leader: LeaderEpochs,
  leaderEndOffset: bigint,
  { lastEpoch, logEndOffset }: { lastEpoch: number; logEndOffset: bigint },
): { epoch: number; endOffset: bigint } | undefined {
  if (lastEpoch === -1 && logEndOffset <= leaderEndOffset) return undefined
  const end = leader.endOffsetOf(lastEpoch, leaderEndOffset) ?? {
    epoch: leader.latest ?? -1,
    endOffset: leaderEndOffset,
  }
  return end.epoch === lastEpoch && logEndOffset <= end.endOffset ? undefined : end
}

/**
 * The follower's truncation offset for the diverging epoch `end` returned by the leader (rule D4).
 */
export function truncationOffset(
  follower: LeaderEpochs,
  logEndOffset: bigint,
  end: { epoch: number; endOffset: bigint },
): bigint {
  const local = follower.endOffsetOf(end.epoch, logEndOffset)
  if (local === undefined) return min(end.endOffset, logEndOffset)
  if (local.epoch !== end.epoch) return local.endOffset
  return min(local.endOffset, end.endOffset)
}

/** Validates a request's leader epoch against the local one (KIP-320). -1 skips the check. */
export function epochError(localEpoch: number, requestEpoch: number): KafkaError | undefined {
  if (requestEpoch === -1 || requestEpoch === localEpoch) return undefined
  return requestEpoch < localEpoch
    ? kafkaErrors.FENCED_LEADER_EPOCH
    : kafkaErrors.UNKNOWN_LEADER_EPOCH
}

/** Encodes `leader-epoch-checkpoint`: version, count, then one epoch and start offset per line. */
export function encodeLeaderEpochs(entries: readonly EpochStart[]): Buffer {
  const lines = entries.map((entry) => `${entry.epoch} ${entry.startOffset}\n`)
  return Buffer.from(`0\n${entries.length}\n${lines.join('')}`)
}

/** Undefined if the checkpoint is truncated or malformed. */
export function decodeLeaderEpochs(bytes: Buffer): EpochStart[] | undefined {
  const lines = bytes.toString('utf8').split('\n')
  const count = Number(lines[1])
  if (lines[0] !== '0' || !Number.isInteger(count) || lines.length < count + 2) return undefined
  const entries: EpochStart[] = []
  for (const line of lines.slice(2, count + 2)) {
    const match = /^(\d+) (\d+)$/.exec(line)
    if (match === null) return undefined
    entries.push({ epoch: Number(match[1]), startOffset: BigInt(match[2] as string) })
  }
  return entries
}
