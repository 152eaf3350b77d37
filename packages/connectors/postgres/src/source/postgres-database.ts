import {
  abortable,
  ConnectError,
  RetriableError,
  type SourcePosition,
  sleep,
  type TaskContext,
} from '@naru/connect-api'
import {
  type ChangeLog,
  type ChangeSource,
  type ChunkSession,
  LockMonitor,
  type LogCursor,
  type LogState,
  type Snapshot,
  sourceLockOf,
} from '@naru/relational'
import { type Client, disconnect } from '../connection.ts'
import { lostSlotHint } from '../errors.ts'
import { sessionName } from '../session-name.ts'
import { Catalog } from './catalog.ts'
import { ChangeReader } from './change-log.ts'
import { PostgresChunkSession } from './chunk-session.ts'
import { findMissingCommit, readHistory } from './history-queries.ts'
import { afterSnapshot, positionAt, type Resumption, resume } from './log-history.ts'
import { formatLsn, lsnOf, parseLsn } from './lsn.ts'
import { preparePublication } from './publication.ts'
import { ReplicationStream } from './replication-stream.ts'
import type { SourceContext, sourceKeys } from './source-config.ts'
import { openSession } from './source-session.ts'
import { qualifiedName, tableFilter } from './table-list.ts'
import { snapshotTables } from './table-snapshot.ts'

const endOfLog = `CASE WHEN pg_is_in_recovery()
  THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_insert_lsn() END`

const slotReleaseTimeoutMs = 10_000
/** A busy server always has open transactions, and waiting for those is not worth a report. */
const reportedWaitMs = 3000

const blockersQuery = `
  SELECT pid, usename AS user, application_name AS application
  FROM unnest(pg_blocking_pids($1)) pid LEFT JOIN pg_stat_activity USING (pid)`

interface Slot {
  readonly isActive: boolean
  readonly confirmed: bigint
  readonly isInvalidated: boolean
  /** Undefined before PostgreSQL 17. */
  readonly isFailover: boolean | undefined
}

/**
 * The transactions that committed before a position's `lsn` have been read. log-history.ts explains
 * its other fields.
 */
export class PostgresDatabase implements ChangeSource<string> {
  unmatchedExclusions: readonly string[] = []
  readonly #context: SourceContext
  readonly #client: Client
  readonly #catalog: Catalog
  readonly #slotName: string
  /** The stored position in this server's history, once `findGap` has found it there. */
  #resumed: SourcePosition | undefined

