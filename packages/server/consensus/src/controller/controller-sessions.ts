/**
 * Controller side of broker sessions: feeds heartbeats to `BrokerLiveness`, `DemotionPolicy` and
 * `ClockVotes`, and executes their outputs.
 *
 * A response renews the broker's lease (see `../broker-membership.ts`).
 */
import { type Clock, sleep } from '@naru/base'
import {
  BrokerLiveness,
  type CheckedClock,
  ClockVotes,
  type Command,
  type DemotionCommand,
  DemotionPolicy,
  type LivenessOutput,
  type LivenessTiming,
  type MetadataImage,
  type MetadataRecord,
  type SessionHeartbeat,
  type SessionState,
} from '@naru/metadata'
import { isError } from '@naru/model'
import { leaseFraction } from '../broker-membership.ts'
import { DeadlineTimer } from '../deadline-timer.ts'
import { ConsensusError } from '../errors.ts'
import type { Frame, PeerHandshake } from '../peers/frame.ts'
import type { LinkCloseReason } from '../peers/peer-link.ts'
import type { ClosedStream } from '../peers/quorum-links.ts'
import type { SilentLeader } from '../quorum/election-monitor.ts'

export interface SessionPorts {
  readonly timing: LivenessTiming
  /** The last entry in the controller's image. */
  readonly appliedIndex: () => bigint
  /** Whether a majority of the voters has responded within `withinMs`. */
  readonly leadsMajority: (withinMs: number) => boolean
  readonly post: (nodeId: number, frame: Frame) => void
  /** Queues a frame to be sent with the next message to the node. */
  readonly piggyback: (nodeId: number, frame: Frame) => void
  /** Connects to the node's address to identify the process listening there. */
  readonly probe: (nodeId: number) => Promise<PeerHandshake | LinkCloseReason>
  readonly connectedPeers: () => Iterable<PeerHandshake>
  /** Includes the streams that closed before this node was elected. */
  readonly closedStreams: () => Iterable<ClosedStream>
  /** Delivers a heartbeat response to the broker in this process. */
  readonly respondLocally: (state: SessionState) => void
  /** Receives every comparison of the brokers' clocks. */
  readonly clusterTime?: CheckedClock | undefined
}

export interface ControllerSessionsOptions extends SessionPorts {
  readonly nodeId: number
  readonly clock: Clock
  readonly image: MetadataImage
  /** The previous controller, if it stopped responding. */
  readonly silentLeader?: SilentLeader | undefined
  readonly submit: (command: Command) => Promise<{ index: bigint; result: object }>
}

/** Backoff before retrying a rejected command. */
const retryBackoffMs = 50

export class ControllerSessions {
  readonly #options: ControllerSessionsOptions
  readonly #liveness: BrokerLiveness
  readonly #demotions: DemotionPolicy
  readonly #clocks: ClockVotes
  readonly #timer: DeadlineTimer
  #isStopped = false

