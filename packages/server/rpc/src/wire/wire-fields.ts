/** Protobuf field codecs. Default values are not encoded (proto3). */
import { DecodeError } from '@naru/base'
import { maxElements } from '../limits.ts'
import {
  boolKind,
  bytesKind,
  int32Kind,
  int64Kind,
  type Kind,
  packedInt32Kind,
  textKind,
} from './wire-kinds.ts'
import { type WireReader, wireTypes } from './wire-reader.ts'
import { varintSize, type WireWriter } from './wire-writer.ts'

/** A field codec. `In` is the type that it encodes, `Out` the type that it decodes to. */
export interface Field<In, Out> {
  readonly number: number
  readonly wireType: number
  /** The wire type of a repeated field that arrives unpacked. */
  readonly unpackedWireType?: number
  /** The value of an absent field. */
  initial(): Out
  /** Encoded size including tags, or 0 if the field is omitted. */
  size(value: In | undefined): number
  write(writer: WireWriter, value: In | undefined): void
  /** Merges one more occurrence of the field into its previous value. */
  read(reader: WireReader, previous: Out, wireType: number): Out
}

export function int32(number: number): Field<number, number> {
  return scalar(number, int32Kind, 0, (value) => value === 0)
}

export function bool(number: number): Field<boolean, boolean> {
  return scalar(number, boolKind, false, (value) => !value)
}

export function int64(number: number): Field<bigint, bigint> {
  return scalar(number, int64Kind, 0n, (value) => value === 0n)
}

export function text(number: number): Field<string, string> {
  return scalar(number, textKind, '', (value) => value === '')
}

export function bytes(number: number): Field<readonly Buffer[], Buffer> {
  const isEmpty = (parts: readonly Buffer[]) => parts.every(({ length }) => length === 0)
  return scalar(number, bytesKind, Buffer.alloc(0), isEmpty)
}

/** A field with explicit presence: a nested message or an `optional` scalar. */
export function optional<In, Out>(number: number, kind: Kind<In, Out>): Field<In, Out | undefined> {
  return scalar(number, kind, undefined, () => false)
}

export function repeated<In, Out>(
  number: number,
  kind: Kind<In, Out>,
): Field<readonly In[], readonly Out[]> {
  const tagSize = varintSize(number << 3)
  return {
    number,
    wireType: kind.wireType,
    initial: () => [],
    size(values = []) {
      let size = 0
      for (const value of values) size += tagSize + kind.size(value)
      return size
    },
    write(writer, values = []) {
      for (let index = values.length - 1; index >= 0; index--) {
        kind.write(writer, values[index] as In)
        writer.tag(number, kind.wireType)
      }
    },
    read(reader, previous, _) {
      const list = previous as Out[]
      if (list.length === maxElements)
        throw new DecodeError(`Field ${number} must have at most ${maxElements} items`)
      list.push(kind.read(reader))
      return list
    },
  }
}

/** Occurrences of a field that are encoded already, with their tags. They are never decoded. */
export function encoded(number: number): Field<Buffer, unknown> {
  return {
    ...bytes(number),
    size: (value) => value?.length ?? 0,
    write: (writer, value) => value && writer.bytes(value),
  }
}

/** Encoded packed; decoded packed or unpacked (proto3). */
export function int32s(number: number): Field<readonly number[], readonly number[]> {
  return {
    ...scalar(number, packedInt32Kind, [], (values) => values.length === 0),
    unpackedWireType: wireTypes.varint,
    read(reader, previous, wireType) {
      const decoded =
        wireType === wireTypes.varint ? [reader.int32()] : packedInt32Kind.read(reader)
      // The empty default is shared between messages.
      if (previous.length === 0) return decoded
      const list = previous as number[]
      for (const value of decoded) list.push(value)
      return list
    },
  }
}

function scalar<In, Out>(
  number: number,
  kind: Kind<In, Out>,
  defaultValue: Out,
  isDefault: (value: In) => boolean,
): Field<In, Out> {
  const tagSize = varintSize(number << 3)
  return {
    number,
    wireType: kind.wireType,
    initial: () => defaultValue,
    size: (value) => (value === undefined || isDefault(value) ? 0 : tagSize + kind.size(value)),
    write(writer, value) {
      if (value === undefined || isDefault(value)) return
      kind.write(writer, value)
      writer.tag(number, kind.wireType)
    },
    read: (reader) => kind.read(reader),
  }
}
