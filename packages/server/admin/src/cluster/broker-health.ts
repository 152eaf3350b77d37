/**
 * The health of this broker, for orchestrators, load balancers and rolling restarts. Rule D21 is in
 * docs/internals/REPLICATION.md.
 */
import { type Clock, capitalize, sleep } from '@naru/base'
import type { IsolationMonitor, MetadataRuntime } from '@naru/consensus'
import type { RecoveryProgress } from '@naru/log'
import {
  demotionsOf,
  isDirectoryOnline,
  type MetadataImage,
  type PartitionImage,
  replicaImpairment,
  siblingsOf,
} from '@naru/metadata'
import { describeImpairedVoter, type ImpairedVoter, isError } from '@naru/model'
import type { Partitions, ReplicaRepairs } from '@naru/replicas'
import { describeUnidentified, describeUnrepairable } from '../partitions/partition-damage.ts'
import type { ClusterAdmin } from './cluster-admin.ts'
import { describeDemotions } from './demotion-reasons.ts'
import { reasonsToDelayStop, shutdownBlockers } from './stop-safety.ts'
import {
  type Coordinators,
  describeFailedCoordinators,
  describeSymptoms,
  type Measurements,
  type WarningKind,
} from './symptoms.ts'

export interface HealthReport {
  readonly isHealthy: boolean
  /** A stable, machine-readable status. */
  readonly status: string
  /** Human-readable reasons for a failed check, or for the status `degraded`. */
  readonly reasons: readonly string[]
  /** Progress of the log directory being recovered. `remainingMs` estimates the remaining time. */
  readonly recovery?: RecoveryProgress & { readonly remainingMs?: number }
}

/** Lifecycle stages in which the broker does not serve requests. */
const stages = {
  starting: 'The broker is waiting for a quorum leader and catching up on metadata',
  recovering: 'The broker is recovering its logs',
  joining: 'The broker is waiting to be registered and unfenced by the controller',
  stopping: 'The broker is transferring partition leadership and shutting down',
} as const

/** The same for a dedicated controller, which has no logs to recover. */
const controllerStages: Readonly<Partial<Record<keyof typeof stages, string>>> = {
  starting: 'The controller is waiting for a quorum leader and catching up on metadata',
  joining: 'The controller is waiting to be registered',
  stopping: 'The controller is shutting down',
}

/** Shorter than the time that a supervisor waits for the report of a shard. */
const quorumTimeoutMs = 2_000

interface BrokerHealthOptions {
  readonly nodeId: number
  readonly clock: Clock
  /** False for a dedicated controller. Default: true. */
  readonly isBroker?: boolean
  /** Describes why a node would not come back from a restart. */
  readonly restartProblems?: ((nodeId: number) => Promise<readonly string[]>) | undefined
  /** Asks a broker for its `symptoms`. */
  readonly symptomsOf?: (nodeId: number) => Promise<readonly string[]>
  /** Asks a broker for its `warnings`. */
  readonly warningsOf?: (nodeId: number, kind: WarningKind) => Promise<readonly string[]>
}

interface ClusterAccess {
  readonly metadata: Pick<MetadataRuntime, 'image' | 'isRegistered' | 'impairedVoters'> & {
    readonly membership?: Pick<MetadataRuntime['membership'], 'hasValidLease'>
  }
  readonly cluster: Pick<ClusterAdmin, 'health' | 'quorum'>
  readonly isolation?: Pick<IsolationMonitor, 'rivals'>
  readonly coordinators?: Coordinators
  readonly security?: { symptoms(): readonly string[] }
  readonly queueRetention?: { readonly warnings: readonly string[] }
  readonly admission?: { readonly awaitedCatchUps: readonly number[] }
  readonly repairs?: Pick<ReplicaRepairs, 'damaged'>
  readonly partitions?: Pick<Partitions, 'unidentifiedLogs'>
  /** Describes the failures of tiered storage in the whole cluster. */
  readonly storageProblems?: () => Promise<readonly string[]>
}

export class BrokerHealth {
  stage: keyof typeof stages | 'serving' = 'starting'
  /** Why the stage `starting` lasts, if that is known. */
  startupReason: string | undefined
  /** Set once the broker probes its disks and links. */
  measurements: Measurements = { disks: [], unreachablePeers: [] }
  readonly #nodeId: number
  readonly #clock: Clock
  readonly #isBroker: boolean
  readonly #restartProblems: BrokerHealthOptions['restartProblems']
  readonly #symptomsOf: BrokerHealthOptions['symptomsOf']
  readonly #warningsOf: BrokerHealthOptions['warningsOf']
  #recovery: (RecoveryProgress & { readonly sinceMs: number }) | undefined
  #access: ClusterAccess | undefined
  #hasCaughtUp = false
  #stopCheck: Promise<HealthReport> | undefined

