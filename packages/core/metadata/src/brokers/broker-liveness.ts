/**
 * The active controller's failure detector. Fencing never loses acknowledged data, even when it is
 * a false positive, so a closed stream fences a broker within tens of milliseconds. A broker that
 * merely stops sending heartbeats is fenced after the session timeout, which is longer for a broker
 * that is repeatedly late.
 *
 * Silence may be the fault of the connection. If clients overflow a queue in the network, and it
 * drops a heartbeat and three retransmissions, TCP's backoff delays the fourth until about 4 s. A
 * broker whose heartbeat is *overdue* is therefore probed on new connections, which have no backoff
 * and take over the traffic. A broker that is frozen or cut off completes no handshake, and is
 * fenced as soon as without the probes.
 *
 * A *stream* is a broker's connection to the controller, and an *incarnation* is one run of its
 * process. Each heartbeat response renews the broker's lease.
 */
import type { NodeId } from '@naru/model'
import type { Command } from '../commands/commands.ts'
import { fenceRequestedCause } from '../events/cause.ts'
import type { BrokerImage } from '../image.ts'
import {
  type BrokerSession,
  maxTimeoutFactor,
  newSession,
  type SessionHeartbeat,
  type SessionState,
} from './broker-session.ts'
import { FalseFenceTracker } from './false-fence-tracker.ts'

export interface LivenessTiming {
  /** A broker is fenced after this long without a heartbeat. */
  readonly sessionTimeoutMs: number
  readonly heartbeatIntervalMs: number
  /** How long a process has to reconnect after its stream was closed. */
  readonly reconnectGraceMs: number
  /** Probe times, relative to the start of the grace period. */
  readonly probesAtMs: readonly number[]
  readonly falseFences: { readonly max: number; readonly windowMs: number }
}

export const defaultTiming: LivenessTiming = {
  sessionTimeoutMs: 2_000,
  heartbeatIntervalMs: 200,
  reconnectGraceMs: 80,
  probesAtMs: [5, 15, 35, 75],
  falseFences: { max: 3, windowMs: 60_000 },
}

/** A broker is fenced if it applies none of the metadata that it lacks for this many timeouts. */
const stalledMetadataTimeouts = 2
/**
 * When a heartbeat is overdue, and the interval between the probes from then on, as fractions of
 * the session timeout. Congestion delays most of these 12 probes too, but one suffices.
 */
const overdueProbes = { after: 0.4, interval: 0.05 }
/** With a short session timeout, ordinary jitter must not cause reconnects. */
const minOverdueMs = 500

export type LivenessOutput =
  | { readonly type: 'submit'; readonly nodeId: NodeId; readonly command: Command }
  /** Requests a handshake on a new connection. A connect alone does not prove liveness. */
  | { readonly type: 'probe'; readonly nodeId: NodeId; readonly incarnationId: string }
  | { readonly type: 'response'; readonly nodeId: NodeId; readonly response: SessionState }

export class BrokerLiveness {
  readonly #self: NodeId
  readonly #timing: LivenessTiming
  readonly #falseFences: FalseFenceTracker
  readonly #sessions = new Map<NodeId, BrokerSession>()
  #outputs: LivenessOutput[] = []
  #committedIndex = 0n

  constructor(self: NodeId, timing: LivenessTiming = defaultTiming) {
    this.#self = self
    this.#timing = timing
    this.#falseFences = new FalseFenceTracker(timing.falseFences)
  }

