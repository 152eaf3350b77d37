/** Registers a broker with its cluster once it can be reached, and notes that on its disks. */
import type { Address, FileSystem } from '@naru/base'
import { internalListener, type MetadataRuntime } from '@naru/consensus'
import { grpcListener } from '@naru/grpc-api'
import type { LogDirectory } from '@naru/log'
import type { RegisteredDirectory } from '@naru/metadata'
import type { BrokerOptions } from './broker.ts'
import { reachable } from './config/addresses.ts'
import type { BrokerConfig } from './config/config.ts'
import type { Endpoint } from './config/endpoints.ts'
import { type Applicant, applyWith, writeSession } from './session-file.ts'

/** The log directories by id. */
export type Directories = ReadonlyMap<string, Pick<LogDirectory, 'path' | 'offline'>>

/** Registers, notes it on every disk, and begins the session. */
export async function join(
  options: BrokerOptions,
  metadata: MetadataRuntime,
  started: {
    readonly listeners: readonly Endpoint[]
    readonly grpc: Address | undefined
    readonly directories: Directories
    /** Log directories that were not opened. */
    readonly offlineIds: readonly string[]
    /** Called after the registration at the start and after each later one. */
    readonly onRegistered: (brokerEpoch: bigint) => Promise<void>
  },
): Promise<void> {
  const { config, fileSystem, bootId } = options
  const { listeners, grpc, directories, offlineIds, onRegistered } = started
  const internal = config.internal === undefined ? undefined : metadata.internalAddress
  const endpoints = [
    ...advertised(config, listeners),
    ...named(grpcListener, grpc),
    ...named(internalListener, internal),
  ]
  const { incarnationId } = metadata
  const registration = async () => ({
    rack: config.rack,
    endpoints,
    directories: [
      ...(await registeredDirectories(fileSystem, directories, {
        bootId,
        incarnationId,
        registered: metadata.image.brokers.get(config.nodeId),
      })),
      ...offlineIds.map(offlineDirectory),
    ],
  })
  await metadata.membership.register(registration, async (brokerEpoch) => {
    const session = { brokerEpoch, bootId, incarnationId, isClean: false }
    for (const [, { path }] of online(directories)) await writeSession(fileSystem, path, session)
    await onRegistered(brokerEpoch)
  })
  await metadata.membership.takePart()
}

/** The state of each log directory, for a registration. */
export async function registeredDirectories(
  fileSystem: FileSystem,
  directories: Directories,
  applicant: Applicant,
): Promise<RegisteredDirectory[]> {
  const found: RegisteredDirectory[] = []
  for (const [directoryId, { path, offline }] of directories) {
    if (offline !== undefined) found.push(offlineDirectory(directoryId))
    else found.push({ directoryId, ...(await applyWith(fileSystem, path, applicant)) })
  }
  return found
}

/**
 * An offline directory stays in the registration, or the controller would reassign its replicas.
 * Heartbeats report it as offline before the broker is unfenced.
 */
function offlineDirectory(directoryId: string): RegisteredDirectory {
  return { directoryId, cleanliness: 'unknown', brokerEpoch: -1n }
}

function online(directories: Directories) {
  return [...directories].filter(([, { offline }]) => offline === undefined)
}

/** Notes a clean stop: everything is flushed, and nothing more will be written. */
export async function noteCleanStop(
  { fileSystem, bootId }: BrokerOptions,
  { incarnationId, membership: { brokerEpoch } }: MetadataRuntime,
  path: string,
): Promise<void> {
  if (brokerEpoch === undefined) return
  await writeSession(fileSystem, path, { brokerEpoch, bootId, incarnationId, isClean: true })
}

/** The advertised listeners, with the bound port in place of port 0. */
function advertised(config: BrokerConfig, bound: readonly Endpoint[]): Endpoint[] {
  const portOf = (name: string) => bound.find(({ listener }) => listener === name)?.port ?? 0
  return config.advertised.map(({ listener, host, port }) => ({
    listener,
    ...reachable({ host, port: port || portOf(listener) }),
  }))
}

function named(listener: string, address: Address | undefined): Endpoint[] {
  return address === undefined ? [] : [{ listener, ...address }]
}
