/** MySQL's types, with their edge values. */
import type { Kind } from './canonical.ts'
import * as literals from './literals.ts'
import type { Literal, SqlType } from './sql-table.ts'
import type { Choices } from './subject.ts'

const { anyDecimal, anyText, anyTimestamp, quoted, texts } = literals

const kinds: readonly (readonly [RegExp, Kind])[] = [
  [/^bit\(1\)$/, 'boolean'],
  [/^((tiny|small|medium|big)?int|boolean|decimal|year)/, 'number'],
  [/^float$/, 'float32'],
  [/^double$/, 'float64'],
  [/^\w*(binary|blob)/, 'bytes'],
  [/^(date|timestamp)/, 'instant'],
  [/^time/, 'time'],
  [/^json$/, 'json'],
  [/^(\w*(char|text)|enum|set)/, 'text'],
]

export const type = (
  sql: string,
  values: readonly Literal[],
  rest: Partial<SqlType> = {},
): SqlType => ({ sql, kind: kinds.find(([pattern]) => pattern.test(sql))?.[1], values, ...rest })

const castTo = (target: string) => (column: string) => `CAST(CAST(${column} AS ${target}) AS CHAR)`
const asHex = { render: (column: string) => `HEX(${column})` }
/** The sink's columns have six fractional digits. */
const asTime = { render: castTo('TIME(6)') }
const asDateTime = { render: castTo('DATETIME(6)') }
const asNumber = { render: (column: string) => `CAST(${column} + 0 AS CHAR)` }

function integerOf(name: string, bits: bigint, rest: Partial<SqlType> = {}): SqlType {
  const [min, max] = name.endsWith('unsigned')
    ? [0n, 2n ** bits - 1n]
    : [-(2n ** (bits - 1n)), 2n ** (bits - 1n) - 1n]
  return type(name, [min, max, max / 2n + 1n, 0n].map(String), { default: String(max), ...rest })
}

const anyBytes = (maxLength: number) => (choices: Choices) =>
  `x'${choices.bytes(choices.below(maxLength + 1)).toString('hex')}'`

const bitsOf = (length: number) =>
  type(
    `bit(${length})`,
    ['0', '1', String(2n ** BigInt(length) - 1n), String(2n ** BigInt(length - 1))],
    {
      render: (column) => `CAST(${column} + 0 AS CHAR)`,
      renderCopy: (column) => `CONV(CONCAT('0', HEX(${column})), 16, 10)`,
    },
  )

const timeOf = (precision: number) =>
  type(
    `time(${precision})`,
    [(choices) => quoted(literals.clockTime(choices, precision)), "'00:00:00'"],
    {
      ...asTime,
      native: [
        (choices) => quoted(choices.pick(['', '-']) + literals.clockTime(choices, precision, 838)),
        (choices) => quoted(`-00:00:00.${choices.digits(precision)}0`),
        ...texts('838:59:59', '-838:59:59'),
      ],
      default: "'01:02:03'",
    },
  )

const zeroDates = texts('0000-00-00', '2020-00-10')

export const dateTimeOf = (precision: number, rest: Partial<SqlType> = {}) =>
  type(
    `datetime(${precision})`,
    [anyTimestamp(precision), ...texts('0001-01-01', '9999-12-31 23:59:59', '1582-10-10')],
    {
      ...asDateTime,
      default: "'2020-02-29 01:02:03'",
      ...rest,
    },
  )

const timestampOf = (precision: number) =>
  type(
    `timestamp(${precision})`,
    [
      (c) => quoted(`${literals.day(c, 1971, 66)} ${literals.clockTime(c, precision)}`),
      ...texts('1970-01-01 00:00:01', '2038-01-19 03:14:07'),
    ],
    { ...asDateTime, default: "'2020-02-29 01:02:03'" },
  )

const inCharset = (charset: string, ...values: string[]) =>
  type(`varchar(20) CHARACTER SET ${charset}`, texts('', 'a ', ...values))

const geometryOf = (sql: string, ...shapes: string[]) =>
  type(
    sql,
    shapes.map((shape) => `ST_GeomFromText('${shape}')`),
    {
      copySql: 'json',
      render: (column) => `HEX(ST_AsBinary(${column}))`,
      renderCopy: (column) => `HEX(FROM_BASE64(${column}->>'$.wkb'))`,
    },
  )

const largeText = "REPEAT('long é🙂', 9000)"
const bigint = integerOf('bigint', 64n, { key: literals.int64Keys })
export const integer = integerOf('int', 32n, { key: (index) => String(index - 3), wider: bigint })
export const longText = type('longtext', [anyText(20)], { large: largeText })
const double = type(
  'double',
  [literals.anyDouble, '0', '-0e0', '5e-324', '1.7976931348623157e308'],
  {
    default: '0.1',
  },
)
const labels = (count: number) => Array.from({ length: count }, (_, index) => `'v${index}'`)

/** Values that only functions can put into a document. */
const typedJson = [
  "JSON_OBJECT('price', 12.50, 'small', -0.001)",
  "JSON_ARRAY(DATE '2020-02-29', TIME '-01:02:03.5', TIMESTAMP '2020-02-29 01:02:03.000004')",
  "JSON_ARRAY(x'00ff', b'101', CAST(1 AS UNSIGNED), 1e0)",
]

