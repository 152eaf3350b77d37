/** The wire encoding of a value type: everything after the tag, including any length prefix. */
import { type WireReader, wireTypes } from './wire-reader.ts'
import { int32Size, int64Size, varintSize, type WireWriter } from './wire-writer.ts'

export interface Kind<In, Out> {
  readonly wireType: number
  size(value: In): number
  write(writer: WireWriter, value: In): void
  read(reader: WireReader): Out
}

export const boolKind: Kind<boolean, boolean> = {
  wireType: wireTypes.varint,
  size: () => 1,
  write: (writer, value) => writer.varint(Number(value)),
  read: (reader) => reader.int64() !== 0n,
}

export const int32Kind: Kind<number, number> = {
  wireType: wireTypes.varint,
  size: int32Size,
  write: (writer, value) => writer.int32(value),
  read: (reader) => reader.int32(),
}

export const int64Kind: Kind<bigint, bigint> = {
  wireType: wireTypes.varint,
  size: int64Size,
  write: (writer, value) => writer.int64(value),
  read: (reader) => reader.int64(),
}

export const textKind: Kind<string, string> = {
  wireType: wireTypes.delimited,
  size: (value) => delimitedSize(Buffer.byteLength(value, 'utf8')),
  write(writer, value) {
    const { position: end } = writer
    writer.text(value)
    writer.length(end)
  },
  read: (reader) => reader.text(),
}

/** Encodes a list of buffers as their concatenation; decodes to a single view. */
export const bytesKind: Kind<readonly Buffer[], Buffer> = {
  wireType: wireTypes.delimited,
  size(parts) {
    let size = 0
    for (const { length } of parts) size += length
    return delimitedSize(size)
  },
  write(writer, parts) {
    const { position: end } = writer
    for (let index = parts.length - 1; index >= 0; index--) writer.bytes(parts[index] as Buffer)
    writer.length(end)
  },
  read: (reader) => reader.bytes(),
}

export const packedInt32Kind: Kind<readonly number[], number[]> = {
  wireType: wireTypes.delimited,
  size(values) {
    let size = 0
    for (const value of values) size += int32Size(value)
    return delimitedSize(size)
  },
  write(writer, values) {
    const { position: end } = writer
    for (let index = values.length - 1; index >= 0; index--) writer.int32(values[index] as number)
    writer.length(end)
  },
  read: (reader) =>
    reader.delimited(() => {
      const values: number[] = []
      while (reader.position < reader.end) values.push(reader.int32())
      return values
    }),
}

export function delimitedSize(size: number): number {
  return varintSize(size) + size
}
