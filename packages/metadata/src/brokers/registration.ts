/** Decides about registrations of brokers, and whether their replicas are still complete after the last stop. */
import { kafkaErrors, type NodeId } from '@naru/model'
import type { DecideContext } from '../controller-settings.ts'
import { type Decision, type Refusal, refusal } from '../decision.ts'
import type { BrokerImage, MetadataImage, PartitionImage } from '../image.ts'
import type { Assignment, PartitionChange } from '../partitions/partition-change.ts'
import { directoryOf } from '../partitions/replicas.ts'
import type { MetadataRecord } from '../records/records.ts'
import { initialLevels, naruVersion, type SupportedFeature } from '../settings/feature-levels.ts'
import { isCounted, isFirstVersion, partitionChanges } from './brokers.ts'

/**
 * How the last process on a log directory ended. `process-crash`: the machine went on, so nothing written is lost; `os-crash`: what was
 * not flushed may be lost; `unknown`: the directory is new, foreign or damaged.
 */
export const cleanlinesses = ['clean', 'process-crash', 'os-crash', 'unknown'] as const
export type Cleanliness = (typeof cleanlinesses)[number]

export interface RegisteredDirectory {
  readonly directoryId: string
  readonly cleanliness: Cleanliness
  /** The registration under which it was last used, from its session file; -1 without one. */
  readonly brokerEpoch: bigint
}

export interface Registration {
  readonly nodeId: NodeId
  /** Drawn anew at each start of a process. */
  readonly incarnationId: string
  /** Id of the metadata directory, which only one process can lock. */
  readonly metadataDirectory: string
  /** The first registration names the cluster. */
  readonly clusterId: string
  readonly rack: string | null
  readonly endpoints: readonly { listener: string; host: string; port: number }[]
  readonly directories: readonly RegisteredDirectory[]
  readonly features: readonly SupportedFeature[]
  /** The previous process has closed its stream, or missed a heartbeat. */
  readonly isPreviousSilent: boolean
}

/**
 * In one batch the old process is fenced, its replicas are judged by how it has ended, and the new one is registered, fenced. With many
 * partitions earlier batches have some of them, which is safe, since a replica may leave the ISR at any time.
 */
export function decideRegisterBroker(
  image: MetadataImage,
  request: Registration,
  context: DecideContext,
): Decision<{ brokerEpoch: bigint } | Refusal> {
  const { nodeId } = request
  const stored = image.brokers.get(nodeId)
  if (stored?.incarnationId === request.incarnationId) {
    return { records: [], response: { brokerEpoch: stored.brokerEpoch } }
  }
  const problem =
    refusedCluster(image, request) ?? refusedTwin(stored, request) ?? refusedLevels(image, request)
  if (problem !== undefined) return { records: [], response: problem }
  const brokerEpoch = context.index
  const { incarnationId, metadataDirectory, rack, endpoints, features } = request
  const directories = request.directories.map(({ directoryId }) => directoryId)
  const broker = { nodeId, brokerEpoch, incarnationId, rack, endpoints, directories, features }
  const fenced = { isFenced: true, isShuttingDown: false, offlineDirectories: [] }
  const changes = partitionChanges(
    image,
    { broker: { ...broker, metadataDirectory, ...fenced }, context },
    (partition) => changeAtReturn(partition, stored, request),
  )
  if (changes.isPart) return { ...changes, response: { brokerEpoch } }
  const records: MetadataRecord[] = [
    ...firstRecords(image, request),
    ...changes.records,
    { type: 'broker', ...broker, metadataDirectory },
  ]
  return { records, response: { brokerEpoch } }
}

function refusedCluster(image: MetadataImage, request: Registration): Refusal | undefined {
  if (image.clusterId === '' || request.clusterId === image.clusterId) return undefined
  const message = `Broker ${request.nodeId} belongs to cluster ${request.clusterId}, not ${image.clusterId}`
  return refusal(kafkaErrors.INCONSISTENT_CLUSTER_ID, message)
}

/** Refuses a second process with the same id, unless the first one cannot be alive. */
function refusedTwin(stored: BrokerImage | undefined, request: Registration): Refusal | undefined {
  if (stored === undefined || stored.isFenced) return undefined
  const isSameDisk = stored.metadataDirectory === request.metadataDirectory
  // The lock on the directory proves that the old process is gone, unless the disk was cloned.
  if (isSameDisk && request.isPreviousSilent) return undefined
  const message = `Another process is registered as broker ${request.nodeId} and still has its session`
  return refusal(kafkaErrors.DUPLICATE_BROKER_REGISTRATION, message)
}

