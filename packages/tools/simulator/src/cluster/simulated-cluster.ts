/**
 * A cluster of brokers on simulated machines, with the cluster-wide invariant checks. The numbered
 * rules are in docs/internals/REPLICATION.md.
 */
import { ConsensusError, type MetadataRuntime } from '@naru/consensus'
import { SeededRandom, SimulatedClock, SimulatedNetwork } from '@naru/fakes'
import type { Role } from '@naru/raft'
import { checkInvariant, Violation } from '../raft/raft-oracle.ts'
import {
  ClusterNode,
  type Incarnation,
  internalPort,
  type NodeEnvironment,
  type NodeProgram,
} from './cluster-node.ts'
import { type ClusterOptions, type DiskFaults, randomClusterOptions } from './cluster-options.ts'
import { CommittedMetadata } from './committed-metadata.ts'
import { type ArchivedEntry, LogArchive } from './log-archive.ts'
import { forbiddenEvents, raftEvents } from './log-events.ts'
import type { MachineClock } from './machine-clock.ts'
import { MetadataOnlyBroker } from './metadata-only-broker.ts'
import type { RaftDisk } from './raft-disk.ts'
import { VoterExpectations } from './voter-expectations.ts'

/** More events than this at a single virtual timestamp indicate a busy loop. */
const maxEventsPerTimestamp = 5_000
/** How long a node may keep a connection attempt to an unreachable peer open. */
const maxAttemptMs = 2_000

export class SimulatedCluster implements NodeEnvironment {
  readonly options: ClusterOptions
  readonly clock: SimulatedClock
  readonly network: SimulatedNetwork
  readonly archive: LogArchive | undefined = new LogArchive()
  readonly committedMetadata: CommittedMetadata
  readonly nodes: readonly ClusterNode[]
  readonly random: SeededRandom
  /** All disks by replica key, including replaced ones. */
  readonly disks = new Map<string, RaftDisk>()
  /** Maps each replica whose disk was replaced to its node. */
  readonly replaced = new Map<string, ClusterNode>()
  /** A node without one gets a fixed skew at each start. */
  readonly machineClocks = new Map<ClusterNode, MachineClock>()
  readonly expectedVoters = new VoterExpectations()
  disk: DiskFaults
  events = 0
  #eventsAtTimestamp = 0
  readonly #diskRandom: SeededRandom
  /** The leader of each term. */
  readonly #leaders = new Map<bigint, string>()
  /** For each term, the last entry committed before a leader of a later term was elected. */
  readonly #lastCommittedByTerm = new Map<bigint, ArchivedEntry>()

  constructor(seed: number, createOptions = randomClusterOptions, clock = new SimulatedClock()) {
    this.clock = clock
    this.random = new SeededRandom(seed)
    this.options = createOptions(this.random.split())
    this.disk = this.options.disk
    const { voters, observers } = this.options
    const maxStreams = maxStreamsOf(this.options)
    this.network = new SimulatedNetwork(this.clock, this.random.split(), { maxStreams })
    this.network.faults = this.options.network
    this.#diskRandom = this.random.split()
    this.committedMetadata = new CommittedMetadata(this.options.imageCheckInterval, (item) =>
      this.#onCommitted(item),
    )
    const ids = Array.from({ length: voters + observers }, (_, index) => index + 1)
    this.nodes = ids.map((id) => new ClusterNode(id, this.random.split()))
    for (const { disk } of this.nodes) this.disks.set(disk.key, disk)
  }

  get addresses() {
    return this.nodes.map(({ host }) => ({ host, port: internalPort }))
  }

  get incarnations(): Incarnation[] {
    return this.nodes.flatMap(({ incarnation }) => incarnation ?? [])
  }

  /** The processes that can currently accept requests. */
  get ready(): Incarnation[] {
    return this.incarnations.filter(
      ({ runtime, process, isStopping }) =>
        runtime !== undefined && process.state === 'running' && !isStopping,
    )
  }

  get leader(): Incarnation | undefined {
    return this.incarnations.filter(({ isLeader }) => isLeader).at(-1)
  }

  /**
   * Whether one more data loss is recoverable: every voter set that may be in effect has at least
   * three members, all running, and no replica is recovering.
   */
  get canTolerateDataLoss(): boolean {
    const { incarnations, nodes, committedMetadata } = this
    if (this.leader === undefined || committedMetadata.last === undefined) return false
    const running = new Set(incarnations.map(({ node }) => node.disk.key))
    const voterSets = incarnations.map(({ view }) => view?.last?.voters ?? [])
    return (
      [...voterSets, committedMetadata.last.voters].every(
        (voters) => voters.length >= 3 && voters.every((voter) => running.has(voter)),
      ) && nodes.every(({ disk }) => !disk.isRecovering)
    )
  }

