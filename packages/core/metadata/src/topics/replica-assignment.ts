/**
 * Chooses the replicas of new partitions. The choice is permanent, so the replication factor and
 * the number of racks never depend on which brokers happen to be running.
 */
import { kafkaErrors, type NodeId, type Result } from '@naru/model'
import { isCordoned } from '../brokers/cordon.ts'
import type { TopicDefaults } from '../controller-settings.ts'
import type { BrokerImage, MetadataImage } from '../image.ts'
import { isActive } from '../partitions/replicas.ts'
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
  /** Every voter is a broker, even before it has registered. */
  readonly voterIds: readonly NodeId[]
}

/** Returns the retriable REPLICA_NOT_AVAILABLE if the cluster is only temporarily too small. */
export function assignReplicas(
  image: MetadataImage,
  { defaults, voterIds, ...request }: AssignmentRequest,
): Result<NodeId[][]> {
  const unregistered = voterIds.filter((nodeId) => !image.brokers.has(nodeId))
  const clusterSize = image.brokers.size + unregistered.length
  const isCapped = request.replicationFactor === -1 && !defaults.isReplicationFactorSet
  const wanted =
    request.replicationFactor === -1 ? defaults.replicationFactor : request.replicationFactor
  const replicationFactor = isCapped ? Math.max(1, Math.min(wanted, clusterSize)) : wanted
  const eligible = [...image.brokers.values()].filter(({ nodeId }) => !isCordoned(image, nodeId))
  const subject = `Replication factor ${replicationFactor}`
  if (replicationFactor > eligible.length + unregistered.length) {
    const cordoned = image.brokers.size - eligible.length
    const suffix = cordoned === 0 ? '' : ` (${cordoned} cordoned)`
    // A cordon ends, or its broker is unregistered, which lowers a capped default.
    const error = isCapped ? REPLICA_NOT_AVAILABLE : INVALID_REPLICATION_FACTOR
    return error.withMessage(
      `${subject} exceeds the ${clusterSize - cordoned} available brokers${suffix}`,
    )
  }
  if (replicationFactor > eligible.length) {
    return REPLICA_NOT_AVAILABLE.withMessage(
      `${subject} requires voter ${unregistered.join(', ')} to register as a broker`,
    )
  }
  if (!eligible.some(isActive)) {
    return REPLICA_NOT_AVAILABLE.withMessage('All brokers are fenced or in controlled shutdown')
  }
  const brokers = selectBrokers(eligible, replicationFactor)
  return placeReplicas(brokers, { ...request, replicationFactor })
}

/**
 * The active brokers, and as few others as the replication factor and the racks require. Those
 * start outside the ISR. They are fewer than the factor, so every partition has a leader.
 */
function selectBrokers(eligible: readonly BrokerImage[], replicationFactor: number): BrokerImage[] {
  const selected = new Set(eligible.filter(isActive))
  const racks = new Set(selected.values().map(({ rack }) => rack))
  for (const broker of eligible) {
    if (racks.size >= replicationFactor || racks.has(broker.rack)) continue
    racks.add(broker.rack)
    selected.add(broker)
  }
  for (const broker of eligible) if (selected.size < replicationFactor) selected.add(broker)
  return [...selected]
}
