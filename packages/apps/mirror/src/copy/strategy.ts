/**
 * The interface between copier.ts and the two ways to write a copy: at the original offsets
 * (preserving-copy.ts) or at new ones (transactional-copy.ts).
 */
import type { Client, IsolationLevel } from '@naru/client'
import type { FetchedBatches } from '@naru/client/internal'
import type { Link } from '../store.ts'

export interface MirroredPartition {
  readonly link: Link
  readonly partition: number
}

/** The position of a partition of which nothing has been copied. */
export function initialOffsetOf({ link, partition }: MirroredPartition): bigint {
  return BigInt(link.startOffsets?.[partition] ?? 0)
}

export interface SourcePosition {
  /** The next offset to copy. */
  readonly offset: bigint
  /** The source's leader epoch before `offset`, or -1. Detects truncation (KIP-320). */
  readonly leaderEpoch: number
}

/** The copying of one partition, until its first failure. */
export interface PartitionCopy extends SourcePosition {
  /** The offsets before `offset` that the source deleted before they were copied. */
  readonly skippedOffsets: bigint
  /** Whether nothing has been copied yet. */
  readonly isEmpty: boolean
  /** Writes the next batches. The calls of one tick may share a transaction. */
  write(fetched: readonly FetchedBatches[]): Promise<void>
}

/** How a mirror writes to the target. It must tolerate a second worker on the same partition. */
export interface CopyStrategy extends AsyncDisposable {
  readonly isolationLevel: IsolationLevel
  /** Finds where to continue, which is not before `sourceStart`, the source's log start offset. */
  resume(partition: MirroredPartition, source: Client, sourceStart: bigint): Promise<PartitionCopy>
}
