/**
 * Decisions about brokers: fencing, unfencing, shutdown, removal. Changes of partitions go into the same batch, up to a limit. Beyond it,
 * batches with partitions come first, which is safe, since a replica may leave the ISR at any time. The last batch has the rest and the
 * record of the broker, so a fenced broker is in no ISR.
 */
import { kafkaErrors, type NodeId, zeroTopicId } from '@naru/model'
import type { DecideContext } from '../controller-settings.ts'
import { type Decision, isRefusal, type Refusal, refusal } from '../decision.ts'
import type { BrokerImage, MetadataImage, PartitionImage } from '../image.ts'
import {
  type ChangeContext,
  changedPartition,
  type PartitionChange,
} from '../partitions/partition-change.ts'
import { changeContext, isActive, isAvailable, isDirectoryOnline } from '../partitions/replicas.ts'
import { type ChangedPartition, partitionRecords } from '../records/partition-records.ts'
import type { MetadataRecord } from '../records/records.ts'

/** A registration that a command speaks for. */
export interface BrokerKey {
  readonly nodeId: NodeId
  readonly brokerEpoch: bigint
}

/** The broker, if `key` is its present registration. Requests of older processes are refused. */
export function currentBroker(image: MetadataImage, key: BrokerKey): BrokerImage | Refusal {
  const { nodeId, brokerEpoch } = key
  const broker = image.brokers.get(nodeId)
  if (broker === undefined) {
    return refusal(kafkaErrors.BROKER_ID_NOT_REGISTERED, `Broker ${nodeId} is not registered`)
  }
  if (broker.brokerEpoch === brokerEpoch) return broker
  const message = `Broker ${nodeId} has epoch ${broker.brokerEpoch}, not ${brokerEpoch}`
  return refusal(kafkaErrors.STALE_BROKER_EPOCH, message)
}

/** Removes a broker from every ISR. Its leaderships go to in-sync or eligible replicas. */
export function decideFence(
  image: MetadataImage,
  key: BrokerKey,
  context: DecideContext,
): Decision<object | Refusal> {
  const broker = currentBroker(image, key)
  if (isRefusal(broker)) return { records: [], response: broker }
  if (broker.isFenced) return { records: [], response: {} }
  const fenced = { ...broker, isFenced: true, isShuttingDown: false }
  const changes = withoutReplicasOf(image, fenced, context)
  if (changes.isPart) return { ...changes, response: {} }
  return { records: [stateRecord(fenced), ...changes.records], response: {} }
}

/**
 * Lets a broker take part. It becomes the leader of partitions without one, if its replica is complete. These may take further batches, so
 * there may be something left to do for a broker that takes part already.
 */
export function decideUnfence(
  image: MetadataImage,
  key: BrokerKey,
  context: DecideContext,
): Decision<object | Refusal> {
  const broker = currentBroker(image, key)
  if (isRefusal(broker)) return { records: [], response: broker }
  const unfenced = { ...broker, isFenced: false, isShuttingDown: false }
  const { nodeId } = broker
  const elections = partitionChanges(image, { broker: unfenced, context }, (partition) => {
    const isCandidate = partition.isr.includes(nodeId) || partition.elr.includes(nodeId)
    return partition.leader === -1 && isCandidate ? {} : undefined
  })
  const states = isActive(broker) ? [] : [stateRecord(unfenced)]
  return { ...elections, records: [...states, ...elections.records], response: {} }
}

export interface RemainingLeaderships {
  /** Partitions that the broker still leads, as no other replica is in sync. */
  readonly remaining: number
  /** Those of them with another live replica, which may catch up. */
  readonly movable: number
}

/** Moves the leaderships of a broker before it stops. Repeated until nothing more can move. */
export function decideControlledShutdown(
  image: MetadataImage,
  key: BrokerKey,
  context: DecideContext,
): Decision<RemainingLeaderships | Refusal> {
  const broker = currentBroker(image, key)
  if (isRefusal(broker)) return { records: [], response: broker }
  if (broker.isFenced) return { records: [], response: { remaining: 0, movable: 0 } }
  const stopping = { ...broker, isShuttingDown: true }
  const { nodeId } = broker
  let remaining = 0
  let movable = 0
  const canLead = (partition: PartitionImage, other: NodeId) =>
    other !== nodeId && isAvailable(image, partition, other)
  const moves = partitionChanges(image, { broker: stopping, context }, (partition) => {
    if (!partition.isr.includes(nodeId)) return undefined
    if (partition.isr.some((other) => canLead(partition, other))) {
      return { targetIsr: partition.isr.filter((other) => other !== nodeId) }
    }
    if (partition.leader !== nodeId) return undefined
    remaining++
    if (partition.replicas.some((other) => canLead(partition, other))) movable++
    return undefined
  })
  const response = { remaining, movable }
  if (moves.isPart || broker.isShuttingDown) return { ...moves, response }
  return { records: [stateRecord(stopping), ...moves.records], response }
}