const all = [
  ...[integer, bigint],
  integerOf('tinyint', 8n, { wider: integer }),
  integerOf('tinyint unsigned', 8n),
  integerOf('smallint', 16n),
  integerOf('smallint unsigned', 16n),
  integerOf('mediumint', 24n),
  integerOf('mediumint unsigned', 24n),
  integerOf('int unsigned', 32n, { key: (index) => String(2 ** 32 - 1 - index) }),
  integerOf('bigint unsigned', 64n, { key: (index) => String(2n ** 64n - 1n - BigInt(index)) }),
  type('int(6) zerofill', ['0', '42', '4294967295'], asNumber),
  type('boolean', ['true', 'false', '-7'], { default: 'true' }),
  type('float', [literals.anyFloat, '0', '16777217', '1e-45', '3.402823e38'], {
    default: '1.5',
    wider: double,
    render: castTo('DOUBLE'),
  }),
  double,
  type('decimal(10, 2)', [anyDecimal(10, 2), '0', '-0.01', '1.28'], {
    key: (index) => `${index}.50`,
    default: '1.50',
    wider: type('decimal(14, 4)', [anyDecimal(14, 4), '0.0049'], {
      default: '1.50',
      render: castTo('DECIMAL(14, 4)'),
    }),
  }),
  type('decimal(65, 30)', [anyDecimal(38, 30), '0'], { native: [anyDecimal(65, 30)] }),
  type('decimal(18, 9)', [anyDecimal(18, 9), '-0.000000001']),
  type('decimal(20, 0)', [anyDecimal(20, 0), '-128']),
  type('decimal(5, 5)', [anyDecimal(5, 5)]),
  ...[1, 11, 64].map(bitsOf),
  type('char(5)', [anyText(5)], { default: "'a'" }),
  type('char(100)', [anyText(100)]),
  type('varchar(10) COLLATE utf8mb4_0900_bin', [anyText(10)], {
    key: literals.textKeys,
    default: "'it''s (a)'",
    wider: type('varchar(300) COLLATE utf8mb4_0900_bin', [anyText(300)], {
      default: "'it''s (a)'",
    }),
  }),
  // The default collation ignores case.
  type('varchar(12)', [anyText(12)], { key: (index) => `'k${index}'` }),
  inCharset('latin1', 'é€ÿ', '\u0081\u009d'),
  inCharset('utf8mb3', 'é漢'),
  inCharset('utf16', 'é漢🙂'),
  inCharset('cp1251', 'Привет'),
  inCharset('gbk', '漢字'),
  inCharset('sjis', '日本語'),
  type('tinytext', [anyText(20)], { native: ["CONCAT('a', CHAR(0 USING utf8mb4))"] }),
  type('text', [anyText(300)]),
  longText,
  type('binary(4)', [anyBytes(4), "x'0100'", "x'20'"], asHex),
  type('varbinary(300)', [anyBytes(300)], {
    ...asHex,
    key: (index) => `x'ff${String(index).padStart(4, '0')}'`,
  }),
  type('blob', [anyBytes(20)], asHex),
  type('mediumblob', [anyBytes(20)], { ...asHex, large: largeText }),
  type("enum('a', 'b''s', 'c,d', 'é', '', '2')", texts('a', "b's", 'c,d', 'é', '', '2'), {
    default: "'a'",
    wider: type("enum('new', '2', 'c,d', 'b''s', 'a', 'é', '')", texts('new', 'a')),
  }),
  type(`enum(${labels(300)})`, texts('v0', 'v255', 'v299')),
  type("set('a', 'b', 'é')", texts('', 'a', 'a,é'), { default: "'a,b'" }),
  type(`set(${labels(64)})`, texts('v63', 'v0,v31,v32,v53,v63')),
  // Text cannot say that a number is a DECIMAL, so both sides are parsed again.
  type('json', [literals.anyJson, literals.anyJson, ...typedJson], {
    // The server parses a number with more digits than a double has into a double.
    inexact: ["JSON_OBJECT('big', 12345678901234567890.123456789)"],
    large: `JSON_OBJECT('a', ${largeText}, 'b', JSON_ARRAY(1, 70000, 2.0))`,
    render: (column) => `CAST(CAST(CAST(${column} AS CHAR) AS JSON) AS CHAR)`,
  }),
  type('year', ['1901', '2155', '0', '2000'], { ...asNumber, default: '2020' }),
  type(
    'date',
    [(c) => quoted(literals.day(c)), ...texts('0001-01-01', '9999-12-31', '1582-10-10')],
    {
      key: literals.dateKeys,
      default: "'2020-02-29'",
      inexact: zeroDates,
    },
  ),
  ...[0, 1, 3, 6].map(timeOf),
  dateTimeOf(0, { wider: dateTimeOf(6), inexact: zeroDates }),
  ...[2, 3, 4].map((precision) => dateTimeOf(precision)),
  dateTimeOf(6, { key: literals.timestampKeys }),
  ...[0, 3, 6].map(timestampOf),
  geometryOf('point', 'POINT(1.5 -2)', 'POINT(0.1 1e300)'),
  geometryOf('polygon', 'POLYGON((0 0,1 0,1 1,0 0))'),
  geometryOf('geometry', 'POINT(1 2)', 'LINESTRING(0 0,1 1)', 'GEOMETRYCOLLECTION(POINT(1 1))'),
]

export const types = Object.fromEntries(all.map((entry) => [entry.sql.slice(0, 40), entry]))
