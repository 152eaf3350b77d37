import type { ServerInterceptingCall, ServerInterceptor } from '@grpc/grpc-js'
import { internalsOf } from './grpc-internals.ts'

/**
 * Sets the server's HTTP/2 flow-control window. The grpc-js option applies only to clients: servers
 * stay at 64 KB (RFC 9113 §6.9.2), so a large message needs several round trips.
 */
export function withWindow(windowBytes: number): ServerInterceptor {
  const widened = new WeakSet<object>()
  return (_, call) => {
    // grpc-js does not expose its sessions, so reach them through a call's stream.
    const { session } = internalsOf(call).stream
    if (session !== undefined && !session.destroyed && !widened.has(session)) {
      widened.add(session)
      session.settings({ initialWindowSize: windowBytes })
      session.setLocalWindowSize(windowBytes)
    }
    return call as ServerInterceptingCall
  }
}
