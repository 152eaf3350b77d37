import type { ConnectRecord } from '@naru/connect-api'
import type { CaptureContext } from './capture-config.ts'
import type { LogCursor } from './log-cursor.ts'
import type { TransactionMetadata } from './transaction-metadata.ts'

/** A log that delivers no transaction while the task waits this long has been read to its end. */
const idleMs = 400

/**
 * Passes the batches of a log on, and reports the time up to which it has been read.
 * @param skewMs How far the server's clock is ahead of the worker's.
 */
export async function* reportingProgress(
  context: CaptureContext,
  batches: AsyncIterable<ConnectRecord[]>,
  { cursor, transactions }: { cursor: LogCursor; transactions: TransactionMetadata },
  skewMs: number,
): AsyncGenerator<ConnectRecord[]> {
  const { clock } = context
  let reported = transactions.latest
  let [waitedMs, startMs] = [0, clock.monotonic()]
  for await (const records of batches) {
    const { latest } = transactions
    waitedMs += clock.monotonic() - startMs
    if (latest !== undefined && (latest !== reported || cursor.isInTransaction)) {
      context.reportProgress?.(latest.timestampMs - skewMs)
      reported = latest
      waitedMs = 0
    } else if (waitedMs >= idleMs) context.reportProgress?.(clock.now())
    yield records
    startMs = clock.monotonic()
  }
}
