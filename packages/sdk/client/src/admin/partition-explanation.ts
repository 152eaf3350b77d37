/** Decodes the ExplainPartition response, which gives the causes of a partition's state. */
import type { ExplainPartitionResponse, ReplicaState } from '@naru/proto/admin'
import type { Timestamp } from '@naru/proto/google'

export type ReplicaStateName =
  'leader' | 'in-sync' | 'eligible' | 'last-known-eligible' | 'out-of-sync'

/** The state of one replica, and the reason for it. */
export interface ReplicaExplanation {
  readonly nodeId: number
  readonly state: ReplicaStateName | 'unknown'
  readonly isAvailable: boolean
  readonly isAdding: boolean
  readonly isRemoving: boolean
  readonly reason: string
}

/** Why a partition has its leader and ISR. `sentences` says the same in English. */
export interface PartitionExplanation {
  readonly topic: string
  readonly partition: number
  /** -1 if the partition has no leader. */
  readonly leader: number
  readonly leaderEpoch: number
  readonly partitionEpoch: number
  readonly minIsr: number
  readonly replicas: readonly ReplicaExplanation[]
  /** Undefined if the election predates the broker's retained metadata log. */
  readonly lastElection: LastElection | undefined
  readonly lastIsrChange: LastIsrChange | undefined
  readonly sentences: readonly string[]
}

interface Change {
  /** Epoch milliseconds; undefined if unknown. */
  readonly atMs: number | undefined
  readonly cause: string
}

/** The most recent change of a partition's leader. */
export interface LastElection extends Change {
  /** -1 if no replica was eligible. */
  readonly leader: number
  readonly previous: number
  readonly leaderEpoch: number
  readonly isUnclean: boolean
}

/** The most recent change of a partition's ISR, with the node ids that left and joined. */
export interface LastIsrChange extends Change {
  readonly left: readonly number[]
  readonly joined: readonly number[]
}

const states: Partial<Record<ReplicaState, ReplicaStateName>> = {
  REPLICA_STATE_LEADER: 'leader',
  REPLICA_STATE_IN_SYNC: 'in-sync',
  REPLICA_STATE_ELIGIBLE: 'eligible',
  REPLICA_STATE_LAST_KNOWN_ELIGIBLE: 'last-known-eligible',
  REPLICA_STATE_OUT_OF_SYNC: 'out-of-sync',
}

export function toPartitionExplanation(response: ExplainPartitionResponse): PartitionExplanation {
  const { topic, partition, leaderEpoch, partitionEpoch, explanation: sentences } = response
  const { lastElection: election, lastIsrChange: isrChange } = response
  return {
    topic,
    partition,
    leaderEpoch,
    partitionEpoch,
    sentences,
    leader: response.leaderId ?? -1,
    minIsr: response.minInsyncReplicas,
    replicas: response.replicas.map(({ state, ...replica }) => {
      return { ...replica, state: states[state] ?? 'unknown' }
    }),
    lastElection:
      election == null
        ? undefined
        : {
            leader: election.leaderId ?? -1,
            previous: election.previousLeaderId ?? -1,
            leaderEpoch: election.leaderEpoch,
            isUnclean: election.isUnclean,
            atMs: toEpochMs(election.time),
            cause: election.cause,
          },
    lastIsrChange:
      isrChange == null
        ? undefined
        : {
            left: isrChange.leftIds,
            joined: isrChange.joinedIds,
            atMs: toEpochMs(isrChange.time),
            cause: isrChange.cause,
          },
  }
}

export function toEpochMs(time: Timestamp | null | undefined): number | undefined {
  return time == null ? undefined : Number(time.seconds) * 1_000 + Math.floor(time.nanos / 1e6)
}
