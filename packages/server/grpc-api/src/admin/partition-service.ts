import type {
  PartitionAdmin,
  PartitionExplanation,
  PartitionProgress,
  ReplicaExplanation,
} from '@naru/admin'
import { formatCause, type MetadataImage } from '@naru/metadata'
import { isError } from '@naru/model'
import type { ExplainPartitionResponse, ReplicaState } from '@naru/proto/admin'
import { timestampOf } from '../calls/proto-time.ts'
import { invalidField } from '../calls/rejection.ts'
import type { Service } from '../calls/service.ts'
import type { CallContext } from '../calls/unary-call.ts'
import { nodeIdOf } from '../data/topic-message.ts'
import type { AdminFor } from './local-admin.ts'
import { electLeaders, movePartition } from './partition-changes.ts'

export type PartitionExplainer = Pick<PartitionAdmin, 'explain' | 'progress' | 'dryRun'>

export interface PartitionPorts {
  readonly partitions: PartitionExplainer
  readonly image: MetadataImage
  readonly adminFor: AdminFor
}

export function partitionService({
  partitions,
  image,
  adminFor,
}: PartitionPorts): Service<'naru.admin.v1.PartitionService'> {
  const portsOf = (call: CallContext) => {
    return { image, admin: adminFor(call), dryRun: partitions.dryRun }
  }
  return {
    name: 'naru.admin.v1.PartitionService',
    unary: {
      ExplainPartition: async (request) => {
        if (request.topic === '') return invalidField('topic', 'topic is required')
        const result = await partitions.explain(request)
        return isError(result) ? result : explanationMessage(result)
      },
      GetProgress: async () => ({ partitions: partitions.progress().map(progressMessage) }),
      ElectLeaders: (request, call) => electLeaders(portsOf(call), request),
      MovePartition: (request, call) => movePartition(portsOf(call), request),
    },
  }
}

function progressMessage({
  topic,
  partition,
  sizeBytes,
  followers,
  ...offsets
}: PartitionProgress) {
  return {
    topic,
    partition,
    sizeBytes: String(sizeBytes),
    logEndOffset: String(offsets.logEndOffset),
    highWatermark: String(offsets.highWatermark),
    followers: followers.map(({ nodeId, logEndOffset }) => {
      return { nodeId, logEndOffset: String(logEndOffset) }
    }),
  }
}

function explanationMessage({
  topic,
  partition,
  replicas,
  lastChanges,
  sentences,
}: PartitionExplanation): ExplainPartitionResponse {
  const { election, isrChange } = lastChanges
  return {
    topic,
    partition: partition.partition,
    leaderId: nodeIdOf(partition.leader),
    leaderEpoch: partition.leaderEpoch,
    partitionEpoch: partition.partitionEpoch,
    minInsyncReplicas: partition.minIsr,
    replicas: replicas.map((replica) => ({ ...replica, state: states[replica.state] })),
    lastElection: election && {
      leaderId: nodeIdOf(election.leader),
      previousLeaderId: nodeIdOf(election.previous),
      leaderEpoch: election.leaderEpoch,
      time: timestampOf(election.timestampMs),
      cause: formatCause(election.cause),
      isUnclean: election.electionCause !== 'clean',
    },
    lastIsrChange: isrChange && {
      leftIds: isrChange.left,
      joinedIds: isrChange.joined,
      time: timestampOf(isrChange.timestampMs),
      cause: formatCause(isrChange.cause),
    },
    explanation: sentences,
  }
}

const states: Readonly<Record<ReplicaExplanation['state'], ReplicaState>> = {
  leader: 'REPLICA_STATE_LEADER',
  inSync: 'REPLICA_STATE_IN_SYNC',
  eligible: 'REPLICA_STATE_ELIGIBLE',
  lastKnown: 'REPLICA_STATE_LAST_KNOWN_ELIGIBLE',
  outOfSync: 'REPLICA_STATE_OUT_OF_SYNC',
}
