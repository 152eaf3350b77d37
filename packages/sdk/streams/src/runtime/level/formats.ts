/**
 * Verifies the files of LevelDB 1.20, which as built for Node checks no table against its CRCs, and
 * skips the damaged parts of a log. The formats are those of its `doc/table_format.md` and
 * `db/version_edit.cc`. Each function throws a `DecodeError` for damage.
 */
import { ByteReader, crc32c, DecodeError, maskLevelChecksum, scanLevelLog } from '@naru/base'
import { decompress } from '@naru/records'

const footerBytes = 48
const tableMagic = 0xdb4775248b80fb57n
/** The compression type and the CRC that follow a block. */
const trailerBytes = 5
const editTags = {
  comparator: 1,
  logNumber: 2,
  nextFileNumber: 3,
  lastSequence: 4,
  compactPointer: 5,
  deletedFile: 6,
  newFile: 7,
  previousLogNumber: 9,
}

/** What identifies the content of a table. */
export interface TableFacts {
  readonly size: number
  /** With its sequence number, which no other write has. */
  readonly firstKey?: Buffer
}

export interface Manifest {
  /** The first write-ahead log whose content is not in the tables. */
  logNumber: number
  lastSequence: number
  /** The writes up to this one precede `logNumber`. */
  floorSequence: number
  /** By file number. */
  readonly tables: Map<number, TableFacts>
}

interface BlockHandle {
  readonly offset: number
  readonly size: number
}

export function readManifest(bytes: Buffer): Manifest {
  const manifest: Manifest = { logNumber: 0, lastSequence: 0, floorSequence: 0, tables: new Map() }
  // LevelDB starts no further log until it has recorded the present one.
  let atLogChange = 0
  for (const edit of recordsOf(bytes)) {
    const { logNumber } = manifest
    const reader = new ByteReader(edit)
    const sized = () => reader.bytes(varint(reader))
    while (reader.remaining > 0) {
      const tag = varint(reader)
      // Each field begins with a number: a length, a level or its value.
      const number = varint(reader)
      if (tag === editTags.comparator) reader.advance(number)
      else if (tag === editTags.logNumber) manifest.logNumber = number
      else if (tag === editTags.lastSequence) manifest.lastSequence = number
      else if (tag === editTags.compactPointer) sized()
      else if (tag === editTags.deletedFile) manifest.tables.delete(varint(reader))
      else if (tag === editTags.newFile) {
        manifest.tables.set(varint(reader), { size: varint(reader), firstKey: sized() })
        sized()
      }
    }
    if (manifest.logNumber === logNumber) continue
    manifest.floorSequence = atLogChange
    atLogChange = manifest.lastSequence
  }
  return manifest
}

/**
 * Checks that a write-ahead log has no gap, and returns its last sequence number. A torn tail is no
 * gap: without it, the database is in an earlier, consistent state.
 * @param previous The last sequence number before this log, or an upper bound of it.
 * @param floor A lower bound of that.
 */
export function verifyLog(bytes: Buffer, previous: number, floor: number): number {
  let last = previous
  for (const batch of recordsOf(bytes)) {
    const first = Number(batch.readBigUInt64LE(0))
    if (first <= floor) throw new DecodeError(`Write ${first} belongs to an earlier log`)
    if (first > last + 1) throw new DecodeError(`Writes ${last + 1} to ${first - 1} are missing`)
    last = first + batch.readUInt32LE(8) - 1
  }
  return last
}

/** Checks every block. They are in the order: data, filter, metaindex, index. */
export function verifyTable(table: Buffer, expected?: TableFacts): void {
  const { length } = table
  if (expected !== undefined && length !== expected.size)
    throw new DecodeError(`The table has ${length} bytes, expected ${expected.size}`)
  if (length < footerBytes || table.readBigUInt64LE(length - 8) !== tableMagic)
    throw new DecodeError('The table has no footer')
  const footer = new ByteReader(table, length - footerBytes)
  const [metaindex, index] = [handleAt(footer), handleAt(footer)]
  const blocks = entriesOf(table, index).map(({ value }) => handleAt(new ByteReader(value)))
  const filters = entriesOf(table, metaindex).map(({ value }) => handleAt(new ByteReader(value)))
  for (const block of [...blocks, ...filters]) verifyBlock(table, block)
  if (expected?.firstKey === undefined || blocks[0] === undefined) return
  if (!entriesOf(table, blocks[0])[0]?.keySuffix.equals(expected.firstKey))
    throw new DecodeError('The table is not the one that the manifest lists')
}

function* recordsOf(log: Buffer): Generator<Buffer> {
  let sawInvalid = false
  let parts: Buffer[] = []
  for (const fragment of scanLevelLog(log)) {
    if (fragment === undefined) sawInvalid = true
    else if (sawInvalid) {
      if (fragment.isFirst) throw new DecodeError('A record before the last one is corrupt')
    } else {
      if (fragment.isFirst) parts = []
      parts.push(fragment.data)
      if (fragment.isLast) yield Buffer.concat(parts)
    }
  }
}

function verifyBlock(table: Buffer, { offset, size }: BlockHandle): void {
  const end = offset + size + 1
  const isIntact =
    offset + size + trailerBytes <= table.length &&
    maskLevelChecksum(crc32c(table.subarray(offset, end))) === table.readUInt32LE(end)
  if (!isIntact) throw new DecodeError(`The block at byte ${offset} has a wrong checksum`)
}

/** A key shares its start with the previous one, so the first `keySuffix` is a whole key. */
function entriesOf(table: Buffer, handle: BlockHandle): { keySuffix: Buffer; value: Buffer }[] {
  verifyBlock(table, handle)
  const end = handle.offset + handle.size
  const compression = table[end] === 0 ? 'none' : 'snappy'
  const block = decompress(compression, table.subarray(handle.offset, end), 2 ** 31)
  const restartBytes = 4 * (block.readUInt32LE(block.length - 4) + 1)
  const reader = new ByteReader(block, 0, block.length - restartBytes)
  const entries = []
  while (reader.remaining > 0) {
    varint(reader)
    const [suffixBytes, valueBytes] = [varint(reader), varint(reader)]
    entries.push({ keySuffix: reader.bytes(suffixBytes), value: reader.bytes(valueBytes) })
  }
  return entries
}

const handleAt = (reader: ByteReader): BlockHandle => ({
  offset: varint(reader),
  size: varint(reader),
})

/** Unsigned, and of up to 53 bits. */
function varint(reader: ByteReader): number {
  let value = 0
  for (let scale = 1; ; scale *= 128) {
    const byte = reader.int8()
    value += (byte & 0x7f) * scale
    if (byte >= 0) return value
  }
}
