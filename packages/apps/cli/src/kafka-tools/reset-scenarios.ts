/** The scenarios of `kafka-consumer-groups --reset-offsets` (KIP-122). Pure. */
import { clamp, max } from '@naru/base'
import { formatPartition, type OffsetReset, type Position, type TopicSelection } from '@naru/client'

export const scenarioOptions = {
  'to-earliest': 'flag',
  'to-latest': 'flag',
  'to-current': 'flag',
  'to-offset': 'value',
  'to-datetime': 'value',
  'by-duration': 'value',
  'shift-by': 'value',
} as const

/** Returns the new offsets. `plan` resolves a position in each of the selected partitions. */
export type Scenario = (plan: (to: Position) => Promise<OffsetReset[]>) => Promise<OffsetReset[]>

export function parseScenario(
  option: keyof typeof scenarioOptions,
  value: string,
  nowMs: number,
): Scenario {
  switch (option) {
    case 'to-earliest':
      return moveTo('earliest')
    case 'to-latest':
      return moveTo('latest')
    case 'to-offset':
      // A negative position would count from the end.
      return moveTo(max(parseOffset('--to-offset', value), 0n))
    case 'to-datetime':
      return moveToTime(parseDateTime(value))
    case 'by-duration':
      return moveToTime(nowMs - parseIsoDuration(value))
    case 'to-current':
      return async (plan) =>
        (await plan('latest')).map((reset) => ({ ...reset, after: reset.before ?? reset.after }))
    case 'shift-by':
      return shiftBy(parseOffset('--shift-by', value))
  }
}

/** Parses `orders` or `orders:0,1`. */
export function parseTopic(text: string): TopicSelection {
  const [, topic, numbers] = /^([^:]+)(?::(\d{1,9}(?:,\d{1,9})*))?$/.exec(text) ?? []
  if (topic === undefined) throw new Error(`--topic must be TOPIC or TOPIC:0,1,2, got ${text}`)
  if (numbers === undefined) return { topic }
  const distinct = new Set(numbers.split(',').map(Number))
  return { topic, partitions: Array.from(distinct, (partition) => ({ partition })) }
}

function parseOffset(option: string, text: string): bigint {
  const value = /^[+-]?\d{1,19}$/.test(text) ? BigInt(text) : undefined
  if (value !== undefined && value === BigInt.asIntN(64, value)) return value
  throw new Error(`${option} must be a 64-bit integer, got ${text}`)
}

function moveTo(position: Position): Scenario {
  return (plan) => plan(position)
}

/** In ListOffsets, negative timestamps have special meanings. */
function moveToTime(timeMs: number): Scenario {
  return moveTo({ timestamp: BigInt(Math.max(timeMs, 0)) })
}

function shiftBy(distance: bigint): Scenario {
  return async (plan) => {
    const starts = new Map(
      (await plan('earliest')).map((reset) => [formatPartition(reset), reset.after]),
    )
    return (await plan('latest')).map((reset) => {
      const name = formatPartition(reset)
      if (reset.before === undefined) {
        throw new Error(`Cannot shift the offset of ${name}, because the group has committed none`)
      }
      return {
        ...reset,
        after: clamp(reset.before + distance, starts.get(name) ?? 0n, reset.after),
      }
    })
  }
}

/** As in Kafka, a time without a zone is UTC. */
function parseDateTime(text: string): number {
  const [, date = '', time, hours, minutes = '00'] =
    /^(\d{4}-\d\d-\d\d)(T\d\d:\d\d:\d\d(?:\.\d{3})?)(?:Z|([+-]\d\d)(?::?(\d\d))?)?$/.exec(text) ??
    []
  const timeMs = Date.parse(`${date}${time}${hours === undefined ? 'Z' : `${hours}:${minutes}`}`)
  // `Date` takes February 30 for a day in March.
  if (!Number.isNaN(timeMs) && new Date(date).toISOString().startsWith(date)) return timeMs
  throw new Error(`--to-datetime must be a time such as 2026-01-31T12:00:00.000, got ${text}`)
}

/** Parses the ISO 8601 form `PnDTnHnMnS` into milliseconds. */
function parseIsoDuration(text: string): number {
  const match =
    /^P(?=.)(?:(\d{1,9})D)?(?:T(?=.)(?:(\d{1,9})H)?(?:(\d{1,9})M)?(?:(\d{1,9}(?:\.\d+)?)S)?)?$/i.exec(
      text,
    )
  if (match === null)
    throw new Error(`--by-duration must be a duration such as P1DT2H, got ${text}`)
  const unitsMs = [86_400_000, 3_600_000, 60_000, 1_000]
  return Math.round(
    unitsMs.reduce((sum, unit, index) => sum + unit * Number(match[index + 1] ?? 0), 0),
  )
}
