/** One broker of a simulated cluster: a disk, and a process that may be restarted. */
import { type Address, FileSystemError, type MessageNetwork, randomId } from '@naru/base'
import { DiskHungError } from '@naru/broker/node'
import { type MetadataRuntime, SessionError } from '@naru/consensus'
import type { SeededRandom, SimulatedProcess } from '@naru/fakes'
import { LogDirectoryError } from '@naru/log'
import type { ShutdownKind } from '@naru/metadata'
import type { ClusterOptions } from './cluster-options.ts'
import { withDurabilityChecks } from './durability-checks.ts'
import { type LogArchive, LogView } from './log-archive.ts'
import { RaftDisk } from './raft-disk.ts'
import { SimulatedRaftStorage } from './simulated-raft-storage.ts'
import { newerVersion, type SoftwareVersion } from './software-versions.ts'

export const internalPort = 19_092

/** The code that a node's process runs. */
export interface NodeProgram {
  /** Sets `Incarnation.runtime` as soon as the metadata is open. */
  start(network: MessageNetwork): Promise<void>
  /** Performs a controlled shutdown. May be called before `start` has resolved. */
  stop(): Promise<void>
}

export interface NodeEnvironment {
  readonly options: ClusterOptions
  /** Undefined if the logs are not checked against each other. */
  readonly archive: LogArchive | undefined
  /** The internal addresses of all nodes. */
  readonly addresses: readonly Address[]
  /** The duration of the next operation on the node's metadata log. */
  diskLatencyMs(node: ClusterNode): number
  diskFails(): boolean
  onSnapshot(incarnation: Incarnation, index: bigint, state: Buffer): void
  createProgram(incarnation: Incarnation): NodeProgram
  /** Receives each event that the process logs. */
  onEvent(incarnation: Incarnation, event: string, fields: Readonly<Record<string, unknown>>): void
}

/** The state of one run of a node's process. */
export interface Incarnation {
  readonly node: ClusterNode
  readonly process: SimulatedProcess
  program: NodeProgram | undefined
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
  shutdownKind: ShutdownKind = 'unknown'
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
    this.shutdownKind = 'unknown'
    this.brokerEpoch = -1n
  }

  start(process: SimulatedProcess, network: MessageNetwork, env: NodeEnvironment): void {
    const incarnation: Incarnation = {
      node: this,
      process,
      program: undefined,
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
    incarnation.program = env.createProgram(incarnation)
    incarnation.program
      .start(withDurabilityChecks(network, this.disk))
      .catch((error: unknown) => recordFailure(incarnation, error))
  }

  /** Starts a controlled shutdown, as on SIGTERM. */
  stop(): void {
    const { incarnation } = this
    if (incarnation?.runtime === undefined || incarnation.isStopping) return
    incarnation.isStopping = true
    incarnation.program
      ?.stop()
      .then(() => {
        incarnation.exitReason = 'stopped'
      })
      .catch((error: unknown) => recordFailure(incarnation, error))
  }

  /** Opens the Raft storage on the node's disk, in place of LevelDB. */
  async openStorage(incarnation: Incarnation, env: NodeEnvironment): Promise<SimulatedRaftStorage> {
    const { disk } = this
    const storage = await SimulatedRaftStorage.open(disk, {
      process: incarnation.process,
      delayMs: () => env.diskLatencyMs(this),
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
    if (env.archive === undefined) return storage
    const { snapshot, entries } = storage.stored
    const base = snapshot === undefined ? undefined : env.archive.at(snapshot.index, snapshot.term)
    incarnation.view = new LogView(env.archive, disk.key, base, entries)
    return storage
  }

  #newDisk(): RaftDisk {
    return new RaftDisk(`${this.id}/${randomId(this.random)}`)
  }
}

/** A disk or session error terminates the process; any other error is a bug. */
export function recordFailure(incarnation: Incarnation, error: unknown): void {
  const cause = error instanceof LogDirectoryError ? error.cause : error
  if ([FileSystemError, DiskHungError, SessionError].some((type) => cause instanceof type))
    incarnation.exitReason ??= 'failed'
  else incarnation.unexpectedError ??= error
}
