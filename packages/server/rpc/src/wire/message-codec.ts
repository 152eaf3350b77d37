/** Builds protobuf message codecs from field tables. */
import { assert, DecodeError } from '@naru/base'
import { maxVarints } from '../limits.ts'
import type { Field } from './wire-fields.ts'
import { delimitedSize, type Kind } from './wire-kinds.ts'
import { WireReader, wireTypes } from './wire-reader.ts'
import { WireWriter } from './wire-writer.ts'

type Fields<In, Out> = {
  readonly [Name in keyof Out & keyof In]-?: Field<Exclude<In[Name], undefined>, Out[Name]>
}
export type Allocate = (size: number) => Buffer
type AnyField = Field<unknown, unknown>

/** A message codec. Nested messages are length-prefixed; top-level messages are not. */
export interface Message<In, Out> extends Kind<In, Out> {
  /** Encodes into a single buffer of the exact size. */
  encode(message: In, allocate: Allocate): Buffer
  decode(bytes: Buffer): Out
}

export function message<In extends object, Out extends object>(
  fields: Fields<In, Out>,
): Message<In, Out> {
  const body = bodyOf<In, Out>(Object.entries(fields) as [string, AnyField][])
  return {
    wireType: wireTypes.delimited,
    size: (value) => delimitedSize(body.size(value)),
    write(writer, value) {
      const { position: end } = writer
      body.write(writer, value)
      writer.length(end)
    },
    read: (reader) => reader.delimited(() => body.read(reader)),
    encode(value, allocate) {
      const writer = new WireWriter(allocate(body.size(value)))
      body.write(writer, value)
      assert(writer.position === 0, 'encoded message is smaller than its computed size')
      return writer.buffer
    },
    decode: (bytes) => body.read(new WireReader(bytes, maxVarints)),
  }
}

/** A {@link message} that is only encoded. */
export const encoder: <T extends object>(
  fields: Fields<T, Record<keyof T, unknown>>,
) => Message<T, unknown> = message

/** A {@link message} that is only decoded. */
export const decoder: <T extends object>(
  fields: Fields<Record<keyof T, never>, T>,
) => Message<never, T> = message

function bodyOf<In extends object, Out extends object>(entries: readonly [string, AnyField][]) {
  const byNumber: ([string, AnyField] | undefined)[] = []
  for (const entry of entries) byNumber[entry[1].number] = entry
  const reversed = entries.toReversed()
  return {
    size(message: In): number {
      let size = 0
      for (const [name, field] of entries) size += field.size(fieldOf(message, name))
      return size
    },
    write(writer: WireWriter, message: In): void {
      for (const [name, field] of reversed) field.write(writer, fieldOf(message, name))
    },
    read(reader: WireReader): Out {
      const message: Record<string, unknown> = {}
      for (const [name, field] of entries) message[name] = field.initial()
      while (reader.position < reader.end) {
        const tag = reader.uint32()
        const entry = byNumber[tag >>> 3]
        if (entry === undefined) reader.skip(tag)
        else message[entry[0]] = readField(reader, entry[1], message[entry[0]], tag & 7)
      }
      return message as Out
    },
  }
}

function readField(reader: WireReader, field: AnyField, previous: unknown, wireType: number) {
  if (wireType !== field.wireType && wireType !== field.unpackedWireType) {
    throw new DecodeError(
      `Field ${field.number} has wire type ${wireType}, expected ${field.wireType}`,
    )
  }
  return field.read(reader, previous, wireType)
}

function fieldOf(message: object, name: string): unknown {
  return (message as Readonly<Record<string, unknown>>)[name]
}
