/**
 * Converts descriptors between text format values and bytes. Generated code would not do, because
 * their custom options have types that the schema itself defines.
 */
import { createRequire } from 'node:module'
import type { Reader, Writer } from 'protobufjs'
import { type Budget, invalid } from '../limits.ts'
import { descriptorSymbols } from './linker.ts'
import { parseDouble, parseInteger, printDouble } from './literals.ts'
import {
  type Enum,
  type Field,
  listOf,
  type MessageValue,
  scalarEncodings,
  type Value,
} from './model.ts'
import type { Symbols, TypeSymbol } from './symbols.ts'

type Int32Type = `${'int' | 'uint' | 'sint' | 'fixed' | 'sfixed'}32`
type Int64Type = `${'int' | 'uint' | 'sint' | 'fixed' | 'sfixed'}64`

const load = createRequire(import.meta.url)
const runtime = (): typeof import('protobufjs') => load('protobufjs/minimal.js')
const fileType = 'google.protobuf.FileDescriptorProto'
const lengthDelimited = 2
const wireTypes: Record<string, number> = { fixed64: 1, double: 1, bytes: 2, fixed32: 5, float: 5 }

export interface TypedMember {
  readonly key: string
  readonly field: Field
  readonly isRepeated: boolean
  readonly type: TypeSymbol | undefined
}

/** Finds a field of a descriptor or an option. Groups in options are not supported. */
export function findMember(
  symbols: Symbols,
  message: string,
  id: string | number,
  budget: Budget,
): TypedMember | undefined {
  const table = descriptorSymbols().member(message, id) ? descriptorSymbols() : symbols
  const member = table.member(message, id)
  if (!member || member.field.group) return undefined
  const { key, field, scope } = member
  const type = table.typeOf(field, scope, budget)
  if (!type && !scalarEncodings.has(field.type)) return undefined
  return { key, field, type, isRepeated: field.label === 'repeated' || field.keyType !== undefined }
}

/** Interprets a constant, or returns undefined if it is not a value of the type. */
export function scalarValue(
  type: string | Enum,
  value: Value,
  budget: Budget,
): Buffer | bigint | number | undefined {
  if (type === 'string' || type === 'bytes') return Buffer.isBuffer(value) ? value : undefined
  if (typeof value !== 'string') return undefined
  if (typeof type !== 'string') {
    budget.spend(type.values.length / 16)
    return (
      type.values.find(({ name }) => name === value)?.number ?? scalarValue('int32', value, budget)
    )
  }
  if (type === 'bool') return /^(true|false)$/.test(value) ? Number(value === 'true') : undefined
  if (type === 'float' || type === 'double') return parseDouble(value)
  const integer = parseInteger(value)
  if (integer === undefined) return undefined
  const wrap = /^(uint|fixed)/.test(type) ? BigInt.asUintN : BigInt.asIntN
  return wrap(Number(type.slice(-2)), integer) === integer ? integer : undefined
}

/** Options that no import defines are left out, since they have no field number. */
export function encodeDescriptor(
  descriptor: MessageValue,
  symbols: Symbols,
  budget: Budget,
): Buffer {
  const writer = runtime().Writer.create()
  function writeMessage(name: string, message: MessageValue): void {
    for (const [key, values] of message) {
      const member = findMember(symbols, name, key, budget)
      if (member) for (const value of listOf(values)) budget.nested(() => writeField(member, value))
    }
  }
  function writeField(member: TypedMember, value: Value): void {
    const { key, field, type } = member
    const mismatch = () => invalid(`Option ${key} must be of type ${field.type}`)
    writer.uint32(field.number * 8 + wireTypeOf(member))
    if (type?.node.kind === 'message') {
      writer.fork()
      writeMessage(type.fullName, value instanceof Map ? value : mismatch())
      writer.ldelim()
    } else {
      const scalar = scalarValue(type?.node ?? field.type, value, budget) ?? mismatch()
      if (Buffer.isBuffer(scalar)) budget.spend(scalar.length / 4)
      writeScalar(writer, type || field.type === 'bool' ? 'int32' : field.type, scalar)
    }
  }
  writeMessage(fileType, descriptor)
  return Buffer.from(writer.finish())
}

/** Unknown fields are skipped. */
export function decodeDescriptor(bytes: Buffer, symbols: Symbols, budget: Budget): MessageValue {
  const { Reader } = runtime()
  function readMessage(name: string, data: Uint8Array, message: MessageValue): MessageValue {
    for (const reader = Reader.create(data); reader.pos < reader.len; ) {
      budget.spend()
      const tag = guarded(() => reader.uint32())
      const member = findMember(symbols, name, tag >>> 3, budget)
      if (!member || member.key === 'source_code_info') {
        guarded(() => reader.skipType(tag & 7))
      } else if ((tag & 7) === wireTypeOf(member)) {
        readField(reader, member, message)
      } else if ((tag & 7) === lengthDelimited && member.isRepeated) {
        const packed = Reader.create(guarded(() => reader.bytes()))
        while (packed.pos < packed.len) readField(packed, member, message)
      } else {
        malformed(`${member.key} has wire type ${tag & 7}`)
      }
    }
    return message
  }
  function readField(reader: Reader, member: TypedMember, message: MessageValue): void {
    budget.spend(4)
    const previous = message.get(member.key)
    const value = readValue(reader, member, previous)
    if (Array.isArray(previous)) previous.push(value)
    else message.set(member.key, member.isRepeated ? [value] : value)
  }
  function readValue(reader: Reader, { field, type }: TypedMember, previous?: Value): Value {
    if (!type) return guarded(() => readScalar(reader, field.type))
    if (type.node.kind === 'enum') {
      const number = guarded(() => reader.int32())
      budget.spend(type.node.values.length / 16)
      return type.node.values.find((value) => value.number === number)?.name ?? String(number)
    }
    const data = guarded(() => reader.bytes())
    budget.spend(8)
    return budget.nested(() =>
      readMessage(type.fullName, data, previous instanceof Map ? previous : new Map()),
    )
  }
  return readMessage(fileType, bytes, new Map())
}

export function malformed(reason: string): never {
  return invalid(`Schema is neither .proto text nor a valid base64 file descriptor: ${reason}`)
}

function guarded<T>(read: () => T): T {
  try {
    return read()
  } catch (error) {
    return malformed((error as Error).message)
  }
}

function wireTypeOf({ field, type }: TypedMember): number {
  if (type?.node.kind === 'message') return lengthDelimited
  return wireTypes[scalarEncodings.get(field.type) ?? 'varint'] ?? 0
}

function writeScalar(writer: Writer, type: string, value: Buffer | bigint | number): void {
  if (Buffer.isBuffer(value)) writer.bytes(value)
  else if (type.endsWith('64')) writer[type as Int64Type](String(value))
  else writer[type as Int32Type | 'float' | 'double'](Number(value))
}

function readScalar(reader: Reader, type: string): Value {
  if (type === 'string' || type === 'bytes') return Buffer.from(reader.bytes())
  if (type === 'double') return printDouble(reader.double())
  if (type !== 'float') return String(reader[type as Int32Type | Int64Type | 'bool']())
  const value = reader.float()
  const rounded = Number(value.toPrecision(7))
  return printDouble(Math.fround(rounded) === value ? rounded : value)
}
