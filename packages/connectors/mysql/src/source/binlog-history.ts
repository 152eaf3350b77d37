/**
 * Tells whether a position belongs to the server's present history. After a restore or a RESET
 * BINARY LOGS, the server uses its file names, positions and GTIDs again for other transactions.
 *
 * An offset therefore has a *mark*: a place in the log and the time at which it was written, as
 * `PLACE@MICROSECONDS`. The place is the last transaction that the source has begun to read, by its
 * GTID or as `FILE:POS`. Without GTIDs, it can also be the header of a file.
 */
import { type Clock, ConnectError, RetriableError } from '@naru/connect-api'
import type { Session } from '../connection.ts'
import { type BinlogEvent, type FilePosition, firstEventPos } from './binlog/events.ts'
import { GtidSet } from './binlog/gtid-set.ts'
import { type BinlogPosition, binlogStatus, isBefore } from './binlog-position.ts'
import type { Binlog } from './binlog-stream.ts'

/** ER_SOURCE_FATAL_ERROR_READING_BINLOG */
const unreadableLog = 1236
const idleCheckIntervalMs = 2000
const gtidPattern = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}:/

/** Undefined for an event that is no place of a mark. */
export function markOf(event: BinlogEvent, usesGtids: boolean): string | undefined {
  if (event.kind === 'gtid') {
    const { file, pos } = event.header
    const place = usesGtids ? event.gtid : `${file}:${pos}`
    return place === null ? undefined : `${place}@${event.committedUs}`
  }
  if (event.kind !== 'rotate' || event.createdUs === undefined || usesGtids) return undefined
  return `${event.next.file}:${firstEventPos}@${event.createdUs}`
}

export class BinlogHistory {
  readonly #session: Session
  readonly #binlog: Binlog

  constructor(session: Session, binlog: Binlog) {
    this.#session = session
    this.#binlog = binlog
  }

  /** Adds a mark to a position of the present history, unless its log is all purged. */
  async marked(position: BinlogPosition): Promise<BinlogPosition> {
    const { file, gtids, origin } = position
    const place =
      gtids === undefined ? `${file}:${firstEventPos}` : await this.#latestGtid(gtids, origin)
    const mark = place && (await this.#read(place))
    return mark ? { ...position, mark } : position
  }

  /** Returns why the server's log is not the one that has `mark`, if it is not. */
  async findFork(mark: string): Promise<string | undefined> {
    const place = mark.slice(0, mark.lastIndexOf('@'))
    if (gtidPattern.test(place)) {
      const [row] = await this.#session.query(
        'SELECT GTID_SUBSET(?, @@gtid_purged) AS purged, GTID_SUBSET(?, @@gtid_executed) AS known',
        [place, place],
      )
      if (Number(row?.['known']) === 0) return `The server lacks the captured transaction ${place}`
      if (Number(row?.['purged']) === 1) return undefined
    } else if (!(await this.#binlog.list()).includes(filePositionOf(place).file)) return undefined
    if ((await this.#read(place)) === mark) return undefined
    return `The binlog at ${place} is not the one that was read: the server was restored, or its binlog reset`
  }

  /**
   * Passes a stream on, and ends it if the binlog is reset. The server does not: it waits at the
   * end of the deleted file, and later goes on with the new file that has the next name.
   */
  async *watch(batches: AsyncIterable<BinlogEvent[]>, clock: Clock): AsyncGenerator<BinlogEvent[]> {
    let highest = await this.#end()
    let fileMark: string | undefined
    let dueMs = 0
    for await (const events of batches) {
      for (const event of events) {
        const mark = event.kind === 'rotate' ? markOf(event, false) : undefined
        if (mark === undefined) continue
        if (fileMark !== undefined && (await this.findFork(fileMark))) throw resetError()
        fileMark = mark
      }
      const last = events.findLast(({ kind }) => kind !== 'rotate')?.header
      if (last !== undefined && isBefore(highest, last)) highest = last
      if (events.length === 0 && clock.monotonic() >= dueMs) {
        dueMs = clock.monotonic() + idleCheckIntervalMs
        const end = await this.#end()
        if (isBefore(end, highest)) throw resetError()
        highest = end
      }
      yield events
    }
  }

  async #end(): Promise<FilePosition> {
    const { File: file = '', Position: pos } = await binlogStatus(this.#session)
    return { file, pos: Number(pos) }
  }

  /** A set has no order. The server's own transactions are likely to be its latest. */
  async #latestGtid(gtids: string, origin: string | undefined): Promise<string | undefined> {
    const [row] = await this.#session.query('SELECT GTID_SUBTRACT(?, @@gtid_purged) AS logged', [
      gtids,
    ])
    const ends = new GtidSet(row?.['logged'] ?? '').ends
    return ends.find((gtid) => origin !== undefined && gtid.startsWith(origin)) ?? ends[0]
  }

  /** Returns the mark that a place has now, or undefined if no transaction or file starts there. */
  async #read(place: string): Promise<string | undefined> {
    const usesGtids = gtidPattern.test(place)
    const start = usesGtids ? await this.#before(place) : filePositionOf(place)
    try {
      for await (const events of this.#binlog.scanAfter(start)) {
        for (const event of events) {
          const mark = markOf(event, usesGtids)
          if (mark?.startsWith(`${place}@`)) return mark
          if (event.kind !== 'rotate' && !usesGtids) return undefined
        }
      }
    } catch (error) {
      // In another history, the position can be inside an event.
      const isGarbage = error instanceof ConnectError && error.cause instanceof RangeError
      if (!isGarbage && (error as { errno?: number }).errno !== unreadableLog) throw error
    }
    return undefined
  }

  /** The position from which the server sends `gtid`, and only newer transactions besides. */
  async #before(gtid: string): Promise<BinlogPosition> {
    const [row] = await this.#session.query('SELECT GTID_SUBTRACT(@@gtid_executed, ?) AS gtids', [
      gtid,
    ])
    return { file: '', pos: firstEventPos, gtids: row?.['gtids'] ?? '' }
  }
}

/** The restarted task finds out whether its offset is still valid. */
function resetError(): RetriableError {
  return new RetriableError('The binlog was reset while the source read it')
}

function filePositionOf(place: string): BinlogPosition {
  const colon = place.lastIndexOf(':')
  return { file: place.slice(0, colon), pos: Number(place.slice(colon + 1)) }
}
