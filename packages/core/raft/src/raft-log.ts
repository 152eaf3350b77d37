/**
 * The in-memory log since the last compaction, durable up to `durableIndex`.
 * Invariants: base <= commitIndex, base <= durableIndex, and
 * applyingIndex <= commitIndex.
 */
import { assert, copyBytes, max, min } from '@naru/base'
import { type Entry, entryBytes, type Snapshot } from './entry.ts'

interface Base {
  readonly index: bigint
  readonly term: bigint
}

interface InFlightWrite {
  /** The index that becomes durable when the write completes. Lowered on truncation. */
  validTo: bigint
}

export class RaftLog {
  #base: Base
  #entries: Entry[]
  #durableIndex: bigint
  #commitIndex: bigint
  #applyingIndex: bigint
  #unsavedFrom: bigint
  #saving: InFlightWrite | undefined

  /** `entries` must be durable and contiguous from `base`. */
  constructor(base: Base, entries: readonly Entry[]) {
    this.#base = { index: base.index, term: base.term }
    this.#entries = entries.map(withOwnPayload)
    entries.forEach((entry, position) => {
      assert(
        entry.index === base.index + BigInt(position + 1),
        `The stored log has a gap before entry ${entry.index}`,
      )
    })
    this.#durableIndex = this.lastIndex
    this.#unsavedFrom = this.lastIndex + 1n
    this.#commitIndex = base.index
    this.#applyingIndex = base.index
  }

  /** The last compacted index. */
  get baseIndex(): bigint {
    return this.#base.index
  }

  get lastIndex(): bigint {
    return this.#base.index + BigInt(this.#entries.length)
  }

  get lastTerm(): bigint {
    return this.#entries.at(-1)?.term ?? this.#base.term
  }

  get durableIndex(): bigint {
    return this.#durableIndex
  }

  get commitIndex(): bigint {
    return this.#commitIndex
  }

  /** The last index returned by `takeCommitted` or covered by a snapshot. */
  get applyingIndex(): bigint {
    return this.#applyingIndex
  }

  get hasUnsaved(): boolean {
    return this.#unsavedFrom <= this.lastIndex
  }

