/** Parses `FROM` or `FROM:UNTIL`, in offsets or times, as Redpanda's rpk does. */
import { usageError } from '@naru/cli-kit'
import type { Position } from '@naru/client'
import { parseDuration } from '@naru/model'

export interface OffsetRange {
  readonly from: Position
  /** Exclusive. If undefined, the consumer follows the log. */
  readonly until?: Position
}

export const offsetGrammar = `  start, end         the log start offset; the end of the log
  +10, -10           10 records after the start; 10 records before the end
  100, 100:200       from offset 100; offsets 100 to 199
  :100, :end         from the start up to offset 99; up to the current end
  @TIME, @TIME:TIME  from a timestamp; between two timestamps (end exclusive)
  TIME is 2026-01-31, 2026-01-31T12:00:00Z (UTC, or with an offset), -10m (10 minutes ago), or epoch
  seconds or milliseconds. The upper bound may also be end, or a duration such as 1h.
  Offsets apply to each partition. A range never waits for new records.
  A range or --exit ends at an open transaction, with a warning. If unread records are deleted, the
  command fails; a group, or a range that begins before the log, warns and continues.`

const maxOffset = 2n ** 63n - 1n

/** Returns undefined for invalid input. */
export function parseOffsetRange(text: string, nowMs: number): OffsetRange | undefined {
  const from = parseFrom(text, nowMs)
  if (from !== undefined) return { from }
  // Timestamps contain colons too, so try each colon until both sides parse.
  for (let colon = text.indexOf(':'); colon >= 0; colon = text.indexOf(':', colon + 1)) {
    const range = parseBounds(text.slice(0, colon), text.slice(colon + 1), nowMs)
    if (range !== undefined) return range
  }
  return undefined
}

/** Parses a single position. Times need no `@` (`-1h`, `2026-01-31`). Undefined if invalid. */
export function parsePosition(text: string, nowMs: number): Position | undefined {
  return parseFrom(text, nowMs) ?? timestamp(parseTime(text, nowMs))
}

function parseBounds(left: string, right: string, nowMs: number): OffsetRange | undefined {
  const from = left === '' || left === '@' ? 'earliest' : parseFrom(left, nowMs)
  if (from === undefined) return undefined
  if (right === '') return left === '' || left === '@' ? undefined : { from }
  const until = parseUntil(right, { isTime: left.startsWith('@'), from, nowMs })
  if (until === undefined || isEmptyRange(from, until)) return undefined
  return { from, until }
}

function parseFrom(text: string, nowMs: number): Position | undefined {
  if (text === 'start' || text === 'earliest' || text === 'beginning') return 'earliest'
  if (text === 'end' || text === 'latest') return 'latest'
  if (text.startsWith('@')) return timestamp(parseTime(text.slice(1), nowMs))
  if (!/^[+-]?\d{1,19}$/.test(text)) return undefined
  const count = BigInt(text.replace(/^\+/, ''))
  if (count > maxOffset) return undefined
  if (text.startsWith('+')) return { afterStart: count }
  return text.startsWith('-') && count === 0n ? 'latest' : count
}

function parseUntil(
  text: string,
  { isTime, from, nowMs }: { isTime: boolean; from: Position; nowMs: number },
): Position | undefined {
  if (text === 'end') return 'latest'
  if (!isTime && !text.startsWith('@')) return /^\d{1,18}$/.test(text) ? BigInt(text) : undefined
  const time = text.replace(/^@/, '')
  const span = parseDuration(time)
  if (span === undefined) return timestamp(parseTime(time, nowMs))
  const isSpan = typeof from === 'object' && 'timestamp' in from
  return isSpan ? { timestamp: from.timestamp + BigInt(span) } : undefined
}

function timestamp(ms: number | undefined): Position | undefined {
  return ms === undefined ? undefined : { timestamp: BigInt(ms) }
}

function parseTime(text: string, nowMs: number): number | undefined {
  const ago = text.startsWith('-') ? parseDuration(text.slice(1)) : undefined
  if (ago !== undefined) return nowMs - ago
  if (/^\d{13}$/.test(text)) return Number(text)
  if (/^\d{10}$/.test(text)) return Number(text) * 1000
  const match =
    /^(\d{4}-\d{2}-\d{2})(T\d{2}:\d{2}(:\d{2}(\.\d{1,9})?)?)?(Z|[+-]\d{2}:\d{2})?$/.exec(text)
  if (match === null) return undefined
  const [, date = '', clock = 'T00:00', , , zone = 'Z'] = match
  const ms = Date.parse(`${date}${clock}${zone}`)
  // Date.parse reads February 31 as a day in March.
  const isValidDate = new Date(`${date}T00:00Z`).getUTCDate() === Number(date.slice(8))
  return Number.isNaN(ms) || !isValidDate ? undefined : ms
}

function isEmptyRange(from: Position, until: Position): boolean {
  if (typeof from === 'bigint' && typeof until === 'bigint') return from >= 0n && until <= from
  const times = [from, until].map((position) => {
    return typeof position === 'object' && 'timestamp' in position ? position.timestamp : undefined
  })
  return times[0] !== undefined && times[1] !== undefined && times[1] <= times[0]
}

/** Parses the value of an option such as `--to`. */
export function position(flag: string): (text: string) => Position {
  return (text) => {
    const parsed = parsePosition(text, Date.now())
    if (parsed !== undefined) return parsed
    throw usageError(
      `${flag} must be a position such as earliest, latest, 100, -1h or 2026-01-31, got "${text}"`,
    )
  }
}
