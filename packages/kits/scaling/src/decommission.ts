/**
 * The steps that remove brokers from a cluster: *cordon* them so that they get no new replicas
 * (KIP-1066), *drain* them by moving their replicas away (moves.ts), hand their votes in the
 * metadata quorum to observers, and unregister them once they have stopped. Each step can be
 * repeated, so running the command again resumes an interrupted decommission.
 */

import { pluralize } from '@naru/base'
import { type Admin, formatPartition, type QuorumReplica } from '@naru/client'
import { isCordoned } from './cluster-load.ts'
import type { Plan } from './planner/plan.ts'
import { planVoterChanges, type QuorumNode, type VoterPlan } from './planner/voter-changes.ts'
import { hasSoleRole, ignore, isFollowing } from './quorum-move.ts'
import { findPersistent, nextPoll, withRetries } from './retry.ts'
import { ScalingError } from './scaling-error.ts'

const deletionTimeoutMs = 60_000

export interface DrainSteps {
  /** Plans the decommission from the current state of the cluster. */
  plan(): Promise<Plan>
  /** Starts the moves. Resolves to true once they have finished, or to false without waiting. */
  execute(plan: Plan): Promise<boolean>
}

/**
 * Cordons whole brokers, or restores the cordons that this has replaced. Skips fenced brokers,
 * which cannot be configured and receive no new partitions anyway.
 */
export function setCordon(
  admin: Admin,
  nodeIds: readonly number[],
  { isOn }: { readonly isOn: boolean },
): Promise<void> {
  return withRetries(async () => {
    for (const nodeId of await liveBrokers(admin, nodeIds)) {
      if (isOn) await admin.logDirectories.cordonAll(nodeId)
      else await admin.logDirectories.cancelCordonAll(nodeId)
    }
  })
}

/**
 * Cordons the brokers and moves their replicas. Returns the first plan, or undefined if `execute`
 * does not wait. Repeats, because a concurrent command may overwrite a move, and a broker that was
 * fenced may return without a cordon and receive partitions.
 */
export async function drain(
  admin: Admin,
  steps: DrainSteps,
  nodeIds: readonly number[],
): Promise<Plan | undefined> {
  let first: Plan | undefined
  do {
    await setCordon(admin, nodeIds, { isOn: true })
    // Partitions may have been created between the previous plan and the cordon.
    const plan = await steps.plan()
    first ??= plan
    if (!(await steps.execute(plan))) return undefined
  } while ((await steps.plan()).moves.length > 0)
  return first
}

/**
 * Throws if a broker still has a replica after `timeoutMs`. Also checks the log directories,
 * because the metadata omits topics that the caller may not describe.
 */
export async function checkDrained(
  admin: Admin,
  nodeIds: readonly number[],
  timeoutMs = deletionTimeoutMs,
): Promise<void> {
  const remaining = await findPersistent(async () => {
    const partitions = await admin.partitions.list()
    const live = await liveBrokers(admin, nodeIds)
    for (const nodeId of nodeIds) {
      const directories = live.includes(nodeId) ? await admin.cluster.logDirectories(nodeId) : []
      const partition =
        partitions.find(({ replicas }) => replicas.includes(nodeId)) ??
        directories.flatMap(({ replicas }) => replicas)[0]
      if (partition !== undefined) return { nodeId, partition }
    }
    return undefined
  }, timeoutMs)
  if (remaining === undefined) return
  const message = `Broker ${remaining.nodeId} still has a replica of ${formatPartition(remaining.partition)}`
  throw new ScalingError('NOT_DRAINED', message)
}

