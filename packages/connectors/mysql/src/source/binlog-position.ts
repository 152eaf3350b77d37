import type { SourcePosition } from '@naru/connect-api'
import type { Session } from '../connection.ts'
import type { FilePosition } from './binlog/events.ts'
import { GtidSet } from './binlog/gtid-set.ts'

/**
 * The end of a transaction. With `gtids`, it is valid on every server of the cluster. Otherwise, it
 * is valid only on the server `origin`: a replica has files of the same names with other contents.
 * `mark` names the history that it belongs to (binlog-history.ts).
 */
export type BinlogPosition = {
  file: string
  pos: number
  gtids?: string
  origin?: string
  mark?: string
}

export function binlogPosition({ file, pos, gtids, origin, mark }: SourcePosition): BinlogPosition {
  return {
    file: String(file),
    pos: Number(pos),
    ...(typeof gtids === 'string' && { gtids }),
    ...(typeof origin === 'string' && { origin }),
    ...(typeof mark === 'string' && { mark }),
  }
}

/** The number that ends a file's name outgrows its six digits. */
export function isBefore(a: FilePosition, b: FilePosition): boolean {
  if (a.file === b.file) return a.pos < b.pos
  return a.file.length === b.file.length ? a.file < b.file : a.file.length < b.file.length
}

/**
 * A repeated snapshot sends rows from beyond the offset, so the server must have its position too.
 * The offset names that position until the log has reached it.
 */
export function withSnapshot(offset: SourcePosition, snapshot: SourcePosition): SourcePosition {
  return { ...offset, snapshot_at: JSON.stringify(binlogPosition(snapshot)) }
}

/** Undefined unless the offset names a snapshot that lies ahead of it. */
export function snapshotAhead(offset: SourcePosition): BinlogPosition | undefined {
  const { snapshot_at: text } = offset
  if (typeof text !== 'string') return undefined
  const [position, snapshot] = [binlogPosition(offset), binlogPosition(JSON.parse(text))]
  const isAhead =
    position.gtids === undefined || snapshot.gtids === undefined
      ? isBefore(position, snapshot)
      : !new GtidSet(position.gtids).isSupersetOf(new GtidSet(snapshot.gtids))
  return isAhead ? snapshot : undefined
}

/** MariaDB has no UUID, but the servers of a cluster must have different ids. */
export async function serverIdentity(session: Session): Promise<string> {
  const [row] = await session.query(`SELECT @@server_${session.isMariaDb ? 'id' : 'uuid'} AS id`)
  return String(row?.['id'])
}

export async function binlogStatus(session: Session): Promise<Record<string, string>> {
  const [status] = await session.query('SHOW BINARY LOG STATUS').catch((error) => {
    // The statement had another name before MySQL 8.2.
    if (error.code !== 'ER_PARSE_ERROR') throw error
    return session.query('SHOW MASTER STATUS')
  })
  return status ?? {}
}

export async function currentPosition(session: Session): Promise<BinlogPosition> {
  // MariaDB's GTIDs are not sets, so its offsets have only the file and the position.
  const [mode] = session.isMariaDb ? [] : await session.query('SELECT @@gtid_mode AS gtid')
  const status = await binlogStatus(session)
  const { File: file = '', Position: pos = 0, Executed_Gtid_Set: gtids = '' } = status
  return binlogPosition({
    file,
    pos,
    origin: await serverIdentity(session),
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
  const { gtids } = position
  if (gtids === undefined) return findMissingInFile(session, position)
  if ((await currentPosition(session)).gtids === undefined)
    return "The offset has GTIDs, but the server's gtid_mode is not 'ON'"
  const [sets] = await session.query(
    'SELECT GTID_SUBTRACT(@@gtid_purged, ?) AS purged, GTID_SUBTRACT(?, @@gtid_executed) AS unknown',
    [gtids, gtids],
  )
  if (sets?.['purged']) return `The binlog of transactions ${sets['purged']} has been purged`
  return sets?.['unknown']
    ? `The server lacks the captured transactions ${sets['unknown']}`
    : undefined
}

async function findMissingInFile(
  session: Session,
  { file, pos, origin, mark }: BinlogPosition,
): Promise<string | undefined> {
  const server = await serverIdentity(session)
  if (origin !== undefined && origin !== server)
    return `Binlog position ${file}:${pos} belongs to server ${origin}, but this server is ${server}`
  const log = (await session.query('SHOW BINARY LOGS')).find((row) => row['Log_name'] === file)
  if (log === undefined) return `Binlog file ${file} has been purged`
  if (Number(log['File_size']) < pos) return `Binlog file ${file} ends before position ${pos}`
  const end = await currentPosition(session)
  const isEnd = pos === Number(log['File_size']) || (file === end.file && pos === end.pos)
  if ((origin !== undefined && mark !== undefined) || isEnd) return undefined
  // An offset that lacks either may be from another server or history.
  const show = 'SHOW BINLOG EVENTS IN ? FROM ? LIMIT 1'
  const [event] = await session.query(show, [file, pos]).catch((error) => {
    if (error.code !== 'ER_ERROR_WHEN_EXECUTING_COMMAND') throw error
    return []
  })
  return Number(event?.['Pos']) === pos
    ? undefined
    : `Binlog file ${file} has no event at position ${pos}`
}
