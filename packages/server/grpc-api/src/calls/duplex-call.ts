import type { handleBidiStreamingCall } from '@grpc/grpc-js'
import { isError, type KafkaError } from '@naru/model'
import { BoundedWriter } from './bounded-writer.ts'
import { callMetadata, statusWithDetails } from './call-status.ts'
import { Frames } from './frames.ts'
import { callerOf } from './pipeline-call.ts'
import { readBudgetOf } from './response-memory.ts'
import { type StreamPorts, shutdownError } from './stream-call.ts'
import { turnsOf } from './turn-gate.ts'
import { type CallContext, mapHandlerError } from './unary-call.ts'

/** A bidirectional streaming call. */
export interface BidiStream<Request, Message> extends CallContext {
  /** Client messages, read on demand. Ends when the client half-closes or the signal aborts. */
  readonly frames: AsyncIterableIterator<Request, undefined>
  /** Resolves when the client can accept another message, or when the call has ended. */
  send(message: Message): Promise<void>
}

/** The call ends when the handler resolves: with an error status if it returns a rejection. */
export type DuplexHandler<Request, Message> = (
  stream: BidiStream<Request, Message>,
) => Promise<KafkaError | undefined>

/** Maximum number of unflushed messages; enough to keep a client busy. */
const maxPendingWrites = 4

/**
 * Wraps a bidi handler with a request id, an abort signal, error details, and backpressure in both
 * directions.
 */
export function duplexCall<Request extends object, Message extends object>(
  { random, logger, inFlight, stopping }: StreamPorts,
  handle: DuplexHandler<Request, Message>,
): handleBidiStreamingCall<Request, Message> {
  return (call) => {
    const requestId = random.bytes(8).toString('hex')
    const abort = new AbortController()
    const stop = () => turnsOf(call.metadata).run('progress', () => abort.abort(shutdownError))
    inFlight.start()
    call.on('cancelled', () => abort.abort())
    // The client disconnected, which the `cancelled` event already handles.
    call.on('error', () => {})
    if (stopping.aborted) abort.abort(shutdownError)
    stopping.addEventListener('abort', stop)
    call.sendMetadata(callMetadata(requestId))

    const finish = (reason: KafkaError | undefined) => {
      stopping.removeEventListener('abort', stop)
      abort.abort()
      inFlight.end()
      if (reason !== undefined) call.emit('error', statusWithDetails(reason, requestId))
      else call.end()
    }
    const { signal } = abort
    const writer = new BoundedWriter<Message>(call, { limit: maxPendingWrites, signal })
    const stream: BidiStream<Request, Message> = {
      signal,
      requestId,
      caller: callerOf(call),
      budget: readBudgetOf(call),
      frames: new Frames<Request>(call, abort),
      send: (message) => writer.send(message),
    }
    handle(stream).then(
      (rejection) => finish(isError(signal.reason) ? signal.reason : rejection),
      (error: unknown) =>
        finish(mapHandlerError(error, { logger, method: call.getPath(), requestId })),
    )
  }
}
