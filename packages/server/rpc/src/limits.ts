import type { StreamService } from '@naru/base'
import { maxBatchBytes } from '@naru/model'

/** The largest message: the largest batch, plus other partitions' records and offsets. */
export const maxReceivedBytes = maxBatchBytes + (32 << 20)

/** Tags, lengths and numbers in one message: enough to subscribe to 100,000 partitions. */
export const maxVarints = 1 << 21

/** Strings, nested messages and list items in a peer frame, and the items of any other list. */
export const maxElements = 250_000

/** The first message of an inbound stream, which is decoded before its sender is known. */
export const maxHandshakeBytes = 512 << 10

/** How long the peer may take to close the connection after its stream has ended. */
export const lingerTimeoutMs = 200

/** Messages that may be queued before `send` returns false. */
export const maxQueuedMessages = 1024

export interface StreamLimits {
  /** Bytes that may be queued before `send` returns false. */
  readonly maxQueuedBytes: number
  /** Capacity of the stream's encode buffer pool. */
  readonly maxPooledBytes: number
  /** The client's HTTP/2 receive window. Servers use the `peer` window for every stream. */
  readonly windowBytes: number
}

export const streamLimits: Readonly<Record<StreamService, StreamLimits>> = {
  peer: { maxQueuedBytes: 1 << 20, maxPooledBytes: 0, windowBytes: 1 << 20 },
  replication: { maxQueuedBytes: 4 << 20, maxPooledBytes: 4 << 20, windowBytes: 16 << 20 },
}
