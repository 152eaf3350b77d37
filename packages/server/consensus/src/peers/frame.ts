/**
 * A frame batches everything sent to a peer in one event-loop tick. This module converts frames to
 * and from `naru.internal.v1.Frame`.
 */
import type { SessionHeartbeat, SessionState } from '@naru/metadata'
import type { Message } from '@naru/raft'
import { raftFromWire, raftToWire } from './raft-wire.ts'
import {
  bool,
  bytes,
  int,
  int64,
  list,
  objectElement,
  optional,
  text,
  textElement,
} from './wire-fields.ts'

/** The handshake message, which identifies the sender. */
export interface Hello {
  /** Empty until the sender has joined a cluster. */
  readonly clusterId: string
  readonly nodeId: number
  readonly directoryId: string
  /** Unique per process start. */
  readonly incarnationId: string
  /** Whether the sender's metadata log is empty. */
  readonly isEmpty: boolean
  /** The sender's advertised inter-broker address. */
  readonly host: string
  readonly port: number
}

export interface Call {
  readonly id: number
  readonly operation: string
  readonly payload: Buffer
}

export type CallFailure = 'NOT_LEADER' | 'LEADERSHIP_LOST' | 'REFUSED' | 'BUSY'

/** `index` is the metadata entry that the caller must apply before using the response. */
export type CallOutcome =
  | { readonly index: bigint; readonly payload: Buffer }
  | { readonly index: bigint; readonly failure: CallFailure }

export interface Frame {
  readonly hello?: Hello
  readonly raft?: readonly Message[]
  readonly heartbeat?: SessionHeartbeat
  readonly session?: SessionState
  readonly calls?: readonly Call[]
  readonly results?: readonly (CallOutcome & { readonly id: number })[]
  readonly isGoodbye?: boolean
  /** Addresses of the nodes referenced by the messages. */
  readonly addresses?: readonly NodeAddress[]
}

export interface NodeAddress {
  readonly nodeId: number
  readonly host: string
  readonly port: number
}

export function frameToWire(frame: Frame): object {
  const { hello, raft = [], heartbeat, session, calls = [], results = [], isGoodbye } = frame
  const { addresses = [] } = frame
  return {
    ...(hello === undefined ? {} : { hello }),
    raft: raft.map(raftToWire),
    ...(heartbeat === undefined ? {} : { heartbeat: heartbeatToWire(heartbeat) }),
    ...(session === undefined ? {} : { session: sessionToWire(session) }),
    calls,
    results: results.map(({ index, ...result }) => ({ ...result, metadataIndex: `${index}` })),
    ...(isGoodbye === true ? { goodbye: {} } : {}),
    addresses,
  }
}

/** Throws DecodeError if the frame is malformed. */
export function frameFromWire(wire: object): Frame {
  const hello = optional(wire, 'hello')
  const heartbeat = optional(wire, 'heartbeat')
  const session = optional(wire, 'session')
  return {
    ...(hello === undefined ? {} : { hello: helloFromWire(hello) }),
    raft: list(wire, 'raft', (element) => raftFromWire(objectElement(element))),
    ...(heartbeat === undefined ? {} : { heartbeat: heartbeatFromWire(heartbeat) }),
    ...(session === undefined ? {} : { session: sessionFromWire(session) }),
    calls: list(wire, 'calls', (element) => callFromWire(objectElement(element))),
    results: list(wire, 'results', (element) => resultFromWire(objectElement(element))),
    isGoodbye: optional(wire, 'goodbye') !== undefined,
    addresses: list(wire, 'addresses', (element) => addressFromWire(objectElement(element))),
  }
}

function addressFromWire(wire: object): NodeAddress {
  return { nodeId: int(wire, 'nodeId'), host: text(wire, 'host'), port: int(wire, 'port') }
}

function helloFromWire(wire: object): Hello {
  return {
    clusterId: text(wire, 'clusterId'),
    nodeId: int(wire, 'nodeId'),
    directoryId: text(wire, 'directoryId'),
    incarnationId: text(wire, 'incarnationId'),
    isEmpty: bool(wire, 'isEmpty'),
    host: text(wire, 'host'),
    port: int(wire, 'port'),
  }
}

function heartbeatToWire({ brokerEpoch, metadataOffset, sequence, ...rest }: SessionHeartbeat) {
  const { offlineDirectories, peersDown } = rest
  return {
    ...rest,
    brokerEpoch: `${brokerEpoch}`,
    metadataOffset: `${metadataOffset}`,
    sequence: `${sequence}`,
    offlineDirectories: [...offlineDirectories],
    peersDown: [...peersDown],
  }
}

function heartbeatFromWire(wire: object): SessionHeartbeat {
  return {
    brokerEpoch: int64(wire, 'brokerEpoch'),
    metadataOffset: int64(wire, 'metadataOffset'),
    wantFence: bool(wire, 'wantFence'),
    wantShutdown: bool(wire, 'wantShutdown'),
    offlineDirectories: list(wire, 'offlineDirectories', textElement),
    peersDown: list(wire, 'peersDown', Number),
    sequence: int64(wire, 'sequence'),
  }
}

function sessionToWire({ brokerEpoch, sequence, ...rest }: SessionState): object {
  return { ...rest, brokerEpoch: `${brokerEpoch}`, sequence: `${sequence}` }
}

function sessionFromWire(wire: object): SessionState {
  return {
    brokerEpoch: int64(wire, 'brokerEpoch'),
    isFenced: bool(wire, 'isFenced'),
    mayStop: bool(wire, 'mayStop'),
    sequence: int64(wire, 'sequence'),
    isStale: bool(wire, 'isStale'),
  }
}

function callFromWire(wire: object): Call {
  const payload = bytes(wire, 'payload')
  return { id: int(wire, 'id'), operation: text(wire, 'operation'), payload }
}

const failures: readonly string[] = ['NOT_LEADER', 'LEADERSHIP_LOST', 'REFUSED', 'BUSY']

function resultFromWire(wire: object): CallOutcome & { readonly id: number } {
  const id = int(wire, 'id')
  const index = int64(wire, 'metadataIndex')
  if ('payload' in wire && wire.payload !== undefined) {
    return { id, index, payload: bytes(wire, 'payload') }
  }
  const failure = text(wire, 'failure')
  // An unrecognized failure from a newer version is treated as an unknown outcome.
  const isKnown = failures.includes(failure)
  return { id, index, failure: isKnown ? (failure as CallFailure) : 'LEADERSHIP_LOST' }
}
