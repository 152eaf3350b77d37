/** Runs `createBroker` on a simulated machine, and reports its state changes to the invariants. */
import type { MessageNetwork } from '@naru/base'
import {
  type Broker,
  type ClusterRestorer,
  createBroker,
  noSecurity,
  type OperatorServices,
} from '@naru/broker'
import { type MetadataNodeOptions, MetadataRuntime } from '@naru/consensus'
import { mount, type SimulatedObjectStore, type SimulatedTransport } from '@naru/fakes'
import { type Log, LogCompactor, LogDirectory } from '@naru/log'
import type { Command, StartOffsetUpdate } from '@naru/metadata'
import { isError } from '@naru/model'
import { LocalReplica, type Partitions } from '@naru/replicas'
import {
  type Incarnation,
  type NodeEnvironment,
  type NodeProgram,
  recordFailure,
} from '../cluster/cluster-node.ts'
import { createEventLogger } from '../cluster/log-events.ts'
import { brokerConfig, brokerFeatures } from './broker-config.ts'
import type { DataDisk, Machine } from './data-disk.ts'
import type { ReplicationOptions } from './replication-options.ts'

/** Follows the deletions of tiered records. */
export interface DeletionObserver {
  onAcknowledged(replica: LocalReplica, remoteLogId: string, startOffset: bigint): void
  /** Called before a leader sends a log start offset to the controller. */
  onRecording(broker: SimulatedBroker, update: StartOffsetUpdate): void
}

export interface BrokerEnvironment extends NodeEnvironment {
  readonly deletionObserver: DeletionObserver | undefined
  readonly dataOptions: ReplicationOptions
  readonly transport: SimulatedTransport
  readonly objectStore: SimulatedObjectStore | undefined
  /** Called before a new process opens its log directories. */
  onProcessStarted(broker: SimulatedBroker, incarnationId: string): void
  /** Called with the broker epoch that the previous process left on a disk. */
  onPreviousEpoch(broker: SimulatedBroker, brokerEpoch: bigint): void
  /** Called when a log is loaded or created. */
  onLogOpened(broker: SimulatedBroker, log: Log, opened: OpenedLog): void
  /** Called when a replica begins to use a log, which may have been moved to its directory. */
  onLogLoading(broker: SimulatedBroker, log: Log, opened: OpenedLog): void
  /** Called when a move has given a replica a second log. */
  onLogCopied(log: Log, data: DataDisk): void
  onTruncating(broker: SimulatedBroker, log: Log, endOffset: bigint): void
  onDeleting(log: Log): void
  onResetting(broker: SimulatedBroker, log: Log, startOffset: bigint): void
  onReset(log: Log): void
  onAdvancingStartOffset(broker: SimulatedBroker, log: Log, startOffset: bigint): void
  onStartOffsetAdvanced(log: Log): void
  /** Called before the cleaner removes the records that those below `endOffset` supersede. */
  onCompacting(logName: string, endOffset: bigint): void
  onTruncated(log: Log, endOffset: bigint): void
  /** Called when a leader executes DeleteRecords. An offset of -1 means the high watermark. */
  onDeletingRecords(replica: LocalReplica, offset: bigint): void
  onRecordsDeleted(log: Log, logStartOffset: bigint): void
}

export interface OpenedLog {
  readonly directory: LogDirectory
  readonly data: DataDisk
  readonly isCreated: boolean
}

export class SimulatedBroker implements NodeProgram {
  readonly incarnation: Incarnation
  partitions: Partitions | undefined
  isStarted = false
  /** Set once the broker serves requests. */
  restorer: ClusterRestorer | undefined
  /** Set once the broker has joined the cluster. */
  services: OperatorServices | undefined
  /** By directory id. */
  readonly logDirectories = new Map<string, LogDirectory>()
  readonly #cluster: BrokerEnvironment
  readonly #machine: Machine
  #broker: Promise<Broker> | undefined

  constructor(incarnation: Incarnation, machine: Machine, cluster: BrokerEnvironment) {
    this.incarnation = incarnation
    this.#machine = machine
    this.#cluster = cluster
  }

