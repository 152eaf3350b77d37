/** Moves the times in change events to a time zone. */
import { DataError } from '@naru/connect-api'
import { type DataSchema, Temporal, type Value } from '@naru/data'
import {
  nanosOf,
  nanosPerUnit,
  semanticTimeOf,
  setOwn,
  type TimeZone,
  timeZoneOf,
} from '@naru/data/internal'
import { OptionError, parseOption, transformation } from '../plugin.ts'
import { fieldValue, requireStruct, requireStructSchema, schemaAt, valueAt } from '../structs.ts'
import { isEnvelope } from './envelope.ts'

const rules = (documentation: string) =>
  ({
    type: 'list',
    default: '',
    format: {
      pattern: /^([^:,]+(:[^:,]+){1,2}(,|$))*$/,
      description: 'a list of source:TABLE[:FIELD], topic:TOPIC[:FIELD] or TABLE:FIELD',
    },
    documentation,
  }) as const

const keys = {
  'converted.timezone': {
    type: 'string',
    documentation: 'A region such as `Europe/Oslo`, or an offset such as `+05:30`.',
  },
  'include.list': rules(
    'The only times to convert, each as `source:TABLE[:FIELD]`, `topic:TOPIC[:FIELD]` or `TABLE:FIELD`.',
  ),
  'exclude.list': rules('The times to leave unchanged, in the same form.'),
} as const

interface Rule {
  readonly kind: 'source' | 'topic'
  readonly name: string
  /** A column, optionally after `before.` or `after.`. Undefined for all. */
  readonly field: string | undefined
}

function parseRule(key: string, text: string): Rule {
  const parts = text.split(':')
  const hasKind = parts[0] === 'source' || parts[0] === 'topic'
  const [name = '', field, ...rest] = hasKind ? parts.slice(1) : parts
  if (rest.length > 0 || field?.startsWith('source.')) {
    throw new OptionError(key, `must name tables, topics and their columns, got ${text}`)
  }
  return { kind: parts[0] === 'topic' ? 'topic' : 'source', name, field }
}

export const timezoneConverter = transformation(
  'io.debezium.transforms.TimezoneConverter',
  keys,
  (config) => {
    const zone = parseOption('converted.timezone', () => timeZoneOf(config['converted.timezone']))
    const includes = config['include.list'].length > 0
    if (includes && config['exclude.list'].length > 0) {
      throw new OptionError('exclude.list', 'cannot be combined with include.list')
    }
    const key = includes ? 'include.list' : 'exclude.list'
    const all = config[key].map((text) => parseRule(key, text))
    return (record) => {
      const { schema, value } = record.value
      if (value === null || !isEnvelope(record.value)) return record
      if (schema === null) throw new DataError('Only a schema shows which columns are times')
      const table = valueAt(value, ['source', 'table'])
      const matching = all.filter(
        ({ kind, name }) => name === (kind === 'topic' ? record.topic : table),
      )
      const event = { ...requireStruct(value) }
      for (const image of ['before', 'after']) {
        if (fieldValue(event, image) === null) continue
        const row = { ...requireStruct(fieldValue(event, image)) }
        for (const { name, schema: column } of requireStructSchema(schemaAt(schema, [image]))
          .fields) {
          const isListed = matching.some(({ field = name }) =>
            [name, `${image}.${name}`].includes(field),
          )
          const cell = fieldValue(row, name)
          if (cell !== null && isListed === includes) setOwn(row, name, convert(cell, column, zone))
        }
        event[image] = row
      }
      return { ...record, value: { schema, value: event } }
    }
  },
)

function convert(value: Value, schema: DataSchema, zone: TimeZone): Value {
  if (schema.type === 'timestamp') {
    const localMs = (value as Temporal.Instant).epochMilliseconds
    return (value as Temporal.Instant).add({ milliseconds: zone.instantOf(localMs) - localMs })
  }
  const time = semanticTimeOf(schema)
  if (time !== undefined) {
    if (time.unit === 'days' || time.isTimeOfDay || time.infinities?.includes(value)) return value
    if (time.isInstant) return typeof value === 'string' ? atZone(value, zone) : value
    const localMs = new Temporal.Instant(nanosOf(time, value)).epochMilliseconds
    const shiftNanos = BigInt(zone.instantOf(localMs) - localMs) * nanosPerUnit.millis
    return (value as bigint) + shiftNanos / nanosPerUnit[time.unit]
  }
  // Without a date, the offset of a region is unknown.
  const isConvertible = schema.name === 'io.debezium.time.ZonedTime' && !zone.id.includes('/')
  return isConvertible ? atZone(`2000-01-02T${value}`, zone).replace(/^.*T/, '') : value
}

/** Keeps the instant, and the number of fraction digits. */
function atZone(text: string, zone: TimeZone): string {
  const instant = Temporal.Instant.from(text)
  const minutes = Math.round(zone.offsetAt(instant.epochMilliseconds) / 60_000)
  const clock = new Temporal.PlainTime().add({ minutes: Math.abs(minutes) })
  const offset = `${minutes < 0 ? '-' : '+'}${clock.toString({ smallestUnit: 'minute' })}`
  const digits = (/\.(\d+)/.exec(text)?.[1]?.length ?? 0) as 0
  return instant.toString({
    fractionalSecondDigits: digits,
    ...(minutes !== 0 && { timeZone: offset }),
  })
}
