/** The server of the library, with limits for what clients may have it hold. */
import type { Socket } from 'node:net'
import { Server, ServerCredentials } from '@grpc/grpc-js'
import { type Clock, type Logger, type MemoryPool, type Random, TimeSlicer } from '@naru/base'
import { withWindow } from '@naru/rpc'
import { chargeRequests } from './calls/received-bytes.ts'
import { chargeResponses } from './calls/response-memory.ts'

/** Of what a client sends. */
export const messageBytesMax = 16 << 20
/** Of a stream: how much a client may send before the broker has read it. */
const windowBytes = 1 << 20

export interface LimitedServerOptions {
  /** After which a client is asked for a sign of life, and in which it has to give one: nobody else tells of a cable that was pulled. */
  readonly keepaliveMs: number
  /** `connections.max.idle.ms`: a connection without calls is closed after this time. */
  readonly maxIdleMs: number
  readonly clock: Clock
  readonly random: Random
  readonly memory: MemoryPool
  readonly logger: Logger
}

export interface LimitedServer {
  readonly server: Server
  /** Serves a connection. */
  readonly inject: (socket: Socket) => void
}

export function limitedServer({
  keepaliveMs,
  maxIdleMs,
  random,
  clock,
  memory,
  logger,
}: LimitedServerOptions): LimitedServer {
  const server = new Server({
    'grpc.enable_channelz': 0,
    'grpc.max_receive_message_length': messageBytesMax,
    'grpc.max_connection_idle_ms': Math.min(maxIdleMs, 2 ** 31 - 1),
    'grpc.keepalive_time_ms': keepaliveMs,
    'grpc.keepalive_timeout_ms': keepaliveMs,
    interceptors: [
      withWindow(windowBytes),
      chargeRequests({ memory, random, maxMessageBytes: messageBytesMax }),
      chargeResponses(memory, new TimeSlicer(clock), logger),
    ],
  })
  const injector = server.createConnectionInjector(ServerCredentials.createInsecure())
  return { server, inject: (socket) => injector.injectConnection(socket) }
}
