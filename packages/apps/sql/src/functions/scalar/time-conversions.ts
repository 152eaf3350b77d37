/** The conversions of PostgreSQL and Flink between times, text and numbers, in UTC. */
import { SqlError } from '../../errors.ts'
import { DATE, DOUBLE, INTEGER, type SqlType, STRING, TIMESTAMP } from '../../types/sql-type.ts'
import { parseDate, parseTimestamp } from '../../types/text.ts'
import { millisPerDay } from '../../types/value.ts'
import { fixed, optional, scalar } from '../builders.ts'
import type { Call, ScalarOverload } from '../definition.ts'
import { checkRange } from './calendar.ts'
import { compileTemplate, templateFields } from './time-formatting.ts'
import { compileTimeParser } from './time-parsing.ts'

const maxPatternLength = 256

/** Only a literal can be checked with its statement. */
function patternOf({ constants: [, pattern] }: Call): string {
  if (typeof pattern === 'string' && pattern.length <= maxPatternLength) return pattern
  const given = typeof pattern === 'string' ? pattern.length : 'an expression'
  const message = `The pattern must be a literal of <= ${maxPatternLength} characters, got ${given}`
  throw new SqlError('INVALID_ARGUMENT', message)
}

const formatting = (type: SqlType, unitMs: number): ScalarOverload => ({
  parameters: [type, STRING],
  returns: STRING,
  create(call) {
    const format = compileTemplate(patternOf(call))
    return (time: number) => format(time * unitMs)
  },
})

const parsing = (returns: SqlType, unitMs: number): ScalarOverload => ({
  parameters: [STRING, STRING],
  returns,
  create(call) {
    const parse = compileTimeParser(patternOf(call))
    return (text: string) => Math.floor(parse(text) / unitMs)
  },
})

/** Rounds to microseconds before it cuts them off, because 1.001 * 1000 is 1000.9999999999999. */
function fromSeconds(seconds: number): number {
  const whole = Math.floor(seconds)
  return checkRange(whole * 1000 + Math.floor(Math.round((seconds - whole) * 1e6) / 1000))
}

function createFromEpoch({ constants }: Call) {
  const precision = constants.length > 1 ? constants[1] : 3
  if (precision === 0) return fromSeconds
  if (precision === 3) return (millis: number) => checkRange(Math.floor(millis))
  const message = `The precision must be the literal 0 or 3, got ${precision ?? 'an expression'}`
  throw new SqlError('INVALID_ARGUMENT', message)
}

export const timeConversions = [
  scalar(
    'TO_CHAR',
    `Formats in UTC with a template of PostgreSQL: the fields ${templateFields.map((name) => `\`${name}\``).join(', ')}, also in upper or lower case, the prefix \`FM\`, and text in double quotes.`,
    formatting(TIMESTAMP, 1),
    formatting(DATE, millisPerDay),
  ),
  scalar(
    'TO_TIMESTAMP',
    'Converts epoch seconds, ISO 8601 text, or text with a [pattern of Flink or PostgreSQL](SQL.md#dates-and-times).',
    fixed([DOUBLE], TIMESTAMP, fromSeconds),
    fixed([STRING], TIMESTAMP, parseTimestamp),
    parsing(TIMESTAMP, 1),
  ),
  scalar(
    'TO_DATE',
    'Parses like TO_TIMESTAMP, to a DATE.',
    fixed([STRING], DATE, parseDate),
    parsing(DATE, millisPerDay),
  ),
  scalar(
    'TO_TIMESTAMP_LTZ',
    'Converts epoch seconds with the precision 0, or epoch milliseconds with 3, the default.',
    optional(1, { parameters: [DOUBLE, INTEGER], returns: TIMESTAMP, create: createFromEpoch }),
  ),
]
