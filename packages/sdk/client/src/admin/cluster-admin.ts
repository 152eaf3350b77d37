import { upgradeTypes } from '@naru/model'
import { apis } from '@naru/protocol'
import type { Cluster } from '../cluster.ts'
import { clientSoftware } from '../connection/connection.ts'
import { checkErrorCode, NaruError } from '../errors.ts'
import type { ClusterEvent } from '../events/cluster-events.ts'
import { type EventsRequest, watchEvents } from '../events/event-watch.ts'
import { callAnyBroker } from '../grpc/grpc-broker.ts'
import { checkArguments, checkOptions, is } from '../validation.ts'
import { type RestoreOptions, type RestoreReport, restoreCluster } from './cluster-restore.ts'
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

const brokerEndpointType = 1
const quorumTopic = '__cluster_metadata'

/** Identifies a replica of the metadata quorum. Both ids are in `ClusterAdmin.quorum` (KIP-853). */
export interface VoterKey {
  readonly nodeId: number
  readonly directoryId: string
}

/** The new finalized level of a feature (KIP-584). */
export interface FeatureUpdate {
  readonly feature: string
  /** Level 0 disables the feature. */
  readonly level: number
  /** Whether a downgrade is allowed, and whether it may lose metadata. Default: `upgrade`. */
  readonly kind?: keyof typeof upgradeTypes
}

const isVoterKey = is.shape({ nodeId: is.int32, directoryId: is.string })
const isEndpoint = is.shape({ listener: is.string, host: is.string, port: is.int32 })
const isClusterView = is.shape({ brokers: is.arrayOf(is.shape({ nodeId: is.int32 })) })
const isFeatureUpdate = is.shape({
  feature: is.string,
  level: is.int32,
  kind: is.optional(is.oneOf(...Object.keys(upgradeTypes))),
})

/**
 * Administers the quorum, the brokers and the features of a cluster. Changes are not retried.
 *
 * @example
 * ```ts
 * import { connect } from '@naru/client'
 *
 * await using client = await connect('localhost:9092,localhost:9093,localhost:9094')
 * const { brokers, controller } = await client.admin.cluster.describe()
 * console.log(`${brokers.length} brokers, controller ${controller}`)
 * ```
 */
export class ClusterAdmin {
  readonly #cluster: Cluster

