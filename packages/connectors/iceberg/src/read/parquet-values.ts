/**
 * Assembles the columns of any writer's Parquet file into the values of a schema (table spec,
 * "Column Projection"; Melnik et al., "Dremel", §4). The names in the file are never used as keys.
 */
import { copyBytes } from '@naru/base'
import { ConnectError } from '@naru/connect-api'
import type { SchemaElement, SchemaTree } from 'hyparquet'
import { fromTwosComplement } from '../spec/literals.ts'
import type { Row } from '../spec/partitioning.ts'
import { childrenOf, type Field, fileNamesOf, parsePrimitive } from '../spec/schema.ts'
import type { ColumnCursor } from './column-cursor.ts'
import type { Leaf } from './parquet-pages.ts'

/** Finds the child of a node that stores a column. */
export type ColumnFinder = (parent: SchemaTree, field: Field) => SchemaTree | undefined

/** Consumes the entries of one value. */
export type ValueReader = () => unknown

type Decoder = Leaf['convert']
type Levels = Pick<Leaf, 'maxDefinition' | 'maxRepetition'>

const rootLevels: Levels = { maxDefinition: 0, maxRepetition: 0 }

/** Builds the readers of one row group. */
export class Assembler {
  /** The columns that the readers so far consume. */
  readonly cursors: ColumnCursor[] = []
  readonly #find: ColumnFinder
  readonly #open: (leaf: Leaf) => ColumnCursor

  constructor(find: ColumnFinder, open: (leaf: Leaf) => ColumnCursor) {
    this.#find = find
    this.#open = open
  }

  /** Returns undefined if the file lacks the column. */
  member(parent: SchemaTree, field: Field, outer = rootLevels): ValueReader | undefined {
    const node = this.#find(parent, field)
    if (node === undefined) return undefined
    const { name, type } = field
    const { element, children } = node
    if (element.repetition_type === 'REPEATED' || (typeof type === 'string') !== !children.length)
      throw new ConnectError(`The column ${name} has another structure in a file`)
    const levels = levelsOf(node, outer)
    if (typeof type === 'string') {
      const cursor = this.#add({ element, ...levels, convert: primitiveDecoder(element, type) })
      return () => cursor.next()
    }
    const start = this.cursors.length
    const read =
      type.type === 'struct'
        ? this.#struct(node, type.fields, levels)
        : this.#collection(node, field, levels)
    const cursors = this.cursors.slice(start)
    const first = cursors[0] as ColumnCursor
    return () => (first.definition < levels.maxDefinition ? skip(cursors) : read())
  }

  #struct(node: SchemaTree, fields: readonly Field[], levels: Levels): ValueReader {
    const start = this.cursors.length
    const readers = fields.map((field) => this.member(node, field, levels))
    const read = structReader(fileNamesOf(fields), readers)
    if (this.cursors.length > start) return read
    // All members are newer than the file, and only a former one tells whether the struct is null.
    let [former, inner] = [node, levels]
    for (let [child] = node.children; child !== undefined; [child] = child.children)
      [former, inner] = [child, levelsOf(child, inner)]
    const cursor = this.#add({ element: former.element, ...inner, convert: () => null })
    return () => {
      do cursor.next()
      while (cursor.repetition > levels.maxRepetition)
      return read()
    }
  }

  #collection(node: SchemaTree, { name, type }: Field, outer: Levels): ValueReader {
    const fields = childrenOf(type)
    const repeated = node.children[0] as SchemaTree
    const isRepeated = repeated.element.repetition_type === 'REPEATED'
    if (!isRepeated || !fields.every((field) => this.#find(repeated, field)))
      throw new ConnectError(`The list or map ${name} does not have Parquet's three levels`)
    const levels = levelsOf(repeated, outer)
    const start = this.cursors.length
    const read =
      fields.length === 1
        ? (this.member(repeated, fields[0] as Field, levels) as ValueReader)
        : this.#struct(repeated, fields, levels)
    const cursors = this.cursors.slice(start)
    const first = cursors[0] as ColumnCursor
    return () => {
      if (first.definition < levels.maxDefinition) return skip(cursors) ?? []
      const items = [read()]
      while (first.repetition >= levels.maxRepetition) items.push(read())
      return items
    }
  }

  #add(leaf: Leaf): ColumnCursor {
    const cursor = this.#open(leaf)
    this.cursors.push(cursor)
    return cursor
  }
}

/** A member without a reader is null. */
export function structReader(
  names: readonly string[],
  readers: readonly (ValueReader | undefined)[],
): () => Row {
  const empty = Object.fromEntries(names.map((name) => [name, null]))
  const members = readers.flatMap((read, at) => (read ? { name: names[at] as string, read } : []))
  return () => {
    const row: Row = { ...empty }
    for (const { name, read } of members) row[name] = read()
    return row
  }
}

function levelsOf({ element: { repetition_type } }: SchemaTree, outer: Levels): Levels {
  return {
    maxDefinition: outer.maxDefinition + Number(repetition_type !== 'REQUIRED'),
    maxRepetition: outer.maxRepetition + Number(repetition_type === 'REPEATED'),
  }
}

/** A null or empty group has one entry in each of its columns. */
function skip(cursors: readonly ColumnCursor[]): null {
  for (const cursor of cursors) cursor.next()
  return null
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
      return (bytes: Uint8Array) => copyBytes(bytes)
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
  // A Julian day, and the nanoseconds in it.
  if (type === 'INT96')
    return (value: bigint) =>
      ((value >> 64n) - 2_440_588n) * 86_400_000_000n + BigInt.asUintN(64, value) / 1000n
  const unit = Object(logical_type).unit ?? converted_type ?? ''
  if (unit.endsWith('MILLIS')) return (millis: number | bigint) => BigInt(millis) * 1000n
  if (unit !== 'NANOS') return (micros) => micros
  return (nanos: bigint) => (nanos < 0n ? nanos - 999n : nanos) / 1000n
}
