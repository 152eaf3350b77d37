/**
 * Registers brokers, and decides whether their replicas survived the last shutdown intact.
 *
 * A replica is *eligible* if it is in the ISR or the ELR (KIP-966), and so can be elected without
 * losing committed records. A restart may have cost it records, so the broker reports for each log
 * directory how the previous process ended. Rule D19 is in docs/internals/REPLICATION.md.
 */
import { isDisaster, type KafkaError, kafkaErrors, type NodeId, type Result } from '@naru/model'
import type { DecideContext } from '../controller-settings.ts'
import type { Decision } from '../decision.ts'
import type { BrokerImage, MetadataImage } from '../image.ts'
import type { PartitionImage } from '../partition-image.ts'
import type { Assignment, PartitionChange } from '../partitions/partition-change.ts'
import { directoryOf } from '../partitions/replicas.ts'
import type { MetadataRecord } from '../records/records.ts'
import { initialFeatureRecords, type SupportedFeature } from '../settings/feature-levels.ts'
import { isLeaderCandidate, partitionChanges, validateNotController } from './brokers.ts'
import { cordonedDirectories } from './cordon.ts'
import { validateLocation } from './hosts.ts'

/**
 * How the last process using a log directory exited.
 * - `process-crash`: the OS kept running, so no written data was lost.
 * - `os-crash`: unflushed data may be lost.
 * - `unknown`: the directory is new, foreign or corrupt.
 * - `restored`: the directory is a copy, and may lack any number of acknowledged records.
 */
export const shutdownKinds = ['clean', 'process-crash', 'os-crash', 'unknown', 'restored'] as const
export type ShutdownKind = (typeof shutdownKinds)[number]

export interface RegisteredDirectory {
  readonly directoryId: string
  readonly shutdownKind: ShutdownKind
  /** The broker epoch in the directory's session file, or -1 if there is none. */
  readonly brokerEpoch: bigint
}

export interface Registration {
  readonly nodeId: NodeId
  /** Generated randomly at each process startup. */
  readonly incarnationId: string
  /** Id of the metadata directory, which only one process can lock. */
  readonly metadataDirectory: string
  /** The first registration sets the cluster id. */
  readonly clusterId: string
  readonly rack: string | null
  /** Null if the broker is a host of its own. */
  readonly hostId: string | null
  readonly shardId: number
  readonly endpoints: readonly { listener: string; host: string; port: number }[]
  readonly directories: readonly RegisteredDirectory[]
  readonly features: readonly SupportedFeature[]
  /** The previous process has closed its stream, or missed a heartbeat. */
  readonly isPreviousUnresponsive: boolean
}

/**
 * Atomically fences the previous incarnation, updates its replicas' eligibility according to how it
 * shut down, and registers the new incarnation as fenced. Excess partition changes are written in
 * earlier batches, which is safe because a replica may leave the ISR at any time.
 */
export function decideRegisterBroker(
  image: MetadataImage,
  request: Registration,
  context: DecideContext,
): Decision<Result<{ brokerEpoch: bigint }>> {
  const { nodeId } = request
  const stored = image.brokers.get(nodeId)
  if (stored?.incarnationId === request.incarnationId) {
    return { records: [], response: { brokerEpoch: stored.brokerEpoch } }
  }
  const rejection =
    validateNotController(image, { nodeId, directoryId: request.metadataDirectory }) ??
    validateClusterId(image, request) ??
    validateNotDuplicate(stored, request) ??
    validateFeatureLevels(image, request) ??
    validateLocation(image, request, context.voterIds ?? [])
  if (rejection !== undefined) return { records: [], response: rejection }
  const brokerEpoch = context.index
  const { incarnationId, metadataDirectory, rack, hostId, shardId, endpoints, features } = request
  const directories = request.directories.map(({ directoryId }) => directoryId)
  const location = { rack, hostId, shardId, endpoints }
  const broker = { nodeId, brokerEpoch, incarnationId, ...location, directories, features }
  const fenced = { isFenced: true, isShuttingDown: false, offlineDirectories: [] }
  const restarted = {
    nodeId,
    directories: directoriesAfterRecovery(image, request),
    cordonedIds: cordonedDirectories(image, nodeId),
  }
  const changes = partitionChanges(
    image,
    { broker: { ...broker, metadataDirectory, ...fenced }, context },
    (partition) => changeOnRestart(partition, stored, restarted),
  )
  if (changes.isPartial) return { ...changes, response: { brokerEpoch } }
  const records: MetadataRecord[] = [
    ...bootstrapRecords(image, request),
    ...changes.records,
    { type: 'broker', ...broker, metadataDirectory },
  ]
  return { records, response: { brokerEpoch } }
}

