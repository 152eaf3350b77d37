import { TopologyTestDriver } from '@naru/streams'
import { describe, expect, it } from 'vitest'
import { formatColumns } from './catalog/source.ts'
import { compilePushQuery } from './engine/compile-query.ts'
import { sourceSerdes } from './formats/row-serde.ts'
import type { StatementOf } from './parser/ast.ts'
import { parseStatement } from './parser/parse.ts'
import { explain } from './plan/explain.ts'
import { allSemantics, type Semantics } from './semantics.ts'
import { memoryRegistry } from './testing/memory-registry.ts'
import { type Input, TestEngine } from './testing/test-engine.ts'

async function engineWith(semantics: Semantics): Promise<TestEngine> {
  const engine = await TestEngine.of(`
    CREATE STREAM s (id INT KEY, g STRING, n INT) WITH (KAFKA_TOPIC = 's');
    CREATE STREAM raw (id INT KEY, g STRING, n INT) WITH (KAFKA_TOPIC = 'raw', KEY_FORMAT = 'KAFKA');
    CREATE TABLE t (id INT PRIMARY KEY, g STRING, n INT) WITH (KAFKA_TOPIC = 't');`)
  engine.setSemantics(semantics)
  engine.runtime.registry = memoryRegistry()
  return engine
}

/** The last value of each key, with standard semantics and with those of ksqlDB. */
function resultsOf(statement: string, inputs: readonly Input[]) {
  return Array.fromAsync(allSemantics, async (semantics) => {
    const engine = await engineWith(semantics)
    engine.setFailurePolicy('skip')
    const output = await engine.run(statement, inputs)
    return Object.fromEntries(output.map((line) => line.replace(/\w+:|[{}]/g, '').split(' ')))
  })
}

it.each([
  ['n > 1', 'null', 'false'],
  ['NOT (n > 1)', 'null', 'true'],
  ['1 NOT IN (2, n)', 'null', 'true'],
  ['n BETWEEN 1 AND 2', 'null', 'false'],
  ["'a' || g", 'null', 'a'],
  ["CONCAT('a', g)", 'a', 'a'],
  ["CAST('maybe' AS BOOLEAN)", 'null', 'false'],
  ['TRANSFORM(ARRAY[1, n], x => x + 1)', '[2,null]', 'null'],
  ['ROUND(-2.5)', '-3', '-2'],
  ['ROUND(9.5)', '10', 'null'],
  ['ROUND(9.99, 1) = 10', 'true', 'null'],
  ['CEIL(9.5) = 10', 'true', 'null'],
  ['FLOOR(-9.5) = -10', 'true', 'null'],
  ["INSTR('😀a😀a', 'a')", '2', '3'],
  ["INSTR('😀a😀a', 'a', 3)", '4', '3'],
  ["INSTR('aa😀', 'a', -3)", '1', '2'],
  ["LPAD('😀ab', 2, 'x')", '😀a', '😀'],
  ["RPAD('a', 4, '😀x')", 'a😀x😀', 'a😀x'],
  ["SUBSTRING('abc', 0, 2)", 'a', 'ab'],
  ["SUBSTRING('abc', 2, -1)", 'null', ''],
  ["LEN(TRIM(' a\t '))", '2', '1'],
  ["INSTR(g, 'a')", 'null', '0'],
  ['ARRAY_CONTAINS(ARRAY[1, n], n)', 'null', 'true'],
  ['ARRAY_JOIN(ARRAY[1, n])', '1', '1,null'],
  ["REGEXP_EXTRACT('a.', '.')", 'a', 'null'],
  ["REGEXP_EXTRACT('.', 'ab')", 'null', 'a'],
])('for NULL columns, %s is %s, and in ksqlDB %s', async (expression, standard, ksqldb) => {
  const statement = `CREATE STREAM out AS SELECT id, ${expression} AS x FROM s`
  expect(await resultsOf(statement, [['s', 1, {}]])).toEqual([{ 1: standard }, { 1: ksqldb }])
})

