import { abortable, ConnectError } from '@naru/connect-api'
import {
  type PolledColumn,
  type PolledDatabase,
  type PollingContext,
  waitsForTransactions,
} from '@naru/relational'
import pg from 'pg'
import { type ConnectionSettings, connect } from '../connection.ts'
import { plainMoney } from '../money.ts'
import { streamRows, textQuery } from '../query-stream.ts'
import { localSettings, Transactions, unlimitedTime } from '../transactions.ts'
import { jdbcColumnType } from './jdbc-types.ts'
import { transactionBarrier } from './transaction-barrier.ts'

const readSettings = {
  TimeZone: 'UTC',
  DateStyle: 'ISO',
  extra_float_digits: '3',
  bytea_output: 'hex',
}

const tablesQuery = `
  SELECT current_database() AS database, nspname AS schema, relname AS name,
    CASE relkind WHEN 'r' THEN 'TABLE' WHEN 'p' THEN 'PARTITIONED TABLE' WHEN 'v' THEN 'VIEW'
      ELSE 'MATERIALIZED VIEW' END AS type,
    current_database() LIKE $1 AND nspname LIKE $2 AS "isInScope"
  FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
  WHERE relkind IN ('r', 'p', 'v', 'm') AND nspname !~ '^(pg_|information_schema$)'
  ORDER BY 2, 3`

/** A column owns the sequence of an identity, or its default depends on a sequence. */
const attributesQuery = `
  SELECT attnotnull AS "isRequired", (
    SELECT bool_and(seqcache = 1 AND seqincrement > 0 AND NOT seqcycle) FROM pg_sequence
    WHERE seqrelid IN (
      SELECT objid FROM pg_depend WHERE classid = 'pg_class'::regclass AND deptype = 'i'
        AND refclassid = classid AND refobjid = attrelid AND refobjsubid = attnum
      UNION ALL
      SELECT refobjid FROM pg_attrdef d JOIN pg_depend ON objid = d.oid
      WHERE classid = 'pg_attrdef'::regclass AND adrelid = attrelid AND adnum = attnum)
  ) AS "isOrdered"
  FROM unnest($1::oid[], $2::int2[]) WITH ORDINALITY AS field (relation, number, position)
  LEFT JOIN pg_attribute ON attrelid = relation AND attnum = number
  ORDER BY position`

const readableSequenceQuery = `
  SELECT name FROM pg_get_serial_sequence($1, $2) name WHERE has_sequence_privilege(name, 'SELECT')`

export async function openPolledDatabase(
  context: PollingContext,
  { currentSchema, ...settings }: ConnectionSettings & { currentSchema: string },
): Promise<PolledDatabase> {
  const { clock, config, signal } = context
  const client = await connect(context, settings)
  const transactions = new Transactions(
    (statement, values) => abortable(client.query(statement, values), signal),
    `SET TRANSACTION ISOLATION LEVEL READ COMMITTED, READ ONLY;
      ${localSettings({ ...readSettings, search_path: currentSchema })};
      ${plainMoney('transaction')}; ${unlimitedTime}`,
  )
  const query = (sql: string, values: unknown[] = []) => transactions.query(sql, values)
  if (waitsForTransactions(config)) await checkVisibility(context, client)
  const queueContext = { clock, signal, config: { 'max.batch.size': config['batch.max.rows'] } }
  return {
    async listTables() {
      const patterns = [config['catalog.pattern'] || '%', config['schema.pattern'] || '%']
      return (await query(tablesQuery, patterns)).rows
    },
    async describe(from) {
      const { fields } = await query(`SELECT * FROM ${from} LIMIT 0`)
      const origins = [fields.map((each) => each.tableID), fields.map((each) => each.columnID)]
      const { rows } = await query(attributesQuery, origins)
      return fields.map((field, index): PolledColumn => {
        const { isRequired, isOrdered } = rows[index]
        return {
          ...jdbcColumnType(config, field),
          name: field.name,
          expression: pg.escapeIdentifier(field.name),
          // An outer join yields nulls for a column that is NOT NULL in its table.
          optional: !isRequired || config.query !== '',
          generated: isOrdered === null ? undefined : isOrdered ? 'ordered' : 'unordered',
        }
      })
    },
    async query(sql) {
      if (sql.startsWith('START TRANSACTION')) await transactions.begin()
      else if (sql === 'COMMIT') await query(sql)
      else return (await transactions.query(textQuery(sql))).rows
      return []
    },
    stream: (sql) => streamRows(queueContext, client, sql),
    async now() {
      return Number(
        (await query('SELECT floor(extract(epoch FROM now()) * 1000) AS ms')).rows[0].ms,
      )
    },
    barrier: () => transactionBarrier(query, config.mode !== 'incrementing'),
    async lastId(from, column) {
      const [sequence] = (await query(readableSequenceQuery, [from, column])).rows
      if (sequence === undefined) return undefined
      const select = `SELECT last_value::text AS id, is_called FROM ${sequence.name}`
      const [{ id, is_called: isUsed }] = (await query(select)).rows
      return BigInt(id) - (isUsed ? 0n : 1n)
    },
    quote: pg.escapeIdentifier,
  }
}

async function checkVisibility({ config, logger }: PollingContext, client: pg.Client) {
  const { rows } = await client.query(`SELECT pg_is_in_recovery() AS "isStandby",
    pg_has_role('pg_read_all_stats', 'USAGE') AS "seesStatements"`)
  if (rows[0].isStandby) {
    throw new ConnectError('A standby does not show the open transactions of its primary', {
      hint: 'Connect to the primary, or set naru.open.transactions=ignore to risk missing rows.',
    })
  }
  if (config.mode !== 'incrementing' && !rows[0].seesStatements) {
    const hint = 'Grant pg_read_all_stats if a client sends several transactions in one message.'
    logger.warn('statements-not-visible', { hint })
  }
}
