/** Writes values in the JSON encoding of Kafka's `JsonConverter`. */
import { Decimal, stringifyJson, type Value } from '@naru/serdes'
import { memoize, toArray, toStruct } from '@naru/serdes/internal'
import type { DataSchema, MapSchema, StructSchema } from '../schema.ts'
import { formatDecimal, formatFloat32, formatFloat64, toUnscaledBytes } from '../values/numbers.ts'
import { convertAt, errorAt, reporting } from '../values/paths.ts'
import { exactCount, hasSubMillis } from '../values/time.ts'
import { temporalNanosOf } from '../values/time-units.ts'
import { hasType, typeMismatch } from '../values/validate.ts'

/** How decimals and defaults are represented in JSON. */
export interface JsonOptions {
  /** Defaults to `base64`, which encodes the unscaled value. */
  readonly decimalFormat?: 'base64' | 'numeric' | undefined
  /** Whether a null stands for the default, even if the schema is optional. Defaults to true. */
  readonly replaceNullWithDefault?: boolean | undefined
  /** Whether reading fails at a value of a field that its struct lacks. Defaults to false. */
  readonly rejectUndeclared?: boolean | undefined
}

type Writer = (value: unknown) => string

/** As with a schema, NaN and infinite numbers are written as text. */
const writeSchemaless = reporting((value: Value) =>
  stringifyJson(value, (n) => (typeof n === 'number' && !Number.isFinite(n) ? `${n}` : n)),
)
const variantsOf = memoize((_: DataSchema) => new Map<string, Writer>())

/**
 * Returns a cached function that validates a value and writes it as JSON text. Dates are epoch
 * days, and other times milliseconds, with a fraction only if their schema has `subMillis`. The
 * function throws `SerializationError`.
 */
export function jsonWriter(
  schema: DataSchema | null,
  options: JsonOptions = {},
): (value: Value) => string {
  if (schema === null) return writeSchemaless
  const variants = variantsOf(schema)
  const variant = `${options.decimalFormat} ${options.replaceNullWithDefault}`
  const writer = variants.get(variant) ?? reporting(compile(schema, options))
  variants.set(variant, writer)
  return writer
}

function compile(schema: DataSchema, options: JsonOptions): Writer {
  const isValid = hasType[schema.type]
  const write = compileContent(schema, options) as Writer
  const usesDefault = (schema.default ?? null) !== null && (options.replaceNullWithDefault ?? true)
  const nullText = usesDefault ? write(schema.default) : schema.optional ? 'null' : undefined
  return (value) => {
    if (value === null || value === undefined) {
      if (nullText !== undefined) return nullText
    } else if (isValid(value)) return write(value)
    throw typeMismatch(schema, value)
  }
}

const needsEscaping = /[^ !#-[\]-\ud7ff\ue000-\uffff]/
const quote = (text: string) => (needsEscaping.test(text) ? JSON.stringify(text) : `"${text}"`)
const base64 = (bytes: Buffer) => `"${bytes.toString('base64')}"`

function compileContent(schema: DataSchema, options: JsonOptions): (value: never) => string {
  switch (schema.type) {
    case 'boolean':
    case 'int8':
    case 'int16':
    case 'int32':
    case 'int64':
      return (value) => `${value}`
    case 'float32':
    case 'float64': {
      const format = schema.type === 'float32' ? formatFloat32 : formatFloat64
      return (value) => (Number.isFinite(value) ? format(value) : `"${value}"`)
    }
    case 'string':
      return quote
    case 'bytes':
      return base64
    case 'decimal':
      return options.decimalFormat === 'numeric'
        ? (value: Decimal) => formatDecimal(value, schema.scale)
        : (value: Decimal) => base64(toUnscaledBytes(value, schema.scale))
    case 'date':
    case 'time':
    case 'timestamp': {
      const toCount = exactCount(schema.type)
      return (value) =>
        schema.subMillis && hasSubMillis(value)
          ? new Decimal(`${temporalNanosOf(value)}e-6`).toFixed()
          : `${toCount(value)}`
    }
    case 'array':
      return arrayWriter(compile(schema.items, options))
    case 'map':
      return mapWriter(schema, options)
    case 'struct':
      return structWriter(schema, options)
  }
}

function arrayWriter(write: Writer): Writer {
  return (value) => `[${toArray(value).map((item, index) => convertAt(index, write, item))}]`
}

function mapWriter(schema: MapSchema, options: JsonOptions): Writer {
  const write = compile(schema.values, options)
  if (schema.keys.type === 'string') {
    const writeMember = ([key, item]: [string, unknown]) =>
      `${quote(key)}:${convertAt(key, write, item)}`
    return (value) => `{${Object.entries(toStruct(value)).map(writeMember)}}`
  }
  const writeKey = compile(schema.keys, options)
  return arrayWriter((entry) => {
    const { key, value } = toStruct(entry)
    return `[${writeKey(key)},${write(value)}]`
  })
}

function structWriter(schema: StructSchema, options: JsonOptions): Writer {
  const fields = schema.fields.map(({ name, schema: field }, index) => ({
    name,
    label: `${index === 0 ? '' : ','}${quote(name)}:`,
    write: compile(field, options),
  }))
  return (value) => {
    let text = '{'
    for (const { name, label, write } of fields) {
      try {
        text += label + write((value as Record<string, unknown>)[name])
      } catch (error) {
        throw errorAt(name, error)
      }
    }
    return `${text}}`
  }
}
