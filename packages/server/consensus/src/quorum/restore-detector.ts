/**
 * Detects that this node's metadata log was restored from an older copy. Such a node has forgotten
 * votes and entries, so Raft must not trust it (rule R15 in docs/internals/REPLICATION.md).
 *
 * A node raises the storage stamp on its disk as it writes, and then reports it to the controller.
 * Every Raft message carries the latest stamp that the sender knows of its receiver. A receiver
 * with a lower stamp on disk has gone back in time. See docs/internals/RESTORED-STORAGE.md.
 */
import { max } from '@naru/base'
import { decodeMetadataRecords, type MetadataImage, reportedStamp } from '@naru/metadata'
import type { Entry, ReplicaKey } from '@naru/raft'
import type { PeerMessage } from '../peers/raft-wire.ts'
import type { RaftNode } from './raft-node.ts'
import { nodeOf } from './replica-key.ts'

/** What the files of the local metadata log say about its age. */
export interface LocalStamp {
  /** The current storage stamp, or 0. */
  readonly stamp: bigint
  /** Why the log was known at startup to be a copy, if it was. */
  readonly restoredReason: string | undefined
  /** Whether the only such evidence is that the files were copied after a clean stop. */
  readonly isCleanCopy: boolean
}

export interface RestoreDetectorOptions {
  /** If omitted, the log is never compared with the stamp that peers know. */
  readonly localStamp?: LocalStamp | undefined
  readonly image: MetadataImage
}

/** Larger entries are not searched for stamps. A report of 400 log directories still fits. */
const maxReportBytes = 16 << 10

export class RestoreDetector {
  readonly #options: RestoreDetectorOptions
  /**
   * The stamps in the entries on disk. The image lacks them until there is a leader, but they are
   * needed during the election.
   */
  readonly #stored: ReadonlyMap<ReplicaKey, bigint>
  /**
   * Whether the copy was already detected. The local stamp stays low until the broker registers, so
   * every further message would otherwise start the recovery again.
   */
  #isDetected: boolean

  constructor(options: RestoreDetectorOptions, storedEntries: readonly Entry[]) {
    this.#options = options
    this.#stored = new Map(stampsIn(storedEntries))
    this.#isDetected = options.localStamp?.restoredReason !== undefined
  }

  /** The latest stamp that `replica` is known to have reached. */
  stampOf(replica: ReplicaKey): bigint {
    const applied = reportedStamp(this.#options.image, nodeOf(replica), replica)
    return max(applied, this.#stored.get(replica) ?? 0n)
  }

  /** Whether the sender has seen a later stamp than this replica's log has. */
  isOutdatedBy({ toStamp = 0n }: PeerMessage): boolean {
    const stamp = this.#options.localStamp?.stamp ?? toStamp
    return stamp < toStamp
  }

  /** Returns how a message to this replica proves that its log is an older copy, if it does. */
  inspect(message: PeerMessage, raft: RaftNode['raft']): string | undefined {
    if (this.isOutdatedBy(message) && !this.#isDetected) {
      this.#isDetected = true
      const { from, toStamp } = message
      return `its stamp is ${this.#options.localStamp?.stamp}, but ${from} has seen stamp ${toStamp}`
    }
    if (message.type !== 'heartbeat' || message.term < raft.term || raft.isRecovering)
      return undefined
    // The commit index of a heartbeat is capped at what this replica has acknowledged.
    const { lastIndex } = raft.log
    if (message.commitIndex <= lastIndex) return undefined
    return `it ends at entry ${lastIndex}, but had acknowledged entry ${message.commitIndex}`
  }
}

/** Yields each reported storage id with its stamp, oldest first. */
function* stampsIn(entries: readonly Entry[]): Generator<readonly [string, bigint]> {
  for (const entry of entries) {
    if (entry.kind !== 'data' || entry.payload.length > maxReportBytes) continue
    for (const record of decodeMetadataRecords(entry.payload)) {
      if (record.type !== 'storageStamps') continue
      for (const { storageId, stamp } of record.stamps) yield [storageId, stamp]
    }
  }
}
