import type { handleUnaryCall } from '@grpc/grpc-js'
import type { Clock, Logger, Random } from '@naru/base'
import { NaruError } from '@naru/client'
import type { ReadBudget } from '@naru/client/internal'
import { isError, type KafkaError, kafkaErrors, type Result } from '@naru/model'
import { callMetadata, statusWithDetails } from './call-status.ts'
import type { Caller } from './callers.ts'
import { toKafkaError } from './client-error.ts'
import type { InFlightCalls } from './in-flight-calls.ts'
import { callerOf } from './pipeline-call.ts'
import { readBudgetOf } from './response-memory.ts'

/** Timeout for calls without a deadline. */
export const defaultTimeoutMs = 30_000

export interface CallContext {
  /** Aborted when the call is cancelled or times out. */
  readonly signal: AbortSignal
  readonly requestId: string
  /** The caller's identity, and the clients that act on its behalf. */
  readonly caller: Caller
  /** Memory budget for the records that the call reads. */
  readonly budget: ReadBudget
}

export type UnaryHandler<Request, Response> = (
  request: Request,
  context: CallContext,
) => Promise<Result<Response>>

export interface CallPorts {
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
  readonly inFlight: InFlightCalls
  /** The clock by which the gRPC library states deadlines. Default: `clock`. */
  readonly machineClock?: Pick<Clock, 'now'>
}

/** Wraps a unary handler with a request id, a deadline, an abort signal and error details. */
export function unaryCall<Request, Response extends object>(
  { clock, machineClock = clock, random, logger, inFlight }: CallPorts,
  handle: UnaryHandler<Request, Response>,
): handleUnaryCall<Request, Response> {
  return (call, callback) => {
    const requestId = random.bytes(8).toString('hex')
    const abort = new AbortController()
    let isDone = false
    inFlight.start()
    const deadlineMs = Number(call.getDeadline())
    const hasDeadline = Number.isFinite(deadlineMs)
    const timeoutMs = hasDeadline ? Math.max(0, deadlineMs - machineClock.now()) : defaultTimeoutMs

    const finish = (complete: () => void) => {
      if (isDone) return
      isDone = true
      timer.cancel()
      inFlight.end()
      complete()
    }
    const reject = (reason: KafkaError) =>
      finish(() => callback(statusWithDetails(reason, requestId)))

    const timer = clock.setTimer(timeoutMs, () => {
      reject(
        kafkaErrors.REQUEST_TIMED_OUT.withMessage(`The request timed out after ${timeoutMs} ms`),
      )
      abort.abort()
    })
    call.on('cancelled', () => finish(() => abort.abort()))

    const respond = (response: Response) =>
      finish(() => {
        // Send headers only on success: clients do not retry a call once it has headers (gRFC A6).
        call.sendMetadata(callMetadata(requestId))
        callback(null, response)
      })

    const { request } = call
    const result = isError(request)
      ? Promise.resolve(request)
      : handle(request, {
          signal: abort.signal,
          requestId,
          caller: callerOf(call),
          budget: readBudgetOf(call),
        })
    result.then(
      (response) => (isError(response) ? reject(response) : respond(response)),
      (error: unknown) =>
        reject(mapHandlerError(error, { logger, method: call.getPath(), requestId })),
    )
  }
}

/**
 * Errors of the internal Kafka client are passed to the caller. Any other error is a bug and is
 * logged.
 */
export function mapHandlerError(
  error: unknown,
  { logger, ...call }: { logger: Logger; method: string; requestId: string },
): KafkaError {
  if (NaruError.is(error)) return toKafkaError(error)
  logger.error('call-failed', { ...call, err: error })
  return kafkaErrors.UNKNOWN_SERVER_ERROR
}