it.each([
  ["CAST(TIME '12:30:15.25' AS STRING)", '12:30:15.250', '12:30:15'],
  ["CAST(TIME '12:00' AS STRING)", '12:00:00', '12:00'],
  ['CAST(g::TIME AS STRING)', '01:02:00.003', '01:02'],
  ['CAST(ARRAY[g::TIME] AS STRING)', '[01:02:00.003]', '[01:02]'],
  ['CAST(ARRAY[g::TIME] AS ARRAY<STRING>)', '[01:02:00.003]', '[01:02]'],
  ['ARRAY_JOIN(ARRAY[g::TIME])', '01:02:00.003', '01:02'],
  [`REPLACE(TO_JSON_STRING(STRUCT(a := g::TIME)), '"', '')`, '{A:01:02:00.003}', '{A:01:02}'],
])('the text %s is %s, and in ksqlDB %s', async (expression, ...texts) => {
  const statement = `CREATE STREAM out AS SELECT id, ${expression} AS x FROM s`
  const outputs = await Array.fromAsync(allSemantics, async (semantics) =>
    (await engineWith(semantics)).run(statement, [['s', 1, { g: '01:02:00.003' }]]),
  )
  expect(outputs).toEqual(texts.map((text) => [`1 {X:${text}}`]))
})

describe('GROUP BY', () => {
  it.each([
    [0, 1],
    [1, 0],
  ])('takes NaN as the greatest number in any order of rows: %d, %d', async (...values) => {
    const x = 'CAST(n AS DOUBLE) / n'
    const statement = `CREATE TABLE out AS SELECT id, ARRAY[MIN(${x}), MAX(${x})] AS x FROM s GROUP BY id`
    const inputs = values.map((n): Input => ['s', 1, { n }])
    expect(await resultsOf(statement, inputs)).toEqual([{ 1: '[1.0,NaN]' }, { 1: '[1.0,NaN]' }])
  })

  it.each([
    'SUM(n) FROM t',
    'SUM(n) FROM (SELECT * FROM t)',
    'SUM(n) FILTER (WHERE true) FROM t',
    'SUM(DISTINCT n) FROM t',
    'COALESCE(MAX(n), SUM(n)) FROM t',
  ])('takes its meaning from the property, and not from the syntax: %s', async (rest) => {
    const inputs: Input[] = [
      ['t', 1, { g: 'a', n: 5 }],
      ['t', 2, { n: 7 }],
      ['t', 3, { g: 'b' }],
      ['t', 1, null],
    ]
    expect(
      await resultsOf(`CREATE TABLE out AS SELECT g, COUNT(*), ${rest} GROUP BY g`, inputs),
    ).toEqual([
      { a: 'null', null: '1,7', b: '1,null' },
      { a: '0,0', b: '1,0' },
    ])
  })

  it('has statistics only for enough values, also in the group of rows without a key', async () => {
    const statement = 'CREATE TABLE out AS SELECT id, AVG(n), STDDEV_SAMP(n) FROM s GROUP BY id'
    const inputs: Input[] = [
      ...[1, 3, 5].map((n): Input => ['s', 1, { n }]),
      ['s', 2, {}],
      ['s', null, { n: 1 }],
    ]
    expect(await resultsOf(statement, inputs)).toEqual([
      { 1: '3.0,2.0', 2: 'null,null', null: '1.0,null' },
      { 1: '3.0,4.0', 2: '0.0,0.0' },
    ])
  })

  it("repartitions a stream once for its own key with ksqlDB's semantics", async () => {
    const engine = await engineWith('ksqldb')
    const { topology, driver } = await engine.start(
      'CREATE TABLE out AS SELECT id, COUNT(*) FROM s GROUP BY id',
      [],
    )
    using _ = driver
    expect(topology.plan('app').repartitionTopics.size).toBe(1)
  })

  it('cannot change its semantics in a replacement', async () => {
    const statement = 'CREATE OR REPLACE TABLE out AS SELECT g, SUM(n) FROM s GROUP BY g'
    const engine = await engineWith('ksqldb')
    await engine.execute(statement)
    engine.setSemantics('standard')
    expect((await engine.rejection(statement)).hint).toContain("'naru.query.semantics' = 'ksqldb'")
  })
})

