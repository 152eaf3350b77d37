/**
 * Derives the metadata for `naru quorum recover`, which rebuilds a quorum that has lost its
 * majority from the log of the survivor.
 *
 * The lost voters may have issued terms, epochs and producer ids that the survivor never saw, and
 * that other brokers and clients still hold. All these counters therefore skip far ahead. The gaps
 * grow with the time, so that two recoveries from copies of one log differ too. See
 * docs/internals/QUORUM-RECOVERY.md.
 */
import { max } from '@naru/base'
import type { NodeId, VoterKey } from '@naru/model'
import { siblingsOf } from '../brokers/hosts.ts'
import { cloneImage, type MetadataImage, type TopicImage } from '../image.ts'
import type { PartitionImage } from '../partition-image.ts'
import { replay } from '../records/replay.ts'
import { elapsedMs, highestLeaderEpoch, startHistory } from '../restore/history.ts'

/** The least that a recovery adds to the term and to each partition epoch. */
const recoveryEpochGap = 1_000_000
/** The least that it adds to the log index, which is the next broker epoch. */
const recoveryIndexGap = 10n ** 12n

export interface RecoveryRequest {
  readonly survivor: VoterKey
  /** The voter set at the end of the survivor's log. */
  readonly voters: readonly VoterKey[]
  /**
   * Other voters whose partition logs have survived. Observers are presumed to have, unless they
   * share the host of a lost voter.
   */
  readonly intactIds: readonly NodeId[]
  readonly term: bigint
  readonly lastIndex: bigint
  /** Epoch milliseconds. */
  readonly nowMs: bigint
  /** Whether the brokers may be configured with an object store. */
  readonly hasRemoteStorage: boolean
  /** The last leader epoch in the survivor's log: -1 if it is empty, undefined if there is none. */
  lastEpochOf(topic: TopicImage, partition: number): number | undefined
}

/**
 * - `in-sync`: the survivor leads, and was in sync as far as it knows.
 * - `behind`: the survivor leads, although it was out of sync.
 * - `waiting`: offline until an intact broker with a better copy rejoins.
 * - `lost`: offline, because neither the survivor nor an intact broker has a copy.
 */
export type RecoveryOutcome = 'in-sync' | 'behind' | 'waiting' | 'lost'

export interface RecoveryPlan {
  /** The new metadata, as a snapshot at `index` and `term`. */
  readonly image: MetadataImage
  readonly index: bigint
  readonly term: bigint
  readonly partitions: readonly {
    readonly topic: string
    readonly partition: number
    readonly outcome: RecoveryOutcome
  }[]
}

/** `current` must reflect the survivor's entire log, whose last entries may have been committed. */
export function planRecovery(current: MetadataImage, request: RecoveryRequest): RecoveryPlan {
  const { survivor, voters, intactIds } = request
  const image = cloneImage(current)
  const previousMs = current.recovery?.timestampMs ?? 0n
  const timestampMs = max(request.nowMs, previousMs + 1n)
  const ageMs = elapsedMs(previousMs, Number(timestampMs))
  const epochGap = recoveryEpochGap + Math.floor(ageMs / 1_000)
  const index = request.lastIndex + recoveryIndexGap + BigInt(ageMs) * 1_000n
  for (const { nodeId, directoryId } of voters) image.pendingVoters.set(nodeId, directoryId)
  image.pendingVoters.delete(survivor.nodeId)
  for (const [nodeId, broker] of image.brokers) {
    image.brokers.set(nodeId, { ...broker, isFenced: true, isShuttingDown: false })
  }

  const lostVoterIds = [...image.pendingVoters.keys()].filter((id) => !intactIds.includes(id))
  const lostIds = new Set(lostVoterIds.flatMap((id) => [id, ...siblingsOf(image, id)]))
  const isIntact = (nodeId: NodeId) =>
    nodeId !== survivor.nodeId &&
    image.brokers.has(nodeId) &&
    (intactIds.includes(nodeId) || !lostIds.has(nodeId))
  const partitions: RecoveryPlan['partitions'][number][] = []
  for (const topic of image.topics.values()) {
    for (const before of topic.partitions) {
      const { partition } = before
      const isReplica = before.replicas.includes(survivor.nodeId)
      const lastEpoch = isReplica ? request.lastEpochOf(topic, partition) : undefined
      const holder = lastEpoch === undefined ? undefined : survivor.nodeId
      const outcome = outcomeOf(before, holder, isIntact)
      topic.partitions[partition] = {
        ...withoutLeader(before, outcome, survivor.nodeId),
        leaderEpoch: Math.max(before.leaderEpoch, lastEpoch ?? -1),
        partitionEpoch: Math.max(before.partitionEpoch, lastEpoch ?? -1) + epochGap,
      }
      partitions.push({ topic: topic.name, partition, outcome })
    }
  }
  const { hasRemoteStorage } = request
  const start = { cause: 'quorum-recovery', nowMs: Number(timestampMs), hasRemoteStorage } as const
  for (const record of startHistory(image, start)) replay(image, record)
  const leaderEpoch = highestLeaderEpoch(image)
  for (const topic of image.topics.values())
    for (const state of topic.partitions)
      topic.partitions[state.partition] = { ...state, leaderEpoch }
  const firstProducerId = image.nextProducerId
  image.recovery = { timestampMs, survivorId: survivor.nodeId, index, firstProducerId }
  return { image, index, term: request.term + BigInt(epochGap), partitions }
}

/** `holder` is the survivor if it has a log of the partition. */
function outcomeOf(
  { replicas, isr, elr }: PartitionImage,
  holder: NodeId | undefined,
  isIntact: (nodeId: NodeId) => boolean,
): RecoveryOutcome {
  const eligible = [...isr, ...elr]
  if (holder === undefined) return replicas.some(isIntact) ? 'waiting' : 'lost'
  if (eligible.includes(holder)) return 'in-sync'
  return eligible.some(isIntact) ? 'waiting' : 'behind'
}

/** An eligible replica is elected when its broker is unfenced. Others may then have to truncate. */
function withoutLeader(
  before: PartitionImage,
  outcome: RecoveryOutcome,
  survivorId: NodeId,
): PartitionImage {
  // A leader that has yet to obtain its records from the store must still do so.
  const electionCause = before.electionCause === 'store' ? 'store' : 'quorum-recovery'
  const offline = { ...before, leader: -1, isr: [], isRecovering: true, electionCause } as const
  if (outcome === 'in-sync' || outcome === 'behind')
    return { ...offline, elr: [survivorId], lastKnownElr: [] }
  return { ...offline, elr: [...before.isr, ...before.elr].filter((id) => id !== survivorId) }
}
