/** PostgreSQL's types, with their edge values. */
import type { Kind } from './canonical.ts'
import * as literals from './literals.ts'
import type { Literal, SqlType } from './sql-table.ts'
import type { Choices } from './subject.ts'

const { anyDecimal, anyText, anyTimestamp, quoted, texts } = literals

const kinds: readonly (readonly [RegExp, Kind])[] = [
  [/^(boolean|bit\(1\))$/, 'boolean'],
  [/^(smallint|integer|bigint|oid|numeric.*|price|money)$/, 'number'],
  [/^real$/, 'float32'],
  [/^double precision$/, 'float64'],
  [/^bytea$/, 'bytes'],
  [/^(date|timestamp.*)$/, 'instant'],
  [/^time(\(3\))?$/, 'time'],
  [/^jsonb?$/, 'json'],
  [/^interval/, 'interval'],
  [/^(?!bit|timetz|hstore|point)/, 'text'],
]

export const type = (
  sql: string,
  values: readonly Literal[],
  rest: Partial<SqlType> = {},
): SqlType => ({ sql, kind: kinds.find(([pattern]) => pattern.test(sql))?.[1], values, ...rest })

/** A type that events carry as text, which the server parses again before it is compared. */
const textual = (sql: string, ...values: string[]) =>
  type(sql, texts(...values), {
    passesForText: true,
    render: (column) => `${column}::${sql}::text`,
  })

/** Compression does not bring these below the size at which a value leaves its row. */
const series = (aggregate: string, count: number) =>
  `(SELECT ${aggregate} FROM generate_series(1, ${count}) i)`
const largeText = series("string_agg(md5(i::text), '')", 200)
const hashed = 'hashtext(i::text)'

function arrayOf(item: SqlType, largeItem?: string, count = 1500): SqlType {
  const element = (choices: Choices, values = item.values) => {
    const literal = choices.chance(0.15) ? 'NULL' : choices.pick(values)
    return `${typeof literal === 'string' ? literal : literal(choices)}::${item.sql}`
  }
  const sql = `${item.sql}[]`
  const of = (values: readonly Literal[]) => (choices: Choices) =>
    `ARRAY[${choices.times(0, 4, () => element(choices, values))}]::${sql}`
  const array = type(sql, [of(item.values)], {
    kind: item.kind && [item.kind],
    native: item.native ? [of([...item.values, ...item.native])] : [],
    ...(item.default && { default: `ARRAY[${item.default}]::${sql}` }),
    inexact: [
      (choices) => `ARRAY[[${element(choices)}], [${element(choices)}]]`,
      (choices) => `array_fill(${element(choices)}, ARRAY[2], ARRAY[0])`,
    ],
  })
  if (largeItem === undefined) return array
  return { ...array, large: series(`array_agg((${largeItem})::${item.sql})`, count) }
}

const bitsAsNumber = {
  copySql: 'bytea',
  render: (column: string) => `${column}::bigint::text`,
  renderCopy: (column: string) =>
    `('x' || lpad(encode(${column}, 'hex'), 16, '0'))::bit(64)::bigint::text`,
}
const infinities = texts('infinity', '-infinity')
const floatEdges = texts('0', '-0', '0.1')
const nonFinite = texts('NaN', 'Infinity', '-Infinity')

