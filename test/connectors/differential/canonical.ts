/** Gives equal values the same text, whichever system has printed them. */

type Scalar = keyof typeof scalars
export type Kind = Scalar | readonly [item: Kind]

const scalars = {
  text: (text: string) => text,
  boolean: (text: string) => String({ t: true, 1: true, f: false, 0: false }[text] ?? text),
  number: exactNumber,
  float32: (text: string) => float(text, Math.fround),
  float64: (text: string) => float(text, Number),
  /** In a JSON array, bytes are Base64. */
  bytes: (text: string) =>
    text.startsWith('\\x')
      ? text.toLowerCase()
      : `\\x${Buffer.from(text, 'base64').toString('hex')}`,
  /** A date or a timestamp. */
  instant,
  time: (text: string) => (text.startsWith('@') ? text : `@${microsOf(text) ?? text}`),
  interval,
  json: (text: string) => printJson(parseJson(text)),
}

/** Text that is no value of the kind stays distinct from every value. */
export function canonical(kind: Kind, text: string | null): string {
  if (text === null) return 'NULL'
  try {
    if (typeof kind === 'string') return JSON.stringify(scalars[kind](text))
    return `[${itemsOf(text).map((item) => canonical(kind[0], item))}]`
  } catch {
    return `invalid ${JSON.stringify(text)}`
  }
}

function exactNumber(text: string): string {
  const match = /^(-?)\$?([\d,]+)(?:\.(\d*))?(?:e([+-]?\d+))?$/i.exec(text)
  if (match === null) return text
  const [, sign, whole = '', fraction = '', exponent = '0'] = match
  const digits = (whole.replaceAll(',', '') + fraction).replace(/^0+/, '')
  const significant = digits.replace(/0+$/, '')
  const power = Number(exponent) - fraction.length + digits.length - significant.length
  return significant === '' ? '0' : `${sign}${significant}${power === 0 ? '' : `e${power}`}`
}

function float(text: string, round: (value: number) => number): string {
  const value = round(Number(text.replace(/inf$/, 'Infinity')))
  if (text === '' || Number.isNaN(value)) return text.toLowerCase()
  return Object.is(value, -0) ? '-0' : String(value)
}

function microsOf(time: string): bigint | undefined {
  const [, sign, hours, minutes, seconds, fraction = ''] =
    /^(-?)(\d+):(\d\d):(\d\d)(?:\.(\d{1,6}))?$/.exec(time) ?? []
  if (hours === undefined) return undefined
  const whole = (Number(hours) * 60 + Number(minutes)) * 60 + Number(seconds)
  return (BigInt(whole) * 1_000_000n + BigInt(fraction.padEnd(6, '0'))) * (sign ? -1n : 1n)
}

const postgresInterval = /^(?:(\S+) years? ?)?(?:(\S+) mons? ?)?(?:(\S+) days? ?)?\+?(\S+)?$/
const isoInterval = /^P(-?\d+)Y(-?\d+)M(-?\d+)DT(-?\d+)H(-?\d+)M(-?)(\d+(?:\.\d+)?)S$/

/** Months, days and microseconds, none of which converts into another. */
function interval(text: string): string {
  const iso = isoInterval.exec(text)
  const [, years = 0, months = 0, days = 0, time = '0:00:00'] =
    iso ?? (postgresInterval.exec(text) as RegExpExecArray)
  const [minutes = '', sign, seconds = ''] = iso?.slice(5) ?? []
  const micros = iso
    ? (BigInt(time) * 60n + BigInt(minutes)) * 60_000_000n +
      (microsOf(`${sign}0:00:${seconds.replace(/^\d(?!\d)/, '0$&')}`) as bigint)
    : microsOf(time)
  if (micros === undefined || text === '') return text
  return `${BigInt(years) * 12n + BigInt(months)} months ${BigInt(days)} days ${micros} µs`
}

const microsPerDay = 86_400_000_000n
const icebergInfinities = new Set(
  [2n ** 63n - 1n, -(2n ** 63n), 2_146_033_979n * microsPerDay, -2_147_472_691n * microsPerDay].map(
    (micros) => `@${micros}`,
  ),
)

/** `@` and the microseconds since 1970, which is how the Iceberg reader prints them. */
function instant(text: string): string {
  if (icebergInfinities.has(text)) return text.startsWith('@-') ? '-infinity' : 'infinity'
  const [, year, month, day, time = '00:00:00', era] =
    /^(\d+)-(\d\d)-(\d\d)(?:[ T]([\d:.]+)(?:\+00|Z)?)?( BC)?$/.exec(text) ?? []
  const date = new Date(0)
  const fullYear = era ? 1 - Number(year) : Number(year)
  // The calendar repeats every 400 years, and a `Date` ends before PostgreSQL's dates do.
  date.setUTCFullYear(fullYear % 400, Number(month) - 1, Number(day))
  const micros = microsOf(time)
  if (micros === undefined || date.getUTCDate() !== Number(day)) return text
  const cycles = BigInt(Math.trunc(fullYear / 400)) * 146_097n * microsPerDay
  return `@${cycles + BigInt(date.getTime()) * 1000n + micros}`
}

/** A JSON number, as it was written. */
class Numeral {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

const parseJson = (text: string): unknown =>
  JSON.parse(text, (_, value, context?: { source: string }) =>
    typeof value === 'number' ? new Numeral(context?.source as string) : value,
  )

function printJson(value: unknown): string {
  if (value instanceof Numeral) return exactNumber(value.text)
  if (Array.isArray(value)) return `[${value.map(printJson)}]`
  if (typeof value !== 'object' || value === null) return JSON.stringify(value)
  const members = Object.entries(value).map(([k, v]) => `${JSON.stringify(k)}:${printJson(v)}`)
  return `{${members.sort()}}`
}

/** The items of a PostgreSQL or a JSON array. */
function itemsOf(text: string): (string | null)[] {
  if (/^\{(?!\{)/.test(text)) {
    return [...text.matchAll(/"((?:[^"\\]|\\.)*)"|[^,{}]+/gs)].map(([item, quoted]) =>
      item === 'NULL' ? null : (quoted?.replace(/\\(.)/gs, '$1') ?? item),
    )
  }
  return (parseJson(text) as unknown[]).map((item) => {
    if (item === null || typeof item === 'string') return item
    return item instanceof Numeral ? item.text : printJson(item)
  })
}
