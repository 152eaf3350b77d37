import { ReceiveQueue, type Row, type Snapshot, type SnapshotTable } from '@naru/relational'
import { quote, type Session } from '../connection.ts'
import { privilegeErrors } from '../errors.ts'
import { currentPosition } from './binlog-position.ts'
import { Catalog, type TableName } from './catalog.ts'
import { eventSource } from './event-source.ts'
import type { ColumnDefinition } from './mysql-types.ts'
import { openSession, type SourceContext } from './source-config.ts'

const quoteTable = ({ db, name }: TableName) => `${quote(db)}.${quote(name)}`

/** Starts a consistent read while writes are blocked, so that it matches the binlog position. */
export async function takeSnapshot(context: SourceContext): Promise<Snapshot<unknown>> {
  const [locker, reader] = [await openSession(context), await openSession(context)]
  const catalog = new Catalog(context, reader)
  const lockTimeout = Math.ceil(context.config['snapshot.lock.timeout.ms'] / 1000)
  await locker.query('SET lock_wait_timeout = ?', [lockTimeout])
  await reader.query(
    "SET lock_wait_timeout = ?, net_write_timeout = 2147483, max_execution_time = 0, sql_select_limit = DEFAULT, transaction_isolation = 'REPEATABLE-READ'",
    [lockTimeout],
  )
  const names = await blockWrites(locker, catalog)
  await reader.query('START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY')
  const position = await currentPosition(locker)
  // Takes metadata locks, which hold off DDL until the transaction ends.
  for (const name of names) await reader.query(`SELECT 1 FROM ${quoteTable(name)} LIMIT 0`)
  await locker.query('UNLOCK TABLES')
  locker.connection.end()
  const tables: SnapshotTable<unknown>[] = []
  for (const name of names) {
    const description = await catalog.describe(name)
    const select = `SELECT ${description.columns.map(expressionOf).join(', ')} FROM ${quoteTable(name)}`
    tables.push({
      table: catalog.tableOf(name, description),
      source: eventSource(context.config, name, Math.floor(context.clock.now()), position),
      rows: () => streamRows(context, reader, select),
    })
  }
  return { position, tables, release: async () => reader.connection.end() }
}

/** Returns the captured tables. Managed services deny the global lock, but allow table locks. */
async function blockWrites(locker: Session, catalog: Catalog): Promise<TableName[]> {
  try {
    await locker.query('FLUSH TABLES WITH READ LOCK')
    return await catalog.capturedTables()
  } catch (error) {
    if (![1045, ...privilegeErrors].includes((error as { errno: number }).errno)) throw error
    const names = await catalog.capturedTables()
    const locks = names.map((name) => `${quoteTable(name)} READ`)
    if (locks.length > 0) await locker.query(`LOCK TABLES ${locks.join(', ')}`)
    return names
  }
}

/** The server prints a FLOAT with only six digits. */
function expressionOf({ name, type }: ColumnDefinition): string {
  return type.startsWith('float') ? `CAST(${quote(name)} AS DOUBLE)` : quote(name)
}

function streamRows(context: SourceContext, { connection }: Session, sql: string) {
  const queue = new ReceiveQueue<Row<unknown>>(context, connection)
  const sizeOf = (value: unknown) => (value as { length?: number } | null)?.length ?? 8
  const fail = (error: Error) => queue.fail(error)
  // A lost connection is not reported to a query without a callback.
  connection.on('error', fail)
  connection
    .query({ sql, rowsAsArray: true })
    .on('result', (row: unknown[]) =>
      queue.push(
        row,
        row.reduce((sum: number, value) => sum + sizeOf(value), 0),
      ),
    )
    .on('error', fail)
    .on('end', () => {
      connection.off('error', fail)
      queue.end()
    })
  return queue.batches()
}
