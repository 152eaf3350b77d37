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
import { type CaptureContext, isSignalTable, takesSnapshots } from './capture-config.ts'
import type { CapturedTable, Row } from './captured-table.ts'
import { changeTopic } from './names.ts'
import { overrideOf } from './select-overrides.ts'
import type { SnapshotTable } from './snapshot-events.ts'
import type { TableState } from './table-state.ts'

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

/**
 * Reads the outboxes that have no known order, which may have one row each, before anything is
 * sent. Returns the tables to send, or the name of an outbox with more rows.
 */
export async function inKnownOrder<Raw>(
  context: Context,
  tables: readonly SnapshotTable<Raw>[],
): Promise<SnapshotTable<Raw>[] | string> {
  const counts = new Map<string, number>()
  const ordered: SnapshotTable<Raw>[] = []
  for (const from of tables) {
    const { name } = from.table
    if (from.isSorted || !isOutbox(context, name) || overrideOf(context.config, name)) {
      ordered.push(from)
      continue
    }
    const held: Row<Raw>[] = []
    let failure: { error: unknown } | undefined
    try {
      for await (const rows of from.rows()) {
        counts.set(name, (counts.get(name) ?? 0) + rows.length)
        if ((counts.get(name) as number) > 1) return name
        held.push(...rows)
      }
    } catch (error) {
      // The reader of `rows` knows what an error means, as after a release of the locks.
      failure = { error }
    }
    async function* rows() {
      if (failure) throw failure.error
      yield held
    }
    ordered.push({ ...from, rows })
  }
  return ordered
}

/**
 * The application may delete the messages that have failed the task, so a restart cannot check.
 * @throws ConnectError if that failure is stored, and the config still gives no order.
 */
export function requireOrder(context: Context, state: TableState | undefined): void {
  if (state?.backlog !== 'unordered' || !takesSnapshots(context.config)) return
  const { table } = state
  if (isOutbox(context, table) && !overrideOf(context.config, table)) throw unorderedError(table)
}

export function unorderedError(table: string): ConnectError {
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