  constructor({
    nodeId,
    clock,
    isBroker = true,
    restartProblems,
    symptomsOf,
    warningsOf,
  }: BrokerHealthOptions) {
    this.#symptomsOf = symptomsOf
    this.#warningsOf = warningsOf
    this.#restartProblems = restartProblems
    this.#isBroker = isBroker
    this.#nodeId = nodeId
    this.#clock = clock
  }

  /** Records the recovery progress of the current log directory. */
  onRecoveryProgress(progress: RecoveryProgress): void {
    const isNewDirectory = progress.recovered === 0
    const sinceMs = isNewDirectory ? undefined : this.#recovery?.sinceMs
    this.#recovery = { ...progress, sinceMs: sinceMs ?? this.#clock.monotonic() }
  }

  onJoined(access: ClusterAccess): void {
    this.#access = access
    this.stage = 'serving'
  }

  /**
   * Whether clients should be routed here. Never depends on the readiness of another broker, which
   * could deadlock. Peers find each other whether or not they are ready.
   */
  readiness(): HealthReport {
    const report = this.#participation()
    if (!report.isHealthy || this.measurements.clock?.isOutvoted !== true) return report
    return { ...report, isHealthy: false, status: 'wrong-clock' }
  }

  /** Whether the cluster can count on this node. A wrong clock affects only some of its clients. */
  #participation(): HealthReport {
    if (this.stage !== 'serving') return this.#stageReport(this.stage)
    const rivals = this.#rivals
    if (rivals.length > 0) {
      const reason = `The broker cannot reach a controller, and other brokers may have taken over its partitions: ${rivals.join(', ')}`
      return { isHealthy: false, status: 'isolated', reasons: [reason, ...this.#faults] }
    }
    if (this.#isActive) return this.#servingReport()
    if (!this.#isBroker) return this.#stageReport('joining')
    const reason = 'The broker is fenced: it missed heartbeats or has not caught up on metadata'
    return { isHealthy: false, status: 'fenced', reasons: [reason] }
  }

  /**
   * Why this broker cannot do its work, in one ASCII sentence for a client's log. Unlike
   * `readiness`, it includes a lost quorum, in which the broker still serves what it can.
   */
  get obstacle(): string | undefined {
    if (this.stage === 'serving' && this.#access?.metadata.membership?.hasValidLease === false)
      return 'The broker has no contact with a leader of the metadata quorum'
    const { isHealthy, reasons } = this.#participation()
    return isHealthy ? undefined : reasons[0]
  }

  /**
   * Like `readiness`, but after a start it also waits until the broker has rejoined its ISRs and
   * can use its vote, so that an orchestrator does not stop the next broker too early. Later lag
   * does not count.
   */
  catchUp(): HealthReport {
    const readiness = this.readiness()
    if (!readiness.isHealthy || this.#hasCaughtUp) return readiness
    const impaired = this.#access?.metadata.impairedVoters ?? []
    const reasons = impaired.filter(({ nodeId }) => nodeId === this.#nodeId).map(reducedTolerance)
    const lagging = this.#countLaggingReplicas()
    if (lagging > 0) reasons.push(`Replicas that are not in sync yet: ${lagging}`)
    this.#hasCaughtUp = reasons.length === 0
    if (this.#hasCaughtUp) return readiness
    return { isHealthy: false, status: 'catching-up', reasons: [...reasons, ...readiness.reasons] }
  }

  /**
   * Whether the quorum and all partitions have leaders, every voter can use its vote, no broker is
   * demoted or sick, and tiered storage works.
   */
  async clusterHealth(): Promise<HealthReport> {
    if (this.#access === undefined) return this.readiness()
    const { metadata, cluster, storageProblems } = this.#access
    const { leaderId, offlinePartitions } = await cluster.health()
    const reasons: string[] = []
    if (leaderId < 0) reasons.push('The quorum has no leader')
    if (offlinePartitions > 0) reasons.push(`Partitions without a leader: ${offlinePartitions}`)
    const failure = reasons.length > 0 ? 'unhealthy' : 'degraded'
    // Only the leader knows whether other voters are recovering.
    const quorum = leaderId < 0 ? undefined : await cluster.quorum()
    const isKnown = quorum !== undefined && !isError(quorum) && quorum.impairedVoters.length > 0
    reasons.push(...(isKnown ? quorum : metadata).impairedVoters.map(reducedTolerance))
    const demotions = describeDemotions(metadata.image, metadata.image.demotions.keys())
    reasons.push(...demotions, ...(await this.clusterSymptoms()).map(capitalize))
    for (const problem of (await storageProblems?.()) ?? [])
      reasons.push(`Tiered storage: ${problem}`)
    const isHealthy = reasons.length === 0
    return { isHealthy, status: isHealthy ? 'healthy' : failure, reasons }
  }

  /**
   * Whether acks=all writes and the quorum stay available if the broker or its host stops now, and
   * its keys and credentials let it rejoin.
   */
  async checkSafeToStop({ nodeId = this.#nodeId, wholeHost = false } = {}): Promise<HealthReport> {
    if (this.#access === undefined) return this.readiness()
    const { metadata, cluster } = this.#access
    // The shards of a host share their files.
    const problems = (await this.#restartProblems?.(nodeId)) ?? []
    const quorum = await cluster.quorum()
    const nodeIds = [nodeId, ...(wholeHost ? siblingsOf(metadata.image, nodeId) : [])]
    const reasons = isError(quorum)
      ? [`Cannot get the voter status from the quorum leader: ${quorum.message}`]
      : shutdownBlockers(nodeIds, { image: metadata.image, quorum })
    reasons.push(...problems.map((problem) => `Node ${nodeId} is not ready to restart: ${problem}`))
    const isHealthy = reasons.length === 0
    return { isHealthy, status: isHealthy ? 'safe' : 'unsafe', reasons }
  }

  /**
   * Whether a stop of this host that is already decided should proceed. It fails only while waiting
   * for other nodes would help, so a node that is not ready may always stop, as for its repair.
   * Concurrent callers share one check, because they need no credentials.
   */
  mayStop(): Promise<HealthReport> {
    this.#stopCheck ??= this.#reasonsToDelayStop()
      .then((reasons) => {
        const isHealthy = reasons.length === 0
        return { isHealthy, status: isHealthy ? 'may-stop' : 'needed', reasons }
      })
      .finally(() => {
        this.#stopCheck = undefined
      })
    return this.#stopCheck
  }

  async #reasonsToDelayStop(): Promise<string[]> {
    if (this.#access === undefined || !this.#participation().isHealthy) return []
    const { metadata, cluster } = this.#access
    const settled = new AbortController()
    const timeout = sleep(this.#clock, quorumTimeoutMs, settled.signal)
    const quorum = await Promise.race([cluster.quorum(), timeout]).finally(() => settled.abort())
    // Without a controller, no other broker can take over the partitions of this one.
    if (quorum === undefined || isError(quorum)) return ['The quorum has no reachable leader']
    const { image } = metadata
    return reasonsToDelayStop([this.#nodeId, ...siblingsOf(image, this.#nodeId)], { image, quorum })
  }

  /** The faults that this broker has measured, and for which no broker is demoted. */
  get symptoms(): string[] {
    if (this.#access === undefined) return []
    const { metadata, coordinators = {} } = this.#access
    return [
      ...describeSymptoms(this.#nodeId, this.measurements, (id) => demotionsOf(metadata.image, id)),
      ...(this.#access.security?.symptoms() ?? []),
      ...describeFailedCoordinators(this.#nodeId, coordinators),
      ...describeUnrepairable(this.#nodeId, this.#access.repairs?.damaged ?? []),
      ...describeUnidentified(this.#nodeId, this.#access.partitions?.unidentifiedLogs() ?? []),
    ]
  }

  /** The names of all local logs with known damage. The `symptoms` name only the first few. */
  damagedLogs(): string[] {
    const { repairs, partitions } = this.#access ?? {}
    const names = repairs?.damaged.map(({ log }) => log.name) ?? []
    return [...names, ...(partitions?.unidentifiedLogs() ?? [])]
  }

  /**
   * The `symptoms` of all unfenced brokers that respond. An isolated broker reports that too,
   * because its metadata lacks even its own fencing.
   */
  async clusterSymptoms(): Promise<string[]> {
    const symptoms = await this.#askBrokers(this.#symptomsOf)
    if (this.#rivals.length === 0) return symptoms
    const isolation = `broker ${this.#nodeId} is isolated, and this report is its last known state`
    return [isolation, ...symptoms]
  }

  /**
   * Names the queues that keep partitions of this broker beyond their retention, or the followers
   * for which its producers are paced.
   */
  warnings(kind: WarningKind): readonly string[] {
    const { queueRetention, admission } = this.#access ?? {}
    if (kind === 'retention') return queueRetention?.warnings ?? []
    return (admission?.awaitedCatchUps ?? []).map(
      (id) => `broker ${this.#nodeId} slows producers down until broker ${id} has caught up`,
    )
  }

  /** The distinct `warnings` of all unfenced brokers that respond. */
  async clusterWarnings(kind: WarningKind): Promise<string[]> {
    const warnings = await this.#askBrokers(
      async (id) => (await this.#warningsOf?.(id, kind)) ?? [],
    )
    return [...new Set(warnings)].sort()
  }

  async #askBrokers(ask: BrokerHealthOptions['symptomsOf']): Promise<string[]> {
    const brokers = [...(this.#access?.metadata.image.brokers.values() ?? [])]
    const replies = brokers
      .filter(({ isFenced }) => !isFenced)
      .sort((a, b) => a.nodeId - b.nodeId)
      .map(async ({ nodeId }) => (await ask?.(nodeId)) ?? [])
    return (await Promise.all(replies)).flat()
  }

  /**
   * A sick broker stays ready. It may be the only leader of some partitions, and if all disks are
   * full, clients must still be able to connect and delete data.
   */
  #servingReport(): HealthReport {
    const reasons = this.#faults
    return { isHealthy: true, status: reasons.length > 0 ? 'degraded' : 'ready', reasons }
  }

  /** The demotions and the symptoms of this broker. */
  get #faults(): string[] {
    const image = this.#access?.metadata.image
    const demotions = image === undefined ? [] : describeDemotions(image, [this.#nodeId])
    return [...demotions, ...this.symptoms.map(capitalize)]
  }

  get #rivals(): readonly number[] {
    return this.#access?.isolation?.rivals ?? []
  }

  get #isActive(): boolean {
    if (this.#access === undefined) return false
    const { image, isRegistered } = this.#access.metadata
    if (!this.#isBroker) return image.controllers.has(this.#nodeId)
    return isRegistered && image.brokers.get(this.#nodeId)?.isFenced === false
  }

  /** Omits replicas that cannot join the ISR, and those that a reassignment adds or removes. */
  #countLaggingReplicas(): number {
    const nodeId = this.#nodeId
    const image = this.#access?.metadata.image
    const broker = image?.brokers.get(nodeId)
    if (image === undefined || broker === undefined) return 0
    let count = 0
    for (const { partitions } of image.topics.values()) {
      for (const partition of partitions) {
        const { leader, isr, addingReplicas, removingReplicas } = partition
        if (leader < 0 || isr.includes(nodeId) || !isDirectoryOnline(broker, partition)) continue
        if (isKeptOutOfIsr(image, partition, nodeId)) continue
        if (!addingReplicas.includes(nodeId) && !removingReplicas.includes(nodeId)) count++
      }
    }
    return count
  }

  #stageReport(stage: keyof typeof stages): HealthReport {
    const reason = (this.#isBroker ? undefined : controllerStages[stage]) ?? stages[stage]
    const report = { isHealthy: false, status: stage, reasons: [reason] }
    if (stage === 'starting' && this.startupReason) report.reasons.push(this.startupReason)
    if (stage !== 'recovering' || this.#recovery === undefined) return report
    const { total, recovered, sinceMs } = this.#recovery
    if (recovered === total) {
      const reasons = ['Recovery is complete; the broker is opening its logs']
      return { ...report, reasons, recovery: { total, recovered } }
    }
    const elapsedMs = this.#clock.monotonic() - sinceMs
    const remainingMs = Math.round((elapsedMs / recovered) * (total - recovered))
    return { ...report, recovery: { total, recovered, ...(recovered > 0 && { remainingMs }) } }
  }
}

/** Rule D21: a leader admits a demoted replica only if too few fitter ones are in sync. */
function isKeptOutOfIsr(image: MetadataImage, partition: PartitionImage, nodeId: number): boolean {
  const impairment = replicaImpairment(image, partition, nodeId)
  const fitter = partition.isr.filter((id) => replicaImpairment(image, partition, id) < impairment)
  return fitter.length >= partition.minIsr
}

function reducedTolerance(voter: ImpairedVoter): string {
  return `Fault tolerance is reduced: ${describeImpairedVoter(voter)}; see docs/guides/RECOVERY.md`
}
