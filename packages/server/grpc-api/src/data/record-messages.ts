/**
 * Copies stored records into `naru.v1.Record` messages, without creating an object for a record or
 * a header.
 */
import { isUtf8 } from 'node:buffer'
import { ByteReader, DecodeError } from '@naru/base'
import { type RecordRun, runColumns, runRowSize } from '@naru/records'
import { varintSize } from '@naru/rpc'
import { longSize, rangeSize, writeLong, writeRange, writeVarint } from './wire-bytes.ts'

/** Protobuf tags (field number and wire type), one byte each. */
export const tags = {
  offset: 1 << 3,
  timestamp: 2 << 3,
  key: 0x1a,
  value: 0x22,
  header: 0x2a,
} as const
export const headerTags = { name: 0x0a, value: 0x12 } as const

/** Takes at most a few milliseconds. One record can have millions of headers. */
const headersPerStep = 4_096
const recordsPerStep = 16_384

/**
 * Writes each of the `count` records as the field `fieldNumber`, which must be below 16. `ends` has
 * the position after each. Throws DecodeError if headers are malformed.
 */
export function* writeRecordMessages(
  runs: readonly RecordRun[],
  count: number,
  fieldNumber: number,
): Generator<void, { bytes: Buffer; ends: Int32Array }> {
  const sizes = new Int32Array(count)
  const headers = new HeaderCopier()
  let index = 0
  let total = 0
  for (const run of runs) {
    const record = new RunFields(run)
    for (let row = 0; row < run.rows.length; row += runRowSize) {
      let size = record.size(row)
      if (headers.start(run, row, undefined, size)) {
        while (headers.step()) yield
        size = headers.position
      }
      sizes[index++] = size
      total += 1 + varintSize(size) + size
      if (index % recordsPerStep === 0) yield
    }
  }
  const bytes = Buffer.allocUnsafe(total)
  const ends = new Int32Array(count)
  let position = 0
  index = 0
  for (const run of runs) {
    const record = new RunFields(run)
    for (let row = 0; row < run.rows.length; row += runRowSize) {
      bytes[position] = (fieldNumber << 3) | 2
      position = record.write(row, bytes, writeVarint(bytes, position + 1, sizes[index] as number))
      if (headers.start(run, row, bytes, position)) {
        while (headers.step()) yield
        position = headers.position
      }
      ends[index++] = position
      if (index % recordsPerStep === 0) yield
    }
  }
  return { bytes, ends }
}

/** The fields of a run's records, except for the headers. `row` is a position in `rows`. */
class RunFields {
  readonly #content: Buffer
  readonly #rows: Int32Array
  readonly #baseLow: number
  readonly #baseHigh: number

  constructor({ content, rows, baseOffset }: RecordRun) {
    this.#content = content
    this.#rows = rows
    this.#baseLow = Number(BigInt.asUintN(32, baseOffset))
    this.#baseHigh = Number(baseOffset >> 32n)
  }

  size(row: number): number {
    const rows = this.#rows
    const low = this.#baseLow + (rows[row + runColumns.offsetDelta] as number)
    return (
      longSize(low | 0, this.#baseHigh + (low > 0xffff_ffff ? 1 : 0)) +
      longSize(
        rows[row + runColumns.timestampLow] as number,
        rows[row + runColumns.timestampHigh] as number,
      ) +
      rangeSize(
        rows[row + runColumns.keyStart] as number,
        rows[row + runColumns.keyEnd] as number,
      ) +
      rangeSize(
        rows[row + runColumns.valueStart] as number,
        rows[row + runColumns.valueEnd] as number,
      )
    )
  }

  write(row: number, target: Buffer, from: number): number {
    const rows = this.#rows
    const low = this.#baseLow + (rows[row + runColumns.offsetDelta] as number)
    const high = this.#baseHigh + (low > 0xffff_ffff ? 1 : 0)
    const timestampLow = rows[row + runColumns.timestampLow] as number
    const timestampHigh = rows[row + runColumns.timestampHigh] as number
    const keyStart = rows[row + runColumns.keyStart] as number
    const keyEnd = rows[row + runColumns.keyEnd] as number
    const valueStart = rows[row + runColumns.valueStart] as number
    const valueEnd = rows[row + runColumns.valueEnd] as number
    let position = writeLong(target, from, tags.offset, low | 0, high)
    position = writeLong(target, position, tags.timestamp, timestampLow, timestampHigh)
    position = writeRange(target, position, tags.key, this.#content, keyStart, keyEnd)
    return writeRange(target, position, tags.value, this.#content, valueStart, valueEnd)
  }
}

/** Converts the headers of one record after another. Without a target, it only measures them. */
class HeaderCopier {
  /** The position in the target after the headers so far. */
  position = 0
  #reader: ByteReader | undefined
  #target: Buffer | undefined
  #remaining = 0
  #leftInStep = headersPerStep

  /** Returns false if the record has no headers. */
  start({ content, rows }: RecordRun, row: number, target: Buffer | undefined, position: number) {
    const start = rows[row + runColumns.headersStart] as number
    if (start < 0) return false
    this.#reader = new ByteReader(content, start, rows[row + runColumns.end] as number)
    this.#remaining = this.#reader.varint()
    if (this.#remaining < 0)
      throw new DecodeError(`Record has an invalid header count of ${this.#remaining}`)
    this.#target = target
    this.position = position
    return true
  }

  /** Returns whether headers remain, for which the caller must wait for a turn. */
  step(): boolean {
    for (; this.#remaining > 0; this.#remaining--) {
      if (this.#leftInStep-- === 0) {
        this.#leftInStep = headersPerStep
        return true
      }
      this.#copy(this.#reader as ByteReader)
    }
    return false
  }

  #copy(reader: ByteReader): void {
    const { buffer: content } = reader
    let nameStart = skipField(reader)
    let nameEnd = reader.position
    if (nameStart < 0) throw new DecodeError('Record has a header without a name')
    const valueStart = skipField(reader)
    const valueEnd = reader.position
    // A protobuf string must be valid, so U+FFFD replaces what is not.
    let name = content
    if (!isValidText(content, nameStart, nameEnd)) {
      name = Buffer.from(content.toString('utf8', nameStart, nameEnd))
      nameStart = 0
      nameEnd = name.length
    }
    const size = rangeSize(nameStart, nameEnd) + rangeSize(valueStart, valueEnd)
    const target = this.#target
    if (target !== undefined) {
      target[this.position] = tags.header
      let position = writeVarint(target, this.position + 1, size)
      position = writeRange(target, position, headerTags.name, name, nameStart, nameEnd)
      writeRange(target, position, headerTags.value, content, valueStart, valueEnd)
    }
    this.position += 1 + varintSize(size) + size
  }
}

/** Passes a length-prefixed field. Returns its start, or -1 if it is null. */
function skipField(reader: ByteReader): number {
  const length = reader.varint()
  return length < 0 ? -1 : reader.advance(length)
}

function isValidText(bytes: Buffer, start: number, end: number): boolean {
  for (let index = start; index < end; index++)
    if ((bytes[index] as number) >= 0x80) return isUtf8(bytes.subarray(start, end))
  return true
}
