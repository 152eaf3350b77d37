import type { CoordinatorLog } from '@naru/coordinator-runtime'
import { appendFromCoordinator } from '../partitions/leader-append.ts'
import type { LocalReplica } from '../partitions/local-replica.ts'

/** Bytes per read during loading. Decoding this much takes a few milliseconds. */
const readBytes = 1 << 20

/** Adapts a leader replica to CoordinatorLog. `timeoutMs` bounds the wait for a commit. */
export function coordinatorLog(replica: LocalReplica, timeoutMs: number): CoordinatorLog {
  const { log } = replica
  return {
    logStartOffset: log.logStartOffset,
    logEndOffset: log.logEndOffset,
    // Includes uncommitted records, which commit once the followers have replicated them.
    read: (offset) =>
      log.read({ offset, maxBytes: readBytes, upTo: log.logEndOffset, minOneBatch: true }),
    append: (batch) => appendFromCoordinator(replica, batch)?.endOffset,
    whenCommitted: (endOffset, done) =>
      replica.whenAcknowledged(endOffset, { acks: -1, timeoutMs }, done),
  }
}
