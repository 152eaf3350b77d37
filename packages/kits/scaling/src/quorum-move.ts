/** Makes a given set of nodes the voters, for example to move them to dedicated controllers. */
import { type Admin, NaruError, type QuorumReplica, type QuorumView } from '@naru/client'
import { isCaughtUp } from '@naru/model'
import { findPersistent, metadataDelayMs, withRetries } from './retry.ts'
import { ScalingError } from './scaling-error.ts'

export interface QuorumMoveStep {
  /** `unregister` forgets a dedicated controller that has stopped. */
  readonly kind: 'add' | 'remove' | 'unregister'
  readonly nodeId: number
  readonly directoryId: string
}

/** Whether the node follows the quorum's leader, by that leader's clock. */
export function isFollowing({ leader, voters, observers }: QuorumView, id: number): boolean {
  const replicas = [...voters, ...observers]
  const nowMs = replicas.find(({ nodeId }) => nodeId === leader)?.lastContactMs ?? 0
  const replica = replicas.find(({ nodeId }) => nodeId === id)
  const { lastContactMs = -Infinity, caughtUpMs = -Infinity } = replica ?? {}
  return isCaughtUp({
    sinceLastContactMs: nowMs - lastContactMs,
    sinceCaughtUpMs: nowMs - caughtUpMs,
  })
}

export function hasSoleRole(quorum: QuorumView, id: number, role: 'broker' | 'controller') {
  return quorum.soleRoles.some((node) => node.nodeId === id && node.role === role)
}

/**
 * Adds before it removes, so that the quorum never tolerates fewer failures than before or after.
 * Voters that are down leave first, and the leader last. Throws a `ScalingError`.
 */
export function planQuorumMove(quorum: QuorumView, targetIds: readonly number[]): QuorumMoveStep[] {
  const problem = findProblem(quorum, targetIds)
  if (problem !== undefined) throw problem
  const { leader, voters, observers, impairedVoters } = quorum
  const isTarget = ({ nodeId }: { nodeId: number }) => targetIds.includes(nodeId)
  const hasVote = ({ nodeId }: { nodeId: number }) => voters.some((it) => it.nodeId === nodeId)
  const rankOf = ({ nodeId }: { nodeId: number }) =>
    Number(isFollowing(quorum, nodeId)) + Number(nodeId === leader)
  // The controller adds a node that has lost its vote, as after a disk replacement, to the voters
  // again. Such a node must therefore be removed explicitly too.
  const leaving = [...voters, ...impairedVoters.filter((node) => !hasVote(node))]
    .filter((node) => !isTarget(node))
    .sort((a, b) => rankOf(a) - rankOf(b))
  const stopped = leaving.filter(
    ({ nodeId }) => hasSoleRole(quorum, nodeId, 'controller') && !isFollowing(quorum, nodeId),
  )
  const joining = observers.filter((node) => isTarget(node) && !hasVote(node))
  return [
    ...stepsOf('add', joining),
    ...stepsOf('remove', leaving),
    ...stepsOf('unregister', stopped),
  ]
}

/** Gives a node that has just started a few seconds to catch up. */
export async function fetchQuorumMove(
  { cluster }: Admin,
  targetIds: readonly number[],
): Promise<QuorumMoveStep[]> {
  let quorum = await cluster.quorum()
  await findPersistent(async () => {
    quorum = await cluster.quorum()
    return findProblem(quorum, targetIds)
  }, metadataDelayMs)
  return planQuorumMove(quorum, targetIds)
}

/** A step may be repeated after an unknown outcome, or have been made by another command. */
export async function moveQuorum(
  { cluster }: Admin,
  steps: readonly QuorumMoveStep[],
): Promise<void> {
  const run = {
    add: (step: QuorumMoveStep) => cluster.addVoter(step).catch(ignore('DUPLICATE_VOTER')),
    remove: (step: QuorumMoveStep) => cluster.removeVoter(step).catch(ignore('VOTER_NOT_FOUND')),
    unregister: ({ nodeId }: QuorumMoveStep) =>
      cluster.unregisterBroker(nodeId).catch(ignore('BROKER_ID_NOT_REGISTERED')),
  }
  for (const step of steps) await withRetries(() => run[step.kind](step))
}

export function ignore(kafkaError: string): (error: unknown) => void {
  return (error) => {
    if (!NaruError.is(error) || error.kafka?.name !== kafkaError) throw error
  }
}

function findProblem(quorum: QuorumView, targetIds: readonly number[]): ScalingError | undefined {
  const reject = (nodeId: number, reason: string, hint: string) =>
    new ScalingError('PLAN_REJECTED', `Node ${nodeId} cannot be a voter: ${reason}`, { hint })
  for (const nodeId of targetIds) {
    if (hasSoleRole(quorum, nodeId, 'broker')) {
      const hint = 'Restart it with process.roles=broker,controller'
      return reject(nodeId, 'it runs with process.roles=broker', hint)
    }
    if (!isFollowing(quorum, nodeId)) {
      const hint =
        'Start it with controller.quorum.bootstrap.servers of this cluster, and check naru quorum status'
      return reject(nodeId, 'it has not caught up with the metadata log', hint)
    }
  }
  return undefined
}

function stepsOf(
  kind: QuorumMoveStep['kind'],
  nodes: readonly Pick<QuorumReplica, 'nodeId' | 'directoryId'>[],
): QuorumMoveStep[] {
  return nodes.map(({ nodeId, directoryId = '' }) => ({ kind, nodeId, directoryId }))
}
