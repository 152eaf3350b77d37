/** The limits of PostgreSQL's types, and the types that have given limits. */
import { type ColumnLimits, integerLimits, type SinkColumn } from '@naru/relational'
import { moneyScale } from '../money.ts'

/** Follows domains and arrays down to the base type. */
export const columnsQuery = `
  WITH RECURSIVE types (name, declared, rules, oid, modifier) AS (
    SELECT attname, format_type(atttypid, atttypmod), attcollation, atttypid, atttypmod
    FROM pg_attribute WHERE attrelid = to_regclass($1) AND attnum > 0 AND NOT attisdropped
    UNION ALL
    SELECT name, declared, rules, CASE typtype WHEN 'd' THEN typbasetype ELSE typelem END,
      CASE typtype WHEN 'd' THEN typtypmod ELSE modifier END
    FROM types JOIN pg_type USING (oid) WHERE typtype = 'd' OR typoutput = 'array_out'::regproc
  )
  SELECT name, declared, format_type(oid, modifier) AS base, ${moneyScale} AS "moneyScale",
    typname = 'citext' OR EXISTS (
    SELECT FROM pg_collation c WHERE c.oid = rules AND NOT collisdeterministic) AS "isInsensitive"
  FROM types JOIN pg_type USING (oid) WHERE typtype <> 'd' AND typoutput <> 'array_out'::regproc`

const maxPrecision = 1000
/** The last field of a type such as `interval day to minute`. */
const intervalUnits = ['year', 'month', 'day', 'hour', 'minute'] as const

const fixedLimits: Readonly<Record<string, ColumnLimits>> = {
  smallint: integerLimits(16),
  integer: integerLimits(32),
  bigint: integerLimits(64),
  // The server would wrap a negative number around.
  oid: integerLimits(32, true),
  real: { kind: 'float', bits: 32 },
  'double precision': { kind: 'float', bits: 64 },
  name: { kind: 'bytes', length: 63 },
  '"char"': { kind: 'bytes', length: 1 },
  date: { kind: 'date' },
}

interface ColumnRow {
  readonly name: string
  readonly declared: string
  readonly base: string
  readonly moneyScale: number
  readonly isInsensitive: boolean
}

export function columnOf(row: ColumnRow): SinkColumn {
  const { name, declared, base, moneyScale: scale, isInsensitive } = row
  const limits: ColumnLimits =
    base === 'money' ? { kind: 'decimal', whole: 19 - scale, scale } : limitsOf(base)
  return { name, type: declared, limits, isInsensitive }
}

function limitsOf(type: string): ColumnLimits {
  const [size, scale = 0] = /\((.*)\)/.exec(type)?.[1]?.split(',').map(Number) ?? []
  const name = /^(numeric|character|timestamp|time|interval)\b/.exec(type)?.[0]
  if (name === undefined) {
    return (
      (Object.hasOwn(fixedLimits, type) ? fixedLimits[type] : undefined) ?? { kind: 'unlimited' }
    )
  }
  if (name === 'numeric' || name === 'character') {
    if (size === undefined) return { kind: 'unlimited' }
    if (name === 'character') return { kind: 'characters', length: size }
    return { kind: 'decimal', whole: size - scale, scale }
  }
  const unit = intervalUnits.find((it) => type.endsWith(` ${it}`))
  if (unit !== undefined) return { kind: 'interval', unit }
  const kind = name === 'timestamp' ? name : 'time'
  return { kind, digits: size ?? 6, dropsZone: type.endsWith('without time zone') }
}

/** Undefined if there is no such type, or the column has one that must stay, such as a domain. */
export function widerType({ type }: SinkColumn, limits: ColumnLimits): string | undefined {
  const [, base = '', suffix] = /^(.*?)(\[\])?$/.exec(type) ?? []
  const isBuiltIn =
    /^(smallint|integer|bigint|real|date|(numeric|character|timestamp|time|interval)\b.*)$/
  const wider = isBuiltIn.test(base) ? widerBase(base, limits) : undefined
  return wider && `${wider}${suffix ?? ''}`
}

function widerBase(type: string, limits: ColumnLimits): string | undefined {
  switch (limits.kind) {
    case 'integer':
      return 'bigint'
    case 'float':
      return 'double precision'
    case 'decimal': {
      const precision = limits.whole + limits.scale
      return precision > maxPrecision ? 'numeric' : `numeric(${precision}, ${limits.scale})`
    }
    case 'characters':
    case 'time':
    case 'timestamp':
      // Removing a length or a precision needs no rewrite.
      if (type === 'date') return 'timestamp'
      return type.startsWith('character(') ? 'bpchar' : type.replace(/\(\d+\)/, '')
    default:
      return undefined
  }
}
