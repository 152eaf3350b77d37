import { type ConnectRecord, DataError } from '@naru/connect-api'
import { type DataSchema, nullData, type SchemaAndValue, schemasEqual } from '@naru/data'
import { BSON, type Document } from 'mongodb'
import { parseNamespaceMap, type SourceConfig } from './config.ts'
import { jsonFormatters, withSchema } from './formats.ts'

/** Returns undefined for an event that is not published, and throws `DataError`. */
export function recordMapper(config: SourceConfig): (event: Document) => ConnectRecord | undefined {
  const topicOf = topicMapper(config)
  const encodeKey = encoder(config['output.format.key'], config)
  const encodeValue = encoder(config['output.format.value'], config)
  const hasTombstones = config['publish.full.document.only.tombstone.on.delete']
  return (event) => {
    const { _id, operationType, ns, documentKey, fullDocument } = event
    const value = config['publish.full.document.only'] ? fullDocument : event
    const isTombstone = hasTombstones && operationType === 'delete'
    if (operationType === 'invalidate' || (!value && !isTombstone)) return undefined
    const key = (config['change.stream.document.key.as.key'] && documentKey) || { _id }
    try {
      return {
        topic: topicOf(ns?.db ?? config.database, ns ? (ns.coll ?? '') : config.collection),
        key: encodeKey(key),
        value: isTombstone ? nullData : encodeValue(value),
      }
    } catch (cause) {
      const subject = `${BSON.EJSON.stringify(key)} of ${BSON.EJSON.stringify(ns ?? null)}`
      throw new DataError(`Cannot convert ${subject}: ${(cause as Error).message}`, { cause })
    }
  }
}

function topicMapper(config: SourceConfig): (database: string, collection: string) => string {
  const names = parseNamespaceMap(config['topic.namespace.map'])
  const join = (...parts: string[]) => parts.filter(Boolean).join(config['topic.separator'])
  return (database, collection) => {
    if (database === '') throw new Error('the event has no ns, from which the topic is derived')
    const renamed = names.get(database)
    const name =
      names.get(`${database}.${collection}`) ??
      (renamed === undefined ? names.get('*') : undefined) ??
      join(renamed ?? database, collection)
    return join(config['topic.prefix'], name, config['topic.suffix'])
  }
}

const stringSchema: DataSchema = { type: 'string' }
const bytesSchema: DataSchema = { type: 'bytes' }
const maxRecentSchemas = 16

function encoder(
  format: SourceConfig['output.format.value'],
  config: SourceConfig,
): (document: Document) => SchemaAndValue {
  if (format === 'bson') {
    return (document) => ({ schema: bytesSchema, value: Buffer.from(BSON.serialize(document)) })
  }
  if (format === 'json') {
    const name = config['output.json.formatter'].split('.').at(-1) as string
    const print = jsonFormatters[name] as (document: Document) => string
    return (document) => ({ schema: stringSchema, value: print(document) })
  }
  // Converters compile a schema once per object, so equal ones are reused.
  let recent: DataSchema[] = []
  return (document) => {
    const { schema, value } = withSchema(document)
    const known = recent.find((candidate) => schemasEqual(candidate, schema))
    if (known === undefined) recent = [schema, ...recent].slice(0, maxRecentSchemas)
    return { schema: known ?? schema, value }
  }
}
