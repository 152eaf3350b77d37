import { max } from '@naru/base'
import type { Log } from './log.ts'
import type { LogDirectoryOptions } from './log-directory-options.ts'

/** Runs a truncation or reset, and logs and counts it if it has discarded records. */
export async function reportTruncation(
  { logger, onTruncated }: Pick<LogDirectoryOptions, 'logger' | 'onTruncated'>,
  log: Log,
  truncate: () => Promise<void>,
): Promise<void> {
  const { logStartOffset: previousStartOffset, logEndOffset: previousEndOffset } = log
  await truncate()
  const { logStartOffset, logEndOffset: endOffset } = log
  const isEmpty = logStartOffset === endOffset
  const firstDiscardedOffset = isEmpty ? previousStartOffset : max(previousStartOffset, endOffset)
  if (firstDiscardedOffset >= previousEndOffset) return
  // A log that restarts further on has only fallen behind its leader's retention.
  const kind = endOffset < previousEndOffset ? 'tail' : 'reset'
  const fields = { log: log.name, kind, firstDiscardedOffset, previousEndOffset, endOffset }
  if (kind === 'tail') logger.warn('log-truncated', fields)
  else logger.info('log-truncated', fields)
  onTruncated?.(kind)
}
