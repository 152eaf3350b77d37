/** The outbox pattern: each row inserted into an outbox table becomes a domain event. */
import { type ConfigOf, ConnectError, DataError } from '@naru/connect-api'
import {
  type DataSchema,
  nullData,
  parseJson,
  type SchemaAndValue,
  Temporal,
  withInferredSchema,
} from '@naru/data'
import {
  countUnitOf,
  displayText,
  floorDivide,
  memoize,
  nanosOf,
  nanosPerUnit,
} from '@naru/data/internal'
import { transformation } from '../plugin.ts'
import { compileRegex, compileRewrite } from '../regex.ts'
import { schemaAt, valueAt } from '../structs.ts'
import { dataAt, isEnvelope } from './envelope.ts'

const column = <const Name extends string>(name: Name, documentation: string) =>
  ({ type: 'string', default: name, documentation }) as const

const keys = {
  'table.field.event.id': column('id', 'The column for the header `id`.'),
  'table.field.event.key': column('aggregateid', 'The column for the key.'),
  'table.field.event.payload': column('payload', 'The column for the value.'),
  'table.field.event.timestamp': column('', 'The column for the timestamp; by default `ts_ms`.'),
  'table.fields.additional.placement': {
    type: 'list',
    default: '',
    format: {
      pattern: /^([^:,]+:(header|envelope|partition)(:[^:,]+)?(,|$))*$/,
      description:
        'a list of column:header, column:envelope or column:partition, with an optional :alias',
    },
    documentation: 'More columns, as `column:header|envelope|partition[:alias]`.',
  },
  'table.expand.json.payload': {
    type: 'boolean',
    default: 'false',
    documentation: 'Whether a payload of JSON text becomes a struct.',
  },
  'table.op.invalid.behavior': {
    type: 'string',
    default: 'warn',
    oneOf: ['warn', 'error', 'fatal'],
    documentation:
      'Whether an update of the table is logged and skipped, or with `fatal` fails the task.',
  },
  'route.by.field': column('aggregatetype', 'The column from which the topic is derived.'),
  'route.topic.regex': {
    type: 'string',
    default: '(?<routedByValue>.*)',
    documentation: 'A regular expression for the value of that column.',
  },
  'route.topic.replacement': {
    type: 'string',
    default: `outbox.event.\${routedByValue}`,
    documentation: 'The topic.',
  },
  'route.tombstone.on.empty.payload': {
    type: 'boolean',
    default: 'false',
    documentation: 'Whether an empty payload becomes a tombstone.',
  },
} as const

type Config = ConfigOf<typeof keys>
/** Gets a fixed phrase, because the parser's errors can quote the payload. */
type OnUnexpanded = (reason: string) => void

const maxLoggedTopics = 1000

function columnsIn(config: Config, placement: string): { name: string; alias: string }[] {
  return config['table.fields.additional.placement'].flatMap((spec) => {
    const [name = '', where, alias = name] = spec.split(':')
    return where === placement ? { name, alias } : []
  })
}

