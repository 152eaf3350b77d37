import { abortable } from '@naru/connect-api'
import {
  type ListedTable,
  type PolledDatabase,
  type PollingContext,
  type TextRow,
  waitsForTransactions,
} from '@naru/relational'
import type { QueryOptions } from 'mysql2'
import { type ConnectionSettings, noTimeout, quote, Session } from '../connection.ts'
import { privilegeErrors } from '../errors.ts'
import { streamRows } from '../query-stream.ts'
import { jdbcColumn } from './jdbc-types.ts'
import { checkVisibility, readOnlyMark, transactionBarrier } from './transaction-barrier.ts'

const tablesQuery = `
  SELECT TABLE_SCHEMA AS \`database\`, TABLE_NAME AS name,
    IF(TABLE_TYPE = 'VIEW', 'VIEW', 'TABLE') AS type,
    COALESCE(TABLE_SCHEMA LIKE ?, TABLE_SCHEMA = DATABASE()) AS isInScope
  FROM information_schema.TABLES
  WHERE TABLE_SCHEMA NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')
  ORDER BY 1, 2`

function textQuery(sql: string): QueryOptions {
  return {
    sql: `${readOnlyMark} ${sql}`,
    rowsAsArray: true,
    typeCast: (field) => field.string('utf8'),
  }
}

function ifDenied(error: { errno: number }): undefined {
  if (!privilegeErrors.includes(error.errno)) throw error
}

export async function openPolledDatabase(
  context: PollingContext,
  settings: ConnectionSettings,
): Promise<PolledDatabase> {
  const { clock, config, signal } = context
  const session = await Session.open(context, settings)
  const query: Session['query'] = (sql, values) => abortable(session.query(sql, values), signal)
  const text = (sql: string) =>
    abortable(session.connection.promise().query(textQuery(sql)), signal)
  await query(`SET net_write_timeout = 2147483, autocommit = ON ${noTimeout}`)
  await query('SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED, READ ONLY')
  if (waitsForTransactions(config)) await checkVisibility(query)
  const queueContext = { clock, signal, config: { 'max.batch.size': config['batch.max.rows'] } }
  return {
    async listTables() {
      const tables = await query<ListedTable[]>(tablesQuery, [config['catalog.pattern'] || null])
      return tables.map((table) => ({
        ...table,
        schema: null,
        isInScope: Boolean(table.isInScope),
      }))
    },
    async describe(from) {
      const [, fields] = await text(`SELECT * FROM ${from} LIMIT 0`)
      return fields.map((field) => jdbcColumn(config, field))
    },
    query: async (sql) => (await text(sql))[0] as unknown as TextRow[],
    stream: (sql) => streamRows<string | null>(queueContext, session, textQuery(sql)),
    async now() {
      return Number((await query('SELECT FLOOR(UNIX_TIMESTAMP(NOW(3)) * 1000) AS ms'))[0]?.['ms'])
    },
    barrier: () => transactionBarrier(query),
    async lastId(from) {
      // Unlike the information schema, this is never cached. It omits a counter of 1.
      const sql = (await query(`SHOW CREATE TABLE ${from}`).catch(ifDenied))?.[0]?.['Create Table']
      const options = /^\) ENGINE=\w+(?: AUTO_INCREMENT=(\d+))?/m.exec(sql ?? '')
      return options === null ? undefined : BigInt(options[1] ?? 1) - 1n
    },
    quote,
  }
}
