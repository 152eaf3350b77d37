/** Decodes the events of binlog format 4. Table maps and rows stay bytes until they are wanted. */
import { crc32 } from 'node:zlib'
import { ByteReader } from './byte-reader.ts'
import { mariaDbTypes, type Opening, readMariaDbGtid } from './mariadb-events.ts'

export interface FilePosition {
  readonly file: string
  readonly pos: number
}

/** The events in a compressed transaction have the positions of the event that contains them. */
export interface EventHeader extends FilePosition {
  readonly nextPos: number
  readonly size: number
  readonly timestampMs: number
  /** The server on which the change originated. */
  readonly serverId: number
}

export interface StatementEvent {
  readonly kind: 'statement'
  readonly header: EventHeader
  readonly sql: Buffer
  /** The collation of the client's character set, in which `sql` is written. */
  readonly collation: number | undefined
  /** The low 32 bits of `sql_mode`. */
  readonly sqlMode: number
  /** The session's default database, or the empty string. */
  readonly database: string
  /** The databases that were read or written, also by triggers, if the server listed them. */
  readonly accessedDatabases: readonly string[] | undefined
}

export interface RowsEvent {
  readonly kind: 'rows'
  readonly header: EventHeader
  readonly op: 'c' | 'u' | 'd'
  readonly tableId: number
  /** Whether JSON values may be differences (`binlog_row_value_options=PARTIAL_JSON`). */
  readonly hasJsonDiffs: boolean
  /**
   * Whether foreign keys may have changed child rows that the log lacks. From 9.6 on, MySQL logs
   * those rows, and `foreign_key_checks=0` disables the keys' actions.
   */
  readonly hidesActions: boolean
  /** Starts at the number of columns. */
  readonly body: Buffer
}

export interface TableMapEvent {
  readonly kind: 'tableMap'
  readonly header: EventHeader
  readonly tableId: number
  /** Starts at the name of the database. */
  readonly body: Buffer
}

type NamedControl = 'xaStart' | 'xaEnd' | 'xaCommit' | 'xaRollback' | 'savepoint' | 'rollbackTo'

export type BinlogEvent =
  | StatementEvent
  | RowsEvent
  | TableMapEvent
  | ({ readonly header: EventHeader } & (
      | {
          readonly kind: 'rotate'
          readonly next: FilePosition
          /** A file's header repeats the event before it, with the time of the file's creation. */
          readonly createdUs?: number
        }
      /** Starts every transaction. `gtid` is null if it is anonymous. */
      | {
          readonly kind: 'gtid'
          readonly gtid: string | null
          /** When the transaction first committed, which its replicas log too. */
          readonly committedUs: number
          readonly opening?: Opening | undefined
        }
      | { readonly kind: 'begin' | 'commit' | 'rollback' | 'xaPrepare' | 'incident' }
      /** `name` is an XA transaction's id or a savepoint. */
      | { readonly kind: NamedControl; readonly name: string }
      | { readonly kind: 'compressed'; readonly zstd: Buffer; readonly uncompressedSize: number }
    ))

export const eventHeaderSize = 19
/** Where the header of a file starts, after the magic number. */
export const firstEventPos = 4

export function eventSizeAt(buffer: Buffer, start: number): number {
  return buffer.readUInt32LE(start + 9)
}

const types = {
  query: 2,
  rotate: 4,
  formatDescription: 15,
  xid: 16,
  executeLoadQuery: 18,
  tableMap: 19,
  incident: 26,
  writeRows: 30,
  updateRows: 31,
  deleteRows: 32,
  gtid: 33,
  anonymousGtid: 34,
  xaPrepare: 38,
  partialUpdateRows: 39,
  transactionPayload: 40,
  taggedGtid: 42,
}

/** The rows events of `log_bin_use_v1_row_events` lack the field for extra data. */
const v1RowsTypes: Readonly<Record<number, RowsEvent['op']>> = { 23: 'c', 24: 'u', 25: 'd' }
/** Stop, the context of statements and loads, heartbeats and Group Replication's bookkeeping. */
const irrelevantTypes = new Set([3, 5, 9, 11, 13, 14, 17, 27, 28, 29, 35, 36, 37, 41])
irrelevantTypes.add(mariaDbTypes.annotateRows).add(mariaDbTypes.startEncryption)
const ignorableFlag = 0x80
/** NO_FOREIGN_KEY_CHECKS_F and USE_SQL_FOREIGN_KEY_F. */
const noHiddenActionsFlags = 0x2 | 0x10

/** Decodes the events of one stream, in order. */
export class EventDecoder {
  #file = ''
  #checksumSize = 0
  #lastEnd = 0
  /** The previous event, if that was a rotation. */
  #rotation: Extract<BinlogEvent, { kind: 'rotate' }> | undefined

