/**
 * A simulated cluster with replicated partitions, data disks and replica invariant checks. Rule D19
 * is in docs/internals/REPLICATION.md.
 */

import { assert, type ByteTransport, max, randomId } from '@naru/base'
import {
  SeededRandom,
  type SimulatedFile,
  SimulatedObjectStore,
  SimulatedProcess,
  SimulatedTransport,
} from '@naru/fakes'
import type { Log } from '@naru/log'
import { awaitsAllReplicas, type PartitionImage } from '@naru/metadata'
import type { ClusterNode, Incarnation } from '../cluster/cluster-node.ts'
import { SimulatedCluster } from '../cluster/simulated-cluster.ts'
import { CheckpointDisk } from './checkpoint-disk.ts'
import { DataDisk, type Machine } from './data-disk.ts'
import { LogShadow, shadowOf, withHolesFilled } from './log-shadow.ts'
import { RecordOracle } from './record-oracle.ts'
import { ReplicaInvariants } from './replica-invariants.ts'
import {
  type ReplicationOptions,
  randomFailoverOptions,
  randomReplicationOptions,
} from './replication-options.ts'
import {
  type BrokerEnvironment,
  type DeletionObserver,
  type OpenedLog,
  SimulatedBroker,
} from './simulated-broker.ts'

export class ReplicationCluster extends SimulatedCluster implements BrokerEnvironment {
  readonly dataOptions: ReplicationOptions
  readonly invariants: ReplicaInvariants
  readonly oracle: RecordOracle
  readonly #machines = new Map<ClusterNode, Machine>()
  /** The time before which each node must not be restarted. */
  readonly #downUntilMs = new Map<ClusterNode, number>()
  readonly #dataRandom: SeededRandom
  /** Independent of the other generators, so that it affects only runs with coordinators. */
  readonly #checkpointRandom: SeededRandom
  isDiskSlow = true
  /** Carries the Kafka protocol between clients and brokers. */
  readonly transport: SimulatedTransport
  readonly clientTransport: ByteTransport
  readonly objectStore: SimulatedObjectStore | undefined
  /** The number of times that a log directory lost data or could not prove otherwise. */
  suspectedLosses = 0
  powerLosses = 0
  diskFailures = 0
  restores = 0
  /** Set when the fault phase ends, which cancels the faults that are still scheduled. */
  isHealed = false
  /** Topics with an unresolved request to lower minIsr to 1, which may take effect at any time. */
  readonly pendingMinIsrDecreases: string[] = []
  /** The partitions whose topic has a retention limit, by log name. */
  readonly expiringLogs = new Map<string, { topicId: string; partition: number }>()
  deletionObserver: DeletionObserver | undefined
  /** By log name, the highest offset up to which any replica has begun to compact. */
  readonly compactedOffsets = new Map<string, bigint>()
  /** The logs of which a replica has fetched compacted batches, and so may lack a tombstone. */
  readonly logsFetchedCompacted = new Set<string>()
  /** The nodes that have lost the checkpoint without which their journal cannot be replayed. */
  readonly lostJournals = new Set<number>()
  /** By node and path. Outlives the process, unlike the batches of a lost journal. */
  readonly #shadows = new Map<string, LogShadow>()
  /** The batches of a segment, as the invariants see them. */
  readSegment: (file: SimulatedFile, logName: string) => Buffer = (file) => file.cached

