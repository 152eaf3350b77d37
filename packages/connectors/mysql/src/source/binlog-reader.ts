/**
 * Turns MySQL's binary log (binlog) into change records.
 *
 * The binlog lists committed transactions. Each has a `gtid` event that identifies it, `tableMap`
 * events that describe its tables, `rows` events, and a commit. DDL appears as SQL text. The reader
 * tracks its place in a cursor, which the caller stores as the connector's offset whenever the
 * reader yields a batch. Two kinds of changes have no row events:
 *
 * - DDL can change all rows at once. The table then gets a new version. The reader yields first, so
 *   that the version is stored before it is used.
 * - The action of a foreign key, such as ON DELETE CASCADE, changes child rows. `Cascades` works
 *   out those changes. If it cannot, the action is missed, and the child table is read again.
 *
 * Invariant: whenever the reader yields, it has handed over the records of all changes that the
 * cursor has passed. Otherwise a restart from the stored offset would skip the buffered records.
 *
 * For example, a transaction inserts 1,000 rows, and the reader yields after 300. The offset has
 * the position before the transaction, its id, and the count 300. After a crash, the server sends
 * the whole transaction again. The cursor is repeating for 300 rows, which `cursor.admit` rejects,
 * and the records continue with row 301.
 */
import { assert } from '@naru/base'
import { type ConnectRecord, DataError } from '@naru/connect-api'
import {
  type EventSource,
  type LogCursor,
  type LogState,
  type TableVersions,
  type TransactionMetadata,
  tableVersionHeader,
  type Versions,
} from '@naru/relational'
import {
  type BinlogEvent,
  type EventHeader,
  type FilePosition,
  firstEventPos,
  type RowsEvent,
  type StatementEvent,
} from './binlog/events.ts'
import { GtidSet } from './binlog/gtid-set.ts'
import { RowImages } from './binlog/rows.ts'
import { markOf } from './binlog-history.ts'
import { binlogPosition, snapshotAhead } from './binlog-position.ts'
import type { Cascades } from './cascades/cascades.ts'
import { DdlFollower } from './ddl-follower.ts'
import { eventSource } from './event-source.ts'
import type { LoggedTable } from './logged-tables.ts'
import type { Lookups } from './lookups.ts'
import { schemaChanges } from './schema-changes.ts'
import type { SourceContext } from './source-config.ts'
import { type Definition, isPlainWrite, type TableName } from './statement.ts'

/** Batches are small, so that their objects are freed by the cheap young-generation collection. */
const maxRecords = 256

const snapshotHint = 'To take a new snapshot, stop the connector and reset its offsets.'

