import { ConnectError, type SourcePosition } from '@naru/connect-api'
import {
  type ChangeLog,
  type ChangeSource,
  type ChunkSession,
  type LogCursor,
  type LogState,
  type Snapshot,
  sourceLockOf,
} from '@naru/relational'
import type { Session } from '../connection.ts'
import { lostBinlogHint } from '../errors.ts'
import { BinlogHistory } from './binlog-history.ts'
import {
  type BinlogPosition,
  binlogPosition,
  currentPosition,
  findMissing,
  serverIdentity,
  snapshotAhead,
  withSnapshot,
} from './binlog-position.ts'
import { Binlog } from './binlog-stream.ts'
import { HiddenActions } from './cascades/hidden-actions.ts'
import { SnapshotView } from './cascades/snapshot-view.ts'
import { Catalog, qualifiedName } from './catalog.ts'
import { openChunkSession } from './chunk-session.ts'
import { openLog } from './open-log.ts'
import { openSession, type SourceContext } from './source-config.ts'
import { takeSnapshot } from './table-snapshot.ts'

const requiredSettings = {
  log_bin: 'ON',
  binlog_format: 'ROW',
  binlog_row_image: 'FULL',
  binlog_row_metadata: 'FULL',
  binlog_row_value_options: '',
  log_bin_compress: 'OFF',
}

export class MySqlDatabase implements ChangeSource<unknown> {
  unmatchedExclusions: readonly string[] = []
  readonly #context: SourceContext
  readonly #session: Session
  /** Whether the server stores the names of databases and tables in lower case. */
  readonly #foldsNames: boolean
  readonly #history: BinlogHistory
  readonly #hidden: HiddenActions
  #view: SnapshotView | undefined

  static async connect(context: SourceContext): Promise<MySqlDatabase> {
    const session = await openSession(context)
    const names = [...Object.keys(requiredSettings), 'version', 'lower_case_table_names']
    const rows = await session.query('SHOW GLOBAL VARIABLES WHERE Variable_name IN (?)', [names])
    const settings = Object.fromEntries(rows.map((row) => [row['Variable_name'], row['Value']]))
    if (/^(5\.|10\.(\d|10)\.)/.test(settings.version)) {
      const expected = 'MySQL 8.0, MariaDB 10.11 or later'
      throw new ConnectError(`The server must be ${expected}, got ${settings.version}`)
    }
    for (const [name, expected] of Object.entries(requiredSettings)) {
      if ((settings[name] ?? expected) === expected) continue
      throw new ConnectError(`${name} must be '${expected}', got '${settings[name]}'`, {
        hint: `Set ${name} in the server's configuration, and reconnect the sessions that write.`,
      })
    }
    const lock = `naru.source.${sourceLockOf(context.config['topic.prefix'])}`
    // Galera can refuse named locks, and capture does not depend on this one.
    await session
      .query('DO GET_LOCK(?, 0)', [lock])
      .catch((err) => context.logger.warn('source-lock-refused', { err }))
    const database = new MySqlDatabase(context, session, settings.lower_case_table_names === '1')
    database.unmatchedExclusions = await new Catalog(context, session).reportUnmatchedFilters()
    return database
  }

  private constructor(context: SourceContext, session: Session, foldsNames: boolean) {
    this.#context = context
    this.#session = session
    this.#foldsNames = foldsNames
    this.#history = new BinlogHistory(session, new Binlog(context, session))
    this.#hidden = new HiddenActions(context)
  }

  async now(): Promise<number> {
    const [row] = await this.#session.query('SELECT UNIX_TIMESTAMP(NOW(3)) * 1000 AS ms')
    return Number(row?.['ms'])
  }

  async findGap(offset: SourcePosition): Promise<ConnectError | undefined> {
    const snapshot = snapshotAhead(offset)
    const reason =
      (await this.#findLoss(binlogPosition(offset))) ??
      (snapshot && (await this.#findLoss(snapshot)))
    return reason ? new ConnectError(reason, { hint: lostBinlogHint }) : undefined
  }

  async #findLoss(position: BinlogPosition): Promise<string | undefined> {
    const missing = await findMissing(this.#session, position)
    return missing ?? (position.mark && this.#history.findFork(position.mark))
  }

  async initialPosition(): Promise<SourcePosition> {
    return this.#history.marked(await currentPosition(this.#session))
  }

  async snapshot(): Promise<Snapshot<unknown>> {
    const readsLog = this.#context.config['snapshot.mode'] !== 'initial_only'
    if (!readsLog) return takeSnapshot(this.#context, this.#session, undefined)
    this.#view = await SnapshotView.connect(this.#context)
    const snapshot = await takeSnapshot(this.#context, this.#session, this.#view)
    return { ...snapshot, position: await this.#history.marked(binlogPosition(snapshot.position)) }
  }

  withSnapshot(offset: SourcePosition, snapshot: SourcePosition): SourcePosition {
    return withSnapshot(offset, snapshot)
  }

  async listTables(): Promise<string[]> {
    return (await new Catalog(this.#context, this.#session).capturedTables()).map(qualifiedName)
  }

  async openLog(log: LogState): Promise<ChangeLog> {
    // An offset that was set by hand, or that has GTIDs, may name no server or another one.
    const origin = await serverIdentity(this.#session)
    const position = { ...binlogPosition(log.cursor.position), origin }
    const marked = position.mark === undefined ? await this.#history.marked(position) : position
    log.cursor.advance({ ...log.cursor.position, ...marked })
    return openLog(this.#context, this.#session, log, this.#foldsNames, this.#view, this.#hidden)
  }

  async openChunks(cursor: LogCursor): Promise<ChunkSession<unknown>> {
    const session = await openChunkSession(this.#context, cursor)
    const begin = async (table: string) => {
      this.#hidden.check(table)
      return session.begin(table)
    }
    return { ...session, begin }
  }

  execute(statement: string): Promise<unknown> {
    return this.#session.query(statement)
  }
}
