/**
 * Decides what a sink does at a *gap*: records that retention deleted before the sink read them.
 * Most sinks log it and continue. A sink that keeps a *copy* of a database table would silently
 * lack rows, so it stops, unless its config explicitly sets `auto.offset.reset`.
 */
import type { Logger } from '@naru/base'
import { type Client, formatPartition, NaruError } from '@naru/client'
import { ConnectError, type PartitionOffset } from '@naru/connect-api'
import type { SinkPlan } from '../config/planner.ts'

const resetKey = 'consumer.override.auto.offset.reset'

/** Whether the sink must not simply continue after records that were deleted. */
export function requiresAllRecords(plan: SinkPlan): boolean {
  const isAccepted = plan.resolved[resetKey] !== undefined
  return !isAccepted && plan.connector.requiresAllRecords?.(plan.config) === true
}

/** The sink needs the records from `position`, and the log starts at `nextOffset`. */
export function gapError(position: PartitionOffset, nextOffset: bigint): ConnectError {
  return new ConnectError(
    `Offsets ${position.offset} to ${nextOffset - 1n} of ${formatPartition(position)} were deleted before the sink read them`,
    {
      hint: `Set ${resetKey}=earliest to continue without them, and run naru connect verify --repair. Consider raising the topic's retention.`,
    },
  )
}

/** A copy would begin after records that it needs. Only a reload or a replay can supply them. */
export class PartialCopyError extends ConnectError {
  constructor(topic: string) {
    super(`The copy was dropped or is new, and lacks the earlier records of ${topic}`, {
      hint: `Stop the sink, reset its offsets and resume it. To continue without those records instead, set ${resetKey}=earliest.`,
    })
  }
}

/**
 * A sink's position is out of range, and it would continue at `nextOffset`. Returns whether it
 * requires the records in between, and otherwise logs the gap.
 */
export function isLoss(
  { plan, logger }: { readonly plan: SinkPlan; readonly logger: Logger },
  position: PartitionOffset,
  nextOffset: bigint,
): boolean {
  const [partition, { offset }] = [formatPartition(position), position]
  // A gap of one offset does not count. A sink does not commit past a final transaction marker, so
  // when an idle topic expires, its log starts one offset after the sink's position.
  if (nextOffset > offset + 1n && requiresAllRecords(plan)) return true
  logger.warn('sink-offset-reset', { partition, from: String(offset), to: String(nextOffset) })
  return false
}

/** Whether the topic has the last record of each key, wherever its log starts. */
export async function keepsEveryKey({ admin }: Client, name: string): Promise<boolean> {
  const [policy] = await admin.configs
    .describe({ kind: 'topic', name }, ['cleanup.policy'])
    .catch((error) => {
      if (!NaruError.is(error)) throw error
      return []
    })
  return policy?.value === 'compact'
}
