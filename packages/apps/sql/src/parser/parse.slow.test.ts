import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { SqlError } from '../errors.ts'
import type { Expression, StatementOf } from './ast.ts'
import { formatExpression } from './expressions.ts'
import { parseScript, parseStatement } from './parse.ts'

function expressionOf(text: string): Expression {
  return (parseStatement(`SELECT * FROM s WHERE ${text}`) as StatementOf<'select'>).query.where!
}

function errorOf(script: string): SqlError {
  try {
    parseScript(script)
  } catch (error) {
    if (error instanceof SqlError) return error
    throw error
  }
  throw new Error('The script is valid')
}

describe('expressions', () => {
  it.each([
    ['a + b * c - 1', '((A + (B * C)) - 1)'],
    ['NOT a = 1 OR b AND c', '((NOT (A = 1)) OR (B AND C))'],
    [
      'a NOT BETWEEN 1 AND 2 AND b IS NOT NULL',
      '((NOT (A BETWEEN 1 AND 2)) AND (NOT (B IS NULL)))',
    ],
    ['-a->b::INT + 1', '(-(CAST(A->B AS INT)) + 1)'],
    ['a::DOUBLE PRECISION < b::DECIMAL(4, 2)', '(CAST(A AS DOUBLE) < CAST(B AS DECIMAL(4, 2)))'],
    ['a - 1 - -b', '((A - 1) - -(B))'],
    ["s.a->b[1]->`c d` || 'it''s'", "(S.A->B[1]->`c d` || 'it''s')"],
    ['CASE a WHEN 1 THEN 2 ELSE 3 END', 'CASE WHEN (A = 1) THEN 2 ELSE 3 END'],
    ['reduce(a, (b), (s, x) => s + x)', 'REDUCE(A, B, (S, X) => (S + X))'],
    [
      'CAST(map AS MAP<STRING, ARRAY<DECIMAL(4,2)>>)',
      'CAST(MAP AS MAP<STRING, ARRAY<DECIMAL(4, 2)>>)',
    ],
    ["MAP('a' := STRUCT(key := ARRAY[1.50]))", "MAP('a' := STRUCT(KEY := ARRAY[1.50]))"],
  ])('reads %s, and its canonical text again', (text, canonical) => {
    expect(formatExpression(expressionOf(text))).toBe(canonical)
    expect(formatExpression(expressionOf(canonical))).toBe(canonical)
  })

  it.each([
    ['2147483647', { kind: 'INTEGER' }],
    ['2147483648', { kind: 'BIGINT' }],
    ['-9223372036854775808', { kind: 'BIGINT' }],
    ['0.050', { kind: 'DECIMAL', precision: 4, scale: 3 }],
    ['5e-2', { kind: 'DOUBLE' }],
  ])('types the literal %s', (text, type) => {
    expect(expressionOf(text)).toMatchObject({ type })
  })
})

describe('statements', () => {
  it.each([
    ['SHOW ALL TOPICS EXTENDED', { kind: 'show', listing: 'TOPICS', scope: 'ALL', extended: true }],
    ['LIST CONNECTOR PLUGINS', { listing: 'CONNECTOR PLUGINS' }],
    ['DESCRIBE orders EXTENDED', { kind: 'describeSource', source: { name: 'ORDERS' } }],
    ['DESCRIBE FUNCTION abs', { kind: 'describeFunction' }],
    ['DESCRIBE TABLES', { kind: 'describeSources', sourceKind: 'TABLE' }],
    ['EXPLAIN csas_a_0', { kind: 'explainQuery', query: { name: 'CSAS_A_0' } }],
    ['EXPLAIN SELECT 1 FROM s', { kind: 'explain', statement: { kind: 'select' } }],
    ['PRINT Orders FROM BEGINNING INTERVAL 2 LIMIT 3', { topic: 'Orders', interval: 2, limit: 3 }],
    ["SET 'a' = 'b'", { kind: 'set', name: 'a', value: 'b' }],
    ["ALTER SYSTEM 'a' = 'b'", { kind: 'alterSystem' }],
    ['ALTER TABLE t ADD COLUMN a INT, ADD b STRING', { columns: [{ name: 'A' }, { name: 'B' }] }],
    ['TERMINATE ALL', { action: 'TERMINATE', query: undefined }],
    ['DROP STREAM IF EXISTS s DELETE TOPIC', { ifExists: true, deleteTopic: true }],
    ["CREATE SOURCE CONNECTOR c WITH ('tasks.max' = 2)", { properties: [{ name: 'tasks.max' }] }],
    ["CREATE SOURCE TABLE t WITH (kafka_topic = 't')", { kind: 'createSource', isReadOnly: true }],
    ['ASSERT NOT EXISTS TOPIC t TIMEOUT 2 SECONDS', { exists: false, timeoutMs: 2000 }],
    ["ASSERT SCHEMA SUBJECT 's' ID 3", { subject: 's', id: 3 }],
    ['SELECT a x FROM s y EMIT FINAL LIMIT 1', { query: { from: { alias: 'Y' }, emit: 'FINAL' } }],
    ['SELECT 1 FROM s GROUP BY (a, b)', { query: { groupBy: [{ name: 'A' }, { name: 'B' }] } }],
  ])('reads %s', (text, expected) => {
    expect(parseStatement(text)).toMatchObject(expected)
  })

  it('splits a script at semicolons outside of strings and comments', () => {
    const script = "SET 'a' = ';'; -- ;\n/* ; */ SHOW\n  STREAMS"
    expect(parseScript(script).map(({ text }) => text)).toEqual([
      "SET 'a' = ';';",
      'SHOW\n  STREAMS;',
    ])
  })
})

