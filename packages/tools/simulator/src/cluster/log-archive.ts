/**
 * Every entry that any replica ever appended, linked to its predecessor, to show where logs match
 * and where they diverge.
 */
import type { Entry, ReplicaKey } from '@naru/raft'
import { chainHash, checkInvariant } from '../raft/raft-oracle.ts'

export interface ArchivedEntry {
  readonly entry: Entry
  /** Hash of the log up to and including this entry. */
  readonly hash: number
  /** Undefined for the first entry. */
  readonly previous: ArchivedEntry | undefined
  /** The voter set in effect at this entry. */
  readonly voters: readonly ReplicaKey[]
}

export class LogArchive {
  readonly #entries = new Map<string, ArchivedEntry>()

  at(index: bigint, term: bigint): ArchivedEntry | undefined {
    return this.#entries.get(`${index}/${term}`)
  }

  /** Checks log matching: the same index and term imply the same prefix (Raft §5.3). */
  add(replica: ReplicaKey, entry: Entry, previous: ArchivedEntry | undefined): ArchivedEntry {
    const previousIndex = previous?.entry.index ?? 0n
    checkInvariant(
      entry.index === previousIndex + 1n,
      'log is contiguous',
      () => `${replica} at ${entry.index}`,
    )
    const key = `${entry.index}/${entry.term}`
    const hash = chainHash(previous?.hash ?? 0, entry)
    const voters = entry.kind === 'voters' ? entry.voters : (previous?.voters ?? [])
    const existing = this.#entries.get(key) ?? { entry, hash, previous, voters }
    checkInvariant(
      existing.hash === hash && existing.previous === previous,
      'log matching',
      () => `${replica} at ${key}`,
    )
    this.#entries.set(key, existing)
    return existing
  }
}

/** A copy of one Raft core's log: the entries loaded at startup plus every requested write. */
export class LogView {
  readonly #archive: LogArchive
  readonly #replica: ReplicaKey
  readonly #entries = new Map<bigint, ArchivedEntry>()
  #lastIndex: bigint

  /** `base` is the last entry covered by the snapshot. */
  constructor(
    archive: LogArchive,
    replica: ReplicaKey,
    base: ArchivedEntry | undefined,
    entries: readonly Entry[],
  ) {
    this.#archive = archive
    this.#replica = replica
    this.#lastIndex = 0n
    if (base !== undefined) this.#put(base)
    this.append(entries)
  }

  get last(): ArchivedEntry | undefined {
    return this.#entries.get(this.#lastIndex)
  }

  /** Whether the log or its snapshot contains the entry. */
  contains({ entry: { index }, ...item }: ArchivedEntry): boolean {
    let cursor = this.#entries.get(index) ?? this.last
    while (cursor !== undefined && cursor.entry.index > index) cursor = cursor.previous
    return cursor?.hash === item.hash
  }

  at(index: bigint): ArchivedEntry | undefined {
    return this.#entries.get(index)
  }

  /** Appends `entries`, overwriting any existing suffix from their first index. */
  append(entries: readonly Entry[]): void {
    const [first] = entries
    if (first === undefined) return
    this.#truncate(first.index)
    for (const entry of entries) {
      this.#put(this.#archive.add(this.#replica, entry, this.#entries.get(entry.index - 1n)))
    }
  }

  /** Discards the log and restarts it after a snapshot. */
  reset(index: bigint, term: bigint): void {
    const base = this.#archive.at(index, term)
    checkInvariant(
      base !== undefined,
      'snapshot ends at a known entry',
      () => `${this.#replica} at ${index}/${term}`,
    )
    this.#entries.clear()
    this.#put(base as ArchivedEntry)
  }

  #put(item: ArchivedEntry): void {
    this.#entries.set(item.entry.index, item)
    this.#lastIndex = item.entry.index
  }

  #truncate(from: bigint): void {
    for (let index = from; index <= this.#lastIndex; index++) this.#entries.delete(index)
    this.#lastIndex = from - 1n
  }
}
