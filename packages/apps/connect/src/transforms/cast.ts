import { DataError } from '@naru/connect-api'
import {
  type DataSchema,
  Decimal,
  hasType,
  isStruct,
  simpleHeaderConverter,
  type Value,
} from '@naru/data'
import {
  formatVariableDecimal,
  isVariableDecimal,
  parseFloat32,
  timeCounts,
} from '@naru/data/internal'
import { parsePath, syntaxKey } from './paths.ts'
import { dataVariants, OptionError } from './plugin.ts'
import { editFields, type FieldEdit, nullDefaultKey, perSchema, retyped } from './structs.ts'

const targets = [
  'int8',
  'int16',
  'int32',
  'int64',
  'float32',
  'float64',
  'boolean',
  'string',
] as const
type Target = (typeof targets)[number]

export const isCastTarget = (type: string): type is Target => targets.includes(type as Target)

export const cast = dataVariants(
  'Cast',
  {
    spec: {
      type: 'list',
      documentation: `A list of \`field:type\`, or one type for the whole. Types: ${targets.join(', ')}.`,
    },
    ...syntaxKey,
    ...nullDefaultKey,
  },
  (config) => {
    const edits = config.spec.map((entry): FieldEdit => {
      const colon = entry.lastIndexOf(':')
      const type = entry
        .slice(colon + 1)
        .trim()
        .toLowerCase()
      if (!isCastTarget(type)) {
        throw new OptionError('spec', `must have the types ${targets.join(', ')}, got ${type}`)
      }
      if (colon < 0 && config.spec.length > 1) {
        throw new OptionError('spec', 'must cast either fields or the whole value, not both')
      }
      return [
        colon < 0 ? [] : parsePath(config, 'spec', entry.slice(0, colon).trim()),
        (schema) => retyped(schema, { type }, (value) => castValue(schema, value, type)),
      ]
    })
    return perSchema(config, (schema) => editFields(schema, edits))
  },
)

/** As in Java, fractions are cut off. A number that Java would wrap or saturate is an error. */
export function castValue(schema: DataSchema | null, value: Value, target: Target): Value {
  if (isVariableDecimal(schema)) {
    const text = formatVariableDecimal(value)
    return target === 'string' ? text : castValue(null, new Decimal(text), target)
  }
  const isComposite = Array.isArray(value) || isStruct(value)
  if (isComposite || (Buffer.isBuffer(value) && target !== 'string')) {
    throw new DataError(`Cannot cast ${isComposite ? 'a composite value' : 'bytes'} to ${target}`)
  }
  if (target === 'string') return String(simpleHeaderConverter.serialize('', { schema, value }))
  if (typeof value === 'string') return parseText(value, target)
  const number = numberOf(value)
  if (target === 'boolean') return Math.abs(Number(number)) >= 1
  if (target === 'float32' || target === 'float64') {
    const float = target === 'float32' ? toFloat32(number) : Number(number)
    if (Number.isFinite(float) || (typeof number === 'number' && !Number.isFinite(number))) {
      return float
    }
  } else if (Math.abs(Number(number)) <= 2 ** 63) {
    const integer = target === 'int64' ? truncate(number) : Number(truncate(number))
    if (hasType[target](integer)) return integer
  }
  throw new DataError(`Cannot cast ${String(number).slice(0, 50)} to ${target}: it is out of range`)
}

function numberOf(value: Value): number | bigint | Decimal {
  const type = (['date', 'time', 'timestamp'] as const).find((name) => hasType[name](value))
  if (type !== undefined) return BigInt(timeCounts[type].toCount(value))
  return typeof value === 'boolean' ? Number(value) : (value as number | bigint | Decimal)
}

/** Like Java, rounds a long or a decimal directly, and not through a double. */
function toFloat32(number: number | bigint | Decimal): number {
  return typeof number === 'number' ? Math.fround(number) : parseFloat32(number)
}

function truncate(number: number | bigint | Decimal): bigint {
  if (typeof number === 'bigint') return number
  return BigInt(number instanceof Decimal ? number.trunc().toFixed() : Math.trunc(number))
}

function parseText(text: string, target: Exclude<Target, 'string'>): Value {
  if (target === 'boolean') return text.toLowerCase() === 'true'
  if (target === 'float32' || target === 'float64') {
    if (/^[+-]?(NaN|Infinity|(\d+(\.\d*)?|\.\d+)([eE][+-]?\d+)?)$/.test(text.trim())) {
      const float = target === 'float32' ? parseFloat32(text) : Number(text)
      if (Number.isFinite(float) || !/\d/.test(text)) return float
    }
  } else if (/^[+-]?\d{1,40}$/.test(text)) {
    const integer = target === 'int64' ? BigInt(text) : Number(BigInt(text))
    if (hasType[target](integer)) return integer
  }
  throw new DataError(`Cannot cast "${text.slice(0, 50)}" to ${target}`)
}
