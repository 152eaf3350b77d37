import type { handleServerStreamingCall, ServerWritableStream } from '@grpc/grpc-js'
import type { Clock } from '@naru/base'
import { kafkaErrors } from '@naru/model'
import { callMetadata, statusWithDetails } from './call-status.ts'
import type { CallError } from './error-map.ts'
import { Outlet } from './outlet.ts'
import { Refused } from './refused.ts'
import { readBudgetOf } from './response-memory.ts'
import { type CallContext, type CallPorts, failureOf } from './unary-call.ts'

/** Ends with the first refusal. */
export type StreamHandler<Request, Message> = (
  request: Request,
  context: CallContext,
) => AsyncGenerator<Message | Refused>

export interface StreamPorts extends CallPorts {
  /** Aborted when the server stops: streams have no end of their own. */
  readonly stopping: AbortSignal
}

/** How long a client may take nothing. */
const stalledMsMax = 30_000
/** Messages that a reader has not taken which may take its time: enough to keep it busy. */
const untakenMax = 4
export const stopped: CallError = {
  error: kafkaErrors.BROKER_NOT_AVAILABLE,
  message: 'The broker stops: go on at another one',
}
const stalled: CallError = {
  error: kafkaErrors.THROTTLING_QUOTA_EXCEEDED,
  message: `The client took nothing for ${stalledMsMax / 1000} s: go on where the last message says`,
}

/**
 * What every call with many answers has: an id, a signal, errors with details, and one message at a time: the next one is asked
 * for when the client has taken the last. It lasts as long as the client and the server do.
 */
export function streamCall<Request, Message extends object>(
  { clock, random, logger, inWork, stopping }: StreamPorts,
  handle: StreamHandler<Request, Message>,
  takesItsTime = false,
): handleServerStreamingCall<Request, Message> {
  return (call) => {
    const requestId = random.bytes(8).toString('hex')
    const abort = new AbortController()
    const stop = () => abort.abort(stopped)
    inWork.start()
    call.on('cancelled', () => abort.abort())
    if (stopping.aborted) stop()
    stopping.addEventListener('abort', stop)
    call.sendMetadata(callMetadata(requestId))

    const finish = (reason: CallError | undefined) => {
      stopping.removeEventListener('abort', stop)
      inWork.end()
      if (reason !== undefined) call.emit('error', statusWithDetails(reason, requestId))
      else call.end()
    }
    const { request } = call
    const messages =
      request instanceof Refused
        ? [request]
        : handle(request, { signal: abort.signal, requestId, budget: readBudgetOf(call) })
    send(call, messages, { clock, signal: abort.signal, takesItsTime }).then(
      finish,
      (error: unknown) => finish(failureOf(error, { logger, method: call.getPath(), requestId })),
    )
  }
}

interface Sending {
  readonly clock: Clock
  readonly signal: AbortSignal
  readonly takesItsTime: boolean
}

/** Resolves with why it ends before its time, if it does. */
async function send<Request, Message extends object>(
  call: ServerWritableStream<Request, Message>,
  messages: AsyncIterable<Message | Refused> | Iterable<Refused>,
  { clock, signal, takesItsTime }: Sending,
): Promise<CallError | undefined> {
  const outlet = new Outlet<Message>(call, { limit: takesItsTime ? untakenMax : 1, signal })
  for await (const message of messages) {
    if (signal.aborted) break
    if (message instanceof Refused) return message.reason
    const sent = outlet.send(message)
    if (takesItsTime) await sent
    else if (!(await isInTime(sent, clock)) && !signal.aborted) return stalled
  }
  return signal.reason === stopped ? stopped : undefined
}

function isInTime(sent: Promise<void>, clock: Clock): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = clock.setTimer(stalledMsMax, () => resolve(false))
    void sent.then(() => {
      timer.cancel()
      resolve(true)
    })
  })
}
