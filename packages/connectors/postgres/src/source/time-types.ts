/** The time types that only PostgreSQL has. Sessions use UTC and the ISO styles. */

import { DataError } from '@naru/connect-api'
import { type ColumnType, namedString, parseTime, primitiveTypes } from '@naru/relational'
import type { SourceConfig } from './source-config.ts'

const microsPerDay = 86_400e6

export function formatZonedTimestamp(text: string, precision: number): string {
  const match = /^(\d+)(-\d\d-\d\d) ([\d:]+)\.?(\d*)\+00( BC)?$/.exec(text)
  if (match === null) {
    if (/^-?infinity$/.test(text)) return text
    // A column's default keeps the text of its former type, such as a time without a zone.
    throw new Error(`${text} is not a timestamp in UTC`)
  }
  const [, digits = '', monthAndDay, time, fraction = '', isBc] = match
  const number = isBc ? 1 - Number(digits) : Number(digits)
  const sign = number < 0 ? '-' : number > 9999 ? '+' : ''
  const year = sign + String(Math.abs(number)).padStart(4, '0')
  const decimals = precision === 0 ? '' : `.${fraction.padEnd(precision, '0')}`
  return `${year}${monthAndDay}T${time}${decimals}Z`
}

const zonedTimeName = 'io.debezium.time.ZonedTime'

/** Keeps the offset, which is part of the value: 12:00+01 does not equal 11:00+00. */
export const offsetTime = namedString(zonedTimeName, (text) =>
  text.replace(/[+-]\d\d$/, (offset) => (offset === '+00' ? 'Z' : `${offset}:00`)),
)

/** Normalized to UTC, as in Debezium. A key must keep the bytes that existing topics have. */
export const zonedTime = namedString(zonedTimeName, (text) => {
  const [time = '', sign, zone] = text.split(/([+-])/)
  const offset = parseTime(`${zone}:00:00`.slice(0, 8)) * (sign === '-' ? -1 : 1)
  const micros = (parseTime(time) - offset + microsPerDay) % microsPerDay
  const parts = [micros / 3600e6, (micros / 60e6) % 60, (micros / 1e6) % 60]
  const whole = parts.map((part) => String(Math.floor(part)).padStart(2, '0')).join(':')
  return `${whole}${/\.\d+/.exec(time)?.[0] ?? ''}Z`
})

const intervalPattern =
  /^P(?:(-?\d+)Y)?(?:(-?\d+)M)?(?:(-?\d+)D)?(?:T(?:(-?\d+)H)?(?:(-?\d+)M)?(?:(-?[\d.]+)S)?)?$/
/** A year has 365.25 days, and a month is a twelfth of it. */
const secondsPerUnit = [31_557_600n, 2_629_800n, 86_400n, 3600n, 60n]

export const microDuration = 'io.debezium.time.MicroDuration'

/** Years, months, days, hours, minutes and seconds. */
function fieldsOf(text: string): string[] {
  const match = intervalPattern.exec(text)
  if (match === null) throw new Error(`${text} is not a finite interval`)
  return match.slice(1).map((field) => field ?? '0')
}

const isoInterval = namedString('io.debezium.time.Interval', (text) => {
  if (text.endsWith('infinity')) return text
  const [years, months, days, hours, minutes, seconds] = fieldsOf(text)
  return `P${years}Y${months}M${days}DT${hours}H${minutes}M${seconds}S`
})

/** @param wasNumeric Whether the column's topic has microseconds already. */
export function intervalType(config: SourceConfig, wasNumeric: boolean): ColumnType {
  const mode = config['interval.handling.mode']
  if (mode === 'string' || (mode === '' && !wasNumeric)) return isoInterval
  return {
    schema: { ...primitiveTypes.int64.schema, name: microDuration, version: 1 },
    convert(text) {
      if (mode === '' && !text.startsWith('PT')) {
        throw new DataError(`the topic has intervals as microseconds, which cannot hold ${text}`, {
          hint: 'Set interval.handling.mode to string, or to numeric to accept approximate values.',
        })
      }
      const fields = fieldsOf(text)
      const whole = secondsPerUnit.reduce(
        (sum, unit, at) => sum + unit * BigInt(fields[at] ?? 0),
        0n,
      )
      return whole * 1_000_000n + BigInt(Math.round(Number(fields[5]) * 1e6))
    },
  }
}
