/**
 * Decides what a sink does at a gap (decision 0023). Most sinks log it and continue. A sink that
 * keeps a copy of a database table would silently lack rows after deleted records, so it stops
 * there, unless its config explicitly sets `auto.offset.reset`.
 */
import { type Client, formatPartition, type GapError, NaruError } from '@naru/client'
import { ConnectError, type PartitionOffset } from '@naru/connect-api'
import type { SinkPlan } from '../config/planner.ts'
import type { TaskRun } from './task.ts'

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
 * Where a new sink starts. With `earliest`, a copy would commit the start of the log, and never
 * learn that the records before it are gone. At offset 0, every owner of the partition finds a gap.
 */
export function startPositionOf(plan: SinkPlan) {
  return requiresAllRecords(plan) ? 0n : plan.settings[resetKey]
}

/**
 * Resolves with whether the sink requires the records in a gap. Otherwise, it may continue.
 * @throws GapError if the sink's config asks it to stop at any gap.
 */
export async function isLoss(
  { plan, client }: Pick<TaskRun<SinkPlan>, 'plan' | 'client'>,
  gap: GapError,
): Promise<boolean> {
  if (plan.settings[resetKey] === 'none') throw gap
  if (gap.kind !== 'deleted' || !requiresAllRecords(plan)) return false
  if (gap.offset === 0n) return !(await keepsEveryKey(client, gap.topic))
  // A gap of one offset does not count. An offset that a sink keeps in its target is before a final
  // transaction marker, so when an idle topic expires, its log starts one offset later.
  return gap.nextOffset > gap.offset + 1n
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
