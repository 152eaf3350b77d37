/**
 * Keeps an outbox in order if its snapshot is later than the position from which the log continues.
 *
 * The log between the two can have a message whose row is gone, and that precedes rows of the
 * snapshot. So the source reads ahead in the log, and the snapshot omits the messages that are
 * there. What remains is older than all of them, and no message is sent twice.
 *
 * For example, the table has 1, 3 and 4, and the log has the inserts of 2, 3 and 4. The snapshot
 * sends 1, and the log the others.
 */
import { silentLogger } from '@naru/base'
import { abortable, type ConnectRecord, type SourcePosition } from '@naru/connect-api'
import { isStruct, stringifyJson } from '@naru/data'
import type { CaptureContext } from './capture-config.ts'
import type { Row } from './captured-table.ts'
import type { ChangeSource } from './change-source.ts'
import { LogCursor } from './log-cursor.ts'
import { isOutbox } from './outboxes.ts'
import type { SnapshotTable } from './snapshot-events.ts'
import { revisionOf } from './table-revision.ts'
import { TableVersions } from './table-versions.ts'
import { TransactionMetadata } from './transaction-metadata.ts'

/** Opens other connections to the task's database, which belong to `context`. */
export type Reconnect<Raw> = (context: CaptureContext) => Promise<ChangeSource<Raw>>

/** By outbox, the `identityOf` each message. */
type Messages = ReadonlyMap<string, ReadonlySet<string>>

/** Returns tables whose outboxes lack the rows that the log inserts after `start`. */
export function withoutLoggedMessages<Raw>(
  context: CaptureContext,
  reconnect: Reconnect<Raw>,
  start: SourcePosition,
  tables: readonly SnapshotTable<Raw>[],
): SnapshotTable<Raw>[] {
  const outboxes = tables.filter(({ table }) => isOutbox(context, table.name))
  let logged: Messages | undefined
  async function* unlogged(from: SnapshotTable<Raw>) {
    const isUnlogged = (row: Row<Raw>) => {
      const events: ConnectRecord[] = []
      from.table.read(events, row, from.source)
      // A row without an event is invalid, and has just been reported.
      return events.some((event) => !logged?.get(from.table.name)?.has(identityOf(event)))
    }
    for await (const rows of from.rows()) {
      if (rows.length > 0) logged ??= await readAhead(context, reconnect, start, outboxes)
      yield rows.filter(isUnlogged)
    }
  }
  return tables.map((it) => (outboxes.includes(it) ? { ...it, rows: () => unlogged(it) } : it))
}

/** Reads the log up to its present end. Stores, acknowledges and reports nothing. */
async function readAhead<Raw>(
  task: CaptureContext,
  reconnect: Reconnect<Raw>,
  start: SourcePosition,
  outboxes: readonly SnapshotTable<Raw>[],
): Promise<Messages> {
  const { config, signal } = task
  await using resources = task.resources.use(new AsyncDisposableStack())
  const ignore = () => {}
  const context: CaptureContext = {
    ...task,
    resources,
    logger: silentLogger,
    reportTable: ignore,
    reportWarning: ignore,
    reportError: ignore,
    reportDropped: ignore,
  }
  const reader = await abortable(reconnect(context), signal)
  const versions = new TableVersions(context)
  await versions.open()
  const messages = new Map<string, Set<string>>()
  for (const { table, facts } of outboxes) {
    await versions.load(table.name)
    versions.update(table.name, {
      shape: table.shape,
      facts: versions.factsOf(table.name) ?? facts,
    })
    messages.set(table.name, new Set())
  }
  const cursor = new LogCursor(start)
  const transactions = new TransactionMetadata(config, start)
  const log = await abortable(reader.openLog({ cursor, transactions, versions }), signal)
  const session = await abortable(reader.openChunks(cursor), signal)
  const isAtEnd = await abortable(session.watermark(), signal)
  for await (const records of log.batches) {
    for (const record of records) {
      const { value } = record.value
      if (isStruct(value) && value['op'] === 'c')
        messages.get(revisionOf(record)?.table ?? '')?.add(identityOf(record))
    }
    // The reader yields at each step while a state is unstored.
    versions.takeOffsets()
    if (await abortable(isAtEnd(), signal)) break
  }
  signal.throwIfAborted()
  return messages
}

function identityOf({ key, value: { value } }: ConnectRecord): string {
  return stringifyJson(key.value ?? (isStruct(value) ? value['after'] : null) ?? null)
}
