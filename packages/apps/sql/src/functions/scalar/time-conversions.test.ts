// test/sql/time-functions.test.ts compares generated inputs with PostgreSQL and DuckDB.
import { expect, it } from 'vitest'
import { evaluate } from '../../testing/evaluate.ts'
import { TestEngine } from '../../testing/test-engine.ts'

it.each([
  ["TO_TIMESTAMP('2024-02-29 13:04:05')", '2024-02-29T13:04:05.000'],
  ["TO_TIMESTAMP('2024-02-29T13:04', 'yyyy-MM-dd''T''HH:mm')", '2024-02-29T13:04:00.000'],
  ["TO_TIMESTAMP('9 feb 2024 12:04 AM', 'd MMM yyyy h:mm a')", '2024-02-09T00:04:00.000'],
  ["TO_TIMESTAMP('20240229130405678', 'yyyyMMddHHmmssSSS')", '2024-02-29T13:04:05.678'],
  ["TO_DATE('2024-02-29', 'yyyy-mm-dd')", '2024-02-29'],
  ["TO_DATE('2024-02-29')", '2024-02-29'],
  ['TO_TIMESTAMP_LTZ(1500, 3)', '1970-01-01T00:00:01.500'],
  ['TO_TIMESTAMP_LTZ(1500)', '1970-01-01T00:00:01.500'],
  ['TO_TIMESTAMP_LTZ(1.001, 0)', '1970-01-01T00:00:01.001'],
  ["CEIL(TIMESTAMP '2024-03-01' TO MONTH)", '2024-03-01T00:00:00.000'],
  ["TIMESTAMPADD(HOUR, 1, DATE '2024-01-31')", '2024-01-31T01:00:00.000'],
  ["DATEADD(MONTHS, 1, DATE '2024-01-31')", '2024-02-29'],
  ["TIMESTAMPDIFF(HOUR, DATE '2024-01-31', TIMESTAMP '2024-01-30 22:30')", -1],
  ['LOCALTIMESTAMP', '1970-01-02T00:00:00.001'],
])('%s is %s', (expression, expected) => {
  expect(JSON.parse(evaluate(expression))).toBe(expected)
})

it.each([
  "TO_DATE('2023-02-29', 'yyyy-MM-dd')",
  "TO_DATE('202411', 'YYYYMMDD')",
  "TO_DATE('24-01-01', 'YYYY-MM-DD')",
  "TO_TIMESTAMP('2024-01-01 10:00+02', 'YYYY-MM-DD HH24:MI')",
  'TO_TIMESTAMP(1e300)',
  'TIMESTAMPADD(YEAR, 9000000000000, NOW())',
])('%s fails its row', (expression) => {
  expect(evaluate(expression)).toMatch(/^EvaluationError/)
})

it.each([
  ["TO_TIMESTAMP('', 'YYYY-MM-DD HH:mm:ss')", 'each field once'],
  ["TO_TIMESTAMP('', 'YYYY-MM-DD HH:MI:SS')", 'each field once'],
  ["TO_TIMESTAMP('', 'yyyy-MM-dd HH:mm:ssXXX')", 'each field once'],
  ["TO_DATE('', 'yy-MM-dd')", 'four-digit year'],
  ["TO_DATE('', UPPER('yyyy'))", 'must be a literal'],
  ["TO_CHAR(NOW(), 'yyyy-MM-dd HH:mm:ss')", 'MM is the month'],
  ["TO_CHAR(NOW(), 'DDth')", 'does not support th'],
  ["DATE_FORMAT(NOW(), 'YYYY-MM-DD')", 'not of PostgreSQL'],
  ["DATE_FORMAT(NOW(), 'HH:MI')", 'I is not a field'],
  ['TO_TIMESTAMP_LTZ(1, 6)', '0 or 3'],
  ["TIMEADD(MONTH, 1, TIME '10:00')", 'fixed length'],
])('%s is rejected with its statement', (expression, message) => {
  expect(() => evaluate(expression)).toThrow(message)
})

it('a unit in GROUP BY is not an alias of the same name', async () => {
  const engine = await TestEngine.of("CREATE STREAM s (t TIMESTAMP) WITH (KAFKA_TOPIC = 's')")
  const days = 'TIMESTAMPDIFF(DAY, ROWTIME, t)'
  const statement = `CREATE TABLE out AS SELECT ${days} AS day, COUNT(*) AS n FROM s GROUP BY ${days}`
  expect(await engine.run(statement, [['s', null, { t: '1970-01-03' }]])).toEqual(['2 {N:1}'])
})
