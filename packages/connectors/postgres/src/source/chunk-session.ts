import { ConnectError } from '@naru/connect-api'
import type {
  ChunkSession,
  ChunkTable,
  EventSource,
  LogCursor,
  Row,
  SqlType,
} from '@naru/relational'
import pg from 'pg'
import { streamRows, textQuery } from '../query-stream.ts'
import { sessionName } from '../session-name.ts'
import { Catalog } from './catalog.ts'
import { lsnOf } from './lsn.ts'
import { updatePublication } from './publication.ts'
import type { SourceContext } from './source-config.ts'
import { type ListedTable, qualifiedName, quoteTable, tableFilter } from './table-list.ts'
import { fromItem, snapshotSource } from './table-snapshot.ts'
import { readWatermark } from './visibility.ts'

/**
 * A transaction holds the lock on its xid until its changes are visible, and likewise its locks on
 * the tables that it has written. `writes` is whether those include a table in $1, or a partition
 * of one. `pg_partition_tree` would itself wait for locks.
 */
const runningQuery = `
  WITH RECURSIVE locks AS MATERIALIZED (SELECT * FROM pg_locks WHERE granted),
    parts (oid) AS (SELECT unnest($1::oid[])
      UNION SELECT inhrelid FROM parts JOIN pg_inherits ON inhparent = parts.oid)
  SELECT transactionid::text AS xid, pid, usename AS user, application_name AS application,
    virtualtransaction IN (SELECT virtualtransaction FROM locks JOIN parts ON relation = oid
      WHERE database = (SELECT oid FROM pg_database WHERE datname = current_database())
        AND mode IN ('RowExclusiveLock', 'AccessExclusiveLock')) AS writes
  FROM locks LEFT JOIN pg_stat_activity USING (pid)
  WHERE locktype = 'transactionid' AND mode = 'ExclusiveLock'
    AND (datname IS NULL OR datname = current_database())
  ORDER BY pid`

/** Changes whenever DDL changes a table's columns or keys. */
const versionQuery = `
  SELECT $1::oid = $2::text::regclass::oid AS "isSame", $1::oid::text || $2
    || ARRAY(SELECT xmin FROM pg_attribute WHERE attrelid = $1 ORDER BY attnum)::text
    || ARRAY(SELECT xmin FROM pg_publication_rel WHERE prrelid = $1 ORDER BY oid)::text
    || ARRAY(SELECT xmin FROM pg_index WHERE indrelid = $1 ORDER BY indexrelid)::text AS version`

const maxTrackedXids = 10_000
const lockNotAvailable = '55P03'

/**
 * Reads tables in chunks for incremental snapshots, while the log keeps streaming. Before a read,
 * the transactions that the log has delivered must be visible, which their xids tell. After it, the
 * log must reach the LSN of the read. Neither check writes to a table.
 */
export class PostgresChunkSession implements ChunkSession<string> {
  readonly comparesRows = true
  readonly quote = pg.escapeIdentifier
  readonly #context: SourceContext
  readonly #client: pg.Client
  readonly #cursor: LogCursor
  #listed = new Map<string, ListedTable>()
  #described: { version: string; table: Omit<ChunkTable<string>, 'source'> } | undefined
  /**
   * The transactions to wait for. Undefined stands for all that are running, because one of them
   * may have been delivered earlier, or have written a table before the publication had it.
   */
  #awaited: Set<string> | undefined

  constructor(context: SourceContext, client: pg.Client, cursor: LogCursor) {
    this.#context = context
    this.#client = client
    this.#cursor = cursor
  }

