import { ConnectError, type ConnectRecord } from '@naru/connect-api'
import {
  overrideOf,
  reportUnusedOverrides,
  type Snapshot,
  type SnapshotTable,
  widenRows,
} from '@naru/relational'
import { noTimeout, type Session } from '../connection.ts'
import { privilegeErrors } from '../errors.ts'
import { streamRows } from '../query-stream.ts'
import { type BinlogPosition, currentPosition } from './binlog-position.ts'
import { Catalog, quoteTable } from './catalog.ts'
import { factsOf } from './ddl-follower.ts'
import { eventSource } from './event-source.ts'
import { schemaChange } from './schema-changes.ts'
import { selectAll } from './select-all.ts'
import { openSession, type SourceContext } from './source-config.ts'
import type { TableName } from './statement.ts'

export async function takeSnapshot(context: SourceContext): Promise<Snapshot<unknown>> {
  const { config, clock } = context
  const reader = await openSession(context)
  const catalog = new Catalog(context, reader)
  await reader.query(`SET lock_wait_timeout = ?, net_write_timeout = 2147483 ${noTimeout}`, [
    lockTimeoutOf(context),
  ])
  await reader.query('SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ')
  const { names, position } =
    config['snapshot.locking.mode'] === 'none'
      ? await beginWithoutLock(reader, catalog)
      : await beginUnderLock(context, reader, catalog)
  const tables: SnapshotTable<unknown>[] = []
  const schemaChanges: ConnectRecord[] = []
  for (const name of names) {
    const description = await catalog.describe(name)
    const { columns } = description
    const source = eventSource(config, name, Math.floor(clock.now()), position)
    const override = overrideOf(config, `${name.db}.${name.name}`)
    const available = override === undefined ? undefined : await columnsOf(reader, override)
    const selected = columns.filter((column) => available?.has(column.name.toLowerCase()) ?? true)
    const select = selectAll(override ?? quoteTable(name), selected)
    tables.push({
      table: catalog.tableOf(name, description),
      source,
      facts: factsOf(description),
      rows: () => widenRows(streamRows(context, reader, select), selected, columns),
    })
    if (!config['include.schema.changes']) continue
    const [definition] = await reader.query(`SHOW CREATE TABLE ${quoteTable(name)}`)
    const ddl = definition?.['Create Table'] as string
    const change = { type: 'CREATE', table: name } as const
    const marked = { ...source, snapshot: 'true' }
    schemaChanges.push(schemaChange(context, marked, ddl, change, description))
  }
  reportUnusedOverrides(
    context,
    names.map(({ db, name }) => `${db}.${name}`),
  )
  return { position, tables, schemaChanges, release: async () => reader.connection.end() }
}

async function columnsOf({ connection }: Session, from: string): Promise<Set<string>> {
  const options = { sql: `SELECT * FROM ${from} LIMIT 0`, rowsAsArray: true }
  const [, fields] = await connection.promise().query(options)
  return new Set(fields.map(({ name }) => name.toLowerCase()))
}

interface Start {
  readonly names: readonly TableName[]
  readonly position: BinlogPosition
}

const lockTimeoutOf = ({ config }: SourceContext) =>
  Math.ceil(config['snapshot.lock.timeout.ms'] / 1000)

/** Starts a consistent read while writes are blocked, so that it matches the binlog position. */
async function beginUnderLock(
  context: SourceContext,
  reader: Session,
  catalog: Catalog,
): Promise<Start> {
  const locker = await openSession(context)
  await locker.query('SET lock_wait_timeout = ?', [lockTimeoutOf(context)])
  const names = await blockWrites(locker, catalog)
  await begin(reader, names)
  const position = await currentPosition(locker)
  await locker.query('UNLOCK TABLES')
  locker.connection.end()
  return { names, position }
}

/**
 * Starts a consistent read just after the position, so the log may repeat changes that the read
 * has. A GTID counts as executed only once its rows are visible. A file position can be ahead of
 * them, which would lose them.
 */
async function beginWithoutLock(reader: Session, catalog: Catalog): Promise<Start> {
  const position = await currentPosition(reader)
  if (position.gtids === undefined) {
    throw new ConnectError("snapshot.locking.mode=none requires gtid_mode 'ON'", {
      hint: 'Without GTIDs or a lock, a snapshot can miss the transactions that are committing.',
    })
  }
  const names = await catalog.capturedTables()
  await begin(reader, names)
  return { names, position }
}

async function begin(reader: Session, names: readonly TableName[]): Promise<void> {
  await reader.query('START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY')
  // Takes metadata locks, which hold off DDL until the transaction ends.
  for (const name of names) await reader.query(`SELECT 1 FROM ${quoteTable(name)} LIMIT 0`)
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