  /** Undefined beyond the end and below the base. */
  termAt(index: bigint): bigint | undefined {
    if (index === this.#base.index) return this.#base.term
    return this.entryAt(index)?.term
  }

  entryAt(index: bigint): Entry | undefined {
    if (index <= this.#base.index) return undefined
    return this.#entries[Number(index - this.#base.index - 1n)]
  }

  matches(index: bigint, term: bigint): boolean {
    return this.termAt(index) === term
  }

  /**
   * Whether a log ending at (lastIndex, lastTerm) is at least as up to date as this one (Raft
   * §5.4.1).
   */
  isUpToDate(lastIndex: bigint, lastTerm: bigint): boolean {
    if (lastTerm !== this.lastTerm) return lastTerm > this.lastTerm
    return lastIndex >= this.lastIndex
  }

  /**
   * The largest index at or below `index` whose term is at most `term`: nothing above it can match
   * a log that has `term` there.
   */
  lastAtOrBelow(index: bigint, term: bigint): bigint {
    let candidate = min(index, this.lastIndex)
    while (candidate > this.#base.index && (this.termAt(candidate) as bigint) > term) candidate--
    return max(candidate, this.#base.index)
  }

  /** Adds entries that continue the log. */
  append(entries: readonly Entry[]): void {
    for (const entry of entries) {
      assert(
        entry.index === this.lastIndex + 1n,
        `Entry ${entry.index} leaves a gap after ${this.lastIndex}`,
      )
      assert(
        entry.term >= this.lastTerm,
        `Entry term must be >= ${this.lastTerm}, got ${entry.term}`,
      )
      this.#entries.push(withOwnPayload(entry))
    }
  }

  /**
   * Merges the leader's entries, which must follow a matching entry. Matching entries are kept, and
   * the log is truncated at the first conflict (Raft §5.3). Returns the first truncated index, if
   * any.
   */
  merge(entries: readonly Entry[]): bigint | undefined {
    const firstNew = entries.findIndex((entry) => !this.matches(entry.index, entry.term))
    if (firstNew < 0) return undefined
    const from = (entries[firstNew] as Entry).index
    const truncatedFrom = from <= this.lastIndex ? from : undefined
    if (truncatedFrom !== undefined) this.#truncate(truncatedFrom)
    this.append(entries.slice(firstNew))
    return truncatedFrom
  }

  /** Entries starting at `from`, up to `maxBytes`. The first entry may exceed the limit. */
  slice(from: bigint, maxBytes: number): Entry[] {
    const result: Entry[] = []
    let bytes = 0
    for (let entry = this.entryAt(from); entry; entry = this.entryAt(entry.index + 1n)) {
      bytes += entryBytes(entry)
      if (result.length > 0 && bytes > maxBytes) break
      result.push(entry)
    }
    return result
  }

  commitTo(index: bigint): boolean {
    if (index <= this.#commitIndex) return false
    assert(index <= this.lastIndex, `Cannot commit ${index}: the log ends at ${this.lastIndex}`)
    this.#commitIndex = index
    return true
  }

  /** Returns the next committed entries to apply, up to `maxBytes`; by default durable ones. */
  takeCommitted(maxBytes: number, { includesUnsaved = false } = {}): Entry[] {
    const end = includesUnsaved ? this.#commitIndex : min(this.#commitIndex, this.#durableIndex)
    if (end <= this.#applyingIndex) return []
    const entries = this.slice(this.#applyingIndex + 1n, maxBytes).filter(
      ({ index }) => index <= end,
    )
    this.#applyingIndex += BigInt(entries.length)
    return entries
  }

  /** Returns the entries to persist. Call `markSaved` when the write completes. */
  takeUnsaved(): Entry[] {
    assert(this.#saving === undefined, 'A log write is already in flight')
    this.#saving = { validTo: this.lastIndex }
    const from = Number(this.#unsavedFrom - this.#base.index - 1n)
    this.#unsavedFrom = this.lastIndex + 1n
    return this.#entries.slice(from)
  }

  markSaved(): void {
    assert(this.#saving !== undefined, 'No write is in flight')
    const { validTo } = this.#saving
    this.#saving = undefined
    if (validTo > this.#durableIndex) this.#durableIndex = validTo
  }

  /**
   * Drops entries up to `upTo`, which a snapshot covers. Entries not yet submitted for writing are
   * retained; otherwise the stored log would have a gap.
   */
  compact(upTo: bigint): void {
    assert(
      upTo <= this.#applyingIndex,
      `Cannot compact to ${upTo}: only ${this.#applyingIndex} was applied`,
    )
    const index = min(upTo, this.#unsavedFrom - 1n)
    if (index <= this.#base.index) return
    const term = this.termAt(index) as bigint
    this.#entries = this.#entries.slice(Number(index - this.#base.index))
    this.#base = { index, term }
  }

  /** Resets the log to a durable snapshot that it does not match. */
  restore({ index, term }: Snapshot): void {
    assert(
      index > this.#commitIndex,
      `Snapshot index ${index} must be > commit index ${this.#commitIndex}`,
    )
    this.#base = { index, term }
    this.#entries = []
    this.#durableIndex = index
    this.#commitIndex = index
    this.#applyingIndex = index
    this.#unsavedFrom = index + 1n
    if (this.#saving !== undefined) this.#saving.validTo = index
  }

  /** Advances to a durable, applied snapshot that matches the log. */
  fastForward(index: bigint): void {
    this.commitTo(index)
    if (this.#applyingIndex < index) this.#applyingIndex = index
    if (this.#durableIndex < index) this.#durableIndex = index
  }

  #truncate(from: bigint): void {
    assert(from > this.#commitIndex, `Entry ${from} conflicts with a committed one`)
    this.#entries.length = Number(from - this.#base.index - 1n)
    const last = from - 1n
    if (this.#durableIndex > last) this.#durableIndex = last
    if (this.#unsavedFrom > from) this.#unsavedFrom = from
    if (this.#saving !== undefined && this.#saving.validTo > last) this.#saving.validTo = last
  }
}

/** An entry stays until the next snapshot, so it must not retain a message or a pooled buffer. */
function withOwnPayload(entry: Entry): Entry {
  return entry.kind === 'data' ? { ...entry, payload: copyBytes(entry.payload) } : entry
}