  /** @internal */
  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /**
   * Returns the cluster id, the controller and the brokers, fenced or not, sorted by node id. With
   * `symptoms`, a Naru broker also asks all others for their faults, for up to a second. Symptoms
   * and the paths of demoted directories need DESCRIBE on the cluster.
   */
  async describe(options: { readonly symptoms?: boolean } = {}): Promise<ClusterView> {
    checkArguments('describe', arguments, { options: is.options })
    const { symptoms: includeSymptoms = false } = checkOptions('describe', options, {
      symptoms: is.boolean,
    })
    const response = await this.#cluster.sendToAnyBroker(apis.describeCluster, {
      includeClusterAuthorizedOperations: false,
      endpointType: brokerEndpointType,
      includeFencedBrokers: true,
      includeSymptoms,
    })
    checkErrorCode(response.errorCode, 'describe the cluster', { message: response.errorMessage })
    const brokers = response.brokers.map((broker) => {
      const { brokerId: nodeId, host, port, rack, hostId, shardId, isFenced, demotions } = broker
      const view = { nodeId, host, port, rack, hostId, shardId, isFenced }
      return demotions.length === 0 ? view : { ...view, demotions }
    })
    brokers.sort((a, b) => a.nodeId - b.nodeId)
    const { clusterId, controllerId, dedicatedControllerId, usesTieredStorage, symptoms } = response
    const { retentionWarnings, pacingWarnings } = response
    const controller = dedicatedControllerId < 0 ? controllerId : dedicatedControllerId
    return {
      clusterId,
      controller,
      brokers,
      ...(usesTieredStorage && { usesTieredStorage }),
      ...(response.isHeld && { isHeld: true }),
      ...(symptoms.length > 0 && { symptoms }),
      ...(retentionWarnings.length > 0 && { retentionWarnings }),
      ...(pacingWarnings.length > 0 && { pacingWarnings }),
    }
  }

  /**
   * Node ids of the unfenced brokers that do not respond to this client. Metadata alone cannot
   * tell, because dead brokers stay unfenced while there is no controller.
   */
  async unreachableBrokers(cluster: ClusterView): Promise<number[]> {
    checkArguments('unreachableBrokers', arguments, { cluster: isClusterView })
    await this.#cluster.metadata([])
    const probes = cluster.brokers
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

  /**
   * Describes the metadata quorum. Retries while it has no leader, and rejects after
   * `retryTimeoutMs`.
   */
  async quorum(): Promise<QuorumView> {
    checkArguments('quorum', arguments)
    const operation = 'describe the quorum'
    return this.#cluster.retry(async () => {
      const response = await this.#cluster.sendToAnyBroker(apis.describeQuorum, {
        topics: [{ topicName: quorumTopic, partitions: [{ partitionIndex: 0 }] }],
      })
      checkErrorCode(response.errorCode, operation, { message: response.errorMessage })
      const [partition] = response.topics[0]?.partitions ?? []
      checkErrorCode(partition?.errorCode ?? -1, operation, { message: partition?.errorMessage })
      return quorumViewOf(partition as NonNullable<typeof partition>, response.nodes)
    })
  }

  /**
   * Promotes an observer to voter, and resolves when the change is committed. Only Apache Kafka
   * needs the controller `endpoints`. Rejects with DUPLICATE_VOTER if it is a voter already, and
   * with REQUEST_TIMED_OUT if it has not caught up or another change is in progress.
   */
  async addVoter(voter: VoterKey, endpoints: readonly Endpoint[] = []): Promise<void> {
    checkArguments('addVoter', arguments, {
      voter: isVoterKey,
      endpoints: is.optional(is.arrayOf(isEndpoint)),
    })
    const { errorCode, errorMessage } = await this.#cluster.sendToAnyBroker(apis.addRaftVoter, {
      clusterId: null,
      timeoutMs: this.#cluster.brokerTimeoutMs,
      voterId: voter.nodeId,
      voterDirectoryId: voter.directoryId,
      listeners: endpoints.map(({ listener: name, host, port }) => ({ name, host, port })),
      ackWhenCommitted: true,
    })
    checkErrorCode(errorCode, `add voter ${voter.nodeId}`, { message: errorMessage })
  }

  /**
   * Removes a voter from the quorum. Rejects with VOTER_NOT_FOUND unless both of its ids match, and
   * with INVALID_REQUEST for the last voter.
   */
  async removeVoter(voter: VoterKey): Promise<void> {
    checkArguments('removeVoter', arguments, { voter: isVoterKey })
    const { errorCode, errorMessage } = await this.#cluster.sendToAnyBroker(apis.removeRaftVoter, {
      clusterId: null,
      voterId: voter.nodeId,
      voterDirectoryId: voter.directoryId,
    })
    checkErrorCode(errorCode, `remove voter ${voter.nodeId}`, { message: errorMessage })
  }

  /**
   * Streams cluster events in order, without duplicates, over gRPC. Fails over between voters. Ends
   * when the caller stops iterating or the signal aborts. The iteration throws a `NaruError` if no
   * broker with a gRPC listener responds.
   */
  events(request: EventsRequest = {}): AsyncGenerator<ClusterEvent> {
    checkArguments('events', arguments, { request: is.options })
    return watchEvents(this.#cluster, request)
  }

  /**
   * Transfers quorum leadership to a voter. Uses gRPC, since the Kafka protocol has no such
   * request, and rejects with NARU_UNSUPPORTED if no reachable broker has a gRPC listener. Rejects
   * with INVALID_REQUEST if the voter is demoted.
   */
  async transferLeader(nodeId: number): Promise<void> {
    checkArguments('transferLeader', arguments, { nodeId: is.int32 })
    await callAnyBroker(this.#cluster, {
      service: 'naru.admin.v1.ClusterService',
      method: 'TransferQuorumLeader',
      request: { nodeId },
      operation: `transfer leadership to voter ${nodeId}`,
    })
  }

  /**
   * Takes the object store over, and fences its previous owner. Fills a new, empty cluster from it,
   * or lets one that is behind it serve records again (docs/internals/CLUSTER-RESTORE.md). Resolves
   * when every partition has its records. After a failure, call it again to continue. Uses gRPC.
   * Rejects with INVALID_REQUEST if the cluster needs no restore, or has conflicts with the store
   * and `from` is not set.
   */
  async restore(options: RestoreOptions = {}): Promise<RestoreReport> {
    checkArguments('restore', arguments, { options: is.options })
    return restoreCluster(this.#cluster, options)
  }

  /** Describes the log directories of a broker. Rejects with NARU_UNREACHABLE if it is unknown. */
  async logDirectories(nodeId: number): Promise<LogDirectoryView[]> {
    checkArguments('logDirectories', arguments, { nodeId: is.int32 })
    const connection = await this.#cluster.refreshedBroker(nodeId)
    const response = await connection.request(apis.describeLogDirs, { topics: null })
    const details = { address: connection.address }
    checkErrorCode(response.errorCode, `describe the log directories of broker ${nodeId}`, details)
    return response.results.map(logDirectoryViewOf)
  }

  /**
   * Returns the names of the logs, such as `orders-0`, in which a broker has found damage that is
   * not repaired yet. Empty with Apache Kafka. Rejects like `logDirectories`.
   */
  async damagedLogs(nodeId: number): Promise<string[]> {
    checkArguments('damagedLogs', arguments, { nodeId: is.int32 })
    const connection = await this.#cluster.refreshedBroker(nodeId)
    const response = await connection.request(apis.describeLogDirs, { topics: [] })
    const details = { address: connection.address }
    checkErrorCode(response.errorCode, `list the damaged logs of broker ${nodeId}`, details)
    return [...response.damagedLogs]
  }

  /**
   * Demotes a broker until `reinstateBroker`, even across restarts. Resolves when the other in-sync
   * replicas lead its partitions; a controller hands over its role shortly afterwards. Idempotent.
   * Uses gRPC. Rejects with BROKER_ID_NOT_REGISTERED for an unknown id or a dedicated controller.
   */
  async demoteBroker(nodeId: number): Promise<void> {
    checkArguments('demoteBroker', arguments, { nodeId: is.int32 })
    await callAnyBroker(this.#cluster, {
      service: 'naru.admin.v1.BrokerService',
      method: 'DemoteBroker',
      request: { nodeId },
      operation: `demote broker ${nodeId}`,
    })
  }

  /**
   * Ends the demotion by `demoteBroker`, but no automatic one. The broker rejoins its ISRs, and
   * leads again after the next preferred election. Idempotent, and rejects like `demoteBroker`.
   */
  async reinstateBroker(nodeId: number): Promise<void> {
    checkArguments('reinstateBroker', arguments, { nodeId: is.int32 })
    await callAnyBroker(this.#cluster, {
      service: 'naru.admin.v1.BrokerService',
      method: 'ReinstateBroker',
      request: { nodeId },
      operation: `reinstate broker ${nodeId}`,
    })
  }

  /**
   * Unregisters a decommissioned broker. Rejects with BROKER_ID_NOT_REGISTERED if it is unknown,
   * and on Naru with INVALID_REQUEST if it is still active.
   */
  async unregisterBroker(nodeId: number): Promise<void> {
    checkArguments('unregisterBroker', arguments, { nodeId: is.int32 })
    const { errorCode, errorMessage } = await this.#cluster.sendToAnyBroker(apis.unregisterBroker, {
      brokerId: nodeId,
    })
    checkErrorCode(errorCode, `unregister broker ${nodeId}`, { message: errorMessage })
  }

  /**
   * Lists the features by name, with their supported and finalized levels, as one broker knows
   * them. During an upgrade, brokers support different levels; `nodeId` selects the one to ask.
   */
  async features(nodeId?: number): Promise<FeatureView[]> {
    checkArguments('features', arguments, { nodeId: is.optional(is.int32) })
    const broker = nodeId === undefined ? undefined : await this.#cluster.refreshedBroker(nodeId)
    const response = await (broker?.request(apis.apiVersions, clientSoftware) ??
      this.#cluster.sendToAnyBroker(apis.apiVersions, clientSoftware))
    checkErrorCode(response.errorCode, 'list features')
    return featureViewsOf(response)
  }

  /**
   * Updates feature levels atomically. Rejects with INVALID_UPDATE_VERSION if a level is not
   * supported, or a downgrade is not allowed.
   */
  async updateFeatures(
    updates: readonly FeatureUpdate[],
    options: { readonly validateOnly?: boolean } = {},
  ): Promise<void> {
    checkArguments('updateFeatures', arguments, {
      updates: is.arrayOf(isFeatureUpdate),
      options: is.options,
    })
    const { validateOnly = false } = checkOptions('updateFeatures', options, {
      validateOnly: is.boolean,
    })
    const names = updates.map(({ feature }) => feature).join(', ')
    const response = await this.#cluster.sendToAnyBroker(apis.updateFeatures, {
      timeoutMs: this.#cluster.brokerTimeoutMs,
      featureUpdates: updates.map(({ feature, level, kind = 'upgrade' }) => ({
        feature,
        maxVersionLevel: level,
        upgradeType: upgradeTypes[kind],
        allowDowngrade: kind !== 'upgrade',
      })),
      validateOnly,
    })
    const failed = response.results.find(({ errorCode }) => errorCode !== 0)
    const { errorCode, errorMessage: message } =
      response.errorCode !== 0 ? response : (failed ?? response)
    checkErrorCode(errorCode, `update ${names}`, { message })
  }
}