function refusedLevels(image: MetadataImage, request: Registration): Refusal | undefined {
  for (const [name, level] of image.features) {
    if (level === 0) continue
    const known = request.features.find((feature) => feature.name === name)
    if (known !== undefined && level >= known.min && level <= known.max) continue
    const range = known === undefined ? 'does not know it' : `knows ${known.min} to ${known.max}`
    const message = `The cluster is at ${name} ${level}: broker ${request.nodeId} ${range}`
    return refusal(kafkaErrors.UNSUPPORTED_VERSION, message)
  }
  return undefined
}

/** A returning replica is out of sync until it has caught up, and eligible only if it cannot have lost data. */
function changeAtReturn(
  partition: PartitionImage,
  stored: BrokerImage | undefined,
  request: Registration,
): PartitionChange | undefined {
  const { nodeId } = request
  const assignment = onPresentDisk(partition, stored, request)
  const moved = assignment === undefined ? undefined : { assignment }
  if (!isCounted(partition, nodeId)) return moved
  const targetIsr = partition.isr.filter((other) => other !== nodeId)
  const directoryId = directoryOf(partition, nodeId)
  const directory = request.directories.find((each) => each.directoryId === directoryId)
  // No replica can have more than the only one, so it stays eligible as long as it has its disk.
  if (partition.replicas.length === 1 && directory !== undefined) return { targetIsr }
  const cleanliness = believed(directory, stored)
  if (cleanliness === 'unknown') {
    return { targetIsr, ...moved, unclean: { nodeId, lost: 'everything' } }
  }
  const mayLackEnd = cleanliness === 'os-crash' && !partition.isFlushed
  return mayLackEnd ? { targetIsr, unclean: { nodeId, lost: 'end' } } : { targetIsr }
}

/**
 * Reassigns a replica whose directory was given up, preferably to a replacement disk. A directory
 * that is merely offline is still part of the registration.
 */
function onPresentDisk(
  partition: PartitionImage,
  stored: BrokerImage | undefined,
  { nodeId, directories }: Registration,
): Assignment | undefined {
  const present = directories.map(({ directoryId }) => directoryId)
  const own = directoryOf(partition, nodeId)
  if (own === undefined || present.includes(own)) return undefined
  const added = present.filter((id) => !stored?.directories.includes(id))
  const readable = directories
    .filter(({ cleanliness }) => cleanliness !== 'unknown')
    .map(({ directoryId }) => directoryId)
  const targets = [added, readable, present].find((ids) => ids.length > 0)
  if (targets === undefined) return undefined
  const chosen = targets[partition.partition % targets.length] as string
  return {
    ...partition,
    directories: partition.directories.map((each, at) =>
      partition.replicas[at] === nodeId ? chosen : each,
    ),
  }
}

/**
 * The cleanliness of a directory counts only if it was last used under the known registration. Else it was missing meanwhile, or restored
 * from a backup (KIP-966 compares the previous broker epoch for the same reason).
 */
function believed(
  directory: RegisteredDirectory | undefined,
  stored: BrokerImage | undefined,
): Cleanliness {
  if (directory === undefined || stored === undefined) return 'unknown'
  const { directoryId, brokerEpoch, cleanliness } = directory
  // The first version had no session file, and only one replica.
  if (isFirstVersion(stored)) return 'process-crash'
  if (brokerEpoch !== stored.brokerEpoch) return 'unknown'
  // After a failed write the page cache cannot be trusted.
  const isSuspect = stored.offlineDirectories.includes(directoryId)
  return isSuspect && cleanliness !== 'unknown' ? 'os-crash' : cleanliness
}

/** The first broker creates the cluster id and the feature levels. Metadata of the first version get a level of `naru.version`. */
function firstRecords(image: MetadataImage, request: Registration): MetadataRecord[] {
  const { clusterId, features } = request
  const isNew = image.clusterId === ''
  const levels = initialLevels
    .filter(({ name }) => isNew || (name === naruVersion && !image.features.has(name)))
    .map(({ name, level }) => {
      // An older broker must be able to read the records.
      const known = features.find((feature) => feature.name === name)
      return { type: 'feature', name, level: Math.min(level, known?.max ?? level) } as const
    })
  return isNew ? [{ type: 'cluster', clusterId }, ...levels] : levels
}