function validateClusterId(image: MetadataImage, request: Registration): KafkaError | undefined {
  if (image.clusterId === '' || request.clusterId === image.clusterId) return undefined
  const message = `Broker ${request.nodeId} belongs to cluster ${request.clusterId}, not ${image.clusterId}`
  return kafkaErrors.INCONSISTENT_CLUSTER_ID.withMessage(message)
}

/** Rejects a second process with the same node id, unless the first cannot be alive. */
function validateNotDuplicate(
  stored: BrokerImage | undefined,
  request: Registration,
): KafkaError | undefined {
  if (stored === undefined || stored.isFenced) return undefined
  const isSameDisk = stored.metadataDirectory === request.metadataDirectory
  // The lock on the directory proves that the old process is gone, unless the disk was cloned.
  if (isSameDisk && request.isPreviousUnresponsive) return undefined
  const message = `Another process is registered as broker ${request.nodeId} and its session is still active`
  return kafkaErrors.DUPLICATE_BROKER_REGISTRATION.withMessage(message)
}

export function validateFeatureLevels(
  image: MetadataImage,
  request: Pick<Registration, 'nodeId' | 'features'>,
  role: 'broker' | 'controller' = 'broker',
): KafkaError | undefined {
  for (const [name, level] of image.features) {
    if (level === 0) continue
    const supported = request.features.find((feature) => feature.name === name)
    if (supported !== undefined && level >= supported.min && level <= supported.max) continue
    const range =
      supported === undefined
        ? 'does not support the feature'
        : `supports only ${formatRange(supported)}`
    const message = `The cluster is at ${name} ${level}, but ${role} ${request.nodeId} ${range}`
    return kafkaErrors.UNSUPPORTED_VERSION.withMessage(message)
  }
  return undefined
}

function formatRange({ min, max }: SupportedFeature): string {
  return min === max ? `level ${min}` : `levels ${min} to ${max}`
}

/**
 * Adjusts the directories of a broker's first registration after the quorum was rebuilt from a
 * survivor. The survivor's logs are authoritative, so they count as cleanly closed. Another broker
 * may have a later broker epoch than the survivor knew of, which must not make it look unclean.
 */
function directoriesAfterRecovery(
  { brokers, recovery }: MetadataImage,
  { nodeId, directories }: Registration,
): readonly RegisteredDirectory[] {
  const stored = brokers.get(nodeId)
  if (stored === undefined || recovery === undefined || stored.brokerEpoch > recovery.index)
    return directories
  const { brokerEpoch } = stored
  return directories.map((directory) => {
    if (nodeId === recovery.survivorId) return { ...directory, brokerEpoch, shutdownKind: 'clean' }
    return directory.brokerEpoch > brokerEpoch ? { ...directory, brokerEpoch } : directory
  })
}

interface Restart extends Pick<Registration, 'nodeId' | 'directories'> {
  readonly cordonedIds: readonly string[]
}

/** A restarted replica leaves the ISR, and stays eligible only if it cannot have lost data. */
function changeOnRestart(
  partition: PartitionImage,
  stored: BrokerImage | undefined,
  request: Restart,
): PartitionChange | undefined {
  const { nodeId } = request
  const assignment = reassignLostDirectory(partition, stored, request)
  const relocation = assignment === undefined ? undefined : { assignment }
  if (!isLeaderCandidate(partition, nodeId)) return relocation
  const targetIsr = partition.isr.filter((other) => other !== nodeId)
  const directoryId = directoryOf(partition, nodeId)
  const directory = request.directories.find((entry) => entry.directoryId === directoryId)
  if (directory?.shutdownKind === 'restored') return changeOnRestore(partition, nodeId)
  if (isSoleReplicaIntact(partition, directory, stored)) return { targetIsr }
  // The log may have leader epochs that the metadata has lost. Treating it as restored leads to an
  // election that starts above them, so that none is used twice.
  if (partition.replicas.length === 1 && isAheadOfMetadata(directory, stored))
    return changeOnRestore(partition, nodeId)
  const shutdownKind = trustedShutdownKind(directory, stored)
  if (shutdownKind === 'unknown') {
    // A sole replica is the best copy, so it stays a candidate while its disk exists.
    const isOnlyCopy = partition.replicas.length === 1 && directory !== undefined
    return {
      targetIsr,
      ...relocation,
      unclean: { nodeId, lost: isOnlyCopy ? 'end' : 'everything' },
    }
  }
  const mayHaveLostTail = shutdownKind === 'os-crash' && !partition.isFlushed
  return mayHaveLostTail ? { targetIsr, unclean: { nodeId, lost: 'end' } } : { targetIsr }
}

