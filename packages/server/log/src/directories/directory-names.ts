/**
 * The directory of a log has the name of the log, such as `orders-3`, as in Kafka. Where the file
 * system cannot provide that name, because it takes `ORDERS-3` for the existing `orders-3`, the
 * directory is `ORDERS-3~HASH`. No topic name contains a tilde. A log keeps its directory for life.
 */
import { hashedFileName, isHashedFileName, maxFileNameBytes } from '@naru/base'
import { topicPartitionOfLog } from '../file-names.ts'
import type { LogIdentity } from './log-identity.ts'

/** The names that the directory of a log may have, in order of preference. */
export function directoryNamesOf(logName: string): string[] {
  return [logName, hashedFileName(logName)].filter(({ length }) => length <= maxFileNameBytes)
}

/** Whether an entry of a log directory is named like the directory of a log. */
export function isPartitionDirectoryName(entry: string): boolean {
  return topicPartitionOfLog(entry) !== undefined || isHashedFileName(entry)
}

/** The name of the log in the directory `entry`. Undefined for a copy under another name. */
export function logNameOf(entry: string, { name = entry }: LogIdentity): string | undefined {
  if (topicPartitionOfLog(name) === undefined) return undefined
  return entry === name || entry === hashedFileName(name) ? name : undefined
}
