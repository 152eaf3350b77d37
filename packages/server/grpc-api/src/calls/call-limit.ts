import type { Http2Session } from 'node:http2'
import type { ServerInterceptingCall, ServerInterceptor } from '@grpc/grpc-js'
import type { Logger } from '@naru/base'
import { internalsOf } from '@naru/rpc'

/**
 * Bounds open calls, each of which holds memory outside the pool. Beyond the limit, the connection
 * with the most calls is closed: rejecting new calls would let one client lock out the others.
 */
export function limitCalls(maxCalls: number, logger: Logger): ServerInterceptor {
  const callCounts = new Map<Http2Session, number>()
  let totalCalls = 0
  const adjust = (session: Http2Session, delta: number) => {
    const count = (callCounts.get(session) ?? 0) + delta
    totalCalls += delta
    if (count === 0) callCounts.delete(session)
    else callCounts.set(session, count)
  }
  return (_, call) => {
    const { stream } = internalsOf(call)
    const { session } = stream
    if (session !== undefined) {
      adjust(session, 1)
      stream.once('close', () => callCounts.has(session) && adjust(session, -1))
    }
    if (totalCalls > maxCalls) {
      const [busiest, calls] = callCounts.entries().reduce((a, b) => (b[1] > a[1] ? b : a))
      logger.warn('call-limit-reached', { calls, maxCalls })
      adjust(busiest, -calls)
      // Deferred, because grpc-js is still setting up this call.
      queueMicrotask(() => busiest.destroy())
    }
    return call as ServerInterceptingCall
  }
}
