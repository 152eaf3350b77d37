/**
 * Computes a partition's next replicas, leader and epochs. The controller calls this for most
 * changes to a partition, such as a broker failure, a leader's request or a reassignment.
 *
 * A new leader must have every committed record. The in-sync replicas (ISR) do, because a commit
 * waits for all of them. Nothing is committed while the ISR has fewer than `minIsr` members, so a
 * replica that drops out at that point stays complete too. It is remembered as an eligible leader
 * replica (ELR, KIP-966). If such a replica may have lost unsynced records in a crash, it moves to
 * `lastKnownElr`, from which this module never elects.
 *
 * Invariant: a leader is chosen only from the requested ISR or from the ELR, and is a member of the
 * resulting ISR. Without such a candidate, the partition has no leader (-1).
 *
 * Example: broker 1 leads with the ISR {1, 2, 3}, and `minIsr` is 2. Broker 3 fails, and commits
 * continue without it. Broker 2 fails, which leaves the ISR {1} and the ELR {2}. Then broker 1
 * fails, which leaves no leader and the ELR {1, 2}. If broker 3 returns first, the partition stays
 * offline, because 3 lacks committed records. When broker 2 returns with its log intact, it leads.
 */
import { assert } from '@naru/base'
import { type ElectionCause, type Impairment, impairments, type NodeId } from '@naru/model'
import { sameOrder, sharedNodes } from '../node-lists.ts'
import { type PartitionImage, remainingCause } from '../partition-image.ts'

/** Whether a broker's replica may lead. `stopping`: only while no other can. */
export type ReplicaActivity = 'active' | 'stopping' | 'inactive'

export interface Assignment {
  readonly replicas: readonly NodeId[]
  readonly directories: readonly string[]
  readonly addingReplicas: readonly NodeId[]
  readonly removingReplicas: readonly NodeId[]
}

export interface PartitionChange {
  /** The new ISR. Default: unchanged. */
  readonly targetIsr?: readonly NodeId[]
  /** A replica that may have lost the end of its log, or all of it. */
  readonly unclean?: { readonly nodeId: NodeId; readonly lost: 'end' | 'everything' }
  /** The replica that should take over as leader. Ignored unless that replica is in the ISR. */
  readonly preferred?: NodeId
  readonly isRecovering?: boolean
  readonly electionCause?: ElectionCause
  readonly isFlushed?: boolean
  /** `min.insync.replicas` changed, so `minIsr` must be recomputed. */
  readonly isMinIsrChange?: boolean
  /** New replicas: the start, end or cancellation of a reassignment. */
  readonly assignment?: Assignment
  /**
   * A replica was wiped, or the leader has discarded its state. Bumps the leader epoch to
   * invalidate earlier acknowledgements.
   */
  readonly isWiped?: boolean
  /** Bumps the partition epoch even without other changes, which fences in-flight requests. */
  readonly bump?: boolean
}

export interface ChangeContext {
  activityOf(partition: PartitionImage, nodeId: NodeId): ReplicaActivity
  /** How badly a replica is affected by a demotion. Undefined if no broker is demoted. */
  readonly impairmentOf: ((partition: PartitionImage, nodeId: NodeId) => Impairment) | undefined
  /** Whether two brokers are shards of one host. */
  shareHost(a: NodeId, b: NodeId): boolean
  /** The topic's `min.insync.replicas`. */
  readonly minIsrSetting: number
  /**
   * The lowest leader epoch that may be used since the cluster was last restored. Any change raises
   * a lower epoch to this one. See restore/history.ts.
   */
  readonly firstLeaderEpoch: number
}

