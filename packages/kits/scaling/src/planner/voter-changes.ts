/** Plans how departing brokers hand over their votes in the metadata quorum. */
import { hostKeyOf } from '@naru/model'
import { ScalingError } from '../scaling-error.ts'

export interface QuorumNode {
  readonly nodeId: number
  readonly directoryId: string
  readonly rack: string | null
  readonly hostId: string | null
  readonly isAlive: boolean
  readonly isCordoned: boolean
  readonly isDemoted?: boolean
}

export interface VoterChange {
  readonly kind: 'add' | 'remove'
  readonly node: QuorumNode
}

export interface VoterPlan {
  readonly changes: readonly VoterChange[]
  /** The number of voters that the plan tries to keep, and the number that it does keep. */
  readonly targetSize: number
  readonly finalSize: number
}

/**
 * Replaces the departing voters with observers, their *successors*. A voter leaves once enough
 * successors have joined to keep `targetSize` voters. By default, that is the current size rounded
 * down to an odd number. An even quorum tolerates no more failures than one voter fewer, and a
 * command that was interrupted after growing from 3 to 4 voters aims for 3 again when it is rerun.
 * A host has at most one voter, so a successor on the host of a departing voter joins only after
 * that voter has left.
 *
 * Throws a `ScalingError` if a step would leave no live majority.
 */
export function planVoterChanges(
  quorum: { readonly voters: readonly QuorumNode[]; readonly observers: readonly QuorumNode[] },
  leaving: readonly number[],
  targetSize = quorum.voters.length - ((quorum.voters.length + 1) % 2),
): VoterPlan {
  const isLeaving = ({ nodeId }: QuorumNode) => leaving.includes(nodeId)
  const isStaying = (node: QuorumNode) => !isLeaving(node) && !node.isCordoned
  const changes: VoterChange[] = []
  let { voters } = quorum
  const growTo = (size: number) => {
    const peers = ({ rack }: QuorumNode) =>
      voters.filter((voter) => voter.rack === rack && isStaying(voter)).length
    const rank = ({ isDemoted = false }: QuorumNode) => Number(isDemoted)
    while (voters.length < size) {
      const [successor] = quorum.observers
        .filter((node) => node.isAlive && isStaying(node))
        .filter((node) => !voters.some((voter) => hostKeyOf(voter) === hostKeyOf(node)))
        .sort((a, b) => peers(a) - peers(b) || rank(a) - rank(b) || a.nodeId - b.nodeId)
      if (successor === undefined) return
      changes.push({ kind: 'add', node: successor })
      voters = [...voters, successor]
    }
  }
  let claimed = 0
  const deadFirst = voters.filter(isLeaving).sort((a, b) => Number(a.isAlive) - Number(b.isAlive))
  for (const node of deadFirst) {
    // Two concurrent decommissions could each remove a voter after adding the same successor,
    // because a voter change cannot be made conditional on the voter set. A cordoned voter is taken
    // for part of another decommission, and the one with the higher node id counts it as gone.
    const ahead = voters.filter((v) => v.isCordoned && !isLeaving(v) && v.nodeId < node.nodeId)
    claimed = Math.max(claimed, ahead.length)
    growTo(targetSize + ahead.length + 1)
    changes.push({ kind: 'remove', node })
    voters = voters.filter((voter) => voter !== node)
    checkMajority(voters, node)
  }
  // A dead broker cannot be cordoned, so its decommission goes unnoticed above, and may have relied
  // on the same successor. Any missing voters are added now.
  growTo(targetSize)
  return { changes, targetSize, finalSize: voters.length - claimed }
}

function checkMajority(voters: readonly QuorumNode[], removed: QuorumNode): void {
  const alive = voters.filter(({ isAlive }) => isAlive).length
  if (2 * alive > voters.length) return
  const message = `Without voter ${removed.nodeId} the quorum has no majority: ${alive} of ${voters.length} voters would be alive`
  throw new ScalingError('PLAN_REJECTED', message, {
    hint: 'Start the voters that are down, or add a broker',
  })
}
