/**
 * The durable state of one Raft replica. A crash applies a prefix of the atomic stages of each
 * in-flight write, so no entry's term exceeds the persisted term.
 */
import { crc32c, max } from '@naru/base'
import type { SeededRandom } from '@naru/fakes'
import {
  type Entry,
  entriesAfter,
  type HardState,
  type Persist,
  type ReplicaKey,
  type Snapshot,
  type StoredState,
} from '@naru/raft'
import { checkInvariant } from '../raft/raft-oracle.ts'

/** The previous snapshot is retained because a transfer of it may be in flight. */
const retainedSnapshots = 2

interface StoredSnapshot {
  readonly snapshot: Snapshot
  readonly bytes: Buffer
}

export interface DiskWrite {
  readonly stages: readonly (() => void)[]
}

export class RaftDisk {
  readonly key: ReplicaKey
  hardState: HardState = { term: 0n, vote: undefined }
  entries: readonly Entry[] = []
  isRecovering = false
  isRestored = false
  recoveryEpoch = 0
  /** Set from a restore until the recovery, which starts only once the replica notices. */
  hasLostState = false
  /** Whether a process has the storage open. */
  isLocked = false
  received = Buffer.alloc(0)
  /** Most recently stored first. */
  #snapshots: readonly StoredSnapshot[] = []
  readonly #inFlight = new Set<DiskWrite>()
  /** Entries removed by a compaction that has not been synced yet. */
  #compacted: readonly Entry[] = []
  /** The index of an unreadable entry, detected at the next startup. */
  #corruptIndex: bigint | undefined
  /** Terms of the entries lost to corruption or a restore, by index, until recovery completes. */
  readonly #lost = new Map<bigint, bigint>()

  constructor(key: ReplicaKey) {
    this.key = key
  }

  get lastIndex(): bigint {
    const last = this.entries.at(-1)?.index ?? 0n
    const covered = this.#latestSnapshot?.index ?? 0n
    return max(last, covered)
  }