/** Returns the updated partition, or `before` itself if nothing changes. */
export function applyPartitionChange(
  before: PartitionImage,
  change: PartitionChange,
  context: ChangeContext,
): PartitionImage {
  const assigned = applyAssignment(before, change, context)
  const targetIsr = (change.targetIsr ?? before.isr).filter((id) => assigned.replicas.includes(id))
  const minIsr =
    change.isMinIsrChange || assigned !== before
      ? minIsrOf(assigned, context.minIsrSetting)
      : before.minIsr
  const { elr, lastKnownElr } = computeElr(assigned, { minIsr, targetIsr, unclean: change.unclean })
  const elected = elect(
    assigned,
    { isr: targetIsr, elr, lastKnownElr, minIsr, preferred: change.preferred },
    context,
  )
  const { leader } = elected
  assert(
    leader === -1 ||
      (elected.isr.includes(leader) && (targetIsr.includes(leader) || elr.includes(leader))),
    () =>
      `Leader ${leader} must come from ISR [${targetIsr}] or ELR [${elr}], and be in the new ISR`,
  )
  // Object spreads are too slow here: when a broker fails, thousands of partitions change while
  // producers wait.
  const after = withEpochs(before, assigned, {
    leader,
    isr: sharedNodes(elected.isr),
    elr: sharedNodes(elected.elr),
    lastKnownElr: sharedNodes(elected.lastKnownElr),
    minIsr,
    isFlushed: change.isFlushed ?? before.isFlushed,
    isRecovering: change.isRecovering ?? before.isRecovering,
    electionCause: change.electionCause ?? before.electionCause,
    isWiped: change.isWiped ?? false,
    bump: change.bump ?? false,
    firstLeaderEpoch: context.firstLeaderEpoch,
  })
  // An election from the ELR may complete a reassignment.
  const isComplete = finishedAssignment(after, after.isr, context) !== undefined
  return isComplete ? applyPartitionChange(after, {}, context) : after
}

/**
 * Caps `min.insync.replicas` at the number of replicas. Replicas that a reassignment is adding do
 * not count, or a partition with one replica would reject writes until they had caught up.
 */
export function minIsrOf(assignment: Assignment, setting: number): number {
  const { replicas, addingReplicas } = assignment
  return Math.min(setting, replicas.length - addingReplicas.length)
}

/** Changes the replicas, by request or at the end of a reassignment (KIP-455). */
function applyAssignment(
  before: PartitionImage,
  change: PartitionChange,
  context: ChangeContext,
): PartitionImage {
  const assignment = change.assignment ?? before
  const targetIsr = change.targetIsr ?? before.isr
  const finished = finishedAssignment(assignment, targetIsr, context)
  const next =
    finished ?? finishMovesWithinHosts(assignment, targetIsr, context) ?? change.assignment
  if (next === undefined) return before
  const { replicas, directories, addingReplicas, removingReplicas } = next
  const removed = before.replicas.filter((id) => !replicas.includes(id))
  const pendingDeletion = before.removedReplicas.filter((id) => !replicas.includes(id))
  const removedReplicas = [...pendingDeletion, ...removed]
  return { ...before, replicas, directories, addingReplicas, removingReplicas, removedReplicas }
}

/** Undefined while an adding replica is outside the ISR, or the final ISR would be too small. */
function finishedAssignment(
  assignment: Assignment,
  targetIsr: readonly NodeId[],
  context: ChangeContext,
): Assignment | undefined {
  const { replicas, directories, addingReplicas, removingReplicas } = assignment
  if (addingReplicas.length === 0 && removingReplicas.length === 0) return undefined
  if (!addingReplicas.every((id) => targetIsr.includes(id))) return undefined
  const remaining = replicas.filter((id) => !removingReplicas.includes(id))
  const inSync = targetIsr.filter((id) => remaining.includes(id))
  if (inSync.length < Math.min(context.minIsrSetting, remaining.length)) return undefined
  return {
    replicas: remaining,
    directories: directories.filter((_, index) => remaining.includes(replicas[index] as NodeId)),
    addingReplicas: [],
    removingReplicas: [],
  }
}

/**
 * A replica that moves between two shards of a host replaces its predecessor in the change that
 * adds it to the ISR, even if the rest of the reassignment is unfinished. The ISR therefore never
 * has two members on one host, and its size counts hosts. Undefined if no such move finishes.
 */
