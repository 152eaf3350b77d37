import { upgradeTypes } from '@naru/model'
import { apis } from '@naru/protocol'
import type { Cluster } from '../cluster.ts'
import { clientSoftware } from '../connection/connection.ts'
import { checkAnswer, NaruError } from '../errors.ts'
import type { ClusterEvent } from '../events/cluster-events.ts'
import { type EventsRequest, watchEvents } from '../events/event-watch.ts'
import { callAnyBroker } from '../grpc/grpc-broker.ts'
import {
  type ClusterView,
  type Endpoint,
  type FeatureView,
  featureViewsOf,
  type LogDirectoryView,
  logDirectoryViewOf,
  type QuorumView,
  quorumViewOf,
} from './cluster-views.ts'

const brokersType = 1
const quorumTopic = '__cluster_metadata'

export interface VoterKey {
  readonly nodeId: number
  readonly directoryId: string
}

export interface FeatureUpdate {
  readonly feature: string
  /** 0 takes the feature away. */
  readonly level: number
  /** Whether the level may be lowered, and whether metadata may be lost by that. Default: `upgrade`. */
  readonly kind?: keyof typeof upgradeTypes
}

/** Administers the quorum, the brokers and the features of a cluster. Changes are not retried. */
export class ClusterAdmin {
  readonly #cluster: Cluster

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  async describe(): Promise<ClusterView> {
    const answer = await this.#cluster.any(apis.describeCluster, {
      includeClusterAuthorizedOperations: false,
      endpointType: brokersType,
      includeFencedBrokers: true,
    })
    checkAnswer(answer.errorCode, 'describe the cluster', { message: answer.errorMessage })
    const brokers = answer.brokers.map(({ brokerId: nodeId, host, port, rack, isFenced }) => {
      return { nodeId, host, port, rack, isFenced }
    })
    brokers.sort((a, b) => a.nodeId - b.nodeId)
    return { clusterId: answer.clusterId, controller: answer.controllerId, brokers }
  }

  /**
   * Node ids of the unfenced brokers that do not respond to this client. Metadata alone cannot
   * tell, because dead brokers stay unfenced while there is no controller.
   */
  async unreachableBrokers({ brokers }: ClusterView): Promise<number[]> {
    await this.#cluster.metadata([])
    const probes = brokers
      .filter(({ isFenced }) => !isFenced)
      .map(async ({ nodeId }) => {
        try {
          const connection = await this.#cluster.broker(nodeId)
          await connection.request(apis.apiVersions, clientSoftware)
          return []
        } catch (error) {
          if (!NaruError.is(error)) throw error
          return [nodeId]
        }
      })
    return (await Promise.all(probes)).flat()
  }

  /** Tries again while there is no leader. */
  quorum(): Promise<QuorumView> {
    const what = 'describe the quorum'
    return this.#cluster.retry(async () => {
      const answer = await this.#cluster.any(apis.describeQuorum, {
        topics: [{ topicName: quorumTopic, partitions: [{ partitionIndex: 0 }] }],
      })
      checkAnswer(answer.errorCode, what, { message: answer.errorMessage })
      const [partition] = answer.topics[0]?.partitions ?? []
      checkAnswer(partition?.errorCode ?? -1, what, { message: partition?.errorMessage })
      return quorumViewOf(partition as NonNullable<typeof partition>, answer.nodes)
    })
  }

  /** Makes a node that follows the quorum a voter. `endpoints`: of its controller, for Apache Kafka only. */
  async addVoter(voter: VoterKey, endpoints: readonly Endpoint[] = []): Promise<void> {
    const { errorCode, errorMessage } = await this.#cluster.any(apis.addRaftVoter, {
      clusterId: null,
      timeoutMs: this.#cluster.workTimeoutMs,
      voterId: voter.nodeId,
      voterDirectoryId: voter.directoryId,
      listeners: endpoints.map(({ listener: name, host, port }) => ({ name, host, port })),
      ackWhenCommitted: true,
    })
    checkAnswer(errorCode, `add voter ${voter.nodeId}`, { message: errorMessage })
  }

  async removeVoter(voter: VoterKey): Promise<void> {
    const { errorCode, errorMessage } = await this.#cluster.any(apis.removeRaftVoter, {
      clusterId: null,
      voterId: voter.nodeId,
      voterDirectoryId: voter.directoryId,
    })
    checkAnswer(errorCode, `remove voter ${voter.nodeId}`, { message: errorMessage })
  }

  /**
   * The events of the cluster, in order and each once. They are read from a voter over gRPC, and from another one when that fails. Ends
   * when the loop is left or the signal is given.
   */
  events(request: EventsRequest): AsyncGenerator<ClusterEvent> {
    return watchEvents(this.#cluster, request)
  }

  /** Makes another voter the leader. Uses gRPC, since the Kafka protocol has no such request. */
  async transferLeader(nodeId: number): Promise<void> {
    await callAnyBroker(this.#cluster, {
      service: 'ClusterService',
      method: 'TransferQuorumLeader',
      request: { nodeId },
      what: `make voter ${nodeId} the leader`,
    })
  }

  /** The log directories of a broker, with their partitions. */
  async logDirectories(nodeId: number): Promise<LogDirectoryView[]> {
    const connection = await this.#cluster.refreshedBroker(nodeId)
    const answer = await connection.request(apis.describeLogDirs, { topics: null })
    const told = { at: connection.address }
    checkAnswer(answer.errorCode, `describe the log directories of broker ${nodeId}`, told)
    return answer.results.map(logDirectoryViewOf)
  }

  /** Removes a broker that will not come back. */
  async unregisterBroker(nodeId: number): Promise<void> {
    const { errorCode, errorMessage } = await this.#cluster.any(apis.unregisterBroker, {
      brokerId: nodeId,
    })
    checkAnswer(errorCode, `unregister broker ${nodeId}`, { message: errorMessage })
  }

  async features(): Promise<FeatureView[]> {
    const answer = await this.#cluster.any(apis.apiVersions, clientSoftware)
    checkAnswer(answer.errorCode, 'list features')
    return featureViewsOf(answer)
  }

  /** Changes levels, all of them or none. */
  async updateFeatures(
    updates: readonly FeatureUpdate[],
    { validateOnly = false } = {},
  ): Promise<void> {
    const names = updates.map(({ feature }) => feature).join(', ')
    const answer = await this.#cluster.any(apis.updateFeatures, {
      timeoutMs: this.#cluster.workTimeoutMs,
      featureUpdates: updates.map(({ feature, level, kind = 'upgrade' }) => ({
        feature,
        maxVersionLevel: level,
        upgradeType: upgradeTypes[kind],
        allowDowngrade: kind !== 'upgrade',
      })),
      validateOnly,
    })
    const failed = answer.results.find(({ errorCode }) => errorCode !== 0)
    const { errorCode, errorMessage: message } =
      answer.errorCode !== 0 ? answer : (failed ?? answer)
    checkAnswer(errorCode, `update ${names}`, { message })
  }
}
