/** One broker of a simulated cluster: a disk, and a process that may be restarted. */
import {
  type Address,
  FileSystemError,
  type Logger,
  type MessageNetwork,
  type MessageStream,
  randomId,
} from '@naru/base'
import { MetadataRuntime, SessionError } from '@naru/consensus'
import type { SeededRandom, SimulatedProcess } from '@naru/fakes'
import {
  type Candidate,
  type ControllerSettings,
  defaultTiming,
  initialLevels,
  type LogEndQuery,
  type MetadataRecord,
  type RegisteredDirectory,
  type ShutdownKind,
} from '@naru/metadata'
import { topicConfigKey } from '@naru/model'
import type { ClusterOptions } from './cluster-options.ts'
import { withDurabilityChecks } from './durability-checks.ts'
import { type LogArchive, LogView } from './log-archive.ts'
import { RaftDisk } from './raft-disk.ts'
import { SimulatedRaftStorage } from './simulated-raft-storage.ts'
import { newerVersion, type SoftwareVersion } from './software-versions.ts'

export const internalPort = 19_092

/** The services that a broker process runs on top of the metadata runtime. */
export interface NodeServices {
  /** Accepts a replication stream from a follower. */
  acceptReplication(stream: MessageStream): void
  /** Starts the services and subscribes them to metadata updates. */
  open(runtime: MetadataRuntime, network: MessageNetwork): Promise<void>
  /** The log directories to report in the broker registration. */
  directories(): Promise<RegisteredDirectory[]>
  /** Called after each registration, before the broker epoch is used. */
  onRegistered(brokerEpoch: bigint): Promise<void>
  /** Resolves when startup is complete and the broker may be unfenced. */
  ready(): Promise<void>
  /** Called after controlled shutdown has transferred all leaderships. */
  close(runtime: MetadataRuntime): Promise<void>
}

export interface NodeEnvironment {
  readonly options: ClusterOptions
  readonly archive: LogArchive
  /** The internal addresses of all nodes. */
  readonly addresses: readonly Address[]
  diskLatencyMs(): number
  diskFails(): boolean
  onSnapshot(incarnation: Incarnation, index: bigint, state: Buffer): void
  createServices(incarnation: Incarnation): NodeServices
  /** Receives each event that the process logs. */
  onEvent(incarnation: Incarnation, event: string, fields: Readonly<Record<string, unknown>>): void
}

/** The state of one run of a node's process. */
export interface Incarnation {
  readonly node: ClusterNode
  readonly process: SimulatedProcess
  services: NodeServices | undefined
  runtime: MetadataRuntime | undefined
  view: LogView | undefined
  /** The replica's current voter set, which may not be durable yet. */
  voters: readonly string[]
  /** The last index at which the local image was checked against the committed metadata. */
  checkedIndex: bigint
  /** The index of the last installed snapshot. The entries it replaced may be uncommitted. */
  restoredIndex: bigint
  isLeader: boolean
  isStopping: boolean
  /** Set when the process must exit. */
  exitReason: 'stopped' | 'failed' | undefined
  /** An unexpected error, which fails the simulation. */
  unexpectedError: unknown
}

export class ClusterNode {
  readonly id: number
  readonly host: string
  disk: RaftDisk
  incarnation: Incarnation | undefined
  /** The shutdown state and broker epoch that the previous process left on disk. */
  cleanliness: ShutdownKind = 'unknown'
  brokerEpoch = -1n
  /** The software version used at the next startup. */
  softwareVersion: SoftwareVersion = newerVersion
  readonly random: SeededRandom

  constructor(id: number, random: SeededRandom) {
    this.id = id
    this.host = `n${id}`
    this.random = random
    this.disk = this.#newDisk()
  }

  get directoryId(): string {
    return this.disk.key.slice(this.disk.key.indexOf('/') + 1)
  }

  /** Replaces the disk with an empty one. */
  replaceDisk(): void {
    this.disk = this.#newDisk()
    this.cleanliness = 'unknown'
    this.brokerEpoch = -1n
  }

