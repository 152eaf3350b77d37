/** The driver's operations for exact values. */
import { type Bson, type BsonDocument, bsonDocument, isBson } from '@naru/data/internal'
import type { AnyBulkWriteOperation, Document } from 'mongodb'
import { toDriver, toDriverDocument } from '../bson/to-driver.ts'

export type Operation = AnyBulkWriteOperation<Document>

/** An id such as `{ $ne: null }` or a regular expression must not act as a query. */
export function byId(id: Bson): Document {
  const isOperator = isBson('document', id) && id.fields.some(([name]) => name.startsWith('$'))
  if (isOperator || Array.isArray(id) || isBson('regex', id)) {
    throw new Error('_id must not be an array or a regular expression, or have a field with $')
  }
  return { _id: toDriver(id) }
}

/** The fields other than `_id`. A second `_id` stays, for the server to reject. */
export function withoutId({ fields }: BsonDocument): BsonDocument {
  const index = fields.findIndex(([name]) => name === '_id')
  return bsonDocument(index < 0 ? fields : fields.toSpliced(index, 1))
}

/** The document to insert, or to replace another with. */
export function withId(id: Bson, fields: BsonDocument): Document {
  return toDriverDocument(bsonDocument([['_id', id], ...storedFields(fields)]))
}

/** A document to replace another with, which keeps its `_id`. */
export function replacement(fields: BsonDocument): Document {
  // The driver would take it for an update, and reject the whole batch.
  if (fields.fields.some(([name]) => name.startsWith('$')))
    throw new Error('the value must not have a field with $')
  return toDriverDocument(bsonDocument(storedFields(fields)))
}

function storedFields({ fields }: BsonDocument) {
  const isEmptyTimestamp = (value: Bson) =>
    isBson('timestamp', value) && value.seconds === 0 && value.increment === 0
  if (fields.some(([, value]) => isEmptyTimestamp(value)))
    throw new Error('MongoDB would replace the timestamp 0 with the current time')
  return fields
}

export function replaceOne(id: Bson, fields: BsonDocument): Operation {
  return { replaceOne: { filter: byId(id), replacement: withId(id, fields), upsert: true } }
}

export function requireDocument(value: Bson, subject: string): BsonDocument {
  if (isBson('document', value)) return value
  throw new Error(`${subject} must be a struct, a JSON object or a BSON document`)
}
