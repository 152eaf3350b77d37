/**
 * Binary encoding with avsc. avsc generates code from names and uses them as keys of plain objects,
 * so it gets a schema with the same encoding but generated names. A datum is a value of it.
 */
import { ByteReader } from '@naru/base'
import type { AvroType } from '@naru/schemas/avro'
import avsc from 'avsc'
import { mismatch } from '../errors.ts'
import { memoize } from '../memoize.ts'
import type { Traversal } from '../traversal.ts'

/** A map is encoded like an array of pairs, which can also hold the key `__proto__`. */
export interface MapDatum {
  readonly entries: readonly { readonly key: string; readonly value: unknown }[]
}

const memberKeys: string[] = []
let typeCount = 0

/** The generated name of a record field or an enum symbol. */
export function memberKey(index: number): string {
  memberKeys[index] ??= `_${index}`
  return memberKeys[index]
}

export const memberIndex = (key: string) => Number(key.slice(1))

/** The generated name of a type, which is also its key in the datum of a union. */
export const typeKey = memoize((type: AvroType) =>
  'name' in type || type.kind === 'map' ? `T${typeCount++}` : type.kind,
)

const long = avsc.types.LongType.__with({
  fromBuffer: (buffer: Buffer) => buffer.readBigInt64LE(),
  toBuffer(value: bigint) {
    const buffer = Buffer.allocUnsafe(8)
    buffer.writeBigInt64LE(value)
    return buffer
  },
  fromJSON: BigInt,
  toJSON: Number,
  isValid: (value: unknown) => typeof value === 'bigint',
  compare: (left: bigint, right: bigint) => Math.sign(Number(left - right)),
})

export class WireType {
  readonly #root: AvroType
  readonly #type: avsc.Type

  constructor(root: AvroType) {
    const options = { wrapUnions: true, omitRecordMethods: true, registry: { long } }
    this.#root = root
    this.#type = avsc.Type.forSchema(wireSchema(root, new Set()) as avsc.Schema, options)
  }

  // Confluent's serializers write a top-level `bytes` value without its length.
  write(datum: unknown): Buffer {
    return this.#root.kind === 'bytes' ? (datum as Buffer) : this.#type.toBuffer(datum)
  }

  read(payload: Buffer, traversal: Traversal): unknown {
    if (this.#root.kind === 'bytes') return Buffer.from(payload)
    scan(this.#root, new ByteReader(payload), traversal)
    return this.#type.fromBuffer(payload)
  }
}

function wireSchema(type: AvroType, defined: Set<AvroType>): unknown {
  const name = typeKey(type)
  if (defined.has(type)) return name
  if ('name' in type) defined.add(type)
  switch (type.kind) {
    case 'record': {
      const fields = [...type.fields.values()].map((field, index) => ({
        name: memberKey(index),
        type: wireSchema(field.type, defined),
      }))
      return { type: 'record', name, fields }
    }
    case 'enum':
      return { type: 'enum', name, symbols: [...type.symbols].map((_, index) => memberKey(index)) }
    case 'fixed':
      return { type: 'fixed', name, size: type.size }
    case 'array':
      return { type: 'array', items: wireSchema(type.element, defined) }
    case 'map': {
      const value = { name: 'value', type: wireSchema(type.element, defined) }
      const items = { type: 'record', fields: [{ name: 'key', type: 'string' }, value] }
      return { type: 'record', name, fields: [{ name: 'entries', type: { type: 'array', items } }] }
    }
    case 'union':
      return type.branches.map((branch) => wireSchema(branch, defined))
    default:
      return name
  }
}

const fixedSizes = { null: 0, boolean: 1, float: 4, double: 8 }

/** Skips one value. avsc trusts item counts and detects truncation only at the end. */
function scan(type: AvroType, reader: ByteReader, traversal: Traversal): void {
  switch (type.kind) {
    case 'record':
      for (const field of type.fields.values()) {
        traversal.at(field.name, () => scan(field.type, reader, traversal))
      }
      break
    case 'array':
    case 'map':
      scanBlocks(reader, traversal, () => {
        if (type.kind === 'map') reader.advance(reader.varint())
        scan(type.element, reader, traversal)
      })
      break
    case 'union':
      scan(type.branches[readIndex(reader, type.branches.length)] as AvroType, reader, traversal)
      break
    case 'enum':
      readIndex(reader, type.symbols.size)
      break
    case 'int':
      reader.varint()
      break
    case 'long':
      reader.varlong()
      break
    case 'bytes':
    case 'string':
      reader.advance(reader.varint())
      break
    default:
      reader.advance(type.kind === 'fixed' ? type.size : fixedSizes[type.kind])
  }
}

function scanBlocks(reader: ByteReader, traversal: Traversal, scanItem: () => void): void {
  let index = 0
  for (let count = reader.varint(); count !== 0; count = reader.varint()) {
    // A negative count is followed by the size of the block.
    if (count < 0) reader.varint()
    for (let left = Math.abs(count); left > 0; left--) traversal.at(index++, scanItem)
  }
}

function readIndex(reader: ByteReader, count: number): number {
  const index = reader.varint()
  if (index >= 0 && index < count) return index
  throw mismatch(`an index from 0 to ${count - 1}`, index)
}
