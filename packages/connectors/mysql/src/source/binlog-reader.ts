import { type ConnectRecord, DataError } from '@naru/connect-api'
import type { EventSource, LogCursor } from '@naru/relational'
import {
  type BinlogEvent,
  GtidSet,
  type QueryEvent,
  type RowData,
  type RowsEvent,
} from '@vlasky/zongji'
import type { NamedEvent } from './binlog-events.ts'
import { binlogPosition } from './binlog-position.ts'
import type { Catalog, LoggedTable } from './catalog.ts'
import { eventSource } from './event-source.ts'
import type { SourceContext } from './source-config.ts'

const identifier = '(`(?:[^`]|``)+`|[^\\s.`;]+)'
const truncatePattern = new RegExp(
  `^TRUNCATE\\s+(?:TABLE\\s+)?(?:${identifier}\\.)?${identifier}`,
  'i',
)

const unquote = (name: string) => name.replace(/^`|`$/g, '').replaceAll('``', '`')

/** Turns binlog events into change events, and advances the cursor. */
export class BinlogReader {
  readonly #context: SourceContext
  readonly #catalog: Catalog
  readonly #cursor: LogCursor
  readonly #serverId: bigint
  readonly #gtids: GtidSet | undefined
  /** The captured tables that the current transaction has mapped, by table id. */
  readonly #tables = new Map<number, LoggedTable>()
  #records: ConnectRecord[] = []
  #file: string
  #eventStart = 0
  #gtid: string | null = null
  /** Whether the transaction has a BEGIN. Otherwise it is a single DDL statement. */
  #hasBegun = false

  constructor(context: SourceContext, catalog: Catalog, cursor: LogCursor, serverId: bigint) {
    this.#context = context
    this.#catalog = catalog
    this.#cursor = cursor
    this.#serverId = serverId
    const { file, gtids } = binlogPosition(cursor.position)
    this.#file = file
    this.#gtids = gtids === undefined ? undefined : GtidSet.parse(gtids)
  }

  async *read(batches: AsyncIterable<NamedEvent[]>): AsyncGenerator<ConnectRecord[]> {
    for await (const events of batches) {
      this.#records = []
      for (const named of events) {
        await this.#handle(named)
        this.#eventStart = named.event.nextPosition
      }
      yield this.#records
    }
  }

  async #handle({ name, event }: NamedEvent): Promise<void> {
    if (name === 'rotate') {
      this.#file = event.binlogName
      // Moves off a file that may be purged before the next transaction.
      if (this.#gtids === undefined)
        this.#cursor.advance({ file: this.#file, pos: Number(event.position) })
    } else if (name === 'gtid' || name === 'anonymousgtid') {
      this.#gtid = name === 'gtid' ? event.gtid : null
      this.#hasBegun = false
      this.#cursor.begin(this.#gtid ?? `${this.#file}:${event.nextPosition}`)
    } else if (name === 'tablemap') {
      const table = await this.#catalog.loggedTable(event)
      if (table !== undefined) this.#tables.set(event.tableId, table)
    } else if (name === 'writerows') {
      for (const [at, row] of event.rows.entries()) this.#change(event, at, 'c', null, row)
    } else if (name === 'updaterows') {
      for (const [at, row] of event.rows.entries())
        this.#change(event, at, 'u', row.before, row.after)
    } else if (name === 'deleterows') {
      for (const [at, row] of event.rows.entries()) this.#change(event, at, 'd', row, null)
    } else if (name === 'query') {
      await this.#statement(event)
    } else if (name === 'xid' || name === 'xaprepare') {
      this.#commit(event)
    }
  }

  #change(
    event: RowsEvent,
    row: number,
    op: 'c' | 'u' | 'd',
    before: RowData | null,
    after: RowData | null,
  ): void {
    const logged = this.#cursor.admit() ? this.#tables.get(event.tableId) : undefined
    if (logged === undefined) return
    const source = this.#sourceOf(event, logged, row)
    logged.table.change(
      this.#records,
      op,
      before && logged.rowOf(before),
      after && logged.rowOf(after),
      source,
    )
  }

  async #statement(event: QueryEvent): Promise<void> {
    const sql = event.query.replace(/^(\s|\/\*[^!].*?\*\/)+/s, '')
    if (/^(BEGIN|XA START)\b|^CREATE TABLE .* START TRANSACTION$/is.test(sql)) {
      this.#hasBegun = true
    } else if (!this.#hasBegun) {
      this.#catalog.invalidate()
      await this.#truncate(event, sql)
      this.#commit(event)
    } else if (/^(COMMIT|ROLLBACK)$/i.test(sql)) {
      this.#commit(event)
    } else if (
      /^(INSERT|UPDATE|DELETE|REPLACE|WITH)\b/i.test(sql) &&
      this.#catalog.mayCapture(event.schema)
    ) {
      const message = `A write at ${this.#file}:${event.nextPosition} was logged as a statement, without its rows`
      const hint = 'Every session must use binlog_format=ROW.'
      this.#context.reportError(new DataError(message, { hint }))
    }
  }

  async #truncate(event: QueryEvent, sql: string): Promise<void> {
    const [, db = event.schema, name] = truncatePattern.exec(sql) ?? []
    if (name === undefined) return
    const tableName = { db: unquote(db), name: unquote(name) }
    if (!this.#catalog.isCaptured(tableName)) return
    const table = this.#catalog.tableOf(tableName, await this.#catalog.describe(tableName))
    table.change(this.#records, 't', null, null, this.#sourceOf(event, tableName, 0))
  }

  #commit(event: BinlogEvent): void {
    if (this.#gtid !== null) this.#gtids?.add(this.#gtid)
    this.#tables.clear()
    const position = { file: this.#file, pos: event.nextPosition }
    this.#cursor.advance(this.#gtids ? { ...position, gtids: this.#gtids.toString() } : position)
  }

  #sourceOf(event: BinlogEvent, table: { db: string; name: string }, row: number): EventSource {
    const position = { file: this.#file, pos: this.#eventStart }
    const source = eventSource(this.#context.config, table, event.timestamp, position)
    return Object.assign(source, { server_id: this.#serverId, gtid: this.#gtid, row })
  }
}
