/**
 * A replica's part in a reversal, which turns an ordinary topic into a mirror of another cluster's
 * topic, and removes the records that the other cluster lacks. Those records are committed, so a
 * follower would not truncate them at its leader's request. The metadata therefore names an offset
 * and a leader epoch, and every replica truncates its own log. See docs/internals/MIRRORING.md.
 */
import { sleep } from '@naru/base'
import { type Log, type LogDirectory, LogDirectoryError } from '@naru/log'
import type { PartitionState } from './partition-state.ts'
import type { PartitionAssignment, RoleDependencies } from './replica-roles.ts'

const retryBackoffMs = 1000

/**
 * The offset to which this replica has yet to truncate, if any. A replica truncates before it
 * enters the reversal's leader epoch, so a log with that epoch or a later one is done.
 */
export function reversedEndOffset(
  state: PartitionState,
  { truncation, leaderEpoch }: PartitionAssignment,
): bigint | undefined {
  if (truncation === undefined || leaderEpoch < truncation.leaderEpoch) return undefined
  return (state.epochs.latest ?? -1) < truncation.leaderEpoch ? truncation.offset : undefined
}

/** Durably truncates the log. After an I/O error, resolves when it is time for another attempt. */
export async function truncateReversed(
  { log, directory, deps }: { log: Log; directory: LogDirectory; deps: RoleDependencies },
  endOffset: bigint,
): Promise<void> {
  const { logEndOffset: previousEndOffset } = log
  try {
    await directory.truncate(log, endOffset)
    deps.logger.info('replica-reversed', { log: log.name, previousEndOffset, endOffset })
  } catch (error) {
    if (!(error instanceof LogDirectoryError)) throw error
    await sleep(deps.clock, retryBackoffMs)
  }
}
