import { describe, expect, it } from 'vitest'
import { check } from '../analyzer/checker.ts'
import { Scope } from '../analyzer/scope.ts'
import { currentDecisions } from '../catalog/decisions.ts'
import { builtInFunctions } from '../functions/built-in.ts'
import type { StatementOf } from '../parser/ast.ts'
import { parseStatement } from '../parser/parse.ts'
import { formatType } from '../types/sql-type.ts'
import { formatValue } from '../types/text.ts'
import { compile } from './compile.ts'

function evaluate(text: string, errors: string[] = []): string {
  const { query } = parseStatement(`SELECT * FROM s WHERE ${text}`) as StatementOf<'select'>
  const typed = check(query.where!, {
    functions: builtInFunctions,
    types: new Map(),
    semantics: 'standard',
    decisions: currentDecisions,
    scope: new Scope([]),
  })
  const onError = (_: unknown, expression: string) => errors.push(expression)
  const value = compile(typed, { properties: {}, now: () => 0, onError })([])
  return `${formatValue(value, typed.type)}: ${formatType(typed.type)}`
}

const unknown = 'CAST(NULL AS BOOLEAN)'
const noNumber = 'CAST(NULL AS INT)'

describe('an expression', () => {
  it.each([
    ['7 / 2', '3: INTEGER'],
    ['-7 % 2', '-1: INTEGER'],
    ['2147483646 + 1', '2147483647: INTEGER'],
    ['9007199254740993 + 2', '9007199254740995: BIGINT'],
    ['0.1 + 0.2', '0.3: DECIMAL(3, 1)'],
    ['123456789012345678.91 * 10.0', '1234567890123456789.100: DECIMAL(24, 3)'],
    ['2.0 / 3.0', '0.666667: DECIMAL(8, 6)'],
    ['1 + 1.5e0', '2.5: DOUBLE'],
    ["'a' + 'b'", 'ab: STRING'],
    [`1 + ${noNumber}`, 'null: INTEGER'],
    [`1 <> ${noNumber}`, 'null: BOOLEAN'],
    [`NOT (1 > ${noNumber})`, 'null: BOOLEAN'],
    [`NOT (1 > ${noNumber} AND 1 > 2)`, 'true: BOOLEAN'],
    [`NOT (1 > ${noNumber} OR 1 > 2)`, 'null: BOOLEAN'],
    [`${noNumber} NOT IN (1)`, 'null: BOOLEAN'],
    ['1 NOT IN (2, NULL)', 'null: BOOLEAN'],
    ['1 NOT IN (NULL, 1)', 'false: BOOLEAN'],
    [`1 NOT BETWEEN 0 AND ${noNumber}`, 'null: BOOLEAN'],
    [`1 NOT BETWEEN 2 AND ${noNumber}`, 'true: BOOLEAN'],
    [`1 IS NOT DISTINCT FROM ${noNumber}`, 'false: BOOLEAN'],
    ["'ab-12' SIMILAR TO '(a|b)+_[0-9]{2}'", 'true: BOOLEAN'],
    ["'abc' NOT SIMILAR TO 'a.c'", 'true: BOOLEAN'],
    ["'5%' SIMILAR TO '_!%' ESCAPE '!'", 'true: BOOLEAN'],
    ["REPEAT('a', 5000) SIMILAR TO '(a+)+b'", 'false: BOOLEAN'],
    ["'École 1' ILIKE 'éCOLE _'", 'true: BOOLEAN'],
    ["'A%' NOT ILIKE 'a!%' ESCAPE '!'", 'false: BOOLEAN'],
    ['1 IS DISTINCT FROM NULL', 'true: BOOLEAN'],
    [`${unknown} OR TRUE`, 'true: BOOLEAN'],
    [`${unknown} AND TRUE`, 'null: BOOLEAN'],
    ['9007199254740993 > 9007199254740992.5', 'true: BOOLEAN'],
    ["CAST('2024-02-29' AS DATE) < '2024-03'", 'true: BOOLEAN'],
    ["2 IN (1, '2.0', NULL)", 'true: BOOLEAN'],
    ["'50%' LIKE '_0!%' ESCAPE '!'", 'true: BOOLEAN'],
    ["'a.c' LIKE 'a.'", 'false: BOOLEAN'],
    ['ARRAY[1, 2.5, NULL]', '[1.0, 2.5, null]: ARRAY<DECIMAL(11, 1)>'],
    ['ARRAY[1, 2, 3][-1]', '3: INTEGER'],
    ['ARRAY[1][0]', 'null: INTEGER'],
    ["MAP('a' := STRUCT(b := 1))['a']->b", '1: INTEGER'],
    ['STRUCT(a := ARRAY[1]) = STRUCT(a := ARRAY[1])', 'true: BOOLEAN'],
    ['CASE WHEN FALSE THEN 1 / 0 WHEN TRUE THEN 2 END', '2: INTEGER'],
    ['CAST(1.005 AS DECIMAL(3, 2))', '1.01: DECIMAL(3, 2)'],
    ['CAST(-2147483648.9e0 AS INT)', '-2147483648: INTEGER'],
    ['CAST(1e7 AS STRING)', '1.0E7: STRING'],
    ["CAST('2024-01-01T01:00+01:00' AS TIMESTAMP)", '2024-01-01T00:00:00.000: TIMESTAMP(3)'],
    [
      'TRANSFORM(ARRAY[1, 2], x => REDUCE(ARRAY[10, 20], x, (s, y) => s + x * y))',
      '[31, 62]: ARRAY<INTEGER>',
    ],
    ["DATEADD(DAYS, 1, '2024-02-28')", '2024-02-29: DATE'],
    ["'`); process.exit(1); //'", '`); process.exit(1); //: STRING'],
  ])('%s is %s', (text, expected) => {
    const errors: string[] = []
    expect(evaluate(text, errors)).toBe(expected)
    expect(errors).toEqual([])
  })

  it.each([
    ['1 / 0', 'null: INTEGER', '(1 / 0)'],
    ["'a' LIKE LPAD('', 3000, '%')", 'null: BOOLEAN', "('a' LIKE LPAD('', 3000, '%'))"],
    ['IFNULL(1 / 0, 5)', '5: INTEGER', '(1 / 0)'],
    ["ARRAY[1, CAST('x' AS INT)]", '[1, null]: ARRAY<INTEGER>', "CAST('x' AS INT)"],
    ['CAST(100 AS DECIMAL(3, 1))', 'null: DECIMAL(3, 1)', 'CAST(100 AS DECIMAL(3, 1))'],
  ])('%s reports its failure, and is %s', (text, expected, failed) => {
    const errors: string[] = []
    expect(evaluate(text, errors)).toBe(expected)
    expect(errors).toEqual([failed])
  })

  it.each([
    ["1 + 'a'", 'TYPE_MISMATCH'],
    ['ARRAY[1] < ARRAY[2]', 'TYPE_MISMATCH'],
    ['1 = NULL', 'UNTYPED_NULL'],
    ['ARRAY[]', 'UNTYPED_NULL'],
    ['CAST(TRUE AS INT)', 'INVALID_CAST'],
    ['CAST(1 AS INTEGR)', 'UNKNOWN_TYPE'],
    ['STRUCT(a := 1)->b', 'UNKNOWN_FIELD'],
    ["ABS('a')", 'NO_MATCHING_SIGNATURE'],
    ['TRANSFORM(ARRAY[1], (a, b) => a)', 'NO_MATCHING_SIGNATURE'],
    ["CAST('2024' AS DATE) = 'soon'", 'INVALID_VALUE'],
    ["'a' SIMILAR TO '[[^a]%'", 'INVALID_ARGUMENT'],
    ["'a' SIMILAR TO '[[.a.]]'", 'INVALID_ARGUMENT'],
    [
      `${'TRANSFORM('.repeat(40)}ARRAY[1]${', x => STRUCT(a := x, b := x))'.repeat(40)}`,
      'LIMIT_EXCEEDED',
    ],
  ])('%s is rejected with %s', (text, code) => {
    expect(() => evaluate(text)).toThrow(expect.objectContaining({ code }))
  })
})
