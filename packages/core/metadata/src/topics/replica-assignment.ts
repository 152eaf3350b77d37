/**
 * Chooses the replicas of new partitions. The choice is permanent, so the replication factor and
 * the number of racks never depend on which brokers happen to be running.
 */
import {
  countHosts,
  hostKeyOf,
  impairments,
  kafkaErrors,
  type NodeId,
  type Result,
} from '@naru/model'
import { isCordoned } from '../brokers/cordon.ts'
import { impairmentOf } from '../brokers/demotions.ts'
import type { TopicDefaults } from '../controller-settings.ts'
import type { BrokerImage, MetadataImage } from '../image.ts'
import { isActive } from '../partitions/replicas.ts'
import { minClusterSize, unregisteredVoters } from '../quorum/roles.ts'
import { placeReplicas } from './placement.ts'

const { INVALID_REPLICATION_FACTOR, REPLICA_NOT_AVAILABLE } = kafkaErrors

export interface AssignmentRequest {
  readonly firstPartition: number
  readonly count: number
  /** -1 for the default. */
  readonly replicationFactor: number
  /** The index of the broker that leads partition 0. */
  readonly start: number
  readonly defaults: TopicDefaults
  readonly voterIds: readonly NodeId[]
}

/** Returns the retriable REPLICA_NOT_AVAILABLE if the cluster is only temporarily too small. */
export function assignReplicas(
  image: MetadataImage,
  { defaults, voterIds, ...request }: AssignmentRequest,
): Result<NodeId[][]> {
  const unregistered = unregisteredVoters(image, voterIds)
  // A host holds one replica, however many brokers it has. No two voters share a host.
  const registeredHosts = countHosts(image.brokers.values())
  const clusterSize = registeredHosts + unregistered.length
  const isCapped = request.replicationFactor === -1 && !defaults.isReplicationFactorSet
  const wanted =
    request.replicationFactor === -1 ? defaults.replicationFactor : request.replicationFactor
  const cap = Math.max(1, clusterSize, minClusterSize(image, voterIds))
  const replicationFactor = isCapped ? Math.min(wanted, cap) : wanted
  const eligible = [...image.brokers.values()].filter(({ nodeId }) => !isCordoned(image, nodeId))
  const subject = `Replication factor ${replicationFactor}`
  const eligibleHosts = countHosts(eligible)
  if (replicationFactor > eligibleHosts + unregistered.length) {
    const cordoned = registeredHosts - eligibleHosts
    const unit = registeredHosts < image.brokers.size ? 'hosts' : 'brokers'
    const suffix = cordoned === 0 ? '' : ` (${cordoned} cordoned)`
    const remedy =
      isCapped && cap > clusterSize
        ? '; for fewer brokers than controllers, set default.replication.factor'
        : ''
    // For a capped default the error is retriable: either the cordon ends, or its broker is
    // unregistered, which lowers the cap.
    const error = isCapped ? REPLICA_NOT_AVAILABLE : INVALID_REPLICATION_FACTOR
    return error.withMessage(
      `${subject} exceeds the ${clusterSize - cordoned} available ${unit}${suffix}${remedy}`,
    )
  }
  if (replicationFactor > eligibleHosts) {
    return REPLICA_NOT_AVAILABLE.withMessage(
      `${subject} requires voter ${unregistered.join(', ')} to register as a broker`,
    )
  }
  if (!eligible.some(isActive)) {
    return REPLICA_NOT_AVAILABLE.withMessage('All brokers are fenced or in controlled shutdown')
  }
  const brokers = selectBrokers(image, eligible, replicationFactor)
  return placeReplicas(brokers, { ...request, replicationFactor })
}

/**
 * The brokers that get the new replicas: those that are active and not demoted. Other hosts are
 * added only as far as the replication factor and the racks require. Fewer hosts are added than the
 * factor, so every partition has an active replica that can lead.
 */
function selectBrokers(
  image: MetadataImage,
  brokers: readonly BrokerImage[],
  replicationFactor: number,
): BrokerImage[] {
  const eligible = brokers.toSorted((a, b) => Number(isActive(b)) - Number(isActive(a)))
  const running = eligible.filter(isActive)
  const healthy = running.filter(({ nodeId, directories }) =>
    directories.some((id) => impairmentOf(image, nodeId, id) === impairments.none),
  )
  const active = healthy.length > 0 ? healthy : running
  const activeHosts = new Set(active.map(hostKeyOf))
  const hosts = new Set(activeHosts)
  const racks = new Set(active.map(({ rack }) => rack))
  for (const broker of eligible) {
    if (racks.size >= replicationFactor || racks.has(broker.rack)) continue
    racks.add(broker.rack)
    hosts.add(hostKeyOf(broker))
  }
  for (const broker of eligible) if (hosts.size < replicationFactor) hosts.add(hostKeyOf(broker))
  const added = hosts.difference(activeHosts)
  return [...active, ...eligible.filter((broker) => added.has(hostKeyOf(broker)))]
}
