/** The Protobuf types that are scalars in the data model. */
import {
  type EnumType,
  fieldParameter,
  type MessageField,
  type MessageType,
} from '@naru/schemas/protobuf'
import { Decimal, Temporal, type Value } from '@naru/serdes'
import { memoize, mismatch, toInt64 } from '@naru/serdes/internal'
import type { PrimitiveType } from '../../schema.ts'
import { logicalTypes, scalarSchema } from '../../schemas.ts'
import { toUnscaledBytes } from '../../values/numbers.ts'
import {
  annotated,
  applyAt,
  type Binding,
  bind,
  enumParameters,
  jsonText,
  type Struct,
  structSchemaOf,
} from '../binding.ts'
import { losslessNames, protobufNames } from '../names.ts'
import type { MappingOptions } from '../options.ts'

const scalarTypes: Readonly<Record<string, PrimitiveType>> = {
  bool: 'boolean',
  float: 'float32',
  double: 'float64',
  string: 'string',
  bytes: 'bytes',
}

const uint64Decimal = bind(
  { type: 'decimal', scale: 0, precision: 20 },
  (value: bigint) => new Decimal(`${value}`),
  (value: Value) =>
    value instanceof Decimal && value.isInteger() ? BigInt(value.toFixed()) : value,
)

/** Java makes the upper half of the range negative. */
function toSigned(value: bigint): bigint {
  if (value < 2n ** 63n) return value
  throw mismatch('a uint64 below 2^63 (or uint64.handling.mode=precise in a converter)', value)
}

export function bindScalar(type: string, options: MappingOptions, field?: MessageField): Binding {
  if (type === 'uint32' || type === 'fixed32') return bind({ type: 'int64' }, toInt64, undefined)
  if (type === 'uint64' || type === 'fixed64') {
    const parameters = { [losslessNames.logicalType]: 'uint64' }
    if (options.lossless) return { schema: { type: 'int64', parameters } }
    return options.uint64AsDecimal ? uint64Decimal : bind({ type: 'int64' }, toSigned, undefined)
  }
  if (!type.endsWith('32')) return { schema: { type: scalarTypes[type] ?? 'int64' } }
  const narrowed = field && fieldParameter(field, 'connect.type')
  return { schema: { type: narrowed === 'int8' || narrowed === 'int16' ? narrowed : 'int32' } }
}

/** A number that the enum does not declare becomes its digits. */
export const bindEnum = memoize(({ name, numbers }: EnumType): Binding => {
  const symbols = [...numbers].map(([symbol, number]) => [symbol, `${number}`] as const)
  const parameters = enumParameters(protobufNames.enum, name, symbols)
  return bind({ type: 'string', name, parameters }, String, (symbol: string) =>
    /^-?\d+$/.test(symbol) ? Number(symbol) : symbol,
  )
})

export function bindWellKnown(
  type: MessageType,
  field: MessageField,
  options: MappingOptions,
): Binding | undefined {
  const name = type.wellKnownName ?? ''
  if (name === 'confluent.type.Decimal') return bindDecimal(field)
  if (!/^google\.protobuf\.(Double|Float|U?Int(32|64)|Bool|String|Bytes)Value$/.test(name)) {
    return (options.exactTypes ? exactTimes.get(name) : undefined) ?? wellKnownTypes.get(name)
  }
  const scalar = bindScalar(String(type.fields[0]?.type), options, field)
  if (options.unwrapPrimitives ?? true) return scalar
  const wrapper = bind(
    structSchemaOf([{ name: 'value', schema: { ...scalar.schema, optional: true } }]),
    (value) => ({ value: applyAt('value', scalar.read, value) }),
    ({ value }: Struct) => ({ value: applyAt('value', scalar.write, value) }),
  )
  return annotated(wrapper, { name })
}

function bindDecimal(field: MessageField): Binding {
  const parameters: Record<string, string> = { scale: fieldParameter(field, 'scale') ?? '0' }
  const precision = fieldParameter(field, 'precision')
  if (precision !== undefined) parameters['connect.decimal.precision'] = precision
  const schema = scalarSchema('bytes', { name: logicalTypes.decimal.name, parameters })
  const scale = Number(parameters['scale'])
  // Java readers require the scale of the schema.
  return bind(schema, undefined, (value: Decimal) => ({
    value: toUnscaledBytes(value, scale),
    precision: Math.max(1, value.isZero() ? 1 : value.e + 1 + scale),
    scale,
  }))
}

const nanosPerSecond = 1_000_000_000n
const toMillisecond = { smallestUnit: 'millisecond', roundingMode: 'floor' } as const

function toTimeOfDay(value: Value): Temporal.PlainTime {
  if (value instanceof Temporal.PlainTime) return value
  throw mismatch('a time of day before 24:00', value)
}

const exactTimes = new Map<string, Binding>([
  ['google.protobuf.Timestamp', { schema: { type: 'timestamp', subMillis: true } }],
  ['google.type.TimeOfDay', bind({ type: 'time', subMillis: true }, toTimeOfDay, undefined)],
])

const wellKnownTypes = new Map<string, Binding>(
  Object.entries({
    'google.protobuf.Timestamp': bind(
      { type: 'timestamp' },
      (value: Temporal.Instant) => Temporal.Instant.fromEpochMilliseconds(value.epochMilliseconds),
      undefined,
    ),
    'google.type.TimeOfDay': bind(
      { type: 'time' },
      (value: Value) => toTimeOfDay(value).round(toMillisecond),
      undefined,
    ),
    'google.type.Date': bind(
      { type: 'date' },
      (value: Value) => {
        if (value instanceof Temporal.PlainDate) return value
        throw mismatch('a date with year, month and day', value)
      },
      undefined,
    ),
    'google.type.Decimal': bind({ type: 'string' }, String, undefined),
    'google.protobuf.Duration': bind(
      structSchemaOf([
        { name: 'seconds', schema: { type: 'int64', optional: true } },
        { name: 'nanos', schema: { type: 'int32', optional: true } },
      ]),
      (value: Temporal.Duration) => {
        const total = new Temporal.Instant(0n).add(value).epochNanoseconds
        return { seconds: total / nanosPerSecond, nanos: Number(total % nanosPerSecond) }
      },
      undefined,
    ),
    'google.protobuf.Struct': jsonText,
    'google.protobuf.Value': jsonText,
    'google.protobuf.ListValue': jsonText,
  }),
)
