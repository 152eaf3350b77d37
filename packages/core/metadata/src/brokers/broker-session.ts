import { AdaptiveTimeout } from '@naru/base'
import type { BrokerDemotion, NodeId } from '@naru/model'
import type { Command } from '../commands/commands.ts'
import type { BrokerImage } from '../image.ts'
import type { ClockComparison } from './clock-votes.ts'
import type { HealthReport } from './health-report.ts'

/** The session timeout of a broker that is repeatedly late rises to at most this multiple. */
export const maxTimeoutFactor = 2

/** A broker heartbeat, sent several times per second. */
export interface SessionHeartbeat {
  readonly brokerEpoch: bigint
  /** The highest metadata offset that the broker has applied. */
  readonly metadataOffset: bigint
  readonly wantFence: boolean
  readonly wantShutdown: boolean
  readonly offlineDirectories: readonly string[]
  /** Peers that the broker suspects are down. */
  readonly peersDown: readonly NodeId[]
  /** Absent until the broker has opened its directories. */
  readonly health?: HealthReport
  /** The broker's wall clock. A broker that sends none has no vote in `ClockVotes`. */
  readonly wallTimeMs?: number
  /** Means nothing to the controller, which repeats it in its response. */
  readonly sequence: bigint
}

/** The controller's heartbeat response. */
export interface SessionState {
  readonly brokerEpoch: bigint
  readonly isFenced: boolean
  /**
   * All transferable leaderships have been transferred, and every broker has applied the change.
   */
  readonly shouldShutDown: boolean
  /** The broker epoch is stale, and the broker must re-register. */
  readonly isStale: boolean
  /** The peers with which this broker cannot exchange records. Default: none. */
  readonly unreachablePeers?: readonly NodeId[]
  /** The demotions that `naru.auto.demotion.enable=false` spares this broker. Default: none. */
  readonly warnings?: readonly BrokerDemotion[]
  /** Absent if there is no other clock to compare the broker's with. */
  readonly clocks?: ClockComparison
  readonly sequence: bigint
}

/** A suspected failure. The broker is probed, and fenced unless it responds in time. */
export interface Suspicion {
  readonly sinceMs: number
  probesSent: number
  /** The stream closed or a connection was refused. Otherwise only the session timeout fences. */
  isClosed: boolean
}

/** The controller's soft state for a registered broker. It is lost on controller failover. */
export interface BrokerSession {
  broker: BrokerImage
  lastHeartbeatMs: number
  /** What has happened since the next heartbeat became overdue. */
  overdue: { lastProbeMs: number; hasHandshake: boolean } | undefined
  readonly timeout: AdaptiveTimeout
  /** `unknown`: a new controller has had no contact with the broker yet. */
  stream: 'unknown' | 'open' | 'closed'
  /** When the stream closed, if that was shortly before this controller became active. */
  closedMs: number | undefined
  metadataOffset: bigint
  /** Set while the broker lacks committed metadata: its last entry, and since when. */
  lag: { readonly appliedIndex: bigint; readonly sinceMs: number } | undefined
  /** While the broker is fenced: an entry at or after its fencing. */
  fencedIndex: bigint | undefined
  suspicion: Suspicion | undefined
  /** The broker disconnected gracefully and is fenced as soon as possible. */
  hasStopped: boolean
  /** The command for this broker that is in flight. */
  pending: Command['type'] | undefined
  /**
   * The broker was fenced before its session timeout. If the same process returns, that was a false
   * positive.
   */
  wasFencedEarly: boolean
  /** During controlled shutdown: the log index that all other brokers must reach first. */
  shutdown: { readonly index: bigint; readonly transferable: number } | undefined
}

export function newSession(
  broker: BrokerImage,
  options: { stream: BrokerSession['stream']; nowMs: number; sessionTimeoutMs: number },
): BrokerSession {
  const { stream, nowMs, sessionTimeoutMs: minMs } = options
  return {
    broker,
    lastHeartbeatMs: nowMs,
    overdue: undefined,
    timeout: new AdaptiveTimeout({ minMs, maxMs: maxTimeoutFactor * minMs }),
    stream,
    closedMs: undefined,
    metadataOffset: -1n,
    lag: undefined,
    fencedIndex: undefined,
    suspicion: undefined,
    hasStopped: false,
    pending: undefined,
    wasFencedEarly: false,
    shutdown: undefined,
  }
}
