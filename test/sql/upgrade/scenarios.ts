/** Queries and Streams applications with every kind of state, and their input. */
import { crc32 } from 'node:zlib'
import { SeededRandom } from '@naru/fakes'
import type { StreamsBuilder } from '@naru/streams'
import type { SimulatedInput } from '../../../packages/sdk/streams/src/testing/task-simulator.ts'
import type { Release } from './recording.ts'

export const declarations = `
  CREATE STREAM A (ID INT KEY, G INT, N INT, D DECIMAL(6, 2)) WITH (KAFKA_TOPIC = 'A');
  CREATE STREAM B (ID INT KEY, G INT, N INT, TS BIGINT) WITH (KAFKA_TOPIC = 'B', TIMESTAMP = 'TS');
  CREATE TABLE T (ID INT PRIMARY KEY, G INT, N INT, D DOUBLE) WITH (KAFKA_TOPIC = 'T');
  CREATE TABLE U (ID INT PRIMARY KEY, G INT, N INT) WITH (KAFKA_TOPIC = 'U');`

const stream = (query: string, name = 'R') => `CREATE STREAM ${name} AS SELECT ${query};`
const table = (query: string, properties = '') => `CREATE TABLE R ${properties} AS SELECT ${query};`
const grace = 'GRACE PERIOD 1 SECOND'
const within = `WITHIN 2 SECONDS ${grace}`
const tumbling = `WINDOW TUMBLING (SIZE 7 SECONDS, ${grace})`
const ranked = (from: string, over: string) =>
  `FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY G ${over}) AS P FROM ${from})`

/** The last statement of each script writes the topic `R`. */
export const scripts: Readonly<Record<string, string>> = {
  'a filter': stream('* FROM A WHERE NOT (N > 30)'),
  'PARTITION BY': stream('G, ID, N FROM A PARTITION BY G'),
  'UNION ALL': stream('ID, N FROM A UNION ALL SELECT ID, N FROM B'),
  'an aggregate of a stream': table(`G, COUNT(*), SUM(D), AVG(N), MIN(N), MAX(N), TOPK(N, 2),
    COUNT_DISTINCT(N), ARRAY_SORT(COLLECT_SET(N)) FROM A GROUP BY G HAVING COUNT(*) > 1`),
  'an aggregate by the key': table('ID, LATEST_BY_OFFSET(N), COLLECT_LIST(N) FROM A GROUP BY ID'),
  'an aggregate with a TTL': table('G, SUM(N) FROM A GROUP BY G', "WITH (STATE_TTL = '9 SECONDS')"),
  'an aggregate of a table': table('G, COUNT(*), SUM(D), AVG(N) FROM T GROUP BY G'),
  'extremes of a table': table('G, MIN(N), MAX(N) FROM T GROUP BY G'),
  'tumbling windows': table(`G, COUNT(*), SUM(N) FROM A ${tumbling} GROUP BY G`),
  'final tumbling windows': table(`G, SUM(N) FROM B ${tumbling} WHERE N > 5 GROUP BY G EMIT FINAL`),
  'final hopping windows': table(`G, SUM(N) FROM A
    WINDOW HOPPING (SIZE 12 SECONDS, ADVANCE BY 4 SECONDS, ${grace}) GROUP BY G EMIT FINAL`),
  sessions: table(`G, SUM(N) FROM A WINDOW SESSION (4 SECONDS, ${grace}) GROUP BY G`),
  'final sessions': table(`G, SUM(N) FROM A WINDOW SESSION (4 SECONDS, ${grace})
    GROUP BY G EMIT FINAL`),
  'an aggregate of windows': table(`C, COUNT(*) FROM
    (SELECT G, COUNT(*) AS C FROM A ${tumbling} GROUP BY G EMIT FINAL) GROUP BY C`),
  'a join of streams': stream(`A.G, A.N, B.N FROM A JOIN B ${within} ON A.G = B.G`),
  'a full join of streams': stream(`ROWKEY, A.N, B.N FROM A FULL JOIN B ${within} ON A.G = B.G`),
  'a self-join': stream(`X.G, X.N, Y.N FROM A X LEFT JOIN A Y ${within} ON X.G = Y.ID`),
  'a lookup by the key': stream('A.ID, A.N, T.N FROM A LEFT JOIN T ON A.ID = T.ID'),
  'two repartitioned lookups': stream(`U.ID, A.N, T.N, U.N FROM A
    JOIN T ON A.G = T.ID JOIN U ON T.G = U.ID`),
  'a lookup in an aggregate': stream(`A.G, A.N, S.C FROM A
    LEFT JOIN (SELECT G, COUNT(*) AS C FROM B GROUP BY G)
    FOR SYSTEM_TIME AS OF A.ROWTIME S ON A.G = S.G`),
  'a join of tables': table('ROWKEY, T.N, U.N FROM T FULL JOIN U ON T.ID = U.ID'),
  'a foreign-key join': table('T.ID, T.N, U.N FROM T LEFT JOIN U ON T.G = U.ID'),
  deduplication: stream(`G, N ${ranked('(SELECT N % 17 AS G, 1 AS N FROM A)', '')} WHERE P = 1`),
  'top-N of a stream': table(`G, P, N ${ranked('A', 'ORDER BY N DESC')} WHERE P <= 3`),
  'top-N of a table': table(`G, P, N ${ranked('T', 'ORDER BY N')} WHERE P <= 2`),
  'a chain of queries':
    stream(`A.G AS G, B.N AS N FROM A LEFT JOIN B ${within} ON A.G = B.G`, 'LINK') +
    table(`G, COUNT(*), SUM(N) FROM LINK ${tumbling} GROUP BY G EMIT FINAL`),
}

