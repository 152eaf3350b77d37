/** Administers the cluster through the leader of its quorum. */
import {
  ConsensusError,
  internalListener,
  type MetadataRuntime,
  type QuorumChange,
  registeredAddressOf,
} from '@naru/consensus'
import { controllerImpairmentOf, isBrokerOnly, wholeBroker } from '@naru/metadata'
import {
  errorOf,
  type KafkaError,
  kafkaErrors,
  type NodeId,
  type Result,
  upgradeTypes,
  type VoterKey,
} from '@naru/model'
import type { ClusterAdmin, ClusterHealth, FeatureUpdate, QuorumStatus } from './cluster-admin.ts'

type QuorumRejection = NonNullable<Awaited<ReturnType<MetadataRuntime['changeQuorum']>>>

/** Maps each reason for rejecting a quorum change to a Kafka error and message. */
const quorumErrors: Readonly<Record<QuorumRejection, KafkaError>> = {
  notLeader: kafkaErrors.NOT_CONTROLLER.withMessage(
    'The node that received the request is not the quorum leader',
  ),
  busy: kafkaErrors.REQUEST_TIMED_OUT.withMessage(
    'The quorum leader has too many pending proposals; retry later',
  ),
  transferInProgress: kafkaErrors.REQUEST_TIMED_OUT.withMessage(
    'A quorum leadership transfer is in progress; retry later',
  ),
  notReady: kafkaErrors.REQUEST_TIMED_OUT.withMessage(
    'The quorum leader has not yet committed an entry in its term',
  ),
  changeInProgress: kafkaErrors.REQUEST_TIMED_OUT.withMessage(
    'Another voter change is in progress',
  ),
  alreadyVoter: kafkaErrors.DUPLICATE_VOTER.withMessage('The replica is already a voter'),
  brokerOnly: kafkaErrors.INVALID_REQUEST.withMessage(
    'The node runs with process.roles=broker; restart it with process.roles=broker,controller first',
  ),
  unknownVoter: kafkaErrors.VOTER_NOT_FOUND.withMessage(
    'No voter has this node id and directory id',
  ),
  sharedHost: kafkaErrors.INVALID_REQUEST.withMessage(
    'A host must have at most one voter, but another broker on the host of this node is one',
  ),
  lastVoter: kafkaErrors.INVALID_REQUEST.withMessage('The last voter cannot be removed'),
  noMajority: kafkaErrors.REQUEST_TIMED_OUT.withMessage(
    'A majority of the resulting voter set is unreachable',
  ),
  lagging: kafkaErrors.REQUEST_TIMED_OUT.withMessage(
    'The replica has not caught up with the metadata log',
  ),
}

export class Cluster implements ClusterAdmin {
  readonly #metadata: MetadataRuntime

  constructor(metadata: MetadataRuntime) {
    this.#metadata = metadata
  }

  get controllerId(): NodeId {
    return this.#metadata.controllerId ?? -1
  }

  async health(): Promise<ClusterHealth> {
    const { brokers, topics } = this.#metadata.image
    const ids = (isFenced: boolean) =>
      [...brokers.values()].filter((node) => node.isFenced === isFenced).map(({ nodeId }) => nodeId)
    let offlinePartitions = 0
    let underReplicatedPartitions = 0
    for (const { partitions } of topics.values()) {
      for (const { leader, isr, replicas, addingReplicas } of partitions) {
        if (leader < 0) offlinePartitions++
        if (isr.length < replicas.length - addingReplicas.length) underReplicatedPartitions++
      }
    }
    return {
      leaderId: this.controllerId,
      aliveBrokerIds: ids(false),
      fencedBrokerIds: ids(true),
      offlinePartitions,
      underReplicatedPartitions,
    }
  }

