/**
 * Broker lifecycle commands: fence, unfence, demote, controlled shutdown and unregister. Partition
 * changes share the broker record's batch, up to a limit. Any excess is written in earlier batches,
 * which is safe because a replica may leave the ISR at any time. The broker record is in the last
 * batch, so a fenced broker is never in an ISR.
 */
import {
  isError,
  type KafkaError,
  kafkaErrors,
  type NodeId,
  type Result,
  type VoterKey,
} from '@naru/model'
import type { DecideContext } from '../controller-settings.ts'
import type { Decision } from '../decision.ts'
import type { BrokerImage, Demotion, MetadataImage } from '../image.ts'
import type { PartitionImage } from '../partition-image.ts'
import {
  applyPartitionChange,
  type ChangeContext,
  type PartitionChange,
} from '../partitions/partition-change.ts'
import { changeContext, isActive, isAvailable, isDirectoryOnline } from '../partitions/replicas.ts'
import { type ChangedPartition, partitionRecords } from '../records/partition-records.ts'
import type { MetadataRecord } from '../records/records.ts'
import { cordonedDirectoriesRecord, uncordonRecords } from './cordon.ts'
import { isSameDemotion } from './demotions.ts'

/** Identifies the registration on whose behalf a command is sent. */
export interface BrokerKey {
  readonly nodeId: NodeId
  readonly brokerEpoch: bigint
}

function registeredBroker(image: MetadataImage, nodeId: NodeId): Result<BrokerImage> {
  return (
    image.brokers.get(nodeId) ??
    kafkaErrors.BROKER_ID_NOT_REGISTERED.withMessage(`Broker ${nodeId} is not registered`)
  )
}

/** Returns the broker if `key` matches its current registration, otherwise a rejection. */
export function currentBroker(image: MetadataImage, key: BrokerKey): Result<BrokerImage> {
  const { nodeId, brokerEpoch } = key
  const broker = registeredBroker(image, nodeId)
  if (isError(broker) || broker.brokerEpoch === brokerEpoch) return broker
  const message = `Stale epoch for broker ${nodeId}: expected ${broker.brokerEpoch}, got ${brokerEpoch}`
  return kafkaErrors.STALE_BROKER_EPOCH.withMessage(message)
}

/** Rejects a broker that has a controller's id, unless it is that node with a new role. */
export function validateNotController(
  { controllers }: MetadataImage,
  { nodeId, directoryId }: VoterKey,
): KafkaError | undefined {
  const controller = controllers.get(nodeId)
  if (controller === undefined || controller.metadataDirectory === directoryId) return undefined
  const message = `Node ${nodeId} cannot be a broker: node.id ${nodeId} is registered by a dedicated controller`
  return kafkaErrors.INVALID_REGISTRATION.withMessage(message)
}

/** Removes a broker from every ISR and elects new leaders from the ISR or ELR. */
export function decideFence(
  image: MetadataImage,
  key: BrokerKey,
  context: DecideContext,
): Decision<Result<object>> {
  const broker = currentBroker(image, key)
  if (isError(broker)) return { records: [], response: broker }
  if (broker.isFenced) return { records: [], response: {} }
  const fenced = { ...broker, isFenced: true, isShuttingDown: false }
  const changes = removeFromIsrs(image, fenced, context)
  if (changes.isPartial) return { ...changes, response: {} }
  return { records: [stateRecord(fenced), ...changes.records], response: {} }
}

/**
 * Unfences a broker and elects it for leaderless partitions where it is in the ISR or ELR. The
 * elections may span several batches, like those of a demotion, so work can remain for an already
 * unfenced broker.
 */
export function decideUnfence(
  image: MetadataImage,
  key: BrokerKey,
  context: DecideContext,
): Decision<Result<object>> {
  const broker = currentBroker(image, key)
  if (isError(broker)) return { records: [], response: broker }
  const unfenced = { ...broker, isFenced: false, isShuttingDown: false }
  const { nodeId } = broker
  const elections = partitionChanges(image, { broker: unfenced, context }, (partition) => {
    const isCandidate = partition.isr.includes(nodeId) || partition.elr.includes(nodeId)
    const needsLeader = partition.leader === -1 || image.demotions.has(partition.leader)
    // After a restore, all partitions move to much higher leader epochs, in several batches. The
    // controller that began this may have failed before the last one.
    const isInEarlierHistory = partition.leaderEpoch < (image.history?.firstLeaderEpoch ?? 0)
    return (needsLeader && isCandidate) || isInEarlierHistory ? {} : undefined
  })
  const states = isActive(broker) ? [] : [stateRecord(unfenced)]
  return { ...elections, records: [...states, ...elections.records], response: {} }
}

/**
 * Adds or removes a demotion (see `demotions.ts`), and elects the least impaired ISR member
 * wherever a demoted broker leads. The ISRs do not change here: each leader removes the demoted
 * followers that it does not need for `min.insync.replicas`.
 */
export function decideDemotion(
  image: MetadataImage,
  request: { readonly nodeId: NodeId; readonly demotion: Demotion; readonly isDemoted: boolean },
  context: DecideContext,
): Decision<Result<object>> {
  const { nodeId, demotion, isDemoted } = request
  const broker = registeredBroker(image, nodeId)
  if (isError(broker)) return { records: [], response: broker }
  const before = image.demotions.get(nodeId) ?? []
  const others = before.filter((other) => !isSameDemotion(other, demotion))
  const demotions = isDemoted ? [...others, demotion] : others
  const updated = { ...image, demotions: new Map(image.demotions).set(nodeId, demotions) }
  const elections = partitionChanges(updated, { context }, ({ leader }) =>
    updated.demotions.has(leader) ? {} : undefined,
  )
  const states: MetadataRecord[] =
    demotions.length === before.length ? [] : [{ type: 'demotions', nodeId, demotions }]
  return { ...elections, records: [...states, ...elections.records], response: {} }
}