const ksqldb = "SET 'naru.query.semantics' = 'ksqldb';"
const byKey = stream(`A.ID, A.N, B.N FROM A JOIN B ${within} ON A.ID = B.ID`)
const windowCounts = `SELECT G, COUNT(*) AS C FROM TABLE(TUMBLE(TABLE B, DESCRIPTOR(TS),
  INTERVAL '7' SECOND)) GROUP BY G, WINDOW_START, WINDOW_END`
const avroKeys = `CREATE TABLE L WITH (KEY_FORMAT = 'AVRO') AS SELECT * FROM T;`
const pairs = (name: string, from: string) =>
  `CREATE TABLE ${name} AS SELECT G, N % 3 AS M, COUNT(*) AS C FROM ${from} GROUP BY G, N % 3;`

/** The queries whose layout differs between state versions 4 and 5. */
const movedScripts: typeof scripts = {
  'a join of streams by the key': byKey,
  'a join of streams by the keys of librdkafka': byKey,
  'a lookup by the keys of librdkafka': scripts['a lookup by the key']!,
  "ksqlDB's aggregate by the key": ksqldb + scripts['an aggregate by the key'],
  "ksqlDB's distinct values by the keys of librdkafka":
    ksqldb + table('ID, COUNT(DISTINCT N), SUM(N) FROM A GROUP BY ID'),
  'a table that is joined with itself': table('X.ID, X.N, Y.G FROM T X JOIN T Y ON X.ID = Y.ID'),
  'an aggregate of a table with Avro keys':
    avroKeys + table('G, COUNT(*), SUM(N) FROM L GROUP BY G', "WITH (KEY_FORMAT = 'JSON')"),
  'a join of a table with Avro keys':
    avroKeys + table('U.ID, U.N, L.N FROM U JOIN L ON U.ID = L.ID', "WITH (KEY_FORMAT = 'JSON')"),
  'a join of tables with two key columns':
    pairs('X', 'A') +
    pairs('Y', 'B') +
    table('X.G, X.M, X.C, Y.C FROM X JOIN Y ON X.G = Y.G AND X.M = Y.M'),
  'a repeated window aggregation': `CREATE STREAM R AS ${windowCounts} UNION ALL ${windowCounts};`,
}

/** Only version 4 accepts the declaration of a partitioner. */
const declaredScripts = Object.fromEntries(
  ['MIXED', 'CUSTOM'].flatMap((partitioner) => {
    const source = (name: string, topic: string) =>
      `CREATE ${name} WITH (KAFKA_TOPIC = '${topic}', PARTITIONER = '${partitioner}');`
    const sources =
      source('STREAM MA (ID INT KEY, N INT)', 'A') +
      source('TABLE MT (ID INT PRIMARY KEY, N INT)', 'T')
    const lookup = stream('MA.ID, MA.N, MT.N FROM MA LEFT JOIN MT ON MA.ID = MT.ID')
    return [
      [`a lookup with the partitioner ${partitioner}`, sources + lookup],
      [`a copy of a table with the partitioner ${partitioner}`, sources + table('* FROM MT')],
    ]
  }),
)