/** Whether an intact directory has seen a registration that a restored metadata log has lost. */
function isAheadOfMetadata(
  directory: RegisteredDirectory | undefined,
  stored: BrokerImage | undefined,
): boolean {
  if (directory === undefined || stored === undefined) return false
  const isIntact = directory.shutdownKind === 'clean' || directory.shutdownKind === 'process-crash'
  return isIntact && directory.brokerEpoch > stored.brokerEpoch
}

/**
 * Rule D19: a restored replica loses its eligibility. If no other replica is eligible, the
 * partition starts to recover, and waits until the logs of all replicas can be compared.
 */
function changeOnRestore(
  { isr, elr, electionCause: cause }: PartitionImage,
  nodeId: NodeId,
): PartitionChange | undefined {
  const eligible = [...isr, ...elr]
  if (!eligible.includes(nodeId)) return undefined
  const targetIsr = isr.filter((other) => other !== nodeId)
  const electionCause = isDisaster(cause) ? cause : 'restored-replicas'
  return eligible.length > 1
    ? { targetIsr, unclean: { nodeId, lost: 'everything' } }
    : { targetIsr, unclean: { nodeId, lost: 'end' }, isRecovering: true, electionCause }
}

/**
 * Nothing is written to a sole replica while its disk is absent, so a stale broker epoch does not
 * imply lost records. Its eligibility is decided by its shutdown kind once the disk returns.
 */
function isSoleReplicaIntact(
  { replicas, isFlushed }: PartitionImage,
  directory: RegisteredDirectory | undefined,
  stored: BrokerImage | undefined,
): boolean {
  if (replicas.length > 1 || directory === undefined) return false
  const { directoryId, shutdownKind, brokerEpoch } = directory
  // An offline directory is registered without a broker epoch.
  if (shutdownKind === 'unknown') return brokerEpoch === -1n
  const wasOffline = stored?.offlineDirectories.includes(directoryId) === true
  return wasOffline && (shutdownKind === 'clean' || isFlushed)
}

/**
 * Reassigns a replica whose directory was declared lost, preferably to a replacement disk. A
 * directory that is merely offline is still part of the registration.
 */
function reassignLostDirectory(
  partition: PartitionImage,
  stored: BrokerImage | undefined,
  { nodeId, directories, cordonedIds }: Restart,
): Assignment | undefined {
  const registeredIds = directories.map(({ directoryId }) => directoryId)
  const assignedId = directoryOf(partition, nodeId)
  if (assignedId === undefined || registeredIds.includes(assignedId)) return undefined
  const added = registeredIds.filter((id) => !stored?.directories.includes(id))
  const readable = directories
    .filter(({ shutdownKind }) => shutdownKind !== 'unknown')
    .map(({ directoryId }) => directoryId)
  const open = readable.filter((id) => !cordonedIds.includes(id))
  const targets = [added, open, readable, registeredIds].find((ids) => ids.length > 0)
  if (targets === undefined) return undefined
  const chosen = targets[partition.partition % targets.length] as string
  return {
    ...partition,
    directories: partition.directories.map((entry, index) =>
      partition.replicas[index] === nodeId ? chosen : entry,
    ),
  }
}

/**
 * A directory's shutdown kind is trusted only if its broker epoch matches the stored registration.
 * Otherwise the directory was absent for a while or restored from a backup. KIP-966 compares the
 * previous broker epoch for the same reason.
 */
function trustedShutdownKind(
  directory: RegisteredDirectory | undefined,
  stored: BrokerImage | undefined,
): ShutdownKind {
  if (directory === undefined || stored === undefined) return 'unknown'
  const { directoryId, brokerEpoch, shutdownKind } = directory
  if (brokerEpoch !== stored.brokerEpoch) return 'unknown'
  // After a failed write the page cache cannot be trusted.
  const isSuspect = stored.offlineDirectories.includes(directoryId)
  return isSuspect && shutdownKind !== 'unknown' ? 'os-crash' : shutdownKind
}

/** The first registration sets the cluster id and feature levels. */
function bootstrapRecords(image: MetadataImage, request: Registration): MetadataRecord[] {
  if (image.clusterId !== '') return []
  const { clusterId, features } = request
  return [{ type: 'cluster', clusterId }, ...initialFeatureRecords(features)]
}
