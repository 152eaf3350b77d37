/** Reads the sink's tables back. */
import { abortable, type TaskContext } from '@naru/connect-api'
import type { CopyColumn, CopyDatabase, SqlValue, Storage } from '@naru/relational'
import mysql from 'mysql2'
import { type ConnectionSettings, quote, Session } from '../connection.ts'
import { explainError } from '../errors.ts'
import { streamRows } from '../query-stream.ts'
import { selectAll } from '../source/select-all.ts'

const describeQuery = `
  SELECT COLUMN_NAME AS name, COLUMN_TYPE AS type FROM information_schema.COLUMNS
  WHERE TABLE_SCHEMA = COALESCE(?, DATABASE()) AND TABLE_NAME = ? ORDER BY ORDINAL_POSITION`

const storages: readonly (readonly [RegExp, Storage])[] = [
  [/^((tiny|small|medium|big)?int|decimal|year|bit\(1\))/, 'number'],
  [/^float/, 'float32'],
  [/^double/, 'float64'],
  [/^char/, 'char'],
  [/^(\w*binary|\w*blob|bit)/, 'bytes'],
  [/^(datetime|timestamp)/, 'timestamp'],
  [/^date/, 'date'],
  [/^time/, 'time'],
  [/^json/, 'json'],
]

export async function openCopyDatabase(
  context: TaskContext<unknown>,
  settings: ConnectionSettings,
): Promise<CopyDatabase> {
  const explain = (error: unknown) => explainError(error, 'connection.user and connection.password')
  const run = <T>(operation: Promise<T>) =>
    abortable(operation, context.signal).catch((error) => Promise.reject(explain(error)))
  const session = await run(Session.open(context, settings))
  await run(session.query('SET autocommit = ON /*!50708 , max_execution_time = 0 */'))
  return {
    quote,
    fold: (identifier) => identifier,
    literal: (value) => (typeof value === 'bigint' ? String(value) : mysql.escape(value)),
    describe: ({ schema, name }) => run(describeColumns(session, schema, name)),
    async *select(columns, from) {
      const queue = { ...context, config: { 'max.batch.size': 256 } }
      try {
        yield* streamRows<SqlValue>(queue, session, selectAll(from, columns))
      } catch (error) {
        throw explain(error)
      }
    },
  }
}

/** None if the table does not exist. */
export async function describeColumns(
  session: Session,
  database: string | undefined,
  table: string,
): Promise<CopyColumn[]> {
  type Rows = { name: string; type: string }[]
  return (await session.query<Rows>(describeQuery, [database ?? null, table])).map(columnOf)
}

function columnOf({ name, type }: { name: string; type: string }): CopyColumn {
  const storage = storages.find(([pattern]) => pattern.test(type))?.[1] ?? 'text'
  const decode = (bits: SqlValue) => (bits as Buffer)[0] ?? 0
  return { name, type, storage, ...(type === 'bit(1)' && { decode }) }
}
