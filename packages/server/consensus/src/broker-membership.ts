/**
 * The broker's cluster membership: registration, session and controlled shutdown.
 *
 * Each heartbeat that the controller confirms renews the broker's lease, which is a little shorter
 * than the session timeout. A broker that is cut off thus stops trusting its own leaderships before
 * the controller times it out and elects other leaders.
 */
import { type Clock, type Logger, sleep, type Timer } from '@naru/base'
import type {
  CheckedClock,
  HealthReport,
  MetadataImage,
  MetadataRecord,
  RequestOf,
  SessionHeartbeat,
  SessionState,
  SupportedFeature,
} from '@naru/metadata'
import type { BrokerDemotion, NodeId, Result } from '@naru/model'
import { BrokerSession } from './broker-session.ts'
import type { Frame } from './peers/frame.ts'

/** The registration fields that the broker supplies. */
export type BrokerRegistration = Pick<
  RequestOf<'registerBroker'>,
  'rack' | 'hostId' | 'shardId' | 'endpoints' | 'directories'
>

export interface BrokerMembershipOptions {
  readonly nodeId: number
  /** ID of the log directory that holds the metadata log. */
  readonly directoryId: string
  readonly incarnationId: string
  readonly features: readonly SupportedFeature[]
  readonly image: MetadataImage
  readonly clock: Clock
  readonly clusterTime?: CheckedClock
  readonly logger: Logger
  readonly metadataOffset: () => bigint
  /**
   * The last entry in the image. `metadataOffset` reaches it once the local partition replicas have
   * been updated too.
   */
  readonly appliedIndex: () => bigint
  readonly submit: (
    command: { readonly type: 'registerBroker' } & RequestOf<'registerBroker'>,
  ) => Promise<Result<{ readonly brokerEpoch: bigint }>>
  readonly controllerId: () => number | undefined
  /** Whether this node leads the quorum and a majority has responded within `withinMs`. */
  readonly leadsMajority: (withinMs: number) => boolean
  /** The controller fences a broker after this long without a heartbeat. */
  readonly sessionTimeoutMs: number
  /** Sends a heartbeat to the active controller, local or remote. */
  readonly sendHeartbeat: (heartbeat: SessionHeartbeat) => void
  /** Called when the controller rejects this broker. The process must exit. */
  readonly onLost: (error: unknown) => void
}

/** Backoff before retrying a rejected request. */
const retryBackoffMs = 200
/** How long a controlled shutdown waits for partition leadership to move to other brokers. */
const shutdownTimeoutMs = 10_000
/** A controlled shutdown is abandoned if no controller is known at one of these checks. */
const controllerCheckIntervalMs = 1_000
/**
 * The broker's lease as a fraction of the session timeout. The rest is a margin for the different
 * clocks of the broker and the controllers.
 */
export const leaseFraction = 0.75

export class BrokerMembership {
  readonly #options: BrokerMembershipOptions
  readonly #session: BrokerSession
  #onRegistered: (brokerEpoch: bigint) => Promise<void> = () => Promise.resolve()
  #onUnfenced: () => void = () => {}
  #health: Omit<HealthReport, 'appliedIndex'> | undefined
  #unreachablePeers: readonly NodeId[] = []
  #warnings: readonly BrokerDemotion[] = []
  #retryTimer: Timer | undefined
  #isStopped = false

