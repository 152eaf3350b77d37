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
  hasSubMillis,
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

/**
 * Only a fraction that becomes a float is rounded. Any other value that Java would cut, round, wrap
 * or take for false is an error.
 */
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
  const refusal = (reason: string) =>
    new DataError(`Cannot cast ${String(number).slice(0, 50)} to ${target}: ${reason}`)
  if (target === 'float32' || target === 'float64') {
    // Without a schema, a number stands for its text in JSON.
    const isDouble = schema !== null && typeof number === 'number'
    const float = isDouble && target === 'float32' ? Math.fround(number) : toFloat(number, target)
    const problem = floatProblem(number, float, schema?.type.startsWith('float') === true)
    if (problem === undefined) return float
    throw refusal(problem)
  }
  if (!(Math.abs(Number(number)) <= 2 ** 63)) throw refusal('it is out of range')
  if (!isWhole(number)) throw refusal('it has a fraction')
  const whole = BigInt(number instanceof Decimal ? number.toFixed() : number)
  if (target === 'boolean') return whole !== 0n
  const integer = target === 'int64' ? whole : Number(whole)
  if (hasType[target](integer)) return integer
  throw refusal('it is out of range')
}

type Numeric = number | bigint | Decimal

function numberOf(value: Value): Numeric {
  const type = (['date', 'time', 'timestamp'] as const).find((name) => hasType[name](value))
  if (type === undefined) return typeof value === 'boolean' ? Number(value) : (value as Numeric)
  if (!hasSubMillis(value)) return BigInt(timeCounts[type].toCount(value))
  throw new DataError(`Cannot cast ${value} to a number of milliseconds: it has more digits`, {
    hint: 'Use TimestampConverter with target.type=unix and a unix.precision',
  })
}

function isWhole(number: Numeric): boolean {
  if (number instanceof Decimal) return number.isInteger()
  return typeof number === 'bigint' || Number.isInteger(number)
}

/** Like Java, rounds text, a long or a decimal directly, and not through a double. */
function toFloat(number: Numeric | string, target: 'float32' | 'float64'): number {
  return target === 'float32' ? parseFloat32(number) : Number(number)
}

/** @param isApproximate Whether the number is a float already, whose last digits mean nothing. */
function floatProblem(number: Numeric, float: number, isApproximate: boolean): string | undefined {
  if (typeof number === 'number' && (Object.is(number, float) || Number.isNaN(number))) return
  const exact = new Decimal(`${number}`)
  if (!Number.isFinite(float) || (float === 0 && !exact.isZero())) return 'it is out of range'
  const isCount = !isApproximate && exact.isInteger() && exact.abs().lessThan(2 ** 64)
  return isCount && BigInt(float) !== BigInt(exact.toFixed()) ? 'it would be rounded' : undefined
}

/** The spellings that PostgreSQL reads, and that databases and CSV files have. */
const booleans = new Map<string, boolean>([
  ...['true', 't', 'yes', 'y', 'on', '1'].map((text) => [text, true] as const),
  ...['false', 'f', 'no', 'n', 'off', '0'].map((text) => [text, false] as const),
])

function parseText(text: string, target: Exclude<Target, 'string'>): Value {
  const trimmed = text.trim()
  if (target === 'boolean') {
    const boolean = booleans.get(trimmed.toLowerCase())
    if (boolean !== undefined) return boolean
  } else if (target === 'float32' || target === 'float64') {
    if (/^[+-]?(NaN|Infinity)$/.test(trimmed)) return Number(trimmed)
    if (/^[+-]?(\d+(\.\d*)?|\.\d+)([eE][+-]?\d+)?$/.test(trimmed)) {
      const float = toFloat(trimmed, target)
      if (floatProblem(new Decimal(trimmed), float, /[.eE]/.test(trimmed)) === undefined)
        return float
    }
  } else if (/^[+-]?\d{1,40}$/.test(text)) {
    const integer = target === 'int64' ? BigInt(text) : Number(BigInt(text))
    if (hasType[target](integer)) return integer
  }
  throw new DataError(`Cannot cast "${text.slice(0, 50)}" to ${target}`)
}
