import { decodeUtf8 } from '@naru/base'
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
import type { DecimalStyle, Dialect } from '../format.ts'
import { defaultLimits } from '../limits.ts'
import { memoize } from '../memoize.ts'
import { Traversal } from '../traversal.ts'
import { shortestFloat32 } from '../values/float32.ts'
import { type Struct, setOwn, toBytes } from '../values/primitives.ts'
import { logicalTypeOf, readsAsText } from './logical-types.ts'
import { defaultDatum } from './to-datum.ts'
import { type AvroUnion, branchesOf } from './unions.ts'
import type { MapEntry, UnionDatum } from './wire.ts'

const fieldsOf = memoize(
  ({ fields }: AvroRecord) =>
    new Map(
      fields
        .values()
        .map(({ name, type, aliases }, index) => [
          name,
          { name, type, aliases: [...aliases], index },
        ]),
    ),
)

/**
 * Converts a datum to an application's value or to Avro JSON. Applies Avro's schema resolution if
 * the reader's schema differs from the writer's.
 */
export class DatumReader {
  readonly #isJson: boolean
  readonly #decimals: DecimalStyle
  readonly #traversal: Traversal

  constructor(dialect: Dialect, traversal: Traversal, decimals: DecimalStyle = 'encoded') {
    this.#decimals = decimals
    this.#isJson = dialect === 'json'
    this.#traversal = traversal
  }

  read(writer: AvroType, reader: AvroType, datum: unknown): unknown {
    if (writer.kind === 'union') {
      const { branch, datum: item } = datum as UnionDatum
      return this.read(branch, reader, item)
    }
    if (reader.kind === 'union') return this.#union(writer, reader, datum)
    if (writer !== reader && !canRead(writer, reader)) throw unreadable(writer, [reader])
    const traversal = this.#traversal
    if (writer.kind === 'record')
      return this.#record(writer, reader as AvroRecord, datum as unknown[])
    if (writer.kind === 'enum') return this.#symbol(reader as AvroEnum, datum as string)
    if ('element' in writer && 'element' in reader) {
      const read = (item: unknown) => this.read(writer.element, reader.element, item)
      if (writer.kind === 'array') return traversal.items(datum as unknown[], read)
      return Object.fromEntries(
        (datum as MapEntry[]).map(([key, value]) => [key, traversal.at(key, () => read(value))]),
      )
    }
    const isNumber = this.#decimals === 'number' && logicalTypeOf(writer)?.tag === 'Decimal'
    return this.#isJson && !isNumber
      ? scalarJson(writer, datum)
      : scalarValue(writer, reader, datum)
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

  #record(writer: AvroRecord, reader: AvroRecord, datum: unknown[]): Struct {
    const struct: Struct = {}
    for (const field of reader.fields.values()) {
      const value = this.#traversal.at(field.name, () => this.#field(writer, reader, field, datum))
      setOwn(struct, field.name, value)
    }
    return struct
  }

  #field(writer: AvroRecord, reader: AvroRecord, field: AvroField, datum: unknown[]): unknown {
    const written = fieldsOf(writer)
    const source =
      written.get(field.name) ??
      [...field.aliases].map((name) => written.get(name)).find(Boolean) ??
      // The writer's aliases count too. Otherwise, a reader with the schema from before a rename
      // would silently get the field's default for every newer record.
      written
        .values()
        .find(({ name, aliases }) => !reader.fields.has(name) && aliases.includes(field.name))
    if (source !== undefined) return this.read(source.type, field.type, datum[source.index])
    return this.read(field.type, field.type, defaultDatum(field, this.#traversal))
  }

  #symbol(reader: AvroEnum, written: string): string {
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

function scalarJson(type: AvroType, datum: unknown): unknown {
  if (Buffer.isBuffer(datum)) {
    const text = datum.toString('latin1')
    // The bytes of a decimal may happen to spell a number, which to-datum.ts rejects as ambiguous.
    // A leading zero byte avoids that, and does not change the value.
    return type.kind === 'bytes' && readsAsText(type, text) ? `\0${text}` : text
  }
  if (typeof datum !== 'number') return datum
  if (!Number.isFinite(datum)) return String(datum)
  return type.kind === 'float' ? shortestFloat32(datum) : datum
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
  if (kind === 'string') return decodeUtf8(toBytes(datum))
  if (kind === 'bytes') return Buffer.from(datum as string)
  const promoted = kind === 'float' ? Math.fround(Number(datum)) : Number(datum)
  // The specification promotes an int or a long even if that rounds it. Here, rounding is an error.
  if (kind === 'double' && typeof datum === 'number') return promoted
  if (BigInt(promoted) === BigInt(datum as number)) return promoted
  throw mismatch(`a number that is exact as a ${kind}`, datum)
}
