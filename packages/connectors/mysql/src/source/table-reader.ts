import {
  abortable,
  type SourceOffset,
  type SourceTables,
  type TaskContext,
} from '@naru/connect-api'
import { CapturedTables, LogCursor, readerContext } from '@naru/relational'
import type { Session } from '../connection.ts'
import { explainError } from '../errors.ts'
import { describeColumns } from '../sink/copy-database.ts'
import { type BinlogPosition, binlogPosition, currentPosition } from './binlog-position.ts'
import { openChunkSession } from './chunk-session.ts'
import { openSession, type sourceKeys } from './source-config.ts'

const estimateQuery = `
  SELECT TABLE_ROWS AS count FROM information_schema.TABLES
  WHERE TABLE_SCHEMA = ? AND TABLE_NAME = ?`

/** The events with which every file starts. No offset is at their end. */
const headerEvents = ['Format_desc', 'Previous_gtids', 'Gtid_list', 'Binlog_checkpoint']

export async function openTables(
  task: TaskContext<typeof sourceKeys>,
  offsets: readonly SourceOffset[],
): Promise<SourceTables> {
  const context = readerContext(task, offsets)
  const explain = (error: unknown) => explainError(error, 'database.user and database.password')
  const cursor = new LogCursor({ file: '', pos: 0 })
  const opening = Promise.all([openChunkSession(context, cursor), openSession(context)])
  const [session, status] = await abortable(opening, context.signal).catch((error) =>
    Promise.reject(explain(error)),
  )
  return new CapturedTables(context, {
    session,
    explain,
    describe: ({ source }) =>
      describeColumns(status, String(source['db']), String(source['table'])),
    async estimateRows({ source }) {
      const [row] = await status.query(estimateQuery, [source['db'], source['table']])
      return Number(row?.['count'] ?? 0)
    },
    async watermark() {
      const end = await currentPosition(status)
      return (offset) => hasReached(status, binlogPosition(offset), end)
    },
  })
}

async function hasReached(
  session: Session,
  { file, pos, gtids }: BinlogPosition,
  end: BinlogPosition,
) {
  if (gtids !== undefined && end.gtids !== undefined) {
    const [row] = await session.query('SELECT GTID_SUBSET(?, ?) AS passed', [end.gtids, gtids])
    return Number(row?.['passed']) === 1
  }
  const numberOf = (name: string) => Number(name.split('.').at(-1))
  if (file !== end.file) return numberOf(file) > numberOf(end.file)
  if (pos >= end.pos) return true
  const next = await session.query('SHOW BINLOG EVENTS IN ? FROM ? LIMIT 8', [file, pos])
  const skipped = next.filter((event) => Number(event['Pos']) < end.pos)
  return skipped.every((event) => headerEvents.includes(event['Event_type'] as string))
}