export const eventRouter = transformation(
  'io.debezium.transforms.outbox.EventRouter',
  keys,
  (config, { logger }) => {
    const regex = compileRegex('route.topic.regex', config['route.topic.regex'])
    const topicOf = compileRewrite(
      regex,
      'route.topic.replacement',
      config['route.topic.replacement'],
    )
    const headers = [
      { name: config['table.field.event.id'], alias: 'id' },
      ...columnsIn(config, 'header'),
    ]
    const [partitionColumn] = columnsIn(config, 'partition')
    const timestampColumn = config['table.field.event.timestamp']
    const valueOfRow = valueBuilder(config)
    const unexpanded = new Set<string>()
    const onUnexpanded = (topic: string, reason: string) => {
      if (unexpanded.has(topic) || unexpanded.size >= maxLoggedTopics) return
      unexpanded.add(topic)
      logger.warn('outbox-payload-not-expanded', { topic, reason })
    }
    return (record) => {
      const event = record.value
      if (event.value === null) return null
      if (!isEnvelope(event)) return record
      const op = valueAt(event.value, ['op'])
      if (op === 'u') {
        const behavior = config['table.op.invalid.behavior']
        const message = `A row of the outbox table of ${record.topic} was updated`
        if (behavior === 'fatal')
          throw new ConnectError(message, { hint: 'Only insert and delete' })
        logger[behavior](message)
      }
      if (op !== 'c' && op !== 'r') return null
      // A source that reads old rows again says whether their messages have been sent.
      const reread = record.headers?.findLast(({ key }) => key === '__naru.reread')
      if (reread !== undefined && reread.value !== 'new') return null
      const row = dataAt(event, ['after'])
      const route = dataAt(row, [config['route.by.field']])
      if (route.value === null) throw new DataError(`Column ${config['route.by.field']} is null`)
      const partition = partitionColumn && dataAt(row, [partitionColumn.name]).value
      const added = headers.map(({ name, alias }) => ({ ...dataAt(row, [name]), key: alias }))
      const time =
        timestampColumn === '' ? dataAt(event, ['ts_ms']) : dataAt(row, [timestampColumn])
      // A message outlives its row. With the table's version, a sink would delete the messages
      // when the outbox is truncated, and omit those that a reload seems to replace.
      const kept = record.headers?.filter((it) => it.key !== '__naru.table' && it !== reread) ?? []
      const topic = topicOf(displayText(route))
      return {
        ...record,
        topic,
        partition: (partition ?? null) === null ? undefined : Number(partition),
        key: dataAt(row, [config['table.field.event.key']]),
        value: valueOfRow(row, (reason) => onUnexpanded(topic, reason)),
        timestamp: epochMsOf(time) ?? record.timestamp,
        headers: [...kept, ...added],
      }
    }
  },
)

function valueBuilder(
  config: Config,
): (row: SchemaAndValue, onUnexpanded: OnUnexpanded) => SchemaAndValue {
  const extras = columnsIn(config, 'envelope')
  const schemaOf = memoize((row: DataSchema) =>
    memoize(
      (payload: DataSchema): DataSchema => ({
        type: 'struct',
        fields: [
          { name: 'payload', schema: payload },
          ...extras.map(({ name, alias }) => ({ name: alias, schema: schemaAt(row, [name]) })),
        ],
      }),
    ),
  )
  return (row, onUnexpanded) => {
    const stored = dataAt(row, [config['table.field.event.payload']])
    if (config['route.tombstone.on.empty.payload'] && (stored.value ?? '') === '') return nullData
    const payload = config['table.expand.json.payload'] ? expand(stored, onUnexpanded) : stored
    if (extras.length === 0) return payload
    const members = extras.map(({ name, alias }) => [alias, valueAt(row.value, [name])])
    return {
      schema: row.schema && payload.schema && schemaOf(row.schema)(payload.schema),
      value: { payload: payload.value, ...Object.fromEntries(members) },
    }
  }
}

/** As in Debezium, a payload that cannot be expanded stays text, so that no message is lost. */
function expand(payload: SchemaAndValue, onUnexpanded: OnUnexpanded): SchemaAndValue {
  if (typeof payload.value !== 'string') return payload
  let reason = 'it is not JSON'
  try {
    const value = parseJson(payload.value)
    reason = 'no schema fits it, as with an array of mixed types'
    return payload.schema === null ? { schema: null, value } : withInferredSchema(value)
  } catch {
    onUnexpanded(reason)
    return payload
  }
}

function epochMsOf({ schema, value }: SchemaAndValue): number | undefined {
  if (value === null) return undefined
  const time = schema && countUnitOf(schema)
  if (time) return Number(floorDivide(nanosOf(time, value), nanosPerUnit.millis))
  if (typeof value === 'number' || typeof value === 'bigint') return Number(value)
  return Temporal.Instant.from(String(value)).epochMilliseconds
}
