/** Inspects an encoded protobuf message without decoding it. */
import { isUtf8 } from 'node:buffer'
import type { MessageTypeDefinition, PackageDefinition } from '@grpc/proto-loader'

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
    if (nested.some((nestedType) => nestedType.name === name)) return mapEntry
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
  const elements = fields.filter(({ type: kind }) => kind !== 'TYPE_BYTES')
  return new Map(elements.map((field) => [field.number, fieldShapeOf(field)]))
}

/** An entry of `map<string, string>`, the only map type in the API. */
const mapEntry: Shape = new Map([
  [1, { name: 'key', decodesTo: 'text' }],
  [2, { name: 'value', decodesTo: 'text' }],
])

/**
 * Estimates the decoded size of a message by counting strings, nested messages and packed numbers.
 * An empty record is 2 bytes on the wire but about 200 on the heap, so decoding a 16 MB message
 * could block the broker for seconds and exhaust its memory. The count is arbitrary for malformed
 * input, which the decoder then rejects.
 */
export function countElements(bytes: Buffer, shape: Shape, from = 0, to = bytes.length): number {
  let elements = 0
  forEachField(bytes, { shape, from, to }, ({ decodesTo }, start, end) => {
    if (decodesTo === 'numbers') elements += end - start
    else elements += decodesTo === 'text' ? 1 : 1 + countElements(bytes, decodesTo, start, end)
  })
  return elements
}

/** Returns the `google.rpc.BadRequest` field path of the first string that is not valid UTF-8. */
export function findInvalidUtf8(
  bytes: Buffer,
  shape: Shape,
  from = 0,
  to = bytes.length,
): string | undefined {
  let invalidPath: string | undefined
  forEachField(bytes, { shape, from, to }, ({ name, decodesTo }, start, end) => {
    if (invalidPath !== undefined || decodesTo === 'numbers') return
    if (decodesTo === 'text') invalidPath = isUtf8(bytes.subarray(start, end)) ? undefined : name
    else {
      const inner = findInvalidUtf8(bytes, decodesTo, start, end)
      if (inner !== undefined) invalidPath = `${name}.${inner}`
    }
  })
  return invalidPath
}

interface Section {
  readonly shape: Shape
  readonly from: number
  readonly to: number
}

/** Visits each length-delimited field with the byte range of its payload. */
function forEachField(
  bytes: Buffer,
  { shape, from, to }: Section,
  visit: (field: FieldShape, start: number, end: number) => void,
): void {
  let position = from
  const varint = () => {
    let value = 0
    for (let factor = 1; ; factor *= 0x80) {
      const byte = bytes[position++] ?? 0
      value += (byte & 0x7f) * factor
      if (byte < 0x80) return value
    }
  }
  while (position < to) {
    const tag = varint()
    const wireType = tag % 8
    if (wireType === 0) varint()
    else if (wireType === 1) position += 8
    else if (wireType === 5) position += 4
    else if (wireType === 2) {
      const length = varint()
      const field = shape.get(Math.floor(tag / 8))
      if (field !== undefined) visit(field, position, Math.min(to, position + length))
      position += length
    }
  }
}
