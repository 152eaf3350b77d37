/** Each SQL type with values near its limits, and how to compare them without rounding. */

export interface Type {
  readonly name: string
  /** DuckDB's name. Default: `name`. */
  readonly batch?: string
  /** Decides how a value is written and compared. */
  readonly kind: 'exact' | 'double' | 'boolean' | 'string' | 'bytes' | 'date' | 'time' | 'timestamp'
  /** As text that both systems convert. Bytes are base64. */
  readonly values: readonly string[]
  /** Values that the type cannot hold, and that DuckDB does not round. */
  readonly unfit?: readonly string[]
}

const small = ['0', '1', '-1', '7']
const nines = (digits: number) => '9'.repeat(digits)

/** The range of a signed integer, its square root, and the last integers that a double holds. */
function integerOf(name: string, bits: bigint): Type {
  const limit = 1n << (bits - 1n)
  const near = [2n ** 31n, 2n ** 53n + 1n, -(2n ** 53n) - 1n, 1n << (bits / 2n), limit / 2n]
  const values = [
    limit - 1n,
    -limit,
    -limit + 1n,
    ...near.filter((it) => it < limit && it > -limit),
  ]
  const unfit = [limit, -limit - 1n].map(String)
  return { name, kind: 'exact', values: [...small, ...values.map(String)], unfit }
}

function decimalOf(precision: number, scale: number): Type {
  const whole = precision - scale
  const max = `${nines(whole) || 0}${scale > 0 ? `.${nines(scale)}` : ''}`
  const step = scale > 0 ? `0.${'0'.repeat(scale - 1)}1` : '1'
  // A byte more is needed for the sign of these.
  const signed = whole >= 3 ? ['128', '-129'] : scale === 2 ? ['1.28', '-1.29'] : []
  const halves = whole > 0 && scale > 0 ? ['0.5', '2.5', '-2.5'] : []
  return {
    name: `DECIMAL(${precision}, ${scale})`,
    kind: 'exact',
    values: ['0', max, `-${max}`, step, `-${step}`, ...signed, ...halves],
    unfit: [`1${'0'.repeat(whole)}`],
  }
}

export const types = {
  int: integerOf('INT', 32n),
  bigint: integerOf('BIGINT', 64n),
  price: decimalOf(4, 2),
  wide: decimalOf(30, 10),
  whole: decimalOf(38, 0),
  fraction: decimalOf(38, 38),
  double: {
    name: 'DOUBLE',
    kind: 'double',
    values: [
      ...[0, 0.1, -1.5, 0.1 + 0.2, 1e21, 1e-7, 2 ** 53, 2 ** 63, -(2 ** 63), 2 ** 31],
      ...[Number.MAX_VALUE, -Number.MAX_VALUE, Number.MIN_VALUE, Number.NaN, Infinity, -Infinity],
    ].map(String),
  },
  boolean: { name: 'BOOLEAN', kind: 'boolean', values: ['true', 'false'] },
  string: {
    name: 'STRING',
    kind: 'string',
    values: [
      ...['', '', ' ', 'a', 'a ', 'null', 'NULL', '""', '"', 'a,b', '#', '\\', '\0', '\n', 'a\r\n'],
      // In UTF-16, an astral character sorts before the last two of these.
      ...['é', 'e\u0301', 'ÿ', '😀', 'a😀b', '\u{10ffff}', '\ufeffa', '\ufffd'],
    ],
  },
  bytes: {
    name: 'BYTES',
    batch: 'BLOB',
    kind: 'bytes',
    values: ['', '', '00', 'ff', '0000000001', '2c', '80ff00', 'fbefbe'].map((hex) =>
      Buffer.from(hex, 'hex').toString('base64'),
    ),
  },
  date: {
    name: 'DATE',
    kind: 'date',
    values: ['1970-01-01', '1969-12-31', '0001-01-01', '1582-10-10', '2024-02-29', '9999-12-31'],
  },
  time: {
    name: 'TIME(3)',
    batch: 'TIME',
    kind: 'time',
    values: ['00:00:00', '00:00:00.001', '00:00:00.000999', '12:00:00.5', '23:59:59.999999'],
  },
  timestamp: {
    name: 'TIMESTAMP(3)',
    batch: 'TIMESTAMP',
    kind: 'timestamp',
    values: [
      ...['1970-01-01T00:00:00', '1969-12-31T23:59:59.999', '0001-01-01T00:00:00'],
      ...['2024-02-29T12:00:00.001', '2038-01-19T03:14:08', '9999-12-31T23:59:59.999999'],
      ...['1969-12-31T23:59:59.999999', '2024-02-29T12:00:00.001999'],
    ],
  },
} as const satisfies Record<string, Type>

/** The value as a producer writes it. */
export function jsonOf({ kind }: Type, value: string | null): string {
  const isBare = kind === 'exact' || kind === 'boolean' || (kind === 'double' && /\d/.test(value!))
  return isBare ? String(value) : JSON.stringify(value)
}

export function batchLiteralOf({ name, batch = name, kind }: Type, value: string | null): string {
  if (value === null) return `CAST(NULL AS ${batch})`
  if (kind === 'bytes') return `FROM_BASE64('${value}')`
  // SQL text cannot contain every character.
  if (kind === 'string') return `DECODE(UNHEX('${Buffer.from(value).toString('hex')}'))`
  // DuckDB has no TIME(3), and its TIMESTAMP(3) rounds where Naru's cuts.
  const text = kind === 'time' || kind === 'timestamp' ? value.replace(/(\.\d{3})\d+/, '$1') : value
  return `CAST('${text}' AS ${batch})`
}

/** Makes DuckDB return what the format JSON has for a value, as text. */
export function batchTextOf({ kind }: Type, column: string): string {
  const millis = `CAST(EPOCH_US(${column}) AS DECIMAL(30, 0)) * 0.001`
  const forms: Partial<Record<Type['kind'], string>> = {
    bytes: `TO_BASE64(${column})`,
    date: `${column} - DATE '1970-01-01'`,
    time: millis,
    timestamp: millis,
  }
  return `CAST(${forms[kind] ?? column} AS VARCHAR)`
}

/** Gives the texts of equal values one form. */
export function canonical({ kind }: Type, text: string | null): string | null {
  if (text === null || kind === 'string' || kind === 'bytes' || kind === 'boolean') return text
  if (kind === 'double') return String(Number(text.replace(/inf$/, 'Infinity')))
  return (
    text
      .replace(/(\.\d*?)0+$/, '$1')
      .replace(/\.$/, '')
      .replace(/^(-?)\./, '$10.') || '0'
  )
}