  /** Requests a quorum change through a random node. The outcome is checked in the log. */
  changeQuorum(kind: 'add' | 'remove' | 'transfer', replica: string, random: SeededRandom): void {
    const { ready } = this
    if (ready.length === 0) return
    const incarnation = random.pick(ready)
    const [nodeId, directoryId = ''] = replica.split('/')
    const target = { nodeId: Number(nodeId), directoryId: kind === 'transfer' ? '' : directoryId }
    if (kind !== 'transfer') this.expectedVoters.onRequest(kind, target.nodeId)
    incarnation.runtime?.changeQuorum({ kind, ...target }).then(
      (rejection) => {
        if (kind === 'remove' && rejection === undefined)
          this.expectedVoters.onRemoved(target.nodeId)
      },
      (error: unknown) => {
        if (!(error instanceof ConsensusError)) incarnation.unexpectedError ??= error
      },
    )
  }

  /** Submits a controller command through a random node. */
  submit(command: Parameters<MetadataRuntime['submit']>[0], random: SeededRandom): void {
    const { ready } = this
    if (ready.length === 0) return
    const incarnation = random.pick(ready)
    incarnation.runtime?.submit(command).catch((error: unknown) => {
      incarnation.unexpectedError ??= error
    })
  }

  createProgram(incarnation: Incarnation): NodeProgram {
    return new MetadataOnlyBroker(incarnation, this)
  }

  start(node: ClusterNode): void {
    if (node.incarnation !== undefined) return
    const { skewMs } = this.options
    const skew = skewMs === 0 ? 0 : this.random.below(2 * skewMs) - skewMs
    const { process, network } = this.network.start(
      node.host,
      this.machineClocks.get(node)?.skewMs ?? skew,
    )
    node.start(process, network, this)
  }

  /** Crashes a node's process, interrupting its in-flight writes. */
  kill(node: ClusterNode, { isPowerLost }: { isPowerLost: boolean }): void {
    if (isPowerLost) this.network.powerLoss(node.host)
    else this.network.kill(node.host)
    if (node.incarnation === undefined) return
    node.incarnation = undefined
    node.disk.interrupt(this.#diskRandom, { isPowerLost })
    if (isPowerLost && node.shutdownKind !== 'unknown') node.shutdownKind = 'os-crash'
  }

  /** Kills a node and replaces its disk with an empty one. */
  replaceDisk(node: ClusterNode): void {
    this.kill(node, { isPowerLost: false })
    this.replaced.set(node.disk.key, node)
    node.replaceDisk()
    this.disks.set(node.disk.key, node.disk)
  }

  diskLatencyMs(_node: ClusterNode): number {
    const { delayMs, slowChance, slowMs } = this.disk
    const slow = this.#diskRandom.chance(slowChance) ? this.#diskRandom.below(slowMs) : 0
    return 0.05 + (delayMs * this.#diskRandom.below(1_000)) / 500 + slow
  }

  diskFails(): boolean {
    return this.#diskRandom.chance(this.disk.failChance)
  }

  /** Checks the invariants. Called after each event, once its microtasks have run. */
  check(): void {
    this.network.check()
    for (const { incarnation } of this.nodes)
      if (incarnation !== undefined) this.#check(incarnation)
  }

  /** Runs events until virtual time `endMs`, or until the condition holds. */
  async runUntil(endMs: number, isDone: () => boolean = () => false): Promise<void> {
    // Let newly submitted requests start before time advances.
    await this.clock.settle()
    let hasExpired = false
    const timer = this.clock.setTimer(endMs - this.clock.monotonic(), () => {
      hasExpired = true
    })
    while (!hasExpired && !isDone()) {
      this.#runNextEvent()
      await this.clock.settle()
      this.check()
    }
    timer.cancel()
  }

  onSnapshot({ node }: Incarnation, index: bigint, state: Buffer): void {
    this.committedMetadata.checkSnapshot(node.disk.key, index, state)
  }

  onEvent(
    incarnation: Incarnation,
    event: string,
    fields: Readonly<Record<string, unknown>>,
  ): void {
    if (forbiddenEvents.has(event))
      incarnation.unexpectedError ??= new Violation(`${event}: ${String(Object.values(fields))}`)
    if (event === raftEvents.voters) {
      incarnation.voters = (fields as { voters: readonly string[] }).voters
      return
    }
    if (event !== raftEvents.role) return
    const { role, term } = fields as { role: Role; term: bigint }
    incarnation.isLeader = role === 'leader'
    if (incarnation.isLeader) this.#checkLeader(incarnation, term)
  }

  #runNextEvent(): void {
    const beforeMs = this.clock.monotonic()
    this.clock.run()
    this.events++
    const isSameTimestamp = this.clock.monotonic() === beforeMs
    this.#eventsAtTimestamp = isSameTimestamp ? this.#eventsAtTimestamp + 1 : 0
    checkInvariant(
      this.#eventsAtTimestamp < maxEventsPerTimestamp,
      'no busy loop',
      () => `${maxEventsPerTimestamp} events at one timestamp`,
    )
  }

  /**
   * A term has at most one leader (Raft §5.2), which has every entry committed in earlier terms
   * (§5.4).
   */
  #checkLeader({ node, view }: Incarnation, term: bigint): void {
    const { key } = node.disk
    const other = this.#leaders.get(term) ?? key
    checkInvariant(other === key, 'election safety', () => `${other} and ${key} in term ${term}`)
    this.#leaders.set(term, key)
    // A candidate may learn that it won only after later leaders have committed entries.
    for (const [commitTerm, item] of this.#lastCommittedByTerm) {
      if (commitTerm >= term) continue
      const { entry } = item
      checkInvariant(
        view?.contains(item) === true,
        'leader completeness',
        () => `leader ${key} of term ${term} is missing entry ${entry.index}/${entry.term}`,
      )
    }
  }