  /** Returns undefined for an event that does not matter to change capture. */
  decode(bytes: Buffer): BinlogEvent | undefined {
    const rotation = this.#rotation
    this.#rotation = undefined
    if (bytes[4] === types.formatDescription) {
      this.#checksumSize = bytes.at(-5) === 1 ? 4 : 0
      return rotation && { ...rotation, createdUs: bytes.readUInt32LE(0) * 1e6 }
    }
    // From 11.4 on, MariaDB omits the positions of the events within a transaction.
    const isInner =
      bytes.readUInt32LE(13) === 0 &&
      bytes[4] !== types.rotate &&
      (bytes[4] ?? 0) < mariaDbTypes.checkpoint
    const nextPos = isInner ? this.#lastEnd + bytes.length : bytes.readUInt32LE(13)
    this.#lastEnd = nextPos
    const pos = nextPos - bytes.length
    const end = bytes.length - this.#checksumSize
    const content = bytes.subarray(0, end)
    if (end < bytes.length && crc32(content) !== bytes.readUInt32LE(end)) {
      throw new RangeError(`the event at ${this.#file}:${pos} has a wrong checksum`)
    }
    const event = decodeEvent(content, { file: this.#file, pos, nextPos })
    if (event?.kind !== 'rotate') return event
    this.#file = event.next.file
    this.#rotation = event
    return event
  }
}

/** Decodes an event that has no checksum. */
export function decodeEvent(
  bytes: Buffer,
  { file, pos, nextPos }: Pick<EventHeader, 'file' | 'pos' | 'nextPos'>,
): BinlogEvent | undefined {
  const timestampMs = bytes.readUInt32LE(0) * 1000
  const serverId = bytes.readUInt32LE(5)
  const header = { file, pos, nextPos, size: bytes.length, timestampMs, serverId }
  const reader = new ByteReader(bytes, eventHeaderSize)
  const type = bytes.readUInt8(4)
  switch (type) {
    case types.gtid:
      return { kind: 'gtid', header, ...readGtid(reader) }
    case types.taggedGtid:
      return { kind: 'gtid', header, ...readTaggedGtid(reader) }
    case types.anonymousGtid:
      return { kind: 'gtid', header, ...readGtid(reader), gtid: null }
    case mariaDbTypes.gtid: {
      const committedUs = timestampMs * 1000
      return { kind: 'gtid', header, committedUs, ...readMariaDbGtid(reader, serverId) }
    }
    // These lie between transactions, and an idle log may end with one.
    case mariaDbTypes.checkpoint:
    case mariaDbTypes.gtidList:
      return nextPos > 0 ? { kind: 'rotate', header, next: { file, pos: nextPos } } : undefined
    case types.query:
      return readQuery(reader, header, 0)
    case types.executeLoadQuery:
      return readQuery(reader, header, 13)
    case types.tableMap:
      return { kind: 'tableMap', header, tableId: readTableId(reader), body: reader.rest() }
    case types.writeRows:
      return readRows(reader, header, 'c', type)
    case types.updateRows:
    case types.partialUpdateRows:
      return readRows(reader, header, 'u', type)
    case types.deleteRows:
      return readRows(reader, header, 'd', type)
    case types.xid:
      return { kind: 'commit', header }
    case types.xaPrepare:
      // XA COMMIT ... ONE PHASE is logged as a prepare event with a flag.
      return { kind: reader.uint(1) === 0 ? 'xaPrepare' : 'commit', header }
    case types.transactionPayload:
      return readPayload(reader, header)
    case types.incident:
      return { kind: 'incident', header }
    case types.rotate: {
      const first = Number(reader.bytes(8).readBigUInt64LE())
      return { kind: 'rotate', header, next: { file: reader.rest().toString(), pos: first } }
    }
  }
  const op = v1RowsTypes[type]
  if (op !== undefined) return readRows(reader, header, op, type)
  if (irrelevantTypes.has(type) || bytes.readUInt16LE(17) & ignorableFlag) return undefined
  throw new RangeError(`the event at ${file}:${pos} has the unknown type ${type}`)
}

function readTableId(reader: ByteReader): number {
  const id = reader.uint(6)
  reader.skip(2)
  return id
}

function readRows(reader: ByteReader, header: EventHeader, op: RowsEvent['op'], type: number) {
  const tableId = reader.uint(6)
  const hidesActions = (reader.uint(2) & noHiddenActionsFlags) === 0
  if (type >= types.writeRows) reader.skip(reader.uint(2) - 2)
  const hasJsonDiffs = type === types.partialUpdateRows
  const body = reader.rest()
  return { kind: 'rows', header, op, tableId, hasJsonDiffs, hidesActions, body } as const
}

function formatUuid(bytes: Buffer): string {
  return bytes.toString('hex').replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
}

interface Commit {
  readonly gtid: string
  readonly committedUs: number
}

function readGtid(reader: ByteReader): Commit {
  reader.skip(1)
  const gtid = `${formatUuid(reader.bytes(16))}:${reader.bytes(8).readBigUInt64LE()}`
  // The logical clock. The events of MySQL 5.7 end after it.
  reader.skip(17)
  if (!reader.hasMore) return { gtid, committedUs: 0 }
  // The highest bit of this server's commit time announces a different original one.
  const time = () => [reader.uint(6), reader.uint(1)] as const
  const own = time()
  const [low, high] = own[1] & 0x80 ? time() : own
  return { gtid, committedUs: high * 2 ** 48 + low }
}

/** The event is a message of `mysql::serialization`: a header, then fields after their ids. */
function readTaggedGtid(reader: ByteReader): Commit {
  // The trailing one bits of the first byte count the bytes that follow it.
  const varint = () => {
    const first = reader.uint(1)
    const extra = 31 - Math.clz32(~first & (first + 1))
    const rest = reader.bytes(extra).reduceRight((sum, byte) => (sum << 8n) | BigInt(byte), 0n)
    return extra === 8 ? rest : (rest << BigInt(7 - extra)) | BigInt(first >> (extra + 1))
  }
  const field = <T>(id: bigint, read: () => T) => {
    if (varint() !== id) throw new RangeError(`a tagged GTID lacks field ${id}`)
    return read()
  }
  // The version, the size and the last field that a reader must know.
  for (let skipped = 0; skipped < 3; skipped++) varint()
  field(0n, varint)
  const uuid = field(1n, () => Buffer.from(Array.from({ length: 16 }, () => Number(varint()))))
  // The lowest bit is the sign.
  const number = field(2n, varint) >> 1n
  const tag = field(3n, () => reader.bytes(Number(varint())))
  // The logical clock.
  for (const id of [4n, 5n]) field(id, varint)
  const own = field(6n, varint)
  // The original commit time is present only if it differs.
  const committedUs = Number(varint() === 7n ? varint() : own)
  return { gtid: `${formatUuid(uuid)}:${tag}:${number}`, committedUs }
}

function readPayload(reader: ByteReader, header: EventHeader): BinlogEvent {
  const fields = new Map<number, number>()
  for (let id = reader.packed(); id !== 0; id = reader.packed()) {
    fields.set(id, new ByteReader(reader.bytes(reader.packed())).packed())
  }
  const algorithm = fields.get(2)
  if (algorithm !== 0) throw new RangeError(`compression type must be 0 (zstd), got ${algorithm}`)
  const uncompressedSize = fields.get(3) ?? Number.POSITIVE_INFINITY
  return { kind: 'compressed', header, zstd: reader.rest(), uncompressedSize }
}

/** The server writes the statements that control transactions in these forms. */
const controls = { BEGIN: 'begin', COMMIT: 'commit', ROLLBACK: 'rollback' } as const
const namedControls: Readonly<Record<string, NamedControl>> = {
  'XA START': 'xaStart',
  'XA END': 'xaEnd',
  'XA COMMIT': 'xaCommit',
  'XA ROLLBACK': 'xaRollback',
  SAVEPOINT: 'savepoint',
  'ROLLBACK TO': 'rollbackTo',
}
const namedControlPattern = new RegExp(`^(${Object.keys(namedControls).join('|')}) (.*)`, 's')
const maxControlSize = 1024

function readQuery(reader: ByteReader, header: EventHeader, extraSize: number): BinlogEvent {
  reader.skip(8)
  const databaseSize = reader.uint(1)
  reader.skip(2)
  const statusSize = reader.uint(2)
  reader.skip(extraSize)
  const status = reader.skip(statusSize)
  const database = reader.skip(databaseSize + 1)
  const { buffer, offset } = reader
  const text = buffer.toString('utf8', offset, offset + maxControlSize)
  if (text === 'BEGIN' || text === 'COMMIT' || text === 'ROLLBACK') {
    return { kind: controls[text], header }
  }
  const [, verb = '', name = ''] = namedControlPattern.exec(text) ?? []
  const kind = namedControls[verb]
  if (kind !== undefined) return { kind, header, name }
  return {
    kind: 'statement',
    header,
    sql: reader.rest(),
    database: buffer.toString('utf8', database, database + databaseSize),
    ...readStatus(new ByteReader(buffer.subarray(status, database))),
  }
}

const statusCodes = { sqlMode: 1, charset: 4, timeZone: 5, catalog: 6, invoker: 11, databases: 12 }
/** The sizes of the other status variables that precede the databases, by code. */
const statusSizes: Readonly<Record<number, number>> = { 0: 4, 3: 4, 7: 2, 8: 2, 9: 8, 10: 4 }
const tooManyDatabases = 254

function readStatus(reader: ByteReader) {
  let sqlMode = 0
  let collation: number | undefined
  let accessedDatabases: string[] | undefined
  while (reader.hasMore) {
    const code = reader.uint(1)
    const size = statusSizes[code]
    if (size !== undefined) reader.skip(size)
    else if (code === statusCodes.sqlMode) sqlMode = reader.bytes(8).readUInt32LE()
    else if (code === statusCodes.charset) collation = reader.bytes(6).readUInt16LE()
    else if (code === statusCodes.timeZone || code === statusCodes.catalog) {
      reader.skip(reader.uint(1))
    } else if (code === statusCodes.invoker) {
      reader.skip(reader.uint(1))
      reader.skip(reader.uint(1))
    } else {
      const length = code === statusCodes.databases ? reader.uint(1) : tooManyDatabases
      if (length !== tooManyDatabases) {
        accessedDatabases = Array.from({ length }, () => reader.terminated())
      }
      break
    }
  }
  return { sqlMode, collation, accessedDatabases }
}
