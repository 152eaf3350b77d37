/** Reads the sink's tables back, as text. */
import { abortable, type TaskContext } from '@naru/connect-api'
import { parseFloat32 } from '@naru/data/internal'
import type { CopyColumn, CopyDatabase, SqlValue, Storage } from '@naru/relational'
import pg from 'pg'
import { parse as parseArray } from 'postgres-array'
import { type ConnectionSettings, connect } from '../connection.ts'
import { explainError } from '../errors.ts'
import { parseMoney, plainMoney } from '../money.ts'
import { streamRows } from '../query-stream.ts'
import { localSettings, Transactions, unlimitedTime } from '../transactions.ts'
import { columnsQuery } from './sink-columns.ts'

/** Row security raises an error instead of hiding rows. */
const readSettings = {
  TimeZone: 'UTC',
  DateStyle: 'ISO',
  IntervalStyle: 'iso_8601',
  extra_float_digits: '3',
  bytea_output: 'hex',
  row_security: 'off',
}

/**
 * Without it, a statement that waits for a lock outlives its verification. Servers before version
 * 14, and those on Windows, reject it.
 */
const connectionCheck = { client_connection_check_interval: '1000' }

const describeQuery = `
  SELECT c.*, typcategory = 'A' AS "isArray" FROM (${columnsQuery}) c
  JOIN pg_attribute ON attrelid = to_regclass($1) AND attname = c.name
  JOIN pg_type t ON t.oid = atttypid ORDER BY attnum`

const storages: readonly (readonly [RegExp, Storage])[] = [
  [/^(smallint|integer|bigint|oid|money|numeric(\(.*)?)$/, 'number'],
  [/^real$/, 'float32'],
  [/^double precision$/, 'float64'],
  [/^boolean$/, 'boolean'],
  [/^character\(/, 'char'],
  [/^bytea$/, 'bytes'],
  [/^date$/, 'date'],
  [/^timestamp\b.* zone$/, 'timestamp'],
  [/^time\b.* zone$/, 'time'],
  [/^interval\b/, 'interval'],
  [/^uuid$/, 'uuid'],
  [/^jsonb$/, 'json'],
]

const decoders = new Map<string, (text: SqlValue) => SqlValue>([
  ['bytea', (text) => Buffer.from(String(text).slice(2), 'hex')],
  ['money', (text) => parseMoney(String(text))],
  ['real', (text) => parseFloat32(String(text))],
])

export async function openCopyDatabase(
  context: TaskContext<unknown>,
  { currentSchema, ...settings }: ConnectionSettings & { currentSchema: string },
): Promise<CopyDatabase> {
  const explain = (error: unknown) => explainError(error, 'connection.user and connection.password')
  const run = <T>(operation: Promise<T>) =>
    abortable(operation, context.signal).catch((error) => Promise.reject(explain(error)))
  const client = await run(connect(context, settings))
  const check = await run(
    client.query(localSettings(connectionCheck)).then(
      () => connectionCheck,
      () => ({}),
    ),
  )
  const transactions = new Transactions(
    (statement, values) => run(client.query(statement, values)),
    `${localSettings({ ...readSettings, ...check, search_path: currentSchema })};
      ${plainMoney('transaction')}; ${unlimitedTime}`,
  )
  return {
    quote: pg.escapeIdentifier,
    fold: (identifier) => identifier.toLowerCase(),
    literal: (value) =>
      pg.escapeLiteral(Buffer.isBuffer(value) ? `\\x${value.toString('hex')}` : String(value)),
    async describe({ schema, name }) {
      const table = (schema === undefined ? [name] : [schema, name]).map(pg.escapeIdentifier)
      return describeColumns(transactions, table.join('.'))
    },
    async *select(columns, from) {
      const sql = `SELECT ${columns.map(({ name }) => pg.escapeIdentifier(name))} FROM ${from}`
      await transactions.begin()
      try {
        const rows = streamRows({ ...context, config: { 'max.batch.size': 256 } }, client, sql)
        yield* rows as AsyncIterable<SqlValue[][]>
      } catch (error) {
        await transactions.abandon()
        throw explain(error)
      }
      await transactions.query('COMMIT')
    },
  }
}

/** `table` is quoted. None if it does not exist. */
export async function describeColumns(
  session: { query(sql: string, values: unknown[]): Promise<pg.QueryResult> },
  table: string,
): Promise<CopyColumn[]> {
  return (await session.query(describeQuery, [table])).rows.map(columnOf)
}

function columnOf(row: { name: string; declared: string; base: string; isArray: boolean }) {
  const decode = decoders.get(row.base)
  return {
    name: row.name,
    type: row.declared,
    storage: storages.find(([pattern]) => pattern.test(row.base))?.[1] ?? 'text',
    ...(decode && { decode }),
    ...(row.isArray && { split }),
  } satisfies CopyColumn
}

/** Events have neither nested arrays nor other bounds. */
function split(text: string): (string | null)[] | undefined {
  return /^\{(?!\{)/.test(text) ? (parseArray(text) as (string | null)[]) : undefined
}