/** The server quotes a savepoint as the session's settings demand, and ignores its case. */
const savepointKey = (name: string) =>
  name
    .replace(/^([`"])(.*)\1$/s, (_, quote, text) => text.replaceAll(quote + quote, quote))
    .toLowerCase()

/** Reads the binlog for one run of a source task. */
export class BinlogReader {
  readonly #context: SourceContext
  readonly #lookups: Lookups
  readonly #cursor: LogCursor
  readonly #metadata: TransactionMetadata
  readonly #versions: TableVersions
  readonly #ddl: DdlFollower
  readonly #cascades: Cascades
  /** The end of the last transaction on this server, once the log has shown where it is. */
  #position: FilePosition | undefined
  readonly #gtids: GtidSet | undefined
  /** The tables that the current transaction has mapped, by table id. */
  readonly #tables = new Map<number, LoggedTable>()
  readonly #records: ConnectRecord[] = []
  #transaction: { start: EventHeader; gtid: string | null } | undefined
  /** Whether the transaction has a BEGIN. Otherwise it is a single DDL statement. */
  #hasBegun = false
  /** The transaction's events with captured rows, and their number at each of its savepoints. */
  #capturedEvents = 0
  readonly #savepoints = new Map<string, number>()

  constructor(
    context: SourceContext,
    lookups: Lookups,
    { cursor, transactions, versions }: LogState,
    cascades: Cascades,
  ) {
    this.#cascades = cascades
    this.#context = context
    this.#lookups = lookups
    this.#cursor = cursor
    this.#metadata = transactions
    this.#versions = versions
    this.#ddl = new DdlFollower(lookups, versions)
    const { gtids } = binlogPosition(cursor.position)
    this.#gtids = gtids === undefined ? undefined : new GtidSet(gtids)
  }

  async *read(batches: AsyncIterable<BinlogEvent[]>): AsyncGenerator<ConnectRecord[]> {
    for (const table of await this.#lookups.catalog.unlistedTables())
      await this.#ddl.discover(table)
    yield* this.#pollCascades()
    for await (const events of batches) {
      for (const event of events) {
        if (event.kind === 'statement') {
          yield* this.#statement(event)
          continue
        }
        if (event.kind === 'rows' && this.#adopt(event)) yield this.#metadata.flush(this.#records)
        const lookup = this.#handle(event)
        if (lookup !== undefined) await lookup
        if (this.#records.length >= maxRecords) yield this.#metadata.flush(this.#records)
      }
      await this.#ddl.pollUnlogged(this.#context.clock.monotonic())
      if (this.#versions.unchecked.size > 0) await this.#check()
      yield this.#metadata.flush(this.#records)
      yield* this.#pollCascades()
    }
  }

  /**
   * Schedules a reload of the tables with missed foreign key actions. The offset lists those
   * tables, so that a restart remembers them. The empty batch stores the scheduled reloads, and
   * only then are the tables removed from the offset. In the other order, a crash would lose the
   * reloads.
   */
  async *#pollCascades(): AsyncGenerator<ConnectRecord[]> {
    assert(this.#records.length === 0, 'An offset must not be stored ahead of buffered records')
    await this.#cascades.poll()
    if (this.#versions.needsCommit) yield []
    const { cascades, ...position } = this.#cursor.position
    if (cascades === undefined || this.#cursor.isInTransaction) return
    this.#cursor.advance({ ...position, ...this.#cascades.state })
  }

  /** Compares the tables in `versions.unchecked` with the catalog, as of the current position. */
  async #check(): Promise<void> {
    const { isInTransaction, position } = this.#cursor
    const at = isInTransaction ? this.#transaction?.start : this.#position
    const found = at ?? (await this.#lookups.locate(binlogPosition(position)))
    if (found !== undefined) await this.#ddl.check(found)
  }

  /**
   * Brings the version of the event's table up to date with the columns that the log shows. Returns
   * true if the reader must yield, to store that version, before it handles the event.
   */
  #adopt({ tableId }: RowsEvent): boolean {
    const capture = this.#tables.get(tableId)?.capture
    if (capture === undefined || capture instanceof DataError || this.#cursor.isRepeating)
      return false
    return this.#versions.adopt(capture.table)
  }

  async #load(tableMap: Buffer, header: EventHeader): Promise<LoggedTable> {
    const table = await this.#lookups.tables.load(tableMap, this.#startOf(header))
    const { capture } = table
    if (capture !== undefined && !(capture instanceof DataError))
      await this.#ddl.discover(table, capture.table.shape)
    return table
  }

  /** Returns a promise only for the rare events that need the server. */
  #handle(event: BinlogEvent): Promise<void> | undefined {
    const { header } = event
    switch (event.kind) {
      case 'rotate':
        // The server has begun a new file. The offset follows at once, because the old file may be
        // purged before the next transaction. An offset with GTIDs does not depend on files.
        if (this.#gtids === undefined) this.#advance(event.next.file, event.next.pos)
        if (event.next.pos === firstEventPos) this.#mark(event)
        break
      case 'gtid':
        this.#mark(event)
        this.#transaction = { start: header, gtid: event.gtid }
        this.#hasBegun = false
        this.#capturedEvents = 0
        this.#savepoints.clear()
        this.#cursor.begin(event.gtid ?? `${header.file}:${header.nextPos}`)
        this.#metadata.begin(
          event.gtid ?? `file=${header.file},pos=${header.pos}`,
          header.timestampMs,
        )
        break
      case 'begin':
      case 'xaStart':
        this.#hasBegun = true
        break
      case 'tableMap': {
        const { tables } = this.#lookups
        const map = (table: LoggedTable) => void this.#tables.set(event.tableId, table)
        const table = tables.cached(event.body)
        return table ? map(table) : this.#load(event.body, header).then(map)
      }
      case 'rows': {
        const logged = this.#rows(event)
        return this.#cascades.concerns(event, logged) ? this.#cascade(event, logged) : undefined
      }
      case 'savepoint':
        this.#savepoints.set(savepointKey(event.name), this.#capturedEvents)
        break
      case 'rollbackTo':
        this.#rollBack(this.#savepoints.get(savepointKey(event.name)) ?? 0, header)
        return this.#cascades.forget()
      case 'rollback':
        this.#rollBack(0, header)
        this.#commit(header)
        return this.#cascades.forget()
      case 'commit':
      case 'xaPrepare':
      case 'xaCommit':
      case 'xaRollback':
        this.#commit(header)
        break
      // A compressed transaction arrives as its events, and `read` handles statements.
      case 'statement':
      case 'compressed':
      case 'xaEnd':
        break
      case 'incident':
        this.#report('An incident', header, 'marks changes that were not logged', snapshotHint)
        if (!this.#hasBegun) this.#commit(header)
    }
    return undefined
  }

  /**
   * Reports a rollback of rows whose records were already produced. The log normally omits work
   * that was rolled back, but has it if the transaction also did something that cannot be undone.
   */
  #rollBack(keptEvents: number, header: EventHeader): void {
    if (this.#capturedEvents <= keptEvents) return
    this.#capturedEvents = keptEvents
    this.#report('A rollback', header, 'undoes rows that were already read', snapshotHint)
  }

  #rows(event: RowsEvent): LoggedTable {
    const { header, op } = event
    const logged = this.#tables.get(event.tableId)
    if (logged === undefined) {
      throw new RangeError(`the rows at ${header.file}:${header.pos} lack a table map`)
    }
    const { layout, capture } = logged
    const images = layout && !event.hasJsonDiffs ? new RowImages(event, layout) : undefined
    if (capture === undefined || capture instanceof DataError || !images?.isComplete) {
      // The cursor counts skipped rows too, so that an offset does not depend on the table filters.
      // An event that cannot be split into rows counts as one row.
      let isNew = false
      for (let rows = images?.skipAll() ?? 1; rows > 0; rows--) isNew = this.#cursor.admit()
      if (capture !== undefined && isNew) this.#reportUnreadable(event, logged)
      return logged
    }
    this.#capturedEvents++
    const { table, decoders } = capture
    const source = this.#sourceOf(header, logged)
    for (let row = 0; images.hasMore; row++) {
      const before = op === 'c' ? null : images.read(decoders)
      const after = op === 'd' ? null : images.read(decoders)
      if (this.#cursor.admit()) table.change(this.#records, op, before, after, { ...source, row })
    }
    return logged
  }

  /**
   * Adds the changes that foreign key actions have made to child rows. The cursor need not count
   * them, because they are always in the same batch as the changes of their parent rows.
   */
  async #cascade(event: RowsEvent, logged: LoggedTable): Promise<void> {
    const changes = await this.#cascades.follow(event, logged)
    if (changes.length > 0) this.#capturedEvents++
    for (const [row, { table, before, after }] of changes.entries()) {
      const source = Object.assign(this.#sourceOf(event.header, table), { row })
      table.capture?.change(this.#records, after ? 'u' : 'd', before, after, source)
    }
  }

  #reportUnreadable({ header, hasJsonDiffs }: RowsEvent, { db, name, capture }: LoggedTable): void {
    if (capture instanceof DataError) {
      this.#context.reportError(capture)
      return
    }
    const setting = hasJsonDiffs ? "binlog_row_value_options=''" : 'binlog_row_image=FULL'
    const hint = `Sessions that write captured tables must use ${setting}. ${snapshotHint}`
    this.#report(`A change of ${db}.${name}`, header, 'has a partial row image', hint)
  }

  /** Follows DDL, and reports a write to a captured table that was logged as SQL, without rows. */
  async *#statement(event: StatementEvent): AsyncGenerator<ConnectRecord[]> {
    const { catalog, laterDdl, parse } = this.#lookups
    const { header, accessedDatabases } = event
    const findDrops = () => laterDdl.drops(this.#startOf(header))
    const isElsewhere = accessedDatabases?.every((db) => !catalog.mayCapture(db))
    const isIrrelevant = isElsewhere && !this.#cascades.hasTableIn(accessedDatabases ?? [])
    const statement = isIrrelevant && isPlainWrite(event.sql) ? undefined : await parse(event)
    if (statement?.kind === 'write') await this.#cascades.followStatement(statement.targets)
    if (statement?.kind === 'definition') {
      this.#hasBegun ||= statement.startsTransaction === true
      yield* this.#definition(statement, header)
    } else if (
      statement &&
      (await catalog.mayReachCaptured(statement, accessedDatabases, findDrops))
    ) {
      const hint = `Sessions that write captured tables must use binlog_format=ROW. ${snapshotHint}`
      this.#report('A write', header, 'was logged as a statement, without its rows', hint)
    }
    if (!this.#hasBegun) this.#commit(header)
  }

  /** Applies DDL to the table versions, and produces its schema change and truncate records. */
  async *#definition(definition: Definition, header: EventHeader): AsyncGenerator<ConnectRecord[]> {
    const { catalog, tables } = this.#lookups
    const { config, clock } = this.#context
    const end = { file: header.file, pos: header.nextPos }
    const describe = (table: TableName) => tables.describe(table, end)
    tables.apply(definition)
    // A restart inside CREATE TABLE ... SELECT, the only DDL that is followed by rows, repeats the
    // statement. Following it twice would clear the rows that were already delivered.
    const isRepeated = this.#cursor.isRepeating
    const emptied = isRepeated ? [] : await this.#ddl.follow(definition, end)
    await this.#cascades.followDefinition(definition)
    if (this.#versions.needsCommit) yield this.#metadata.flush(this.#records)
    if (config['include.schema.changes'] && this.#cursor.admit()) {
      const sourceOf = (table: TableName) => this.#sourceOf(header, table)
      const lookups = { catalog, describe, sourceOf }
      this.#records.push(...(await schemaChanges({ config, clock }, definition, lookups)))
    }
    for (const name of emptied) {
      // The catalog may describe a later definition, which is harmless in a record without rows.
      const table = catalog.tableOf(name, await catalog.describe(name))
      const state = this.#versions.stateOf(table.name) as Versions
      table.stamp(
        tableVersionHeader({ ...state, server: config['topic.prefix'], table: table.name }),
      )
      table.change(this.#records, 't', null, null, this.#sourceOf(header, name))
    }
  }

  #commit({ file, nextPos: pos }: EventHeader): void {
    if (this.#transaction?.gtid) this.#gtids?.add(this.#transaction.gtid)
    this.#tables.clear()
    this.#metadata.end(this.#records)
    this.#advance(file, pos)
  }

  #advance(file: string, pos: number): void {
    this.#position = { file, pos }
    const gtids = this.#gtids && { gtids: this.#gtids.toString() }
    const state = { ...this.#lookups.tables.state, ...this.#cascades.state }
    const { origin, mark, snapshot_at } = this.#cursor.position
    const history = { ...(origin && { origin }), ...(mark && { mark }) }
    const position = { file, pos, ...history, ...gtids, ...state }
    const named = snapshot_at && { ...position, snapshot_at }
    this.#cursor.advance(named && snapshotAhead(named) ? named : position)
  }

  /** A transaction is marked at its start, because an offset can lie inside it. */
  #mark(event: BinlogEvent): void {
    const mark = markOf(event, this.#gtids !== undefined)
    if (mark !== undefined) this.#cursor.advance({ ...this.#cursor.position, mark })
  }

  #report(subject: string, { file, pos }: EventHeader, problem: string, hint: string): void {
    this.#context.reportError(new DataError(`${subject} at ${file}:${pos} ${problem}`, { hint }))
  }

  /**
   * The position as of which the transaction's tables are described. For a two-phase (XA)
   * transaction, that is its commit. Its locks have kept DDL from changing the tables until then.
   */
  #startOf(header: EventHeader): EventHeader {
    return this.#transaction?.start ?? header
  }

  #sourceOf(header: EventHeader, table: TableName): EventSource {
    const source = eventSource(this.#context.config, table, header.timestampMs, header)
    const gtid = this.#transaction?.gtid ?? null
    return Object.assign(source, { server_id: BigInt(header.serverId), gtid })
  }
}
