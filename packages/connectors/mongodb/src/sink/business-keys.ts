/** Ids that are a part of the record, and writes that find a document by its fields. */
import {
  type Bson,
  type BsonDocument,
  type BsonField,
  bsonDocument,
  isBson,
} from '@naru/data/internal'
import type { Document } from 'mongodb'
import { toDriverDocument } from '../bson/to-driver.ts'

/** Keeps or omits the fields at `paths`, which also lead through arrays. */
export function project(document: BsonDocument, paths: readonly string[], keeps: boolean): Bson {
  const visit = (value: Bson, prefix: string): Bson => {
    if (Array.isArray(value)) return value.map((item) => visit(item, prefix))
    if (!isBson('document', value)) return value
    // Java would empty the document, so that different records get the same id.
    if (keeps && !paths.some((path) => path.startsWith(prefix)))
      throw new Error(`the projection must list the fields within ${prefix.slice(0, -1)}`)
    const isKept = (path: string) =>
      keeps ? paths.some((each) => `${each}.`.startsWith(`${path}.`)) : !paths.includes(path)
    return bsonDocument(
      value.fields
        .filter(([name]) => isKept(prefix + name))
        .map(([name, item]): BsonField => [name, visit(item, `${prefix}${name}.`)]),
    )
  }
  const id = visit(document, '')
  if (leaves(id, []).length === 0) throw new Error('the projection leaves no field for _id')
  return id
}

function leaves(value: Bson, path: readonly string[]): BsonField[] {
  if (!isBson('document', value)) return [[path.join('.'), value]]
  return value.fields.flatMap(([name, item]) => leaves(item, [...path, name]))
}

/** Matches the fields of `id`. A partial id matches nested fields one by one. */
export function byBusinessKey(id: Bson, isPartial: boolean): Document {
  const fields = isBson('document', id) ? (isPartial ? leaves(id, []) : id.fields) : []
  // An empty filter would match any document.
  if (fields.length === 0)
    throw new Error('_id must be a document with the fields of the business key')
  const conditions = fields.map(([path, value]): BsonField => {
    // Neither a name such as `$where` nor a value such as `{ $ne: null }` may act as a query.
    if (/(^|\.)\$/.test(path)) throw new Error(`the business key must not have the field ${path}`)
    return [path, bsonDocument([['$eq', value]])]
  })
  return toDriverDocument(bsonDocument(conditions))
}
