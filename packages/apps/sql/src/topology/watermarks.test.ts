import { describe, expect, it } from 'vitest'
import { explain } from '../plan/explain.ts'
import { type Input, TestEngine } from '../testing/test-engine.ts'

const declare = (name: string, elements: string, more = '') =>
  `CREATE STREAM ${name} (k STRING KEY, ${elements}) WITH (KAFKA_TOPIC = '${name}'${more});`
const timed = (name: string, type = 'TIMESTAMP(3)') =>
  declare(name, `ts ${type}, WATERMARK FOR ts AS ts - INTERVAL '4' SECOND`)
const rows = (topic: string, ...times: number[]) => times.map((ts): Input => [topic, 'x', { ts }])
const counts = (source: string, grace = '') => `CREATE TABLE counts AS SELECT k, COUNT(*) AS n
  FROM ${source} WINDOW TUMBLING (SIZE 10 SECONDS${grace}) GROUP BY k EMIT FINAL`

it('the store of EMIT FINAL shows the windows that have closed, and no others', async () => {
  const engine = await TestEngine.of(timed('a'))
  const started = await engine.start(counts('a'), rows('a', 1000, 11_000, 21_000, 25_000))
  using driver = started.driver
  const windows = await Array.fromAsync(driver.store(started.materialization!.store).fetchAll())
  expect(windows.map(({ key }) => key.window.start).sort()).toEqual([0, 10_000])
})

it.each([
  ['standard', 'TUMBLING (SIZE 10 SECONDS)', 23, true],
  ['standard', 'TUMBLING (SIZE 10 SECONDS)', 25, false],
  ['standard', 'TUMBLING (SIZE 2 DAYS)', 71, true],
  ['standard', 'SESSION (10 SECONDS)', 23, true],
  ['standard', 'TUMBLING (SIZE 10 SECONDS, RETENTION 1 HOUR)', 2, false],
  ['ksqldb', 'TUMBLING (SIZE 10 SECONDS)', 1, false],
] as const)(
  'with %s semantics, a closed window %s can be read after %d hours: %s',
  async (semantics, window, hours, isKept) => {
    const engine = await TestEngine.of(timed('a'))
    engine.setSemantics(semantics)
    const statement = `CREATE TABLE counts AS SELECT k, COUNT(*) FROM a WINDOW ${window} GROUP BY k`
    const started = await engine.start(statement, rows('a', 0, hours * 3_600_000))
    using driver = started.driver
    const windows = await Array.fromAsync(driver.store(started.materialization!.store).fetchAll())
    expect(windows.some(({ key }) => key.window.start === 0)).toBe(isKept)
  },
)