  #check(incarnation: Incarnation): void {
    const { node, runtime, unexpectedError, exitReason } = incarnation
    if (unexpectedError !== undefined) {
      throw new Violation(
        `node ${node.id} failed: ${unexpectedError instanceof Error ? unexpectedError.stack : unexpectedError}`,
      )
    }
    if (runtime !== undefined && runtime.lastIndex !== incarnation.checkedIndex)
      this.#checkImage(incarnation)
    if (exitReason === undefined) return
    this.kill(node, { isPowerLost: false })
    if (exitReason === 'stopped') node.shutdownKind = 'clean'
  }

  #checkImage(incarnation: Incarnation): void {
    const { node, view, checkedIndex, restoredIndex } = incarnation
    const { lastIndex = 0n, image } = incarnation.runtime ?? {}
    const { key } = node.disk
    checkInvariant(
      lastIndex > checkedIndex,
      'applied index is monotonic',
      () => `${key} at ${lastIndex}`,
    )
    incarnation.checkedIndex = lastIndex
    if (view === undefined) return
    const from = checkedIndex > restoredIndex ? checkedIndex : restoredIndex
    for (let index = from + 1n; index <= lastIndex; index++) {
      const item = view.at(index)
      if (item !== undefined) this.committedMetadata.recordApplied(key, item)
    }
    if (image !== undefined) this.committedMetadata.checkImage(key, lastIndex, image)
  }

  #checkInitialVoters(voters: readonly string[]): void {
    const ids = voters.map((voter) => Number(voter.split('/')[0])).sort((a, b) => a - b)
    const configuredIds = Array.from({ length: this.options.voters }, (_, index) => index + 1)
    checkInvariant(
      ids.join() === configuredIds.join(),
      'initial voters match the configuration',
      () => ids.join(),
    )
  }

  /** A committed entry must be durable on a majority of voters (R4, R5). */
  #onCommitted(item: ArchivedEntry): void {
    const { entry, previous, voters: entryVoters } = item
    const { index, term } = entry
    if (index === 1n) this.#checkInitialVoters(entryVoters)
    // The entry was committed in the latest leader's term or an earlier one.
    const latestTerm = [...this.#leaders.keys()].reduce((a, b) => (a > b ? a : b), term)
    this.#lastCommittedByTerm.set(latestTerm, item)
    const isOnMajority = (voters: readonly string[]) => {
      const votersWithEntry = voters.filter(
        (voter) => this.disks.get(voter)?.contains(index, term) === true,
      )
      return 2 * votersWithEntry.length > voters.length
    }
    const voterSets = [previous?.voters ?? [], entryVoters]
    // A leader uses a voter set as soon as it is appended, even before it is durable. If the entry
    // is lost, every old majority still overlaps every new one (Raft thesis §4.1).
    const current = this.incarnations.flatMap(({ view, voters }) => [
      view?.last?.voters ?? [],
      voters,
    ])
    checkInvariant(
      [...voterSets, ...current].some(isOnMajority),
      'committed entries are durable on a majority',
      () => `entry ${index}/${term}, voters ${voterSets.join(' or ')}`,
    )
  }
}

/**
 * More open streams than this indicate a leak. Each pair of nodes may have several streams. In
 * addition, a node without a leader connects to every node once per election timeout, and these
 * attempts overlap during a network partition: seven per peer with a timeout of 300 ms.
 */
function maxStreamsOf({ voters, observers, electionTimeoutMs }: ClusterOptions): number {
  const attemptsPerPeer = Math.ceil(maxAttemptMs / electionTimeoutMs)
  return Math.max(2_000, (4 + attemptsPerPeer) * (voters + observers) ** 2)
}