function finishMovesWithinHosts(
  assignment: Assignment,
  targetIsr: readonly NodeId[],
  context: ChangeContext,
): Assignment | undefined {
  const { replicas, directories, addingReplicas, removingReplicas } = assignment
  if (addingReplicas.length === 0) return undefined
  const isSuccessor = (id: NodeId) =>
    targetIsr.includes(id) && removingReplicas.some((old) => context.shareHost(id, old))
  const successors = addingReplicas.filter(isSuccessor)
  if (successors.length === 0) return undefined
  const remains = (id: NodeId) => !successors.some((other) => context.shareHost(id, other))
  return {
    replicas: replicas.filter(remains),
    directories: directories.filter((_, index) => remains(replicas[index] as NodeId)),
    addingReplicas: addingReplicas.filter((id) => !successors.includes(id)),
    removingReplicas: removingReplicas.filter(remains),
  }
}

/**
 * Computes the new ELR. Nothing commits while the ISR is below `minIsr`, so replicas that leave it
 * remain complete. Otherwise replicas outside the ISR fall behind and are not eligible.
 */
function computeElr(
  partition: PartitionImage,
  change: {
    readonly minIsr: number
    readonly targetIsr: readonly NodeId[]
    readonly unclean: PartitionChange['unclean']
  },
): { elr: readonly NodeId[]; lastKnownElr: readonly NodeId[] } {
  const { replicas, lastKnownElr: previousLastKnown } = partition
  const { minIsr, targetIsr, unclean } = change
  if (targetIsr.length >= minIsr) return { elr: [], lastKnownElr: [] }
  const candidates = [...new Set([...partition.elr, ...partition.isr])].filter((id) =>
    replicas.includes(id),
  )
  const elr = candidates.filter((id) => !targetIsr.includes(id) && id !== unclean?.nodeId)
  let lastKnownElr = previousLastKnown.filter((id) => replicas.includes(id))
  if (unclean?.lost === 'everything') {
    lastKnownElr = lastKnownElr.filter((id) => id !== unclean.nodeId)
  } else if (unclean !== undefined && candidates.includes(unclean.nodeId)) {
    lastKnownElr = [...new Set([...lastKnownElr, unclean.nodeId])]
  }
  return { elr, lastKnownElr }
}

interface ElectionResult {
  readonly leader: NodeId
  readonly isr: readonly NodeId[]
  readonly elr: readonly NodeId[]
  readonly lastKnownElr: readonly NodeId[]
}

/** Elects the least impaired replica, in replica order, from the ISR or else from the ELR. */
function elect(
  partition: PartitionImage,
  candidates: {
    readonly isr: readonly NodeId[]
    readonly elr: readonly NodeId[]
    readonly lastKnownElr: readonly NodeId[]
    readonly minIsr: number
    readonly preferred: NodeId | undefined
  },
  context: ChangeContext,
): ElectionResult {
  const { replicas, leader } = partition
  const { isr, elr, lastKnownElr, minIsr, preferred } = candidates
  const impairmentOf = context.impairmentOf?.bind(undefined, partition)
  const isActive = (id: NodeId) => context.activityOf(partition, id) === 'active'
  const mayLead = (id: NodeId) => isr.includes(id) && isActive(id)
  const fromIsr = leastImpaired([preferred ?? leader, leader, ...replicas], mayLead, impairmentOf)
  // If the only ISR member is stalled, for example on a hung disk, no follower can catch up and
  // replace it. A less impaired member of the ELR takes over, as if the leader had failed.
  if (
    fromIsr !== undefined &&
    isr.length === 1 &&
    impairmentOf?.(fromIsr) === impairments.stalled
  ) {
    const successor = leastImpaired([fromIsr, ...elr], isActive, impairmentOf) ?? fromIsr
    const others = [...elr, fromIsr].filter((id) => id !== successor)
    return { leader: successor, isr: [successor], elr: others, lastKnownElr }
  }
  if (fromIsr !== undefined) return { leader: fromIsr, isr, elr, lastKnownElr }
  if (isr.includes(leader) && context.activityOf(partition, leader) === 'stopping') {
    return { leader, isr, elr, lastKnownElr }
  }
  const isEligible = (id: NodeId) => elr.includes(id) && isActive(id)
  const fromElr = isr.length === 0 ? leastImpaired(replicas, isEligible, impairmentOf) : undefined
  if (fromElr === undefined) return { leader: -1, isr, elr, lastKnownElr }
  if (minIsr <= 1) return { leader: fromElr, isr: [fromElr], elr: [], lastKnownElr: [] }
  return { leader: fromElr, isr: [fromElr], elr: elr.filter((id) => id !== fromElr), lastKnownElr }
}

