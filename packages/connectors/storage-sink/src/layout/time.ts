import { compileTimePattern, type TimePattern, timeZoneOf } from '@naru/data/internal'

const dayMs = 86_400_000

/**
 * Compiles the numeric fields of a Joda-Time pattern, such as `'year'=YYYY/'month'=MM`.
 * @throws RangeError for other fields, which depend on the locale or differ in java.time.
 */
function compileJodaPattern(pattern: string): TimePattern {
  const translated = pattern.replace(/'[^']*'|([A-Za-z[\]])\1*/g, (token) => {
    if (token.startsWith("'")) return token
    if (/^([Yy]+|MM?|[dHms]+)$/.test(token)) return token.replaceAll('Y', 'y')
    throw new RangeError(`Unsupported time field ${token}`)
  })
  return compileTimePattern(translated)
}

export const isTimePattern = (pattern: string) => succeeds(() => compileJodaPattern(pattern))
export const isTimeZone = (name: string) => succeeds(() => timeZoneOf(name))

/** Formats the start of the window of local time that contains a timestamp. */
export function timeWindows(pattern: string, durationMs: number, timeZone: string) {
  const compiled = compileJodaPattern(pattern)
  const zone = timeZoneOf(timeZone)
  // Time zone lookups are slow. Offsets change only at whole minutes.
  let cached = { minute: Number.NaN, offsetMs: 0, start: Number.NaN, text: '' }
  return (epochMs: number): string => {
    const minute = Math.floor(epochMs / 60_000)
    const offsetMs = minute === cached.minute ? cached.offsetMs : zone.offsetAt(epochMs)
    const start = floorTo(epochMs + offsetMs, durationMs)
    const text = start === cached.start ? cached.text : compiled.format(start)
    cached = { minute, offsetMs, start, text }
    return text
  }
}

/** The next multiple of `intervalMs` after the start of the local day. */
export function nextScheduledTime(nowMs: number, intervalMs: number, timeZone: string): number {
  const zone = timeZoneOf(timeZone)
  const midnight = zone.instantOf(floorTo(nowMs + zone.offsetAt(nowMs), dayMs))
  return midnight + floorTo(nowMs - midnight, intervalMs) + intervalMs
}

function floorTo(value: number, step: number): number {
  return Math.floor(value / step) * step
}

function succeeds(attempt: () => unknown): boolean {
  try {
    attempt()
    return true
  } catch {
    return false
  }
}
