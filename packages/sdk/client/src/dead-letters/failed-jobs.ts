import { contentBytes, deadLetterOf, jobNameOf } from './dead-letter.ts'
import type { DeadLetterLog } from './dead-letter-log.ts'
import type { FailedJob, FailedJobs, FailedJobsOptions } from './options.ts'
import { isInterruption } from './waiting.ts'

export async function listFailedJobs(
  log: DeadLetterLog,
  { includeRedriven = false, limit = 100, maxBytes = 8 << 20, signal }: FailedJobsOptions,
): Promise<FailedJobs> {
  const { topic, groupId } = log
  const jobs: FailedJob[] = []
  let bytes = 0
  try {
    for (const { partition, start, next, end, marked } of await log.ranges()) {
      for await (const record of log.read(partition, includeRedriven ? start : next, end)) {
        const letter = deadLetterOf(record, groupId)
        const { offset } = record
        const isRedriven = offset < next || marked.has(offset)
        if (letter === undefined || (isRedriven && !includeRedriven)) continue
        if (jobs.length >= limit || bytes > maxBytes) return { topic, jobs, isComplete: false }
        const position = { topic, partition, offset }
        jobs.push({ ...letter, name: jobNameOf(letter, position), letter: position, isRedriven })
        bytes += contentBytes(record)
      }
    }
  } catch (error) {
    if (!isInterruption(error, signal)) throw error
    return { topic, jobs, isComplete: false }
  }
  return { topic, jobs, isComplete: true }
}
