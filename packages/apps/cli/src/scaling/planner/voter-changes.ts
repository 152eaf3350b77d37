/** Plans how departing brokers hand over their votes in the metadata quorum. */
import { Failure } from '../../failure.ts'

export interface QuorumNode {
  readonly nodeId: number
  readonly directoryId: string
  readonly rack: string | null
  readonly isAlive: boolean
}

export interface VoterChange {
  readonly kind: 'add' | 'remove'
  readonly node: QuorumNode
}

/**
 * A successor joins before a voter leaves, unless the quorum has an even size, which tolerates no
 * more failures than one voter fewer. That rule also makes it safe to plan again after any step.
 * Throws a `Failure` if a step would leave no live majority.
 */
export function planVoterChanges(
  quorum: { readonly voters: readonly QuorumNode[]; readonly candidates: readonly QuorumNode[] },
  leaving: readonly number[],
): VoterChange[] {
  const isLeaving = ({ nodeId }: QuorumNode) => leaving.includes(nodeId)
  const changes: VoterChange[] = []
  let { voters } = quorum
  const deadFirst = voters.filter(isLeaving).sort((a, b) => Number(a.isAlive) - Number(b.isAlive))
  for (const node of deadFirst) {
    const peers = ({ rack }: QuorumNode) =>
      voters.filter((voter) => voter.rack === rack && !isLeaving(voter)).length
    const [successor] = quorum.candidates
      .filter(
        (other) =>
          other.isAlive &&
          !isLeaving(other) &&
          !voters.some(({ nodeId }) => nodeId === other.nodeId),
      )
      .sort((a, b) => peers(a) - peers(b) || a.nodeId - b.nodeId)
    if (successor !== undefined && voters.length % 2 === 1) {
      changes.push({ kind: 'add', node: successor })
      voters = [...voters, successor]
    }
    changes.push({ kind: 'remove', node })
    voters = voters.filter((voter) => voter !== node)
    checkMajority(voters, node)
  }
  return changes
}

function checkMajority(voters: readonly QuorumNode[], removed: QuorumNode): void {
  const alive = voters.filter(({ isAlive }) => isAlive).length
  if (2 * alive > voters.length) return
  const message = `Without voter ${removed.nodeId} the quorum has no majority: ${alive} of ${voters.length} voters would be alive`
  throw new Failure('PLAN_REJECTED', message, {
    hint: 'Start the voters that are down, or add a broker',
  })
}