  constructor(
    seed: number,
    createOptions = { cluster: randomFailoverOptions, data: randomReplicationOptions },
    shared?: Pick<ReplicationCluster, 'clock' | 'objectStore'>,
  ) {
    super(seed, createOptions.cluster, shared?.clock)
    this.#dataRandom = this.random.split()
    this.#checkpointRandom = new SeededRandom(~seed)
    this.dataOptions = createOptions.data(this.random.split())
    this.transport = new SimulatedTransport(
      this.clock,
      this.#dataRandom.split(),
      this.network.trace,
    )
    this.transport.lossChance = this.dataOptions.lossChance
    this.transport.maxLatencyMs = this.dataOptions.maxClientLatencyMs
    this.clientTransport = this.transport.forProcess('clients', new SimulatedProcess(this.clock))
    this.objectStore =
      shared?.objectStore ??
      (this.dataOptions.tiering && new SimulatedObjectStore(this.clock, this.#dataRandom.split()))
    this.invariants = new ReplicaInvariants(this)
    this.committedMetadata.onRecord = (record) => {
      if (record.type !== 'uncleanElection') return
      const committed = this.invariants.committedOf(record.topicId, record.partition)
      if (committed.allowsUncleanElections) committed.uncleanEpoch = record.leaderEpoch
    }
    this.oracle = new RecordOracle((id, partition) => this.invariants.committedOf(id, partition))
    for (const node of this.nodes) this.#machines.set(node, this.#makeMachine(node))
  }

  /** All nodes but dedicated controllers. */
  get brokerNodes(): readonly ClusterNode[] {
    const { nodes, options, dataOptions } = this
    return dataOptions.hasDedicatedControllers === true ? nodes.slice(options.voters) : nodes
  }

  /** The brokers whose processes are alive. */
  get brokers(): SimulatedBroker[] {
    const brokers: SimulatedBroker[] = []
    for (const { incarnation } of this.brokerNodes) {
      if (incarnation?.program instanceof SimulatedBroker) brokers.push(incarnation.program)
    }
    return brokers
  }

  brokerOf(nodeId: number): SimulatedBroker | undefined {
    const program = this.nodes.find(({ id }) => id === nodeId)?.incarnation?.program
    return program instanceof SimulatedBroker ? program : undefined
  }

  disksOf(node: ClusterNode): readonly DataDisk[] {
    return this.#machineOf(node).disks
  }

  metadataDiskOf(node: ClusterNode): DataDisk {
    return this.#machineOf(node).metadataDisk
  }

  checkpointsOf(node: ClusterNode): CheckpointDisk {
    return this.#machineOf(node).checkpoints
  }

  override diskLatencyMs(node: ClusterNode): number {
    // By default, the metadata log is in the first log directory.
    const deviceMs = this.disksOf(node)[0]?.disk.device?.transfer(4_096) ?? 0
    return super.diskLatencyMs(node) + deviceMs + this.metadataDiskOf(node).stallMs(true)
  }

  override start(node: ClusterNode): void {
    const isKeptDown = this.clock.monotonic() < (this.#downUntilMs.get(node) ?? 0)
    if (!isKeptDown) super.start(node)
  }

  /** Kills a node, and ignores requests to start it for `durationMs`. */
  keepDown(node: ClusterNode, durationMs: number): void {
    this.kill(node, { isPowerLost: false })
    this.#downUntilMs.set(node, this.clock.monotonic() + durationMs)
  }

  override createProgram(incarnation: Incarnation): SimulatedBroker {
    return new SimulatedBroker(incarnation, this.#machineOf(incarnation.node), this)
  }

  override kill(node: ClusterNode, { isPowerLost }: { isPowerLost: boolean }): void {
    const wasRunning = node.incarnation !== undefined
    super.kill(node, { isPowerLost })
    const machine = this.#machineOf(node)
    this.invariants.onProcessExited(node.id, { isPowerLost })
    if (isPowerLost) {
      machine.bootId = this.#newId()
      this.powerLosses++
      this.invariants.onPowerLoss(node.id)
    }
    for (const { disk } of [machine.metadataDisk, ...machine.disks]) {
      if (isPowerLost) disk.losePower()
      else if (wasRunning) disk.crash()
    }
  }

  /** Kills a node and erases one of its log directories. */
  wipe(node: ClusterNode, dataDisk: DataDisk): void {
    this.kill(node, { isPowerLost: false })
    dataDisk.wipe()
    this.suspectedLosses++
    this.invariants.onDiskLost(node.id, dataDisk)
  }

  /** Kills a node and deletes one partition directory. */
  loseLog(node: ClusterNode, dataDisk: DataDisk, name: string): void {
    this.kill(node, { isPowerLost: false })
    dataDisk.disk.lose(`${dataDisk.path}/${name}`)
    this.suspectedLosses++
    this.invariants.onLogLost(node.id, { data: dataDisk, name })
  }

  /** Whether possible data loss has emptied the ISR and ELR, so that an operator must intervene. */
  isOffline(state: Omit<PartitionImage, 'topicId' | 'partition' | 'leader' | 'replicas'>): boolean {
    const { isr, elr, isFlushed } = state
    // Rule D19 needs no operator.
    if (awaitsAllReplicas(state)) return false
    // A replica assigned between a power loss and the broker's restart is suspected of data loss
    // like the existing ones. So is an unflushed replica after a write failure.
    const isLossSuspected =
      this.suspectedLosses > 0 || (this.powerLosses + this.diskFailures > 0 && !isFlushed)
    return isLossSuspected && isr.length === 0 && elr.length === 0
  }

  override check(): void {
    super.check()
    this.invariants.check()
  }

  onProcessStarted({ incarnation }: SimulatedBroker, incarnationId: string): void {
    this.invariants.onProcessStarted(incarnation.node.id, incarnationId)
  }

  onPreviousEpoch({ incarnation }: SimulatedBroker, brokerEpoch: bigint): void {
    const registeredEpoch =
      this.committedMetadata.image.brokers.get(incarnation.node.id)?.brokerEpoch ?? brokerEpoch
    if (registeredEpoch !== brokerEpoch) this.suspectedLosses++
  }

  onLogOpened(
    broker: SimulatedBroker,
    log: Log,
    { directory, data: dataDisk, isCreated }: OpenedLog,
    isAssigned = isCreated,
  ): void {
    if (this.dataOptions.revokesCommits) return
    const { id: nodeId } = broker.incarnation.node
    const topicId = directory.topicIdOf(log)
    // Stray logs are never used, so they are not tracked.
    const location = { nodeId, topicId, name: log.name, data: dataDisk }
    if (!isAssigned && this.invariants.isStray(location)) return
    if (isCreated && this.invariants.isSuperseded(location)) return
    const partition = Number(log.name.slice(log.name.lastIndexOf('-') + 1))
    const committed = this.invariants.committedOf(topicId, partition)
    const key = `${nodeId}:${log.path}`
    const shadow = isCreated
      ? new LogShadow(log.path, log.logStartOffset, committed.prefixHashAt(log.logStartOffset))
      : shadowOf(log, committed, (path, baseOffset) => {
          const file = dataDisk.disk.file(path)
          const content = file && this.readSegment(file, log.name)
          if (content === undefined || !this.lostJournals.has(nodeId)) return content
          const appended = this.#shadows.get(key)?.batches ?? []
          return withHolesFilled(content, baseOffset, [...appended, ...committed.batches])
        })
    this.#shadows.set(key, shadow)
    const tracker = this.invariants.trackerOf(location, shadow)
    tracker.onOpened(log, shadow, { isCreated })
    this.invariants.onLogOpened(log, tracker)
    // `append` comes from the prototype, because a log may be tracked again.
    const append = (Object.getPrototypeOf(log) as Log).append.bind(log)
    log.append = (batch, header) => {
      append(batch, header)
      for (const original of committed.originalsOf(batch)) {
        tracker.shadow.append(original)
        if (original !== batch && !original.equals(batch)) this.logsFetchedCompacted.add(log.name)
      }
    }
  }

  /** A moved log takes over the expectations for its source. */
  onLogLoading(broker: SimulatedBroker, log: Log, opened: OpenedLog): void {
    const { directory, data } = opened
    if (this.dataOptions.movesReplicas !== true || directory.logs.get(log.name) !== log) return
    const nodeId = broker.incarnation.node.id
    const location = { nodeId, topicId: directory.topicIdOf(log), name: log.name, data }
    // The image of a registered broker may be ahead of the committed metadata of the simulator.
    if (broker.incarnation.runtime?.isRegistered !== true && this.invariants.isStray(location))
      return
    try {
      if (this.invariants.releaseSource(location, log)) this.onLogOpened(broker, log, opened, true)
    } catch (error) {
      broker.incarnation.unexpectedError ??= error
    }
  }

  onLogCopied(log: Log, data: DataDisk): void {
    this.invariants.onLogCopied(log, data)
  }

  onTruncating(broker: SimulatedBroker, log: Log, endOffset: bigint): void {
    try {
      this.invariants.onTruncating(broker, log, endOffset)
    } catch (error) {
      // If rethrown, the caller would treat the violation as a storage error.
      broker.incarnation.unexpectedError ??= error
    }
  }

  onResetting(broker: SimulatedBroker, log: Log, startOffset: bigint): void {
    try {
      this.invariants.onResetting(broker, log, startOffset)
    } catch (error) {
      broker.incarnation.unexpectedError ??= error
    }
  }

  onReset(log: Log): void {
    this.invariants.onReset(log)
  }

  /** Retention deletes records without a request. */
  onAdvancingStartOffset(broker: SimulatedBroker, log: Log, startOffset: bigint): void {
    this.invariants.onAdvancingStartOffset(broker, log, startOffset)
    const partition = this.expiringLogs.get(log.name)
    if (partition === undefined) return
    const committed = this.invariants.committedOf(partition.topicId, partition.partition)
    committed.deletedBefore = max(committed.deletedBefore, startOffset)
  }

  onCompacting(logName: string, endOffset: bigint): void {
    this.compactedOffsets.set(logName, max(this.compactedOffsets.get(logName) ?? 0n, endOffset))
  }

  onStartOffsetAdvanced(log: Log): void {
    if (log.logStartOffset === log.logEndOffset) this.invariants.onReset(log)
  }

  onDeleting(log: Log): void {
    this.invariants.onDeleting(log)
  }

  onTruncated(log: Log, endOffset: bigint): void {
    this.invariants.onTruncated(log, endOffset)
  }

  onDeletingRecords(
    { topicId, partition }: { topicId: string; partition: number },
    offset: bigint,
  ): void {
    const committed = this.invariants.committedOf(topicId, partition)
    // The high watermark may have advanced in this very event.
    this.invariants.check()
    const targetOffset = offset < 0n ? committed.endOffset : offset
    if (targetOffset > committed.deletedBefore) committed.deletedBefore = targetOffset
  }

  onRecordsDeleted(log: Log, logStartOffset: bigint): void {
    this.invariants.onRecordsDeleted(log, logStartOffset)
  }

  #machineOf(node: ClusterNode): Machine {
    const machine = this.#machines.get(node)
    assert(machine !== undefined, `Node ${node.id} has no machine`)
    return machine
  }

  #makeMachine(node: ClusterNode): Machine {
    const clock = {
      now: () => this.clock.now() + (this.machineClocks.get(node)?.skewMs() ?? 0),
      setTimer: (delayMs: number, callback: () => void) =>
        node.incarnation?.process.setTimer(delayMs, callback) ?? { cancel() {} },
      clear() {},
    }
    const { directories, slowDiskChance, slowDiskMs } = this.dataOptions
    const latencyRandom = this.#dataRandom.split()
    const delay = () =>
      this.isDiskSlow && latencyRandom.chance(slowDiskChance) ? latencyRandom.below(slowDiskMs) : 0
    const disks = Array.from(
      { length: this.brokerNodes.includes(node) ? directories : 0 },
      (_, index) => {
        const identity = { path: `/data${index}`, id: randomId(this.#dataRandom) }
        return new DataDisk(identity, clock, this.#dataRandom.split(), delay)
      },
    )
    const identity = { path: '/metadata', id: node.directoryId }
    const metadataDisk = new DataDisk(identity, clock, this.#dataRandom.split(), () => 0)
    // Startup validation looks for the metadata log, whose contents are on the node's RaftDisk.
    metadataDisk.disk.install('/metadata/__cluster_metadata/placeholder', '')
    const checkpoints = this.#makeCheckpointDisk(metadataDisk)
    return { metadataDisk, checkpoints, disks, bootId: this.#newId() }
  }

  #makeCheckpointDisk(metadataDisk: DataDisk): CheckpointDisk {
    const { coordinatorCacheBytes, slowDiskChance, slowDiskMs } = this.dataOptions
    const random = this.#checkpointRandom.split()
    const latencyMs = () => {
      if (coordinatorCacheBytes === undefined) return 0
      return random.below(this.isDiskSlow && random.chance(slowDiskChance) ? slowDiskMs : 4)
    }
    return new CheckpointDisk(random, (isDurable) => latencyMs() + metadataDisk.stallMs(isDurable))
  }

  #newId(): string {
    return this.#dataRandom.bytes(8).toString('hex')
  }
}
