/** The voter health rules shared by quorum status output and health checks. */

export interface VoterKey {
  readonly nodeId: number
  /** Id of the metadata directory. A node with a replaced disk is a different replica (KIP-853). */
  readonly directoryId: string
}

/** A node that should have a vote but cannot use it. `directoryId` has the vote, or last had it. */
export interface ImpairedVoter extends VoterKey {
  /** `replaced`, `pending` or `recovering`. Later versions may add reasons. */
  readonly reason: string
}

const impairments = new Map([
  ['replaced', 'has a new disk, which has no vote yet'],
  ['pending', 'has not regained its vote yet'],
  ['recovering', 'is recovering its metadata log and cannot vote'],
])

/** Describes the impairment, such as `voter 3 has not regained its vote yet`. */
export function describeImpairedVoter({ nodeId, reason }: ImpairedVoter): string {
  return `voter ${nodeId} ${impairments.get(reason) ?? 'cannot vote'}`
}

/** A healthy voter, in Apache Kafka too, contacts the leader within this interval. */
const contactTimeoutMs = 600
/** Voters always lag slightly while metadata is being written. */
const maxLagMs = 5_000

/**
 * Takes the time since the voter last contacted the leader and since it was last caught up.
 * Undefined means never or unknown.
 */
export function isCaughtUp(voter: {
  readonly sinceLastContactMs: number | undefined
  readonly sinceCaughtUpMs: number | undefined
}): boolean {
  const {
    sinceLastContactMs = Number.POSITIVE_INFINITY,
    sinceCaughtUpMs = Number.POSITIVE_INFINITY,
  } = voter
  return sinceLastContactMs <= contactTimeoutMs && sinceCaughtUpMs <= maxLagMs
}
