/**
 * Starts, follows and cancels planned moves. They are ordinary reassignments, which the brokers
 * complete on their own, so every step can be repeated by another process.
 */
import {
  type Admin,
  formatPartition,
  type PartitionOutcome,
  type ReassignmentView,
} from '@naru/client'
import { brokerError } from '@naru/client/internal'
import {
  type KafkaError,
  kafkaErrorByCode,
  kafkaErrors,
  reassignmentThrottleKey,
} from '@naru/model'
import { outageOf } from './cluster-load.ts'
import type { Outage } from './planner/layout.ts'
import type { Goal, Move } from './planner/plan.ts'
import { findPersistent, metadataDelayMs, nextPoll, withRetries } from './retry.ts'
import { ScalingError } from './scaling-error.ts'

export interface Progress {
  readonly ongoing: readonly ReassignmentView[]
  /** The fenced or demoted brokers that moves are waiting for. */
  readonly awaitedBrokers: readonly { readonly nodeId: number; readonly outage: Outage }[]
}

const allBrokers = { kind: 'broker', name: '' } as const
const electionTimeoutMs = 30_000

/** The reassignments in progress that serve a goal. */
export async function ongoingMoves(admin: Admin, goal: Goal): Promise<ReassignmentView[]> {
  const all = await withRetries(() => admin.partitions.reassignments())
  return all.filter(({ topic, replicas, adding }) => {
    if (goal.kind === 'replicationFactor') return topic === goal.topic
    return (
      goal.kind === 'rebalance' || [...replicas, ...adding].some((id) => goal.nodeIds.includes(id))
    )
  })
}

/** `throttle` is in bytes per second and broker. Infinity lifts it, and undefined keeps it. */
export async function startMoves(
  admin: Admin,
  moves: readonly Move[],
  throttle: number | undefined,
): Promise<void> {
  const targets = moves.map(({ topic, partition, after }) => ({
    topic,
    partition,
    replicas: after,
  }))
  await withRetries(async () => {
    // Set on every attempt, because the controller deletes a throttle that stays unused.
    if (throttle !== undefined) await setThrottle(admin, throttle)
    checkOutcomes(await admin.partitions.reassignAll(targets), 'reassign')
  })
}

/** Waits for the goal's moves, including those of earlier runs, and elects the new leaders. */
export async function finishMoves(
  admin: Admin,
  { goal, moves }: { goal: Goal; moves: readonly Move[] },
  onProgress: (progress: Progress) => void,
): Promise<void> {
  const targets = new Map(moves.map((move) => [formatPartition(move), move.after]))
  const unreached = await findPersistent(async () => {
    await followMoves(admin, goal, (progress) => {
      // If another command has redirected a move, its new target is expected instead, unless that
      // target lacks the replication factor that this command is to set.
      for (const move of progress.ongoing) {
        if (goal.kind !== 'replicationFactor' || move.target.length === goal.factor)
          targets.set(formatPartition(move), move.target)
      }
      onProgress(progress)
    })
    return (await admin.partitions.list()).find((partition) => {
      const target = targets.get(formatPartition(partition)) ?? partition.replicas
      return !sameMembers(target, partition.replicas)
    })
  }, metadataDelayMs)
  if (unreached !== undefined) {
    throw new ScalingError(
      'MOVES_CANCELLED',
      `The move of ${formatPartition(unreached)} was cancelled or replaced`,
    )
  }
  await releaseThrottle(admin)
  if (goal.kind === 'replicationFactor') {
    const remaining = await withRetries(() => admin.partitions.list([goal.topic]))
    if (remaining.length === 0)
      throw new ScalingError(
        'MOVES_CANCELLED',
        `Topic ${goal.topic} was deleted during the moves`,
        {
          hint: '`naru topic list` lists the existing topics',
        },
      )
  }
  await electPreferred(admin, (name) => goal.kind === 'rebalance' || targets.has(name))
}

/**
 * Waits a while for preferred replicas that are catching up. Those that are down, demoted or take
 * longer are left to the controller's periodic election.
 */
