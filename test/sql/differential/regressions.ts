/** Faults that were found once, as cases that do not depend on the generators. */
import { type Event, type Source, startTime, type Workload } from './data.ts'
import type { Query } from './queries.ts'

/** Streams S1 and S2, and table T1, with 40 records each. Column B is NULL in every third. */
function fixedWorkload(hasSnapshots: boolean): Workload {
  const sources = ['S1', 'S2', 'T1'].map((name): Source => {
    const isTable = name === 'T1'
    return { name, isTable, isSnapshot: isTable && hasSnapshots }
  })
  const events = Array.from({ length: 120 }, (_, index): Event => {
    const source = sources[index % 3]!
    const step = Math.floor(index / 3)
    const time = startTime + index * 400 - (source.isSnapshot ? 120_000 : 0)
    const values = [(step * 5) % 7, step % 3 === 1 ? null : step % 2, 'a', step, startTime]
    return { source, time, key: step % 7, values, phase: 0 }
  })
  return { partitions: 4, phases: 1, disorderMs: 0, hasWatermarks: false, sources, events }
}

function regression(
  title: string,
  options: {
    hasSnapshots: boolean
    chain?: string[]
    naru: string
    batch: string
    waitsForWindows?: boolean
  },
) {
  const { hasSnapshots, chain = [], naru, batch, waitsForWindows = true } = options
  const workload = fixedWorkload(hasSnapshots)
  const kind = naru.includes('EMIT FINAL') ? 'TABLE' : 'STREAM'
  const query: Query = {
    statements: [...chain, `CREATE ${kind} RESULT AS ${naru};`],
    batch,
    reads: workload.sources,
    deadlines: 1,
    needsRecentRows: true,
    isAppendOnly: true,
    waitsForWindows,
    columns: ['C0', 'C1', 'C2'].map((name) => ({ name, kind: 'integer' })),
    features: new Set(),
  }
  return { title, query, workload }
}

const within = 'WITHIN 500 MILLISECONDS GRACE PERIOD 0 MILLISECONDS'
const nullKeys = `(SELECT L.A AS A, L.D AS D FROM S1 L FULL JOIN S2 R ${within}
  ON L.A = R.A AND L.B = R.B WHERE L.A IS NOT NULL AND L.B IS NULL)`
const lookUp = `SELECT X.A AS C0, X.D AS C1, T.D AS C2 FROM ${nullKeys} X LEFT JOIN T1 T ON X.A = T.ID`
const finalCounts = (
  from: string,
) => `SELECT A AS C0, WINDOWSTART AS C1, COUNT(*) AS C2 FROM ${from}
  WINDOW TUMBLING (SIZE 2 SECONDS, GRACE PERIOD 0 SECONDS) GROUP BY A EMIT FINAL`
const batchCounts = (from: string) =>
  `SELECT A AS C0, TS - TS % 2000 AS C1, COUNT(*) AS C2 FROM ${from} GROUP BY ALL`
const selfJoin =
  '(SELECT L.ID AS ID, R.D AS D FROM T1 L LEFT JOIN T1 R ON L.A = R.ID) FOR SYSTEM_TIME AS OF S.ROWTIME'
const outerJoin = `CREATE STREAM JOINED AS SELECT L.ID AS ID, L.A AS A FROM S1 L LEFT JOIN S2 R
  WITHIN 5 SECONDS GRACE PERIOD 0 SECONDS ON L.ID = R.B;`
const batchOuterJoin = `(SELECT L.A, GREATEST(L.TS, R.TS) AS TS FROM S1 L LEFT JOIN S2 R
  ON L.ID = R.B AND ABS(L.TS - R.TS) <= 5000)`

const unordered = (name: string, condition: string) =>
  `CREATE STREAM ${name} AS SELECT A, D FROM S2 WHERE ${condition} PARTITION BY A;`
const sums = (from: string) => `(SELECT A, SUM(D) AS D FROM ${from} GROUP BY A)`
const lookUpIn = (table: string) => `SELECT X.A AS C0, X.D AS C1, T.D AS C2
  FROM S1 X LEFT JOIN ${table} FOR SYSTEM_TIME AS OF X.ROWTIME T ON X.A = T.A`
