import { Temporal } from '@naru/serdes'

export interface TimeZone {
  readonly id: string
  /** The milliseconds by which local time is ahead of UTC at an instant. */
  offsetAt(epochMs: number): number
  /** The instant of a local time, given as if it were UTC. Gaps resolve as in java.time. */
  instantOf(localMs: number): number
  /** The zone's name at a time, such as `PDT` or `Pacific Daylight Time`. */
  nameAt(epochMs: number, style: 'short' | 'long'): string
}

export const utc = fixedZone('UTC', 0)

/** The abbreviations that `nameAt` produces and the time zone database lacks or redefines. */
const abbreviations: Readonly<Record<string, number>> = {
  EST: -5,
  EDT: -4,
  CST: -6,
  CDT: -5,
  MST: -7,
  MDT: -6,
  PST: -8,
  PDT: -7,
  AKST: -9,
  AKDT: -8,
  CEST: 2,
}

/**
 * Returns the zone of a region such as `Europe/Oslo`, or an offset such as `Z`, `+0200` or
 * `UTC-05:00`.
 *
 * @throws RangeError if the id is neither.
 */
export function timeZoneOf(id: string): TimeZone {
  const match = /^(?:Z|(?:UTC?|GMT)?(?:([+-])(\d\d?)(?::?([0-5]\d))?)?)$/i.exec(id)
  const [, sign, hours = 0, minutes = 0] = match ?? []
  if (match !== null && id !== '' && Number(hours) <= 18) {
    return fixedZone(id, (Number(hours) * 60 + Number(minutes)) * (sign === '-' ? -60_000 : 60_000))
  }
  try {
    return regionZone(Temporal.Instant.fromEpochMilliseconds(0).toZonedDateTimeISO(id).timeZoneId)
  } catch (cause) {
    throw new RangeError(`Unknown time zone '${id.slice(0, 100)}'`, { cause })
  }
}

/** Like `timeZoneOf`, but also accepts common abbreviations. */
export function namedTimeZone(name: string): TimeZone {
  const hours = abbreviations[name.toUpperCase()]
  return hours === undefined ? timeZoneOf(name) : fixedZone(name, hours * 3_600_000)
}

function fixedZone(id: string, offsetMs: number): TimeZone {
  return {
    id,
    offsetAt: () => offsetMs,
    instantOf: (localMs) => localMs - offsetMs,
    nameAt: () => id,
  }
}

function regionZone(timeZone: string): TimeZone {
  const instant = (millis: number) => Temporal.Instant.fromEpochMilliseconds(millis)
  const formats: Partial<Record<string, Intl.DateTimeFormat>> = {}
  return {
    id: timeZone,
    offsetAt: (epochMs) => instant(epochMs).toZonedDateTimeISO(timeZone).offsetNanoseconds / 1e6,
    instantOf: (localMs) =>
      instant(localMs).toZonedDateTimeISO('UTC').toPlainDateTime().toZonedDateTime(timeZone)
        .epochMilliseconds,
    nameAt(epochMs, timeZoneName) {
      formats[timeZoneName] ??= new Intl.DateTimeFormat('en-US', { timeZone, timeZoneName })
      return formats[timeZoneName].formatToParts(epochMs).at(-1)?.value ?? timeZone
    },
  }
}