  /** A new controller has no sessions: it probes every broker and grants each a full timeout. */
  activate(brokers: Iterable<BrokerImage>, nowMs: number): void {
    this.deactivate()
    for (const broker of brokers) {
      const session = newSession(broker, { ...this.#timing, stream: 'unknown', nowMs })
      this.#sessions.set(broker.nodeId, session)
      this.#suspect(session, { isClosed: false, nowMs })
    }
  }

  /** Starts a broker's session timeout at `sinceMs`, when it is known to have fallen silent. */
  backdate(nodeId: NodeId, sinceMs: number): void {
    const session = this.#sessions.get(nodeId)
    if (session !== undefined) session.lastHeartbeatMs = sinceMs
  }

  /**
   * Reports a stream that closed before the activation and has not reopened. If a probe fails too,
   * the grace period counts from `closedMs`, as it would have for a controller that was active.
   */
  backdateClose(nodeId: NodeId, incarnationId: string, closedMs: number): void {
    const session = this.#sessions.get(nodeId)
    if (session?.broker.incarnationId !== incarnationId) return
    if (session.lastHeartbeatMs - closedMs < this.#timing.sessionTimeoutMs)
      session.closedMs = closedMs
  }

  /**
   * Reports that this process did not run for `durationMs`. Heartbeats may be waiting unread, so
   * that time does not count against any broker. Must precede the first input after the pause.
   */
  paused(durationMs: number): void {
    for (const session of this.#sessions.values()) {
      session.lastHeartbeatMs += durationMs
      const { suspicion, lag } = session
      if (lag !== undefined) session.lag = { ...lag, sinceMs: lag.sinceMs + durationMs }
      if (suspicion !== undefined)
        session.suspicion = { ...suspicion, sinceMs: suspicion.sinceMs + durationMs }
    }
  }

  /** Called when this node stops being the active controller. */
  deactivate(): void {
    this.#sessions.clear()
    this.#outputs = []
  }

  /** Called when a broker changes in the image. `broker` is undefined if it was unregistered. */
  onBrokerChanged(nodeId: NodeId, broker: BrokerImage | undefined, nowMs: number): void {
    const session = this.#sessions.get(nodeId)
    if (broker === undefined) {
      this.#sessions.delete(nodeId)
      this.#falseFences.remove(nodeId)
    } else if (session?.broker.brokerEpoch !== broker.brokerEpoch) {
      // The broker has just registered, so it is connected.
      this.#sessions.set(nodeId, newSession(broker, { ...this.#timing, stream: 'open', nowMs }))
    } else {
      // The session timeout starts when the broker is unfenced.
      if (session.broker.isFenced && !broker.isFenced) session.lastHeartbeatMs = nowMs
      session.broker = broker
      if (broker.isFenced) session.suspicion = undefined
      else session.fencedIndex = undefined
    }
  }

  /** Called when the controller has applied the metadata up to `index`. */
  onCommitted(index: bigint): void {
    this.#committedIndex = index
  }

  /** Called when a submitted command completes or fails. */
  onCommandSettled(nodeId: NodeId, brokerEpoch: bigint): void {
    const session = this.#sessions.get(nodeId)
    if (session?.broker.brokerEpoch !== brokerEpoch) return
    session.pending = undefined
    if (session.hasStopped) this.#fence(session, 'stopped')
  }

  /** Records the result of a controlled shutdown command at log index `index`. */
  onShutdownResult(
    nodeId: NodeId,
    shutdown: { brokerEpoch: bigint; index: bigint; transferable: number },
  ): void {
    const session = this.#sessions.get(nodeId)
    if (session?.broker.brokerEpoch !== shutdown.brokerEpoch) return
    const { index, transferable } = shutdown
    session.shutdown = { index, transferable }
  }

  heartbeat(nodeId: NodeId, heartbeat: SessionHeartbeat, nowMs: number): void {
    const { brokerEpoch, sequence } = heartbeat
    const session = this.#sessions.get(nodeId)
    if (session?.broker.brokerEpoch !== brokerEpoch) {
      const stale = { brokerEpoch, isFenced: true, shouldShutDown: false, isStale: true, sequence }
      this.#outputs.push({ type: 'response', nodeId, response: stale })
      return
    }
    // The timeout adapts to late heartbeats. The gap of a fenced broker is not counted: that was an
    // outage, and a longer timeout would only delay the next failover.
    if (this.#isMonitored(session))
      session.timeout.recordHeartbeat(nowMs - session.lastHeartbeatMs, nowMs)
    session.lastHeartbeatMs = nowMs
    session.overdue = undefined
    session.metadataOffset = heartbeat.metadataOffset
    this.#markAlive(session, nowMs)
    if (this.#isMetadataStalled(session, heartbeat, nowMs)) this.#fence(session, 'metadata stalled')
    else this.#applyRequestedState(session, heartbeat)
    for (const peer of heartbeat.peersDown) this.#onPeerReport(peer, nowMs)
    // A fencing may move leaderships in several batches before it marks the broker as fenced. The
    // broker's lease must not be renewed in the meantime.
    const isFenced = session.broker.isFenced || session.pending === 'fenceBroker'
    const shouldShutDown = heartbeat.wantShutdown && this.#shouldShutDown(session)
    const response = { brokerEpoch, isFenced, shouldShutDown, isStale: false, sequence }
    this.#outputs.push({ type: 'response', nodeId, response })
  }

  /** Called when a stream closes without a graceful disconnect. */
  onStreamClosed(nodeId: NodeId, incarnationId: string, nowMs: number): void {
    const session = this.#sessions.get(nodeId)
    if (session?.broker.incarnationId !== incarnationId) return
    session.stream = 'closed'
    this.#suspect(session, { isClosed: true, nowMs })
  }

  /** Called when a probe gets connection refused, or its stream closes before a handshake. */
  onProbeFailed(nodeId: NodeId, incarnationId: string, nowMs: number): void {
    const session = this.#sessions.get(nodeId)
    // A process with another open stream is alive.
    if (session?.broker.incarnationId !== incarnationId || session.stream === 'open') return
    const { suspicion, closedMs } = session
    session.closedMs = undefined
    if (suspicion !== undefined)
      session.suspicion = { ...suspicion, sinceMs: closedMs ?? suspicion.sinceMs, isClosed: true }
    // Under load, a probe can fail after its suspicion has expired. A new controller must still act
    // on that, because it has no stream to the broker whose closing would reveal the failure.
    else if (session.stream === 'unknown') this.onStreamClosed(nodeId, incarnationId, nowMs)
  }

  /**
   * Handles a handshake. A different incarnation id proves that the suspected process has exited.
   */
  onHandshake(nodeId: NodeId, incarnationId: string, nowMs: number): void {
    const session = this.#sessions.get(nodeId)
    if (session === undefined) return
    if (session.broker.incarnationId === incarnationId) {
      if (session.overdue !== undefined) session.overdue.hasHandshake = true
      this.#markAlive(session, nowMs)
    } else if (session.suspicion !== undefined) this.#fenceEarly(session, nowMs)
  }

  /**
   * Reports that the process of a closed stream has exited: its address keeps refusing connections.
   * Producers then need not wait for the end of the grace period.
   */
  onProcessExit(nodeId: NodeId, incarnationId: string, nowMs: number): void {
    const session = this.#sessions.get(nodeId)
    if (session?.broker.incarnationId !== incarnationId) return
    // A broker that has reconnected since the probes is no longer suspected.
    const { suspicion, closedMs } = session
    if (suspicion !== undefined && (suspicion.isClosed || closedMs !== undefined))
      this.#fenceEarly(session, nowMs)
  }

  /** Handles a graceful disconnect. */
  onShutdownNotice(nodeId: NodeId, incarnationId: string): void {
    const session = this.#sessions.get(nodeId)
    if (session?.broker.incarnationId !== incarnationId) return
    session.stream = 'closed'
    session.hasStopped = true
    session.suspicion = undefined
    this.#fence(session, 'stopped')
  }

  tick(nowMs: number): void {
    const { reconnectGraceMs } = this.#timing
    for (const session of this.#sessions.values()) {
      if (!this.#isMonitored(session)) continue
      this.#probe(session, nowMs)
      const { suspicion } = session
      // Use the same sum as `deadlineMs`: a difference could round down and miss the deadline.
      if (nowMs >= this.#expiryMs(session)) {
        this.#fence(session, 'session timeout')
      } else if (suspicion !== undefined && nowMs >= suspicion.sinceMs + reconnectGraceMs) {
        if (suspicion.isClosed) this.#fenceEarly(session, nowMs)
        session.suspicion = undefined
      } else if (nowMs >= this.#nextOverdueProbeMs(session)) {
        session.overdue = { hasHandshake: false, ...session.overdue, lastProbeMs: nowMs }
        this.#sendProbe(session)
      }
    }
  }

  /** When {@link tick} must next be called. */
  get deadlineMs(): number | undefined {
    const { reconnectGraceMs, probesAtMs } = this.#timing
    let deadlineMs: number | undefined
    for (const session of this.#sessions.values()) {
      if (!this.#isMonitored(session)) continue
      const { suspicion } = session
      let dueMs = Math.min(this.#expiryMs(session), this.#nextOverdueProbeMs(session))
      if (suspicion !== undefined) {
        const afterMs = probesAtMs[suspicion.probesSent] ?? reconnectGraceMs
        dueMs = Math.min(dueMs, suspicion.sinceMs + afterMs)
      }
      deadlineMs = Math.min(deadlineMs ?? dueMs, dueMs)
    }
    return deadlineMs
  }

  /** Whether the process is silent, so that a new one on the same directory may register. */
  isUnresponsive(nodeId: NodeId, nowMs: number): boolean {
    const session = this.#sessions.get(nodeId)
    if (session === undefined || session.stream === 'closed') return true
    return nowMs - session.lastHeartbeatMs > this.#timing.heartbeatIntervalMs
  }

  takeOutputs(): readonly LivenessOutput[] {
    const outputs = this.#outputs
    this.#outputs = []
    return outputs
  }

  /** Only unfenced remote brokers with no command in flight are monitored. */
  #isMonitored({ broker, pending }: BrokerSession): boolean {
    return broker.nodeId !== this.#self && !broker.isFenced && pending === undefined
  }

  /**
   * A handshake shows that the process runs, but not that it works, so the extension is bounded.
   */
  #expiryMs({ lastHeartbeatMs, overdue, timeout }: BrokerSession): number {
    const maxTimeoutMs = maxTimeoutFactor * this.#timing.sessionTimeoutMs
    return lastHeartbeatMs + (overdue?.hasHandshake ? maxTimeoutMs : timeout.timeoutMs)
  }

  #nextOverdueProbeMs({ lastHeartbeatMs, overdue }: BrokerSession): number {
    const { sessionTimeoutMs } = this.#timing
    const overdueMs = Math.max(overdueProbes.after * sessionTimeoutMs, minOverdueMs)
    if (overdue === undefined) return lastHeartbeatMs + overdueMs
    return overdue.lastProbeMs + overdueProbes.interval * sessionTimeoutMs
  }

  #markAlive(session: BrokerSession, nowMs: number): void {
    session.stream = 'open'
    session.closedMs = undefined
    session.hasStopped = false
    session.suspicion = undefined
    if (!session.wasFencedEarly) return
    session.wasFencedEarly = false
    this.#falseFences.record(session.broker.nodeId, nowMs)
  }

  /**
   * Small heartbeats can pass while metadata does not, because of a hung disk or a link that drops
   * large packets. The broker would keep its lease, and serve partitions that it no longer leads.
   */
  #isMetadataStalled(session: BrokerSession, { health }: SessionHeartbeat, nowMs: number): boolean {
    if (health === undefined || health.appliedIndex >= this.#committedIndex) {
      session.lag = undefined
      return false
    }
    const { appliedIndex } = health
    if (session.lag?.appliedIndex !== appliedIndex) session.lag = { appliedIndex, sinceMs: nowMs }
    return nowMs - session.lag.sinceMs >= stalledMetadataTimeouts * this.#timing.sessionTimeoutMs
  }

  /** Submits the state transitions that a heartbeat requests, if they are allowed. */
  #applyRequestedState(session: BrokerSession, heartbeat: SessionHeartbeat): void {
    const { broker } = session
    const { nodeId, brokerEpoch } = broker
    const { wantFence, wantShutdown } = heartbeat
    const failed = heartbeat.offlineDirectories.filter(
      (id) => !broker.offlineDirectories.includes(id),
    )
    if (failed.length > 0) {
      const command = { type: 'reportOfflineDirectories', nodeId, brokerEpoch } as const
      this.#submit(session, { ...command, directories: failed })
    }
    if (broker.isFenced) {
      // The broker must have caught up to its registration and its fencing, or it could act as a
      // stale leader.
      session.fencedIndex ??= this.#committedIndex
      const { metadataOffset, health } = heartbeat
      const knowsFencing = health === undefined || health.appliedIndex >= session.fencedIndex
      const hasCaughtUp = metadataOffset >= brokerEpoch && knowsFencing
      if (wantFence || wantShutdown || !hasCaughtUp) return
      this.#submit(session, { type: 'unfenceBroker', nodeId, brokerEpoch })
    } else if (wantFence) {
      // This cause is stored in existing metadata logs and matched by `naru partition why`.
      this.#fence(session, fenceRequestedCause)
    } else if (wantShutdown && session.shutdown?.transferable !== 0) {
      this.#submit(session, { type: 'controlledShutdown', nodeId, brokerEpoch })
    }
  }

  #shouldShutDown({ broker, shutdown }: BrokerSession): boolean {
    if (broker.isFenced) return true
    if (!broker.isShuttingDown || shutdown === undefined || shutdown.transferable > 0) return false
    for (const other of this.#sessions.values()) {
      if (other.broker.isFenced || other.broker.isShuttingDown) continue
      if (other.metadataOffset < shutdown.index) return false
    }
    return true
  }

  /** A peer's report only triggers a probe, because the fault may be in the peer's network. */
  #onPeerReport(nodeId: NodeId, nowMs: number): void {
    const session = this.#sessions.get(nodeId)
    if (session === undefined || session.suspicion !== undefined) return
    this.#suspect(session, { isClosed: false, nowMs })
  }

