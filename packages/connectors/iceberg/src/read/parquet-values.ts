/**
 * Projects the columns of any writer's Parquet file to a schema (table spec, "Column Projection").
 */
import { ConnectError } from '@naru/connect-api'
import type { SchemaElement, SchemaTree } from 'hyparquet'
import { fromTwosComplement } from '../spec/literals.ts'
import type { Row } from '../spec/partitioning.ts'
import { childrenOf, type Field, fileNamesOf, parsePrimitive } from '../spec/schema.ts'

/** Finds the child of a node that stores a column. */
export type ColumnFinder = (parent: SchemaTree, field: Field) => SchemaTree | undefined

/** Receives a value that was decoded without annotations. */
type Decoder = (value: never) => unknown

/** Returns a function that takes a column's value from its decoded parent. */
export function memberDecoder(
  parent: SchemaTree,
  field: Field,
  find: ColumnFinder,
): (struct: Row) => unknown {
  const node = find(parent, field)
  if (node === undefined) return () => null
  const { name } = node.element
  const decode = decoderOf(node, field, find)
  return (struct) => {
    const value = struct[name] ?? null
    return value === null ? null : decode(value as never)
  }
}

function decoderOf(node: SchemaTree, { name, type }: Field, find: ColumnFinder): Decoder {
  if (typeof type === 'string') return primitiveDecoder(node.element, type)
  const fields = childrenOf(type)
  if (type.type === 'struct') return structDecoder(node, fields, find)
  const [repeated] = node.children
  if (repeated === undefined || !fields.every((field) => find(repeated, field)))
    throw new ConnectError(`The ${type.type} column ${name} does not have Parquet's three levels`)
  const decode =
    type.type === 'list'
      ? memberDecoder(repeated, fields[0] as Field, find)
      : structDecoder(repeated, fields, find)
  return (group: Record<string, Row[]>) => (group[repeated.element.name] ?? []).map(decode)
}

function structDecoder(node: SchemaTree, fields: readonly Field[], find: ColumnFinder) {
  const names = fileNamesOf(fields)
  const decoders = fields.map((field) => memberDecoder(node, field, find))
  return (struct: Row): Row =>
    Object.fromEntries(decoders.map((decode, index) => [names[index], decode(struct)]))
}

function primitiveDecoder(element: SchemaElement, type: string): Decoder {
  const view = (bytes: Uint8Array) => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  switch (parsePrimitive(type).kind) {
    case 'string':
      return (bytes: Uint8Array) => view(bytes).toString()
    case 'uuid':
    case 'fixed':
    case 'binary':
      // A copy, because a view would keep its whole page in memory.
      return (bytes: Uint8Array) => Buffer.from(bytes)
    case 'decimal':
      return (value: Uint8Array | number | bigint) =>
        typeof value === 'object' ? fromTwosComplement(view(value)) : BigInt(value)
    case 'long':
      return element.converted_type === 'UINT_32' ? (value: number) => BigInt(value >>> 0) : BigInt
    case 'time':
    case 'timestamp':
    case 'timestamptz':
      return microsDecoder(element)
    default:
      return (value) => value
  }
}

/** An imported file may have another unit. */
function microsDecoder({ type, converted_type, logical_type }: SchemaElement): Decoder {
  const unit = type === 'INT96' ? 'NANOS' : (Object(logical_type).unit ?? converted_type ?? '')
  if (unit.endsWith('MILLIS')) return (millis: number | bigint) => BigInt(millis) * 1000n
  if (unit !== 'NANOS') return (micros) => micros
  return (nanos: bigint) => (nanos < 0n ? nanos - 999n : nanos) / 1000n
}
