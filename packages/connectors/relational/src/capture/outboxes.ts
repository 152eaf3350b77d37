/**
 * Gets every message of an *outbox* to its topic in order, or fails the task. An outbox is a table
 * whose inserts a transform turns into messages.
 *
 * A reload is no remedy for an outbox: it would follow later messages, and the application may have
 * deleted the rows. Rows that the log lacks are therefore sent by a snapshot, before the log
 * continues. An outbox is *late* if it was written while the filters included it and the log did
 * not. Only the user can know whether it still has all of those messages.
 */
import { ConnectError, RetriableError } from '@naru/connect-api'
import { type CaptureContext, isSignalTable } from './capture-config.ts'
import type { CapturedTable, Row } from './captured-table.ts'
import { changeTopic } from './names.ts'
import { overrideOf } from './select-overrides.ts'
import type { SnapshotTable } from './snapshot-events.ts'

type Context = Pick<CaptureContext, 'config' | 'isOutbox'>

export const lateOutboxKey = 'naru.outbox.late.handling.mode'

export function isOutbox({ config, isOutbox: test }: Context, table: string): boolean {
  return test?.(changeTopic(config, table)) === true && !isSignalTable(config, table)
}

/**
 * The columns by which a snapshot must sort an outbox. A table does not record the order of its
 * commits, but a key that ends with an integer, such as a serial id or a version, follows it.
 */
export function outboxOrder<Raw>(
  context: Context,
  { name, primaryKey, shape }: CapturedTable<Raw>,
): readonly string[] | undefined {
  if (!isOutbox(context, name) || overrideOf(context.config, name) !== undefined) return undefined
  const last = shape.columns.find((column) => column.name === primaryKey.at(-1))
  return /^(int\d+|decimal\d*,0)( |$)/.test(last?.type ?? '') ? primaryKey : undefined
}

/** Returns tables that fail, before their first row, if they are outboxes in an unknown order. */
export function requireOrder<Raw>(
  context: Context,
  tables: readonly SnapshotTable<Raw>[],
): SnapshotTable<Raw>[] {
  const counts = new Map<string, number>()
  async function* singleRow(from: SnapshotTable<Raw>) {
    const { name } = from.table
    const held: Row<Raw>[] = []
    for await (const rows of from.rows()) {
      counts.set(name, (counts.get(name) ?? 0) + rows.length)
      if ((counts.get(name) as number) > 1) throw unorderedError(name)
      held.push(...rows)
    }
    yield held
  }
  return tables.map((from) => {
    const { name } = from.table
    const isFine = from.isSorted || !isOutbox(context, name) || overrideOf(context.config, name)
    return isFine ? from : { ...from, rows: () => singleRow(from) }
  })
}

function unorderedError(table: string): ConnectError {
  const key = 'snapshot.select.statement.overrides'
  return new ConnectError(`Outbox ${table} has messages, and no integer key gives their order`, {
    hint: `Set ${key}=${table}, and ${key}.${table}=SELECT * FROM ${table} ORDER BY a column that grows with each message.`,
  })
}

/** With `snapshot`, the error restarts the task, which begins with that snapshot. */
export function lateOutboxError({ config }: Context, table: string): ConnectError {
  const message = `Outbox ${table} was written before the log had its changes`
  if (config[lateOutboxKey] === 'snapshot') return new RetriableError(message)
  return new ConnectError(message, {
    hint: `Set ${lateOutboxKey}=snapshot to send the messages that it still has. Those that the application has deleted are not sent.`,
  })
}
