/**
 * The patterns of `TO_TIMESTAMP` and `TO_DATE`, which Flink writes in Java's notation and
 * PostgreSQL in its own. The two give some letters different meanings: `mm` is the minute in Java,
 * and the month in PostgreSQL.
 *
 * A pattern must have each field once, from the year down to its finest one. That rule leaves at
 * most one meaning: `yyyy-mm-dd` has no month in Java, and `yyyy-MM-dd HH:mm` has two in
 * PostgreSQL. Unlike with `PARSE_TIMESTAMP`, a day that does not exist is an error.
 */
import { EvaluationError, SqlError } from '../../errors.ts'
import { millisPerDay } from '../../types/value.ts'
import { parts, startOfMonth } from './calendar.ts'
import { monthNames } from './time-formatting.ts'

const units = ['year', 'month', 'day', 'hour', 'minute', 'second', 'millisecond'] as const
type Unit = (typeof units)[number] | 'meridiem'

interface Field {
  readonly unit: Unit
  /** A regular expression without groups. */
  readonly syntax: string
  /** For a number, the syntax next to another number, where only its width tells where it ends. */
  readonly fixedSyntax?: string
  /** Returns NaN for a value that is out of range. */
  read(text: string): number
}

const number = (unit: Unit, min: number, max: number): Field => ({
  unit,
  syntax: unit === 'year' ? '\\d{4}' : '\\d{1,2}',
  fixedSyntax: `\\d{${String(max).length}}`,
  read: (text) => (Number(text) >= min && Number(text) <= max ? Number(text) : Number.NaN),
})

/** The value is the position among `names`, from 1. */
const named = (unit: Unit, names: readonly string[]): Field => ({
  unit,
  syntax: names.join('|'),
  read: (text) => 1 + names.findIndex((name) => name.toUpperCase() === text.toUpperCase()),
})

const fraction = (digits: number): Field => ({
  unit: 'millisecond',
  syntax: `\\d{1,${digits}}`,
  fixedSyntax: `\\d{${digits}}`,
  read: (text) => Number(text.padEnd(3, '0').slice(0, 3)),
})

const hour12 = number('hour', 1, 12)
const meridiem = named('meridiem', ['AM', 'PM'])
const shortMonthNames = monthNames.map((name) => name.slice(0, 3))

const spellings: readonly [field: Field, java: string[], postgres: string[]][] = [
  [number('year', 1, 9999), ['yyyy'], ['YYYY']],
  [number('month', 1, 12), ['MM', 'M'], ['MM']],
  [named('month', monthNames), ['MMMM'], ['Month']],
  [named('month', shortMonthNames), ['MMM'], ['Mon']],
  [number('day', 1, 31), ['dd', 'd'], ['DD']],
  [number('hour', 0, 23), ['HH', 'H'], ['HH24']],
  [hour12, ['hh', 'h'], ['HH12', 'HH']],
  [meridiem, ['a'], ['AM', 'PM']],
  [number('minute', 0, 59), ['mm', 'm'], ['MI']],
  [number('second', 0, 59), ['ss', 's'], ['SS']],
  [fraction(3), ['SSS'], ['MS', 'FF3']],
  [fraction(6), ['SSSSSS'], ['US', 'FF6']],
]

const postgresNames = spellings.flatMap(([, , names]) => names)
const notations = [
  {
    tokens: /([a-zA-Z])\1*|'(?<quoted>[^']+)'(?!')|./gs,
    fieldOf: (token: string) => spellings.find(([, names]) => names.includes(token))?.[0],
  },
  {
    tokens: new RegExp(String.raw`${postgresNames.join('|')}|"(?<quoted>[^"\\]+)"|.`, 'gis'),
    fieldOf: (token: string) =>
      spellings.find(([, , names]) =>
        names.some((it) => it.toUpperCase() === token.toUpperCase()),
      )?.[0],
  },
]

/** A field, or literal text. */
type Piece = Field | string

const fieldsOf = (pieces: readonly Piece[]) => pieces.filter((piece) => typeof piece !== 'string')

/** Returns undefined unless the pattern is valid in the notation. */
function piecesOf(
  pattern: string,
  { tokens, fieldOf }: (typeof notations)[number],
): Piece[] | undefined {
  const pieces = [...pattern.matchAll(tokens)].map(({ 0: token, groups }) => {
    const isSeparator = !/[a-z\d'"\\[\]]/i.test(token)
    return isSeparator ? token : (groups?.['quoted'] ?? fieldOf(token))
  })
  if (!pieces.every((piece) => piece !== undefined)) return undefined
  const fields = fieldsOf(pieces)
  const required: Unit[] = fields.includes(hour12) ? ['meridiem', ...units] : [...units]
  const isComplete = fields.every((_, index) => fields.some(({ unit }) => unit === required[index]))
  return isComplete && fields.length > 0 ? pieces : undefined
}

function regExpOf(pieces: readonly Piece[]): RegExp {
  const isNumber = (piece?: Piece) => typeof piece === 'object' && piece.fixedSyntax !== undefined
  const sources = pieces.map((piece, index) => {
    if (typeof piece === 'string') return piece.replace(/[^\w\s]/g, '\\$&')
    // TO_CHAR pads a name with spaces.
    if (!isNumber(piece)) return `(${piece.syntax}) {0,6}`
    const isAdjacent = isNumber(pieces[index - 1]) || isNumber(pieces[index + 1])
    return `(${isAdjacent ? piece.fixedSyntax : piece.syntax})`
  })
  return new RegExp(`^${sources.join('')}$`, 'i')
}

/** Returns NaN if the time does not exist. */
function millisOf(values: Partial<Record<Unit, number>>): number {
  const { year = Number.NaN, month = 1, day = 1, hour = 0, meridiem } = values
  const { minute = 0, second = 0, millisecond = 0 } = values
  const midnight = startOfMonth(year, month - 1) + (day - 1) * millisPerDay
  if (parts.day(midnight) !== day) return Number.NaN
  const hours = meridiem === undefined ? hour : (hour % 12) + 12 * (meridiem - 1)
  return midnight + ((hours * 60 + minute) * 60 + second) * 1000 + millisecond
}

/** The parser returns epoch milliseconds, and reads the text as UTC. */
export function compileTimeParser(pattern: string): (text: string) => number {
  const pieces = notations.map((notation) => piecesOf(pattern, notation)).find(Boolean)
  if (pieces === undefined) {
    const message = `A pattern must have each field once, from a four-digit year down to its finest, and no others, got '${pattern}'`
    throw new SqlError('INVALID_ARGUMENT', message, {
      hint: "Write 'yyyy-MM-dd HH:mm:ss.SSS' or 'YYYY-MM-DD HH24:MI:SS.MS'. A 12-hour clock requires AM. For zones and other fields, use PARSE_TIMESTAMP.",
    })
  }
  const [fields, regExp] = [fieldsOf(pieces), regExpOf(pieces)]
  return (text) => {
    const match = regExp.exec(text)
    const values = match && fields.map(({ unit, read }, i) => [unit, read(match[i + 1] as string)])
    const millis = values ? millisOf(Object.fromEntries(values)) : Number.NaN
    if (!Number.isNaN(millis)) return millis
    throw new EvaluationError(`'${text.slice(0, 100)}' is not a time of the pattern ${pattern}`)
  }
}