  quorum(): Promise<Result<QuorumStatus>> {
    return mapConsensusError(async () => {
      const { replicas, ...view } = await this.#metadata.quorum()
      const statuses = replicas.map(({ isVoter, lastFetchMs, lastCaughtUpMs, ...replica }) => ({
        isVoter,
        status: {
          ...replica,
          lastFetchMs: Number(lastFetchMs),
          lastCaughtUpMs: Number(lastCaughtUpMs),
        },
      }))
      const statusesOf = (isVoter: boolean) =>
        statuses.filter((node) => node.isVoter === isVoter).map(({ status }) => status)
      const voters = statusesOf(true)
      const observers = statusesOf(false)
      return { ...view, voters, observers, nodes: this.#nodes(voters), soleRoles: this.#soleRoles }
    })
  }

  addVoter(voter: VoterKey, timeoutMs?: number): Promise<KafkaError | undefined> {
    return this.#change({ kind: 'add', ...voter }, timeoutMs)
  }

  removeVoter(voter: VoterKey): Promise<KafkaError | undefined> {
    return this.#change({ kind: 'remove', ...voter })
  }

  async transferLeader(nodeId: NodeId): Promise<KafkaError | undefined> {
    const { image, voterIds } = this.#metadata
    const isFitter = (id: NodeId) =>
      image.brokers.get(id)?.isFenced !== true &&
      controllerImpairmentOf(image, id) < controllerImpairmentOf(image, nodeId)
    if (voterIds.some(isFitter)) {
      const message = `Broker ${nodeId} is demoted, and would pass the leadership on at once`
      return kafkaErrors.INVALID_REQUEST.withMessage(message)
    }
    return this.#change({ kind: 'transfer', nodeId, directoryId: '' })
  }

  async setDemoted(nodeId: NodeId, isDemoted: boolean): Promise<KafkaError | undefined> {
    const demotion = { ...wholeBroker, reason: 'operator' } as const
    const cause = `broker ${nodeId} ${isDemoted ? 'demoted' : 'reinstated'}: ${demotion.reason}`
    const command = { type: 'setDemotion', nodeId, demotion, isDemoted, cause } as const
    return errorOf(await this.#metadata.submit(command))
  }

  async unregisterBroker(nodeId: NodeId): Promise<KafkaError | undefined> {
    return errorOf(await this.#metadata.submit({ type: 'unregisterBroker', nodeId }))
  }

  async updateFeatures(
    updates: readonly FeatureUpdate[],
    { validateOnly, timeoutMs }: { readonly validateOnly: boolean; readonly timeoutMs: number },
  ): Promise<KafkaError | undefined> {
    const requested = updates.map(({ feature: name, level, kind }) => ({
      name,
      level,
      upgradeType: upgradeTypes[kind],
    }))
    const command = { type: 'updateFeatures', updates: requested, validateOnly } as const
    return errorOf(await this.#metadata.submit(command, timeoutMs))
  }

  #change(change: QuorumChange, timeoutMs?: number): Promise<KafkaError | undefined> {
    return mapConsensusError(async () => {
      const reason = await this.#metadata.changeQuorum(change, timeoutMs)
      return reason === undefined ? undefined : quorumErrors[reason]
    })
  }

  get #soleRoles(): QuorumStatus['soleRoles'] {
    const { image } = this.#metadata
    const brokerIds = image.staticConfigs.keys().filter((nodeId) => isBrokerOnly(image, nodeId))
    return [
      ...image.controllers.keys().map((nodeId) => ({ nodeId, role: 'controller' }) as const),
      ...brokerIds.map((nodeId) => ({ nodeId, role: 'broker' }) as const),
    ]
  }

  /** The voters' inter-broker endpoints. */
  #nodes(voters: readonly VoterKey[]): QuorumStatus['nodes'] {
    return voters.map(({ nodeId }) => {
      const address = registeredAddressOf(this.#metadata.image, nodeId)
      if (address === undefined) return { nodeId, endpoints: [] }
      const { host, port } = address
      return { nodeId, endpoints: [{ listener: internalListener, host, port }] }
    })
  }
}

async function mapConsensusError<T>(operation: () => Promise<T>): Promise<Result<T>> {
  try {
    return await operation()
  } catch (error) {
    if (!(error instanceof ConsensusError)) throw error
    return kafkaErrors.REQUEST_TIMED_OUT.withMessage(error.message)
  }
}
