/** Majority quorum arithmetic. Rule R15 is in docs/internals/REPLICATION.md. */
import type { ReplicaKey } from './entry.ts'

export function majority(voterCount: number): number {
  return Math.floor(voterCount / 2) + 1
}

/** The largest value that a majority of the voters has reached. Undefined without voters. */
export function reachedByMajority<T extends bigint | number>(
  voters: readonly ReplicaKey[],
  reached: (voter: ReplicaKey) => T,
): T | undefined {
  const descending = voters.map(reached).sort((a, b) => (a > b ? -1 : a < b ? 1 : 0))
  return descending[majority(voters.length) - 1]
}

export type Tally = 'won' | 'lost' | 'open'

/**
 * The election outcome given the votes received so far. A `restored` voter may have forgotten the
 * entries and votes that make majorities overlap, so its vote counts only if all agree (R15).
 */
export function tally(
  voters: readonly ReplicaKey[],
  votes: ReadonlyMap<ReplicaKey, boolean>,
  restored: Pick<ReadonlySet<ReplicaKey>, 'has'> = new Set(),
): Tally {
  const grants = voters.filter((voter) => votes.get(voter) === true)
  const isUnanimous = grants.length === voters.length
  const granted = grants.filter((voter) => isUnanimous || !restored.has(voter)).length
  const denied = voters.filter((voter) => votes.get(voter) === false).length
  if (granted >= majority(voters.length)) return 'won'
  return denied > voters.length - majority(voters.length) ? 'lost' : 'open'
}
