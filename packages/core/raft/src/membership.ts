/**
 * The successive voter sets. A change takes effect when appended and is reverted if its entry is
 * truncated (Raft thesis §4.1), so every set in the log is retained.
 */
import { assert } from '@naru/base'
import type { ReplicaKey } from './entry.ts'

interface VoterSet {
  readonly index: bigint
  readonly voters: readonly ReplicaKey[]
}

export class Membership {
  /** Ascending by index. The first set applies at the start of the log. */
  #sets: VoterSet[]

  constructor(base: VoterSet) {
    this.#sets = [base]
  }

  get voters(): readonly ReplicaKey[] {
    return this.#latest.voters
  }

  /** Index of the entry that holds the current voter set. */
  get index(): bigint {
    return this.#latest.index
  }

  isVoter(replica: ReplicaKey): boolean {
    return this.voters.includes(replica)
  }

  /** The voters after the entry at `index`. */
  at(index: bigint): readonly ReplicaKey[] {
    const set = this.#sets.findLast((candidate) => candidate.index <= index)
    assert(set !== undefined, `The voter set at index ${index} was compacted`)
    return set.voters
  }

  /** Whether `replica` is in the voter set at commit index `index` or in any later set. */
  mayVote(replica: ReplicaKey, index: bigint): boolean {
    const from = this.#sets.findLastIndex((set) => set.index <= index)
    return this.#sets.slice(Math.max(0, from)).some(({ voters }) => voters.includes(replica))
  }

  append(index: bigint, voters: readonly ReplicaKey[]): void {
    assert(index > this.index, `Voter set index must be > ${this.index}, got ${index}`)
    this.#sets.push({ index, voters: [...voters].sort() })
  }

  /** Removes the voter sets at or after `index`. */
  truncate(index: bigint): void {
    this.#sets = this.#sets.filter((set, position) => position === 0 || set.index < index)
  }

  /** Drops sets that are not needed for a log that begins after `index`. */
  compact(index: bigint): void {
    const firstRetained = this.#sets.findLastIndex((set) => set.index <= index)
    this.#sets = this.#sets.slice(Math.max(0, firstRetained))
  }

  reset(base: VoterSet): void {
    this.#sets = [base]
  }

  get #latest(): VoterSet {
    return this.#sets.at(-1) as VoterSet
  }
}
