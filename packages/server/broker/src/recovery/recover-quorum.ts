/** `naru quorum recover`: makes a stopped broker the only voter of its cluster. */
import { max } from '@naru/base'
import { installRecovery, lockDirectory } from '@naru/consensus'
import { isPartitionDirectoryName, type LogEnd, readLogEnd, topicPartitionOfLog } from '@naru/log'
import {
  type MetadataImage,
  planRecovery,
  type RecoveryOutcome,
  type RecoveryPlan,
  remoteStorageKey,
} from '@naru/metadata'
import { type NodeId, type TopicPartition, topicPartitionKey } from '@naru/model'
import { isDiskFailure } from '../storage/inspection.ts'
import { DirectoryValidationError } from '../storage/validation.ts'
import { markUnstarted } from './first-start.ts'
import {
  backUpLog,
  inspectStoppedBroker,
  type OfflineOptions,
  readLog,
  runningPeers,
  type StoppedBroker,
} from './stopped-broker.ts'
import { clearSuperseded } from './superseded-file.ts'

export interface RecoverOptions extends OfflineOptions {
  /** Other voters whose partition logs have survived. */
  readonly intactIds: readonly NodeId[]
}

/** What a survivor has, and what a recovery from it leads to. */
export interface RecoveryReport {
  readonly nodeId: NodeId
  readonly clusterId: string
  /** The last known voters. */
  readonly voterIds: readonly NodeId[]
  /** The nodes that regain their vote when they return. */
  readonly pendingIds: readonly NodeId[]
  /** The end of the metadata log. Of two survivors, the one with the later end knows more. */
  readonly lastTerm: bigint
  readonly lastIndex: bigint
  /** Epoch milliseconds; undefined if unknown. */
  readonly lastChangeMs: number | undefined
  /** Whether the metadata log is known to have lost entries. */
  readonly isIncomplete: boolean
  /** Brokers that must stop before the recovery. */
  readonly runningIds: readonly NodeId[]
  readonly partitions: readonly {
    readonly topic: string
    readonly partition: number
    readonly outcome: RecoveryOutcome
    /** Undefined if the survivor has no log of the partition. */
    readonly endOffset: bigint | undefined
  }[]
  /** Directories of logs that the metadata does not assign to the survivor. */
  readonly unknownLogs: readonly string[]
}

/** Changes nothing in the broker's directories. */
export async function describeRecovery(options: RecoverOptions): Promise<RecoveryReport> {
  return (await prepare(options, await inspectStoppedBroker(options))).report
}

/** Resolves with the path of the copy of the metadata log. After a crash, it can be run again. */
export async function recoverQuorum(options: RecoverOptions): Promise<string> {
  const { config, fileSystem } = options
  const broker = await inspectStoppedBroker(options)
  await using _lock = await lockDirectory(config.metadataDir)
  const { plan, report, previousMs } = await prepare(options, broker)
  assertStopped(report)
  const backup = await backUpLog(options, broker, 'recover')
  const recoveredAtMs = plan.image.recovery?.timestampMs ?? previousMs
  await markUnstarted(fileSystem, broker.directory, { previousMs, recoveredAtMs })
  await installRecovery(fileSystem, broker.directory, { survivor: broker.key, plan })
  await clearSuperseded(fileSystem, broker.directory)
  return backup
}

/** A recovery would fence the running brokers, which may well have a majority or a later log. */
export function assertStopped({ runningIds }: RecoveryReport): void {
  if (runningIds.length === 0) return
  throw new DirectoryValidationError(
    'RECOVERY_REJECTED',
    `Cannot recover the quorum while other brokers run with their metadata: ${runningIds.join(', ')}`,
    'If the cluster has a controller, it needs no recovery. Otherwise stop them, and compare the survivors with --dry-run',
  )
}

