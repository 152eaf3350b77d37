/** Inspects an encoded protobuf message without decoding it. */
import { isUtf8 } from 'node:buffer'
import type { MessageTypeDefinition, PackageDefinition } from '@grpc/proto-loader'
import { DecodeError } from '@naru/base'
import protobuf from 'protobufjs/minimal.js'

/** A message's fields by number. Omits `bytes` fields, which decode to one value at any size. */
export type Shape = ReadonlyMap<number, FieldShape>

interface FieldShape {
  /** The name in the .proto file. */
  readonly name: string
  /** Numeric fields may be packed. */
  readonly decodesTo: 'text' | 'numbers' | Shape
}

interface Descriptor {
  readonly name: string
  readonly field: readonly FieldDescriptor[]
  /** Includes the map entry types. */
  readonly nestedType: readonly Descriptor[]
}

interface FieldDescriptor {
  /** In camelCase. */
  readonly name: string
  readonly number: number
  readonly type: string
  /** As written in the .proto file, so usually unqualified. */
  readonly typeName: string
}

/** The type must be in `definitions` and must not be recursive. */
export function shapeOf(definitions: PackageDefinition, typeName: string): Shape {
  const { type } = definitions[typeName] as MessageTypeDefinition<object, object>
  const { field: fields, nestedType: nested } = type as Descriptor
  const packagePrefix = typeName.slice(0, typeName.lastIndexOf('.') + 1)
  const inner = (name: string): Shape => {
    const mapEntry = nested.find((nestedType) => nestedType.name === name)
    if (mapEntry !== undefined) return shapeOfFields(mapEntry.field)
    return shapeOf(definitions, packagePrefix + name in definitions ? packagePrefix + name : name)
  }
  const fieldShapeOf = ({
    name,
    type: kind,
    typeName: fieldTypeName,
  }: FieldDescriptor): FieldShape => {
    const decodesTo =
      kind === 'TYPE_MESSAGE' ? inner(fieldTypeName) : kind === 'TYPE_STRING' ? 'text' : 'numbers'
    return { name: name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`), decodesTo }
  }
  const shapeOfFields = (all: readonly FieldDescriptor[]): Shape => {
    const elements = all.filter(({ type: kind }) => kind !== 'TYPE_BYTES')
    return new Map(elements.map((field) => [field.number, fieldShapeOf(field)]))
  }
  return shapeOfFields(fields)
}

/**
 * Estimates the decoded size of a message by counting strings, nested messages and packed numbers.
 * An empty record is 2 bytes on the wire but about 200 on the heap, so decoding a 16 MB message
 * could block the broker for seconds and exhaust its memory. Throws on malformed input.
 */
export function countElements(bytes: Buffer, shape: Shape): number {
  let elements = 0
  scan(protobuf.Reader.create(bytes), shape, '', ({ decodesTo }, start, end) => {
    elements += decodesTo === 'numbers' ? end - start : 1
  })
  return elements
}

/**
 * Returns the `google.rpc.BadRequest` field path of the first string that is not valid UTF-8.
 * Throws on malformed input.
 */
export function findInvalidUtf8(bytes: Buffer, shape: Shape): string | undefined {
  let path: string | undefined
  scan(protobuf.Reader.create(bytes), shape, '', ({ name, decodesTo }, start, end, prefix) => {
    if (decodesTo === 'text' && !isUtf8(bytes.subarray(start, end))) path ??= prefix + name
  })
  return path
}

const varint = 0
const lengthDelimited = 2

/** Visits each length-delimited field, at any depth, with the byte range of its payload. */
function scan(
  reader: protobuf.Reader,
  shape: Shape,
  prefix: string,
  visit: (field: FieldShape, start: number, end: number, prefix: string) => void,
  end = reader.len,
): void {
  while (reader.pos < end) {
    const tag = readUint32(reader)
    const wireType = tag & 7
    const field = shape.get(tag >>> 3)
    if (wireType !== lengthDelimited) {
      // The decoder ignores the wire type of a known field, so it would read uncounted elements.
      if (field !== undefined && (field.decodesTo !== 'numbers' || wireType !== varint)) {
        throw new DecodeError(`Field ${prefix}${field.name} has unexpected wire type ${wireType}`)
      }
      reader.skipType(wireType)
      continue
    }
    const fieldEnd = readUint32(reader) + reader.pos
    if (fieldEnd > end) throw new DecodeError(`Field ${tag >>> 3} extends past its message`)
    if (field !== undefined) visit(field, reader.pos, fieldEnd, prefix)
    if (typeof field?.decodesTo === 'object') {
      scan(reader, field.decodesTo, `${prefix}${field.name}.`, visit, fieldEnd)
    }
    reader.pos = fieldEnd
  }
}

/** Rejects overlong varints, because decoders disagree on where they end. */
function readUint32(reader: protobuf.Reader): number {
  const start = reader.pos
  const value = reader.uint32()
  if (reader.pos - start > 5) throw new DecodeError(`Varint at byte ${start} exceeds 5 bytes`)
  return value
}