  /** Whether any log directory is offline or failed to open. */
  get hasFailed(): boolean {
    return (
      this.partitions !== undefined && this.#machine.disks.some(({ id }) => !this.#isOnline(id))
    )
  }

  async start(network: MessageNetwork): Promise<void> {
    const { incarnation } = this
    const { node, process } = incarnation
    const cluster = this.#cluster
    const { metadataDisk, checkpoints, disks, bootId } = this.#machine
    const fileSystem = mount(
      new Map([metadataDisk, ...disks].map(({ path, disk }) => [path, disk])),
    )
    let restorer: ClusterRestorer | undefined
    this.#broker = createBroker({
      config: brokerConfig(node, this.#machine, cluster),
      clock: process,
      random: node.random.split(),
      fileSystem,
      transport: cluster.transport.forProcess(node.host, process),
      network,
      security: noSecurity,
      bootId,
      maxDescriptors: 65_536,
      features: brokerFeatures,
      logger: createEventLogger(
        (event, fields) => cluster.onEvent(incarnation, event, fields),
        (error) => checkpoints.explains(error),
      ),
      openCompactor: () => this.#instrumentCompactor(new LogCompactor(fileSystem, process)),
      objectStore: cluster.objectStore?.connect(process),
      onFatal: (error) => recordFailure(incarnation, error),
      testHooks: {
        // A simulated host runs one process at a time.
        lockDirectory: async () => new AsyncDisposableStack(),
        openMetadata: (options) => this.#openMetadata(options),
        openLogDirectory: (options) => this.#openLogDirectory(options),
        coordinators: {
          store: checkpoints.open(process),
          cacheBytes: cluster.dataOptions.coordinatorCacheBytes,
        },
        scrubPace: cluster.dataOptions.scrubPace,
        tieringSettings: cluster.dataOptions.tiering ?? {},
        onRestorer: (created) => {
          restorer = created
        },
        onJoined: (services) => {
          this.services = services
        },
        onPartitions: (partitions) => {
          this.partitions = partitions
          this.#instrumentLeaders(partitions)
        },
      },
    })
    await this.#broker
    this.isStarted = true
    this.restorer = restorer
  }

  async stop(): Promise<void> {
    const broker = await this.#broker
    await broker?.[Symbol.asyncDispose]()
  }

  #isOnline(directoryId: string): boolean {
    const directory = this.logDirectories.get(directoryId)
    return directory !== undefined && directory.offline === undefined
  }

  async #openMetadata(options: MetadataNodeOptions): Promise<MetadataRuntime> {
    const { incarnation } = this
    const { logLimits, changesPerBatch, liveness } = this.#cluster.options
    const runtime = await MetadataRuntime.open({
      ...options,
      openStorage: () => incarnation.node.openStorage(incarnation, this.#cluster),
      logLimits,
      controller: { ...options.controller, changesPerBatch },
      liveness: { ...options.liveness, ...liveness },
    })
    incarnation.runtime = runtime
    this.#cluster.onProcessStarted(this, runtime.incarnationId)
    this.#instrumentRegistration(runtime)
    this.#instrumentCommands(runtime)
    return runtime
  }

  async #openLogDirectory(options: Parameters<typeof LogDirectory.open>[0]): Promise<LogDirectory> {
    const dataDisk = this.#machine.disks.find(({ path }) => path === options.path) as DataDisk
    // Below the configurable minimum, so that short runs reuse journal files.
    const { journalBytes } = this.#cluster.dataOptions
    const journal = { ...options.journal, fileBytes: journalBytes, maxFileBytes: 4 * journalBytes }
    const directory = await LogDirectory.open({ ...options, journal })
    this.#instrumentDirectory(directory, dataDisk)
    this.logDirectories.set(dataDisk.id, directory)
    return directory
  }

  #instrumentCompactor(compactor: LogCompactor): LogCompactor {
    const begin = compactor.begin.bind(compactor)
    compactor.begin = async (request, disk) => {
      const endOffset = await begin(request, disk)
      const logName = request.dirty[0]?.path.split('/').at(-2)
      if (logName !== undefined) this.#cluster.onCompacting(logName, endOffset)
      return endOffset
    }
    return compactor
  }

  #instrumentCommands(runtime: MetadataRuntime): void {
    const submit = runtime.submit.bind(runtime)
    runtime.submit = (command, timeoutMs) => {
      const sent: Command = command
      for (const update of sent.type === 'updateStartOffsets' ? sent.updates : [])
        this.#cluster.deletionObserver?.onRecording(this, update)
      return submit(command, timeoutMs)
    }
  }

  #instrumentRegistration({ membership }: MetadataRuntime): void {
    const register = membership.register.bind(membership)
    membership.register = (describe, onRegistered) =>
      register(
        async () => {
          const registration = await describe()
          for (const { brokerEpoch } of registration.directories)
            this.#cluster.onPreviousEpoch(this, brokerEpoch)
          return registration
        },
        async (brokerEpoch) => {
          await onRegistered(brokerEpoch)
          this.incarnation.node.brokerEpoch = brokerEpoch
        },
      )
  }

  /** Only the broker knows which topic id and high watermark a DeleteRecords request applies to. */
  #instrumentLeaders(partitions: Partitions): void {
    const getLeader = partitions.getLeader.bind(partitions)
    partitions.getLeader = (topic, partition) => {
      const replica = getLeader(topic, partition)
      if (!isError(replica)) {
        replica.deleteRecords = async (offset) => {
          // Loading may advance the high watermark.
          await replica.open()
          this.#cluster.onDeletingRecords(replica, offset)
          const remoteLogId = replica.remoteLog && replica.deps.remoteLogs?.idOf(replica.topicId)
          const start = await LocalReplica.prototype.deleteRecords.call(replica, offset)
          if (isError(start)) return start
          this.#cluster.onRecordsDeleted(replica.log, start)
          if (remoteLogId !== undefined)
            this.#cluster.deletionObserver?.onAcknowledged(replica, remoteLogId, start)
          return start
        }
      }
      return replica
    }
  }

  #instrumentDirectory(directory: LogDirectory, dataDisk: DataDisk): void {
    const cluster = this.#cluster
    for (const log of directory.logs.values()) {
      cluster.onLogOpened(this, log, { directory, data: dataDisk, isCreated: false })
    }
    const create = directory.createLog.bind(directory)
    directory.createLog = async (request) => {
      const log = await create(request)
      cluster.onLogOpened(this, log, { directory, data: dataDisk, isCreated: true })
      return log
    }
    const promote = directory.promoteFuture.bind(directory)
    directory.promoteFuture = (future, sealed) => {
      for (const { logs } of this.logDirectories.values()) {
        const source = logs.get(future.name)
        if (source !== undefined) cluster.onLogCopied(source, dataDisk)
      }
      return promote(future, sealed)
    }
    const load = directory.load.bind(directory)
    directory.load = (log, derived) => {
      cluster.onLogLoading(this, log, { directory, data: dataDisk, isCreated: false })
      return load(log, derived)
    }
    const deleteLog = directory.deleteLog.bind(directory)
    directory.deleteLog = (log, options) => {
      cluster.onDeleting(log)
      return deleteLog(log, options)
    }
    const restartAt = directory.truncateFullyAndStartAt.bind(directory)
    directory.truncateFullyAndStartAt = async (log, startOffset, producers) => {
      cluster.onResetting(this, log, startOffset)
      await restartAt(log, startOffset, producers)
      cluster.onReset(log)
    }
    const advanceStartOffset = directory.advanceStartOffset.bind(directory)
    directory.advanceStartOffset = async (log, offset) => {
      cluster.onAdvancingStartOffset(this, log, offset)
      await advanceStartOffset(log, offset)
      cluster.onStartOffsetAdvanced(log)
    }
    const truncate = directory.truncate.bind(directory)
    directory.truncate = async (log, endOffset) => {
      cluster.onTruncating(this, log, endOffset)
      const newEndOffset = await truncate(log, endOffset)
      cluster.onTruncated(log, newEndOffset)
      return newEndOffset
    }
  }
}