describe('the key of a result', () => {
  const inputs: Input[] = [
    ['s', 1, { g: '', n: 0 }],
    ['s', 2, {}],
  ]
  const counts = (format: string, key: string) =>
    `CREATE TABLE out WITH (KEY_FORMAT = '${format}') AS SELECT ${key}, COUNT(*) FROM s GROUP BY 1`

  it.each(['KAFKA', 'JSON', 'JSON_SR', 'AVRO', 'PROTOBUF', 'PROTOBUF_NOSR'])(
    'tells NULL from zero and the empty string in the format %s',
    async (format) => {
      for (const [column, zero] of [
        ['g', ''],
        ['n', 0],
      ] as const) {
        const engine = await engineWith('standard')
        const { query, driver } = await engine.start(counts(format, column), inputs)
        using _ = driver
        const records = await driver
          .output('OUT', sourceSerdes(query.sink!, engine.runtime.registry))
          .read()
        expect(engine.log).toEqual([])
        expect(records.map(({ key }) => key)).toEqual([[zero], [null]])
      }
    },
  )

  it('fails if its format would write NULL like a value', async () => {
    const engine = await engineWith('standard')
    engine.setFailurePolicy('skip')
    expect(await engine.run(counts('KAFKA', "TO_BYTES(g, 'utf8')"), inputs)).toHaveLength(1)
    expect(engine.log).toMatchObject([{ message: expect.stringContaining('cannot hold its NULL') }])
  })

  it.each([
    ['STREAM', 'n FROM raw', 'NONE: N INTEGER', 'KEY_NOT_PROJECTED'],
    ['STREAM', 'id FROM raw', 'NONE: ID INTEGER', 'NO_VALUE_COLUMNS'],
    ['STREAM', 'id, id AS b FROM raw', 'KAFKA: ID INTEGER KEY, B INTEGER', 'INVALID_KEY'],
    ['STREAM', 'n FROM raw PARTITION BY g', 'KAFKA: G STRING KEY, N INTEGER', 'KEY_NOT_PROJECTED'],
    [
      'TABLE',
      'SUM(n) AS g FROM raw GROUP BY g',
      'KAFKA: G_1 STRING KEY, G BIGINT',
      'KEY_NOT_PROJECTED',
    ],
    [
      'TABLE',
      '* FROM (SELECT n FROM t)',
      'JSON: ROWKEY INTEGER KEY, N INTEGER',
      'KEY_NOT_PROJECTED',
    ],
    [
      'TABLE',
      'n FROM t UNION ALL SELECT n FROM t',
      'JSON: ROWKEY INTEGER KEY, ROWKEY_1 BYTES KEY, N INTEGER',
      'KEY_NOT_PROJECTED',
    ],
    [
      'TABLE',
      'g, n, COUNT(*) AS c FROM raw GROUP BY g, n',
      'JSON: G STRING KEY, N INTEGER KEY, C BIGINT',
      'FORMAT_MISMATCH',
    ],
  ])('of %s AS SELECT %s is %s, which ksqlDB rejects', async (kind, select, layout, code) => {
    const statement = `CREATE ${kind} out AS SELECT ${select}`
    const engine = await engineWith('ksqldb')
    expect((await engine.rejection(statement)).code).toBe(code)
    engine.setSemantics('standard')
    await engine.execute(statement)
    const { keyFormat, columns } = engine.catalog.sources.get('OUT')!
    expect(`${keyFormat.name}: ${formatColumns(columns)}`).toBe(layout)
  })

  it('keeps the rows of a table apart if it is not selected', async () => {
    const engine = await engineWith('standard')
    const rows: Input[] = [
      ['t', 1, { n: 5 }],
      ['t', 2, { n: 5 }],
      ['t', 1, null],
    ]
    expect(await engine.run('CREATE TABLE out AS SELECT n FROM t', rows)).toEqual([
      '1 {N:5}',
      '2 {N:5}',
      '1 null',
    ])
  })
})

describe('a stream that joins a table on its key', () => {
  const totals = '(SELECT n AS id, COUNT(*) AS n FROM t GROUP BY n)'
  const join = (table: string) => `AS SELECT s.id, r.n FROM s LEFT JOIN ${table} r ON s.id = r.id`
  const inputs: Input[] = [
    ['t', 1, { n: 1 }, 9],
    ['s', 1, {}, 10],
    ['t', 2, { n: 1 }, 11],
  ]

  it.each(['t', '(SELECT * FROM t WHERE n > 0)', `${totals} FOR SYSTEM_TIME AS OF s.ROWTIME`])(
    'looks up %s',
    async (table) => {
      const engine = await engineWith('standard')
      const { root, driver } = await engine.start(`CREATE STREAM plan ${join(table)}`, [])
      using _ = driver
      expect(explain(root)).toContain('LOOKUP LEFT JOIN asOf=eventTime')
      expect(await engine.run(`CREATE STREAM out ${join(table)}`, inputs)).toEqual(['1 {N:1}'])
    },
  )

  it('has the batch result if the statement computes the table', async () => {
    const engine = await engineWith('standard')
    const { message } = await engine.rejection(`CREATE STREAM out ${join(totals)}`)
    expect(message).toContain('requires STATE_TTL or FOR SYSTEM_TIME')
    const statement = `CREATE TABLE out WITH (STATE_TTL = '1 DAY') ${join(totals)}`
    expect((await engine.run(statement, inputs)).at(-1)).toBe('{ID:1,ROWKEY:1} {N:2}')
  })
})

