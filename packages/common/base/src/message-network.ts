/**
 * Inter-broker message streams: gRPC in production, fault-injecting queues in the simulator.
 * Messages are plain objects in the shape of their protobuf definition. 64-bit integers are strings
 * in `peer` and bigints in `replication`, where records are sent as a list of buffers and received
 * as a single view.
 */

import type { Address } from './byte-transport.ts'
import type { ConnectionQuota } from './connection-quota.ts'

export interface MessageNetwork {
  /**
   * Serves streams of every service at `address` (port 0 picks a free one). `accept` is called once
   * per stream.
   */
  listen(address: Address, accept: AcceptStream, quota?: ConnectionQuota): Promise<MessageServer>
  /** Opens a stream on a dedicated connection. A connection failure is reported through `close`. */
  open(address: Address, service: StreamService): MessageStream
}

/** The protocol of a stream: `peer.proto` or `replication.proto` in `naru.internal.v1`. */
export type StreamService = 'peer' | 'replication'

export type AcceptStream = (stream: MessageStream, service: StreamService) => void

export interface MessageServer {
  readonly address: Address
  /** Stops listening and resets all open streams. */
  close(): Promise<void>
}

/** A bidirectional stream. Messages are delivered exactly once and in order until it closes. */
export interface MessageStream {
  /**
   * True while the network is setting up the connection, which it abandons once the peer falls
   * silent. A caller's deadline must not count this time, or a slow network could never connect.
   */
  readonly isConnecting?: boolean
  /**
   * Grows whenever bytes arrive from the peer, even within a message. A large message may take any
   * time on a slow link, so a caller's deadline must start again when this number changes.
   */
  readonly receivedBytes?: number
  /**
   * Call once, in the event-loop tick in which the stream is received, unless the stream is reset
   * in that tick.
   */
  handle(events: {
    message(message: object): void
    /** Called when the stream is writable again after `send` returned false. */
    drain(): void
    /**
     * Called exactly once when the stream closes, including after `end` and `reset`. `cause`
     * describes why the connection could not be set up, for the log.
     */
    close(reason: StreamClose, cause?: string): void
  }): void
  /** Queues a message. Returns false if the caller should wait for `drain`. No-op after close. */
  send(message: object): boolean
  /** Flushes queued messages, then closes gracefully. */
  end(): void
  /** Discards queued messages and closes immediately. */
  reset(): void
}

/**
 * - `ended`: the peer closed the stream gracefully.
 * - `refused`: the peer's kernel reported that no process owns the socket.
 * - `lost`: any other failure, or a local close. The peer's state is unknown.
 */
export type StreamClose = 'ended' | 'refused' | 'lost'
