import { DataError, type SinkRecord } from '@naru/connect-api'
import { type Bson, bsonDocument, bsonField } from '@naru/data/internal'
import { BSON } from 'mongodb'
import { toDriverDocument } from '../bson/to-driver.ts'
import { byBusinessKey, project } from './business-keys.ts'
import { idStrategyOf, projectionOf, type TopicConfig, writeModelOf } from './config.ts'
import { changeOperations } from './debezium-events.ts'
import { toBson } from './to-bson.ts'
import {
  byId,
  type Operation,
  replacement,
  replaceOne,
  requireDocument,
  withId,
  withoutId,
} from './writes.ts'

const maxDocumentBytes = 16 << 20

/** Returns undefined for a tombstone that is skipped. @throws DataError */
export function operationsOf(
  record: SinkRecord,
  config: TopicConfig,
  nowMs: number,
): Operation[] | undefined {
  const isChange = config['change.data.capture.handler'] !== ''
  const isDelete = record.value.value === null && idStrategyOf(config).endsWith('KeyStrategy')
  if (isDelete && !isChange && config['delete.on.null.values'] === '') {
    throw new DataError('The record is a tombstone, and delete.on.null.values is not set', {
      hint: 'Set it to true to delete such documents, or to false to keep them.',
    })
  }
  try {
    const operations = isChange
      ? changeOperations(record)
      : documentOperations(record, config, nowMs)
    // The driver would reject the whole batch for one document that it cannot encode.
    if (operations?.some((operation) => BSON.serialize(operation).length >= maxDocumentBytes)) {
      throw new Error('the document exceeds 16 MiB')
    }
    return operations
  } catch (cause) {
    throw new DataError(`Cannot convert the record to BSON: ${(cause as Error).message}`, { cause })
  }
}

function documentOperations(
  record: SinkRecord,
  config: TopicConfig,
  nowMs: number,
): Operation[] | undefined {
  if (record.value.value === null) {
    if (config['delete.on.null.values'] !== 'true') return undefined
    return [{ deleteOne: { filter: byId(idOf(record, undefined, config)) } }]
  }
  const document = requireDocument(toBson(record.value), 'the value')
  const given = idIn(document, record.value)
  const keepsId = given !== undefined && !config['document.id.strategy.overwrite.existing']
  const id = keepsId ? given : idOf(record, given, config)
  const fields = withoutId(document)
  const byKey = () => byBusinessKey(id, projectionOf(config) !== undefined)
  switch (writeModelOf(config)) {
    case 'ReplaceOneBusinessKeyStrategy':
      return [{ replaceOne: { filter: byKey(), replacement: replacement(fields), upsert: true } }]
    case 'UpdateOneBusinessKeyTimestampStrategy': {
      const now: Bson = { type: 'date', value: BigInt(Math.floor(nowMs)) }
      const own = fields.fields.filter(([name]) => name !== '_modifiedTS')
      const update = {
        $set: toDriverDocument(bsonDocument([...own, ['_modifiedTS', now]])),
        $setOnInsert: toDriverDocument(bsonDocument([['_insertedTS', now]])),
      }
      return [{ updateOne: { filter: byKey(), update, upsert: true } }]
    }
    case 'DeleteOneBusinessKeyStrategy':
      return [{ deleteOne: { filter: byKey() } }]
    case 'InsertOneDefaultStrategy':
      return [{ insertOne: { document: withId(id, fields) } }]
    case 'UpdateOneDefaultStrategy': {
      const update = { $set: toDriverDocument(fields) }
      return [{ updateOne: { filter: byId(id), update, upsert: true } }]
    }
    default:
      return [replaceOne(id, fields)]
  }
}

/** Null is a valid id, but in a struct it stands for an absent field. */
function idIn(document: Bson, { schema }: SinkRecord['value']): Bson | undefined {
  const id = bsonField(document, '_id')
  return id === null && schema?.type === 'struct' ? undefined : id
}

function idOf(record: SinkRecord, inValue: Bson | undefined, config: TopicConfig): Bson {
  const required = (id: Bson | undefined, subject: string) => {
    if (id === undefined) throw new Error(`${subject} is missing`)
    return id
  }
  const partOf = (part: 'key' | 'value') => {
    const { type = '', paths = [] } = projectionOf(config) ?? {}
    const keeps = type === 'allowlist' || type === 'whitelist'
    return project(requireDocument(toBson(record[part]), `the ${part}`), paths, keeps)
  }
  switch (idStrategyOf(config)) {
    case 'PartialKeyStrategy':
      return partOf('key')
    case 'PartialValueStrategy':
      return partOf('value')
    case 'BsonOidStrategy':
      return { type: 'objectId', value: new BSON.ObjectId().toHexString() }
    case 'UuidStrategy':
      return new BSON.UUID().toHexString()
    case 'KafkaMetaDataStrategy':
      return `${record.originalTopic}#${record.partition}#${record.offset}`
    case 'FullKeyStrategy':
      return required(toBson(record.key) ?? undefined, 'the key')
    case 'ProvidedInKeyStrategy': {
      const key = requireDocument(toBson(record.key), 'the key')
      return required(idIn(key, record.key), 'the field _id of the key')
    }
    case 'ProvidedInValueStrategy':
      return required(inValue, 'the field _id of the value')
  }
}
