import type { ServerInterceptingCall, ServerInterceptor } from '@grpc/grpc-js'
import { internalsOf } from './grpc-internals.ts'

/**
 * Lets clients send so many bytes on a stream before the server has read them. The library has an option for it that only its clients heed:
 * its servers stay at 64 KB (RFC 9113 §6.9.2), so that a large message waits for several round trips.
 */
export function withWindow(windowBytes: number): ServerInterceptor {
  const widened = new WeakSet<object>()
  return (_, call) => {
    // The library does not show its connections, only the streams of calls.
    const { session } = internalsOf(call).stream
    if (session !== undefined && !session.destroyed && !widened.has(session)) {
      widened.add(session)
      session.settings({ initialWindowSize: windowBytes })
      session.setLocalWindowSize(windowBytes)
    }
    return call as ServerInterceptingCall
  }
}
