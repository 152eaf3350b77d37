import { abortable, type SourceBatch } from '@naru/connect-api'
import { type CaptureContext, takesSnapshots } from './capture-config.ts'
import { lateOutboxError, lateOutboxKey, requireOrder } from './outboxes.ts'
import { type Snapshot, snapshotEvents } from './snapshot-events.ts'
import { interruptibleTables } from './snapshot-locks.ts'
import type { TableVersions } from './table-versions.ts'

/** The outboxes that have rows which the log lacks (outboxes.ts), at the start of a task. */
export function dueBacklogs(context: CaptureContext, versions: TableVersions): Set<string> {
  const mode = context.config[lateOutboxKey]
  const due = new Set<string>()
  for (const table of versions.names) {
    requireOrder(context, versions.stateOf(table))
    const { backlog } = versions.stateOf(table) ?? {}
    if (backlog === 'late' && mode === 'fail') throw lateOutboxError(context, table)
    if (backlog === 'late' && mode === 'skip') versions.onLateRows(table)
    else if (backlog === 'late' || backlog === 'added') due.add(table)
    else if (backlog === 'unordered' && takesSnapshots(context.config)) due.add(table)
    else if (backlog === 'unordered') versions.update(table, { backlog: null })
  }
  return due
}

/** Sends a snapshot of outboxes, and releases it. The caller must commit `versions` afterwards. */
export async function* sendBacklogs<Raw>(
  context: CaptureContext,
  snapshot: Snapshot<Raw>,
  versions: TableVersions,
): AsyncGenerator<SourceBatch> {
  const { logger, signal } = context
  const tables = interruptibleTables(context, snapshot.tables, snapshot.monitor, new Set())
  logger.info('snapshot-started', { tables: tables.length })
  for await (const records of snapshotEvents(tables))
    yield { records: versions.topics.route(records) }
  await abortable(snapshot.release(), signal)
  logger.info('snapshot-completed')
}