describe('WATERMARK FOR', () => {
  const times = [1000, 13_999, 2000, 14_000, 3000]

  it.each(['TIMESTAMP(3)', 'TIMESTAMP_LTZ(3)', 'BIGINT'])(
    'makes a %s the event time, and its lag the grace period',
    async (type) => {
      const engine = await TestEngine.of(timed('a', type))
      expect(await engine.run(counts('a'), rows('a', ...times))).toEqual(['x@0 {N:2}'])
    },
  )

  it('can be extended by GRACE PERIOD, but not shortened', async () => {
    const engine = await TestEngine.of(timed('a'))
    const { message } = await engine.rejection(counts('a', ', GRACE PERIOD 0 SECONDS'))
    expect(message).toContain('at least the lag of the watermark, 4000 ms, got 0 ms')
    const statement = counts('a', ', GRACE PERIOD 5 SECONDS')
    expect(await engine.run(statement, rows('a', ...times, 15_000))).toEqual(['x@0 {N:3}'])
  })

  it.each([
    [counts('a'), 'x@0 {N:2}'],
    [
      `CREATE STREAM counts AS SELECT COUNT(*) AS n
       FROM TUMBLE(TABLE a, DESCRIPTOR(ts), INTERVAL '10' SECOND) GROUP BY window_start, window_end`,
      'null {N:2}',
    ],
  ])('has a lag of 2 s if it is absent: %s', async (statement, result) => {
    const engine = await TestEngine.of(declare('a', 'ts TIMESTAMP', ", TIMESTAMP = 'ts'"))
    const inputs = rows('a', 1000, 11_999, 9999, 12_000, 9999)
    expect(await engine.run(statement, inputs)).toEqual([result])
  })

  it('passes through a query, unless that has another TIMESTAMP', async () => {
    const { catalog } = await TestEngine.of(`${timed('a')}
      ${declare('b', "v INT, WATERMARK FOR ROWTIME AS ROWTIME - INTERVAL '9' SECOND")}
      CREATE STREAM copy AS SELECT * FROM a;
      CREATE STREAM pairs AS SELECT * FROM copy JOIN b WITHIN 1 SECOND ON copy.k = b.k;
      CREATE STREAM retimed WITH (TIMESTAMP = 'ts') AS SELECT k, NOW() AS ts FROM a;
      CREATE STREAM kept WITH (TIMESTAMP = 'ts') AS SELECT * FROM a;`)
    const names = ['COPY', 'PAIRS', 'RETIMED', 'KEPT']
    const lags = names.map((it) => catalog.sources.get(it)?.watermarkLagMs)
    expect(lags).toEqual([4000, 9000, undefined, 4000])
  })

  it('stays on its column in the stream of a query', async () => {
    const windows = (source: string, time: string) => `SELECT k, window_time, COUNT(*) AS n
      FROM TUMBLE(TABLE ${source}, DESCRIPTOR(${time}), INTERVAL '1' SECOND) GROUP BY k, window_time`
    const { catalog } = await TestEngine.of(`${timed('a')}
      CREATE STREAM copy AS SELECT * FROM a;
      CREATE OR REPLACE STREAM copy AS SELECT *, 1 AS n FROM a;
      CREATE STREAM counts AS ${windows('copy', 'ts')};
      CREATE STREAM again AS ${windows('counts', 'window_time')};
      CREATE STREAM pairs WITH (TIMESTAMP = 'ts') AS
        SELECT a.ts FROM a JOIN copy ON a.k = copy.k AND copy.ts BETWEEN a.ts AND a.ts + INTERVAL '1' SECOND;`)
    expect(catalog.sources.get('PAIRS')?.watermarkLagMs).toBe(5000)
  })

  it('can change, but not for the windows that a query has', async () => {
    const copy = 'CREATE OR REPLACE STREAM copy AS SELECT * FROM a'
    const engine = await TestEngine.of(`${timed('a')} ${counts('a')}; ${copy};`)
    const replaced = (text: string) => text.replace('CREATE', 'CREATE OR REPLACE')
    const plan = await engine.execute(replaced(timed('a')).replace("'4'", "'9'"))
    expect(plan?.warnings).toEqual([expect.stringContaining('CTAS_COUNTS_0, CSAS_COPY_1')])
    await engine.execute(copy)
    expect(engine.catalog.sources.get('COPY')?.watermarkLagMs).toBe(9000)
    expect((await engine.rejection(replaced(counts('a')))).code).toBe('INCOMPATIBLE_UPGRADE')
  })

  it.each([
    ['JOIN b WITHIN 1 SECOND ON a.k = b.k', 'FILTER'],
    ['LEFT JOIN b WITHIN 1 SECOND ON a.k = b.k', 'FILTER'],
    ['LEFT JOIN b ON a.k = b.k AND a.ts = b.ts', 'FILTER'],
    ['RIGHT JOIN b WITHIN 1 SECOND ON a.k = b.k', 'JOIN'],
  ])('and WHERE after %s have their first step in a %s', async (join, first) => {
    const engine = await TestEngine.of(timed('a', 'BIGINT') + timed('b', 'BIGINT'))
    const key = join.startsWith('RIGHT') ? 'b.k' : 'a.k'
    const statement = `CREATE STREAM pairs AS SELECT ${key}, a.ts FROM a ${join} WHERE a.ts < 9000`
    const { root, driver } = await engine.start(statement, [])
    using _ = driver
    const isFilteredFirst = /FILTER.*9000.*\n *SOURCE STREAM A/.test(explain(root))
    expect(isFilteredFirst ? 'FILTER' : 'JOIN').toBe(first)
  })

  it('orders OVER after an interval join', async () => {
    const engine = await TestEngine.of(timed('a', 'BIGINT') + timed('b', 'BIGINT'))
    const statement = `CREATE STREAM previous AS SELECT ts, LAG(ts) OVER (ORDER BY ts) AS before
      FROM (SELECT a.ts FROM a JOIN b ON a.k = b.k AND b.ts BETWEEN a.ts AND a.ts + 100)`
    const inputs = [...rows('a', 20, 10), ...rows('b', 30, 60_000), ...rows('a', 60_000)]
    const expected = ['null {TS:10,BEFORE:null}', 'null {TS:20,BEFORE:10}']
    expect(await engine.run(statement, inputs)).toEqual(expected)
  })

  it('makes an outer join wait for a match', async () => {
    const engine = await TestEngine.of(timed('a') + timed('b'))
    const statement = `CREATE STREAM pairs AS SELECT a.k, a.ts AS l, b.ts AS r
      FROM a LEFT JOIN b WITHIN 1 SECOND ON a.k = b.k`
    const inputs = [...rows('a', 1000, 4000), ...rows('b', 1500, 20_000)]
    expect(await engine.run(statement, inputs)).toEqual(['x {L:1000,R:1500}', 'x {L:4000,R:null}'])
  })

  it('leaves its words available as names', async () => {
    await TestEngine.of(declare('a', 'watermark BIGINT, WATERMARK FOR watermark AS watermark'))
  })

  it.each([
    ['ts BIGINT, WATERMARK FOR t AS t', '', 'column T does not exist'],
    ['ts INT, WATERMARK FOR ts AS ts', '', 'must be BIGINT or TIMESTAMP'],
    ['ts BIGINT, WATERMARK FOR ts AS k', '', 'must be computed from it'],
    ['ts BIGINT, WATERMARK FOR ts AS ts, WATERMARK FOR ts AS ts', '', 'only one WATERMARK'],
    ['ts BIGINT, t BIGINT, WATERMARK FOR ts AS ts', ", TIMESTAMP = 't'", 'must be TS'],
    ['ts TIMESTAMP(6)', '', 'must be 3, got 6'],
  ])('rejects %s%s', async (elements, more, message) => {
    const { message: actual } = await new TestEngine().rejection(declare('a', elements, more))
    expect(actual).toContain(message)
  })
})

