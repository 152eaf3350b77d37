import { beforeEach, describe, expect, it } from 'vitest'
import { formatColumns } from '../catalog/source.ts'
import type { StatementOf } from '../parser/ast.ts'
import { parseStatement } from '../parser/parse.ts'
import { explain } from '../plan/explain.ts'
import { TestEngine } from '../testing/test-engine.ts'
import { insertedRecords } from './insert-values.ts'

let engine: TestEngine

beforeEach(async () => {
  engine = await TestEngine.of(`
    CREATE STREAM orders (id INT KEY, customer STRING, amount DECIMAL(6, 2)) WITH (KAFKA_TOPIC = 'orders');
    CREATE TABLE customers (id STRING PRIMARY KEY, city STRING) WITH (KAFKA_TOPIC = 'customers');
    CREATE SOURCE TABLE rates (id INT PRIMARY KEY, rate DOUBLE) WITH (KAFKA_TOPIC = 'rates');
    CREATE TABLE totals AS SELECT customer, SUM(amount) AS total FROM orders GROUP BY customer;`)
})

describe('planning', () => {
  it('describes the topic to create', async () => {
    engine.topics.set('orders', { partitions: 6, replicas: 3 }).set('HOURLY', undefined)
    const plan = await engine.execute(`CREATE TABLE hourly AS SELECT id, COUNT(*) FROM orders
      WINDOW TUMBLING (SIZE 1 HOUR, RETENTION 2 HOURS) GROUP BY id`)
    expect(plan).toMatchObject({ queryId: 'CTAS_HOURLY_2', reads: ['orders'], writes: ['HOURLY'] })
    expect(plan!.createTopic).toEqual({
      name: 'HOURLY',
      partitions: 6,
      replicas: 3,
      configs: { 'cleanup.policy': 'compact,delete', 'retention.ms': '7200000' },
    })
  })

  it('names the columns of a join, and explains its steps', async () => {
    const statement = `CREATE STREAM out AS SELECT *, LEN(city) FROM orders o JOIN customers c ON customer = c.id WHERE city <> '' AND amount > 1`
    const { query, root } = await engine.start(statement, [])
    expect(formatColumns(query.sink!.columns)).toBe(
      'CUSTOMER STRING KEY, O_ID INTEGER, AMOUNT DECIMAL(6, 2), C_ID STRING, CITY STRING, KSQL_COL_0 INTEGER',
    )
    expect(explain(root).split('\n').slice(1)).toEqual([
      "  FILTER (CITY <> '')",
      '    LOOKUP INNER JOIN asOf=eventTime',
      '      REPARTITION join-1-left',
      '        REKEY CUSTOMER',
      '          FILTER ((NOT (CUSTOMER IS NULL)) AND (AMOUNT > 1))',
      '            SOURCE STREAM ORDERS topic=orders',
      '      FILTER (NOT (C.ID IS NULL))',
      '        SOURCE TABLE CUSTOMERS topic=customers',
    ])
  })

  it.each([
    ['AS SELECT * FROM orders PARTITION BY customer', false],
    ['WITH (ORDERED = FALSE) AS SELECT * FROM orders PARTITION BY customer', true],
    ['AS SELECT * FROM orders; INSERT INTO a SELECT * FROM orders', true],
    ['AS SELECT * FROM orders o JOIN totals t ON o.customer = t.customer', false],
  ])('knows which topics a backlog puts out of order: %s', async (query, expected) => {
    await engine.execute(`CREATE STREAM a ${query}; CREATE STREAM b AS SELECT * FROM a`)
    expect(engine.catalog.sources.get('B')?.isUnordered ?? false).toBe(expected)
  })

  it('remembers that a topic is out of order after its writer has gone', async () => {
    engine.topics.set('orders', { partitions: 4, replicas: 1 })
    const declare = (name: string) =>
      `CREATE OR REPLACE STREAM ${name} (customer STRING KEY, id INT) WITH (KAFKA_TOPIC = 'a');`
    await engine.execute(`${declare('a')}
      INSERT INTO a WITH (QUERY_ID = 'mover') SELECT customer, id FROM orders PARTITION BY customer;
      TERMINATE mover; ${declare('a')} ${declare('b')}`)
    expect(['A', 'B'].map((it) => engine.catalog.sources.get(it)?.isUnordered)).toEqual([
      true,
      true,
    ])
  })

  it.each([
    ['TABLE c AS SELECT id, COUNT(*) FROM b WINDOW TUMBLING (SIZE 1 HOUR) GROUP BY id', undefined],
    ["TABLE c WITH (STATE_TTL = '1 DAY') AS SELECT id, COUNT(*) FROM b GROUP BY id", 'repartition'],
  ])('orders a new writer only for a reader that relies on it: %s', async (reader, ordering) => {
    engine.topics.set('orders', { partitions: 4, replicas: 1 })
    const { queryId } = (await engine.execute(`
      CREATE STREAM a (customer STRING KEY, id INT) WITH (KAFKA_TOPIC = 'a');
      CREATE STREAM b AS SELECT * FROM a;
      CREATE ${reader};
      INSERT INTO a SELECT customer, id FROM orders PARTITION BY customer`))!
    expect(engine.catalog.queries.get(queryId!)!.ordering).toBe(ordering)
  })

  it('makes the queries behind a joined table write every update, for good', async () => {
    const writers = () =>
      [...engine.catalog.queries.values()].flatMap((it) => (it.writesVersions ? it.sink!.name : []))
    const join = (name: string, asOf: string) => `CREATE STREAM ${name} AS SELECT * FROM orders o
      JOIN copy ${asOf} t ON o.customer = t.customer`
    await engine.execute(`CREATE TABLE copy AS SELECT * FROM totals;
      ${join('a', 'FOR SYSTEM_TIME AS OF PROCTIME()')}`)
    expect(writers()).toEqual([])
    await engine.execute(`${join('b', '')}; DROP STREAM b;
      CREATE OR REPLACE TABLE copy AS SELECT * FROM totals`)
    expect(writers()).toEqual(['TOTALS', 'COPY'])
  })

  it('rejects a writer whose delay would make rows late for a running query', async () => {
    await engine.execute(`CREATE STREAM a AS SELECT id, customer FROM orders;
      CREATE TABLE c AS SELECT id, COUNT(*) FROM a WINDOW TUMBLING (SIZE 1 HOUR) GROUP BY id`)
    const { message } = await engine.rejection(`INSERT INTO a SELECT x.id, y.customer
      FROM orders x LEFT JOIN orders y WITHIN 1 HOUR GRACE PERIOD 1 SECOND ON x.id = y.id`)
    expect(message).toMatch(/CTAS_C_\d+ would drop them as late/)
  })

  it.each([
    [true, { ordering: 'repartition', mayOvertake: undefined }],
    [false, { ordering: 'inPlace', mayOvertake: true }],
  ])('merges a filter if the sample has keys of another partitioner: %s', async (found, order) => {
    engine.topics.set('orders', { partitions: 4, replicas: 1 }).set('A', undefined)
    Object.assign(engine.runtime, { hasMisplacedKeys: async () => found })
    const { queryId } = (await engine.execute('CREATE STREAM a AS SELECT * FROM orders'))!
    const { ordering, mayOvertake } = engine.catalog.queries.get(queryId!)!
    expect({ ordering, mayOvertake }).toEqual(order)
  })

  describe('a further writer of a stream', () => {
    const window =
      'CREATE TABLE c AS SELECT n, COUNT(*) FROM a WINDOW TUMBLING (SIZE 1 HOUR) GROUP BY n'
    const stream = (name: string, lagSeconds: number) =>
      `CREATE STREAM ${name} (n INT, WATERMARK FOR ROWTIME AS ROWTIME - INTERVAL '${lagSeconds}' SECOND)
        WITH (KAFKA_TOPIC = '${name}');`

    it('delays its rows by as much as its lag exceeds that of the stream', async () => {
      await engine.execute(`${stream('a', 5)} ${stream('b', 50)} INSERT INTO a SELECT * FROM b`)
      expect(engine.catalog.sources.get('A')?.delayMs).toBe(45_000)
    })

    it('warns that its old rows can be late for a running window', async () => {
      await engine.execute(`${stream('a', 5)} ${stream('b', 5)} ${window}`)
      const insert = async (n: number) =>
        (await engine.execute(`INSERT INTO a SELECT * FROM b WHERE n = ${n}`))?.warnings
      expect(await insert(1)).toEqual([])
      expect(await insert(2)).toEqual([expect.stringMatching(/can be late for CTAS_C_\d+/)])
    })
  })

  it.each([
    ['STREAM a AS SELECT * FROM orders WHERE amount > 1', 'inPlace'],
    ['STREAM a AS SELECT * FROM orders PARTITION BY NULL', 'inPlace'],
    ['STREAM a AS SELECT * FROM orders JOIN customers c ON customer = c.id', 'inPlace'],
    ['STREAM a AS SELECT * FROM orders PARTITION BY customer', undefined],
    ['STREAM a WITH (PARTITIONS = 2) AS SELECT * FROM orders', undefined],
    ["STREAM a WITH (KEY_FORMAT = 'KAFKA') AS SELECT * FROM orders", undefined],
    ['STREAM a AS SELECT customer FROM orders UNION ALL SELECT customer FROM returns', undefined],
    [
      'STREAM a WITH (PARTITIONS = 2) AS SELECT * FROM orders JOIN customers c ON customer = c.id',
      'repartition',
    ],
    ['STREAM a WITH (ORDERED = TRUE) AS SELECT * FROM orders', 'repartition'],
    ['TABLE a AS SELECT * FROM customers', undefined],
    [
      'TABLE a AS SELECT customer, COUNT(*) FROM orders WINDOW TUMBLING (SIZE 1 HOUR) GROUP BY customer EMIT FINAL',
      'repartition',
    ],
  ])(
    'merges the output of its tasks only if they have state and share partitions: %s',
    async (query, ordering) => {
      const topic = { partitions: 4, replicas: 1 }
      engine.topics.set('orders', topic).set('customers', topic).set('A', undefined)
      await engine.execute("CREATE STREAM returns (customer STRING) WITH (KAFKA_TOPIC = 'returns')")
      const { queryId } = (await engine.execute(`CREATE ${query}`))!
      expect(engine.catalog.queries.get(queryId!)!.ordering).toBe(ordering)
    },
  )

  it('keeps the output of a query that is replaced as it was', async () => {
    engine.topics.set('orders', { partitions: 4, replicas: 1 })
    const create = (clause: string) =>
      `CREATE OR REPLACE STREAM a ${clause} AS SELECT * FROM orders PARTITION BY customer`
    await engine.execute(create('WITH (ORDERED = FALSE)'))
    const { queryId } = (await engine.execute(create('')))!
    expect(engine.catalog.queries.get(queryId!)!.ordering).toBeUndefined()
    const { message } = await engine.rejection(create('WITH (ORDERED = TRUE)'))
    expect(message).toContain('ORDERED cannot change')
  })

  it('reads the type names and timestamps of PostgreSQL', async () => {
    const statement = `CREATE TYPE float AS INT;
      CREATE STREAM out AS SELECT id, amount::TEXT a, amount::NUMERIC(4, 1) b, amount::FLOAT c,
        '1970-01-01 00:00:01'::TIMESTAMP(3) = '1970-01-01T00:00:01' d FROM orders`
    expect(await engine.run(statement, [['orders', 1, { amount: 1.25 }]])).toEqual([
      '1 {A:1.25,B:1.3,C:1,D:true}',
    ])
  })

  it('keeps a query independent of later changes to the catalog', async () => {
    const statement = `CREATE TYPE money AS DECIMAL(8, 1);
      CREATE STREAM out AS SELECT *, CAST(amount AS money) AS m FROM orders`
    const { queryId } = (await engine.execute(statement))!
    await engine.execute('DROP TYPE money; ALTER STREAM orders ADD COLUMN note STRING')
    expect(
      await engine.run(`PAUSE ${queryId}`, [['orders', 1, { amount: 1.25, note: 'x' }]]),
    ).toEqual(['1 {CUSTOMER:null,AMOUNT:1.25,M:1.3}'])
  })

  it('drops a table with its query, once nothing uses it', async () => {
    expect((await engine.rejection('DROP STREAM orders')).message).toBe(
      'Stream ORDERS is used by TOTALS',
    )
    expect(await engine.execute('DROP TABLE totals DELETE TOPIC')).toMatchObject({
      deleteTopic: 'TOTALS',
    })
    await engine.execute('DROP STREAM orders; DROP STREAM IF EXISTS orders')
    expect([...engine.catalog.queries.keys()]).toEqual(['CST_RATES_0'])
  })

  it('replaces a query that keeps its state, under the same id', async () => {
    const plan = await engine.execute(`CREATE OR REPLACE TABLE totals AS
      SELECT customer, SUM(amount) AS total FROM orders WHERE id > 0 GROUP BY customer`)
    expect(plan!.queryId).toBe('CTAS_TOTALS_1')
  })

  it('joins topics with different partition counts', async () => {
    engine.topics.set('orders', { partitions: 2, replicas: 1 })
    await engine.execute('CREATE STREAM b AS SELECT * FROM orders o JOIN rates r ON o.id = r.id')
  })

  it('rejects PARTITIONER, and says that it is not needed', async () => {
    const error = await engine.rejection(
      "CREATE STREAM s (k INT KEY, v INT) WITH (KAFKA_TOPIC = 's', PARTITIONER = 'MIXED')",
    )
    expect(error).toMatchObject({
      code: 'INVALID_PROPERTY',
      hint: expect.stringMatching(/^Remove/),
    })
  })

  it('points at the mistake and suggests a fix', async () => {
    const script = 'CREATE STREAM out AS\n  SELECT id, amuont FROM orders'
    expect((await engine.rejection(script)).describe(script).split('\n')).toEqual([
      'line 2:14: Column AMUONT does not exist',
      '    SELECT id, amuont FROM orders',
      '               ^^^^^^',
      'Hint: Did you mean AMOUNT?',
    ])
  })

  const stream = (select: string) => `CREATE STREAM out AS SELECT ${select}`
  const table = (select: string) => `CREATE TABLE out AS SELECT ${select}`
  const declare = (columns: string, properties = '') =>
    `CREATE STREAM s (${columns}) WITH (KAFKA_TOPIC = 's'${properties})`
  it.each([
    ['ALREADY_EXISTS', "CREATE STREAM orders (a INT) WITH (KAFKA_TOPIC = 'a')"],
    ['RESERVED_NAME', declare('rowtime INT')],
    ['DUPLICATE_NAME', declare('a INT, a INT')],
    ['INVALID_KEY', declare('a MAP<STRING, INT> KEY')],
    ['INVALID_HEADER_COLUMN', declare('a INT HEADERS')],
    ['INVALID_PROPERTY', declare('a INT', ', PARTITION = 1')],
    ['INVALID_TIMESTAMP_COLUMN', declare('a STRING', ", TIMESTAMP = 'a'")],
    ['FORMAT_MISMATCH', declare('a ARRAY<INT>', ", VALUE_FORMAT = 'DELIMITED'")],
    ['FORMAT_MISMATCH', declare('a INT', ", VALUE_FORMAT = 'AVRO'")],
    ['TOPIC_MISMATCH', declare('a INT', ', PARTITIONS = 2')],
    ['UNKNOWN_SOURCE', stream('* FROM order')],
    ['WRONG_SOURCE_KIND', stream('* FROM customers')],
    ['NO_VALUE_COLUMNS', stream('customer FROM orders PARTITION BY customer')],
    ['AMBIGUOUS_COLUMN', stream('id FROM orders o JOIN rates r ON o.id = r.id')],
    ['INVALID_JOIN', stream('* FROM orders JOIN customers ON customer = city')],
    ['INVALID_JOIN', stream('* FROM orders o JOIN customers c ON o.id = c.id')],
    ['MISPLACED_FUNCTION', stream('* FROM orders WHERE COUNT(*) > 1')],
    ['INVALID_QUERY', stream('* FROM orders EMIT FINAL')],
    ['INVALID_AGGREGATION', table('id, amount, COUNT(*) FROM orders GROUP BY id')],
    ['INVALID_AGGREGATION', table('city, LATEST_BY_OFFSET(id) FROM customers GROUP BY city')],
    ['INVALID_LAMBDA', table('id, TRANSFORM(ARRAY[1], x => SUM(x)) FROM orders GROUP BY id')],
    [
      'INVALID_WINDOW',
      table(
        'id, COUNT(*) FROM orders WINDOW HOPPING (SIZE 1 DAY, ADVANCE BY 1 MILLISECOND) GROUP BY id',
      ),
    ],
    ['SCHEMA_MISMATCH', 'INSERT INTO orders SELECT id, customer FROM orders'],
    ['INVALID_QUERY', 'INSERT INTO orders SELECT * FROM orders'],
    ['READ_ONLY', 'DROP TABLE rates DELETE TOPIC'],
    ['UNKNOWN_QUERY', 'TERMINATE nothing'],
    [
      'INCOMPATIBLE_UPGRADE',
      "CREATE OR REPLACE STREAM orders (id INT KEY, amount INT) WITH (KAFKA_TOPIC = 'orders')",
    ],
    [
      'INCOMPATIBLE_UPGRADE',
      'CREATE OR REPLACE TABLE totals AS SELECT customer, MAX(amount) AS total FROM orders GROUP BY customer',
    ],
  ])('rejects with %s: %s', async (code, statement) => {
    expect(await engine.rejection(statement)).toMatchObject({ code, at: expect.anything() })
  })
})