  #suspect(
    session: BrokerSession,
    { isClosed, nowMs }: { isClosed: boolean; nowMs: number },
  ): void {
    if (!this.#isMonitored(session)) return
    const { suspicion } = session
    if (suspicion?.isClosed) return
    session.suspicion = { sinceMs: nowMs, probesSent: 0, isClosed }
  }

  #probe(session: BrokerSession, nowMs: number): void {
    const { suspicion } = session
    const { probesAtMs } = this.#timing
    if (suspicion === undefined) return
    const due = probesAtMs.filter((atMs) => suspicion.sinceMs + atMs <= nowMs).length
    if (due <= suspicion.probesSent) return
    suspicion.probesSent = due
    this.#sendProbe(session)
  }

  #sendProbe({ broker }: BrokerSession): void {
    const { nodeId, incarnationId } = broker
    this.#outputs.push({ type: 'probe', nodeId, incarnationId })
  }

  #fenceEarly(session: BrokerSession, nowMs: number): void {
    const { broker } = session
    session.suspicion = undefined
    if (!this.#falseFences.mayFence(broker.nodeId, nowMs)) return
    session.wasFencedEarly = true
    this.#fence(session, 'connection lost')
  }

  #fence(session: BrokerSession, cause: string): void {
    const { nodeId, brokerEpoch, isFenced } = session.broker
    if (!isFenced) this.#submit(session, { type: 'fenceBroker', nodeId, brokerEpoch, cause })
  }

  /** Allows one command in flight per broker. The next heartbeat or deadline retries the rest. */
  #submit(session: BrokerSession, command: Command): void {
    if (session.pending !== undefined) return
    session.pending = command.type
    this.#outputs.push({ type: 'submit', nodeId: session.broker.nodeId, command })
  }
}
