/**
 * A replica's part in a reversal, which turns an ordinary topic into a mirror topic. See
 * docs/internals/MIRRORING.md.
 */
import { sleep } from '@naru/base'
import { type Log, type LogDirectory, LogDirectoryError } from '@naru/log'
import type { PartitionState } from './partition-state.ts'
import type { PartitionAssignment, RoleDependencies } from './replica-roles.ts'

const retryBackoffMs = 1000

/**
 * The offset to which a reversal has truncated the partition, if the replica has no later leader
 * epoch. A replica truncates its log before it enters that epoch.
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
