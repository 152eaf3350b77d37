import type { SourcePosition } from '@naru/connect-api'
import type { Session } from '../connection.ts'

/** The end of a transaction. With `gtids`, it is valid on every server of the cluster. */
export type BinlogPosition = { file: string; pos: number; gtids?: string }

export function binlogPosition({ file, pos, gtids }: SourcePosition): BinlogPosition {
  return { file: String(file), pos: Number(pos), ...(typeof gtids === 'string' && { gtids }) }
}

export async function currentPosition(session: Session): Promise<BinlogPosition> {
  // MariaDB's GTIDs are not sets, so its offsets have only the file and the position.
  const [mode] = session.isMariaDb ? [] : await session.query('SELECT @@gtid_mode AS gtid')
  const [status] = await session.query('SHOW BINARY LOG STATUS').catch((error) => {
    // The statement had another name before MySQL 8.2.
    if (error.code !== 'ER_PARSE_ERROR') throw error
    return session.query('SHOW MASTER STATUS')
  })
  const { File: file = '', Position: pos = 0, Executed_Gtid_Set: gtids = '' } = status ?? {}
  return binlogPosition({
    file,
    pos,
    gtids: mode?.['gtid'] === 'ON' ? gtids.replace(/\s/g, '') : null,
  })
}

/** With GTIDs, the file may be another server's, so only the end of the log can be located. */
export async function locate(
  session: Session,
  position: BinlogPosition,
): Promise<BinlogPosition | undefined> {
  if (position.gtids === undefined) return position
  const end = await currentPosition(session)
  const subset = 'SELECT GTID_SUBSET(?, ?) AS isEnd'
  const [row] = await session.query(subset, [end.gtids ?? '', position.gtids])
  return String(row?.['isEnd']) === '1' ? end : undefined
}

/** Returns why the server cannot send everything after `position`, if it cannot. */
export async function findMissing(
  session: Session,
  position: BinlogPosition,
): Promise<string | undefined> {
  const { file, pos, gtids } = position
  if (gtids === undefined) {
    const log = (await session.query('SHOW BINARY LOGS')).find((row) => row['Log_name'] === file)
    if (log === undefined) return `Binlog file ${file} has been purged`
    return Number(log['File_size']) < pos
      ? `Binlog file ${file} ends before position ${pos}`
      : undefined
  }
  const [sets] = await session.query(
    'SELECT GTID_SUBTRACT(@@gtid_purged, ?) AS purged, GTID_SUBTRACT(?, @@gtid_executed) AS unknown',
    [gtids, gtids],
  )
  if (sets?.['purged']) return `The binlog of transactions ${sets['purged']} has been purged`
  return sets?.['unknown']
    ? `The server lacks the captured transactions ${sets['unknown']}`
    : undefined
}