describe('a full join of tables that both have the key NULL', () => {
  const sums = (filter: string) => `(SELECT g, SUM(n) AS n FROM t WHERE ${filter} GROUP BY g)`
  const from = `${sums('id < 10')} l FULL JOIN ${sums('id >= 10')} r`
  const rows: Input[] = [
    ['t', 1, { n: 1 }],
    ['t', 10, { n: 1 }],
    ['t', 2, { g: 'a', n: 2 }],
    ['t', 20, { g: 'a', n: 2 }],
  ]

  it.each(['l.g = r.g', 'l.g = r.g AND l.n >= r.n', 'l.n = r.n AND l.n + r.n > 2'])(
    'keeps and deletes each of the two rows: ON %s',
    async (on) => {
      const rowsAfter = async (...more: Input[]) => {
        const statement = `CREATE TABLE out AS SELECT l.n, r.n FROM ${from} ON ${on}`
        const output = await (await engineWith('standard')).run(statement, [...rows, ...more])
        const latest = Object.fromEntries(output.map((line) => line.split(' ')))
        return Object.values(latest)
          .filter((value) => value !== 'null')
          .sort()
      }
      const [left, pair, right] = ['{L_N:1,R_N:null}', '{L_N:2,R_N:2}', '{L_N:null,R_N:1}']
      expect(await rowsAfter()).toEqual([left, pair, right])
      expect(await rowsAfter(['t', 1, null])).toEqual([pair, right])
      expect(await rowsAfter(['t', 10, null])).toEqual([left, pair])
    },
  )

  it("omits the right row only with ksqlDB's semantics, whose key has no flag", async () => {
    const script = ['l', 'r'].map(
      (name) => `CREATE TABLE ${name} (a INT PRIMARY KEY, b INT PRIMARY KEY, n INT)
        WITH (KAFKA_TOPIC = '${name}');`,
    )
    const statement = `${script.join('')} CREATE TABLE out AS
      SELECT ROWKEY, ROWKEY_1, l.n, r.n FROM l FULL JOIN r ON l.a = r.a AND l.b = r.b`
    const inputs = ['l', 'r'].map((topic, n): Input => [topic, { a: 7 }, { n }])
    expect(await resultsOf(statement, inputs)).toEqual([
      { '7,null,0': '0,null', '7,null,1': 'null,1' },
      { '7,null': '0,null' },
    ])
  })

  it('has the join key alone after GROUP BY ROWKEY', async () => {
    const statement = `CREATE TABLE out AS SELECT ROWKEY, MAX(l.n) AS x, MAX(r.n) AS y
      FROM ${from} ON l.g = r.g GROUP BY ROWKEY`
    expect((await resultsOf(statement, rows))[0]).toEqual({ null: '1,1', a: '2,2' })
  })

  it('keeps both rows in each window', async () => {
    const engine = await engineWith('standard')
    await engine.execute(`CREATE TABLE w AS SELECT g, COUNT(*) AS n FROM s
      WINDOW TUMBLING (SIZE 1 SECOND) GROUP BY g`)
    const text = 'SELECT l.n, r.n FROM w l FULL JOIN w r ON l.g = r.g EMIT CHANGES'
    const { query } = parseStatement(text) as StatementOf<'select'>
    const { catalog, runtime } = engine
    const output = new Set<string>()
    const { topology } = compilePushQuery(query, catalog, runtime, (row) => output.add(`${row}`))
    using driver = new TopologyTestDriver(topology)
    const key = { key: [null], window: { start: 0, end: 1000 } }
    await driver
      .input('W', sourceSerdes(catalog.sources.get('W')!, undefined))
      .pipe({ key, value: [1n] })
    expect(output).toEqual(new Set(['1,', ',1']))
  })
})
