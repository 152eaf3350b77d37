import { beforeEach, expect, it } from 'vitest'
import { type Input, TestEngine } from '../testing/test-engine.ts'

let engine: TestEngine

beforeEach(async () => {
  engine = await TestEngine.of(`CREATE STREAM s (url STRING, n INT, \`dateTime\` TIMESTAMP)
    WITH (KAFKA_TOPIC = 's')`)
})

const input: Input = ['s', null, { url: 'a//id=12', n: 1, dateTime: 90_000_000 }]
const create = (expression: string) => `CREATE STREAM out AS SELECT ${expression} AS x FROM s`

it.each([
  ["REGEXP_EXTRACT(url, 'id=(\\d+)', 1)", '12'],
  ["REGEXP_EXTRACT_ALL(url, '\\d', 0)", '[1,2]'],
  ["SPLIT_INDEX(url, '/', 2)", 'id=12'],
  ["SPLIT_INDEX(url, '/', 3)", 'null'],
  ["DATE_FORMAT(dateTime, 'yyyy-MM-dd HH:mm')", '1970-01-02 01:00'],
  ['`n`', '1'],
])('%s has the result that it has in its own dialect', async (expression, result) => {
  expect(await engine.run(create(expression), [input])).toEqual([`null {X:${result}}`])
})

it.each([
  [create("REGEXP_EXTRACT_ALL(url, '(a)')"), 'third argument'],
  [create('FROM_UNIXTIME(ROWTIME / 1000)'), 'milliseconds'],
  [create('FROM_UNIXTIME(n)'), 'milliseconds'],
  [create('UNIX_TIMESTAMP() * 1000'), 'Remove the factor'],
  [create('UNIX_TIMESTAMP(url)'), 'CAST'],
  [create("DATE_FORMAT(dateTime, '%Y-%m')"), 'yyyy'],
  [create("REGEXP_EXTRACT('id=(.)', url, 1)"), 'Exchange the arguments'],
  [`${create('n')} MATCH_RECOGNIZE (PATTERN (a b))`, 'LAG'],
])('a likely mistake is rejected with a hint: %s', async (statement, hint) => {
  expect((await engine.rejection(statement)).hint).toContain(hint)
})
