/** A table with PostgreSQL's common types: each column's declaration, and a value for each row. */
const columns: Record<string, readonly [type: string, ...values: string[]]> = {
  bool: ['boolean', 't', 'f'],
  int2: ['smallint', '32767', '-32768'],
  int4: ['integer', '2147483647', '-2147483648'],
  int8: ['bigint', '9223372036854775807', '-9223372036854775808'],
  oid: ['oid', '4294967295', '0'],
  float4: ['real', '1.1', '-3.4e38', 'NaN'],
  float8: ['double precision', '0.1', '1e-300', '-Infinity'],
  fixed: ['numeric(30, 10)', '12345678901234567890.0123456789', '-0.5', '0'],
  whole: ['numeric(5)', '128', '-128'],
  variable: ['numeric', '1.2300', '-123456789012345678901234567890', '0.000000000000000000001'],
  money: ['money', '1234.56', '-0.01'],
  char: ['char(5)', 'ab', ''],
  varchar: ['varchar(20)', 'héllo 🙂', 'a"b\\c'],
  text: ['text', 'two\nlines', ''],
  bytea: ['bytea', '\\x00ff10', ''],
  bit: ['bit(1)', '1', '0'],
  bits: ['bit(11)', '10000000011', '00000000001', '00000000000'],
  varbit: ['varbit', '101', '1000000001'],
  date: ['date', '2024-02-29', '1582-10-04', '1969-12-31'],
  infinite: ['date', 'infinity', '-infinity', '0001-01-01'],
  infinite3: ['timestamp(3)', 'infinity', '-infinity'],
  infinite6: ['timestamp', 'infinity', '-infinity'],
  time: ['time', '23:59:59.999999', '00:00:00', '24:00:00'],
  time3: ['time(3)', '12:34:56.789', '00:00:01'],
  timetz: ['timetz', '12:34:56.789012+05:30', '23:00:00-08', '01:02:03.5+00'],
  timestamp: ['timestamp', '2024-02-29 12:34:56.789012', '1969-12-31 23:59:59.999999', 'infinity'],
  timestamp3: ['timestamp(3)', '2024-02-29 12:34:56.789', '1900-01-01 00:00:00.001', '-infinity'],
  timestamptz: [
    'timestamptz',
    '2024-02-29 12:34:56.789012+02',
    '1969-12-31 00:00:00+00',
    'infinity',
  ],
  timestamptz3: ['timestamptz(3)', '2024-02-29 12:34:56.7+02', '2000-01-01 00:00:00+00'],
  timestamptz0: ['timestamptz(0)', '2024-02-29 12:34:56+02', '0001-01-01 00:00:00+00'],
  interval: ['interval', '1 year 2 months 3 days 04:05:06.789012', '-1 day -00:00:01.5', '0'],
  uuid: ['uuid', 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'],
  json: ['json', '{"b": 1,  "a": [1.10, null]}', 'null'],
  jsonb: ['jsonb', '{"b": 1,  "a": 12345678901234567890}', '"text"'],
  xml: ['xml', '<a>b</a>'],
  inet: ['inet', '192.168.0.1/24', '::1'],
  cidr: ['cidr', '10.0.0.0/8'],
  macaddr: ['macaddr', '08:00:2b:01:02:03'],
  point: ['point', '(1.5,-2)'],
  int4range: ['int4range', '[1,10)', 'empty'],
  daterange: ['daterange', '[2024-01-01,2024-02-01)'],
  enum: ['mood', 'happy', 'sad'],
  domain: ['price', '9.99', '-1'],
  citext: ['citext', 'MiXed'],
  hstore: ['hstore', 'a=>1, "b c"=>NULL', ''],
  ltree: ['ltree', 'a.b.c'],
  composite: ['pair', '(1,2)'],
  int4s: ['integer[]', '{1,NULL,-3}', '{}'],
  int8s: ['bigint[]', '{9223372036854775807}'],
  bools: ['boolean[]', '{t,f}'],
  float8s: ['double precision[]', '{1.5,-2}'],
  texts: ['text[]', '{a,"b,c","d\\"e",NULL,"NULL",""}'],
  varchars: ['varchar(5)[]', '{a,b}'],
  numerics: ['numeric(6, 2)[]', '{1.5,-1000}'],
  variables: ['numeric[]', '{1.50,3}'],
  dates: ['date[]', '{2024-02-29}'],
  timestamps: ['timestamp[]', '{"2024-02-29 12:34:56.789012"}'],
  timestamptzs: ['timestamptz[]', '{"2024-02-29 12:34:56.789012+02"}'],
  uuids: ['uuid[]', '{a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11}'],
  jsonbs: ['jsonb[]', '{"{\\"a\\": 1}"}'],
  byteas: ['bytea[]', '{"\\\\x0102"}'],
  enums: ['mood[]', '{sad,happy}'],
}

export const createTypesTable = `
  CREATE EXTENSION citext; CREATE EXTENSION hstore; CREATE EXTENSION ltree;
  CREATE TYPE mood AS ENUM ('sad', 'happy'); CREATE TYPE pair AS (a int, b int);
  CREATE DOMAIN price AS numeric(8, 2);
  CREATE TABLE types (id int PRIMARY KEY,
    ${Object.entries(columns).map(([name, [type]]) => `"${name}" ${type}`)})`

/** Inserts four rows. Columns that have fewer values are null, and so is all of the last row. */
export function insertTypes(firstId: number): string {
  const literal = (value: string | undefined) => (value === undefined ? 'NULL' : `'${value}'`)
  const rowAt = (index: number) =>
    Object.values(columns).map((column) => literal(column[index + 1]))
  return `INSERT INTO types VALUES ${[0, 1, 2, 3].map((index) => `(${firstId + index}, ${rowAt(index)})`)}`
}

/** A text that is too long and too random to be stored in its row. */
export const toastedText = "(SELECT string_agg(md5(n::text), '') FROM generate_series(1, 300) n)"