  static async connect(context: SourceContext): Promise<PostgresDatabase> {
    const client = await openSession(context)
    const [{ wal_level: level }] = (await client.query('SHOW wal_level')).rows
    if (level !== 'logical') {
      const hint = 'Set wal_level = logical and restart the server.'
      throw new ConnectError(`wal_level must be logical, got ${level}`, { hint })
    }
    const lock = sourceLockOf(context.config['topic.prefix'])
    await client.query('SELECT pg_try_advisory_lock_shared($1)', [lock])
    const database = new PostgresDatabase(context, client)
    if (context.config['snapshot.mode'] !== 'initial_only') {
      await preparePublication(context, client)
      if (context.config['slot.drop.on.stop']) context.resources.defer(() => database.#dropSlot())
    }
    database.unmatchedExclusions = await database.#catalog.reportFilters()
    return database
  }

  private constructor(context: SourceContext, client: Client) {
    this.#context = context
    this.#client = client
    this.#catalog = new Catalog(context, client)
    this.#slotName = context.config['slot.name']
  }

  async now(): Promise<number> {
    const select = 'SELECT extract(epoch FROM clock_timestamp()) * 1000 AS ms'
    return Number((await this.#client.query(select)).rows[0].ms)
  }

  async findGap(offset: SourcePosition): Promise<ConnectError | undefined> {
    const session = await openSession(this.#context, { replication: 'database' })
    try {
      const resumption = await this.#resume(session, offset)
      if (resumption instanceof ConnectError) return resumption
      if (resumption.expected.length > 0) await this.#waitForSlot(this.#context.signal)
      const missing = await findMissingCommit(this.#context, session, resumption.expected)
      if (missing !== undefined) {
        const commit = `the delivered transaction at ${formatLsn(missing.lsn)}`
        return this.#gap(`belongs to a restored or promoted server, whose log lacks ${commit}`)
      }
      this.#resumed = resumption.position
      return undefined
    } finally {
      disconnect(session)
    }
  }

  async #resume(session: Client, offset: SourcePosition): Promise<Resumption | ConnectError> {
    const slot = await this.#findSlot()
    if (slot === undefined) return this.#gap('no longer exists')
    if (slot.isInvalidated) {
      return this.#gap('was invalidated by the server; see max_slot_wal_keep_size')
    }
    const log = { confirmed: slot.confirmed, end: await this.#endOfLog() }
    const resumption = resume(offset, await readHistory(session), log)
    return typeof resumption === 'string' ? this.#gap(resumption) : resumption
  }

  #gap(reason: string): ConnectError {
    return new ConnectError(`Replication slot ${this.#slotName} ${reason}`, { hint: lostSlotHint })
  }

  async initialPosition(): Promise<SourcePosition> {
    const slot = await this.#usableSlot()
    const session = await openSession(this.#context, { replication: 'database' })
    const create = () => this.#createSlot(session, false, 'NOEXPORT_SNAPSHOT')
    const lsn = slot?.confirmed ?? parseLsn((await create()).consistent_point)
    const history = await readHistory(session)
    disconnect(session)
    return positionAt(history, lsn)
  }

  /** Only a new slot exports a snapshot, so a temporary one stands in if the slot exists. */
  async snapshot(): Promise<Snapshot<string>> {
    const isTemporary =
      this.#context.config['snapshot.mode'] === 'initial_only' ||
      (await this.#usableSlot()) !== undefined
    const exporter = await openSession(this.#context, { replication: 'database' })
    // Any later command would end the exported snapshot.
    const history = await readHistory(exporter)
    const created = await this.#createSlot(exporter, isTemporary, 'EXPORT_SNAPSHOT')
    const reader = await openSession(this.#context)
    await reader.query('BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY')
    await reader.query(`SET TRANSACTION SNAPSHOT ${reader.escapeLiteral(created.snapshot_name)}`)
    disconnect(exporter)
    const lsn = parseLsn(created.consistent_point)
    const monitor = await this.#monitorLocks(reader)
    const catalog = this.#catalog.on(reader)
    const tables = await snapshotTables(this.#context, reader, catalog, lsn).catch(monitor.rethrow)
    const release = async () => {
      monitor[Symbol.dispose]()
      disconnect(reader)
    }
    return { position: positionAt(history, lsn), tables, monitor, release }
  }

  withSnapshot(offset: SourcePosition, snapshot: SourcePosition): SourcePosition {
    return afterSnapshot(offset, this.#resumed, lsnOf(snapshot))
  }

  async listTables(): Promise<string[]> {
    const filter = tableFilter(this.#context.config)
    const tables = await this.#catalog.capturedTables()
    return tables.map((table) => qualifiedName(filter(table, table.ancestors) ?? table))
  }

  async openLog(log: LogState): Promise<ChangeLog> {
    const { cursor } = log
    const client = await openSession(this.#context, { replication: 'database' })
    await this.#waitForSlot(this.#context.signal)
    // The server would silently start at the slot's position if it has moved during the snapshot.
    const resumption = await this.#resume(client, cursor.offset)
    if (resumption instanceof ConnectError) throw resumption
    cursor.advance(resumption.position)
    if (this.#context.config['slot.failover']) await this.#enableFailover(client)
    const stream = await ReplicationStream.open(this.#context, client, lsnOf(cursor.position))
    return {
      batches: new ChangeReader(this.#context, stream, this.#client, this.#catalog, log).read(),
      acknowledge: (position) => stream.acknowledge(lsnOf(position)),
    }
  }

  async openChunks(cursor: LogCursor): Promise<ChunkSession<string>> {
    return new PostgresChunkSession(this.#context, await openSession(this.#context), cursor)
  }

  execute(statement: string): Promise<unknown> {
    return this.#client.query(statement)
  }

  /**
   * The server first waits for every open transaction that has written, in any of its databases.
   * All tables are reported as waiting meanwhile.
   */
  async #createSlot(session: Client, isTemporary: boolean, option: string) {
    const { clock, reportTable } = this.#context
    const [{ pid }] = (await session.query('SELECT pg_backend_pid() AS pid')).rows
    const slot = isTemporary ? `naru_snapshot_${pid} TEMPORARY` : `"${this.#slotName}"`
    const ended = new AbortController()
    const creation = session.query(`CREATE_REPLICATION_SLOT ${slot} LOGICAL pgoutput ${option}`)
    const end = () => ended.abort()
    creation.then(end, end)
    let tables: string[] | undefined
    await sleep(clock, reportedWaitMs, ended.signal)
    for (; !ended.signal.aborted; await sleep(clock, reportedWaitMs, ended.signal)) {
      const [blocker] = (await this.#client.query(blockersQuery, [pid])).rows
      if (blocker === undefined) continue
      const reason = `Waiting for the open transaction of ${sessionName(blocker)}`
      const remedy = 'None is needed: the source creates its replication slot after that.'
      tables ??= await this.listTables()
      for (const table of tables) reportTable(table, { state: 'WAITING', reason, remedy })
    }
    for (const table of tables ?? []) reportTable(table, undefined)
    return (await creation).rows[0]
  }

  async #monitorLocks(reader: Client): Promise<LockMonitor> {
    const [{ pid }] = (await reader.query('SELECT pg_backend_pid() AS pid')).rows
    const blocked = 'SELECT FROM pg_locks WHERE NOT granted AND $1 = ANY (pg_blocking_pids(pid))'
    return new LockMonitor(this.#context, {
      isBlocking: async () => (await this.#client.query(blocked, [pid])).rowCount !== 0,
      terminate: () => this.#client.query('SELECT pg_terminate_backend($1)', [pid]),
    })
  }

  async #enableFailover(replication: Client): Promise<void> {
    const isFailover = (await this.#findSlot())?.isFailover
    if (isFailover === undefined) throw new ConnectError('slot.failover requires PostgreSQL 17')
    const [{ synchronized_standby_slots: standbys }] = (
      await this.#client.query('SHOW synchronized_standby_slots')
    ).rows
    if (standbys === '') {
      const hint = 'Set synchronized_standby_slots, or a failover can leave a gap.'
      this.#context.logger.warn('standby-not-awaited', { slot: this.#slotName, hint })
    }
    if (isFailover) return
    await replication.query(`ALTER_REPLICATION_SLOT "${this.#slotName}" (FAILOVER true)`)
  }

  /** Runs after the replication connection has closed. A task that fails keeps its slot. */
  async #dropSlot(): Promise<void> {
    if (!this.#context.signal.aborted) return
    const timeout = AbortSignal.timeout(slotReleaseTimeoutMs)
    await abortable(this.#waitForSlot(timeout), timeout)
    const drop = `SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots
      WHERE slot_name = $1`
    await abortable(this.#client.query(drop, [this.#slotName]), timeout)
  }

  /** The server may not have noticed yet that the previous task has disconnected. */
  async #waitForSlot(signal: AbortSignal): Promise<void> {
    const { clock } = this.#context
    const deadline = clock.monotonic() + slotReleaseTimeoutMs
    while (!signal.aborted && clock.monotonic() < deadline && (await this.#findSlot())?.isActive) {
      await sleep(clock, 100, signal)
    }
  }

  async #endOfLog(): Promise<bigint> {
    const { rows } = await this.#client.query(`SELECT ${endOfLog} AS lsn`)
    return parseLsn(rows[0].lsn)
  }

  async #findSlot(): Promise<Slot | undefined> {
    const select = 'SELECT * FROM pg_replication_slots WHERE slot_name = $1'
    const [slot] = (await this.#client.query(select, [this.#slotName])).rows
    if (slot === undefined) return undefined
    const subject = `Replication slot ${this.#slotName}`
    if (slot.plugin !== 'pgoutput' || slot.database !== this.#context.config['database.dbname']) {
      const message = `${subject} has plugin ${slot.plugin} and database ${slot.database}`
      throw new ConnectError(message, { hint: 'Choose another slot.name.' })
    }
    const isInvalidated = slot.wal_status === 'lost'
    if (slot.confirmed_flush_lsn === null && !isInvalidated) {
      throw new RetriableError(`${subject} is still being created`)
    }
    return {
      confirmed: parseLsn(slot.confirmed_flush_lsn ?? '0/0'),
      isActive: slot.active,
      isInvalidated,
      isFailover: slot.failover,
    }
  }

  /** An invalidated slot can never be read again, and only blocks its name. */
  async #usableSlot(): Promise<Slot | undefined> {
    const slot = await this.#findSlot()
    if (!slot?.isInvalidated) return slot
    await this.#client.query('SELECT pg_drop_replication_slot($1)', [this.#slotName])
    return undefined
  }
}

/** The WAL that the server cannot remove because of the slot. Zero if there is no slot. */
export async function retainedBytes(context: TaskContext<typeof sourceKeys>): Promise<number> {
  const client = await openSession(context)
  const select = `SELECT ${endOfLog} - restart_lsn AS bytes FROM pg_replication_slots
    WHERE slot_name = $1`
  const { rows } = await client.query(select, [context.config['slot.name']])
  await client.end()
  return Number(rows[0]?.bytes ?? 0)
}