const batchSums = (condition: string) => `SELECT A AS C0, D AS C1,
  (SELECT SUM(D) FROM S2 WHERE S2.A = S1.A AND S2.TS <= S1.TS AND ${condition}) AS C2 FROM S1`

const withCounts = `WITH COUNTS AS (SELECT A, WINDOW_START AS OPENED, COUNT(*) AS N
  FROM HOP(TABLE S1, DESCRIPTOR(ROWTIME), INTERVAL '2' SECOND, INTERVAL '10' SECOND)
  GROUP BY A, WINDOW_START)`
const withBatchCounts = `WITH COUNTS AS (SELECT A, OPENED, COUNT(*) AS N
  FROM (SELECT A, TS - TS % 2000 - UNNEST(RANGE(0, 10000, 2000)) AS OPENED FROM S1) GROUP BY ALL)`
const repeated = (title: string, select: string) =>
  regression(`a repeated window aggregation ${title}`, {
    hasSnapshots: false,
    naru: `${withCounts} ${select}`,
    batch: `${withBatchCounts} ${select}`,
  })

const sessions = regression('sessions', {
  hasSnapshots: false,
  naru: `SELECT A AS C0, WINDOWSTART AS C1, COUNT(*) AS C2 FROM S1
    WINDOW SESSION (1 SECOND, GRACE PERIOD 0 SECONDS) GROUP BY A EMIT FINAL`,
  batch: 'SELECT A AS C0, TS AS C1, 1 AS C2 FROM S1',
})

/** The last row is within the gap of the first two, of which the first has expired. */
export const lateForSession = {
  ...sessions,
  seed: 1,
  workload: {
    ...sessions.workload,
    partitions: 1,
    events: [0, 1900, 950].map(
      (offsetMs): Event => ({
        ...sessions.workload.events[0]!,
        time: startTime + offsetMs,
        anomaly: offsetMs === 950 ? 'straggler' : undefined,
      }),
    ),
  },
}

