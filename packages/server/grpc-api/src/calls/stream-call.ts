import type { handleServerStreamingCall, ServerWritableStream } from '@grpc/grpc-js'
import type { Clock } from '@naru/base'
import { isError, type KafkaError, kafkaErrors, type Result } from '@naru/model'
import { BoundedWriter } from './bounded-writer.ts'
import { callMetadata, statusWithDetails } from './call-status.ts'
import { callerOf } from './pipeline-call.ts'
import { readBudgetOf } from './response-memory.ts'
import { turnsOf } from './turn-gate.ts'
import { type CallContext, type CallPorts, mapHandlerError } from './unary-call.ts'

/** The stream ends at the first rejection. */
export type StreamHandler<Request, Message> = (
  request: Request,
  context: CallContext,
) => AsyncGenerator<Result<Message>>

export interface StreamPorts extends CallPorts {
  /** Aborted on server shutdown, to end long-lived streams. */
  readonly stopping: AbortSignal
}

/** How long a client may stop reading before its stream is closed. */
const stallTimeoutMs = 30_000
/** Maximum number of unflushed messages if slow clients are allowed; enough to keep one busy. */
const maxPendingWrites = 4
export const shutdownError: KafkaError = kafkaErrors.BROKER_NOT_AVAILABLE.withMessage(
  'The broker is shutting down; retry on another broker',
)
const stallError: KafkaError = kafkaErrors.THROTTLING_QUOTA_EXCEEDED.withMessage(
  `The client read no messages for ${stallTimeoutMs / 1000} s; resume from the last message received`,
)

/**
 * Wraps a server-streaming handler with a request id, an abort signal, error details and
 * backpressure: the next message is pulled once the previous one is flushed. There is no default
 * deadline.
 */
export function streamCall<Request, Message extends object>(
  { clock, random, logger, inFlight, stopping }: StreamPorts,
  handle: StreamHandler<Request, Message>,
  allowsSlowClients = false,
): handleServerStreamingCall<Request, Message> {
  return (call) => {
    const requestId = random.bytes(8).toString('hex')
    const abort = new AbortController()
    const stop = () => turnsOf(call.metadata).run('progress', () => abort.abort(shutdownError))
    inFlight.start()
    call.on('cancelled', () => abort.abort())
    if (stopping.aborted) abort.abort(shutdownError)
    stopping.addEventListener('abort', stop)
    call.sendMetadata(callMetadata(requestId))

    const finish = (reason: KafkaError | undefined) => {
      stopping.removeEventListener('abort', stop)
      inFlight.end()
      if (reason !== undefined) call.emit('error', statusWithDetails(reason, requestId))
      else call.end()
    }
    const { request } = call
    const messages = isError(request)
      ? [request]
      : handle(request, {
          signal: abort.signal,
          requestId,
          caller: callerOf(call),
          budget: readBudgetOf(call),
        })
    send(call, messages, { clock, signal: abort.signal, allowsSlowClients }).then(
      finish,
      (error: unknown) =>
        finish(mapHandlerError(error, { logger, method: call.getPath(), requestId })),
    )
  }
}

interface SendOptions {
  readonly clock: Clock
  readonly signal: AbortSignal
  readonly allowsSlowClients: boolean
}

/** Resolves with the error that ended the stream early, if any. */
async function send<Request, Message extends object>(
  call: ServerWritableStream<Request, Message>,
  messages: AsyncIterable<Result<Message>> | Iterable<KafkaError>,
  { clock, signal, allowsSlowClients }: SendOptions,
): Promise<KafkaError | undefined> {
  const writer = new BoundedWriter<Message>(call, {
    limit: allowsSlowClients ? maxPendingWrites : 1,
    signal,
  })
  for await (const message of messages) {
    if (signal.aborted) break
    if (isError(message)) return message
    const sent = writer.send(message)
    if (allowsSlowClients) await sent
    else if (!(await flushesInTime(sent, clock)) && !signal.aborted) return stallError
  }
  return signal.reason === shutdownError ? shutdownError : undefined
}

function flushesInTime(sent: Promise<void>, clock: Clock): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = clock.setTimer(stallTimeoutMs, () => resolve(false))
    void sent.then(() => {
      timer.cancel()
      resolve(true)
    })
  })
}