const bigint = type(
  'bigint',
  texts('9223372036854775807', '-9223372036854775808', '9007199254740993', '0'),
  {
    key: literals.int64Keys,
    default: '9007199254740993',
  },
)
export const integer = type('integer', texts('2147483647', '-2147483648', '0', '7'), {
  key: (index) => String(index - 3),
  default: '-5',
  wider: bigint,
})
const boolean = type('boolean', ['true', 'false'], { default: 'true' })
export const text = type('text', [anyText(20), "''", "'NULL'"], {
  key: literals.textKeys,
  default: "'it''s'",
  large: largeText,
})
const numeric = type('numeric', [anyDecimal(40, 20), anyDecimal(5, 2), ...texts('0.000', '100')], {
  native: ["'1e40'"],
  default: '1.5',
  inexact: [...infinities, "'NaN'", `translate(${largeText}, 'abcdef', '123456')::numeric`],
  // Like Debezium's, an event omits the trailing zeros of a number without a declared scale.
  render: (column) => `trim_scale(${column})::text`,
})
export const fixed = type('numeric(10, 2)', [anyDecimal(10, 2), ...texts('0', '-0.01', '1.28')], {
  key: (index) => `${index}.50`,
  default: '1.50',
  inexact: ["'NaN'"],
  wider: type('numeric(14, 4)', [anyDecimal(14, 4), "'0.0049'"], {
    default: '1.50',
    render: (column) => `trim_scale(${column})::text`,
  }),
})
export const double = type('double precision', [literals.anyDouble, "'5e-324'", ...floatEdges], {
  native: nonFinite,
  default: '0.1',
})
export const date = type(
  'date',
  [(c) => quoted(literals.day(c)), ...texts('0001-01-01', '1582-10-10')],
  {
    native: [...infinities, ...texts('0044-03-15 BC', '12345-01-01')],
    key: literals.dateKeys,
    default: "'2020-02-29'",
    inexact: ["'5874897-12-31'"],
  },
)
const timestampEdges = texts('0001-01-01 00:00:00', '1969-12-31 23:59:59.999')
const farTimes = [...infinities, ...texts('0044-03-15 12:00:00 BC', '12345-01-01 00:00:00')]
export const timestamp = type('timestamp', [anyTimestamp(6), ...timestampEdges], {
  native: farTimes,
  key: literals.timestampKeys,
  default: "'2020-02-29 01:02:03.456789'",
  inexact: ["'294276-12-31 23:59:59.999999'"],
})
export const timestamptz = type(
  'timestamptz',
  [anyTimestamp(6), "'2024-02-29 12:00:00.5+05:45'", ...timestampEdges],
  {
    native: farTimes,
    default: "'2020-02-29 01:02:03+02'",
  },
)
export const uuid = type('uuid', [(choices) => quoted(choices.bytes(16).toString('hex'))], {
  key: (index) => quoted(String(index).padStart(32, '0')),
  default: "'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'",
})
const bytea = type('bytea', [(c) => `'\\x${c.bytes(c.below(12)).toString('hex')}'`], {
  key: (index) => `'\\xff${String(index).padStart(4, '0')}'`,
  large: `decode(${largeText}, 'hex')`,
})
const jsonb = type('jsonb', [literals.anyJson], {
  large: `to_jsonb(${largeText})`,
  default: `'{"a": 1}'`,
})
/** Each part has a sign of its own. */
function anyInterval(choices: Choices): string {
  const units = { months: 30, days: 70, hours: 50, microseconds: 4e9 }
  const parts = Object.entries(units).map(([unit, limit]) => {
    const sign = choices.pick(['+', '+', '-'])
    return `${sign}${choices.chance(0.4) ? 0 : choices.below(limit)} ${unit}`
  })
  return quoted(parts.join(' '))
}
const intervalEdges = texts('1 month', '-0.000001 s', '0', '178000000 years', '2562047788 hours')
const interval = type('interval', [anyInterval, anyInterval, anyInterval, ...intervalEdges], {
  default: "'1 month'",
  inexact: infinities,
})
const mood = type('mood', texts('sad', "it's ok", 'a,b'), { default: "'sad'" })