describe('a computed event time', () => {
  const computed = (expression: string, input = 'secs INT') =>
    `${input}, ts AS ${expression}, WATERMARK FOR ts AS ts - INTERVAL '4' SECOND`
  const seconds = declare('a', computed('TO_TIMESTAMP_LTZ(secs, 0)'))
  const inputs = [1, 13, 2, 14, 3].map((secs): Input => ['a', 'x', { secs }])

  it.each([
    'TO_TIMESTAMP_LTZ(secs, 0)',
    'CAST(secs AS BIGINT) * 1000',
    "TO_TIMESTAMP(secs + 60) - INTERVAL '1' MINUTE",
  ])('closes windows, although the query omits the input of %s', async (expression) => {
    const engine = await TestEngine.of(declare('a', computed(expression)))
    expect(await engine.run(counts('a'), inputs)).toEqual(['x@0 {N:2}'])
  })

  it('is a column, and stays the event time of a copy', async () => {
    const engine = await TestEngine.of(`${seconds} ALTER STREAM a ADD COLUMN n INT;`)
    const copy = await engine.run('CREATE STREAM copy AS SELECT * FROM a', inputs.slice(0, 1))
    expect(copy).toEqual(['x {SECS:1,TS:1000,N:null}'])
    await engine.execute(`CREATE STREAM counts AS SELECT COUNT(*) AS n
      FROM TUMBLE(TABLE copy, DESCRIPTOR(ts), INTERVAL '10' SECOND) GROUP BY window_start`)
  })

  it('is not written by INSERT INTO', async () => {
    const engine = await TestEngine.of(seconds + declare('b', 'secs INT'))
    const output = await engine.run('INSERT INTO a SELECT * FROM b', [['b', 'x', { secs: 5 }]])
    expect(output).toEqual(['x {SECS:5}'])
  })

  it('orders the versions of a table, whose tombstones lack it', async () => {
    const engine = await TestEngine.of(`${seconds}
      CREATE TABLE t (k STRING PRIMARY KEY, ${computed('TO_TIMESTAMP(secs)')}) WITH (KAFKA_TOPIC = 't');`)
    const join = 'CREATE STREAM out AS SELECT a.k, t.ts FROM a JOIN t ON a.k = t.k'
    const output = await engine.run(join, [
      ['t', 'x', { secs: 1 }],
      ['t', 'x', { secs: 5 }],
      ['t', 'y', null],
      ['t', 'z', { secs: 60 }],
      ['a', 'x', { secs: 3 }],
      ['a', 'x', { secs: 6 }],
    ])
    expect(output).toEqual(['x {TS:1000}', 'x {TS:5000}'])
    expect(engine.log).toEqual([])
  })

  it('fails a record for which it fails or is NULL', async () => {
    const engine = await TestEngine.of(
      declare('a', computed('CAST(text AS BIGINT)', 'text STRING')),
    )
    engine.setFailurePolicy('skip')
    const texts = ['soon', null, '7'].map((text): Input => ['a', 'x', { text }])
    expect(await engine.run('CREATE STREAM out AS SELECT k, ts FROM a', texts)).toEqual([
      'x {TS:7}',
    ])
    expect(engine.log.map(({ message }) => message)).toEqual([
      expect.stringContaining('soon'),
      expect.stringContaining('TS is NULL'),
    ])
  })

  it.each([
    ['secs INT, double AS secs * 2', 'must be PROCTIME() or the event time, got DOUBLE'],
    [computed('secs'), 'must be BIGINT or TIMESTAMP, got INTEGER'],
    [computed('NOW()'), 'only on the columns of its record, got NOW()'],
    [computed('SUM(n)', 'n BIGINT'), 'only on the columns of its record'],
    [computed('ts'), 'Column TS does not exist'],
    [computed('TO_TIMESTAMP_LTZ(secs, 6)'), 'must be the literal 0 or 3'],
  ])('is rejected in %s', async (elements, message) => {
    expect((await new TestEngine().rejection(declare('a', elements))).message).toContain(message)
  })

  it.each([
    seconds.replace('CREATE', 'CREATE OR REPLACE').replace('secs, 0', 'secs, 3'),
    'ALTER STREAM a ALTER COLUMN secs TYPE BIGINT',
    'ALTER STREAM a ALTER COLUMN ts TYPE BIGINT',
  ])('cannot change: %s', async (statement) => {
    const engine = await TestEngine.of(seconds)
    expect((await engine.rejection(statement)).code).toBe('INCOMPATIBLE_UPGRADE')
  })
})