export async function electPreferred(
  admin: Admin,
  isSelected: (name: string) => boolean = () => true,
): Promise<void> {
  await findPersistent(async () => {
    const { brokers } = await admin.cluster.describe()
    const demoted = brokers.filter(({ demotions }) => demotions).map(({ nodeId }) => nodeId)
    const pending = (await admin.partitions.list()).filter((partition) => {
      const {
        leader,
        replicas: [preferred = leader],
        offline,
      } = partition
      return (
        leader >= 0 &&
        leader !== preferred &&
        !offline?.includes(preferred) &&
        !demoted.includes(preferred) &&
        isSelected(formatPartition(partition))
      )
    })
    if (pending.length > 0) await admin.partitions.elect('preferred', pending)
    return pending[0]
  }, electionTimeoutMs)
}

/** Returns unfinished moves to their original replicas, with the current leader as preferred. */
export async function cancelMoves(admin: Admin, moves: readonly ReassignmentView[]): Promise<void> {
  const originals = new Map(moves.map((move) => [formatPartition(move), move.replicas]))
  const cancellations = moves.map(({ topic, partition }) => ({
    topic,
    partition,
    replicas: undefined,
  }))
  await withRetries(async () => {
    const outcomes = await admin.partitions.reassignAll(cancellations)
    checkOutcomes(outcomes, 'cancel the move of', kafkaErrors.NO_REASSIGNMENT_IN_PROGRESS)
    // A cancellation restores the replicas, but not their order. The current leader is put first,
    // or the next preferred election would move the leadership.
    const reordered = (await admin.partitions.list())
      .filter(({ adding, removing }) => adding.length + removing.length === 0)
      .filter((view) => sameMembers(view.replicas, originals.get(formatPartition(view)) ?? []))
      .filter(({ leader, replicas }) => replicas.indexOf(leader) > 0)
      .map(({ topic, partition, leader, replicas }) => {
        return { topic, partition, replicas: [leader, ...replicas.filter((id) => id !== leader)] }
      })
    checkOutcomes(await admin.partitions.reassignAll(reordered), 'restore the leader of')
  })
  await releaseThrottle(admin)
}

async function followMoves(
  admin: Admin,
  goal: Goal,
  onProgress: (progress: Progress) => void,
): Promise<void> {
  for (;;) {
    const ongoing = await ongoingMoves(admin, goal)
    if (ongoing.length === 0) return
    const { brokers } = await withRetries(() => admin.cluster.describe())
    const awaitedBrokers = brokers.flatMap((broker) => {
      const { nodeId } = broker
      const outage = outageOf(broker)
      return outage && ongoing.some((move) => awaits(move, nodeId)) ? [{ nodeId, outage }] : []
    })
    onProgress({ ongoing, awaitedBrokers })
    await nextPoll()
  }
}

/**
 * Whether a move may be waiting for the broker. While it copies, it needs the new replicas.
 * Afterwards, it waits until `min.insync.replicas` of its target replicas are in sync.
 */
function awaits(move: ReassignmentView, nodeId: number): boolean {
  return (move.copiedBytes < move.totalBytes ? move.adding : move.target).includes(nodeId)
}

function sameMembers(a: readonly number[], b: readonly number[]): boolean {
  return a.length === b.length && a.every((nodeId) => b.includes(nodeId))
}

function setThrottle(admin: Admin, rate: number): Promise<void> {
  const value = Number.isFinite(rate) ? String(rate) : undefined
  return admin.configs.alter(allBrokers, { [reassignmentThrottleKey]: value })
}

/**
 * Removes the throttle if no reassignment is left. The controller does so too, but only after some
 * seconds, in which the next command would inherit the throttle.
 */
function releaseThrottle(admin: Admin): Promise<void> {
  return withRetries(async () => {
    const configs = await admin.configs.describe(allBrokers, [reassignmentThrottleKey])
    if (configs.length === 0 || (await admin.partitions.reassignments()).length > 0) return
    await setThrottle(admin, Number.POSITIVE_INFINITY)
  })
}

/** Ignores topics that were deleted meanwhile. */
function checkOutcomes(
  outcomes: readonly PartitionOutcome[],
  operation: string,
  expected?: KafkaError,
): void {
  const ignored = [0, kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION.code, expected?.code]
  const failed = outcomes.filter(({ errorCode }) => !ignored.includes(errorCode))
  const [first] = failed
  if (first === undefined) return
  throw brokerError(kafkaErrorByCode(first.errorCode), `${operation} ${formatPartition(first)}`, {
    message: first.errorMessage,
    hint: `${outcomes.length - failed.length} of ${outcomes.length} partitions succeeded; run the command again for the rest`,
  })
}
