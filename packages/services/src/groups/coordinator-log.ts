import type { CoordinatorLog } from '@naru/coordinator-runtime'
import { appendFromCoordinator } from '../partitions/leader-append.ts'
import type { PartitionHost } from '../partitions/partition-host.ts'

/** Read at once. Decoding this much takes a few milliseconds. */
const readBytes = 1 << 20

/** The log of a coordinator in its partition. `timeoutMs`: how long a write may take to be committed. */
export function coordinatorLog(host: PartitionHost, timeoutMs: number): CoordinatorLog {
  const { log } = host
  return {
    logStartOffset: log.logStartOffset,
    logEndOffset: log.logEndOffset,
    // Includes uncommitted records, which will be committed when the followers have them.
    read: (offset) =>
      log.read({ offset, maxBytes: readBytes, upTo: log.logEndOffset, atLeastOne: true }),
    append: (batch) => appendFromCoordinator(host, batch)?.endOffset,
    whenCommitted: (endOffset, done) =>
      host.whenAcknowledged(endOffset, { acks: -1, timeoutMs }, done),
  }
}