describe('variables', () => {
  const use = (name: string) => `$\{${name}}`

  it('are substituted in the text of the statement', () => {
    const script = `DEFINE n = '-5'; SELECT ${use('n')}, '${use('q')}' FROM ${use('S')}`
    expect(parseScript(script, { s: 'orders', q: "it's" })[1]!.text).toBe(
      "SELECT -5, 'it''s' FROM orders;",
    )
  })

  it('cannot add syntax', () => {
    expect(errorOf(`DEFINE s = 'a; DROP STREAM b'; DESCRIBE ${use('s')}`).message).toMatch(
      /one name or literal/,
    )
  })
})

describe('errors', () => {
  it('have a line, a column, a caret and a suggestion', () => {
    const script = 'SHOW STREAMS;\nSELECT a FROM s WEHRE a > 1;'
    expect(errorOf(script).describe(script).split('\n')).toEqual([
      'line 2:23: Expected the end of the statement, got a',
      '  SELECT a FROM s WEHRE a > 1;',
      '                        ^',
      'Hint: Did you mean WHERE?',
    ])
  })

  it.each([
    ['parentheses', `${'('.repeat(5000)}1${')'.repeat(5000)}`],
    ['signs', `${'- '.repeat(5000)}a`],
    ['a chain', `a${' + a'.repeat(5000)}`],
    ['types', `CAST(a AS ${'ARRAY<'.repeat(5000)}`],
    ['CASE operands', `${'CASE '.repeat(40)}a${' WHEN 1 THEN 1 WHEN 2 THEN 2 END'.repeat(40)}`],
    [
      'CASE operands of all columns',
      Array(50).fill(`${'CASE '.repeat(10)}a${' WHEN 1 THEN 1 WHEN 2 THEN 2 END'.repeat(10)}`),
    ],
    ['a long CASE operand', `CASE '${'a'.repeat(1e6)}'${" WHEN 'b' THEN 1".repeat(100)} END`],
  ])('bound %s', (_, text) => {
    expect(errorOf(`SELECT ${text} FROM s`).code).toBe('LIMIT_EXCEEDED')
  })

  it.each([
    ['SELECT a FROM s WHERE a IS TRUE', '= TRUE'],
    ['SELECT SUBSTRING(a FROM 1 FOR 2) FROM s', 'SUBSTRING(text,'],
    ["SELECT POSITION('x' IN a) FROM s", 'STRPOS'],
    ["SELECT TRIM(BOTH 'x' FROM a) FROM s", 'BTRIM'],
    ['SELECT FLOOR(t TO WEEK) FROM s', 'DATE_TRUNC'],
    ['SELECT ARRAY_AGG(a ORDER BY a) FROM s', 'ARRAY_SORT'],
    ['SELECT TRY_CAST(a AS INT) FROM s', 'Use CAST'],
    ['SELECT a FROM TABLE(TUMBLE(TABLE s))', 'DESCRIPTOR(time)'],
    ['SELECT a FROM s GROUP BY a WINDOW TUMBLING (SIZE 1 HOUR)', 'before WHERE'],
    ['SELECT a FROM s WHERE a IN (SELECT a FROM t)', 'FROM or JOIN'],
    ['SELECT a FROM s CROSS JOIN UNNEST(b, c)', 'EXPLODE'],
    ['SELECT a FROM s, LATERAL TABLE(f(a))', 'UNNEST'],
    ['SELECT a FROM s EXCEPT SELECT a FROM t', 'Use a join'],
    ['CREATE MATERIALIZED VIEW v AS SELECT a FROM s', 'AS SELECT'],
    ['UPDATE t SET a = 1', 'INSERT INTO'],
    ['DELETE FROM t', 'without a value'],
    ['CREATE TABLE t (a INT, PRIMARY KEY (a))', 'after the type'],
    ['CREATE TABLE t (a INT NOT NULL)', 'constraint'],
  ])('suggest what replaces %s', (text, hint) => {
    expect(errorOf(text).hint).toContain(hint)
  })

  it('are the only outcome of invalid input', async () => {
    const words = `SELECT FROM CREATE STREAM AS WITH WINDOW SESSION JOIN ON CASE END MAP a 1 1. 'x' ' /* ( ) , . * - -> => < > [ ] ;`
    const scripts = fc.array(fc.constantFrom(...words.split(' ')), { maxLength: 12 })
    await fc.assert(
      fc.property(
        fc.constantFrom('SELECT', 'CREATE TABLE t (', 'SELECT a FROM s'),
        scripts,
        (start, rest) => {
          try {
            parseScript([start, ...rest].join(' '))
          } catch (error) {
            expect(error).toBeInstanceOf(SqlError)
          }
        },
      ),
      { numRuns: 500 },
    )
  })
})
