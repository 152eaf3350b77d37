/** The pattern letters of java.time's `DateTimeFormatter`, in English. */
import { type CivilDate, civilDateOf, millisPerDay, toEpochDays } from '../values/time.ts'
import { zoneNameSyntax } from './zone-names.ts'
import { namedTimeZone, type TimeZone } from './zones.ts'

interface LocalTime extends CivilDate {
  /** Milliseconds and days since the epoch, as if the time were UTC. */
  readonly ms: number
  readonly days: number
  /** The day of the week; Sunday is 0. */
  readonly weekday: number
  readonly msOfDay: number
  readonly nanoOfSecond: number
}

export interface Moment {
  readonly epochMs: number
  readonly zone: TimeZone
  readonly local: LocalTime
}

/** Numbers are by pattern letter. */
export interface ParsedFields {
  readonly numbers: Partial<Record<string, number>>
  zone?: TimeZone
}

export interface PatternField {
  readonly part: 'date' | 'time' | 'zone' | 'literal'
  format(moment: Moment): string
  /** Sticky, and without unbounded backtracking. */
  readonly syntax: RegExp
  /** Returns false if the value is out of range. */
  read(text: string, fields: ParsedFields): boolean
}

interface Quantity {
  readonly part: 'date' | 'time'
  readonly min: number
  readonly max: number
  of(local: LocalTime): number
}

const date = (min: number, max: number, of: Quantity['of']): Quantity => ({
  part: 'date',
  min,
  max,
  of,
})
const time = (min: number, max: number, of: Quantity['of']): Quantity => ({
  part: 'time',
  min,
  max,
  of,
})

export function localTimeOf(localMs: number, nanoOfMs = 0): LocalTime {
  const days = Math.floor(localMs / millisPerDay)
  const weekday = (((days + 4) % 7) + 7) % 7
  const msOfDay = localMs - days * millisPerDay
  return {
    ...civilDateOf(days),
    ms: localMs,
    days,
    weekday,
    msOfDay,
    nanoOfSecond: (msOfDay % 1000) * 1e6 + nanoOfMs,
  }
}

const hourOf = ({ msOfDay }: LocalTime) => Math.floor(msOfDay / 3_600_000)
const dayOfYear = ({ days, year }: LocalTime) => days - toEpochDays({ year, month: 1, day: 1 }) + 1
/** Weeks start on Sunday, and belong to the year of their Saturday. */
const endOfWeek = ({ ms, weekday }: LocalTime) => localTimeOf(ms + (6 - weekday) * millisPerDay)

const quantities: Readonly<Record<string, Quantity>> = {
  G: date(0, 1, (local) => Number(local.year > 0)),
  y: date(0, 9999, (local) => local.year),
  Y: date(0, 9999, (local) => endOfWeek(local).year),
  Q: date(1, 4, (local) => Math.ceil(local.month / 3)),
  M: date(1, 12, (local) => local.month),
  w: date(1, 53, (local) => Math.ceil(dayOfYear(endOfWeek(local)) / 7)),
  W: date(1, 6, (local) => Math.ceil((local.day + 6 - local.weekday) / 7)),
  F: date(1, 5, (local) => Math.ceil(local.day / 7)),
  D: date(1, 366, dayOfYear),
  d: date(1, 31, (local) => local.day),
  e: date(1, 7, (local) => local.weekday + 1),
  a: time(0, 1, (local) => Number(hourOf(local) >= 12)),
  H: time(0, 23, (local) => hourOf(local)),
  k: time(1, 24, (local) => hourOf(local) || 24),
  K: time(0, 11, (local) => hourOf(local) % 12),
  h: time(1, 12, (local) => hourOf(local) % 12 || 12),
  m: time(0, 59, (local) => Math.floor(local.msOfDay / 60_000) % 60),
  s: time(0, 59, (local) => Math.floor(local.msOfDay / 1000) % 60),
  n: time(0, 999_999_999, (local) => local.nanoOfSecond),
  A: time(0, millisPerDay - 1, (local) => local.msOfDay),
}

const synonyms: Readonly<Record<string, string>> = { u: 'y', L: 'M', q: 'Q', c: 'e' }

const months =
  'January February March April May June July August September October November December'.split(' ')
const weekdays = 'Sunday Monday Tuesday Wednesday Thursday Friday Saturday'.split(' ')
const quarters = ['1st', '2nd', '3rd', '4th'].map((ordinal) => `${ordinal} quarter`)

const pad = (value: number, width: number) => String(value).padStart(width, '0')

