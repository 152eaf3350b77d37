/**
 * Divides descriptors and disk space among the parts of a broker.
 * See docs/reference/BROKER-RESOURCES.md.
 */
import type { Clock, FileSystem, Logger, MessageNetwork, Random } from '@naru/base'
import {
  DiskProbe,
  DiskQueue,
  DiskReserve,
  retryingFileSystem,
  topicPartitionOfLog,
} from '@naru/log'
import { isInternalTopic, parseConnectionOverrides } from '@naru/model'
import { ConnectionQuotas } from '@naru/network'
import type { BrokerConfig, BrokerLookup } from '../config/config.ts'
import { type DescriptorPlan, planDescriptors } from './descriptor-plan.ts'

interface ResourceOptions {
  readonly config: BrokerConfig
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
  readonly fileSystem: FileSystem
  readonly network: MessageNetwork | undefined
  readonly maxDescriptors: number
}

export interface Resources {
  readonly descriptors: DescriptorPlan
  readonly connectionQuotas: ConnectionQuotas
  /** By path, for the log directories and the metadata directory. */
  readonly diskReserves: ReadonlyMap<string, DiskReserve>
  /** By path, like `diskReserves`. */
  readonly diskQueues: ReadonlyMap<string, DiskQueue>
  readonly startDiskProbe: (directory: string) => DiskProbe
  /** Waits for descriptors and disk space instead of failing. */
  readonly fileSystem: FileSystem
  /** Inbound connections count against the peer quota. */
  readonly network: MessageNetwork | undefined
}

/** Includes dynamic values once the metadata is loaded. */
type CurrentConfig = () => BrokerLookup

export function createResources(options: ResourceOptions, current: CurrentConfig): Resources {
  const { config, clock, logger, network, maxDescriptors: limit } = options
  const descriptors = planDescriptors(limit, {
    logDirs: config.logDirs.length,
    maxSegments: config.get('naru.log.max.open.files'),
    maxJournalFiles: config.get('naru.journal.files.max'),
    hasObjectStore: config.get('remote.log.storage.system.enable'),
  })
  if (descriptors.total > limit) {
    logger.warn('descriptor-limit-too-low', { limit, required: descriptors.total })
  }
  const connectionQuotas = createConnectionQuotas(options, descriptors, current)
  const peerQuota = connectionQuotas.addListener('internal', 'peer')
  const directories = createDiskReserves(options).map((reserve) => ({
    path: reserve.path,
    disk: new DiskQueue(clock),
    reserve,
  }))
  const diskQueues = new Map(directories.map(({ path, disk }) => [path, disk]))
  return {
    descriptors,
    connectionQuotas,
    diskReserves: new Map(directories.map(({ path, reserve }) => [path, reserve])),
    diskQueues,
    startDiskProbe: (directory) =>
      new DiskProbe({ ...options, directory, disk: diskQueues.get(directory) as DiskQueue }),
    fileSystem: retryingFileSystem(options.fileSystem, {
      clock,
      logger,
      directories,
      maxTransientFiles: descriptors.transientFiles,
    }),
    network: network && {
      listen: (address, accept) => network.listen(address, accept, peerQuota),
      open: (address, service) => network.open(address, service),
    },
  }
}

function createConnectionQuotas(
  { config, clock, logger }: ResourceOptions,
  descriptors: DescriptorPlan,
  current: CurrentConfig,
): ConnectionQuotas {
  let parsed = { text: '', overrides: parseConnectionOverrides('') }
  const overrideOf = (ip: string) => {
    const text = current().get('max.connections.per.ip.overrides')
    if (text !== parsed.text) parsed = { text, overrides: parseConnectionOverrides(text) }
    return parsed.overrides?.get(ip)
  }
  return new ConnectionQuotas({
    clock,
    logger: logger.child('network'),
    capacity: descriptors.connections,
    sharePercent: config.get('naru.principal.share.percent'),
    limits: (ip) => ({
      maxConnections: current().get('max.connections'),
      maxConnectionsPerIp: overrideOf(ip) ?? current().get('max.connections.per.ip'),
      maxCreationRate: current().get('max.connection.creation.rate'),
    }),
  })
}

function createDiskReserves(options: ResourceOptions): DiskReserve[] {
  const { config } = options
  const reservedBytes = config.get('naru.log.dir.reserved.bytes')
  const isPrivileged = (name: string) => isInternalTopic(topicPartitionOfLog(name)?.topic ?? '')
  const paths = new Set([config.metadataDir, ...config.logDirs])
  return [...paths].map(
    (path) => new DiskReserve({ ...options, path, reservedBytes, isPrivileged }),
  )
}
