/** The outbox pattern on a collection: `EventRouter`, for the document in an event. */
import {
  type ConfigKeys,
  ConnectError,
  type ConnectorKey,
  type ConnectRecord,
} from '@naru/connect-api'
import { type SchemaAndValue, stringifyJson } from '@naru/data'
import {
  type Bson,
  bsonField,
  debeziumLayout,
  isBson,
  scalarToData,
  schemaCache,
  stringifyExtendedJson,
  structToData,
} from '@naru/data/internal'
import { transformation } from '../plugin.ts'
import { valueAt } from '../structs.ts'
import { documentAt, toData } from './document-structs.ts'
import { isEnvelope } from './envelope.ts'
import { eventRouter } from './event-router.ts'

const ownName = (name: string) => name.replace(/^table\./, 'collection.')

const orderKey = 'naru.snapshot.order.check'

const routerKeys: ConfigKeys = Object.fromEntries(
  Object.entries(eventRouter.keys).map(([name, key]): [string, ConnectorKey] => [
    ownName(name),
    name === 'table.field.event.id' ? { ...key, default: '_id' } : key,
  ]),
)

const keys: ConfigKeys = {
  ...routerKeys,
  [orderKey]: {
    type: 'boolean',
    default: 'true',
    documentation:
      'Whether to fail at a snapshot whose order of `_id` may not be that of its messages.',
  },
}

export const mongoEventRouter = transformation(
  'io.debezium.connector.mongodb.transforms.outbox.MongoEventRouter',
  keys,
  (own, context) => {
    const config = Object.fromEntries(
      Object.keys(eventRouter.keys).map((name) => [name, own[ownName(name)]]),
    )
    const route = eventRouter.create({ ...config, 'table.expand.json.payload': false }, context)
    const placed = config['table.fields.additional.placement'] as readonly string[]
    const payloadName = config['table.field.event.payload']
    const names = new Set([
      ...['id', 'key', 'payload', 'timestamp'].map((part) => config[`table.field.event.${part}`]),
      config['route.by.field'],
      ...placed.map((spec) => spec.split(':')[0]),
    ] as string[])
    const dataOf = (name: string, value: Bson) => {
      const isNested = Array.isArray(value) || isBson('document', value)
      const isText = name === payloadName && isNested && !config['table.expand.json.payload']
      return toData(isText ? stringifyExtendedJson(value, 'typed', layout) : value, undefined)
    }
    const reuse = schemaCache()
    const withRow = (event: SchemaAndValue): SchemaAndValue => {
      const document = documentAt(event, 'after')
      const row = [...names].map(
        (name) => [name, dataOf(name, bsonField(document, name) ?? null)] as const,
      )
      const time = valueAt(event.value, ['ts_ms']) as number | bigint | null
      const { schema, value } = structToData(
        [
          ['op', scalarToData(String(valueAt(event.value, ['op'])))],
          ['ts_ms', scalarToData(time === null ? null : { type: 'int64', value: BigInt(time) })],
          ['after', structToData(row)],
        ],
        'outbox.Envelope',
      )
      return { schema: reuse(schema), value }
    }
    const checkOrder = orderCheck()
    return (record) => {
      const event = record.value
      if (!isEnvelope(event)) return route(record)
      const message = route({ ...record, value: withRow(event) })
      if (message !== null && own[orderKey] && valueAt(event.value, ['op']) === 'r')
        checkOrder(record.topic, bsonField(documentAt(event, 'after'), '_id'), message)
      return message
    }
  },
)

/**
 * A snapshot reads a collection in the order of `_id`. A number follows the inserts. An ObjectId
 * consists of a second, a process and a counter, so it does not order two processes in one second.
 */
function orderCheck(): (outbox: string, id: Bson | undefined, message: ConnectRecord) => void {
  let second = ''
  /** By topic and key, the process that wrote a message in that second. */
  const writers = new Map<string, string>()
  const isOrdered = (id: Bson | undefined, { topic, key }: ConnectRecord) => {
    if (isBson('int32', id) || isBson('int64', id) || isBson('double', id)) return true
    if (!isBson('objectId', id)) return false
    if (!id.value.startsWith(second)) writers.clear()
    second = id.value.slice(0, 8)
    const writer = id.value.slice(8, 18)
    return writers.getOrInsert(`${topic} ${stringifyJson(key.value)}`, writer) === writer
  }
  return (outbox, id, message) => {
    if (isOrdered(id, message)) return
    throw new ConnectError(
      `The outbox of ${outbox} has messages whose _id does not give their order`,
      {
        hint: `Set the transform's ${orderKey}=false to send the existing messages in the order of _id.`,
      },
    )
  }
}

const layout = { ...debeziumLayout, comma: ', ' }
