import type { ClusterAdmin, EventWatcher, QuorumStatus, ReplicaStatus } from '@naru/admin'
import { isError, type KafkaError, kafkaErrors, type VoterKey } from '@naru/model'
import type { GetQuorumResponse, QuorumReplica } from '@naru/proto/admin'
import { type LocalMetadata, visibilityFor } from '../calls/local-metadata.ts'
import { timestampOf } from '../calls/proto-time.ts'
import type { Service, UnaryHandlers } from '../calls/service.ts'
import type { AdminFor } from './local-admin.ts'
import { restoreMessage, restoreRequestOf } from './restore-message.ts'
import { watchEvents } from './watch-events.ts'

/** The components that ClusterService delegates to. */
export interface ClusterServices {
  readonly admin: QuorumAdmin
  readonly events: EventWatcher
}

/** The subset of ClusterAdmin that this API exposes. */
export type QuorumAdmin = Pick<
  ClusterAdmin,
  'health' | 'quorum' | 'transferLeader' | 'addVoter' | 'removeVoter'
>

export function clusterService(
  { admin, events }: ClusterServices,
  metadata: Pick<LocalMetadata, 'access'>,
  adminFor: AdminFor,
): Service<'naru.admin.v1.ClusterService'> {
  return {
    name: 'naru.admin.v1.ClusterService',
    unary: clusterHandlers(admin, adminFor),
    streams: {
      WatchEvents: (request, { caller, signal }) =>
        watchEvents(events, request, {
          signal,
          principal: caller.context.principal,
          isVisible: visibilityFor(metadata, caller.context),
        }),
    },
  }
}

function clusterHandlers(
  admin: QuorumAdmin,
  adminFor: AdminFor,
): UnaryHandlers<'naru.admin.v1.ClusterService'> {
  return {
    GetHealth: async () => {
      const { leaderId, ...rest } = await admin.health()
      return leaderId < 0 ? rest : { quorumLeaderId: leaderId, ...rest }
    },
    GetQuorum: async () => {
      const result = await admin.quorum()
      return isError(result) ? result : quorumMessage(result)
    },
    TransferQuorumLeader: async ({ nodeId }) =>
      toResponse(validateNodeId(nodeId) ?? (await admin.transferLeader(nodeId))),
    AddVoter: async (voter) => toResponse(validateVoterKey(voter) ?? (await admin.addVoter(voter))),
    RemoveVoter: async (voter) =>
      toResponse(validateVoterKey(voter) ?? (await admin.removeVoter(voter))),
    RestoreCluster: async (request, call) => {
      const status = await adminFor(call).restoreCluster(restoreRequestOf(request))
      return isError(status) ? status : restoreMessage(status)
    },
  }
}

function toResponse(rejection: KafkaError | undefined): object {
  return rejection === undefined ? {} : rejection
}

function validateNodeId(nodeId: number): KafkaError | undefined {
  return nodeId < 0 ? invalid('node_id', `node_id must be >= 0, got ${nodeId}`) : undefined
}

function validateVoterKey({ nodeId, directoryId }: VoterKey): KafkaError | undefined {
  if (directoryId === '') return invalid('directory_id', 'directory_id is required')
  return validateNodeId(nodeId)
}

function invalid(field: string, message: string): KafkaError {
  return kafkaErrors.INVALID_REQUEST.withMessage(message).withDetails({ field })
}

function quorumMessage({
  leaderId,
  leaderEpoch,
  highWatermark,
  voters,
  observers,
}: QuorumStatus): GetQuorumResponse {
  return {
    leaderId,
    leaderEpoch,
    highWatermark: String(highWatermark),
    voters: voters.map(replicaMessage),
    observers: observers.map(replicaMessage),
  }
}

function replicaMessage(replica: ReplicaStatus): QuorumReplica {
  return {
    nodeId: replica.nodeId,
    directoryId: replica.directoryId,
    logEndOffset: String(replica.logEndOffset),
    lastFetchTime: timestampOf(replica.lastFetchMs),
    lastCaughtUpTime: timestampOf(replica.lastCaughtUpMs),
  }
}
