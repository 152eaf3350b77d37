import { max } from '@naru/base'
import type { QuorumReplica, QuorumView } from '@naru/client'
import { describeImpairedVoter, isCaughtUp } from '@naru/model'

export interface QuorumRow {
  readonly id: number
  readonly role: 'leader' | 'voter' | 'observer'
  readonly directoryId: string | undefined
  readonly logEnd: bigint | undefined
  /** Number of entries behind the leader's log end. */
  readonly lag: bigint | undefined
  /** Age in milliseconds, measured by the leader's clock. */
  readonly lastContactMs: number | undefined
  readonly caughtUpMs: number | undefined
  readonly isCaughtUp: boolean
}

/**
 * Sorts the leader first, then voters and observers by id. `nowMs` is used if the leader does not
 * report its own time.
 */
export function quorumRows(quorum: QuorumView, nowMs: number): QuorumRow[] {
  const leader = quorum.voters.find(({ nodeId }) => nodeId === quorum.leader)
  const reference = { leader, nowMs: leader?.lastContactMs ?? nowMs }
  const voters = quorum.voters.map((replica) => rowOf(replica, replica === leader, reference))
  const observers = quorum.observers.map((replica) => {
    return { ...rowOf(replica, false, reference), role: 'observer' as const }
  })
  return [...voters, ...observers].sort((a, b) => ranks[a.role] - ranks[b.role] || a.id - b.id)
}

const ranks = { leader: 0, voter: 1, observer: 2 } as const

function rowOf(
  { nodeId, directoryId, logEnd, lastContactMs, caughtUpMs }: QuorumReplica,
  isLeader: boolean,
  { leader, nowMs }: { leader: QuorumReplica | undefined; nowMs: number },
): QuorumRow {
  const isKnown = logEnd !== undefined && leader?.logEnd !== undefined
  // The replica's log end may have been sampled later than the leader's.
  const lag = isKnown ? max((leader.logEnd as bigint) - logEnd, 0n) : undefined
  const ago = (ms: number | undefined) => (ms === undefined ? undefined : Math.max(0, nowMs - ms))
  const sinceCaughtUpMs = ago(caughtUpMs)
  // The local clock may be skewed by seconds, so only the leader's clock is trusted here.
  const sinceLastContactMs = leader?.lastContactMs === undefined ? 0 : ago(lastContactMs)
  return {
    id: nodeId,
    role: isLeader ? 'leader' : 'voter',
    directoryId,
    logEnd,
    lag,
    lastContactMs: ago(lastContactMs),
    caughtUpMs: sinceCaughtUpMs,
    isCaughtUp: isLeader || isCaughtUp({ sinceLastContactMs, sinceCaughtUpMs }),
  }
}

/** Formats a summary such as `2/3 voters caught up`. */
export function votersText(rows: readonly QuorumRow[]): string {
  const voters = rows.filter(({ role }) => role !== 'observer')
  const caughtUp = voters.filter(({ isCaughtUp }) => isCaughtUp)
  return `${caughtUp.length}/${voters.length} voters caught up`
}

/** Says which nodes cannot use their vote. Undefined if all can. */
export function impairedText({ impairedVoters }: QuorumView): string | undefined {
  if (impairedVoters.length === 0) return undefined
  return `fault tolerance is reduced (${impairedVoters.map(describeImpairedVoter).join(', ')})`
}
