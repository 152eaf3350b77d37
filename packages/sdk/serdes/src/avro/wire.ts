/**
 * Avro's binary encoding. In a datum, a record is the array of its fields, a map an array of
 * entries, an enum its symbol, and a `long` a bigint.
 */
import { ByteReader, ByteWriter, decodeUtf8 } from '@naru/base'
import type { AvroEnum, AvroType } from '@naru/schemas/avro'
import { mismatch } from '../errors.ts'
import { memoize } from '../memoize.ts'
import type { Traversal } from '../traversal.ts'

export type MapEntry = readonly [key: string, datum: unknown]

export interface UnionDatum {
  readonly branch: AvroType
  readonly datum: unknown
}

const symbolsOf = memoize(({ symbols }: AvroEnum) => {
  const names = [...symbols]
  return { names, indexes: new Map(names.map((name, index) => [name, index])) }
})

const scratch = Buffer.alloc(8)

// Confluent's serializers write a top-level `bytes` value without its length.
export function writeDatum(type: AvroType, datum: unknown): Buffer {
  if (type.kind === 'bytes') return datum as Buffer
  const writer = new ByteWriter()
  write(type, datum, writer)
  return writer.finish()
}

export function readDatum(type: AvroType, payload: Buffer, traversal: Traversal): unknown {
  if (type.kind === 'bytes') return Buffer.from(payload)
  const reader = new ByteReader(payload)
  const datum = read(type, reader, traversal)
  if (reader.remaining > 0) throw new RangeError(`${reader.remaining} bytes of trailing data`)
  return datum
}

function write(type: AvroType, datum: unknown, writer: ByteWriter): void {
  if (type.kind === 'record') {
    let index = 0
    for (const field of type.fields.values())
      write(field.type, (datum as unknown[])[index++], writer)
  } else if (type.kind === 'union') {
    const { branch, datum: item } = datum as UnionDatum
    writer.varint(type.branches.indexOf(branch))
    write(branch, item, writer)
  } else if ('element' in type) {
    const items = datum as unknown[]
    if (items.length > 0) writer.varint(items.length)
    for (const item of items) {
      if (type.kind === 'map') writeString((item as MapEntry)[0], writer)
      write(type.element, type.kind === 'map' ? (item as MapEntry)[1] : item, writer)
    }
    writer.varint(0)
  } else if (type.kind === 'enum') {
    writer.varint(symbolsOf(type).indexes.get(datum as string) as number)
  } else {
    writeScalar(type.kind, datum, writer)
  }
}

function writeScalar(kind: AvroType['kind'], datum: unknown, writer: ByteWriter): void {
  if (kind === 'boolean') writer.int8(Number(datum))
  if (kind === 'int') writer.varint(datum as number)
  if (kind === 'long') writer.varlong(datum as bigint)
  if (kind === 'float') writer.bytes(scratch.subarray(0, scratch.writeFloatLE(datum as number)))
  if (kind === 'double') writer.bytes(scratch.subarray(0, scratch.writeDoubleLE(datum as number)))
  if (kind === 'string') writeString(datum as string, writer)
  if (kind === 'bytes') writer.varint((datum as Buffer).length)
  if (kind === 'bytes' || kind === 'fixed') writer.bytes(datum as Buffer)
}

function writeString(text: string, writer: ByteWriter): void {
  writer.varint(Buffer.byteLength(text))
  writer.utf8(text)
}

const readString = (reader: ByteReader) => decodeUtf8(reader.bytes(reader.varint()))

function read(type: AvroType, reader: ByteReader, traversal: Traversal): unknown {
  switch (type.kind) {
    case 'record':
      return [...type.fields.values()].map((field) =>
        traversal.at(field.name, () => read(field.type, reader, traversal)),
      )
    case 'array':
      return readBlocks(reader, traversal, () => read(type.element, reader, traversal))
    case 'map':
      return readBlocks(reader, traversal, () => [
        readString(reader),
        read(type.element, reader, traversal),
      ])
    case 'union': {
      const branch = readChoice(reader, type.branches)
      return { branch, datum: read(branch, reader, traversal) } satisfies UnionDatum
    }
    case 'enum':
      return readChoice(reader, symbolsOf(type).names)
    case 'null':
      return null
    case 'boolean':
      return reader.int8() !== 0
    case 'int':
      return reader.varint()
    case 'long':
      return reader.varlong()
    case 'float':
      return reader.buffer.readFloatLE(reader.advance(4))
    case 'double':
      return reader.buffer.readDoubleLE(reader.advance(8))
    case 'string':
      return readString(reader)
    default:
      return Buffer.from(reader.bytes(type.kind === 'fixed' ? type.size : reader.varint()))
  }
}

function readBlocks(reader: ByteReader, traversal: Traversal, readItem: () => unknown): unknown[] {
  const items: unknown[] = []
  for (let count = reader.varint(); count !== 0; count = reader.varint()) {
    // A negative count is followed by the size of the block.
    if (count < 0) reader.varint()
    for (let left = Math.abs(count); left > 0; left--) {
      items.push(traversal.at(items.length, readItem))
    }
  }
  return items
}

function readChoice<T>(reader: ByteReader, choices: readonly T[]): T {
  const index = reader.varint()
  const choice = choices[index]
  if (choice === undefined) throw mismatch(`an index from 0 to ${choices.length - 1}`, index)
  return choice
}
