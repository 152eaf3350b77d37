import { abortable, type SourceBatch } from '@naru/connect-api'
import type { CaptureContext } from './capture-config.ts'
import { lateOutboxError, lateOutboxKey, requireOrder } from './outboxes.ts'
import { type Snapshot, type SnapshotTable, snapshotEvents } from './snapshot-events.ts'
import { interruptibleTables } from './snapshot-locks.ts'
import type { TableVersions } from './table-versions.ts'

/**
 * Sends the rows that the log lacks (outboxes.ts), at the start of a task. The log then continues
 * from its stored position, so it loses no message, but repeats those that are in both.
 * The caller must commit `versions` afterwards.
 */
export async function* sendBacklogs<Raw>(
  context: CaptureContext,
  source: { snapshot(): Promise<Snapshot<Raw>> },
  versions: TableVersions,
): AsyncGenerator<SourceBatch> {
  const { config, exactlyOnce, logger, signal } = context
  const mode = config[lateOutboxKey]
  const due = new Set<string>()
  for (const table of versions.names) {
    const { backlog } = versions.stateOf(table) ?? {}
    if (backlog === 'late' && mode === 'fail') throw lateOutboxError(context, table)
    if (backlog === 'late' && mode === 'skip') versions.onLateRows(table)
    else if (backlog === 'late' || backlog === 'added') due.add(table)
  }
  if (due.size === 0) return
  const snapshot = await abortable(source.snapshot(), signal)
  const outboxes = snapshot.tables.filter(({ table }) => due.has(table.name))
  for (const { table, facts } of outboxes) {
    versions.update(table.name, { shape: table.shape, facts })
    versions.stamp(table)
  }
  // Repeated messages would break the promise of exactly-once delivery, so they take consent.
  async function* refusing(from: SnapshotTable<Raw>) {
    for await (const rows of from.rows()) {
      if (rows.length > 0) throw lateOutboxError(context, from.table.name)
      yield rows
    }
  }
  const isRefused = exactlyOnce && mode === 'fail'
  const allowed = outboxes.map((it) => (isRefused ? { ...it, rows: () => refusing(it) } : it))
  const ordered = requireOrder(context, allowed)
  const tables = interruptibleTables(context, ordered, snapshot.monitor, new Set())
  logger.info('snapshot-started', { tables: tables.length })
  for await (const records of snapshotEvents(tables))
    yield { records: versions.topics.route(records) }
  await abortable(snapshot.release(), signal)
  for (const table of due) versions.update(table, { backlog: null })
  logger.info('snapshot-completed')
}
