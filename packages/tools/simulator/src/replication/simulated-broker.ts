/** A broker process wired like `createBroker`, with simulated log disks and no client listeners. */
import { type Logger, MemoryPool, type MessageNetwork, type MessageStream } from '@naru/base'
import {
  createReplication,
  type Replication,
  recordRegistrationAttempt,
  writeSession,
} from '@naru/broker'
import type { MetadataRuntime } from '@naru/consensus'
import type { SeededRandom } from '@naru/fakes'
import { defaultGroupSettings, groupRecordCodec } from '@naru/group-coordinator'
import { type Log, LogDirectory, OpenFiles, topicPartitionOfDirectory } from '@naru/log'
import type { RegisteredDirectory } from '@naru/metadata'
import type { FollowerReplica } from '@naru/replication'
import {
  DeletionConfirmations,
  GroupCoordinators,
  OffsetsTopic,
  Partitions,
  type ReplicaDependencies,
  TopicConfigs,
} from '@naru/services'
import {
  createEventLogger,
  type Incarnation,
  type NodeServices,
  recordFailure,
} from '../cluster/cluster-node.ts'
import { type DataDisk, dataPath } from './data-disk.ts'
import type { ReplicationOptions } from './replication-options.ts'

export interface BrokerEnvironment {
  readonly dataOptions: ReplicationOptions
  onEvent(incarnation: Incarnation, event: string, fields: Readonly<Record<string, unknown>>): void
  /** Called before a new process opens its log directories. */
  onProcessStarted(broker: SimulatedBroker, incarnationId: string): void
  /** Called with the broker epoch that the previous process left on a disk. */
  onPreviousEpoch(broker: SimulatedBroker, brokerEpoch: bigint): void
  /** Called when a log is loaded or created. */
  onLogOpened(broker: SimulatedBroker, log: Log, opened: OpenedLog): void
  onTruncating(broker: SimulatedBroker, log: Log, endOffset: bigint): void
  onDeleting(log: Log): void
  onResetting(broker: SimulatedBroker, log: Log, startOffset: bigint): void
  onReset(log: Log): void
  onStartOffsetAdvanced(log: Log): void
  onTruncated(log: Log, endOffset: bigint): void
}

export interface OpenedLog {
  readonly directory: LogDirectory
  readonly data: DataDisk
  readonly isCreated: boolean
}

/**
 * Exceeds the retry window of a topic creation, during which the controller must remember deleted
 * topic ids.
 */
const confirmAfterMs = 31_000

export class SimulatedBroker implements NodeServices {
  readonly incarnation: Incarnation
  readonly followers = new Set<FollowerReplica>()
  partitions: Partitions | undefined
  groups: GroupCoordinators | undefined
  brokerEpoch = -1n
  readonly logDirectories = new Map<string, LogDirectory>()
  readonly #cluster: BrokerEnvironment
  readonly #disks: readonly DataDisk[]
  readonly #bootId: string
  readonly #random: SeededRandom
  #incarnationId = ''
  #runtime: MetadataRuntime | undefined
  #replication: Replication | undefined

  constructor(
    incarnation: Incarnation,
    machine: {
      readonly cluster: BrokerEnvironment
      readonly disks: readonly DataDisk[]
      readonly bootId: string
    },
  ) {
    this.incarnation = incarnation
    this.#cluster = machine.cluster
    this.#disks = machine.disks
    this.#bootId = machine.bootId
    this.#random = incarnation.node.random.split()
  }

  /** Whether the broker accepts client requests. */
  get isServing(): boolean {
    return this.partitions !== undefined && this.incarnation.process.state !== 'dead'
  }

  /** Whether any log directory is offline. */
  get hasFailed(): boolean {
    return [...this.logDirectories.values()].some(({ offline }) => offline !== undefined)
  }

