/**
 * Durable storage of a replica. An operation is durable once it resolves; any failure is fatal
 * (R13). The numbered rules are in docs/internals/REPLICATION.md.
 */
import type { Persist, ReplicaKey, Snapshot, StoredState } from '@naru/raft'

export interface RaftStorage extends AsyncDisposable {
  /** The state loaded at startup. */
  readonly stored: StoredState
  /**
   * Persists the hard state, the log reset and the entries, which overwrite the log from their
   * first index.
   */
  persist(write: Persist): Promise<void>
  /** Records that the storage is an older copy, and that its recovery has begun (R15). */
  markRestored(recoveryEpoch: number): Promise<void>
  /** Records that all lost entries have been recovered. */
  markRecovered(): Promise<void>
  /** Deletes the entries up to `index`, which a snapshot must cover. */
  compact(index: bigint): Promise<void>
  /** Stores a snapshot, retaining the previous one. */
  saveSnapshot(snapshot: Snapshot, data: Buffer): Promise<void>
  /** The state in a snapshot. Undefined if the snapshot is missing or corrupt. */
  loadSnapshot(index: bigint): Promise<Buffer | undefined>
  /** Reads a snapshot chunk. Undefined if the snapshot no longer exists. */
  readSnapshot(
    index: bigint,
    offset: number,
    maxBytes: number,
  ): Promise<{ data: Buffer; isLast: boolean } | undefined>
  /** Stores a received chunk. Offset 0 restarts the transfer. */
  receive(snapshot: Snapshot, offset: number, data: Buffer): Promise<void>
  /** Verifies and installs the received snapshot. Undefined if it is corrupt and must be resent. */
  finishReceived(snapshot: Snapshot): Promise<Buffer | undefined>
}

/** The voter set according to the persisted log. */
export function votersOf({ entries, snapshot }: StoredState): readonly ReplicaKey[] {
  const last = entries.findLast(({ kind }) => kind === 'voters')
  return last?.kind === 'voters' ? last.voters : (snapshot?.voters ?? [])
}
