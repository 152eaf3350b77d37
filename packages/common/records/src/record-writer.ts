/**
 * Encodes length-prefixed v2 records, with lengths and deltas as zigzag varints. Sizes are computed
 * first so that data is copied only once.
 */
import { unsignedVarintSize, zigzag, zigzag64 } from '@naru/base'
import type { Record, RecordHeader } from './record.ts'

/** Deltas up to this magnitude are encoded without bigint arithmetic. */
const maxSmallDelta = 0x3fffffff

/** Up to this size, a loop copies faster than a call into Node. */
const maxLoopBytes = 24

export interface SizedRecords {
  /** Total size, including the length prefixes. */
  readonly bytes: number
  /** Size of each record, excluding its length prefix. */
  readonly sizes: readonly number[]
}

export function sizeRecords(records: readonly Record[], baseTimestamp: bigint): SizedRecords {
  const sizes: number[] = []
  let bytes = 0
  for (const { key, value, headers, timestamp } of records) {
    const keyLength = key === null ? -1 : key.length
    const valueLength = value === null ? -1 : value.length
    const size = recordSize(
      sizes.length,
      timestamp - baseTimestamp,
      keyLength,
      valueLength,
      headers,
    )
    sizes.push(size)
    bytes += varintSize(size) + size
  }
  return { bytes, sizes }
}

/** Writes the records starting at `from`. The buffer must be large enough. */
export function writeRecords(
  bytes: Buffer,
  from: number,
  records: readonly Record[],
  { sizes, baseTimestamp }: { readonly sizes: readonly number[]; readonly baseTimestamp: bigint },
): void {
  const writer = new RecordWriter(bytes, from)
  for (let index = 0; index < records.length; index++) {
    const { key, value, headers, timestamp } = records[index] as Record
    writer.begin(sizes[index] as number, index, timestamp - baseTimestamp)
    writer.nullable(key)
    writer.nullable(value)
    writer.headers(headers)
  }
}

/** Excludes the length prefix. A null key or value has the length -1. */
export function recordSize(
  offsetDelta: number,
  timestampDelta: bigint,
  keyLength: number,
  valueLength: number,
  headers: readonly RecordHeader[],
): number {
  let size = 1 + varlongSize(timestampDelta) + varintSize(offsetDelta)
  size += fieldSize(keyLength) + fieldSize(valueLength) + varintSize(headers.length)
  for (const header of headers)
    size +=
      fieldSize(Buffer.byteLength(headerNameOf(header))) + fieldSize(header.value?.length ?? -1)
  return size
}

/** Writes each record as `begin`, its key, its value and `headers`. */
export class RecordWriter {
  readonly #bytes: Buffer
  #position: number

  constructor(bytes: Buffer, position: number) {
    this.#bytes = bytes
    this.#position = position
  }

  begin(size: number, offsetDelta: number, timestampDelta: bigint): void {
    this.#varint(size)
    // Record attributes are unused.
    this.#bytes[this.#position++] = 0
    this.#varlong(timestampDelta)
    this.#varint(offsetDelta)
  }

  nullable(value: Buffer | null): void {
    this.#varint(value === null ? -1 : value.length)
    if (value === null) return
    this.#bytes.set(value, this.#position)
    this.#position += value.length
  }

  /** Like `nullable` for a part of `source`. A `start` of -1 stands for null. */
  range(source: Buffer, start: number, end: number): void {
    this.#varint(start < 0 ? -1 : end - start)
    this.#position = copyRange(source, start, end, this.#bytes, this.#position)
  }

  headers(headers: readonly RecordHeader[]): void {
    this.#varint(headers.length)
    for (const header of headers) {
      const name = headerNameOf(header)
      if (typeof name === 'string') {
        this.#varint(Buffer.byteLength(name))
        this.#position += this.#bytes.write(name, this.#position)
      } else this.nullable(name)
      this.nullable(header.value)
    }
  }

  #varint(value: number): void {
    const bytes = this.#bytes
    let position = this.#position
    let rest = zigzag(value)
    for (; rest > 0x7f; rest >>>= 7) bytes[position++] = (rest & 0x7f) | 0x80
    bytes[position++] = rest
    this.#position = position
  }

  #varlong(value: bigint): void {
    const number = numberOf(value)
    if (Math.abs(number) <= maxSmallDelta) {
      this.#varint(number)
      return
    }
    let rest = zigzag64(value)
    for (; rest > 0x7fn; rest >>= 7n) this.#bytes[this.#position++] = Number(rest & 0x7fn) | 0x80
    this.#bytes[this.#position++] = Number(rest)
  }
}

/** Returns the position in `target` after the copy. */
export function copyRange(
  source: Buffer,
  start: number,
  end: number,
  target: Buffer,
  from: number,
): number {
  if (end - start > maxLoopBytes) return from + source.copy(target, from, start, end)
  let position = from
  for (let index = start; index < end; index++) target[position++] = source[index] as number
  return position
}

/** A header that was renamed with a spread still has the `rawKey` of its old name. */
export function headerNameOf({ key, rawKey }: RecordHeader): string | Buffer {
  return rawKey !== undefined && Buffer.isBuffer(rawKey) && rawKey.toString() === key ? rawKey : key
}

export function varintSize(value: number): number {
  return unsignedVarintSize(zigzag(value))
}

/** Converting a bigint is slow, and the records of a batch often have the same timestamp. */
function numberOf(delta: bigint): number {
  return delta === 0n ? 0 : Number(delta)
}

function varlongSize(value: bigint): number {
  const number = numberOf(value)
  if (Math.abs(number) <= maxSmallDelta) return varintSize(number)
  let size = 1
  for (let rest = zigzag64(value); rest > 0x7fn; rest >>= 7n) size++
  return size
}

function fieldSize(length: number): number {
  return length < 0 ? 1 : varintSize(length) + length
}