export const regressions = [
  repeated(
    'joins its own maximum',
    `SELECT C.A AS C0, C.N AS C1, M.MOST AS C2 FROM COUNTS C
      JOIN (SELECT OPENED, MAX(N) AS MOST FROM COUNTS GROUP BY OPENED) M
      ON C.OPENED = M.OPENED AND C.N >= M.MOST`,
  ),
  repeated(
    'joins itself',
    `SELECT L.A AS C0, R.A AS C1, L.N + R.N AS C2 FROM COUNTS L LEFT JOIN COUNTS R
      ON L.OPENED = R.OPENED AND L.N = R.N AND L.A < R.A`,
  ),
  repeated(
    'yields its rows twice in a union',
    `SELECT A AS C0, N AS C1, 0 AS C2 FROM COUNTS UNION ALL SELECT A, N, 1 FROM COUNTS WHERE N > 1`,
  ),
  regression('a union of windows with a stream that has more partitions does not stall', {
    hasSnapshots: false,
    chain: ['CREATE STREAM NARROW WITH (PARTITIONS = 1) AS SELECT * FROM S1;'],
    naru: `SELECT 0 AS C0, MIN(A) AS C1, COUNT(*) AS C2
      FROM TUMBLE(TABLE NARROW, DESCRIPTOR(ROWTIME), INTERVAL '2' SECOND) GROUP BY WINDOW_START
      UNION ALL SELECT AS_VALUE(ID) AS C0, A AS C1, B AS C2 FROM S2`,
    batch: `SELECT 0 AS C0, MIN(A) AS C1, COUNT(*) AS C2 FROM S1 GROUP BY TS // 2000
      UNION ALL SELECT ID, A, B FROM S2`,
  }),
  regression('a reader waits for window results that are later than all rows of their writer', {
    hasSnapshots: false,
    chain: [
      `CREATE STREAM COUNTS AS WITH MOVED AS (SELECT A, D, ROWTIME AS T FROM S1 PARTITION BY A)
        SELECT A, COUNT(*) AS N
        FROM HOP(TABLE MOVED, DESCRIPTOR(T), INTERVAL '1' SECOND, INTERVAL '8' SECOND)
        WHERE D < 38 GROUP BY A, WINDOW_START;`,
    ],
    naru: finalCounts('COUNTS'),
    batch: batchCounts(`(SELECT DISTINCT A, TS - TS % 1000 + UNNEST(RANGE(999, 8000, 1000)) AS TS
      FROM S1 WHERE D < 38)`),
  }),
  regression('a row without a key waits for a loading table after an outer join', {
    hasSnapshots: true,
    naru: lookUp,
    batch: `SELECT X.A AS C0, X.D AS C1, T.D AS C2 FROM S1 X LEFT JOIN T1 T ON X.A = T.ID
      WHERE X.B IS NULL`,
  }),
  regression('a row that bypasses an outer join sees a table as of its own time', {
    hasSnapshots: false,
    naru: lookUp,
    batch: `SELECT X.A AS C0, X.D AS C1, T.D AS C2 FROM S1 X LEFT JOIN T1_VERSIONS T
      ON X.A = T.ID AND X.TS >= T.TS AND X.TS < T.UNTIL WHERE X.B IS NULL`,
  }),
  regression('the last window closes after a lookup in a foreign-key join of a table with itself', {
    hasSnapshots: true,
    naru: finalCounts(`(SELECT S.A AS A, T.D AS D FROM S1 S JOIN ${selfJoin} T ON S.A = T.ID)`),
    batch: batchCounts('S1'),
  }),
  regression('a row sees the ordered table of another query as of its own time', {
    hasSnapshots: false,
    chain: [
      'CREATE TABLE SUMS WITH (ORDERED = TRUE) AS SELECT A, SUM(D) AS D FROM S2 GROUP BY A;',
      'CREATE STREAM MOVED AS SELECT A, D FROM S1 PARTITION BY A;',
    ],
    naru: 'SELECT X.A AS C0, X.D AS C1, T.D AS C2 FROM MOVED X LEFT JOIN SUMS T ON X.A = T.A',
    batch: `SELECT A AS C0, D AS C1,
      (SELECT SUM(D) FROM S2 WHERE S2.A = S1.A AND S2.TS <= S1.TS) AS C2 FROM S1`,
  }),
  regression('a lookup waits for the rows that a silent stream holds back in a sorted union', {
    hasSnapshots: false,
    chain: [unordered('EARLY', 'D < 20'), unordered('LATER', 'D >= 20')],
    naru: lookUpIn(sums('(SELECT A, D FROM EARLY UNION ALL SELECT A, D FROM LATER) U')),
    batch: batchSums('TRUE'),
  }),
  regression('a lookup does not wait for a silent stream that is sorted on its own', {
    hasSnapshots: false,
    waitsForWindows: false,
    chain: [unordered('EARLY', 'D < 20'), unordered('EVERY', 'D >= 0')],
    naru: lookUpIn(`(SELECT L.A AS A, L.D AS D
      FROM ${sums('EVERY')} L LEFT JOIN ${sums('EARLY')} R ON L.A = R.A)`),
    batch: batchSums('TRUE'),
  }),
  regression('a lookup does not wait for a sorted stream to reach a table that it joins', {
    hasSnapshots: false,
    waitsForWindows: false,
    chain: [unordered('EARLY', 'D < 20')],
    naru: lookUpIn(sums('(SELECT E.A AS A, E.D AS D FROM EARLY E LEFT JOIN T1 ON E.A = T1.ID) U')),
    batch: batchSums('S2.D < 20'),
  }),
  regression('a window stays open for the unmatched rows of an outer join in another query', {
    hasSnapshots: false,
    chain: [outerJoin],
    naru: finalCounts('JOINED'),
    batch: batchCounts(batchOuterJoin),
  }),
  regression('the delay of an outer join passes through a query without state', {
    hasSnapshots: false,
    chain: [outerJoin, 'CREATE STREAM COPY AS SELECT * FROM JOINED;'],
    naru: finalCounts('COPY'),
    batch: batchCounts(batchOuterJoin),
  }),
]
