/** Starts a consistent read, and finds the binlog position from which no change is missing. */
import { isDeepStrictEqual } from 'node:util'
import { ConnectError, RetriableError, sleep } from '@naru/connect-api'
import { type LockHolder, LockMonitor } from '@naru/relational'
import type { Session } from '../connection.ts'
import { privilegeErrors } from '../errors.ts'
import { type BinlogPosition, currentPosition } from './binlog-position.ts'
import { Catalog, quoteTable } from './catalog.ts'
import { openSession, type SourceContext } from './source-config.ts'
import type { TableName } from './statement.ts'

export interface Start {
  readonly names: readonly TableName[]
  /** The tables that the user may not read, which remain unlocked. */
  readonly denied: ReadonlyMap<TableName, ConnectError>
  readonly position: BinlogPosition
  readonly monitor: LockMonitor
}

interface Sessions {
  /** Reads the rows. */
  readonly reader: Session
  /** Holds locks until the reader has started. */
  readonly locker: Session
}

const lockWaitTimeout = 1205
const noSuchTable = 1146
/** Writes queue behind a lock that is waiting, so an attempt costs the application its timeout. */
const lockRetryDelayMs = 60_000
const probeIntervalMs = 50

const errnoOf = (error: unknown) => (error as { errno?: number }).errno ?? 0

/** `control` is an idle session. The connections that this opens are added to `resources`. */
export async function startSnapshot(
  context: SourceContext,
  control: Session,
  reader: Session,
  resources: DisposableStack,
): Promise<Start> {
  const open = async () =>
    resources.adopt(await openSession(context), ({ connection }) => connection.destroy())
  const [locker, probe] = [await open(), await open()]
  const timeoutSeconds = Math.ceil(context.config['snapshot.lock.timeout.ms'] / 1000)
  for (const session of [reader, locker])
    await session.query('SET lock_wait_timeout = ?', [timeoutSeconds])
  const catalog = new Catalog(context, control)
  const names = await catalog.capturedTables()
  const denied = new Map<TableName, ConnectError>()
  const access = new Catalog(context, locker)
  for (const name of names) {
    const error = await access.checkAccess(name)
    if (error !== undefined) denied.set(name, error)
  }
  const readable = names.filter((name) => !denied.has(name))
  const sessions = { reader, locker }
  const holder = await lockHolder(context, { ...sessions, control, probe }, readable)
  const monitor = resources.use(new LockMonitor(context, holder))
  try {
    const position =
      (await beginWithoutLock(context, sessions, readable)) ??
      (await beginUnderLock(context, sessions, readable))
    // Neither the read nor the log would have the first rows of a table that was just created.
    if (isDeepStrictEqual(names, await catalog.capturedTables()))
      return { names, denied, position, monitor }
  } catch (error) {
    if (errnoOf(error) !== noSuchTable) monitor.rethrow(error)
  }
  throw new RetriableError('A table was created or dropped while the snapshot started')
}

/**
 * Returns undefined if writes must be blocked. MariaDB reports the exact position of a read. On
 * MySQL, the position is just before the read, so the log may repeat changes that the read has.
 *
 * Every transaction before the position must be visible. A GTID counts as executed only then. A
 * file position also covers transactions that are logged but still committing, and the server
 * waits for those before it starts a new file.
 */
async function beginWithoutLock(
  { config, exactlyOnce }: SourceContext,
  { reader, locker }: Sessions,
  names: readonly TableName[],
): Promise<BinlogPosition | undefined> {
  const mode = config['snapshot.locking.mode']
  if (mode === 'minimal' || (mode === '' && exactlyOnce && !reader.isMariaDb)) return undefined
  // Keeps DDL out of the log between the position and the read.
  await begin(locker, names)
  const position = await currentPosition(reader)
  const isVisible =
    reader.isMariaDb ||
    position.gtids !== undefined ||
    (await runIfPermitted(reader, 'FLUSH BINARY LOGS'))
  if (isVisible) await begin(reader, names)
  await locker.query('ROLLBACK')
  if (reader.isMariaDb) {
    const rows = await reader.query("SHOW SESSION STATUS LIKE 'Binlog_snapshot_%'")
    const status = Object.fromEntries(rows.map((row) => [row['Variable_name'], row['Value']]))
    const { Binlog_snapshot_file: file, Binlog_snapshot_position: pos } = status
    return { ...position, file, pos: Number(pos) }
  }
  if (isVisible) return position
  if (mode === '') return undefined
  throw new ConnectError("snapshot.locking.mode=none requires gtid_mode 'ON' or RELOAD", {
    hint: "Grant RELOAD to the connector's user, or remove snapshot.locking.mode.",
  })
}