export interface RemainingLeaderships {
  /** Partitions that the broker still leads, as no other replica is in sync. */
  readonly remaining: number
  /** The subset of `remaining` with another live replica that may still catch up. */
  readonly transferable: number
}

/** Transfers a broker's leaderships before shutdown. Repeated until none is transferable. */
export function decideControlledShutdown(
  image: MetadataImage,
  key: BrokerKey,
  context: DecideContext,
): Decision<Result<RemainingLeaderships>> {
  const broker = currentBroker(image, key)
  if (isError(broker)) return { records: [], response: broker }
  if (broker.isFenced) return { records: [], response: { remaining: 0, transferable: 0 } }
  const stopping = { ...broker, isShuttingDown: true }
  const { nodeId } = broker
  let remaining = 0
  let transferable = 0
  const canLead = (partition: PartitionImage, other: NodeId) =>
    other !== nodeId && isAvailable(image, partition, other)
  const transfers = partitionChanges(image, { broker: stopping, context }, (partition) => {
    if (!partition.isr.includes(nodeId)) return undefined
    if (partition.isr.some((other) => canLead(partition, other))) {
      return { targetIsr: partition.isr.filter((other) => other !== nodeId) }
    }
    if (partition.leader !== nodeId) return undefined
    remaining++
    if (partition.replicas.some((other) => canLead(partition, other))) transferable++
    return undefined
  })
  const response = { remaining, transferable }
  if (transfers.isPartial || broker.isShuttingDown) return { ...transfers, response }
  return { records: [stateRecord(stopping), ...transfers.records], response }
}

/** Replaces the set of a broker's cordoned log directories. */
export function decideCordonedDirectories(
  image: MetadataImage,
  key: BrokerKey & { readonly directories: readonly string[] },
): Decision<Result<object>> {
  const broker = currentBroker(image, key)
  if (isError(broker)) return { records: [], response: broker }
  return { records: [cordonedDirectoriesRecord(key.nodeId, key.directories)], response: {} }
}

/** Removes replicas in failed directories from the ISR. Other directories are unaffected. */
export function decideOfflineDirectories(
  image: MetadataImage,
  key: BrokerKey & { readonly directories: readonly string[] },
  context: DecideContext,
): Decision<Result<object>> {
  const broker = currentBroker(image, key)
  if (isError(broker)) return { records: [], response: broker }
  const failed = key.directories.filter((id) => !broker.offlineDirectories.includes(id))
  if (failed.length === 0) return { records: [], response: {} }
  const { nodeId } = broker
  const offlineDirectories = [...broker.offlineDirectories, ...new Set(failed)]
  const updated = { ...broker, offlineDirectories }
  const changes = partitionChanges(image, { broker: updated, context }, (partition) => {
    if (!partition.isr.includes(nodeId) || isDirectoryOnline(updated, partition)) return undefined
    return { targetIsr: partition.isr.filter((other) => other !== nodeId) }
  })
  if (changes.isPartial) return { ...changes, response: {} }
  return { records: [stateRecord(updated), ...changes.records], response: {} }
}

/**
 * Unregisters a decommissioned broker. Its replicas lose all eligibility, because the next broker
 * with that id may have an empty disk. An unfenced broker is rejected: unregistering it would only
 * take its partitions offline.
 */
export function decideUnregister(
  image: MetadataImage,
  nodeId: NodeId,
  context: DecideContext,
): Decision<Result<object>> {
  const broker = registeredBroker(image, nodeId)
  if (isError(broker)) return { records: [], response: broker }
  if (!broker.isFenced) {
    const message = `Broker ${nodeId} is still active: stop it before unregistering it`
    return { records: [], response: kafkaErrors.INVALID_REQUEST.withMessage(message) }
  }
  const changes = partitionChanges(image, { broker, context }, (partition) =>
    isLeaderCandidate(partition, nodeId)
      ? {
          targetIsr: partition.isr.filter((other) => other !== nodeId),
          unclean: { nodeId, lost: 'everything' },
        }
      : undefined,
  )
  if (changes.isPartial) return { ...changes, response: {} }
  const { brokerEpoch } = broker
  const last: MetadataRecord = { type: 'unregisterBroker', nodeId, brokerEpoch }
  return { records: [...changes.records, ...uncordonRecords(image, nodeId), last], response: {} }
}

/** Whether a broker's replica is in the ISR, ELR or last known ELR. */
export function isLeaderCandidate(partition: PartitionImage, nodeId: NodeId): boolean {
  const { isr, elr, lastKnownElr } = partition
  return isr.includes(nodeId) || elr.includes(nodeId) || lastKnownElr.includes(nodeId)
}

/** `broker` is the state after the change. */
function removeFromIsrs(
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
  /** More changes remain for a later batch. */
  readonly isPartial: boolean
}

/**
 * Computes the partition changes caused by a broker or default config change. `changeOf` must
 * return undefined for an already changed partition, or a multi-batch command would never finish.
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
      const after = applyPartitionChange(before, change, topicContext)
      if (after === before) continue
      if (changes.length >= settings.changesPerBatch) {
        return { records: partitionRecords(changes), isPartial: true }
      }
      changes.push({ before, after })
    }
  }
  return { records: partitionRecords(changes), isPartial: false }
}

function stateRecord(broker: BrokerImage): MetadataRecord {
  const { nodeId, brokerEpoch, isFenced, isShuttingDown, offlineDirectories } = broker
  const state = { isFenced, isShuttingDown, offlineDirectories }
  return { type: 'brokerState', nodeId, brokerEpoch, ...state }
}
