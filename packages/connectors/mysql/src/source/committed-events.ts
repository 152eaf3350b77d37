/**
 * Moves the events of each XA transaction to its commit. The log has them as soon as the
 * transaction is prepared, even if it is then rolled back. What does not fit in memory, or precedes
 * the start of the stream, is read from the log again, so offsets need no state for it.
 */
import { DataError } from '@naru/connect-api'
import { copyBytes } from '@naru/connect-api/internal'
import { type BinlogEvent, type FilePosition, firstEventPos } from './binlog/events.ts'
import type { BinlogFiles } from './binlog-stream.ts'

const maxHeldBytes = 8 << 20
/** The memory that an event takes besides its bytes. */
const eventOverhead = 512

interface XaTransaction {
  readonly xid: string
  /** The position of the GTID event before XA START. */
  readonly start: FilePosition
  /** Undefined if they are only in the log. */
  events: BinlogEvent[] | undefined
  bytes: number
}

/** XA COMMIT ... ONE PHASE has no separate outcome. */
const endsBody = ({ kind }: BinlogEvent) =>
  kind === 'xaPrepare' || kind === 'commit' || kind === 'rollback'

export class CommittedEvents {
  readonly #files: BinlogFiles
  readonly #reportError: (error: DataError) => void
  readonly #prepared = new Map<string, XaTransaction>()
  #heldBytes = 0

  constructor(files: BinlogFiles, reportError: (error: DataError) => void) {
    this.#files = files
    this.#reportError = reportError
  }

  /** Keeps empty batches. */
  async *filter(batches: AsyncIterable<BinlogEvent[]>): AsyncGenerator<BinlogEvent[]> {
    let start: FilePosition = { file: '', pos: 0 }
    let open: XaTransaction | undefined
    for await (const events of batches) {
      let out: BinlogEvent[] = []
      for (const event of events) {
        if (event.kind === 'gtid') start = event.header
        if (event.kind === 'xaStart') {
          open = { xid: event.name, start, events: [], bytes: 0 }
          this.#prepared.set(open.xid, open)
        }
        if (open !== undefined && !endsBody(event)) {
          this.#hold(open, event)
          continue
        }
        let committed: XaTransaction | undefined
        if (open !== undefined && event.kind !== 'xaPrepare') committed = this.#take(open.xid)
        open = undefined
        if (event.kind === 'xaRollback') this.#take(event.name)
        if (event.kind === 'xaCommit') {
          committed = this.#take(event.name) ?? (await this.#find(event.name, event.header))
        }
        if (committed?.events !== undefined) {
          for (const held of committed.events) out.push(held)
        } else if (committed !== undefined) {
          yield out
          yield* this.#readAgain(committed.start)
          out = []
        }
        out.push(event)
      }
      yield out
    }
  }

  #hold(transaction: XaTransaction, event: BinlogEvent): void {
    if (transaction.events === undefined) return
    const bytes = event.header.size + eventOverhead
    if (this.#heldBytes + bytes > maxHeldBytes) {
      this.#heldBytes -= transaction.bytes
      transaction.events = undefined
      transaction.bytes = 0
      return
    }
    this.#heldBytes += bytes
    transaction.bytes += bytes
    transaction.events.push(detached(event))
  }

  #take(xid: string): XaTransaction | undefined {
    const transaction = this.#prepared.get(xid)
    this.#prepared.delete(xid)
    this.#heldBytes -= transaction?.bytes ?? 0
    return transaction
  }

  async *#readAgain(start: FilePosition): AsyncGenerator<BinlogEvent[]> {
    for await (const events of this.#files.scan(start)) {
      const end = events.findIndex(endsBody)
      const body = end < 0 ? events : events.slice(0, end)
      yield body.filter(({ kind }) => kind !== 'rotate' && kind !== 'gtid')
      if (end >= 0) return
    }
    throw new RangeError(`the transaction at ${start.file}:${start.pos} has no end`)
  }

  /** Searches backward from the commit, because an id can be used again after its outcome. */
  async #find(xid: string, commit: FilePosition): Promise<XaTransaction | undefined> {
    const files = await this.#files.list()
    for (const file of files.slice(0, files.indexOf(commit.file) + 1).reverse()) {
      const end = file === commit.file ? commit.pos : Number.POSITIVE_INFINITY
      const start = await this.#findLastStart(xid, file, end)
      if (start !== undefined) return { xid, start, events: undefined, bytes: 0 }
    }
    const message = `XA transaction ${xid} committed at ${commit.file}:${commit.pos}, but the binlog with its rows has been purged`
    const hint = 'If it changed a captured table, reset the offsets to take a new snapshot.'
    this.#reportError(new DataError(message, { hint }))
    return undefined
  }

  async #findLastStart(xid: string, file: string, end: number): Promise<FilePosition | undefined> {
    let start: FilePosition = { file, pos: firstEventPos }
    let found: FilePosition | undefined
    for await (const events of this.#files.scan(start)) {
      for (const event of events) {
        if (event.kind === 'xaStart' && event.name === xid) found = start
        if (event.kind !== 'gtid') continue
        start = event.header
        if (start.file !== file || start.pos >= end) return found
      }
    }
    return found
  }
}

/** Copies an event's bytes, which would otherwise keep a whole network buffer alive. */
function detached(event: BinlogEvent): BinlogEvent {
  if (event.kind === 'statement') return { ...event, sql: copyBytes(event.sql) }
  if (event.kind !== 'rows' && event.kind !== 'tableMap') return event
  return { ...event, body: copyBytes(event.body) }
}