  acceptReplication(stream: MessageStream): void {
    if (this.#replication === undefined) stream.reset()
    else this.#replication.accept(stream)
  }

  async open(runtime: MetadataRuntime, network: MessageNetwork): Promise<void> {
    const { incarnation } = this
    const { node, process } = incarnation
    this.#incarnationId = runtime.incarnationId
    this.#runtime = runtime
    this.#cluster.onProcessStarted(this, runtime.incarnationId)
    const logger = createEventLogger((event, fields) =>
      this.#cluster.onEvent(incarnation, event, fields),
    )
    const { maxLagMs, segmentBytes } = this.#cluster.dataOptions
    const defaults = new Map([
      ['segment.bytes', String(segmentBytes)],
      ['index.interval.bytes', '500'],
      ['file.delete.delay.ms', '50'],
    ])
    const topicConfigs = new TopicConfigs(runtime.image, {
      nodeId: node.id,
      topicDefaults: defaults,
    })
    for (const dataDisk of this.#disks) await this.#openDirectory(dataDisk, runtime, topicConfigs)
    const replication = createReplication(
      {
        nodeId: node.id,
        network,
        clock: process,
        logger,
        maxLagMs,
        peerAddresses: new Map(),
        memory: new MemoryPool(64 << 20, process),
      },
      runtime,
    )
    const confirmations = new DeletionConfirmations({
      nodeId: node.id,
      metadata: runtime,
      clock: process,
      logger,
    })
    const partitions = new Partitions({
      nodeId: node.id,
      image: runtime.image,
      directories: this.logDirectories,
      logger,
      deps: this.#instrumentDependencies(replication.deps),
      configOf: (topic) => topicConfigs.of(topic),
      isRegistered: () => runtime.isRegistered,
      onDeleted: (deletions) => {
        process.setTimer(confirmAfterMs, () => confirmations.add(deletions))
      },
    })
    this.partitions = partitions
    this.groups = this.#createCoordinators(runtime, partitions, logger)
    this.#replication = replication
    replication.serve(partitions)
    await runtime.follow(partitions)
  }

  async directories(): Promise<RegisteredDirectory[]> {
    const directories: RegisteredDirectory[] = []
    for (const { id, disk } of this.#disks) {
      const registered = this.#runtime?.image.brokers.get(this.incarnation.node.id)
      const pendingRegistration = {
        bootId: this.#bootId,
        incarnationId: this.#incarnationId,
        registered,
      }
      const session = await recordRegistrationAttempt(disk, dataPath, pendingRegistration)
      directories.push({ directoryId: id, ...session })
      this.#cluster.onPreviousEpoch(this, session.brokerEpoch)
    }
    return directories
  }

  async onRegistered(brokerEpoch: bigint): Promise<void> {
    await this.#writeSessions({ brokerEpoch, isClean: false })
    this.brokerEpoch = brokerEpoch
    await this.#replication?.onRegistered(brokerEpoch)
  }

  async ready(): Promise<void> {
    await this.groups?.start()
  }

  async close(runtime: MetadataRuntime): Promise<void> {
    this.groups?.stop()
    this.#replication?.[Symbol.dispose]()
    for (const directory of this.logDirectories.values()) await directory.close()
    const { brokerEpoch } = runtime.membership
    if (brokerEpoch !== undefined) await this.#writeSessions({ brokerEpoch, isClean: true })
  }

  #createCoordinators(metadata: MetadataRuntime, partitions: Partitions, logger: Logger) {
    const random = this.#random
    const configs = [{ name: 'min.insync.replicas', value: '2' }]
    return new GroupCoordinators({
      metadata,
      partitions,
      random,
      logger,
      clock: this.incarnation.process,
      topic: new OffsetsTopic({ metadata, random, partitions: 2, replicationFactor: 3, configs }),
      codec: groupRecordCodec,
      settings: {
        ...defaultGroupSettings,
        initialRebalanceDelayMs: 100,
        minSessionTimeoutMs: 0,
      },
      commitTimeoutMs: 800,
    })
  }

  async #writeSessions(state: { brokerEpoch: bigint; isClean: boolean }): Promise<void> {
    const session = { ...state, bootId: this.#bootId, incarnationId: this.#incarnationId }
    for (const { id, disk } of this.#disks) {
      const isOffline = this.logDirectories.get(id)?.offline !== undefined
      if (!isOffline || !state.isClean) await writeSession(disk, dataPath, session)
    }
  }

  async #openDirectory(
    dataDisk: DataDisk,
    runtime: MetadataRuntime,
    topicConfigs: TopicConfigs,
  ): Promise<void> {
    const { incarnation } = this
    const { journalBytes } = this.#cluster.dataOptions
    await dataDisk.disk.makeDirectory(dataPath)
    await dataDisk.disk.syncDirectory('/')
    const directory = await LogDirectory.open({
      path: dataPath,
      fileSystem: dataDisk.disk,
      clock: incarnation.process,
      random: this.#random,
      logger: createEventLogger((event, fields) =>
        this.#cluster.onEvent(incarnation, event, fields),
      ),
      openFiles: new OpenFiles(dataDisk.disk, 50),
      journal: {
        fileCount: 3,
        fileBytes: journalBytes,
        maxFileBytes: 4 * journalBytes,
        maxFileCount: 6,
      },
      configOf: (name) => topicConfigs.of(topicPartitionOfDirectory(name)?.topic ?? ''),
      onOffline: (error) => this.#handleDirectoryFailure(runtime, error),
    })
    this.#instrumentDirectory(directory, dataDisk)
    this.logDirectories.set(dataDisk.id, directory)
  }

  #handleDirectoryFailure(runtime: MetadataRuntime, error: Error): void {
    const { incarnation, logDirectories } = this
    const offline = [...logDirectories].filter(([, { offline }]) => offline !== undefined)
    for (const [, directory] of offline) this.partitions?.onDirectoryFailure(directory)
    const { cause } = error
    if (offline.length === logDirectories.size) recordFailure(incarnation, cause)
    else runtime.membership.directoriesFailed(offline.map(([id]) => id))
  }

  #instrumentDependencies(deps: ReplicaDependencies): ReplicaDependencies {
    return {
      ...deps,
      follow: (replica) => {
        this.followers.add(replica)
        deps.follow(replica)
      },
      unfollow: (replica) => {
        this.followers.delete(replica)
        deps.unfollow(replica)
      },
      onLeadership: (replica) => {
        deps.onLeadership(replica)
        this.groups?.onElection(replica)
      },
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
    const deleteLog = directory.deleteLog.bind(directory)
    directory.deleteLog = (log, options) => {
      cluster.onDeleting(log)
      return deleteLog(log, options)
    }
    const restartAt = directory.truncateFullyAndStartAt.bind(directory)
    directory.truncateFullyAndStartAt = async (log, startOffset) => {
      cluster.onResetting(this, log, startOffset)
      await restartAt(log, startOffset)
      cluster.onReset(log)
    }
    const moveStart = directory.advanceStartOffset.bind(directory)
    directory.advanceStartOffset = async (log, offset) => {
      await moveStart(log, offset)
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
