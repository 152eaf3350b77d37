/**
 * A restore brings back the retention that a topic had at its last backup, which may have been
 * raised since. Retention would then delete restored records at once, so the user must choose that.
 */
import { usageError } from '@naru/cli-kit'
import { Option } from '@naru/cli-kit/program'

export function allowExpiredOption() {
  return new Option('--allow-expired', 'restore even if retention will delete some of the records')
}

/** `remedy` says how to keep the records. */
export function expiredRecordsError(operation: string, topics: readonly string[], remedy: string) {
  return usageError(
    `Cannot ${operation}: retention would delete restored records of ${topics.join(', ')}`,
    `To keep them, ${remedy}. To let them expire, add --allow-expired`,
  )
}