/** Takes the replicas in failed directories out of sync. Those in other directories go on. */
export function decideOfflineDirectories(
  image: MetadataImage,
  key: BrokerKey & { readonly directories: readonly string[] },
  context: DecideContext,
): Decision<object | Refusal> {
  const broker = currentBroker(image, key)
  if (isRefusal(broker)) return { records: [], response: broker }
  const failed = key.directories.filter((id) => !broker.offlineDirectories.includes(id))
  if (failed.length === 0) return { records: [], response: {} }
  const { nodeId } = broker
  const offlineDirectories = [...broker.offlineDirectories, ...new Set(failed)]
  const now = { ...broker, offlineDirectories }
  const changes = partitionChanges(image, { broker: now, context }, (partition) => {
    if (!partition.isr.includes(nodeId) || isDirectoryOnline(now, partition)) return undefined
    return { targetIsr: partition.isr.filter((other) => other !== nodeId) }
  })
  if (changes.isPart) return { ...changes, response: {} }
  return { records: [stateRecord(now), ...changes.records], response: {} }
}

/**
 * Forgets a broker that is gone. Its replicas count for nothing any more, since whoever comes by that id may come with an empty disk: of one
 * that lives that would only take the leaders away.
 */
export function decideUnregister(
  image: MetadataImage,
  nodeId: NodeId,
  context: DecideContext,
): Decision<object | Refusal> {
  const broker = image.brokers.get(nodeId)
  if (broker === undefined) {
    const message = `Broker ${nodeId} is not registered`
    return { records: [], response: refusal(kafkaErrors.BROKER_ID_NOT_REGISTERED, message) }
  }
  if (!broker.isFenced) {
    const message = `Broker ${nodeId} takes part in the cluster: stop it first`
    return { records: [], response: refusal(kafkaErrors.INVALID_REQUEST, message) }
  }
  const changes = partitionChanges(image, { broker, context }, (partition) =>
    isCounted(partition, nodeId)
      ? {
          targetIsr: partition.isr.filter((other) => other !== nodeId),
          unclean: { nodeId, lost: 'everything' },
        }
      : undefined,
  )
  if (changes.isPart) return { ...changes, response: {} }
  const { brokerEpoch } = broker
  const last: MetadataRecord = { type: 'unregisterBroker', nodeId, brokerEpoch }
  return { records: [...changes.records, last], response: {} }
}

/** Whether a broker's replica is in the ISR, ELR or last known ELR. */
export function isCounted(partition: PartitionImage, nodeId: NodeId): boolean {
  const { isr, elr, lastKnownElr } = partition
  return isr.includes(nodeId) || elr.includes(nodeId) || lastKnownElr.includes(nodeId)
}

/** `broker` as it will be. */
function withoutReplicasOf(
  image: MetadataImage,
  broker: BrokerImage,
  context: DecideContext,
): PartitionChanges {
  const { nodeId } = broker
  return partitionChanges(image, { broker, context }, (partition) =>
    partition.isr.includes(nodeId)
      ? { targetIsr: partition.isr.filter((other) => other !== nodeId) }
      : undefined,
  )
}

interface PartitionChanges {
  readonly records: readonly MetadataRecord[]
  /** There are more. */
  readonly isPart: boolean
}

/**
 * The changes of all partitions for a change of a broker or a default. `changeOf` must return nothing for a partition that was changed already, or a
 * decision in several batches would never end.
 */
export function partitionChanges(
  image: MetadataImage,
  { broker, context }: { broker?: BrokerImage; context: DecideContext },
  changeOf: (partition: PartitionImage) => PartitionChange | undefined,
): PartitionChanges {
  const { settings } = context
  const changes: ChangedPartition[] = []
  for (const { name, partitions } of image.topics.values()) {
    let topicContext: ChangeContext | undefined
    for (const before of partitions) {
      const change = changeOf(before)
      if (change === undefined) continue
      topicContext ??= changeContext(image, name, { settings, broker })
      const after = changedPartition(before, change, topicContext)
      if (after === before) continue
      if (changes.length >= settings.changesPerBatch) {
        return { records: partitionRecords(image, changes), isPart: true }
      }
      changes.push({ before, after })
    }
  }
  return { records: partitionRecords(image, changes), isPart: false }
}

function stateRecord(broker: BrokerImage): MetadataRecord {
  const { nodeId, brokerEpoch, isFenced, isShuttingDown, offlineDirectories } = broker
  const state = { isFenced, isShuttingDown, offlineDirectories }
  return { type: 'brokerState', nodeId, brokerEpoch, ...state }
}

/** A registration of the first version, for a single broker without a session file. */
export function isFirstVersion(broker: BrokerImage): boolean {
  return broker.metadataDirectory === zeroTopicId
}
