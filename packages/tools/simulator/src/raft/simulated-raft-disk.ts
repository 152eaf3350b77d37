/** The disk of a replica. Writes are atomic. */
import { max } from '@naru/base'
import { type Entry, entriesAfter, type HardState, type Persist, type Snapshot } from '@naru/raft'
import { chainHash, checkInvariant, type RaftOracle } from './raft-oracle.ts'

export class SimulatedDisk {
  hardState: HardState = { term: 0n, vote: undefined }
  snapshot: (Snapshot & { readonly hash: number }) | undefined
  /** The entries after `baseIndex`. */
  entries: Entry[] = []
  baseIndex = 0n
  /** The prefix hash of each entry, parallel to `entries`. */
  #hashes: number[] = []
  isRecovering = false
  isRestored = false
  recoveryEpoch = 0
  /** Terms of the entries lost to corruption or a restore, by index, until recovery completes. */
  readonly #lost = new Map<bigint, bigint>()
  readonly #key: string
  readonly #oracle: RaftOracle

  constructor(key: string, oracle: RaftOracle) {
    this.#key = key
    this.#oracle = oracle
  }

  get lastIndex(): bigint {
    const last = this.entries.at(-1)?.index ?? 0n
    const covered = this.snapshot?.index ?? 0n
    return max(last, covered)
  }

  /** Whether the entry is in the log, covered by the snapshot, or lost and being recovered. */
  contains(index: bigint, term: bigint): boolean {
    if (this.isRecovering && this.#lost.get(index) === term) return true
    if (index <= (this.snapshot?.index ?? 0n)) return true
    return this.entries[Number(index - this.baseIndex - 1n)]?.term === term
  }

  write({ hardState, reset, entries }: Persist): void {
    if (hardState !== undefined) this.#writeHardState(hardState)
    if (reset !== undefined) this.#startAt(reset.index)
    for (const entry of entries) this.#append(entry)
  }

  /** Stores a snapshot after checking it against the committed entries. */
  install(snapshot: Snapshot & { readonly hash: number }): void {
    const hash = this.#oracle.hashAt(snapshot.index)
    checkInvariant(
      hash === snapshot.hash,
      'snapshot matches the committed log',
      () => `${this.#key} at ${snapshot.index}`,
    )
    this.snapshot = snapshot
  }

  /** Drops the entries up to and including `index`. */
  compact(index: bigint): void {
    const drop = Number(index - this.baseIndex)
    if (drop <= 0 || drop > this.entries.length) return
    this.entries = this.entries.slice(drop)
    this.#hashes = this.#hashes.slice(drop)
    this.baseIndex = index
  }

  /** Returns the state recovered at startup: the snapshot and the entries that extend it. */
  load() {
    const { hardState, snapshot, isRecovering, isRestored, recoveryEpoch } = this
    if (snapshot !== undefined) {
      if (entriesAfter(snapshot, this.entries).length === 0) this.#startAt(snapshot.index)
      else this.compact(snapshot.index)
    }
    return {
      hardState,
      snapshot,
      entries: [...this.entries],
      isRecovering,
      isRestored,
      recoveryEpoch,
    }
  }

  /** Corrupts the last `count` entries, so that the replica restarts in recovery. */
  corrupt(count: number): void {
    const minRetained = Number((this.snapshot?.index ?? 0n) - this.baseIndex)
    const retained = Math.max(0, minRetained, this.entries.length - count)
    for (const { index, term } of this.entries.slice(retained)) this.#lost.set(index, term)
    this.#truncate(retained)
    this.isRecovering = true
    this.recoveryEpoch++
  }

  /** Copies the disk. The returned function restores it, and starts a recovery. */
  backUp(): () => void {
    const { hardState, snapshot, baseIndex } = this
    const [entries, hashes] = [[...this.entries], [...this.#hashes]]
    return () => {
      for (const { index, term } of this.entries) this.#lost.set(index, term)
      Object.assign(this, { hardState, snapshot, baseIndex, entries })
      this.#hashes = hashes
      this.isRecovering = true
      this.isRestored = true
      this.recoveryEpoch++
    }
  }

  markRecovered(): void {
    this.isRecovering = false
    this.isRestored = false
    this.#lost.clear()
  }

  #writeHardState(hardState: HardState): void {
    const { term, vote } = this.hardState
    const isMonotonic =
      hardState.term > term ||
      (hardState.term === term && (vote === undefined || hardState.vote === vote))
    checkInvariant(
      isMonotonic,
      'term and vote never regress',
      () => `${this.#key}: ${term}/${vote}`,
    )
    this.hardState = hardState
  }

  #append(entry: Entry): void {
    this.#truncate(Number(entry.index - this.baseIndex - 1n))
    const before = this.#hashes.at(-1) ?? this.#oracle.hashAt(this.baseIndex) ?? 0
    const hash = chainHash(before, entry)
    this.#oracle.recordWrite(this.#key, entry, hash)
    this.entries.push(entry)
    this.#hashes.push(hash)
  }

  #startAt(index: bigint): void {
    this.#truncate(0)
    this.baseIndex = index
  }

  #truncate(count: number): void {
    this.entries.length = Math.min(this.entries.length, count)
    this.#hashes.length = this.entries.length
  }
}
