/** The calls that mean one thing in ksqlDB, and another in Flink or in standard SQL. */
import { EvaluationError, SqlError } from '../errors.ts'
import { fixed, scalar } from '../functions/builders.ts'
import { compileTimePattern } from '../functions/time-patterns.ts'
import type { Expression, FunctionCall } from '../parser/ast.ts'
import type { Semantics } from '../semantics.ts'
import { BOOLEAN, STRING } from '../types/sql-type.ts'
import { parseBoolean } from '../types/text.ts'
import type { Typed } from './typed.ts'

const replacements: ReadonlyMap<string, string> = new Map([
  ['DATEDIFF', 'TIMESTAMPDIFF(DAY, earlier, later)'],
  ['AGE', 'TIMESTAMPDIFF(unit, earlier, later)'],
  ['FIRST_VALUE', 'EARLIEST_BY_OFFSET(x)'],
  ['LAST_VALUE', 'LATEST_BY_OFFSET(x)'],
  ['LISTAGG', "ARRAY_JOIN(COLLECT_LIST(x), ',')"],
])

/** The hint for a function of Flink that the language lacks. */
export const replacementOf = (name: string) =>
  replacements.has(name) ? `Write ${replacements.get(name)}.` : undefined

function reject({ at }: Expression, message: string, hint: string): never {
  throw new SqlError('INVALID_ARGUMENT', message, { at, hint })
}

const isThousand = (node: Expression) => node.kind === 'literal' && node.value === 1000

const textAsBoolean = scalar(
  'CAST AS BOOLEAN',
  'Whether a text means true.',
  fixed([STRING], BOOLEAN, (text: string) => parseBoolean(text) ?? false),
)

/** ksqlDB's cast of a text to BOOLEAN, which is false where that of standard SQL fails. */
export function lenientBoolean(text: Typed, syntax: Expression): Typed {
  return {
    kind: 'call',
    definition: textAsBoolean,
    overload: 0,
    type: BOOLEAN,
    operands: [text],
    syntax,
  }
}

/**
 * REGEXP_EXTRACT takes the text first with standard semantics, and the pattern first in ksqlDB.
 * Both are strings, so the wrong order would silently yield NULL for every row.
 */
function checkExtraction(call: FunctionCall, semantics: Semantics): void {
  const { name, operands } = call
  const [first, second, group] = operands
  const isStandard = semantics === 'standard'
  const [text, pattern] = isStandard ? [first, second] : [second, first]
  if (text?.kind === 'literal' && pattern?.kind !== 'literal') {
    const message = `${name} takes the ${isStandard ? 'text' : 'pattern'} first with ${semantics} semantics`
    reject(
      call,
      message,
      'Exchange the arguments. To search a constant text, write CAST(... AS STRING).',
    )
  }
  if (isStandard && name === 'REGEXP_EXTRACT_ALL' && group === undefined) {
    const message = 'REGEXP_EXTRACT_ALL extracts group 1 in Flink, and whole matches in DuckDB'
    reject(call, message, 'Add the group as a third argument: 0 for whole matches.')
  }
}

/** Rejects an expression that only makes sense with the meaning of another dialect. */
export function checkDialect(node: Typed, semantics: Semantics): void {
  const { syntax } = node
  if (syntax.kind === 'arithmetic' && syntax.operator === '*') {
    const isEpoch = (each: Expression) => each.kind === 'call' && each.name === 'UNIX_TIMESTAMP'
    if (!syntax.operands.some(isEpoch) || !syntax.operands.some(isThousand)) return
    const hint = 'Remove the factor. For microseconds, multiply by CAST(1000 AS BIGINT).'
    reject(syntax, 'UNIX_TIMESTAMP returns milliseconds, not seconds as in Flink', hint)
  }
  if (node.kind !== 'call' || syntax.kind !== 'call') return
  const [first, second] = node.operands
  /** The type of the first argument before its implicit conversion. */
  const given = first?.kind === 'cast' ? first.operands[0] : undefined
  const givenKind = given?.syntax === first?.syntax ? given?.type.kind : undefined
  if (syntax.name === 'FROM_UNIXTIME') {
    const time = syntax.operands[0] as Expression
    const isDivided =
      time.kind === 'arithmetic' && time.operator === '/' && isThousand(time.operands[1])
    if (!isDivided && givenKind !== 'INTEGER') return
    const hint = 'Pass milliseconds. To confirm that these are, write CAST(... AS BIGINT).'
    reject(syntax, 'FROM_UNIXTIME takes milliseconds, not seconds as in Flink', hint)
  }
  if (syntax.name === 'UNIX_TIMESTAMP' && givenKind === 'STRING') {
    const hint = 'For milliseconds, write UNIX_TIMESTAMP(CAST(text AS TIMESTAMP)).'
    reject(syntax, 'UNIX_TIMESTAMP of a text is seconds in Flink, but milliseconds here', hint)
  }
  const pattern = second?.kind === 'constant' ? String(second.value) : ''
  if (syntax.name === 'DATE_FORMAT' && node.definition.isReplaceable)
    checkJavaPattern(syntax, pattern)
  if (/^REGEXP_EXTRACT(_ALL)?$/.test(syntax.name)) checkExtraction(syntax, semantics)
}

function checkJavaPattern(call: Expression, pattern: string): void {
  const hint = "For example: 'yyyy-MM-dd HH:mm:ss'. TO_CHAR takes a template of PostgreSQL."
  // Such patterns would compile, but mean something else: in Java, %m is a percent sign and the
  // minute, and DD the day of the year.
  const dialect = /%[a-z]/i.test(pattern)
    ? 'MySQL'
    : /MM\W?DD|DD\W?MM|HH24/.test(pattern) && 'PostgreSQL'
  if (dialect)
    reject(call, `DATE_FORMAT takes a pattern of Java, not of ${dialect}, got '${pattern}'`, hint)
  try {
    compileTimePattern(pattern)
  } catch (error) {
    if (!(error instanceof EvaluationError)) throw error
    reject(call, error.message, hint)
  }
}