  start(process: SimulatedProcess, network: MessageNetwork, env: NodeEnvironment): void {
    const incarnation: Incarnation = {
      node: this,
      process,
      services: undefined,
      runtime: undefined,
      view: undefined,
      voters: [],
      checkedIndex: 0n,
      restoredIndex: 0n,
      isLeader: false,
      isStopping: false,
      exitReason: undefined,
      unexpectedError: undefined,
    }
    this.incarnation = incarnation
    this.#run(incarnation, network, env).catch((error: unknown) =>
      recordFailure(incarnation, error),
    )
  }

  /** Starts a controlled shutdown, as on SIGTERM. */
  stop(): void {
    const { incarnation } = this
    const runtime = incarnation?.runtime
    if (incarnation === undefined || runtime === undefined || incarnation.isStopping) return
    incarnation.isStopping = true
    runtime.membership
      .leave()
      .then(() => incarnation.services?.close(runtime))
      .then(() => runtime[Symbol.asyncDispose]())
      .then(() => {
        incarnation.exitReason = 'stopped'
      })
      .catch((error: unknown) => recordFailure(incarnation, error))
  }

  async #run(
    incarnation: Incarnation,
    network: MessageNetwork,
    env: NodeEnvironment,
  ): Promise<void> {
    const services = env.createServices(incarnation)
    incarnation.services = services
    const runtime = await this.#open(incarnation, network, env)
    incarnation.runtime = runtime
    await services.open(runtime, network)
    const { membership } = runtime
    const { host, port } = runtime.internalAddress
    const registration = async () => ({
      rack: null,
      endpoints: [{ listener: 'naru.internal', host, port }],
      directories: await services.directories(),
    })
    await membership.register(registration, async (epoch) => {
      await services.onRegistered(epoch)
      this.brokerEpoch = epoch
      this.cleanliness = 'process-crash'
    })
    await services.ready()
    if (!incarnation.isStopping) await membership.requestUnfence()
  }

  #open(
    incarnation: Incarnation,
    network: MessageNetwork,
    env: NodeEnvironment,
  ): Promise<MetadataRuntime> {
    const { id: nodeId, directoryId, disk, host } = this
    const { options } = env
    const { process } = incarnation
    const random = this.random.split()
    const logger = createEventLogger((event, fields) => env.onEvent(incarnation, event, fields))
    const voters = Array.from({ length: options.voters }, (_, index) => {
      return [index + 1, { host: `n${index + 1}`, port: internalPort }] as const
    })
    return MetadataRuntime.open({
      nodeId,
      directoryId,
      openStorage: () => this.#openStorage(incarnation, disk, env),
      quorum: {
        voters: new Map(voters),
        // List every node: a new node cannot yet reach a leader that is missing from its config.
        bootstrapServers: env.addresses,
        electionTimeoutMs: options.electionTimeoutMs,
        listen: { host, port: internalPort },
        advertised: { host, port: internalPort },
        peerAddresses: new Map(),
      },
      logLimits: options.logLimits,
      controller: controllerSettings(nodeId, options),
      bootstrapRecords: (): MetadataRecord[] => [
        { type: 'cluster', clusterId: randomId(random) },
        ...initialLevels.map((feature) => ({ type: 'feature', ...feature }) as const),
      ],
      liveness: { ...defaultTiming, ...options.liveness },
      features: this.softwareVersion.features,
      network: withDurabilityChecks(network, disk),
      acceptReplication: (stream) => incarnation.services?.acceptReplication(stream),
      logEnds: async (partitions) => partitions.map((request) => fakeLogEnds(incarnation, request)),
      clock: process,
      random,
      logger,
      onFatal: (error) => recordFailure(incarnation, error),
    })
  }

  async #openStorage(incarnation: Incarnation, disk: RaftDisk, env: NodeEnvironment) {
    const storage = await SimulatedRaftStorage.open(disk, {
      process: incarnation.process,
      delayMs: () => env.diskLatencyMs(),
      fails: () => env.diskFails(),
      onPersist: ({ reset, entries }) => {
        if (reset !== undefined) incarnation.view?.reset(reset.index, reset.term)
        incarnation.view?.append(entries)
      },
      onSnapshot: (index, state) => env.onSnapshot(incarnation, index, state),
      onReceived: (index) => {
        incarnation.restoredIndex = index
      },
    })
    const { snapshot, entries } = storage.stored
    const base = snapshot === undefined ? undefined : env.archive.at(snapshot.index, snapshot.term)
    incarnation.view = new LogView(env.archive, disk.key, base, entries)
    return storage
  }

  #newDisk(): RaftDisk {
    return new RaftDisk(`${this.id}/${randomId(this.random)}`)
  }
}

export function controllerSettings(nodeId: number, options: ClusterOptions): ControllerSettings {
  return {
    nodeId,
    defaults: { partitions: 1, replicationFactor: 1, isReplicationFactorSet: true },
    isDeletionEnabled: true,
    changesPerBatch: options.changesPerBatch,
    configDefault: (name) => topicConfigKey(name)?.default ?? '',
  }
}

/** These brokers have no partition logs, so only the elected leader's eligibility is checked. */
function fakeLogEnds({ runtime }: Incarnation, { replicas }: LogEndQuery): Candidate[] {
  return replicas.map((nodeId) => ({
    nodeId,
    brokerEpoch: runtime?.image.brokers.get(nodeId)?.brokerEpoch ?? -1n,
    lastEpoch: 0,
    logEndOffset: BigInt(nodeId),
  }))
}

/** A disk or session error terminates the process; any other error is a bug. */
export function recordFailure(incarnation: Incarnation, error: unknown): void {
  if (error instanceof FileSystemError || error instanceof SessionError)
    incarnation.exitReason ??= 'failed'
  else incarnation.unexpectedError ??= error
}

export function createEventLogger(
  onEvent: (event: string, fields: Readonly<Record<string, unknown>>) => void,
): Logger {
  const log = (event: string, fields: Readonly<Record<string, unknown>> = {}) =>
    onEvent(event, fields)
  const error: Logger['error'] = (event, fields = {}) => {
    // A broker catches and logs these bugs; a simulation must fail on them.
    const isCoordinatorBug = event === 'coordinator-failed' && fields['phase'] === 'running'
    if (isCoordinatorBug || event === 'command-failed') throw fields['err']
    log(event, fields)
  }
  const logger: Logger = { debug: log, info: log, warn: log, error, child: () => logger }
  return logger
}
