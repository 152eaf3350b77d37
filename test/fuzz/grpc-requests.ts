/** Generates protobuf messages from their descriptors, including invalid UTF-8 and enum values. */
import { apis } from '@naru/protocol'
import protobuf from 'protobufjs'
import { type AnyApi, requestGenerator } from './kafka-requests.ts'
import { roleOf } from './roles.ts'
import { RawStringWriter, type Values } from './values.ts'

const wireTypes: Record<string, number> = protobuf.types.basic
const varint = 0
const lengthDelimited = 2

/** The requests of KafkaService.Connect, whose payload is the Kafka protocol. */
const tunneled = Object.values(apis).map((api) => requestGenerator(api as AnyApi, api.maxVersion))

/**
 * `position` is the index of the message in a client stream. By convention the first message uses
 * the first oneof alternative, and later messages use the others.
 */
export function generateMessage(
  type: protobuf.Type,
  path: string,
  values: Values,
  position?: number,
): Uint8Array {
  const { random } = values
  const chosen = type.oneofsArray.map(({ fieldsArray: fields }) => {
    if (position === undefined) return random.pick(fields)
    return position === 0 ? fields[0] : random.pick(fields.slice(1))
  })
  const writer = protobuf.Writer.create()
  for (const field of type.fieldsArray) {
    const fieldPath = `${path}.${protobuf.util.camelCase(field.name)}`
    const role = roleOf(fieldPath)
    const write = () => writeField(writer, field, fieldPath, values)
    if (field.repeated || field.map) values.array(role, write)
    else if (field.partOf && field.partOf.fieldsArray.length > 1) {
      if (chosen.includes(field) !== values.isExtreme()) write()
    } else if (!values.isNull(role)) write()
  }
  return writer.finish()
}

function writeField(
  writer: protobuf.Writer,
  field: protobuf.Field,
  path: string,
  values: Values,
): void {
  const { id, type, resolvedType } = field
  const role = roleOf(path)
  const delimited = (bytes: Uint8Array) => writer.uint32((id << 3) | lengthDelimited).bytes(bytes)
  if (field instanceof protobuf.MapField) {
    const entry = protobuf.Writer.create()
    const value = Object.assign(new protobuf.Field('value', 2, type), { resolvedType })
    writeField(entry, new protobuf.Field('key', 1, field.keyType), `${path}.key`, values)
    writeField(entry, value, `${path}.value`, values)
    delimited(entry.finish())
  } else if (resolvedType instanceof protobuf.Type) {
    delimited(generateMessage(resolvedType, path, values))
  } else if (type === 'string') {
    const text = new RawStringWriter()
    text.utf8(values.string(role))
    delimited(text.finish())
  } else if (type === 'bytes') {
    delimited(path === 'Connect.data' && !values.isExtreme() ? kafkaFrame(values) : values.bytes())
  } else {
    const wireType = wireTypes[type] ?? varint
    const value = integer(field, role, values)
    writer.uint32((id << 3) | wireType)
    if (wireType === varint) writer.int64(String(value))
    else if (wireType === wireTypes['fixed64']) writer.sfixed64(String(value))
    else writer.sfixed32(Number(value))
  }
}

function integer({ type, resolvedType }: protobuf.Field, role: string, values: Values): bigint {
  if (type === 'bool') return BigInt(values.boolean(role))
  if (resolvedType instanceof protobuf.Enum && !values.isExtreme()) {
    return BigInt(values.random.pick(Object.values(resolvedType.values)))
  }
  return values.integer(role, /64|double/.test(type) ? 64 : 32)
}

function kafkaFrame(values: Values): Buffer {
  const { frame } = values.random.pick(tunneled)(values)
  const writer = new RawStringWriter()
  writer.int32(frame.length)
  writer.bytes(frame)
  return writer.finish()
}