  constructor(options: BrokerMembershipOptions) {
    this.#options = options
    const { clock, logger, metadataOffset, onLost } = options
    this.#session = new BrokerSession({
      clock,
      logger,
      metadataOffset,
      onLost,
      register: async () => options.submit(await this.#buildRegistration()),
      onRegistered: (brokerEpoch) => this.#onRegistered(brokerEpoch),
      heartbeatNow: () => this.heartbeatNow(),
      backoff: () => sleep(clock, retryBackoffMs),
    })
  }

  #registration: () => Promise<BrokerRegistration> = () =>
    Promise.resolve({ rack: null, hostId: null, shardId: 0, endpoints: [], directories: [] })

  /** Undefined until the broker has registered. */
  get brokerEpoch(): bigint | undefined {
    const { brokerEpoch } = this.#session
    return brokerEpoch < 0n ? undefined : brokerEpoch
  }

  /**
   * Whether this broker may assume that it still leads its partitions. After a process pause or
   * loss of contact with the controller, it may have been fenced and replaced. Requests that wait
   * for other replicas need no such check, because a deposed leader cannot commit.
   */
  get hasValidLease(): boolean {
    const { sessionTimeoutMs, leadsMajority } = this.#options
    const withinMs = sessionTimeoutMs * leaseFraction
    return this.#session.msSinceLastContact < withinMs || leadsMajority(withinMs)
  }

  /** The peers with which this broker cannot exchange records, according to the controller. */
  get unreachablePeers(): readonly NodeId[] {
    return this.#unreachablePeers
  }

  /** The faults for which this broker would be demoted if `naru.auto.demotion.enable` were on. */
  get warnings(): readonly BrokerDemotion[] {
    return this.#warnings
  }

  /**
   * Registers this broker, which stays fenced until `requestUnfence`. `registration` is called
   * again for every re-registration; `onRegistered` persists the broker epoch. Rejects with
   * SessionError if the controller rejects the broker.
   */
  async register(
    registration: () => Promise<BrokerRegistration>,
    onRegistered: (brokerEpoch: bigint) => Promise<void>,
  ): Promise<void> {
    this.#registration = registration
    this.#onRegistered = onRegistered
    await this.#session.register()
  }

  /** Resolves once the controller has unfenced this broker. */
  async requestUnfence(): Promise<void> {
    const unfenced = new Promise<void>((resolve) => {
      this.#onUnfenced = resolve
    })
    this.#session.requestUnfence()
    if (!this.#isActive) await unfenced
  }

  /**
   * Reports failed log directories, so that the controller elects new leaders for their partitions.
   */
  directoriesFailed(directories: readonly string[]): void {
    this.#session.directoriesFailed(directories)
  }

  /** Replaces the measurements that heartbeats carry. Call several times per second. */
  reportHealth(health: Omit<HealthReport, 'appliedIndex'> | undefined): void {
    const { controllerId, nodeId } = this.#options
    this.#health = health
    // Broker heartbeats ride on the responses to Raft heartbeats. The controller's node receives
    // none, so its broker sends one here.
    if (controllerId() === nodeId) this.heartbeatNow()
  }

  /**
   * Controlled shutdown: transfers leadership of every partition that has another eligible replica.
   */
  async leave(): Promise<void> {
    if (this.brokerEpoch === undefined) return
    const { clock, controllerId } = this.#options
    const deadlineMs = clock.monotonic() + shutdownTimeoutMs
    await new Promise<void>((resolve) => {
      void this.#session.shutDown().then(resolve)
      const checkProgress = () => {
        const shouldAbandon = controllerId() === undefined || clock.monotonic() >= deadlineMs
        if (shouldAbandon) resolve()
        else clock.setTimer(controllerCheckIntervalMs, checkProgress)
      }
      clock.setTimer(controllerCheckIntervalMs, checkProgress)
    })
  }

  /** The broker heartbeat, as a frame to piggyback on other messages to the controller. */
  nextHeartbeat(): Frame {
    const session = this.#session.nextHeartbeat()
    if (session === undefined) return {}
    const { clusterTime, clock } = this.#options
    const heartbeat = { ...session, wallTimeMs: Math.floor((clusterTime?.own ?? clock).now()) }
    if (this.#health === undefined) return { heartbeat }
    const health = { ...this.#health, appliedIndex: this.#options.appliedIndex() }
    return { heartbeat: { ...heartbeat, health } }
  }

  /** Sends a heartbeat without waiting for the next Raft heartbeat. */
  heartbeatNow(): void {
    this.#options.clock.setImmediate(() => {
      if (this.#isStopped) return
      const { heartbeat } = this.nextHeartbeat()
      if (heartbeat === undefined) return
      this.#options.sendHeartbeat(heartbeat)
      this.#maybeScheduleRetry()
    })
  }

  stop(): void {
    this.#isStopped = true
    this.#retryTimer?.cancel()
  }

  handleSessionState(state: SessionState): void {
    this.#unreachablePeers = state.unreachablePeers ?? []
    this.#warnings = state.warnings ?? []
    // The `sequence` of another epoch may stem from the monotonic clock of an earlier process.
    if (state.brokerEpoch === this.#session.brokerEpoch)
      this.#options.clusterTime?.onComparison(state.clocks, Number(state.sequence))
    // If the controller has fenced this broker but the local metadata does not show it yet, that
    // metadata lacks the new leaders too. Such a response must not renew the lease.
    const isImageStale = state.isFenced && !state.isStale && !state.shouldShutDown && this.#isActive
    if (!isImageStale) this.#session.handleSessionState(state)
  }

  /** Called after metadata records are applied. */
  onMetadataApplied(records: readonly MetadataRecord[]): void {
    const { nodeId } = this.#options
    const affectsThisBroker = records.some(
      (record) =>
        (record.type === 'brokerState' || record.type === 'unregisterBroker') &&
        record.nodeId === nodeId,
    )
    if (!affectsThisBroker) return
    if (this.#isActive) this.#onUnfenced()
    this.heartbeatNow()
  }

  /**
   * The controller's node receives no Raft heartbeats, so its own broker retries pending requests
   * on a timer.
   */
  #maybeScheduleRetry(): void {
    const { clock, controllerId, nodeId } = this.#options
    if (controllerId() !== nodeId || !this.#session.hasPendingRequest({ isActive: this.#isActive }))
      return
    this.#retryTimer?.cancel()
    this.#retryTimer = clock.setTimer(retryBackoffMs, () => this.heartbeatNow())
  }

  get #isActive(): boolean {
    const broker = this.#options.image.brokers.get(this.#options.nodeId)
    return broker?.brokerEpoch === this.#session.brokerEpoch && broker?.isFenced === false
  }

  async #buildRegistration() {
    const { nodeId, directoryId, incarnationId, features, image } = this.#options
    const { clusterId } = image
    return {
      type: 'registerBroker',
      nodeId,
      incarnationId,
      metadataDirectory: directoryId,
      clusterId,
      ...(await this.#registration()),
      features,
      isPreviousUnresponsive: false,
    } as const
  }
}