  /** Whether the entry is in the log, covered by a snapshot, or lost and being recovered. */
  contains(index: bigint, term: bigint): boolean {
    if (this.#lost.get(index) === term) return true
    if (index <= (this.#latestSnapshot?.index ?? 0n)) return true
    const first = this.entries[0]?.index ?? 0n
    return this.entries[Number(index - first)]?.term === term
  }

  /** Selected by index, since an older local snapshot may be stored after a received one. */
  get #latestSnapshot(): Snapshot | undefined {
    const all = this.#snapshots.map(({ snapshot }) => snapshot)
    return all.sort((a, b) => (a.index > b.index ? -1 : 1))[0]
  }

  begin(stages: DiskWrite['stages']): DiskWrite {
    const write = { stages }
    this.#inFlight.add(write)
    return write
  }

  complete(write: DiskWrite): void {
    this.#inFlight.delete(write)
    for (const stage of write.stages) stage()
  }

  /** Simulates a process crash or power loss. */
  interrupt(random: SeededRandom, { isPowerLost }: { isPowerLost: boolean }): void {
    for (const { stages } of this.#inFlight) {
      for (const stage of stages.slice(0, random.below(stages.length + 1))) stage()
    }
    this.#inFlight.clear()
    if (isPowerLost && random.chance(0.5)) this.#undoCompaction()
    this.#compacted = []
    this.isLocked = false
  }

  /** Corrupts the entry `distance` before the last, making the log unreadable from there. */
  corrupt(distance: number): void {
    const entry = this.entries.at(-1 - distance) ?? this.entries[0]
    if (entry !== undefined) this.#corruptIndex = entry.index
  }

  /** Copies the durable state. The returned function restores it to a disk that is not in use. */
  backUp(): (target?: RaftDisk) => void {
    const { hardState, entries, isRecovering, isRestored, recoveryEpoch } = this
    const snapshots = this.#snapshots
    return (target = this) => {
      for (const { index, term } of target.entries) target.#lost.set(index, term)
      Object.assign(target, { hardState, entries, isRecovering, isRestored, recoveryEpoch })
      target.#snapshots = snapshots
      target.hasLostState = true
    }
  }

  /** Returns the state recovered at startup. */
  open(): StoredState {
    this.isLocked = true
    this.received = Buffer.alloc(0)
    const snapshot = this.#latestSnapshot
    const corruptIndex = this.#corruptIndex
    this.#corruptIndex = undefined
    let readable = this.entries
    if (corruptIndex !== undefined) {
      readable = readable.filter(({ index }) => index < corruptIndex)
      for (const { index, term } of this.entries.slice(readable.length)) this.#lost.set(index, term)
      this.isRecovering = true
      this.recoveryEpoch++
    }
    const isGap = (readable[0]?.index ?? 0n) > (snapshot?.index ?? 0n) + 1n
    checkInvariant(
      !isGap,
      'no gap after the snapshot',
      () => `log of ${this.key} starts at index ${readable[0]?.index}`,
    )
    this.entries = snapshot === undefined ? readable : entriesAfter(snapshot, readable)
    const { hardState, entries, isRecovering, isRestored, recoveryEpoch } = this
    return { hardState, snapshot, entries, isRecovering, isRestored, recoveryEpoch }
  }

  stagesOf({ hardState, reset, entries }: Persist): (() => void)[] {
    const stages: (() => void)[] = []
    if (hardState !== undefined) stages.push(() => this.#writeHardState(hardState))
    if (reset !== undefined || entries.length > 0) {
      stages.push(() => this.#writeEntries(reset === undefined ? this.entries : [], entries))
    }
    return stages
  }

  markRestored(recoveryEpoch: number): void {
    this.isRecovering = true
    this.isRestored = true
    this.recoveryEpoch = recoveryEpoch
  }

  markRecovered(): void {
    this.isRecovering = false
    this.isRestored = false
    this.hasLostState = false
    this.#lost.clear()
  }

  compact(index: bigint): void {
    this.#compacted = [...this.#compacted, ...this.entries.filter((entry) => entry.index <= index)]
    this.entries = this.entries.filter((entry) => entry.index > index)
  }

  saveSnapshot(snapshot: Snapshot, state: Buffer): void {
    const bytes = Buffer.concat([Buffer.alloc(4), state])
    bytes.writeUInt32BE(crc32c(state))
    const others = this.#snapshots.filter((stored) => stored.snapshot.index !== snapshot.index)
    this.#snapshots = [{ snapshot, bytes }, ...others].slice(0, retainedSnapshots)
  }

  /** Returns a snapshot in its transfer format: checksum, then state. */
  snapshotBytes(index: bigint): Buffer | undefined {
    return this.#snapshots.find(({ snapshot }) => snapshot.index === index)?.bytes
  }

  #writeHardState(hardState: HardState): void {
    const { term, vote } = this.hardState
    const isMonotonic =
      hardState.term > term ||
      (hardState.term === term && (vote === undefined || hardState.vote === vote))
    checkInvariant(isMonotonic, 'term and vote never regress', () => `${this.key}: ${term}/${vote}`)
    this.hardState = hardState
  }

  #writeEntries(existing: readonly Entry[], entries: readonly Entry[]): void {
    const [first] = entries
    const before =
      first === undefined ? existing : existing.filter(({ index }) => index < first.index)
    this.entries = [...before, ...entries]
    // This sync also makes earlier compactions durable.
    this.#compacted = []
  }

  #undoCompaction(): void {
    const last = this.#compacted.at(-1)?.index
    if (last !== undefined && (this.entries[0]?.index ?? last + 1n) === last + 1n) {
      this.entries = [...this.#compacted, ...this.entries]
    }
  }
}

/** Extracts the state from a transferred snapshot; undefined if the checksum does not match. */
export function decodeSnapshot(bytes: Buffer | undefined): Buffer | undefined {
  if (bytes === undefined || bytes.length < 4) return undefined
  const state = bytes.subarray(4)
  return crc32c(state) === bytes.readUInt32BE(0) ? state : undefined
}
