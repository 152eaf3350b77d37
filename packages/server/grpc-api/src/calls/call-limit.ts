import type { Http2Session, Http2Stream } from 'node:http2'
import type { Logger } from '@naru/base'

/**
 * Bounds open calls, each of which holds memory outside the pool. Beyond the limit, the connection
 * with the most calls is closed: rejecting new calls would let one client lock out the others.
 */
export function limitCalls(maxCalls: number, logger: Logger): (stream: Http2Stream) => void {
  const callCounts = new Map<Http2Session, number>()
  let totalCalls = 0
  const adjust = (session: Http2Session, delta: number) => {
    const count = (callCounts.get(session) ?? 0) + delta
    totalCalls += delta
    if (count === 0) callCounts.delete(session)
    else callCounts.set(session, count)
  }
  return (stream) => {
    const { session } = stream
    if (session !== undefined) {
      adjust(session, 1)
      stream.once('close', () => callCounts.has(session) && adjust(session, -1))
    }
    if (totalCalls > maxCalls) {
      const [busiest, calls] = callCounts.entries().reduce((a, b) => (b[1] > a[1] ? b : a))
      logger.warn('call-limit-reached', { calls, maxCalls })
      adjust(busiest, -calls)
      // Deferred, because this call is still being set up.
      queueMicrotask(() => busiest.destroy())
    }
  }
}