const scalars = [
  ...[boolean, integer, bigint, text, numeric, fixed, double, date, timestamp, timestamptz],
  ...[uuid, bytea, jsonb, mood, interval],
  type('smallint', texts('32767', '-32768', '0'), { default: '0', wider: integer }),
  type('oid', texts('4294967295', '0')),
  type('real', [literals.anyFloat, ...floatEdges, "'3.4028235e38'", "'1e-45'"], {
    native: nonFinite,
    default: '1.1',
    wider: double,
  }),
  type('numeric(38, 0)', [anyDecimal(38, 0), ...texts('128', '-128', '-129')]),
  type('numeric(5, -2)', texts('1234500', '-100', '0')),
  type('numeric(3, 5)', texts('0.00123', '-0.00001')),
  type('price', [anyDecimal(8, 2)]),
  type('money', texts('92233720368547758.07', '-92233720368547758.08', '-0.01', '1234.5'), {
    render: (column) => `trim_scale(${column}::numeric)::text`,
  }),
  type('char(5)', [anyText(5)], { render: (column) => `rpad(${column}::text, 5)` }),
  type('varchar(10)', [anyText(10)], { key: literals.textKeys, default: "''", wider: text }),
  type('citext', [anyText(10)], { large: largeText, key: (index) => `'k${index}'` }),
  type('bit(1)', ["B'0'", "B'1'"], { copySql: 'boolean', render: (c) => `${c}::integer::text` }),
  type('bit(11)', ["B'10000000011'", "B'00000000001'", "B'00000000000'"], bitsAsNumber),
  type('time', [(c) => quoted(literals.clockTime(c, 6))], {
    native: ["'24:00:00'"],
    default: "'01:02:03'",
  }),
  type('time(3)', [(c) => quoted(literals.clockTime(c, 3)), "'00:00:00'"]),
  type('timetz', texts('12:34:56.789012+05:30', '23:00:00-08', '00:00:00+15:59', '01:02:03.5+00'), {
    render: (column) => `(${column} AT TIME ZONE 'UTC')::text`,
  }),
  type('timestamp(3)', [anyTimestamp(3), ...timestampEdges], {
    native: farTimes,
    wider: type('timestamp', [anyTimestamp(6)]),
  }),
  type('timestamptz(0)', [anyTimestamp(0)], { native: infinities }),
  // The sink creates a jsonb column.
  type('json', [literals.anyJson], {
    large: `to_json(${largeText})`,
    render: (column) => `${column}::jsonb::text`,
  }),
  type('xml', texts('<a b="c">d &amp; é</a>', 'text', ''), {
    large: `xmlelement(name a, ${largeText})`,
  }),
  type('hstore', texts('a=>1, "b c"=>NULL', '', '"\\""=>"\\\\", __proto__=>x, 2=>"NULL"'), {
    large: `hstore('a', ${largeText})`,
    copySql: 'jsonb',
    render: (column) => `hstore_to_jsonb(${column})::text`,
    renderCopy: (column) => `${column}::text`,
  }),
  type('point', texts('(1.5,-2)', '(0.1,1e300)'), {
    copySql: 'jsonb',
    render: (column) => `${column}::text`,
    renderCopy: (c) => `point((${c}->>'x')::float8, (${c}->>'y')::float8)::text`,
  }),
  textual('inet', '192.168.0.1/24', '::1', '10.0.0.1'),
  textual('cidr', '10.0.0.0/8', '2001:db8::/32'),
  textual('macaddr', '08:00:2b:01:02:03'),
  textual('ltree', 'a.b.c', ''),
  textual('tsvector', "a:1 'b c':2A", ''),
  textual('int4range', '[1,10)', 'empty', '(,5]'),
  textual('numrange', '[1.10,2.500]'),
  textual('tstzrange', '[2024-01-01 00:00+02,infinity)'),
]
const arrays = [
  arrayOf(boolean, `${hashed} > 0`, 20_000),
  arrayOf(integer, hashed),
  arrayOf(bigint, hashed),
  arrayOf(double, hashed),
  arrayOf(text, 'md5(i::text)', 200),
  {
    ...arrayOf(numeric, hashed),
    render: (c: string) => `array_dims(${c}) || ARRAY(SELECT trim_scale(unnest(${c})))::text`,
  },
  arrayOf(fixed, `${hashed} / 100`),
  arrayOf(date, `date '2000-01-01' + ${hashed} % 100000`),
  arrayOf(timestamp, `to_timestamp(${hashed})`),
  arrayOf(timestamptz, `to_timestamp(${hashed})`),
  arrayOf(uuid, 'md5(i::text)', 300),
  arrayOf(bytea, 'md5(i::text)', 200),
  arrayOf(jsonb, 'to_jsonb(md5(i::text))', 200),
  arrayOf(mood),
  arrayOf(interval),
]

export const types = Object.fromEntries([...scalars, ...arrays].map((entry) => [entry.sql, entry]))

/** What a database needs for these types. */
export const definitions = `
  CREATE EXTENSION citext; CREATE EXTENSION hstore; CREATE EXTENSION ltree;
  CREATE TYPE mood AS ENUM ('sad', 'it''s ok', 'a,b'); CREATE DOMAIN price AS numeric(8, 2)`