/** The first of the least impaired `candidates` that may lead. */
function leastImpaired(
  candidates: readonly NodeId[],
  mayLead: (id: NodeId) => boolean,
  impairmentOf: ((id: NodeId) => Impairment) | undefined,
): NodeId | undefined {
  if (impairmentOf === undefined) return candidates.find(mayLead)
  return candidates.filter(mayLead).sort((a, b) => impairmentOf(a) - impairmentOf(b))[0]
}

interface Outcome extends ElectionResult {
  readonly minIsr: number
  readonly isFlushed: boolean
  readonly isRecovering: boolean
  readonly electionCause: ElectionCause
  readonly isWiped: boolean
  readonly bump: boolean
  readonly firstLeaderEpoch: number
}

/**
 * Builds the result from `assigned`, the partition with its new replicas, and the election's
 * outcome. Every change raises the partition epoch, which invalidates requests that were based on
 * the old state. A new leader, a finished reassignment or a wiped replica also raises the leader
 * epoch, which makes all followers compare their logs with the leader's again.
 */
function withEpochs(
  before: PartitionImage,
  assigned: PartitionImage,
  after: Outcome,
): PartitionImage {
  const { bump, isWiped, firstLeaderEpoch } = after
  const isLeaderChange = after.leader !== before.leader
  const isReassigned =
    assigned !== before &&
    (before.replicas.some((id) => !assigned.replicas.includes(id)) ||
      (before.addingReplicas.length > 0 && assigned.addingReplicas.length === 0))
  const isChanged =
    isLeaderChange ||
    isReassigned ||
    isWiped ||
    before.leaderEpoch < firstLeaderEpoch ||
    after.minIsr !== before.minIsr ||
    after.isFlushed !== before.isFlushed ||
    after.isRecovering !== before.isRecovering ||
    after.electionCause !== before.electionCause ||
    !sameMembers(after.isr, before.isr) ||
    !sameMembers(after.elr, before.elr) ||
    !sameMembers(after.lastKnownElr, before.lastKnownElr) ||
    isAssignmentChange(before, assigned)
  if (!isChanged && !bump) return before
  const nextEpoch = before.leaderEpoch + (isLeaderChange || isReassigned || isWiped ? 1 : 0)
  return {
    topicId: before.topicId,
    partition: before.partition,
    replicas: assigned.replicas,
    directories: assigned.directories,
    isr: after.isr,
    leader: after.leader,
    leaderEpoch: Math.max(nextEpoch, firstLeaderEpoch),
    partitionEpoch: before.partitionEpoch + 1,
    elr: after.elr,
    lastKnownElr: after.lastKnownElr,
    minIsr: after.minIsr,
    isFlushed: after.isFlushed,
    isRecovering: after.isRecovering,
    electionCause: remainingCause(after, after),
    addingReplicas: assigned.addingReplicas,
    removingReplicas: assigned.removingReplicas,
    removedReplicas: assigned.removedReplicas,
  }
}

function isAssignmentChange(before: PartitionImage, assigned: PartitionImage): boolean {
  return (
    assigned !== before &&
    (!sameOrder(assigned.replicas, before.replicas) ||
      !sameOrder(assigned.directories, before.directories) ||
      !sameMembers(assigned.addingReplicas, before.addingReplicas) ||
      !sameMembers(assigned.removingReplicas, before.removingReplicas))
  )
}

function sameMembers<T>(a: readonly T[], b: readonly T[]): boolean {
  return a === b || (a.length === b.length && a.every((element) => b.includes(element)))
}