/** The field for a run of `width` times `letter`, or undefined if there is none. */
export function fieldOf(letter: string, width: number): PatternField | undefined {
  const name = synonyms[letter] ?? letter
  const styled = (names: string[]) =>
    width === 4 ? names : names.map((full) => full.slice(0, width === 5 ? 1 : 3))
  if (width > 9) return undefined
  if (name === 'G') return textField(name, ['BC', 'AD'])
  if (name === 'a') return textField(name, ['AM', 'PM'])
  if (name === 'E' || (name === 'e' && width > 2)) return textField('e', styled(weekdays))
  if (name === 'M' && width > 2) return textField(name, styled(months))
  if (name === 'Q' && width > 2)
    return textField(name, width > 3 ? quarters : ['Q1', 'Q2', 'Q3', 'Q4'])
  if (name === 'S') return fractionField(width)
  if (name === 'V' || name === 'z') return zoneField(name, width)
  if ('XxZO'.includes(name)) return offsetField(name, width)
  return name in quantities ? numberField(name, width) : undefined
}

export function literalField(text: string): PatternField {
  const syntax = new RegExp(text.replace(/[^\w\s]/g, '\\$&'), 'iy')
  return { part: 'literal', format: () => text, syntax, read: () => true }
}

function numberField(letter: string, width: number): PatternField {
  const { part, min, max, of } = quantities[letter] as Quantity
  const century = width === 2 && letter.toLowerCase() === 'y' ? 2000 : 0
  const maxWidth = century > 0 ? 2 : Math.max(width, String(max).length)
  return {
    part,
    format: ({ local }) => pad(century > 0 ? of(local) % 100 : of(local), width),
    syntax: new RegExp(`\\d{${width},${maxWidth}}`, 'y'),
    read(text, { numbers }) {
      const value = century + Number(text)
      numbers[letter] = value
      return value >= min && value <= max
    },
  }
}

function textField(letter: string, names: readonly string[]): PatternField {
  const { part, min, of } = quantities[letter] as Quantity
  return {
    part,
    format: ({ local }) => names[of(local) - min] as string,
    syntax: new RegExp(names.join('|'), 'iy'),
    read(text, { numbers }) {
      numbers[letter] = min + names.findIndex((name) => name.toLowerCase() === text.toLowerCase())
      return true
    },
  }
}

function fractionField(width: number): PatternField {
  return {
    part: 'time',
    format: ({ local }) => pad(local.nanoOfSecond, 9).slice(0, width),
    syntax: new RegExp(`\\d{${width}}`, 'y'),
    read(text, { numbers }) {
      numbers['n'] = Number(text.padEnd(9, '0'))
      return true
    },
  }
}

function readZone(text: string, fields: ParsedFields): boolean {
  fields.zone = namedTimeZone(text)
  return true
}

/** An offset, a region, a name, or an id such as `Japan`. */
const zoneSyntax = new RegExp(
  String.raw`(?:UTC|GMT)?[+-]\d\d?(?::?\d\d)?|[a-z]+(?:/[\w+-]+){1,2}|(?:${zoneNameSyntax})(?![a-z])|[a-z]+`,
  'iy',
)

function zoneField(letter: string, width: number): PatternField {
  return {
    part: 'zone',
    format: ({ zone, epochMs }) =>
      letter === 'V' ? zone.id : zone.nameAt(epochMs, width > 3 ? 'long' : 'short'),
    syntax: zoneSyntax,
    read: readZone,
  }
}

function offsetField(letter: string, width: number): PatternField {
  const isLocalized = letter === 'O' || (letter === 'Z' && width === 4)
  const hasColon = isLocalized || width === 5 || (width === 3 && letter !== 'Z')
  const zeroText = isLocalized
    ? 'GMT'
    : letter === 'X' || (letter === 'Z' && width === 5)
      ? 'Z'
      : undefined
  const isShort = width === 1 && letter !== 'Z'
  return {
    part: 'zone',
    format({ local, epochMs }) {
      const offset = Math.trunc((local.ms - epochMs) / 60_000)
      if (offset === 0 && zeroText !== undefined) return zeroText
      const hours = pad(Math.floor(Math.abs(offset) / 60), isLocalized && isShort ? 1 : 2)
      const minutes = Math.abs(offset) % 60
      const rest = isShort && minutes === 0 ? '' : `${hasColon ? ':' : ''}${pad(minutes, 2)}`
      return `${isLocalized ? 'GMT' : ''}${offset < 0 ? '-' : '+'}${hours}${rest}`
    },
    syntax: /(?:GMT)?[+-]\d\d?(?::?\d\d)?|GMT|Z/iy,
    read: readZone,
  }
}