export function fetchVoterPlan(
  admin: Admin,
  leaving: readonly number[],
  targetSize?: number,
): Promise<VoterPlan> {
  return withRetries(async () => {
    const view = await admin.cluster.quorum()
    const { voters, impairedVoters } = view
    const observers = view.observers.filter(({ nodeId }) => !hasSoleRole(view, nodeId, 'broker'))
    // A node that has lost its vote, as after a disk replacement, is owed it: the controller adds
    // the node to the voters again unless it is removed explicitly.
    const owed = impairedVoters.filter(
      ({ nodeId }) => leaving.includes(nodeId) && !voters.some((voter) => voter.nodeId === nodeId),
    )
    const { brokers } = await admin.cluster.describe()
    const nodeOf = async ({
      nodeId,
      directoryId = '',
    }: Pick<QuorumReplica, 'nodeId' | 'directoryId'>): Promise<QuorumNode> => {
      const broker = brokers.find((view) => view.nodeId === nodeId)
      const isAlive = broker?.isFenced === false
      return {
        nodeId,
        directoryId,
        rack: broker?.rack ?? null,
        hostId: broker?.hostId ?? null,
        // A dedicated controller has no broker session, so its contact with the leader counts.
        isAlive: hasSoleRole(view, nodeId, 'controller') ? isFollowing(view, nodeId) : isAlive,
        isCordoned: isAlive && (await isCordoned(admin, nodeId)),
        isDemoted: broker?.demotions !== undefined,
      }
    }
    const quorum = {
      voters: await Promise.all([...voters, ...owed].map(nodeOf)),
      observers: await Promise.all(observers.map(nodeOf)),
    }
    return planVoterChanges(quorum, leaving, targetSize)
  })
}

/**
 * Plans again before each change, since the outcome of the previous one may be unknown. Throws a
 * `ScalingError` instead of leaving fewer voters than the `reviewed` plan, which may be hours old.
 */
export async function handOverVotes(
  admin: Admin,
  leaving: readonly number[],
  reviewed: VoterPlan,
): Promise<void> {
  const size = reviewed.changes.length > 0 ? reviewed.finalSize : undefined
  const applyNext = async () => {
    await awaitObservers(admin)
    const { changes, targetSize, finalSize } = await fetchVoterPlan(admin, leaving, size)
    const [change] = changes
    if (change === undefined) return false
    if (finalSize < targetSize) {
      const message = `The quorum would shrink to ${pluralize(finalSize, 'voter')} instead of keeping ${targetSize}: no observer is left to take over`
      const hint =
        'Add a broker and run the command again, or run it again to accept the smaller quorum'
      throw new ScalingError('PLAN_REJECTED', message, { hint })
    }
    const { cluster } = admin
    // Another command may have made the same change.
    if (change.kind === 'add') await cluster.addVoter(change.node).catch(ignore('DUPLICATE_VOTER'))
    else await cluster.removeVoter(change.node).catch(ignore('VOTER_NOT_FOUND'))
    return true
  }
  while (await withRetries(applyNext));
}

/** Unregisters the brokers once they have stopped, which only their operator can cause. */
export async function unregisterWhenStopped(
  admin: Admin,
  nodeIds: readonly number[],
  onWait: (running: readonly number[]) => void,
): Promise<void> {
  const running = () => withRetries(() => liveBrokers(admin, nodeIds))
  const initial = await running()
  if (initial.length > 0) onWait(initial)
  while ((await running()).length > 0) await nextPoll()
  // The wait may have been long. If the decommission was cancelled meanwhile, the brokers may have
  // replicas again and merely be restarting, and must not be unregistered.
  await checkDrained(admin, nodeIds, 0)
  for (const nodeId of nodeIds) {
    await withRetries(() => admin.cluster.unregisterBroker(nodeId)).catch(
      ignore('BROKER_ID_NOT_REGISTERED'),
    )
  }
}

/**
 * Waits until the quorum lists every live broker. A new controller lists an observer only after its
 * first contact, so a plan made earlier could overlook a broker that can take over a vote.
 */
async function awaitObservers(admin: Admin): Promise<void> {
  await findPersistent(async () => {
    const { voters, observers } = await admin.cluster.quorum()
    const known = new Set([...voters, ...observers].map(({ nodeId }) => nodeId))
    const { brokers } = await admin.cluster.describe()
    return brokers.find(({ nodeId, isFenced }) => !isFenced && !known.has(nodeId))
  }, 20_000)
}

async function liveBrokers(admin: Admin, nodeIds: readonly number[]): Promise<number[]> {
  const { brokers } = await admin.cluster.describe()
  return nodeIds.filter((id) => brokers.some(({ nodeId, isFenced }) => nodeId === id && !isFenced))
}
