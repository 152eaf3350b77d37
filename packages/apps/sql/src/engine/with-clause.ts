import { checkUnique } from '../analyzer/type-syntax.ts'
import type { Properties } from '../catalog/catalog.ts'
import type { Format, FormatName, KeyWindow, Source } from '../catalog/source.ts'
import { didYouMean, type Span, SqlError } from '../errors.ts'
import { formats, usesRegistry } from '../formats/capabilities.ts'
import type { Property } from '../parser/ast.ts'
import { formatExpression } from '../parser/expressions.ts'
import { durationMs } from '../parser/literals.ts'
import { semanticsOf } from '../semantics.ts'

const perSide = [
  'FORMAT',
  'DELIMITER',
  'SCHEMA_ID',
  'SCHEMA_FULL_NAME',
  'PROTOBUF_NULLABLE_REPRESENTATION',
]

/** The properties of `CREATE ... AS SELECT`. */
export const sinkProperties: readonly string[] = [
  ...'KAFKA_TOPIC PARTITIONS REPLICAS RETENTION_MS FORMAT WRAP_SINGLE_VALUE'.split(' '),
  ...'TIMESTAMP TIMESTAMP_FORMAT VALUE_AVRO_SCHEMA_FULL_NAME'.split(' '),
  ...perSide.flatMap((name) => [`KEY_${name}`, `VALUE_${name}`]),
]

export const sourceProperties = [
  ...sinkProperties,
  'WINDOW_TYPE',
  'WINDOW_SIZE',
  'SOURCED_BY_CONNECTOR',
]

/** Typed access to the entries of a `WITH` clause. */
export class WithClause {
  readonly #entries: ReadonlyMap<string, Property>

  constructor(properties: readonly Property[], allowed: readonly string[]) {
    const entries = properties.map((property) => ({
      ...property,
      name: property.name.toUpperCase(),
    }))
    checkUnique('property', entries)
    for (const { name, at } of entries) {
      if (allowed.includes(name)) continue
      if (name === 'PARTITIONER') {
        const hint = 'Remove it. Queries work with any partitioner and any partition counts.'
        throw new SqlError('INVALID_PROPERTY', 'PARTITIONER is no longer supported', { at, hint })
      }
      const hint = didYouMean(name, allowed) ?? `This statement accepts ${allowed.join(', ')}.`
      throw new SqlError('INVALID_PROPERTY', `Unknown property ${name}`, { at, hint })
    }
    this.#entries = new Map(entries.map((entry) => [entry.name, entry]))
  }

  at(name: string): Span | undefined {
    return this.#entries.get(name)?.at
  }

  error(name: string, message: string, hint?: string): SqlError {
    return new SqlError('INVALID_PROPERTY', `${name} ${message}`, { at: this.at(name), hint })
  }

  /** An error that quotes the value. */
  invalid(name: string, expected: string): SqlError {
    const { value } = this.#entries.get(name) as Property
    return this.error(name, `must be ${expected}, got ${formatExpression(value)}`)
  }

  text(name: string): string | undefined {
    const value = this.#entries.get(name)?.value.value
    if (value === null || (String(value).trim() === '' && !name.endsWith('DELIMITER')))
      throw this.invalid(name, 'a value that is not empty')
    return value === undefined ? undefined : String(value)
  }

  integer(name: string, min: number, max = 2 ** 31 - 1): number | undefined {
    const text = this.text(name)
    if (text === undefined) return undefined
    if (/^-?\d+$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text)
    throw this.invalid(name, `an integer between ${min} and ${max}`)
  }

  /** A positive duration, in milliseconds. */
  duration(name: string): number | undefined {
    const text = this.text(name)
    if (text === undefined) return undefined
    const [, count, unit] =
      /^\s*0*([1-9]\d*)\s+((?:MILLISECOND|SECOND|MINUTE|HOUR|DAY)S?)\s*$/i.exec(text) ?? []
    if (unit === undefined) throw this.invalid(name, "a duration such as '10 SECONDS'")
    return durationMs(Number(count), unit, this.at(name) as Span)
  }

  oneOf<const T extends string>(name: string, choices: readonly T[]): T | undefined {
    const text = this.text(name)?.toUpperCase() as T | undefined
    if (text === undefined || choices.includes(text)) return text
    throw this.invalid(name, `one of ${choices.join(', ')}`)
  }
}

const formatNames = Object.keys(formats) as FormatName[]

function defaultFormat(side: 'KEY' | 'VALUE', properties: Properties): FormatName {
  const property = `ksql.persistence.default.format.${side.toLowerCase()}`
  const name = String(properties[property] || (side === 'KEY' ? 'KAFKA' : '')).toUpperCase()
  const format = formatNames.find((candidate) => candidate === name)
  if (format !== undefined) return format
  const message =
    name === '' ? 'The WITH clause requires VALUE_FORMAT' : `Unknown format ${name} in ${property}`
  throw new SqlError('INVALID_PROPERTY', message, {
    hint: `The formats are ${formatNames.join(', ')}.`,
  })
}

