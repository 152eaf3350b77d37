/**
 * A frame batches everything sent to a peer in one event-loop tick. This module converts frames to
 * and from `naru.internal.v1.Frame`.
 */
import type { ClockComparison, HealthReport, SessionHeartbeat, SessionState } from '@naru/metadata'
import type * as proto from '@naru/proto/internal'
import { type PeerMessage, raftFromWire, raftToWire } from './raft-wire.ts'

/** The first message in each direction of a stream, which identifies the sender. */
export type PeerHandshake = proto.PeerHandshake
export type Call = proto.Call
export type NodeAddress = proto.NodeAddress

export type CallFailure = 'NOT_LEADER' | 'LEADERSHIP_LOST' | 'REFUSED' | 'BUSY'

/** `index` is the metadata entry that the caller must apply before using the response. */
export type CallOutcome =
  | { readonly index: bigint; readonly payload: Buffer }
  | { readonly index: bigint; readonly failure: CallFailure }

export interface Frame {
  readonly handshake?: PeerHandshake
  readonly raft?: readonly PeerMessage[]
  readonly heartbeat?: SessionHeartbeat
  readonly session?: SessionState
  readonly calls?: readonly Call[]
  readonly results?: readonly (CallOutcome & { readonly id: number })[]
  readonly isShuttingDown?: boolean
  /** Addresses of the nodes referenced by the messages. */
  readonly addresses?: readonly NodeAddress[]
}

export function frameToWire(frame: Frame): proto.Frame {
  const {
    handshake,
    raft = [],
    heartbeat,
    session,
    calls = [],
    results = [],
    isShuttingDown,
  } = frame
  const { addresses = [] } = frame
  return {
    ...(handshake && { handshake }),
    raft: raft.map(raftToWire),
    ...(heartbeat && { heartbeat: heartbeatToWire(heartbeat) }),
    ...(session && { session: sessionToWire(session) }),
    calls,
    results: results.map(({ index, ...result }) => ({ ...result, metadataIndex: `${index}` })),
    ...(isShuttingDown === true ? { shutdown: {} } : {}),
    addresses,
  }
}

/** Throws DecodeError if the frame is malformed. */
export function frameFromWire(wire: proto.Frame): Frame {
  const { handshake, heartbeat, session } = wire
  return {
    ...(handshake && { handshake }),
    raft: wire.raft.map(raftFromWire),
    ...(heartbeat && { heartbeat: heartbeatFromWire(heartbeat) }),
    ...(session && { session: sessionFromWire(session) }),
    calls: wire.calls,
    results: wire.results.map(resultFromWire),
    isShuttingDown: wire.shutdown != null,
    addresses: wire.addresses,
  }
}

function heartbeatToWire({
  brokerEpoch,
  metadataOffset,
  sequence,
  health,
  wallTimeMs,
  ...rest
}: SessionHeartbeat): proto.SessionHeartbeat {
  const { offlineDirectories, peersDown } = rest
  return {
    ...rest,
    brokerEpoch: `${brokerEpoch}`,
    metadataOffset: `${metadataOffset}`,
    sequence: `${sequence}`,
    offlineDirectories: [...offlineDirectories],
    peersDown: [...peersDown],
    ...(health && { health: { ...health, appliedIndex: `${health.appliedIndex}` } }),
    ...(wallTimeMs !== undefined && { wallTimeMs: `${wallTimeMs}` }),
  }
}

function heartbeatFromWire(wire: proto.SessionHeartbeat): SessionHeartbeat {
  return {
    brokerEpoch: BigInt(wire.brokerEpoch),
    metadataOffset: BigInt(wire.metadataOffset),
    wantFence: wire.wantFence,
    wantShutdown: wire.wantShutdown,
    offlineDirectories: wire.offlineDirectories,
    peersDown: wire.peersDown,
    ...(wire.health && { health: healthFromWire(wire.health) }),
    ...(wire.wallTimeMs !== undefined && { wallTimeMs: Number(wire.wallTimeMs) }),
    sequence: BigInt(wire.sequence),
  }
}

function healthFromWire(wire: proto.HealthReport): HealthReport {
  return { ...wire, appliedIndex: BigInt(wire.appliedIndex) }
}

function sessionToWire(session: SessionState): proto.SessionState {
  const { brokerEpoch, sequence, unreachablePeers = [], warnings = [], clocks, ...rest } = session
  return {
    ...rest,
    unreachablePeers,
    warnings,
    ...(clocks && { clocks: clocksToWire(clocks) }),
    brokerEpoch: `${brokerEpoch}`,
    sequence: `${sequence}`,
  }
}

function sessionFromWire(wire: proto.SessionState): SessionState {
  return {
    brokerEpoch: BigInt(wire.brokerEpoch),
    isFenced: wire.isFenced,
    shouldShutDown: wire.shouldShutDown,
    sequence: BigInt(wire.sequence),
    isStale: wire.isStale,
    ...(wire.unreachablePeers.length > 0 && { unreachablePeers: wire.unreachablePeers }),
    ...(wire.warnings.length > 0 && { warnings: wire.warnings }),
    ...(wire.clocks && { clocks: clocksFromWire(wire.clocks) }),
  }
}

function clocksToWire({ majorityMs, outliers }: ClockComparison): proto.ClockComparison {
  return {
    ...(majorityMs !== undefined && { majorityMs: `${majorityMs}` }),
    outliers: outliers.map(({ nodeId, timeMs }) => ({ nodeId, timeMs: `${timeMs}` })),
  }
}

function clocksFromWire({ majorityMs, outliers }: proto.ClockComparison): ClockComparison {
  return {
    ...(majorityMs !== undefined && { majorityMs: Number(majorityMs) }),
    outliers: outliers.map(({ nodeId, timeMs }) => ({ nodeId, timeMs: Number(timeMs) })),
  }
}

const failures: readonly string[] = ['NOT_LEADER', 'LEADERSHIP_LOST', 'REFUSED', 'BUSY']

function resultFromWire(wire: proto.CallResult): CallOutcome & { readonly id: number } {
  const id = wire.id
  const index = BigInt(wire.metadataIndex)
  if (wire.payload !== undefined) {
    return { id, index, payload: wire.payload }
  }
  const failure = wire.failure ?? ''
  // An unrecognized failure from a newer version is treated as an unknown outcome.
  const isKnown = failures.includes(failure)
  return { id, index, failure: isKnown ? (failure as CallFailure) : 'LEADERSHIP_LOST' }
}
