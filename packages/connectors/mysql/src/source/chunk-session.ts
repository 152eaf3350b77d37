/**
 * Reads tables in chunks for incremental snapshots, while the binlog keeps streaming. Two
 * watermarks order each chunk among the log's events. Before the read, queries must see every
 * change that the log has delivered. After it, the log must deliver all that the query saw. They
 * use GTIDs if possible, or else rows in the signal table, or else locking reads.
 */
import { isDeepStrictEqual } from 'node:util'
import type { ChunkSession, ChunkTable, KeyColumn, LogCursor } from '@naru/relational'
import mysql from 'mysql2'
import { noTimeout, quote, type Session } from '../connection.ts'
import { streamRows } from '../query-stream.ts'
import { type BinlogPosition, binlogPosition, currentPosition } from './binlog-position.ts'
import { Catalog, type Description, parseName, quoteTable } from './catalog.ts'
import type { ColumnDefinition } from './column-definition.ts'
import { eventSource } from './event-source.ts'
import { castsOf, exactExpression, exactValues, selectItem } from './select-all.ts'
import { openSession, type SourceContext } from './source-config.ts'
import type { TableName } from './statement.ts'

type Watermarks = Pick<ChunkSession<unknown>, 'findInvisible' | 'watermark' | 'queryChunk'>

const lockWaitTimeout = 1205
const lockNowait = 3572

export async function openChunkSession(
  context: SourceContext,
  cursor: LogCursor,
): Promise<ChunkSession<unknown>> {
  const { clock, config } = context
  const hasGtids = binlogPosition(cursor.position).gtids !== undefined
  const mayWrite = !config['read.only'] && config['signal.data.collection'] !== ''
  const session = await openSession(context)
  await session.query(`SET lock_wait_timeout = 1, autocommit = ON ${noTimeout}`)
  await session.query('SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED')
  const catalog = new Catalog(context, session)
  let names = new Map<string, TableName>()
  let cached: { version: [TableName, Description]; table: ChunkTable<unknown>['table'] } | undefined
  return {
    ...(hasGtids
      ? gtidWatermarks(session, cursor)
      : mayWrite
        ? rowWatermarks(context, session, cursor)
        : lockWatermarks(session, cursor)),
    comparesRows: false,
    quote,
    async listTables() {
      const tables = await catalog.capturedTables()
      names = new Map(tables.map((table) => [`${table.db}.${table.name}`, table]))
      return [...names.keys()].map((name) => ({ name, capturedAs: name }))
    },
    async requireAccess(qualified) {
      const error = await catalog.checkAccess(parseName(qualified))
      if (error !== undefined) throw error
    },
    async begin(qualified) {
      const name = names.get(qualified) as TableName
      await session.query('START TRANSACTION READ ONLY')
      try {
        await session.query(`SELECT 1 FROM ${quoteTable(name)} LIMIT 0`)
      } catch (error) {
        if ((error as mysql.QueryError).errno === lockWaitTimeout) return undefined
        throw error
      }
      const description = await catalog.describe(name)
      const { columns, primaryKey } = description
      if (cached === undefined || !isDeepStrictEqual(cached.version, [name, description])) {
        cached = { version: [name, description], table: catalog.tableOf(name, description) }
      }
      return {
        table: cached.table,
        source: eventSource(config, name, Math.floor(clock.now()), binlogPosition(cursor.position)),
        from: quoteTable(name),
        where: 'TRUE',
        columns: new Map(columns.map((column, index) => [column.name, selectItem(column, index)])),
        key: primaryKey.flatMap((part) => columns.filter((it) => it.name === part).map(keyColumn)),
      }
    },
    query: (sql) => selectRows(session, sql),
    stream: (sql) =>
      streamRows(context, session, { sql, ...castsOf(cached?.version[1].columns ?? []) }),
    rollback: async () => void (await session.query('ROLLBACK')),
  }
}

/** Returns a check that the log has delivered all that is visible now. Writes nothing. */
export function highWatermark(session: Session, cursor: Progress) {
  const hasGtids = binlogPosition(cursor.position).gtids !== undefined
  return (hasGtids ? gtidWatermarks : lockWatermarks)(session, cursor).watermark()
}

export async function selectRows({ connection }: Session, sql: string): Promise<unknown[][]> {
  const options = { sql, rowsAsArray: true, typeCast: exactValues }
  return (await connection.promise().query(options))[0] as unknown[][]
}

type Progress = Pick<LogCursor, 'position' | 'offset'>

