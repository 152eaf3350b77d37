import { DataError, type SinkRecord } from '@naru/connect-api'
import { isStruct } from '@naru/data'
import { type AnyBulkWriteOperation, BSON, type Document } from 'mongodb'
import { idStrategyOf, type SinkConfig, writeModelOf } from './config.ts'
import { toBson } from './to-bson.ts'

const maxDocumentBytes = 16 << 20

/** Returns undefined for a tombstone that is skipped. @throws DataError */
export function operationOf(
  record: SinkRecord,
  config: SinkConfig,
): AnyBulkWriteOperation<Document> | undefined {
  try {
    const operation = build(record, config)
    // The driver would reject the whole batch for one document that it cannot encode.
    if (operation && BSON.serialize(operation).length >= maxDocumentBytes) {
      throw new Error('the document exceeds 16 MiB')
    }
    return operation
  } catch (cause) {
    throw new DataError(`Cannot convert the record to BSON: ${(cause as Error).message}`, { cause })
  }
}

/** An id such as `{ $ne: null }` or a regular expression must not act as a query. */
function byId(id: unknown): Document {
  const isOperator = isStruct(id) && Object.keys(id).some((name) => name.startsWith('$'))
  if (isOperator || Array.isArray(id) || id instanceof BSON.BSONRegExp) {
    throw new Error('_id must not be an array or a regular expression, or have a field with $')
  }
  return { _id: id }
}

function build(
  record: SinkRecord,
  config: SinkConfig,
): AnyBulkWriteOperation<Document> | undefined {
  if (record.value.value === null) {
    if (!config['delete.on.null.values']) return undefined
    return { deleteOne: { filter: byId(idOf(record, undefined, config)) } }
  }
  const { _id: given, ...fields } = documentOf(toBson(record.value), 'value')
  const keepsId = given !== undefined && !config['document.id.strategy.overwrite.existing']
  const id = keepsId ? given : idOf(record, given, config)
  const document: Document = { _id: id, ...fields }
  switch (writeModelOf(config)) {
    case 'InsertOneDefaultStrategy':
      return { insertOne: { document } }
    case 'UpdateOneDefaultStrategy':
      return { updateOne: { filter: byId(id), update: { $set: fields }, upsert: true } }
    default:
      return { replaceOne: { filter: byId(id), replacement: document, upsert: true } }
  }
}

function idOf(record: SinkRecord, inValue: unknown, config: SinkConfig): unknown {
  const required = (id: unknown, subject: string) => {
    if (id === undefined || id === null) throw new Error(`${subject} is missing`)
    return id
  }
  switch (idStrategyOf(config)) {
    case 'BsonOidStrategy':
      return new BSON.ObjectId()
    case 'KafkaMetaDataStrategy':
      return `${record.originalTopic}#${record.partition}#${record.offset}`
    case 'FullKeyStrategy':
      return required(toBson(record.key), 'the key')
    case 'ProvidedInKeyStrategy':
      return required(documentOf(toBson(record.key), 'key')['_id'], 'the field _id of the key')
    case 'ProvidedInValueStrategy':
      return required(inValue, 'the field _id of the value')
  }
}

function documentOf(bson: unknown, part: string): Document {
  if (isStruct(bson) && !(bson instanceof BSON.BSONValue)) return bson
  throw new Error(`the ${part} must be a struct, a JSON object or a BSON document`)
}