  constructor(options: ControllerSessionsOptions) {
    this.#options = options
    const { nodeId, timing, image, clock, silentLeader } = options
    this.#liveness = new BrokerLiveness(nodeId, timing)
    this.#demotions = new DemotionPolicy(image)
    this.#clocks = new ClockVotes({ nowMs: clock.monotonic(), lifetimeMs: timing.sessionTimeoutMs })
    this.#timer = new DeadlineTimer(clock, {
      onPause: (durationMs) => this.#liveness.paused(durationMs),
      // Deferred, so that heartbeats that have already arrived are read first.
      onWake: () => clock.setImmediate(() => this.#tick()),
    })
    this.#liveness.activate(image.brokers.values(), clock.monotonic())
    this.#adoptLinks()
    if (silentLeader !== undefined) this.#backdate(silentLeader)
    this.#processOutputs()
  }

  isUnresponsive(nodeId: number): boolean {
    return this.#liveness.isUnresponsive(nodeId, this.#nowMs)
  }

  hasBrokenLink(nodeId: number): boolean {
    return this.#demotions.unreachablePeersOf(nodeId).length > 0
  }

  heartbeat(nodeId: number, heartbeat: SessionHeartbeat): void {
    const { brokerEpoch, health, wallTimeMs } = heartbeat
    const { image, appliedIndex } = this.#options
    const nowMs = this.#nowMs
    const isCurrent = image.brokers.get(nodeId)?.brokerEpoch === brokerEpoch
    if (isCurrent) this.#clocks.onHeartbeat(nodeId, wallTimeMs, nowMs)
    if (isCurrent && health !== undefined) {
      for (const command of this.#demotions.onReport(nodeId, health, nowMs))
        void this.#submitDemotion(command)
    }
    this.#liveness.onCommitted(appliedIndex())
    this.#liveness.heartbeat(nodeId, heartbeat, nowMs)
    this.#processOutputs()
  }

  onPeerConnected({ nodeId, incarnationId }: PeerHandshake): void {
    this.#liveness.onHandshake(nodeId, incarnationId, this.#nowMs)
    this.#processOutputs()
  }

  onPeerDisconnected({ nodeId, incarnationId }: PeerHandshake, end: LinkCloseReason): void {
    if (end === 'shutdown') this.#liveness.onShutdownNotice(nodeId, incarnationId)
    // A network failure does not imply that the process has exited.
    else if (end !== 'lost') this.#liveness.onStreamClosed(nodeId, incarnationId, this.#nowMs)
    this.#processOutputs()
  }

  onPeerExit({ nodeId, incarnationId }: PeerHandshake): void {
    this.#liveness.onProcessExit(nodeId, incarnationId, this.#nowMs)
    this.#processOutputs()
  }

  /** Called after metadata records are applied. */
  onMetadataApplied(records: readonly MetadataRecord[]): void {
    const { brokers } = this.#options.image
    for (const record of records) {
      const { type } = record
      if (type === 'broker' || type === 'brokerState' || type === 'unregisterBroker') {
        const { nodeId } = record
        this.#liveness.onBrokerChanged(nodeId, brokers.get(nodeId), this.#nowMs)
      }
    }
    this.#processOutputs()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer.cancel()
    this.#liveness.deactivate()
  }

  get #nowMs(): number {
    return this.#timer.now()
  }

  /** Replaces the probes of a new controller with what this node's links have shown already. */
  #adoptLinks(): void {
    const { image, timing, connectedPeers, closedStreams } = this.#options
    const nowMs = this.#nowMs
    for (const { nodeId, incarnationId } of connectedPeers()) {
      // A link to another incarnation may be half-open, and says nothing about the registered one.
      if (image.brokers.get(nodeId)?.incarnationId === incarnationId)
        this.#liveness.onHandshake(nodeId, incarnationId, nowMs)
    }
    for (const { nodeId, incarnationId, closedMs, exitedMs = -Infinity } of closedStreams()) {
      this.#liveness.backdateClose(nodeId, incarnationId, closedMs)
      // Older evidence may stem from a fault of the network that has ended.
      if (nowMs - exitedMs < timing.heartbeatIntervalMs)
        this.#liveness.onProcessExit(nodeId, incarnationId, nowMs)
    }
  }

  /**
   * Starts the previous controller's session timeout when it fell silent, and not at the election,
   * so that its partitions fail over sooner. The timeout must still outlast its lease, which counts
   * from its last contact with a majority.
   */
  #backdate({ nodeId, contactMs, majorityContactMs }: SilentLeader): void {
    const marginMs = (1 - leaseFraction) * this.#options.timing.sessionTimeoutMs
    this.#liveness.backdate(nodeId, Math.max(contactMs, majorityContactMs - marginMs))
  }

  #tick(): void {
    this.#liveness.tick(this.#nowMs)
    this.#processOutputs()
  }

  #processOutputs(): void {
    if (this.#isStopped) return
    for (const output of this.#liveness.takeOutputs()) this.#execute(output)
    this.#timer.arm(this.#liveness.deadlineMs ?? Number.POSITIVE_INFINITY)
  }

  #execute(output: LivenessOutput): void {
    if (output.type === 'submit') void this.#submit(output.nodeId, output.command)
    else if (output.type === 'probe') void this.#probe(output)
    else this.#respond(output.nodeId, output.response)
  }

  #respond(to: number, response: SessionState): void {
    const { nodeId, timing, image, clock, clusterTime } = this.#options
    const { leadsMajority, post, piggyback, respondLocally } = this.#options
    // Without a majority, this controller may have been replaced by one that has fenced the broker.
    // It must not renew the broker's lease then.
    if (!leadsMajority(timing.sessionTimeoutMs * leaseFraction)) return
    const unreachablePeers = this.#demotions.unreachablePeersOf(to)
    const warnings = this.#demotions.warningsOf(to)
    const clocks = this.#clocks.compare(image.brokers, clock.monotonic())
    clusterTime?.onComparison(clocks, clock.monotonic())
    const session = { ...response, unreachablePeers, warnings, ...(clocks && { clocks }) }
    // Routine responses are piggybacked on the next Raft heartbeat, which halves the message count
    // of an idle cluster.
    const isUrgent = response.isFenced || response.shouldShutDown || response.isStale
    if (to === nodeId) respondLocally(session)
    else if (isUrgent) post(to, { session })
    else piggyback(to, { session })
  }

  async #submitDemotion(command: DemotionCommand): Promise<void> {
    await this.#trySubmit(command)
    this.#demotions.onCommandSettled(command)
  }

  async #submit(nodeId: number, command: Command): Promise<void> {
    const brokerEpoch = 'brokerEpoch' in command ? command.brokerEpoch : -1n
    const { index, result } = (await this.#trySubmit(command)) ?? { index: -1n, result: {} }
    if (command.type === 'controlledShutdown' && !isError(result) && 'transferable' in result) {
      const transferable = Number(result.transferable)
      this.#liveness.onShutdownResult(nodeId, { brokerEpoch, index, transferable })
    }
    this.#liveness.onCommandSettled(nodeId, brokerEpoch)
    this.#processOutputs()
  }

  /** Resolves with undefined, after a backoff, if the command could not be committed. */
  async #trySubmit(command: Command): Promise<{ index: bigint; result: object } | undefined> {
    try {
      return await this.#options.submit(command)
    } catch (error) {
      if (!(error instanceof ConsensusError)) throw error
      // Either leadership was lost and the next controller repeats the work, or a leadership
      // transfer is in progress and may still abort.
      await sleep(this.#options.clock, retryBackoffMs)
      return undefined
    }
  }

  async #probe({ nodeId, incarnationId }: { nodeId: number; incarnationId: string }) {
    const outcome = await this.#options.probe(nodeId)
    // The link reports a successful handshake itself; only a failed connection matters here.
    if (outcome === 'refused' || outcome === 'ended') {
      this.#liveness.onProbeFailed(nodeId, incarnationId, this.#nowMs)
      this.#processOutputs()
    }
  }
}
