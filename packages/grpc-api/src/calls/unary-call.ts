import type { handleUnaryCall } from '@grpc/grpc-js'
import type { Clock, Logger, Random } from '@naru/base'
import { NaruError, type ReadBudget } from '@naru/client'
import { kafkaErrors } from '@naru/model'
import { callMetadata, statusWithDetails } from './call-status.ts'
import type { CallsInWork } from './calls-in-work.ts'
import { refusalOf } from './client-error.ts'
import type { CallError } from './error-map.ts'
import { Refused } from './refused.ts'
import { readBudgetOf } from './response-memory.ts'

/** How long the server works for a call that came without a deadline. */
export const timeoutMsDefault = 30_000

export interface CallContext {
  /** Aborted when nobody waits for the answer any more. */
  readonly signal: AbortSignal
  readonly requestId: string
  /** For the records that the call reads. */
  readonly budget: ReadBudget
}

export type UnaryHandler<Request, Response> = (
  request: Request,
  context: CallContext,
) => Promise<Response | Refused>

export interface CallPorts {
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
  readonly inWork: CallsInWork
}

/** What every unary call has: an id, a deadline, a signal, and errors with details. */
export function unaryCall<Request, Response extends object>(
  { clock, random, logger, inWork }: CallPorts,
  handle: UnaryHandler<Request, Response>,
): handleUnaryCall<Request, Response> {
  return (call, callback) => {
    const requestId = random.bytes(8).toString('hex')
    const abort = new AbortController()
    let isOver = false
    inWork.start()
    const deadlineMs = Number(call.getDeadline())
    const isBounded = Number.isFinite(deadlineMs)
    const timeoutMs = isBounded ? Math.max(0, deadlineMs - clock.now()) : timeoutMsDefault

    const finish = (answer: () => void) => {
      if (isOver) return
      isOver = true
      timer.cancel()
      inWork.end()
      answer()
    }
    const refuse = (reason: CallError) =>
      finish(() => callback(statusWithDetails(reason, requestId)))

    const timer = clock.setTimer(timeoutMs, () => {
      refuse({ error: kafkaErrors.REQUEST_TIMED_OUT, message: `Not done in ${timeoutMs} ms` })
      abort.abort()
    })
    call.on('cancelled', () => finish(() => abort.abort()))

    const accept = (answer: Response) =>
      finish(() => {
        // Not before: a call that has headers is not repeated by the client's gRPC (gRFC A6).
        call.sendMetadata(callMetadata(requestId))
        callback(null, answer)
      })

    const { request } = call
    const answering =
      request instanceof Refused
        ? Promise.resolve(request)
        : handle(request, { signal: abort.signal, requestId, budget: readBudgetOf(call) })
    answering.then(
      (answer) => (answer instanceof Refused ? refuse(answer.reason) : accept(answer)),
      (error: unknown) => refuse(failureOf(error, { logger, method: call.getPath(), requestId })),
    )
  }
}

/** What a client of this broker was told is an answer; anything else is a bug, and is logged. */
export function failureOf(
  error: unknown,
  { logger, ...call }: { logger: Logger; method: string; requestId: string },
): CallError {
  if (NaruError.is(error)) return refusalOf(error)
  logger.error('call-failed', { ...call, err: error })
  return { error: kafkaErrors.UNKNOWN_SERVER_ERROR }
}
