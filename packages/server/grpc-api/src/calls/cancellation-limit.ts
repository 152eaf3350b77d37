import { constants, type Http2Session, type Http2Stream } from 'node:http2'
import type { Clock } from '@naru/base'

/** Half of nghttp2's limits, because nghttp2 also counts the resets of calls that have ended. */
const maxBurst = 500
const maxPerSecond = 16

/**
 * Retires a connection on which too many calls are cancelled, without failing its other calls.
 *
 * Against rapid-reset attacks (CVE-2023-44487), nghttp2 allows a connection 1,000 resets and 33
 * more per second, and grpc-js has no option for that. Beyond the limit, every call on the
 * connection fails, which behind a proxy includes those of other clients. A graceful GOAWAY bounds
 * the attack as well, since the connection can start no more calls, and nghttp2 stops counting.
 *
 * A Node client responds with a GOAWAY of its own, after which Node sends no pings. The remaining
 * calls of such a client therefore end with UNAVAILABLE when the next keepalive ping is due.
 */
export function limitCancellations(clock: Clock): (stream: Http2Stream) => void {
  const buckets = new WeakMap<Http2Session, { level: number; atMs: number }>()
  const count = (session: Http2Session) => {
    const atMs = clock.monotonic()
    const last = buckets.get(session) ?? { level: 0, atMs }
    if (last.level > maxBurst || session.destroyed) return
    const level = 1 + Math.max(0, last.level - (maxPerSecond * (atMs - last.atMs)) / 1_000)
    buckets.set(session, { level, atMs })
    // `close` would also make the keepalive pings fail, and with them the remaining calls.
    if (level > maxBurst) session.goaway()
  }
  return (stream) => {
    const { session } = stream
    stream.once('close', () => {
      if (session !== undefined && stream.rstCode !== constants.NGHTTP2_NO_ERROR) count(session)
    })
  }
}
