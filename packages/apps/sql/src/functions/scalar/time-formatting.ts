/** The templates of `TO_CHAR`. See "Data Type Formatting Functions" in PostgreSQL's manual. */
import { EvaluationError, SqlError } from '../../errors.ts'
import { parts } from './calendar.ts'

/** @param isPadded False after the prefix `FM`. */
type Formatter = (millis: number, isPadded: boolean) => string

export const monthNames =
  'January February March April May June July August September October November December'.split(' ')
const dayNames = 'Sunday Monday Tuesday Wednesday Thursday Friday Saturday'.split(' ')
const longestName = 'September'.length

const number =
  (width: number, of: (millis: number) => number): Formatter =>
  (millis, isPadded) =>
    String(of(millis)).padStart(isPadded ? width : 0, '0')

const fraction =
  (digits: number): Formatter =>
  (millis) =>
    String(new Date(millis).getUTCMilliseconds())
      .padStart(3, '0')
      .padEnd(digits, '0')
      .slice(0, digits)

const hour12 = number(2, (millis) => parts.hour(millis) % 12 || 12)
const meridiem: Formatter = (millis) => (parts.hour(millis) < 12 ? 'AM' : 'PM')
const monthOf = (millis: number) => monthNames[parts.month(millis) - 1] as string
const dayOf = (millis: number) => dayNames[parts.dow(millis)] as string

const fields: Readonly<Record<string, Formatter>> = {
  YYYY: number(4, parts.year),
  YY: number(2, (millis) => parts.year(millis) % 100),
  IYYY: number(4, parts.isoyear),
  Q: number(1, parts.quarter),
  MM: number(2, parts.month),
  Month: (millis, isPadded) => monthOf(millis).padEnd(isPadded ? longestName : 0),
  Mon: (millis) => monthOf(millis).slice(0, 3),
  IW: number(2, parts.week),
  DDD: number(3, parts.doy),
  DD: number(2, parts.day),
  D: number(1, (millis) => parts.dow(millis) + 1),
  ID: number(1, parts.isodow),
  Day: (millis, isPadded) => dayOf(millis).padEnd(isPadded ? longestName : 0),
  Dy: (millis) => dayOf(millis).slice(0, 3),
  HH24: number(2, parts.hour),
  HH12: hour12,
  HH: hour12,
  AM: meridiem,
  PM: meridiem,
  MI: number(2, parts.minute),
  SS: number(2, parts.second),
  MS: fraction(3),
  US: fraction(6),
  FF3: fraction(3),
  FF6: fraction(6),
}

/** A field in upper or lower case yields its text in that case. */
const formatters = new Map(
  Object.entries(fields).flatMap(([name, format]): [string, Formatter][] => [
    [name.toUpperCase(), (millis, isPadded) => format(millis, isPadded).toUpperCase()],
    [name.toLowerCase(), (millis, isPadded) => format(millis, isPadded).toLowerCase()],
    [name, format],
  ]),
)

/** Fields of PostgreSQL that would otherwise be read as two shorter ones. */
const unsupported = ['SSSS', 'ssss', 'IDDD', 'iddd']
const names = [...formatters.keys(), ...unsupported].sort((a, b) => b.length - a.length)
const tokens = new RegExp(String.raw`(FM|fm)?(${names.join('|')})|"([^"\\]*)"|[a-zA-Z]+|.`, 'gs')

export const templateFields = Object.keys(fields)

/**
 * PostgreSQL copies the letters that it does not know. Here they are rejected, because they may be
 * a field that it has and this module lacks.
 */
export function compileTemplate(template: string): (millis: number) => string {
  if (/hh(12|24)?:mm|mm:ss/i.test(template)) {
    throw new SqlError('INVALID_ARGUMENT', `MM is the month in the template '${template}'`, {
      hint: 'Write HH24:MI:SS. For a pattern of Java, use DATE_FORMAT.',
    })
  }
  const pieces = [...template.matchAll(tokens)].map(([token, prefix, name = '', quoted]) => {
    const format = formatters.get(name)
    if (format !== undefined) return (millis: number) => format(millis, prefix === undefined)
    if (quoted !== undefined || !/[a-z"\\]/i.test(token)) return () => quoted ?? token
    throw new SqlError('INVALID_ARGUMENT', `TO_CHAR does not support ${token} in '${template}'`, {
      hint: `The fields are ${templateFields.join(', ')}. Put other letters in double quotes.`,
    })
  })
  return (millis) => {
    const year = parts.year(millis)
    if (year >= 1) return pieces.map((piece) => piece(millis)).join('')
    throw new EvaluationError(`The year of TO_CHAR must be >= 1, got ${year}`)
  }
}