/** Queries that report problems and go on, as they did at the defaults up to version 5. */
export const lenientScripts: typeof scripts = {
  'an aggregate of unreadable records': table('G, COUNT(*) FROM A GROUP BY G'),
  'a division by zero': stream('ID, 100 / G FROM A'),
  'a sum beyond INT': table('G, SUM(N * (G * G * 400000)) FROM A GROUP BY G'),
  'NULL in Protobuf': `CREATE STREAM L WITH (VALUE_FORMAT = 'PROTOBUF_NOSR') AS
    SELECT ID, NULLIF(G, 1) AS G FROM A;
    CREATE TABLE R WITH (FORMAT = 'JSON') AS SELECT G, COUNT(*) FROM L GROUP BY G;`,
  "ksqlDB's final windows by the key, with late rows":
    ksqldb + table(`ID, SUM(N) FROM A ${tumbling} GROUP BY ID EMIT FINAL`),
}

export const scriptsOf = (release: Release): typeof scripts => ({
  ...scripts,
  ...movedScripts,
  ...(release === 'version-4' && declaredScripts),
  ...(['version-4', 'version-5'].includes(release) && lenientScripts),
})

type Row = { G: number; N: number }

const byGroup = (builder: StreamsBuilder, topic: string) =>
  builder.stream<string, Row>(topic).selectKey((_key, value) => String(value.G))
const pair = (left: Row | null, right: Row | null) => `${left?.N} ${right?.N}`

/** Each writes the topic `R`. */
export const applications: Readonly<Record<string, (builder: StreamsBuilder) => void>> = {
  'Streams: a lookup': (builder) =>
    byGroup(builder, 'A').leftJoin(builder.table<string, Row>('T'), pair).to('R'),
  'Streams: a join of inputs of librdkafka': (builder) =>
    builder.stream<string, Row>('A').leftJoin(builder.table<string, Row>('T'), pair).to('R'),
  'Streams: windows by the key': (builder) =>
    builder
      .stream<string, Row>('A')
      .groupByKey()
      .windowedBy({ type: 'tumbling', sizeMs: 7000, graceMs: 1000, emit: 'onWindowClose' })
      .count()
      .toStream()
      .map(({ key, window }, count) => [key, `${window.start} ${count}`])
      .to('R'),
  'Streams: a join that is aligned with its own input': (builder) => {
    const rows = builder.stream<string, Row>('A')
    const grouped = rows.selectKey((_key, row) => `${row.G}`).repartition({ name: 'groups' })
    rows.join(grouped, pair, { window: { withinMs: 4000, graceMs: 1000 } }).to('R')
  },
  'Streams: an outer join': (builder) =>
    byGroup(builder, 'A')
      .outerJoin(byGroup(builder, 'B'), pair, { window: { withinMs: 2000, graceMs: 1000 } })
      .to('R'),
  'Streams: suppressed windows': (builder) =>
    byGroup(builder, 'A')
      .groupByKey()
      .windowedBy({ type: 'tumbling', sizeMs: 7000, graceMs: 1000 })
      .count()
      .suppress({ until: 'windowCloses' })
      .toStream()
      .mapValues((count, { window }) => `${window.start} ${count}`)
      .to('R'),
}

export const partitions = 2
export const startTime = Date.UTC(2024, 0, 1)
export const dayMs = 86_400_000

/** Three consecutive parts. The upgrade comes while the second is being processed. */
function generateInput(): SimulatedInput[][] {
  const random = new SeededRandom(1)
  const json = (value: unknown) => Buffer.from(JSON.stringify(value))
  return [0, 1, 2].map((part) =>
    Array.from({ length: 64 }, (_, index) => {
      const topic = 'ABTU'[index % 4]!
      const timestamp = startTime + (part * 64 + index) * 250
      const row = {
        G: random.below(4),
        N: random.below(50),
        D: random.below(99) / 4,
        TS: timestamp,
      }
      const isDelete = topic >= 'T' && random.chance(0.15)
      return { topic, key: json(random.below(9)), value: isDelete ? null : json(row), timestamp }
    }),
  )
}

/** The title of a scenario says what is special about its input. */
export function inputOf(title: string): SimulatedInput[][] {
  const change = (record: SimulatedInput, index: number, part: number): SimulatedInput => {
    const key = record.key!
    if (title.includes('librdkafka')) return { ...record, partition: crc32(key) % partitions }
    if (title.includes('CUSTOM')) return { ...record, partition: Number(`${key}` > '4') }
    if (title.includes('unreadable') && index % 20 === 0)
      return { ...record, value: Buffer.from('{') }
    const isLate = title.includes('late rows') && part === 2 && index < 12
    return isLate ? { ...record, timestamp: startTime } : record
  }
  return generateInput().map((records, part) => records.map((it, at) => change(it, at, part)))
}