describe('INSERT VALUES', () => {
  const insert = async (text: string) => {
    const statement = parseStatement(`INSERT INTO ${text}`) as StatementOf<'insertValues'>
    const records = await insertedRecords(statement, engine.catalog, engine.runtime)
    return records.map(({ key, value, timestamp }) => `${key} ${value} ${timestamp}`).join('; ')
  }

  it('converts the values to the types of the columns', async () => {
    expect(await insert("orders VALUES (1, UCASE('a'), 2)")).toBe(
      '1 {"CUSTOMER":"A","AMOUNT":2.00} 1000',
    )
    expect(await insert('orders (ROWTIME, amount) VALUES (5, 1.5)')).toBe(
      'null {"CUSTOMER":null,"AMOUNT":1.50} 5',
    )
  })

  it('takes several rows', async () => {
    expect(await insert('orders (id) VALUES (1), (2)')).toMatch(/^1 .*; 2 /)
  })

  it.each([
    ['SCHEMA_MISMATCH', 'orders (id) VALUES (1), (2, 3)'],
    ['TYPE_MISMATCH', "orders (id) VALUES ('1')"],
    ['INVALID_VALUE', 'orders (amount) VALUES (10000.0)'],
    ['INVALID_VALUE', 'orders (id) VALUES (1 / 0)'],
    ['SCHEMA_MISMATCH', 'orders VALUES (1)'],
    ['INVALID_KEY', "customers (city) VALUES ('Oslo')"],
    ['READ_ONLY', 'rates VALUES (1, 1)'],
  ])('rejects with %s: %s', async (code, text) => {
    await expect(insert(text)).rejects.toMatchObject({ code })
  })
})

it('limits the total size of the column types', async () => {
  const list = (count: number, item: (index: number) => string) =>
    Array.from({ length: count }, (_, index) => item(index)).join()
  const wide = await TestEngine.of(`
    CREATE TYPE small AS STRUCT<${list(90, (i) => `f${i} INT`)}>;
    CREATE TYPE large AS STRUCT<${list(90, (i) => `f${i} small`)}>;
    CREATE STREAM one (c large) WITH (KAFKA_TOPIC = 'one');`)
  for (const statement of [
    `CREATE STREAM many (${list(20, (i) => `c${i} large`)}) WITH (KAFKA_TOPIC = 'many')`,
    `CREATE STREAM many AS SELECT ${list(20, (i) => `c AS c${i}`)} FROM one`,
  ]) {
    expect((await wide.rejection(statement)).code).toBe('LIMIT_EXCEEDED')
  }
})
