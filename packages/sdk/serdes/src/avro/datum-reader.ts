import {
  type AvroEnum,
  type AvroField,
  type AvroRecord,
  type AvroType,
  kindsMatch,
  namesMatch,
  typeName,
} from '@naru/schemas/avro'
import { mismatch } from '../errors.ts'
import { defaultLimits } from '../limits.ts'
import { memoize } from '../memoize.ts'
import { Traversal } from '../traversal.ts'
import { type Struct, setOwn, toBytes } from '../values/primitives.ts'
import { logicalTypeOf } from './logical-types.ts'
import { defaultDatum } from './to-datum.ts'
import { type AvroUnion, branchesOf } from './unions.ts'
import { type MapDatum, memberIndex, memberKey } from './wire.ts'

const symbolsOf = memoize(({ symbols }: AvroEnum) => [...symbols])
const fieldsOf = memoize(
  ({ fields }: AvroRecord) =>
    new Map(
      fields.values().map(({ name, type }, index) => [name, { type, key: memberKey(index) }]),
    ),
)

/**
 * Converts a datum to a value or to Avro JSON, resolving the writer's type against the reader's.
 * avsc's resolver is not used because it disagrees with the registry on namespaces and unions.
 */
export class DatumReader {
  readonly #isJson: boolean
  readonly #traversal: Traversal

  constructor(dialect: 'value' | 'json', traversal: Traversal) {
    this.#isJson = dialect === 'json'
    this.#traversal = traversal
  }

  read(writer: AvroType, reader: AvroType, datum: unknown): unknown {
    if (writer.kind === 'union') {
      const [key, item] = Object.entries(datum ?? {})[0] ?? ['null', null]
      return this.read(branchesOf(writer).byKey.get(key) as AvroType, reader, item)
    }
    if (reader.kind === 'union') return this.#union(writer, reader, datum)
    if (writer !== reader && !canRead(writer, reader)) throw unreadable(writer, [reader])
    const traversal = this.#traversal
    if (writer.kind === 'record') return this.#record(writer, reader as AvroRecord, datum as Struct)
    if (writer.kind === 'enum') return this.#symbol(writer, reader as AvroEnum, datum as string)
    if ('element' in writer && 'element' in reader) {
      const read = (item: unknown) => this.read(writer.element, reader.element, item)
      if (Array.isArray(datum)) return traversal.items(datum, read)
      const { entries } = datum as MapDatum
      return Object.fromEntries(
        entries.map(({ key, value }) => [key, traversal.at(key, () => read(value))]),
      )
    }
    return this.#isJson ? scalarJson(datum) : scalarValue(writer, reader, datum)
  }

  #union(writer: AvroType, reader: AvroUnion, datum: unknown): unknown {
    const { byName, isAmbiguous } = branchesOf(reader)
    const branch =
      byName.get(typeName(writer)) ?? reader.branches.find((type) => canRead(writer, type))
    if (branch === undefined) throw unreadable(writer, reader.branches)
    if (branch.kind === 'null') return null
    if (!this.#isJson && !isAmbiguous) return this.read(writer, branch, datum)
    const name = typeName(branch)
    this.#traversal.countName(name)
    return { [name]: this.read(writer, branch, datum) }
  }

  #record(writer: AvroRecord, reader: AvroRecord, datum: Struct): Struct {
    const struct: Struct = {}
    for (const field of reader.fields.values()) {
      const value = this.#traversal.at(field.name, () => this.#field(writer, field, datum))
      setOwn(struct, field.name, value)
    }
    return struct
  }

  #field(writer: AvroRecord, field: AvroField, datum: Struct): unknown {
    const written = fieldsOf(writer)
    const source =
      written.get(field.name) ?? [...field.aliases].map((name) => written.get(name)).find(Boolean)
    if (source !== undefined) return this.read(source.type, field.type, datum[source.key])
    return this.read(field.type, field.type, defaultDatum(field, this.#traversal))
  }

  #symbol(writer: AvroEnum, reader: AvroEnum, key: string): string {
    const written = symbolsOf(writer)[memberIndex(key)] as string
    const symbol = reader.symbols.has(written) ? written : reader.default
    if (symbol === undefined) throw mismatch(`a symbol of ${reader.name}`, written)
    this.#traversal.countName(symbol)
    return symbol
  }
}

/** The default of a field, as a value. */
export function defaultValueOf(field: AvroField): unknown {
  return Traversal.run(0, defaultLimits.maxValues, (traversal) =>
    new DatumReader('value', traversal).read(
      field.type,
      field.type,
      defaultDatum(field, traversal),
    ),
  )
}

function canRead(writer: AvroType, reader: AvroType): boolean {
  if (writer.kind === 'fixed' && reader.kind === 'fixed' && writer.size !== reader.size)
    return false
  return kindsMatch(writer, reader) && namesMatch(writer, reader)
}

function unreadable(writer: AvroType, readers: readonly AvroType[]): TypeError {
  return new TypeError(`cannot read ${typeName(writer)} as ${readers.map(typeName).join(' or ')}`)
}

function scalarJson(datum: unknown): unknown {
  if (Buffer.isBuffer(datum)) return datum.toString('latin1')
  return typeof datum === 'number' && !Number.isFinite(datum) ? String(datum) : datum
}

function scalarValue(writer: AvroType, reader: AvroType, datum: unknown): unknown {
  const expected = logicalTypeOf(reader)
  const written = expected && logicalTypeOf(writer)
  // Only the writer's scale or time unit gives the datum its meaning.
  if (written !== undefined) {
    if (written.tag === expected?.tag) return written.decode(datum)
    throw new TypeError(`cannot read ${written.tag} as ${expected?.tag}`)
  }
  const promoted = writer.kind === reader.kind ? datum : promote(reader, datum)
  return expected === undefined ? promoted : expected.decode(promoted)
}

function promote({ kind }: AvroType, datum: unknown): unknown {
  if (kind === 'long') return BigInt(datum as number)
  if (kind === 'string') return toBytes(datum).toString()
  if (kind === 'bytes') return Buffer.from(datum as string)
  return kind === 'float' ? Math.fround(Number(datum)) : Number(datum)
}