/** @param inherited The format of the query's source, for `CREATE ... AS SELECT`. */
export function formatOf(
  clause: WithClause,
  side: 'KEY' | 'VALUE',
  properties: Properties,
  inherited?: Format,
): Format {
  const [own, both] = [`${side}_FORMAT`, 'FORMAT'].map((name) => clause.oneOf(name, formatNames))
  if (own !== undefined && both !== undefined) {
    throw clause.error('FORMAT', `sets both formats, so it cannot be combined with ${side}_FORMAT`)
  }
  const name = own ?? both ?? inherited?.name ?? defaultFormat(side, properties)
  const base = inherited?.name === name ? inherited : undefined
  const option = (suffix: string, isSupported: boolean) => {
    const property = `${side}_${suffix}`
    if (isSupported || clause.at(property) === undefined) return property
    throw clause.error(property, `does not apply to the format ${name}`)
  }
  const hasSchema = usesRegistry({ name })
  const schemaNames = [
    option('SCHEMA_FULL_NAME', hasSchema),
    option('AVRO_SCHEMA_FULL_NAME', name === 'AVRO'),
  ]
  const [schemaName, otherName] = schemaNames.flatMap((property) => clause.text(property) ?? [])
  if (otherName !== undefined)
    throw clause.error(schemaNames[0] as string, `cannot be combined with ${schemaNames[1]}`)
  const nullable = option('PROTOBUF_NULLABLE_REPRESENTATION', name.startsWith('PROTOBUF'))
  return {
    name,
    delimiter: delimiterOf(clause, option('DELIMITER', name === 'DELIMITED')) ?? base?.delimiter,
    schemaId: clause.integer(option('SCHEMA_ID', hasSchema), 0),
    schemaName,
    nullable: clause.oneOf(nullable, ['OPTIONAL', 'WRAPPER']) ?? base?.nullable,
    wrapsSingles: side === 'VALUE' ? explicitWrapping(clause, name) : undefined,
  }
}

/**
 * Makes the formats of a new source keep NULL. A replacement must read the records of `existing`.
 *
 * Without a registry, `optional` fields are safe only if a query writes the topic. Other producers
 * omit a zero, which would then be read as NULL.
 */
export function withExactNulls(
  source: Source,
  existing: Source | undefined,
  properties: Properties,
): Source {
  const complete = (side: 'keyFormat' | 'valueFormat'): Format => {
    const [format, before] = [source[side], existing?.[side]]
    if (before ? !before.keepsNulls : semanticsOf(properties) === 'ksqldb') return format
    const isOptional =
      format.name === 'PROTOBUF'
        ? format.schemaId === undefined
        : format.name === 'PROTOBUF_NOSR' && source.derivedFrom.length > 0
    const byDefault = before ? before.nullable : isOptional ? 'OPTIONAL' : undefined
    return { ...format, nullable: format.nullable ?? byDefault, keepsNulls: true }
  }
  return { ...source, keyFormat: complete('keyFormat'), valueFormat: complete('valueFormat') }
}

function delimiterOf(clause: WithClause, property: string): string | undefined {
  const text = clause.text(property)
  if (text === 'TAB' || text === 'SPACE') return text === 'TAB' ? '\t' : ' '
  if (text === undefined || /^[^\s"]$/.test(text)) return text
  throw clause.invalid(property, "'TAB', 'SPACE' or one visible character other than a quote")
}

function explicitWrapping(clause: WithClause, name: FormatName): boolean | undefined {
  const text = clause.oneOf('WRAP_SINGLE_VALUE', ['TRUE', 'FALSE'])
  if (text === undefined) return undefined
  if (formats[name].wrapping.includes(text === 'TRUE')) return text === 'TRUE'
  throw clause.error('WRAP_SINGLE_VALUE', `cannot be ${text} for the format ${name}`)
}

/** Completes the value format once the number of value columns is known. */
export function withWrapping(
  format: Format,
  columnCount: number,
  clause: WithClause,
  properties: Properties,
): Format {
  if (format.wrapsSingles !== undefined) {
    if (columnCount === 1) return format
    throw clause.error('WRAP_SINGLE_VALUE', `requires exactly one value column, got ${columnCount}`)
  }
  const configured = properties['ksql.persistence.wrap.single.values'] ?? ''
  const wrapsSingles = String(configured).toLowerCase() === 'true'
  const applies =
    configured !== '' && columnCount === 1 && formats[format.name].wrapping.includes(wrapsSingles)
  return applies ? { ...format, wrapsSingles } : format
}

export function windowOf(clause: WithClause): KeyWindow | undefined {
  const type = clause.oneOf('WINDOW_TYPE', ['TUMBLING', 'HOPPING', 'SESSION'])
  const size = clause.text('WINDOW_SIZE')
  if (type === undefined || type === 'SESSION') {
    if (size === undefined) return type && { type }
    throw clause.error('WINDOW_SIZE', 'requires the WINDOW_TYPE TUMBLING or HOPPING')
  }
  if (size === undefined) throw clause.error('WINDOW_TYPE', `${type} requires WINDOW_SIZE`)
  return { type, sizeMs: clause.duration('WINDOW_SIZE') }
}
