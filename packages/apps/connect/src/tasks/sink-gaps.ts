/**
 * Decides what a sink does at a gap (decision 0023). Every sink stops at records that were deleted
 * before it read them, unless its config explicitly sets `auto.offset.reset`. A sink that keeps a
 * copy of a database table also needs those that were deleted before the sink was created.
 */
import { type Client, formatPartition, type GapError, NaruError } from '@naru/client'
import { ConnectError, type PartitionOffset } from '@naru/connect-api'
import type { SinkPlan } from '../config/planner.ts'
import type { TaskRun } from './task.ts'

const resetKey = 'consumer.override.auto.offset.reset'

/** Whether the sink keeps copies, and has not been told to accept incomplete ones. */
export function requiresAllRecords(plan: SinkPlan): boolean {
  return !acceptsGaps(plan) && plan.connector.requiresAllRecords?.(plan.config) === true
}

function acceptsGaps(plan: SinkPlan): boolean {
  return plan.resolved[resetKey] !== undefined
}

/** The sink needs the records from `position`, and the log starts at `nextOffset`. */
export function gapError(
  position: PartitionOffset,
  nextOffset: bigint,
  { isCopy = true } = {},
): ConnectError {
  const repair = isCopy ? ', and run naru connect verify --repair' : ''
  return new ConnectError(
    `Offsets ${position.offset} to ${nextOffset - 1n} of ${formatPartition(position)} were deleted before the sink read them`,
    {
      hint: `Set ${resetKey}=earliest to continue without them${repair}. Consider raising the topic's retention.`,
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
 * @param readUpTo The offset up to which the sink's earlier runs have read the partition.
 * @throws GapError if the sink's config asks it to stop at any gap.
 */
export async function isLoss(
  { plan, client }: Pick<TaskRun<SinkPlan>, 'plan' | 'client'>,
  gap: GapError,
  readUpTo: bigint,
): Promise<boolean> {
  if (plan.settings[resetKey] === 'none') throw gap
  if (gap.kind !== 'deleted' || acceptsGaps(plan)) return false
  // An offset that a sink keeps in its target stays before a final transaction marker, and before
  // the records that it has dropped. A copy drops none, so only the marker is harmless there.
  const isMarker = gap.nextOffset === gap.offset + 1n
  if (readUpTo >= gap.nextOffset && (isMarker || !requiresAllRecords(plan))) return false
  return gap.offset > 0n || !(await keepsEveryKey(client, gap.topic))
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
