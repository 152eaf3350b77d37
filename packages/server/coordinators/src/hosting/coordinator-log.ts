import { isError } from '@naru/model'
import { appendFromCoordinator, appendMarker, type LocalReplica } from '@naru/replicas'
import type { CoordinatorLog } from '../runtime/coordinator-core.ts'

/** Bytes per read during loading. Decoding this much takes a few milliseconds. */
const readBytes = 1 << 20
const untilWritten = { acks: 1, timeoutMs: 2 ** 31 - 1 } as const

/** Adapts a leader replica to CoordinatorLog. `timeoutMs` bounds the wait for a commit. */
export function coordinatorLog(replica: LocalReplica, timeoutMs: number): CoordinatorLog {
  const { log } = replica
  return {
    logStartOffset: log.logStartOffset,
    logEndOffset: log.logEndOffset,
    // Includes uncommitted records, which commit once the followers have replicated them.
    read: async (offset) => {
      // A new leader may still be writing what it received as a follower.
      const error = await new Promise((resolve) =>
        replica.whenAcknowledged(offset + 1n, untilWritten, resolve),
      )
      if (isError(error)) throw new Error(`Cannot read ${log.name} at ${offset}: ${error.name}`)
      return log.read({ offset, maxBytes: readBytes, upTo: log.logEndOffset, minOneBatch: true })
    },
    append: (batch) => appendFromCoordinator(replica, batch)?.endOffset,
    appendMarker: (marker) => {
      const appended = appendMarker(replica, marker)
      return isError(appended) ? appended : appended.endOffset
    },
    whenCommitted: (endOffset, done) =>
      replica.whenAcknowledged(endOffset, { acks: -1, timeoutMs }, done),
  }
}
