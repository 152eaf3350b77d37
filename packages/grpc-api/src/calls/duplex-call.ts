import type { handleBidiStreamingCall } from '@grpc/grpc-js'
import { callMetadata, statusWithDetails } from './call-status.ts'
import type { CallError } from './error-map.ts'
import { Frames } from './frames.ts'
import { Outlet } from './outlet.ts'
import { Refused } from './refused.ts'
import { readBudgetOf } from './response-memory.ts'
import { type StreamPorts, stopped } from './stream-call.ts'
import { type CallContext, failureOf } from './unary-call.ts'

/** Both directions of a call. */
export interface Conversation<Request, Message> extends CallContext {
  /** What the client says, one after the other as it is asked for; ends when the client does, and when the signal is given. */
  readonly frames: AsyncIterableIterator<Request, undefined>
  /** Resolves when the client can take more, or will never take anything again. */
  send(message: Message): Promise<void>
}

/** The call lasts as long as the handler; resolves with why it ends, where that is no good end. */
export type DuplexHandler<Request, Message> = (
  conversation: Conversation<Request, Message>,
) => Promise<Refused | undefined>

/** Messages that a client has not taken: enough to keep it busy. */
const untakenMax = 4

/** What every call has in which both sides talk: an id, a signal, errors with details, and back pressure both ways. */
export function duplexCall<Request extends object, Message extends object>(
  { random, logger, inWork, stopping }: StreamPorts,
  handle: DuplexHandler<Request, Message>,
): handleBidiStreamingCall<Request, Message> {
  return (call) => {
    const requestId = random.bytes(8).toString('hex')
    const abort = new AbortController()
    const stop = () => abort.abort(new Refused(stopped))
    inWork.start()
    call.on('cancelled', () => abort.abort())
    // The client is gone; `cancelled` says so too.
    call.on('error', () => {})
    if (stopping.aborted) stop()
    stopping.addEventListener('abort', stop)
    call.sendMetadata(callMetadata(requestId))

    const finish = (reason: CallError | undefined) => {
      stopping.removeEventListener('abort', stop)
      abort.abort()
      inWork.end()
      if (reason !== undefined) call.emit('error', statusWithDetails(reason, requestId))
      else call.end()
    }
    const { signal } = abort
    const outlet = new Outlet<Message>(call, { limit: untakenMax, signal })
    const conversation: Conversation<Request, Message> = {
      signal,
      requestId,
      budget: readBudgetOf(call),
      frames: new Frames<Request>(call, abort),
      send: (message) => outlet.send(message),
    }
    handle(conversation).then(
      (refused) => finish((signal.reason instanceof Refused ? signal.reason : refused)?.reason),
      (error: unknown) => finish(failureOf(error, { logger, method: call.getPath(), requestId })),
    )
  }
}
