import type { Logger } from '@naru/base'
import { formatPartition } from '@naru/client'
import { ConnectError, type PartitionOffset } from '@naru/connect-api'
import type { SinkPlan } from '../config/planner.ts'

const resetKey = 'consumer.override.auto.offset.reset'

/**
 * Reports that a sink's position is out of range, and that it would continue at `nextOffset`.
 * @throws ConnectError if the sink requires the records in between.
 */
export function reportGap(
  { plan, logger }: { readonly plan: SinkPlan; readonly logger: Logger },
  position: PartitionOffset,
  nextOffset: bigint,
): void {
  const [partition, { offset }] = [formatPartition(position), position]
  // A sink does not commit past a transaction marker, so an idle topic can expire one offset ahead.
  const hasLostRecords = nextOffset > offset + 1n
  const isAccepted = plan.resolved[resetKey] !== undefined
  if (hasLostRecords && !isAccepted && plan.connector.requiresAllRecords?.(plan.config)) {
    throw new ConnectError(
      `Offsets ${offset} to ${nextOffset - 1n} of ${partition} were deleted before the sink read them`,
      {
        hint: `Set ${resetKey}=earliest to continue without them, and run naru connect verify --repair. Consider raising the topic's retention.`,
      },
    )
  }
  logger.warn('sink-offset-reset', { partition, from: String(offset), to: String(nextOffset) })
}
