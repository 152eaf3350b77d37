/**
 * Encodes length-prefixed v2 records, with lengths and deltas as zigzag varints. Sizes are computed
 * first so that data is copied only once.
 */
import { unsignedVarintSize, zigzag, zigzag64 } from '@naru/base'
import type { Record, RecordHeader } from './record.ts'

/** Deltas up to this magnitude are encoded without bigint arithmetic. */
const maxSmallDelta = 0x3fffffff

/** The output buffer and write position. */
interface Target {
  readonly bytes: Buffer
  position: number
}

export interface SizedRecords {
  /** Total size, including the length prefixes. */
  readonly bytes: number
  /** Size of each record, excluding its length prefix. */
  readonly sizes: readonly number[]
}

export function sizeRecords(records: readonly Record[], baseTimestamp: bigint): SizedRecords {
  const sizes: number[] = []
  let bytes = 0
  for (const record of records) {
    const size = sizeOf(record, sizes.length, record.timestamp - baseTimestamp)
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
  const output: Target = { bytes, position: from }
  for (let index = 0; index < records.length; index++) {
    const { key, value, headers, timestamp } = records[index] as Record
    writeVarint(output, sizes[index] as number)
    // Record attributes are unused.
    bytes[output.position++] = 0
    writeVarlong(output, timestamp - baseTimestamp)
    writeVarint(output, index)
    writeNullable(output, key)
    writeNullable(output, value)
    writeVarint(output, headers.length)
    for (const header of headers) {
      const name = nameOf(header)
      if (typeof name === 'string') {
        writeVarint(output, Buffer.byteLength(name))
        output.position += bytes.write(name, output.position)
      } else writeNullable(output, name)
      writeNullable(output, header.value)
    }
  }
}

function sizeOf({ key, value, headers }: Record, index: number, timestampDelta: bigint): number {
  let size = 1 + varlongSize(timestampDelta) + varintSize(index)
  size += nullableSize(key) + nullableSize(value) + varintSize(headers.length)
  for (const header of headers) {
    const nameBytes = Buffer.byteLength(nameOf(header))
    size += varintSize(nameBytes) + nameBytes + nullableSize(header.value)
  }
  return size
}

/** A header that was renamed with a spread still has the `rawKey` of its old name. */
function nameOf({ key, rawKey }: RecordHeader): string | Buffer {
  return rawKey !== undefined && Buffer.isBuffer(rawKey) && rawKey.toString() === key ? rawKey : key
}

function varintSize(value: number): number {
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

function nullableSize(value: Buffer | null): number {
  return value === null ? 1 : varintSize(value.length) + value.length
}

function writeVarint(output: Target, value: number): void {
  let rest = zigzag(value)
  for (; rest > 0x7f; rest >>>= 7) output.bytes[output.position++] = (rest & 0x7f) | 0x80
  output.bytes[output.position++] = rest
}

function writeVarlong(output: Target, value: bigint): void {
  const number = numberOf(value)
  if (Math.abs(number) <= maxSmallDelta) {
    writeVarint(output, number)
    return
  }
  let rest = zigzag64(value)
  for (; rest > 0x7fn; rest >>= 7n) output.bytes[output.position++] = Number(rest & 0x7fn) | 0x80
  output.bytes[output.position++] = Number(rest)
}

function writeNullable(output: Target, value: Buffer | null): void {
  writeVarint(output, value === null ? -1 : value.length)
  if (value === null) return
  output.bytes.set(value, output.position)
  output.position += value.length
}
