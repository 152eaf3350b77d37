/** The voter health rule shared by quorum status output and safe-to-stop checks. */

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