  async listTables() {
    const catalog = new Catalog(this.#context, this.#client)
    // A table may have been created since the task started.
    await updatePublication(this.#context, this.#client)
    const tables = await catalog.capturedTables()
    const filter = tableFilter(this.#context.config)
    this.#listed = new Map(tables.map((table) => [qualifiedName(table), table]))
    this.#awaited = undefined
    this.#described = undefined
    return tables.map((table) => ({
      name: qualifiedName(table),
      capturedAs: qualifiedName(filter(table, table.ancestors) ?? table),
    }))
  }

  observe(source: EventSource): void {
    this.#awaited?.add(String(source['txId']))
    if (this.#awaited?.size === maxTrackedXids) this.#awaited = undefined
  }

  async findInvisible(tables: readonly string[]): Promise<string[]> {
    const oids = tables.flatMap((name) => this.#listed.get(name)?.oid ?? [])
    const { rows } = await this.#client.query(runningQuery, [oids])
    const running = new Set<string>(rows.map((row) => row.xid))
    const awaited = this.#awaited?.intersection(running) ?? running
    this.#awaited = awaited
    // A session has an xid for each of its open subtransactions too.
    const writers = rows.filter(({ xid, writes }) => writes && awaited.has(xid))
    return [...new Set(writers.map((row) => `the open transaction of ${sessionName(row)}`))]
  }

  async begin(name: string): Promise<ChunkTable<string> | undefined> {
    const listed = this.#listed.get(name)
    if (listed === undefined) throw new ConnectError(`Table ${name} is no longer captured`)
    try {
      // The log is not read while this statement waits.
      await this.#client.query(`BEGIN ISOLATION LEVEL READ COMMITTED READ ONLY;
        SET LOCAL lock_timeout = '50ms'; SELECT FROM ${fromItem(listed)} LIMIT 0`)
    } catch (error) {
      if ((error as pg.DatabaseError).code === lockNotAvailable) return undefined
      throw error
    }
    const values = [listed.oid, quoteTable(listed)]
    const [{ isSame, version }] = (await this.#client.query(versionQuery, values)).rows
    if (!isSame) throw new ConnectError(`Table ${name} was replaced while it was read`)
    const described = this.#described?.version === version ? this.#described : undefined
    this.#described = described ?? { version, table: await this.#describe(listed) }
    const captured = tableFilter(this.#context.config)(listed, listed.ancestors) ?? listed
    const source = snapshotSource(this.#context, captured, lsnOf(this.#cursor.position))
    return { ...this.#described.table, source }
  }

  async query(sql: string): Promise<Row<string>[]> {
    return (await this.#client.query(textQuery(sql))).rows
  }

  stream(sql: string): AsyncIterable<Row<string>[]> {
    return streamRows(this.#context, this.#client, sql)
  }

  async rollback(): Promise<void> {
    await this.#client.query('ROLLBACK')
  }

  async watermark(): Promise<() => Promise<boolean>> {
    const lsn = await readWatermark(this.#client)
    return async () => lsnOf(this.#cursor.position) >= lsn
  }

  /** A user who may select only some columns cannot tell the partitions apart. */
  async #partColumn({ oid }: ListedTable): Promise<string> {
    const select = "SELECT has_column_privilege($1::oid, 'tableoid', 'SELECT') AS granted"
    return (await this.#client.query(select, [oid])).rows[0].granted ? 'tableoid' : 'NULL'
  }

  /**
   * Uses a `Catalog` of its own. The log reader's instance remembers what it sees, and must not
   * learn of DDL that the log has not reached.
   */
  async #describe(listed: ListedTable): Promise<Omit<ChunkTable<string>, 'source'>> {
    const catalog = new Catalog(this.#context, this.#client)
    const current = (await catalog.capturedTables()).find(({ oid }) => oid === listed.oid) ?? listed
    const { table, columns } = await catalog.describeListed(current)
    return {
      table,
      from: fromItem(listed),
      part: listed.isPartitioned ? await this.#partColumn(listed) : String(listed.oid),
      where: current.published?.rowfilter ?? 'true',
      columns: new Map(
        columns.map((name) => [name, table.includes(name) ? this.quote(name) : 'NULL']),
      ),
      unlogged: current.columns.filter((name) => !columns.includes(name)),
      key: table.primaryKey.map((name) => ({
        name,
        text: this.quote(name),
        literal: pg.escapeLiteral,
        parse: parseKey,
      })),
    }
  }
}

function parseKey(text: string, kind: SqlType['kind']): string | undefined {
  if (text.includes('\0')) return undefined
  if (kind === 'bytes') return `\\x${text}`
  return kind === 'timestamptz' ? text.replace(/(?<=\d)( BC)?$/, '+00$1') : text
}
