/** A grpc-js server with limits on the resources that clients can consume. */
import type { Socket } from 'node:net'
import { Server, type ServerInterceptor } from '@grpc/grpc-js'
import type { Clock, Logger, MemoryPool, Random } from '@naru/base'
import { createInjector, withWindow } from '@naru/rpc'
import { limitCalls } from './calls/call-limit.ts'
import { limitCancellations } from './calls/cancellation-limit.ts'
import { limitHealthChecks } from './calls/health-checks.ts'
import { InFlightCalls } from './calls/in-flight-calls.ts'
import { chargeRequests } from './calls/received-bytes.ts'
import { chargeResponses } from './calls/response-memory.ts'
import { inTurns, TurnGate } from './calls/turn-gate.ts'

/** Maximum size of a request message. */
export const maxMessageBytes = 16 << 20
/** Open calls in addition to the consumer and producer streams. */
const maxOtherCalls = 10_000
/** HTTP/2 flow-control window per stream. */
const windowBytes = 1 << 20

export const maxCallsOf = (maxStreams: number) => 2 * maxStreams + maxOtherCalls

export interface LimitedServerOptions {
  /**
   * Keepalive ping interval and timeout. Pings are the only way to detect a half-open connection.
   */
  readonly keepaliveMs: number
  /** `connections.max.idle.ms`: a connection without calls is closed after this time. */
  readonly maxIdleMs: number
  /** `naru.grpc.max.streams` */
  readonly maxStreams: number
  readonly clock: Clock
  readonly random: Random
  readonly memory: MemoryPool
  readonly logger: Logger
}

export interface LimitedServer {
  readonly server: Server
  /** Counts the calls that wait for a turn. Handlers add their own. */
  readonly inFlight: InFlightCalls
  /** Serves an accepted connection. */
  readonly inject: (socket: Socket) => void
}

export function limitedServer(
  { keepaliveMs, maxIdleMs, maxStreams, random, clock, memory, logger }: LimitedServerOptions,
  ...interceptors: readonly ServerInterceptor[]
): LimitedServer {
  const server = new Server({
    'grpc.enable_channelz': 0,
    'grpc.max_receive_message_length': maxMessageBytes,
    'grpc.max_connection_idle_ms': Math.min(maxIdleMs, 2 ** 31 - 1),
    'grpc.keepalive_time_ms': keepaliveMs,
    'grpc.keepalive_timeout_ms': keepaliveMs,
    interceptors: [
      withWindow(windowBytes),
      limitHealthChecks(),
      chargeRequests({ memory, random, maxMessageBytes }),
      inTurns(chargeResponses(memory, logger)),
      ...interceptors,
    ],
  })
  const inFlight = new InFlightCalls()
  const gate = new TurnGate(clock, inFlight)
  // These also count the calls that wait to be opened.
  const limits = [limitCancellations(clock), limitCalls(maxCallsOf(maxStreams), logger)]
  const injector = createInjector(server, (stream, path, open) => {
    for (const count of limits) count(stream)
    gate.admit(stream, path, open)
  })
  const inject = (socket: Socket) => {
    gate.addConnection(socket)
    injector.injectConnection(socket)
  }
  return { server, inFlight, inject }
}
