/** What the offline quorum commands read from a stopped broker, and the copy that they keep. */
import { type Clock, type FileSystem, type MessageNetwork, type Random, randomId } from '@naru/base'
import {
  findRunningPeers,
  type OfflineLog,
  type RunningPeer,
  readOfflineLog,
  registeredAddressOf,
} from '@naru/consensus'
import { copyFile, makeDurableDirectory } from '@naru/log'
import type { MetadataImage } from '@naru/metadata'
import type { VoterKey } from '@naru/model'
import type { BrokerConfig } from '../config/config.ts'
import { checkStorage } from '../storage/broker-storage.ts'
import { metadataLogName } from '../storage/directory-files.ts'
import { DirectoryValidationError } from '../storage/validation.ts'
import { readSuperseded } from './superseded-file.ts'

export interface OfflineOptions {
  readonly config: BrokerConfig
  readonly fileSystem: FileSystem
  readonly network: MessageNetwork
  readonly clock: Clock
  readonly random: Random
  /** Creates an empty directory, which disposal removes with its content. */
  readonly createScratch: () => Promise<AsyncDisposable & { readonly path: string }>
}

export interface StoppedBroker {
  readonly key: VoterKey
  /** The path of the metadata log. */
  readonly directory: string
  /** Time of the recovery that is known to have superseded the log. */
  readonly supersededAtMs: bigint | undefined
}

/** Throws if the broker runs, or could not start on its directories. Writes nothing. */
export async function inspectStoppedBroker(options: OfflineOptions): Promise<StoppedBroker> {
  const { config, fileSystem } = options
  const { meta, hasMetadataLog } =
    (await checkStorage(options)).find((it) => it.isMetadataDir) ?? {}
  if (meta?.directoryId === undefined || !hasMetadataLog) throw noMetadataError(config)
  const directory = `${config.metadataDir}/${metadataLogName}`
  return {
    key: { nodeId: config.nodeId, directoryId: meta.directoryId },
    directory,
    supersededAtMs: await readSuperseded(fileSystem, directory),
  }
}

/** Throws if the log is empty. Leaves its files untouched. */
export async function readLog(options: OfflineOptions, broker: StoppedBroker): Promise<OfflineLog> {
  const log = await readLogCopy(options, broker.directory)
  if (log.image.clusterId === '') throw noMetadataError(options.config)
  return log
}

/** Reads a copy of the metadata log, because LevelDB modifies the files that it opens. */
export async function readLogCopy(
  { fileSystem, createScratch }: Pick<OfflineOptions, 'fileSystem' | 'createScratch'>,
  directory: string,
): Promise<OfflineLog> {
  await using scratch = await createScratch()
  await copyLog(fileSystem, directory, scratch.path)
  return await readOfflineLog(fileSystem, scratch.path)
}

/** The nodes with a metadata log that respond at any address known to this one. */
export async function runningPeers(
  { config, network, clock, random }: Omit<OfflineOptions, 'createScratch'>,
  { key }: Pick<StoppedBroker, 'key'>,
  image: Pick<MetadataImage, 'brokers' | 'controllers' | 'clusterId'>,
): Promise<RunningPeer[]> {
  const { internal, quorum, peerAddresses } = config
  const { brokers, controllers, clusterId } = image
  const { host = '', port = 0 } =
    internal?.advertised ?? registeredAddressOf(image, key.nodeId) ?? {}
  const registered = [...brokers.keys(), ...controllers.keys()].flatMap(
    (nodeId) => peerAddresses.get(nodeId) ?? registeredAddressOf(image, nodeId) ?? [],
  )
  const self = { ...key, host, port, clusterId, incarnationId: randomId(random) }
  const addresses = [...quorum.voters, ...quorum.bootstrapServers, ...registered]
  return findRunningPeers({ network, clock }, self, addresses)
}

/** Copies the metadata log next to itself, and returns the path. A partial copy ends in `.tmp`. */
export async function backUpLog(
  { config, fileSystem, clock }: Pick<OfflineOptions, 'config' | 'fileSystem' | 'clock'>,
  { directory }: Pick<StoppedBroker, 'directory'>,
  operation: 'recover' | 'rejoin' | 'restore',
): Promise<string> {
  // A name that ends in a hyphen and a number would look like a partition.
  const path = `${directory}.before-${operation}.${Math.floor(clock.now())}`
  await copyLog(fileSystem, directory, `${path}.tmp`)
  await fileSystem.rename(`${path}.tmp`, path)
  await fileSystem.syncDirectory(config.metadataDir)
  return path
}

/** Omits the timeline and the coordinators' checkpoints, which are large and no part of the log. */
async function copyLog(fileSystem: FileSystem, from: string, to: string): Promise<void> {
  await makeDurableDirectory(fileSystem, to)
  for (const name of await fileSystem.list(from)) {
    const path = `${from}/${name}`
    if (!(await fileSystem.stat(path))?.isDirectory)
      await copyFile(fileSystem, path, { to: `${to}/${name}` })
    else if (name === 'snapshots') await copyLog(fileSystem, path, `${to}/${name}`)
  }
}

function noMetadataError({ nodeId, metadataDir }: BrokerConfig): DirectoryValidationError {
  return new DirectoryValidationError(
    'RECOVERY_REJECTED',
    `Broker ${nodeId} has no cluster metadata in ${metadataDir}`,
    'Check the config. An empty broker needs no command: start it once the quorum is recovered',
  )
}
