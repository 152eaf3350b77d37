/**
 * `naru quorum rejoin`. After `naru quorum recover` has rebuilt the quorum from the survivor, the
 * metadata logs of the other brokers are superseded. This empties such a log, so that its broker
 * can fetch the recovered one. A recovery is identified by its time.
 */
import { clearOfflineLog, lockDirectory } from '@naru/consensus'
import { HighWatermarkCheckpoint } from '@naru/replicas'
import { DirectoryValidationError } from '../storage/validation.ts'
import { clearUnstarted } from './first-start.ts'
import {
  backUpLog,
  inspectStoppedBroker,
  type OfflineOptions,
  readLog,
  runningPeers,
  type StoppedBroker,
} from './stopped-broker.ts'
import { clearSuperseded, markSuperseded } from './superseded-file.ts'

export interface RejoinOptions extends OfflineOptions {
  /** The latest recovery known to another shard of the host, in epoch milliseconds. */
  readonly hostRecoveryMs?: bigint
}

/** The latest recovery that the broker's files record, in epoch milliseconds, or 0. */
export async function recordedRecovery(options: OfflineOptions): Promise<bigint> {
  const broker = await inspectStoppedBroker(options)
  return broker.supersededAtMs ?? (await readLog(options, broker)).image.recovery?.timestampMs ?? 0n
}

/** Resolves with the time of the recovery to join, in epoch milliseconds. Changes nothing. */
export async function describeRejoin(options: RejoinOptions): Promise<bigint> {
  return findRecovery(options, await inspectStoppedBroker(options))
}

/**
 * Empties the metadata log, and resolves with the path of its copy. The directory ids and partition
 * logs stay. The log is marked as superseded until the end, so a crash requires only another run.
 */
export async function rejoinQuorum(options: RejoinOptions): Promise<string> {
  const { config, fileSystem } = options
  const broker = await inspectStoppedBroker(options)
  const { directory } = broker
  await using _lock = await lockDirectory(config.metadataDir)
  const recoveredAtMs = await findRecovery(options, broker)
  const backup = await backUpLog(options, broker, 'rejoin')
  await markSuperseded(fileSystem, directory, recoveredAtMs)
  // The recovery may have dropped committed records. With its saved high watermarks, this broker
  // would refuse to truncate them, and their partitions would go offline.
  await HighWatermarkCheckpoint.discard(fileSystem, config.metadataDir)
  await clearOfflineLog(fileSystem, directory)
  await clearUnstarted(fileSystem, directory)
  await clearSuperseded(fileSystem, directory)
  return backup
}

/** Only a log that is proven to be superseded may be discarded. */
async function findRecovery(options: RejoinOptions, broker: StoppedBroker): Promise<bigint> {
  if (broker.supersededAtMs !== undefined) return broker.supersededAtMs
  const { image } = await readLog(options, broker)
  const ownMs = image.recovery?.timestampMs ?? 0n
  const { hostRecoveryMs = 0n } = options
  if (hostRecoveryMs > ownMs) return hostRecoveryMs
  const peers = await runningPeers(options, broker, image)
  const later = peers.find(({ recoveredAtMs }) => recoveredAtMs > ownMs)
  if (later !== undefined) return later.recoveredAtMs
  throw new DirectoryValidationError(
    'RECOVERY_REJECTED',
    `Cannot rejoin broker ${broker.key.nodeId}: no running broker has a quorum that was recovered without it`,
    'Start the survivor first. Unless `naru quorum recover` was run, this broker needs only to be started',
  )
}
