/**
 * All batches that any leader of a partition has committed. This append-only log is the reference
 * that replicas and clients are checked against. Only an unclean election revokes batches. Rule T4
 * is in docs/internals/TIERED-STORAGE.md.
 */
import { min } from '@naru/base'
import { hasDeleteHorizon, readBatchHeader } from '@naru/records'
import { checkInvariant } from '../raft/raft-oracle.ts'
import type { LogShadow, ShadowBatch } from './log-shadow.ts'

export class CommittedLog {
  readonly name: string
  readonly #batches: ShadowBatch[] = []
  /** The epoch of the last leader that replaced the log. */
  #leaderEpoch = -1
  /** The highest offset requested in DeleteRecords, or reached by retention. */
  deletedBefore = 0n
  /** Whether unclean elections are enabled. The log must then never be deleted or compacted. */
  allowsUncleanElections = false
  /** The leader epoch of the latest such election, or -1. */
  uncleanEpoch = -1
  /** By prefix hash, the batches that one leader has committed and another has lacked. */
  readonly revoked = new Map<number, ShadowBatch>()
  /** The highest end offset of a manifest in the bucket. */
  uploadedBefore = 0n
  /** The end of the records in shared objects, which permit no local deletion. */
  sharedBefore = 0n

  constructor(name: string) {
    this.name = name
  }

  get endOffset(): bigint {
    return this.#batches.at(-1)?.nextOffset ?? 0n
  }

  get batches(): readonly ShadowBatch[] {
    return this.#batches
  }

  /** Records that a leader has committed all batches below `highWatermark`. */
  recordCommit(source: string, shadow: LogShadow, highWatermark: bigint): void {
    const commonEnd = min(highWatermark, this.endOffset)
    this.#checkPrefix(source, shadow, commonEnd)
    if (highWatermark <= this.endOffset) return
    this.#batches.push(...shadow.between(this.endOffset, highWatermark))
    checkInvariant(
      this.endOffset === highWatermark,
      'leader has all records below its high watermark',
      () =>
        `${source} of ${this.name}: batches end at ${this.endOffset}, high watermark ${highWatermark}`,
    )
  }

  /** After an unclean election, a new leader's log replaces this one where they differ. */
  onLeader(leaderEpoch: number, shadow: LogShadow): void {
    const count = this.#batches.findIndex(
      ({ nextOffset, prefixHash }) => shadow.prefixHashAt(nextOffset) !== prefixHash,
    )
    const isLatest = leaderEpoch >= Math.max(this.uncleanEpoch, this.#leaderEpoch)
    if (isLatest) this.#leaderEpoch = leaderEpoch
    if (count < 0) return
    this.#revoke(this.#batches.slice(count))
    if (isLatest) this.#batches.length = count
  }

  /** A leader that an unclean election has deposed can still commit. */
  recordDeposedCommit(shadow: LogShadow, highWatermark: bigint): void {
    const batches = shadow.between(0n, highWatermark)
    this.#revoke(batches.filter((it) => this.prefixHashAt(it.nextOffset) !== it.prefixHash))
  }

  /** Checks that a follower's log matches the committed log below its high watermark. */
  checkFollower(source: string, shadow: LogShadow, highWatermark: bigint): void {
    checkInvariant(
      highWatermark <= this.endOffset,
      'follower high watermark covers only committed records',
      () => `${source} of ${this.name}: ${highWatermark} beyond ${this.endOffset}`,
    )
    const boundary = this.#floorToBatch(highWatermark)
    checkInvariant(
      boundary === highWatermark || highWatermark <= this.deletedBefore,
      'follower high watermark is at a batch boundary or a deleted offset',
      () => `${source} of ${this.name}: ${highWatermark} is within the batch at ${boundary}`,
    )
    if (boundary > shadow.startOffset) this.#checkPrefix(source, shadow, boundary)
  }

  /** Whether the committed log is a prefix of `shadow`. */
  isPrefixOf(shadow: LogShadow): boolean {
    return (
      shadow.endOffset >= this.endOffset && shadow.prefixHashAt(this.endOffset) === this.#prefixHash
    )
  }

  /** Undoes compaction, so that replicas stay comparable. Consumers check what it retains. */
  originalsOf(batch: Buffer): readonly Buffer[] {
    const { baseOffset, lastOffset, leaderEpoch, ...header } = readBatchHeader(batch)
    if (header.recordCount > header.lastOffsetDelta && !hasDeleteHorizon(header.attributes))
      return [batch]
    const originals = this.#batches.filter(
      (original) =>
        original.baseOffset >= baseOffset &&
        original.baseOffset <= lastOffset &&
        original.leaderEpoch === leaderEpoch,
    )
    checkInvariant(
      originals.at(-1)?.nextOffset === lastOffset + 1n,
      'only committed batches are compacted',
      () => `${this.name} from ${baseOffset} to ${lastOffset}`,
    )
    return originals.map(({ bytes }) => bytes)
  }

  /** Checks that a consumed batch equals the committed batch at its offset. */
  checkConsumed(source: string, bytes: Buffer, baseOffset: bigint): void {
    const batch = this.#batches.find((candidate) => candidate.baseOffset === baseOffset)
    checkInvariant(
      batch?.bytes.equals(bytes) === true,
      'consumed batches match the committed log',
      () => `${source} of ${this.name} at ${baseOffset}, committed to ${this.endOffset}`,
    )
  }

  /** The hash of all batches below `offset`; undefined unless it is a batch boundary. */
  prefixHashAt(offset: bigint): number | undefined {
    if (offset === 0n) return 1
    return this.#batches.findLast(({ nextOffset }) => nextOffset === offset)?.prefixHash
  }

  /** Whether a producer's batch was committed and then covered by a DeleteRecords request. */
  isDeleted(producerId: bigint, baseSequence: number): boolean {
    const batch = this.#batches.findLast(({ bytes }) => {
      const header = readBatchHeader(bytes)
      return header.producerId === producerId && header.baseSequence === baseSequence
    })
    return batch !== undefined && batch.nextOffset <= this.deletedBefore
  }

  /** Rule T4: a replica may also delete the records that are in the bucket. */
  checkLocalStartOffset(source: string, startOffset: bigint): void {
    if (startOffset > this.uploadedBefore) this.checkStartOffset(source, startOffset)
  }

  /** Checks that a log start offset does not exceed the requested deletion offset. */
  checkStartOffset(source: string, logStartOffset: bigint): void {
    checkInvariant(
      logStartOffset <= this.deletedBefore,
      'records are deleted only on request',
      () =>
        `${source} of ${this.name}: log start offset ${logStartOffset}, expected <= ${this.deletedBefore}`,
    )
  }

  #revoke(batches: readonly ShadowBatch[]): void {
    for (const batch of batches) this.revoked.set(batch.prefixHash, batch)
  }

  #checkPrefix(source: string, shadow: LogShadow, endOffset: bigint): void {
    const expected = this.prefixHashAt(endOffset)
    checkInvariant(
      expected !== undefined && shadow.prefixHashAt(endOffset) === expected,
      'committed records never change',
      () => `${source} of ${this.name} below ${endOffset}, its log ends at ${shadow.endOffset}`,
    )
  }

  /** Rounds `offset` down to a batch boundary. */
  #floorToBatch(offset: bigint): bigint {
    return this.#batches.findLast(({ nextOffset }) => nextOffset <= offset)?.nextOffset ?? 0n
  }

  get #prefixHash(): number {
    return this.#batches.at(-1)?.prefixHash ?? 1
  }
}