/** A GTID is owned while its transaction commits, and executed once its rows are visible. */
function gtidWatermarks(session: Session, cursor: Progress): Watermarks {
  const gtids = () => binlogPosition(cursor.position).gtids
  const select = async (expression: string, ...values: unknown[]) =>
    String((await session.query(`SELECT ${expression} AS value`, values))[0]?.['value'])
  return {
    async findInvisible() {
      const partial = String(cursor.offset['transaction'] ?? '')
      // An anonymous transaction is named by its file and position.
      const delivered = /^[\da-f-]{36}:/.test(partial) ? `${gtids()},${partial}` : gtids()
      const missing = await select('GTID_SUBTRACT(?, @@global.gtid_executed)', delivered)
      return missing === '' ? [] : [`the commit of ${missing}`]
    },
    async watermark() {
      const committing = (await select('@@global.gtid_owned')).replace(/#\d+/g, '')
      if (committing !== '') await select('WAIT_FOR_EXECUTED_GTID_SET(?, 1)', committing)
      const executed = await select('@@global.gtid_executed')
      return async () => (await select('GTID_SUBSET(?, ?)', executed, gtids())) === '1'
    },
  }
}

/**
 * Inserts rows into the signal table. The server commits in binlog order, so once an insert has
 * returned, all transactions that were logged before it are visible.
 */
function rowWatermarks({ config }: SourceContext, session: Session, cursor: LogCursor): Watermarks {
  const table = config['signal.data.collection'].split('.').map(quote).join('.')
  const insert = (type: string) =>
    session.query(`INSERT INTO ${table} VALUES (UUID(), ?, NULL)`, [type])
  return {
    async findInvisible() {
      await insert('snapshot-window-open')
      return []
    },
    async watermark() {
      const end = await currentPosition(session)
      // The cursor stops only at the ends of transactions. This one makes sure that it passes
      // `end`.
      await insert('snapshot-window-close')
      return async () => hasReached(cursor, end)
    },
  }
}

/** A transaction keeps its row locks until it is visible, so a locking read misses no change. */
function lockWatermarks(session: Session, cursor: Progress): Watermarks {
  const [clause, isLocked] = session.isMariaDb
    ? ['LOCK IN SHARE MODE', lockWaitTimeout]
    : ['FOR SHARE', lockNowait]
  return {
    findInvisible: async () => [],
    async queryChunk(sql, size) {
      // Try fewer rows instead of waiting for a lock. Waiting while holding other locks could cause
      // a deadlock, whose victim might be a transaction of the application.
      for (let limit = size; ; limit = Math.ceil(limit / 4)) {
        try {
          return {
            rows: await selectRows(session, `${sql} LIMIT ${limit} ${clause} NOWAIT`),
            limit,
          }
        } catch (error) {
          if ((error as mysql.QueryError).errno !== isLocked) throw error
          if (limit === 1) return undefined
        }
      }
    },
    async watermark() {
      const end = await currentPosition(session)
      // The cursor stays at the start of a file until that has a transaction.
      const events = await session.query('SHOW BINLOG EVENTS IN ? LIMIT 2', [end.file])
      const isFirst = Number(events.at(-1)?.['End_log_pos']) >= end.pos
      return async () => hasReached(cursor, isFirst ? { ...end, pos: 0 } : end)
    },
  }
}

function hasReached(cursor: Progress, end: BinlogPosition): boolean {
  const numberOf = (file: string) => Number(file.split('.').at(-1))
  const { file, pos } = binlogPosition(cursor.position)
  return file === end.file ? pos >= end.pos : numberOf(file) > numberOf(end.file)
}

/** Quoted numbers would compare as doubles. An ENUM or a SET sorts by its number. */
function keyColumn(column: ColumnDefinition): KeyColumn {
  const { name, type } = column
  if (/^\w*(binary|blob)/.test(type)) {
    return {
      name,
      text: `HEX(${quote(name)})`,
      literal: (text) => `UNHEX(${mysql.escape(text)})`,
      parse: (text) => Buffer.from(text, 'hex'),
    }
  }
  const isCoded = /^(enum|set|bit|year)/.test(type)
  const isNumber = isCoded || /^((tiny|small|medium|big)?int|decimal|float|double)/.test(type)
  const value = isCoded ? `CAST(${quote(name)} AS UNSIGNED)` : exactExpression(column)
  return {
    name,
    text: `CAST(${value} AS CHAR)`,
    literal: (text) => (isNumber && /^-?\d[\d.e-]*$/.test(text) ? text : mysql.escape(text)),
    parse: (text) => (isCoded ? undefined : text),
  }
}