async function prepare(
  options: RecoverOptions,
  broker: StoppedBroker,
): Promise<{ plan: RecoveryPlan; report: RecoveryReport; previousMs: bigint }> {
  const { config } = options
  const { key: survivor, supersededAtMs = 0n } = broker
  validateMayVote(options)
  const log = await readLog(options, broker)
  const { image, voters, lastTerm, lastIndex, lastChangeMs } = log
  validateIntact(image, options.intactIds)
  const { assigned, unknownLogs } = await findLogs(options, image)
  const plan = planRecovery(image, {
    ...log,
    survivor,
    intactIds: options.intactIds,
    hasRemoteStorage: config.get(remoteStorageKey),
    nowMs: max(BigInt(Math.floor(options.clock.now())), supersededAtMs + 1n),
    lastEpochOf: ({ name }, partition) =>
      assigned.get(topicPartitionKey(name, partition))?.lastEpoch,
  })
  const report = {
    nodeId: survivor.nodeId,
    clusterId: image.clusterId,
    voterIds: voters.map(({ nodeId }) => nodeId).sort((a, b) => a - b),
    pendingIds: [...plan.image.pendingVoters.keys()].sort((a, b) => a - b),
    lastTerm,
    lastIndex,
    lastChangeMs,
    isIncomplete: log.isRecovering,
    runningIds: (await runningPeers(options, broker, image)).map(({ nodeId }) => nodeId),
    partitions: plan.partitions.map((entry) => ({
      ...entry,
      endOffset: assigned.get(topicPartitionKey(entry.topic, entry.partition))?.endOffset,
    })),
    unknownLogs,
  }
  return { plan, report, previousMs: image.recovery?.timestampMs ?? 0n }
}

function validateMayVote({ config: { nodeId, role } }: OfflineOptions): void {
  if (role !== 'broker') return
  throw new DirectoryValidationError(
    'RECOVERY_REJECTED',
    `Cannot make node ${nodeId} the only voter: process.roles must include controller, got broker`,
    'Recover from a controller, or see docs/guides/CLUSTER.md#if-the-controllers-are-lost',
  )
}

function validateIntact({ brokers }: MetadataImage, intactIds: readonly NodeId[]): void {
  const unknownId = intactIds.find((nodeId) => !brokers.has(nodeId))
  if (unknownId === undefined) return
  throw new DirectoryValidationError(
    'RECOVERY_REJECTED',
    `--intact must list registered brokers, got ${unknownId}`,
    `Registered brokers: ${[...brokers.keys()].join(', ')}`,
  )
}

/** The logs in the log directories. `assigned` is keyed by name, such as `orders-3`. */
async function findLogs({ config, fileSystem }: OfflineOptions, image: MetadataImage) {
  const assigned = new Map<string, LogEnd>()
  const unknownLogs: string[] = []
  for (const directory of config.logDirs) {
    const entries = (await fileSystem.list(directory).catch(skipFailedDisk)) ?? []
    for (const entry of entries.filter(isPartitionDirectoryName)) {
      const path = `${directory}/${entry}`
      const end = await readLogEnd(fileSystem, path).catch(skipFailedDisk)
      if (end === undefined || image.deletedTopics.has(end.topicId)) continue
      const { name } = end
      const { topic: topicName, partition } = topicPartitionOfLog(name) as TopicPartition
      const topic = image.topics.get(topicName)
      const state = topic?.topicId === end.topicId ? topic.partitions[partition] : undefined
      if (state?.removedReplicas.includes(config.nodeId)) continue
      if (!state?.replicas.includes(config.nodeId)) unknownLogs.push(path)
      else if (end.lastEpoch >= (assigned.get(name)?.lastEpoch ?? -1)) assigned.set(name, end)
    }
  }
  return { assigned, unknownLogs: unknownLogs.sort() }
}

/** The logs of a failed disk count as missing. */
function skipFailedDisk(error: unknown): undefined {
  if (!isDiskFailure(error)) throw error
}