/** Starts the read while writes are blocked, so that it matches the position exactly. */
async function beginUnderLock(
  { config }: SourceContext,
  { reader, locker }: Sessions,
  names: readonly TableName[],
): Promise<BinlogPosition> {
  const locks = names.map((name) => `${quoteTable(name)} READ`)
  const tables = locks.length > 0 ? `LOCK TABLES ${locks.join(', ')}` : 'DO 0'
  const global = 'FLUSH TABLES WITH READ LOCK'
  const [first, second] =
    config['snapshot.locking.mode'] === 'minimal' ? [global, tables] : [tables, global]
  try {
    if (!(await runIfPermitted(locker, first)) && !(await runIfPermitted(locker, second))) {
      throw new ConnectError('The snapshot needs the privilege RELOAD or LOCK TABLES', {
        hint: "Grant one of them to the connector's user, and restart the task.",
      })
    }
    await begin(reader, names)
  } catch (cause) {
    // The task takes a while to close its connections.
    locker.connection.destroy()
    if (errnoOf(cause) !== lockWaitTimeout) throw cause
    const timeoutMs = config['snapshot.lock.timeout.ms']
    throw new RetriableError(`The snapshot did not get its lock within ${timeoutMs} ms`, {
      cause,
      hint: 'The task tries again in a minute. End the long statements and transactions, or raise snapshot.lock.timeout.ms, for which writes may wait.',
      retryAfterMs: lockRetryDelayMs,
    })
  }
  const position = await currentPosition(locker)
  await locker.query('UNLOCK TABLES')
  return position
}

async function runIfPermitted(session: Session, statement: string): Promise<boolean> {
  try {
    await session.query(statement)
    return true
  } catch (error) {
    if ([1045, ...privilegeErrors].includes(errnoOf(error))) return false
    throw error
  }
}

async function begin(session: Session, names: readonly TableName[]): Promise<void> {
  await session.query('START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY')
  await lockMetadata(session, names)
}

/** Takes shared metadata locks, which hold off DDL until the transaction or the statement ends. */
async function lockMetadata(session: Session, names: readonly TableName[]): Promise<void> {
  const selects = names.map((name) => `SELECT 1 FROM ${quoteTable(name)} WHERE FALSE`)
  while (selects.length > 0) await session.query(selects.splice(0, 100).join(' UNION ALL '))
}

/**
 * Seeing the sessions of others takes the PROCESS privilege. Instead, `probe` queries the tables as
 * the application does: if it has to queue for a lock, then so does the application.
 */
async function lockHolder(
  { clock, signal }: SourceContext,
  { control, probe, reader, locker }: Sessions & Record<'control' | 'probe', Session>,
  names: readonly TableName[],
): Promise<LockHolder> {
  const ids: number[] = []
  for (const session of [probe, reader, locker])
    ids.push(Number((await session.query('SELECT CONNECTION_ID() AS id'))[0]?.['id']))
  await probe.query('SET autocommit = ON')
  const waiting = `SELECT 1 FROM information_schema.PROCESSLIST
    WHERE ID = ${ids[0]} AND STATE = 'Waiting for table metadata lock'`
  return {
    async isBlocking() {
      const probed = lockMetadata(probe, names).then(() => true)
      while (!(await Promise.race([probed, sleep(clock, probeIntervalMs, signal)]))) {
        signal.throwIfAborted()
        if ((await control.query(waiting)).length > 0) return true
      }
      return false
    },
    terminate: () => Promise.all(ids.map((id) => control.query(`KILL ${id}`))),
  }
}
