/** The limits of MySQL's types, and the types that have given limits. */
import { type ColumnLimits, integerLimits, type SinkColumn } from '@naru/relational'

const integerBits = new Map(
  Object.entries({ tinyint: 8, smallint: 16, mediumint: 24, int: 32, bigint: 64 }),
)
const lengthBits = new Map(Object.entries({ tiny: 8, '': 16, medium: 24, long: 32 }))

export const maxPrecision = 65
export const maxScale = 30
/** The longest columns that an InnoDB index can hold. */
const maxVarying = { characters: 768, bytes: 3072 }

/** `type` is a `COLUMN_TYPE` of the information schema. */
export function limitsOf(type: string): ColumnLimits {
  const [, name = '', parameters] = /^(\w+)(?:\(([\d,]+)\))?/.exec(type) ?? []
  const [size = 0, scale] = parameters?.split(',').map(Number) ?? []
  const bits = integerBits.get(name)
  if (bits !== undefined) return integerLimits(bits, type.includes('unsigned'))
  const prefix = /^(.*)(?:text|blob)$/.exec(name)?.[1]
  if (prefix !== undefined) {
    // The bytes of a text depend on its character set, and the server rejects too many.
    const length = 2 ** (lengthBits.get(prefix) ?? 32) - 1
    return { kind: type.includes('blob') ? 'bytes' : 'characters', length }
  }
  switch (name) {
    case 'decimal':
      return { kind: 'decimal', whole: size - (scale ?? 0), scale: scale ?? 0 }
    case 'float':
    case 'double':
      return { kind: 'float', bits: name === 'float' ? 32 : 64, scale }
    case 'char':
    case 'varchar':
      return { kind: 'characters', length: size }
    case 'binary':
    case 'varbinary':
      return { kind: name === 'binary' ? 'padded' : 'bytes', length: size }
    case 'time':
      return { kind: 'time', digits: size }
    case 'datetime':
    case 'timestamp':
      return { kind: 'timestamp', digits: size }
    case 'date':
    case 'json':
      return { kind: name }
    default:
      return { kind: 'unlimited' }
  }
}

export function widerType({ type }: SinkColumn, limits: ColumnLimits): string | undefined {
  switch (limits.kind) {
    case 'integer':
      return 'bigint'
    case 'float':
      return 'double'
    case 'decimal': {
      const { whole, scale } = limits
      const exists = whole + scale <= maxPrecision && scale <= maxScale
      return exists ? `decimal(${whole + scale},${scale})` : undefined
    }
    case 'characters':
    case 'bytes': {
      const [varying, large] =
        limits.kind === 'bytes' ? ['varbinary', 'longblob'] : ['varchar', 'longtext']
      if (limits.length === Infinity) return large
      const isVarying = limits.length <= maxVarying[limits.kind] && !/text|blob/.test(type)
      return isVarying ? `${varying}(${limits.length})` : undefined
    }
    case 'time':
    case 'timestamp':
      return `${type === 'date' ? 'datetime' : /^\w+/.exec(type)?.[0]}(${limits.digits})`
    default:
      return undefined
  }
}

/**
 * Replaces the type in a column's line of `SHOW CREATE TABLE`, because `MODIFY` resets every
 * attribute that it does not repeat.
 */
export function redefine(
  createTable: string,
  quotedName: string,
  from: string,
  to: string,
): string | undefined {
  const start = `  ${quotedName} ${from}`
  const line = createTable.split('\n').find((candidate) => candidate.startsWith(start))
  // The current time must have the column's precision.
  const attributes = line
    ?.slice(start.length)
    .replace(/,$/, '')
    .replace(/'(?:[^'\\]|\\.)*'|(CURRENT_TIMESTAMP)(?:\(\d?\))?/gi, (text, now) =>
      now === undefined ? text : `${now}(6)`,
    )
  return attributes === undefined ? undefined : `${quotedName} ${to}${attributes}`
}
