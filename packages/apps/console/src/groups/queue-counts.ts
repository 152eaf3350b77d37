import type { Clock } from '@naru/base'
import type { ReadBudget } from '@naru/client/internal'
import { exactValue, measured, sumOf } from '@naru/monitoring'
import type { Caller } from '@naru/service-kit'
import type { QueueCounts } from '../api-types.ts'

/** No fetch starts after this time, and the delayed jobs are then a lower bound. */
const maxReadMs = 2000

/** The totals of `admin.queues.describe`, within the console's limits on memory and time. */
export async function countJobs(
  caller: Caller,
  groupId: string,
  { clock, budget }: { clock: Clock; budget: ReadBudget },
): Promise<QueueCounts> {
  const { groups, queues } = caller.client.admin
  const lags = await groups.lag(groupId)
  if (lags.length === 0) return { depth: undefined, delayed: null, deleted: 0 }
  const readable = await caller.allowedTopics('READ', [...new Set(lags.map(({ topic }) => topic))])
  const deadlineMs = clock.monotonic() + maxReadMs
  const mayRead = (topic: string) => readable.has(topic) && clock.monotonic() < deadlineMs
  const depths = await queues.depthsOf(groupId, lags, { budget, mayRead })
  return {
    depth: exactValue(sumOf(depths.map(({ depth }) => measured(depth)))),
    delayed: sumOf(
      depths.map(({ delayed, isDelayedExact: isExact }) => ({ value: Number(delayed), isExact })),
    ),
    deleted: lags.reduce((sum, { deleted }) => sum + Number(deleted ?? 0n), 0),
  }
}
