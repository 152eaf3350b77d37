import { expect, it } from 'vitest'
import { parseStatement } from './parse.ts'

const treeOf = (text: string) =>
  JSON.stringify(parseStatement(text), (key, value) =>
    key === 'at' || key === 'text' ? undefined : value,
  )

const windows = 'WINDOW p AS (PARTITION BY k), o AS (p ORDER BY t), f AS (o ROWS 2 PRECEDING)'

it.each([
  ['v - LAG(v) OVER o', 'v - LAG(v) OVER (PARTITION BY k ORDER BY t)'],
  ['SUM(v) OVER f AS x', 'SUM(v) OVER (PARTITION BY k ORDER BY t ROWS 2 PRECEDING) AS x'],
  ['SUM(v) OVER (o ROWS 1 PRECEDING)', 'SUM(v) OVER (PARTITION BY k ORDER BY t ROWS 1 PRECEDING)'],
  ['ROW_NUMBER() OVER o n', 'ROW_NUMBER() OVER (PARTITION BY k ORDER BY t) n'],
  ['ROW_NUMBER() OVER (p ORDER BY v DESC)', 'ROW_NUMBER() OVER (PARTITION BY k ORDER BY v DESC)'],
])('%s is %s', (named, inline) => {
  for (const from of ['FROM s', 'FROM s WHERE v > 0'])
    expect(treeOf(`SELECT ${named} ${from} ${windows}`)).toBe(treeOf(`SELECT ${inline} ${from}`))
})

it.each([
  ['SUM(v) OVER w FROM s', 'Window W is not defined'],
  ['* FROM (SELECT SUM(v) OVER o FROM s)', 'Window O is not defined'],
  ['SUM(v) OVER p FROM s', 'requires ORDER BY'],
  ['SUM(v) OVER (o PARTITION BY v) FROM s', 'Cannot override the PARTITION BY'],
  ['SUM(v) OVER (o ORDER BY v) FROM s', 'Cannot override the ORDER BY'],
  ['SUM(v) OVER (f ROWS 1 PRECEDING) FROM s', 'Cannot override the frame'],
])('SELECT %s is rejected', (query, message) => {
  expect(() => parseStatement(`SELECT ${query} ${windows}`)).toThrow(message)
})

it('a window cannot be defined twice, or by itself', () => {
  expect(() => parseStatement(`SELECT v FROM s ${windows}, p AS ()`)).toThrow('Duplicate window')
  expect(() => parseStatement('SELECT v FROM s WINDOW w AS (w)')).toThrow('not defined')
})

it('the uses of a window repeat a bounded number of nodes', () => {
  const [calls, keys] = ['SUM(v) OVER w', 'k'].map((text) => Array(400).fill(text))
  const query = `SELECT ${calls} FROM s WINDOW w AS (PARTITION BY ${keys} ORDER BY t)`
  expect(() => parseStatement(query)).toThrow('100000 nodes')
})
