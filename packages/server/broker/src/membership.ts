/** Registers the broker once its listeners are up, and records the session on its disks. */
import type { Address, FileSystem } from '@naru/base'
import { internalListener, type MetadataRuntime } from '@naru/consensus'
import { grpcListener, grpcListenerFor } from '@naru/grpc-api'
import type { LogDirectory } from '@naru/log'
import type { RegisteredDirectory } from '@naru/metadata'
import { toRoutable } from './config/addresses.ts'
import type { Endpoint } from './config/endpoints.ts'
import type { GrpcAddresses } from './config/grpc-addresses.ts'
import type { BrokerOptions } from './context.ts'
import {
  type RegistrationAttempt,
  recordRegistrationAttempt,
  writeSession,
} from './session-file.ts'
import { awaitFirstShard, hostIdToRegister } from './shards/host-registration.ts'
import type { StorageStamps } from './storage/storage-stamps.ts'

/** The log directories by id. */
export type Directories = ReadonlyMap<string, Pick<LogDirectory, 'path' | 'offline'>>

/** Registers, writes the session file to every online directory, and waits to be unfenced. */
export async function joinCluster(
  options: BrokerOptions,
  metadata: MetadataRuntime,
  components: {
    readonly listeners: readonly Endpoint[]
    readonly grpc: GrpcAddresses | undefined
    readonly directories: Directories
    /** Log directories that were not opened. */
    readonly offlineIds: readonly string[]
    readonly stamps: StorageStamps
    /** Called after the initial registration and after each re-registration. */
    readonly onRegistered: (brokerEpoch: bigint) => Promise<void>
  },
): Promise<void> {
  const { config, fileSystem, bootId } = options
  const { listeners, grpc, directories, offlineIds, stamps, onRegistered } = components
  const internal = config.internal === undefined ? undefined : metadata.internalAddress
  const endpoints = [
    ...advertisedEndpoints(config, listeners),
    ...optionalEndpoint(grpcListener, grpc?.advertised),
    ...(grpc?.named ?? []).map(({ listener, advertised }) => ({
      listener: grpcListenerFor(listener),
      ...advertised,
    })),
    ...optionalEndpoint(internalListener, internal),
  ]
  const { incarnationId } = metadata
  const registration = async () => ({
    rack: config.rack,
    hostId: hostIdToRegister(config, metadata.image),
    shardId: config.shardId,
    endpoints,
    directories: [
      ...(await registeredDirectories(fileSystem, directories, {
        bootId,
        incarnationId,
        registered: metadata.image.brokers.get(config.nodeId),
      })),
      ...offlineIds.map(offlineDirectory),
    ].map((directory): RegisteredDirectory => {
      const isRestored = stamps.restoredIds.has(directory.directoryId)
      return isRestored ? { ...directory, shutdownKind: 'restored' } : directory
    }),
  })
  if (options.supervisor !== undefined) await awaitFirstShard(config, metadata.image, options.clock)
  await metadata.membership.register(registration, async (brokerEpoch) => {
    const session = { brokerEpoch, bootId, incarnationId, isClean: false }
    for (const [, { path }] of onlineDirectories(directories))
      await writeSession(fileSystem, path, session)
    await stamps.onRegistered(metadata)
    await onRegistered(brokerEpoch)
  })
  await metadata.membership.requestUnfence()
}

/** The state of each log directory, for a registration. */
export async function registeredDirectories(
  fileSystem: FileSystem,
  directories: Directories,
  attempt: RegistrationAttempt,
): Promise<RegisteredDirectory[]> {
  const result: RegisteredDirectory[] = []
  for (const [directoryId, { path, offline }] of directories) {
    if (offline !== undefined) result.push(offlineDirectory(directoryId))
    else
      result.push({ directoryId, ...(await recordRegistrationAttempt(fileSystem, path, attempt)) })
  }
  return result
}

/**
 * An offline directory stays in the registration, or the controller would reassign its replicas.
 * Heartbeats report it as offline before the broker is unfenced.
 */
function offlineDirectory(directoryId: string): RegisteredDirectory {
  return { directoryId, shutdownKind: 'unknown', brokerEpoch: -1n }
}

function onlineDirectories(directories: Directories) {
  return [...directories].filter(([, { offline }]) => offline === undefined)
}

/** Records a clean shutdown. All data must be flushed, and no writes may follow. */
export async function markCleanShutdown(
  { fileSystem, bootId }: BrokerOptions,
  { incarnationId, membership: { brokerEpoch } }: MetadataRuntime,
  path: string,
): Promise<void> {
  if (brokerEpoch === undefined) return
  await writeSession(fileSystem, path, { brokerEpoch, bootId, incarnationId, isClean: true })
}

/** The advertised listeners, with the bound port in place of port 0. */
function advertisedEndpoints(
  config: BrokerOptions['config'],
  bound: readonly Endpoint[],
): Endpoint[] {
  const portOf = (name: string) => bound.find(({ listener }) => listener === name)?.port ?? 0
  return config.advertised.map(({ listener, host, port }) => ({
    listener,
    ...toRoutable({ host, port: port || portOf(listener) }),
  }))
}

function optionalEndpoint(listener: string, address: Address | undefined): Endpoint[] {
  return address === undefined ? [] : [{ listener, ...address }]
}
